//! The edits of `spec.archive` that hide messages or stop writes. Brokers apply them at once and without a visible step,
//! so a plan lists them for approval.

use std::time::Duration;

use manifest::Validated;
use manifest::cluster::{Archive, Brokers, RetainedMessages, ScaleInPolicy};
use manifest::units::format_duration;

/// Describes each consequence of an edit that an administrator should approve.
pub fn approvals(before: &Validated, after: &Validated) -> Vec<String> {
    let old_spec = &before.cluster().spec;
    let new_spec = &after.cluster().spec;
    let old = old_spec.archive.as_ref();
    let new = new_spec.archive.as_ref();

    let mut found = Vec::from_iter(new.and_then(|new| stops_writes(old, new)));
    let old_lag = old.and_then(|old| old.max_lag(before.version()));
    let new_lag = new.and_then(|new| new.max_lag(after.version()));
    found.extend(new_lag.filter(|lag| old_lag.is_none_or(|old| *lag < old)).map(|lag| {
        format!(
            "spec.archive.maxLag: masters reject messages when the archive is unreachable for {}",
            format_duration(lag)
        )
    }));

    let Some(old) = old else { return found };
    let local = format_duration(manifest::resolve(after).brokers.file_reserved_time);
    let Some(new) = new else {
        let standby = "; a standby begins to serve clients without stopping the primary";
        found.push(format!(
            "spec.archive is removed: backups stop, and consumers cannot read messages older than {local}{}",
            if old.site.is_some() { standby } else { "" }
        ));
        return found;
    };

    if !old.location.is_same(&new.location) {
        found.push(format!(
            "spec.archive names another location: unless it has a copy of the archive, consumers cannot read messages \
             older than {local}, and restores start from what is on the disks"
        ));
    } else if old.location.encryption.is_some() != new.location.encryption.is_some() {
        found.push("spec.archive.encryption cannot be added to or removed from an existing archive: archiving stops until it has a new url".to_owned());
    }

    let old_retention = retention(before, old);
    let new_retention = retention(after, new);
    if new_retention < old_retention {
        found.push(format!(
            "retention falls from {} to {}: consumers cannot read older messages, unless their topic has its own",
            format_duration(old_retention),
            format_duration(new_retention)
        ));
    }
    if new.window() < old.window() {
        found.push(format!(
            "spec.archive.window falls from {} to {}: earlier times can no longer be restored",
            old.window, new.window
        ));
    }

    if let Some(edit) = removes_groups(&old_spec.brokers, &new_spec.brokers) {
        let retention = if ends_long_retention(&new_spec.brokers) {
            "their long retention ends at once"
        } else {
            "its drain waits for those with a long retention, unless scaleIn.retainedMessages is Drop"
        };
        found.push(format!(
            "{edit}: the archived messages of a removed broker group can be restored, but not \
             consumed; {retention}; a standby removes a broker group after the primary"
        ));
    } else if ends_long_retention(&new_spec.brokers) && !ends_long_retention(&old_spec.brokers) {
        found.push(
            "spec.brokers.scaleIn: a draining broker group is removed with its messages that have a long retention, \
             and consumers can no longer read them"
                .to_owned(),
        );
    }

    found
}

/// Returns whether topics keep their messages for longer than the disks by default.
pub(super) fn has_long_retention(manifest: &Validated) -> bool {
    let retention = manifest.cluster().spec.archive.as_ref().and_then(Archive::retention);
    retention > Some(manifest::resolve(manifest).brokers.file_reserved_time)
}

fn ends_long_retention(brokers: &Brokers) -> bool {
    brokers.scale_in.retained_messages == RetainedMessages::Drop
        || brokers.scale_in.policy == ScaleInPolicy::Force
}

fn removes_groups(old: &Brokers, new: &Brokers) -> Option<&'static str> {
    if new.groups < old.groups {
        return Some("spec.brokers.groups is lowered");
    }
    if new.remove.iter().any(|index| !old.remove.contains(index)) {
        return Some("spec.brokers.remove names a broker group");
    }
    let listed = new.listed_indexes()?;
    let edit = if old.group_indexes.is_empty() {
        // The old manifest does not show which indexes the cluster has.
        "spec.brokers.groupIndexes may omit a broker group"
    } else {
        "spec.brokers.groupIndexes omits a broker group"
    };
    old.initial_indexes().any(|index| !listed.contains(&index)).then_some(edit)
}

fn stops_writes(old: Option<&Archive>, new: &Archive) -> Option<String> {
    let primary = new
        .primary
        .as_ref()
        .filter(|_| !new.is_primary_site() && old.is_none_or(Archive::is_primary_site))?;
    Some(format!(
        "spec.archive.primary is {primary}: this cluster stops serving clients and becomes a standby; set the same \
         spec.archive.primary at {primary}"
    ))
}

fn retention(manifest: &Validated, archive: &Archive) -> Duration {
    archive.retention().unwrap_or_else(|| manifest::resolve(manifest).brokers.file_reserved_time)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn manifest(mut archive: Value, groups: u32) -> Validated {
        if archive.is_object() && archive["url"].is_null() {
            archive["url"] = json!("s3://backups/a");
        }
        let spec =
            json!({ "archive": archive, "brokers": { "groups": groups, "storage": { "size": "1Gi" } } });
        manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": spec })).unwrap()
    }

    #[test]
    fn only_edits_that_hide_messages_or_stop_writes_need_approval() {
        let sites = |primary: &str| json!({ "site": "a", "primary": primary });
        let cases = [
            (Value::Null, json!({}), ""),
            (json!({}), json!({ "url": "s3://backups/a/", "retention": "30d", "window": "8d" }), ""),
            (json!({}), Value::Null, "spec.archive is removed"),
            (json!({}), json!({ "url": "s3://backups/b" }), "spec.archive names another location"),
            (
                json!({}),
                json!({ "encryption": { "secretRef": { "name": "k" } } }),
                "spec.archive.encryption cannot be added to or removed from an existing archive",
            ),
            (json!({ "retention": "30d" }), json!({}), "retention falls from 720h to 72h"),
            (json!({}), json!({ "window": "1d" }), "spec.archive.window falls from 7d to 1d"),
            (json!({}), json!({ "maxLag": "1m" }), "spec.archive.maxLag"),
            (json!({ "maxLag": "1m" }), json!({ "maxLag": "2m" }), ""),
            (json!({}), sites("a"), "spec.archive.maxLag"),
            (sites("a"), sites("b"), "spec.archive.primary is b"),
            (Value::Null, sites("b"), "spec.archive.primary is b; spec.archive.maxLag"),
            (sites("b"), sites("a"), ""),
        ];
        for (before, after, expected) in cases {
            let found = approvals(&manifest(before.clone(), 2), &manifest(after.clone(), 2));
            let subjects: Vec<&str> = found.iter().filter_map(|text| text.split(": ").next()).collect();
            assert_eq!(subjects.join("; "), expected, "{before} -> {after}");
        }
    }

    #[test]
    fn replaced_index_counts_as_a_removal() {
        let listing = |indexes: &[i32]| Brokers { group_indexes: indexes.to_vec(), ..Brokers::default() };
        let removes = |old: &[i32], new: &[i32]| removes_groups(&listing(old), &listing(new)).is_some();
        assert!(removes(&[0, 1], &[0, 2]) && removes(&[], &[0, 2]));
        assert!(!removes(&[], &[1, 0]) && !removes(&[0, 2], &[]));
    }

    #[test]
    fn scale_in_says_that_archived_messages_cannot_be_consumed() {
        let found = approvals(&manifest(json!({}), 2), &manifest(json!({}), 1));
        assert!(
            matches!(&found[..], [text] if text.contains("can be restored, but not consumed")),
            "{found:?}"
        );
        assert_eq!(approvals(&manifest(Value::Null, 2), &manifest(Value::Null, 1)), [""; 0]);
    }
}
