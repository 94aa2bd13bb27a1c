//! Decides from a cluster's spec and status whether it can be promoted or can rejoin, and what that costs. Does no I/O.

use admin::format;
use anyhow::{Context, bail};
use manifest::cluster::Archive;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole};
use planner::observed::{ArchiveReason, ObservedCluster};
use serde_json::Value;

use crate::kubernetes::parse_cluster;

mod promotion;

/// Reasons that persist until an administrator acts.
const UNREADABLE: [ArchiveReason; 5] = [
    ArchiveReason::ArchiveDamaged,
    ArchiveReason::ArchiveKeyMissing,
    ArchiveReason::ArchiveMismatch,
    ArchiveReason::ArchiveUnsupported,
    ArchiveReason::NotRestorable,
];

/// A cluster with an archive.
pub struct Site {
    cluster: ObservedCluster,
    archive: Archive,
    restore_time: Option<String>,
    /// Whether it has `spec.restore.from`.
    is_copy: bool,
    /// The field of the spec, if any, that keeps the brokers from getting a request.
    halted_by: Option<&'static str>,
}

impl Site {
    /// Reads the custom resource.
    ///
    /// # Errors
    /// Also fails if the cluster has no archive.
    pub fn read(json: &Value) -> anyhow::Result<Site> {
        let (cluster, spec) = (parse_cluster(json)?, &json["spec"]);
        let archive: Option<Archive> =
            serde_json::from_value(spec["archive"].clone()).context("read spec.archive")?;
        let archive = archive.with_context(|| {
            format!("{} has no spec.archive, so it is neither a primary nor a standby", cluster.name)
        })?;
        let restore_time = spec["restore"]["time"].as_str().filter(|_| spec["restore"]["from"].is_null());
        let is_copy = !spec["restore"]["from"].is_null();
        let halted_by = ["paused", "stopped"].into_iter().find(|field| spec[field] == true);
        Ok(Site { cluster, archive, restore_time: restore_time.map(str::to_owned), is_copy, halted_by })
    }

    pub fn name(&self) -> &str {
        &self.cluster.name
    }

    /// Returns the name with the site, because the clusters of both sites have the same name.
    pub fn describe(&self) -> String {
        let site = self.archive.site.as_ref().map(|site| format!(" at site {site}"));
        format!("{}{}", self.name(), site.unwrap_or_default())
    }

    pub fn groups(&self) -> &[ArchiveGroupStatus] {
        self.cluster.status.archive.as_ref().map_or(&[], |archive| &archive.groups)
    }

    /// Returns whether the status reflects the spec, and every broker group has read its archive or failed to.
    ///
    /// # Errors
    /// That will not happen until the spec changes.
    pub fn has_reported(&self) -> anyhow::Result<bool> {
        if let Some(field) = self.halted_by {
            bail!("spec.{field} of {} is true; set it to false first", self.describe());
        }
        let has_reported = |group: &ArchiveGroupStatus| match group.role {
            ArchiveRole::Primary => group.served,
            _ => group.claim.is_some() || (group.reason.is_some() && !has(group, ArchiveReason::Restoring)),
        };
        let is_current = self.cluster.status.observed_generation == Some(self.cluster.generation);
        Ok(is_current && !self.groups().is_empty() && self.groups().iter().all(has_reported))
    }

    pub fn is_primary(&self) -> bool {
        self.groups().iter().all(|group| group.role == ArchiveRole::Primary && group.served)
    }

    /// Returns whether a demotion is either complete or has not begun. A broker that restarts may yet report messages
    /// that the archive lacks.
    pub fn is_settled(&self) -> bool {
        let has_restarted = || self.ensure_compared().is_ok() || self.ensure_readable().is_err();
        self.is_primary() || (self.ensure_standby().is_ok() && has_restarted())
    }

    /// Fails unless every broker has compared its log with the archive. One that has not may have the only copy of a message.
    pub fn ensure_compared(&self) -> anyhow::Result<()> {
        let is_compared = |group| has(group, ArchiveReason::Standby) || is_diverged(group);
        let mut brokers = self.cluster.status.brokers.group_statuses.iter().flat_map(|group| &group.members);
        let why = match self.groups().iter().find(|group| !is_compared(group)) {
            Some(group) => Some(progress(group)),
            None => brokers.find(|broker| !broker.ready).map(|broker| format!("{} is not ready", broker.pod)),
        };
        let Some(why) = why else { return Ok(()) };
        bail!(
            "{why}; {} may still have messages that the archive lacks, so keep its volumes and repeat the command when \
             all brokers are ready",
            self.describe()
        )
    }

    /// Fails if a broker group is a primary.
    pub fn ensure_standby(&self) -> anyhow::Result<()> {
        let Some(group) = self.groups().iter().find(|group| group.role == ArchiveRole::Primary) else {
            return Ok(());
        };
        bail!(
            "{} of {} is a primary; gantry rejoin is for the cluster that gantry promote --force has displaced",
            group.name,
            self.describe()
        )
    }

    /// Returns whether every broker group accepts messages.
    pub fn is_available(&self) -> bool {
        let mut conditions = self.cluster.status.conditions.iter();
        conditions.any(|condition| condition.kind == "Available" && condition.status == "True")
    }

    /// Returns whether these broker groups follow the archive again.
    pub fn has_rejoined(&self, groups: &[ArchiveGroupStatus]) -> bool {
        let mut now = self.groups().iter().filter(|now| groups.iter().any(|group| group.index == now.index));
        now.all(|group| has(group, ArchiveReason::Standby))
    }

    /// Fails if a broker group cannot read its archive until an administrator acts.
    pub fn ensure_readable(&self) -> anyhow::Result<()> {
        self.groups().iter().try_for_each(ensure_readable)
    }

    /// Explains how a standby becomes the primary.
    pub fn switchover_advice(&self) -> String {
        let site = self.archive.site.as_deref();
        let planned = match site {
            Some(site) => format!("set spec.archive.primary to {site} in the manifests of both sites"),
            None => "give each cluster a spec.archive.site, and set spec.archive.primary to this one in both"
                .to_owned(),
        };
        format!(
            "{} is a standby; nothing is changed\nif the primary runs, switch over without loss: {planned}\nif the \
             primary is lost, add --force: messages that it had not archived are lost",
            self.describe()
        )
    }

    /// Returns whether every broker group reports its claim, or why it has none.
    pub fn has_read_journals(&self) -> bool {
        self.groups().iter().all(|group| {
            group.claim.is_some() || (group.reason.is_some() && !has(group, ArchiveReason::Backfilling))
        })
    }

    /// Returns the other site that the manifest wants to be the primary.
    pub fn successor(&self) -> anyhow::Result<String> {
        let other = self.archive.primary.clone().filter(|_| self.archive.primary != self.archive.site);
        other.with_context(|| {
            format!(
                "spec.archive.primary of {} names no other site; set it to the new primary first",
                self.describe()
            )
        })
    }

    /// Returns the broker groups that may still accept messages.
    ///
    /// # Errors
    /// One of them could not complete a handover.
    pub fn to_hand_over(&self) -> anyhow::Result<Vec<ArchiveGroupStatus>> {
        self.ensure_readable()?;
        let serving = || self.groups().iter().filter(|group| group.role != ArchiveRole::Standby);
        serving().try_for_each(ensure_reachable)?;
        Ok(serving().cloned().collect())
    }

    /// Returns the broker groups that have messages which the archive lacks.
    ///
    /// # Errors
    /// There are none, and the cluster is not a working standby.
    pub fn to_rejoin(&self) -> anyhow::Result<Vec<ArchiveGroupStatus>> {
        let diverged: Vec<_> = self.groups().iter().filter(|group| is_diverged(group)).cloned().collect();
        if diverged.is_empty() {
            self.ensure_readable()?;
            self.ensure_standby()?;
            self.ensure_compared()?;
        }
        Ok(diverged)
    }
}

/// Returns whether a broker group has messages that the archive lacks.
pub fn is_diverged(group: &ArchiveGroupStatus) -> bool {
    has(group, ArchiveReason::Diverged)
}

/// Describes the messages that only a displaced broker group has.
pub fn stranded(group: &ArchiveGroupStatus) -> String {
    let size = group.stranded_bytes.map(|bytes| format!("{} of ", format::bytes(bytes)));
    format!("{} has {}messages that the archive lacks", group.name, size.unwrap_or_default())
}

/// Describes what a broker group does.
pub fn progress(group: &ArchiveGroupStatus) -> String {
    let name = &group.name;
    match (&group.reason, &group.message, group.role) {
        _ if has(group, ArchiveReason::Standby) && group.primary_activity.is_some() => {
            format!(
                "{name}: the old primary wrote to the archive moments ago; waiting to see that it has stopped"
            )
        }
        // Its message advises a promotion.
        _ if has(group, ArchiveReason::Standby) => format!("{name}: Standby"),
        (Some(reason), Some(message), _) => format!("{name}: {reason}: {message}"),
        (Some(reason), None, _) => format!("{name}: {reason}"),
        (None, _, ArchiveRole::Primary) if group.served => format!("{name}: Primary"),
        (None, ..) => format!("{name}: its brokers are starting"),
    }
}

fn ensure_readable(group: &ArchiveGroupStatus) -> anyhow::Result<()> {
    if UNREADABLE.iter().any(|reason| has(group, *reason)) {
        bail!("{}", progress(group));
    }
    Ok(())
}

fn ensure_reachable(group: &ArchiveGroupStatus) -> anyhow::Result<()> {
    if has(group, ArchiveReason::ArchiveBehind) || has(group, ArchiveReason::AwaitingJournal) {
        bail!("{}; repeat the command when the storage responds", progress(group));
    }
    Ok(())
}

fn has(group: &ArchiveGroupStatus, reason: ArchiveReason) -> bool {
    group.reason.as_deref() == Some(reason.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns a standby of one broker group, with these fields added to its spec and to the broker group's status.
    pub(super) fn site(spec: &Value, fields: &Value) -> Site {
        let mut group =
            json!({ "index": 0, "name": "g", "role": "Standby", "reason": "Standby", "claim": "c" });
        group.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let status = json!({ "observedGeneration": 1, "archive": { "groups": [group] } });
        Site::read(&json!({ "metadata": { "name": "mq", "generation": 1 }, "spec": spec, "status": status }))
            .unwrap()
    }

    #[test]
    fn new_cluster_is_not_taken_for_a_primary_before_its_brokers_report() {
        let reported = |fields| site(&json!({ "archive": {} }), &fields).has_reported().unwrap();
        assert!(!reported(json!({ "role": "Primary", "reason": null, "claim": null })));
        assert!(!reported(json!({ "reason": "Restoring", "claim": null })));
        assert!(reported(json!({ "reason": "Restoring" })));
        assert!(reported(json!({ "reason": "ArchiveKeyMissing", "claim": null })));
        let paused = site(&json!({ "archive": {}, "paused": true }), &json!({})).has_reported();
        assert_eq!(paused.unwrap_err().to_string(), "spec.paused of mq is true; set it to false first");
    }

    #[test]
    fn cluster_is_no_standby_while_an_idle_broker_group_has_not_noticed_the_promotion() {
        let mut site = site(&json!({ "archive": {} }), &json!({}));
        assert!(site.is_settled());
        let idle =
            ArchiveGroupStatus { index: 1, name: "idle".to_owned(), served: true, ..Default::default() };
        site.cluster.status.archive.as_mut().unwrap().groups.push(idle);
        assert!(!site.is_settled());
        assert!(site.to_rejoin().unwrap_err().to_string().starts_with("idle of mq is a primary; "));
    }

    #[test]
    fn only_a_displaced_cluster_rejoins() {
        let rejoin =
            |fields| site(&json!({ "archive": {} }), &fields).to_rejoin().map(|groups| groups.len()).ok();
        assert_eq!(rejoin(json!({ "reason": "Diverged" })), Some(1));
        assert_eq!(rejoin(json!({})), Some(0));
        assert_eq!(rejoin(json!({ "role": "Primary", "served": true, "reason": null })), None);
    }

    #[test]
    fn cluster_is_not_called_free_of_stranded_messages_before_every_broker_has_compared_its_log() {
        let spec = json!({ "archive": {} });
        let cut_off = site(&spec, &json!({ "reason": "ArchiveBehind", "message": "refused" }));
        let mut pending = site(&spec, &json!({}));
        let members = json!([{ "ordinal": 1, "pod": "mq-broker-0-1", "ready": false }]);
        let group = json!({ "index": 0, "name": "g", "state": "Active", "members": members });
        pending.cluster.status.brokers.group_statuses.push(serde_json::from_value(group).unwrap());
        for (site, why) in [(cut_off, "g: ArchiveBehind: refused"), (pending, "mq-broker-0-1 is not ready")] {
            let error = site.to_rejoin().unwrap_err().to_string();
            assert!(
                !site.is_settled() && error.starts_with(why) && error.contains("keep its volumes"),
                "{error}"
            );
        }
    }
}
