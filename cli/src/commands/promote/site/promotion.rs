//! Decides whether a cluster can be promoted by force, what that loses, and when it is done.

use admin::format;
use anyhow::{bail, ensure};
use archive::sites::{beginning, silence};
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole, PrimaryActivity};
use planner::Timestamp;
use planner::observed::ArchiveReason;

use super::{Site, ensure_reachable, ensure_readable, has, is_diverged, progress, stranded};
use crate::commands::promote::Allowed;

impl Site {
    /// Describes a primary that needs no promotion.
    ///
    /// # Errors
    /// It has restored nothing.
    pub fn describe_restored(&self) -> anyhow::Result<&'static str> {
        // A claim ends with the number of its journal entry.
        let mut claims = self.groups().iter().filter_map(|group| group.claim.as_deref());
        if claims.any(|claim| !claim.ends_with("-0")) {
            return Ok("is the primary already");
        }
        if self.is_copy {
            return Ok(
                "is the primary already, as a copy of spec.restore.from; it has restored nothing from spec.archive.url",
            );
        }

        if let Some(group) = self.groups().iter().find(|group| group.claim.is_none()) {
            bail!("cannot tell whether {} has restored anything: {}", self.describe(), progress(group));
        }
        bail!(
            "{} has restored nothing: it found no archive at spec.archive.url, began one, and is its primary; if you \
             have just created it for a restore, delete it with its volumes and correct the URL",
            self.describe()
        )
    }

    /// Returns the broker groups whose archive a forced promotion takes over.
    ///
    /// # Errors
    /// The promotion would not complete, or would lose more than is allowed.
    pub(in crate::commands::promote) fn to_promote(
        &self,
        allowed: Allowed,
    ) -> anyhow::Result<Vec<ArchiveGroupStatus>> {
        if let (Some(site), Some(primary)) = (&self.archive.site, &self.archive.primary) {
            ensure!(
                site == primary,
                "spec.archive.primary is {primary}, but this is site {site}; set it to {site} in this site's manifest, \
                 then repeat the command"
            );
        }
        for group in self.following() {
            ensure_promotable(group, allowed)?;
        }
        ensure!(
            self.missing_groups().is_empty() || allowed.allow_missing_groups,
            "the archive has broker groups that {} lacks: {}; add them to spec.brokers.groups or groupIndexes, or \
             continue without their messages with --allow-missing-groups",
            self.describe(),
            self.missing_groups().join(", ")
        );

        let groups = self.groups().iter().filter(|group| {
            (group.role == ArchiveRole::Standby || is_incomplete(group))
                && self.promotion_request(group).is_some()
        });
        let groups: Vec<_> = groups.cloned().collect();
        ensure!(
            !groups.is_empty(),
            "no other cluster owns the archive of {}, so it needs no promotion; gantry status shows its progress",
            self.describe()
        );
        Ok(groups)
    }

    /// Returns the value that a broker group's `archiveDisplace` needs.
    pub fn promotion_request(&self, group: &ArchiveGroupStatus) -> Option<String> {
        if has(group, ArchiveReason::ArchiveEmpty) {
            return Some(beginning::request(&self.cluster.status.archive.as_ref()?.owner));
        }

        let claim = group.claim.clone()?;
        Some(if is_incomplete(group) {
            format!("{claim}@{}", restorable_to_ms(group).unwrap_or(0))
        } else {
            claim
        })
    }

    /// Returns whether the cluster has the broker groups of the archive, and none waits to see that the owner has stopped.
    ///
    /// # Errors
    /// Those of [`Site::to_promote`].
    pub(in crate::commands::promote) fn is_promotion_due(&self, allowed: Allowed) -> anyhow::Result<bool> {
        let is_pending = self.cluster.status.archive.as_ref().is_some_and(|archive| archive.groups_pending);
        if !self.has_reported()? || is_pending {
            return Ok(false);
        }

        self.to_promote(allowed)?;
        Ok(self.groups().iter().all(|group| group.primary_activity.is_none()))
    }

    /// Returns whether a broker group cannot read its archive to the end.
    pub fn is_incomplete(&self) -> bool {
        self.groups().iter().any(is_incomplete)
    }

    /// Says why the brokers have refused the current request, if they have.
    pub fn refusal(&self) -> Option<String> {
        self.groups().iter().find(|group| has(group, ArchiveReason::PromotionRefused)).map(progress)
    }

    /// Returns whether the promotion is done. `confirmed` are its broker groups as the user saw them.
    ///
    /// # Errors
    /// It needs the user again.
    pub fn is_promoted(&self, confirmed: &[ArchiveGroupStatus]) -> anyhow::Result<bool> {
        self.following().try_for_each(ensure_readable)?;
        for group in self.groups().iter().filter(|group| is_incomplete(group)) {
            let covers = |seen: &ArchiveGroupStatus| {
                seen.index == group.index
                    && is_incomplete(seen)
                    && restorable_to_ms(seen) <= restorable_to_ms(group)
            };
            ensure!(confirmed.iter().any(covers), "{}", progress(group));
        }
        for group in
            self.groups().iter().filter(|group| has(group, ArchiveReason::Standby) && group.claim.is_some())
        {
            let is_confirmed = confirmed.iter().any(|seen| seen.index == group.index);
            ensure!(
                is_confirmed,
                "{} has appeared in the archive; repeat the command to promote it too",
                group.name
            );
        }

        Ok(self.is_primary() && self.is_available() && !self.is_incomplete())
    }

    /// Returns what the user has to confirm.
    pub fn warning(&self) -> &'static str {
        if self.is_primary() {
            "make sure that no other site was promoted: the missing entries may have recorded that"
        } else {
            "acknowledged messages that the archive lacks are lost, unless the old primary comes back and rejoins"
        }
    }

    /// Says for each broker group what a forced promotion loses.
    pub fn losses(&self, groups: &[ArchiveGroupStatus], now: Timestamp) -> Vec<String> {
        let missing = self.missing_groups().iter().map(|name| {
            format!(
                "{name}: it is in the archive but not in this cluster, so consumers get none of its messages"
            )
        });
        let uncertain = self.cluster.status.archive.iter().flat_map(|archive| &archive.uncertain_groups);
        let uncertain =
            uncertain.map(|name| format!("{name}: it is restored, although it may have been removed"));

        groups
            .iter()
            .map(|group| format!("{}: {}", group.name, self.loss(group, now)))
            .chain(missing)
            .chain(uncertain)
            .collect()
    }

    fn loss(&self, group: &ArchiveGroupStatus, now: Timestamp) -> String {
        if group.role == ArchiveRole::Primary {
            return "the archive lacks entries, and is continued from the master's log".to_owned();
        }

        let kept = match (self.restore_time.as_ref().filter(|_| !group.served), &group.restorable_to) {
            (_, Some(time)) if is_incomplete(group) => format!(
                "an object is missing, so the archive is complete only up to {time}; later messages are lost, except \
                 those that gantry restore --stranded finds afterwards"
            ),
            (Some(time), _) => {
                format!("continues from spec.restore.time, {time}; consumers do not get later messages")
            }
            (None, None) => {
                "the archive has no messages; all that the old primary accepted are lost".to_owned()
            }
            (None, Some(time)) if group.lag_seconds.is_some() => {
                format!("the archive is complete up to {time}; later messages are lost")
            }
            (None, Some(time)) => format!("the archive is complete at least up to {time}"),
        };

        // The time is exact only together with a lag.
        let is_recent = (group.restorable_to.is_some() && group.lag_seconds.is_none())
            || restorable_to_ms(group)
                .is_some_and(|time_ms| silence::is_recent(time_ms, now.as_millisecond()));
        let running = if is_recent {
            "; the old primary wrote to the archive in the last minutes, and may still run"
        } else if is_incomplete(group) {
            "; the old primary may still run"
        } else {
            ""
        };

        let wait = group.max_lag_seconds.map(|seconds| {
            format!("; the promotion waits for the old primary's maxLag, {}", format::time(seconds * 1_000))
        });
        format!("{kept}{running}{}", wait.unwrap_or_default())
    }

    /// Returns the broker groups that serve no clients. A fault of another one must not delay their promotion.
    fn following(&self) -> impl Iterator<Item = &ArchiveGroupStatus> {
        self.groups().iter().filter(|group| group.role != ArchiveRole::Primary)
    }

    fn missing_groups(&self) -> &[String] {
        self.cluster.status.archive.as_ref().map_or(&[], |archive| &archive.missing_groups)
    }
}

fn ensure_promotable(group: &ArchiveGroupStatus, allowed: Allowed) -> anyhow::Result<()> {
    ensure_readable(group)?;
    ensure!(!is_diverged(group), "{}; save them with gantry rejoin first", stranded(group));
    ensure_reachable(group)?;
    ensure!(
        allowed.allow_empty || !has(group, ArchiveReason::ArchiveEmpty),
        "nothing is restored: {}",
        progress(group)
    );
    ensure!(!is_incomplete(group) || group.claim.is_some(), "{}", progress(group));
    ensure!(
        group.primary_activity != Some(PrimaryActivity::Writing),
        "{}: another cluster still writes to the archive, and a promotion would stop it; to test a restore, use \
         spec.restore.from; to replace that cluster, stop it and repeat the command two minutes later",
        group.name
    );
    Ok(())
}

fn is_incomplete(group: &ArchiveGroupStatus) -> bool {
    has(group, ArchiveReason::ArchiveIncomplete)
}

fn restorable_to_ms(group: &ArchiveGroupStatus) -> Option<i64> {
    Some(group.restorable_to.as_ref()?.parse::<Timestamp>().ok()?.as_millisecond())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::tests::site;
    use super::*;

    const NOW: &str = "2026-12-24T10:00:00Z";

    #[test]
    fn promotion_says_what_is_lost_or_why_it_is_rejected() {
        let plain = json!({ "archive": {} });
        let cases = [
            (
                &plain,
                json!({ "restorableTo": "T", "lagSeconds": 120, "maxLagSeconds": 30 }),
                "g: the archive is complete up to T; later messages are lost; the promotion waits for the old primary's \
                 maxLag, 30.0 s",
            ),
            (
                &plain,
                json!({ "restorableTo": "T" }),
                "g: the archive is complete at least up to T; the old primary wrote to the archive in the last minutes, and may \
                 still run",
            ),
            (
                &json!({ "archive": {}, "restore": { "time": "R" } }),
                json!({ "restorableTo": "2026-12-24T09:00:00Z", "lagSeconds": 7680 }),
                "g: continues from spec.restore.time, R; consumers do not get later messages",
            ),
            (
                &json!({ "archive": {}, "restore": { "time": "R" } }),
                json!({ "restorableTo": "2026-12-24T09:57:00Z", "lagSeconds": 7680 }),
                "g: continues from spec.restore.time, R; consumers do not get later messages; the old primary wrote to \
                 the archive in the last minutes, and may still run",
            ),
            (
                &json!({ "archive": { "site": "b", "primary": "a" } }),
                json!({}),
                "spec.archive.primary is a, but this is site b; set it to b in this site's manifest, then repeat the command",
            ),
            (
                &plain,
                json!({ "reason": "ArchiveKeyMissing", "message": "wrong key" }),
                "g: ArchiveKeyMissing: wrong key",
            ),
            (
                &plain,
                json!({ "reason": "ArchiveBehind", "message": "refused" }),
                "g: ArchiveBehind: refused; repeat the command when the storage responds",
            ),
            (
                &plain,
                json!({ "reason": "Diverged", "strandedBytes": 100 }),
                "g has 100 B of messages that the archive lacks; save them with gantry rejoin first",
            ),
            (
                &plain,
                json!({ "role": "Restoring", "reason": "Restoring" }),
                "no other cluster owns the archive of mq, so it needs no promotion; gantry status shows its progress",
            ),
        ];
        for (spec, fields, expected) in cases {
            let site = site(spec, &fields);
            let found = site.to_promote(Allowed::default()).map_or_else(
                |error| error.to_string(),
                |groups| site.losses(&groups, NOW.parse().unwrap()).join("\n"),
            );
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn only_a_promoted_cluster_or_a_copy_has_restored_something() {
        let plain = json!({ "archive": {} });
        let copy = json!({ "archive": {}, "restore": { "from": {} } });
        for (spec, claim, expected) in [
            (&plain, Some("a-10"), true),
            (&plain, Some("a-0"), false),
            (&plain, None, false),
            (&copy, Some("a-0"), true),
        ] {
            let site = site(spec, &json!({ "role": "Primary", "claim": claim }));
            assert_eq!(site.describe_restored().is_ok(), expected, "{spec} {claim:?}");
        }
    }

    #[test]
    fn a_missing_broker_group_stops_a_promotion_unless_it_is_allowed() {
        let mut site = site(&json!({ "archive": {} }), &json!({}));
        site.cluster.status.archive.as_mut().unwrap().missing_groups = vec!["mq-broker-2".to_owned()];

        let error = site.to_promote(Allowed::default()).unwrap_err().to_string();
        assert!(
            error.contains("lacks: mq-broker-2; ") && error.ends_with("--allow-missing-groups"),
            "{error}"
        );
        let allowed = Allowed { allow_missing_groups: true, ..Allowed::default() };
        assert_eq!(site.to_promote(allowed).unwrap(), site.groups());
    }

    #[test]
    fn an_incomplete_archive_is_accepted_only_up_to_the_time_that_the_user_saw() {
        let spec = json!({ "archive": {} });
        for role in ["Standby", "Primary"] {
            let at = |time| {
                site(&spec, &json!({ "role": role, "reason": "ArchiveIncomplete", "restorableTo": time }))
            };
            let seen = at("1970-01-01T00:00:07.25Z");
            let groups = seen.to_promote(Allowed::default()).unwrap();

            assert_eq!(seen.promotion_request(&groups[0]).as_deref(), Some("c@7250"));
            assert!(!seen.is_promoted(&groups).unwrap());
            assert!(at("1970-01-01T00:00:06Z").is_promoted(&groups).is_err());
            assert!(seen.is_promoted(site(&spec, &json!({})).groups()).is_err());
        }
    }
}
