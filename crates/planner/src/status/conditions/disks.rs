//! What `Available` and `Degraded` say about a disk that is full or nearly full, and the condition `LogHeld`.

use manifest::WRITE_STOP_MARGIN_PERCENT;

use crate::decisions::writable::{DiskLevel, disk_level};
use crate::status::conditions::{ConditionState, View, state};

impl View<'_, '_> {
    /// Returns the `Degraded` state for the fullest disk, if that has reached `diskFullPercent`.
    pub(super) fn storage_pressure(&self) -> Option<ConditionState> {
        let members = self.groups.iter().flat_map(|group| &group.members);
        let pressed = members.filter_map(|member| {
            let (level, percent) = disk_level(self.desired, &member.pod)?;
            (level != DiskLevel::Normal).then_some((percent, &member.pod))
        });

        let (percent, pod) = pressed.max()?;
        Some(state("True", "StoragePressure", self.describe_disk(pod, percent)))
    }

    /// Returns the `LogHeld` state of the first broker that reports it. It does not affect `Ready`, because nothing has
    /// failed yet.
    pub(super) fn log_held(&self) -> Option<ConditionState> {
        const REASON: &str = "LogHeld";
        self.groups.iter().flat_map(|group| &group.members).find_map(|member| {
            let warning = member.warnings.iter().find(|warning| warning.reason == REASON)?;
            Some(state("True", REASON, format!("{}: {}", member.pod, warning.message)))
        })
    }

    /// Names a disk with its usage, the consequence and the remedies.
    pub(super) fn describe_disk(&self, pod: &str, percent: u32) -> String {
        let brokers = &self.desired.effective.brokers;
        let deletion = if brokers.deletes_unexpired {
            format!("from {}% on it deletes messages before they expire, and ", brokers.disk_full_percent)
        } else {
            String::new()
        };

        format!(
            "the disk of {pod} is {percent}% full; {deletion}from {}% on it accepts no messages: make \
             spec.brokers.storage.size larger, let lagging consumer groups catch up, or lower \
             spec.brokers.storage.fileReservedTime ({})",
            brokers.disk_full_percent + WRITE_STOP_MARGIN_PERCENT,
            self.desired.spec().brokers.storage.file_reserved_time,
        )
    }
}
