//! The `Archived` condition, and what the other conditions say while broker groups follow an archive.

use manifest::cluster::status::{ArchiveRole, GroupState, GroupStatus};

use crate::archive::pods_without_secrets;
use crate::observed::ArchiveReason;
use crate::status::archive::report;
use crate::status::conditions::{ConditionState, View, state};

impl View<'_, '_> {
    pub(super) fn archived(&self) -> Option<ConditionState> {
        let status = self.archive?;
        let spec = self.desired.spec();

        let reasons = self.running().filter_map(|index| {
            let report = report(self.desired, index)?;
            Some((report.reason.filter(|reason| *reason != ArchiveReason::Standby)?, index, &report.message))
        });
        if let Some((reason, index, message)) =
            reasons.min().filter(|(reason, ..)| reason.is_problem() || status.missing_groups.is_empty())
        {
            return Some(state("False", reason.as_str(), format!("broker group {index}: {message}")));
        }

        if !status.missing_groups.is_empty() {
            let remedy = if spec.brokers.group_indexes.is_empty() {
                "raise spec.brokers.groups until it has them"
            } else {
                "add them to spec.brokers.groupIndexes"
            };
            let text = format!(
                "the archive has broker groups that this cluster lacks, so consumers cannot read their messages: {}; \
                 {remedy}",
                status.missing_groups.join(", ")
            );
            return Some(state("False", "GroupsMissing", text));
        }

        spec.archive.as_ref()?;
        if spec.stopped {
            return Some(state("False", "Stopped", "spec.stopped is true"));
        }
        if let Some(pod) = self.running().find_map(|index| pods_without_secrets(self.desired, index).next()) {
            let text = format!("spec.archive applies after {} has restarted to mount its Secrets", pod.name);
            return Some(state("False", "AwaitingRestart", text));
        }
        if let Some(index) = self.running().find(|index| report(self.desired, *index).is_none()) {
            let text = format!(
                "broker group {index} has not reported the state of its archive; its master must be running"
            );
            return Some(state("Unknown", "ObservationFailed", text));
        }

        let reports = self.running().filter_map(|index| report(self.desired, index));
        let mut unsent = Vec::from_iter(reports.flat_map(|report| &report.unsent).map(String::as_str));
        unsent.sort_unstable();
        unsent.dedup();
        if !unsent.is_empty() {
            let text = format!(
                "the archive has stranded messages of {}; to send them to consumers, run: gantry restore --stranded",
                unsent.join(", ")
            );
            return Some(state("False", "StrandedMessages", text));
        }

        Some(match self.running().find(|index| self.desired.follows(*index)) {
            Some(_) => state("True", "Standby", self.standby_message()),
            None => state("True", "UpToDate", "every broker group archives its messages"),
        })
    }

    /// Returns the `Available` state if an active broker group follows an archive.
    pub(super) fn unavailable_while_following(&self) -> Option<ConditionState> {
        if let Some(restoring) = self.restoring() {
            return Some(state("False", "Restoring", restoring));
        }

        let group = self.active().find(|group| self.desired.follows(group.index.unsigned_abs()))?;
        Some(if self.is_standby() {
            state("False", "Standby", self.standby_message())
        } else {
            let text =
                format!("broker group {} is a standby, and others are not; see status.archive", group.index);
            state("False", "GroupWithoutMaster", text)
        })
    }

    /// Returns the `Degraded` state if a broker cannot follow its archive.
    pub(super) fn following_problem(&self) -> Option<ConditionState> {
        let problems = self.groups.iter().flat_map(|group| &group.members).filter_map(|member| {
            let (reason, message) = self.desired.broker(&member.pod)?.following_problem()?;
            Some((reason, &member.pod, message))
        });
        problems
            .min()
            .map(|(reason, pod, message)| state("True", reason.as_str(), format!("{pod}: {message}")))
    }

    /// Describes the progress of the first broker group that has not caught up with the archive that it follows.
    pub(super) fn restoring(&self) -> Option<String> {
        let index =
            self.active().map(|group| group.index.unsigned_abs()).find(|index| self.is_restoring(*index))?;
        let progress = report(self.desired, index).map_or("its brokers start", |report| &report.message);
        Some(format!("broker group {index} reads the archive: {progress}"))
    }

    /// Whether a broker group has not caught up with the archive that it follows. That may take hours.
    pub(super) fn is_restoring(&self, index: u32) -> bool {
        let replicas =
            || self.desired.responses_of(index).filter_map(|(_, response)| response.archive.as_ref());
        match self.desired.archive_role(index) {
            ArchiveRole::Restoring => true,
            ArchiveRole::Standby => {
                replicas().next().is_some()
                    && replicas().all(|report| report.reason == Some(ArchiveReason::Restoring))
            }
            ArchiveRole::Primary => false,
        }
    }

    pub(super) fn is_standby(&self) -> bool {
        self.archive.is_some_and(|archive| archive.role == ArchiveRole::Standby)
    }

    /// Whether any active broker group follows an archive. Proxies and gateways then have no routes.
    pub(super) fn follows(&self) -> bool {
        self.active().any(|group| self.desired.follows(group.index.unsigned_abs()))
    }

    fn standby_message(&self) -> String {
        let mut groups = self.archive.into_iter().flat_map(|archive| &archive.groups);
        let details = groups.find_map(|group| {
            group.message.as_deref().filter(|_| group.reason.as_deref() == Some("Standby"))
        });
        let details = details.unwrap_or("it follows the archive of another cluster");
        let uncertain = self.archive.into_iter().flat_map(|archive| &archive.uncertain_groups);
        let notes = String::from_iter(uncertain.map(|name| {
            format!(
                "; {name} is restored although it may have been removed, which the archive does not record"
            )
        }));
        format!("this cluster is a standby and serves no clients: {details}{notes}")
    }

    fn active(&self) -> impl Iterator<Item = &GroupStatus> {
        self.groups.iter().filter(|group| group.state == GroupState::Active)
    }

    fn running(&self) -> impl Iterator<Item = u32> {
        crate::records::groups::running_groups(&self.outcome.records)
    }
}
