//! Commands that instruct the operator by annotating the cluster: `gantry restart`, `approve` and `replace-store`.

use clap::Args;
use manifest::Validated;
use manifest::cluster::Approval;
use planner::labels::{APPROVE, REPLACE, RESTART};
use planner::observed::ObservedCluster;
use planner::{Timestamp, closed_window};

use crate::confirm::Confirm;
use crate::kubernetes::KubeOptions;
use crate::managed_cluster::ManagedCluster;
use crate::output;

/// Restarts all pods of a cluster one by one, slaves before masters
///
/// With -n HOST:PORT it restarts the processes of gantry up.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry restart mq -n messaging")]
pub struct Restart {
    /// The cluster
    name: String,
    #[command(flatten)]
    kube_options: KubeOptions,
}

/// Approves a waiting rollout, so that it restarts the masters
///
/// A rollout waits if spec.brokers.rollout.approval is Supervised. With -n HOST:PORT it targets the cluster of gantry up.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry approve mq -n messaging")]
pub struct Approve {
    /// The cluster
    name: String,
    #[command(flatten)]
    kube_options: KubeOptions,
}

/// Discards a broker's store, so that the broker can start empty
///
/// Use it when a volume is lost or holds the store of another broker. It then copies from the other replicas. Messages
/// that only this broker had are lost, so the command asks for confirmation, and without a terminal it needs --yes. The
/// request stays on the cluster until --clear removes it. With -n HOST:PORT it targets the cluster of gantry up.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry replace-store mq mq-broker-0-1 -n messaging
  gantry replace-store mq --clear -n messaging")]
pub struct ReplaceStore {
    /// The cluster
    name: String,
    /// The broker's pod
    #[arg(required_unless_present = "clear")]
    pod: Option<String>,
    /// Removes all replacement requests; replacements in progress continue
    #[arg(long, conflicts_with = "pod")]
    clear: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    kube_options: KubeOptions,
}

pub async fn restart(arguments: &Restart) -> anyhow::Result<()> {
    let Restart { name, kube_options } = arguments;
    let (managed, _) = ManagedCluster::at(kube_options, Some(name)).await?;
    let cluster = managed.json().await?;
    let now = Timestamp::from_second(Timestamp::now().as_second())?;
    managed.annotate(RESTART, Some(&now.to_string())).await?;
    // An unreadable manifest gives no reason to wait.
    let waits = manifest::read(&cluster).ok().and_then(|manifest| restart_blocker(&manifest, now));
    let text = waits.unwrap_or_else(|| "its pods restart one by one".to_owned());
    let watcher = match managed {
        ManagedCluster::Kubernetes { .. } => format!("gantry status {name}"),
        ManagedCluster::Local(_) => "gantry up".to_owned(),
    };
    Ok(output::line(&format!("{name}: {text}; {watcher} shows the progress"))?)
}

/// Describes what delays the restart of some or all pods, if anything does.
pub fn restart_blocker(manifest: &Validated, now: Timestamp) -> Option<String> {
    let spec = &manifest.cluster().spec;
    let rollout = &spec.brokers.rollout;
    if spec.paused {
        return Some("its pods restart when spec.paused is false again".to_owned());
    }
    if spec.stopped {
        return Some("no pod runs, spec.stopped is true: they start when it is false".to_owned());
    }
    let closed = closed_window(&rollout.window, now).ok().flatten();
    let approval = rollout.approval == Approval::Supervised;
    let masters = format!("masters wait for gantry approve {}", manifest.name());
    match (closed, approval) {
        (None, false) => None,
        (None, true) => Some(format!("its pods restart one by one; {masters}")),
        (Some(closed), false) => Some(format!("its pods wait: {closed}")),
        (Some(closed), true) => Some(format!("its pods wait: {closed}; then {masters}")),
    }
}

pub async fn approve(arguments: &Approve) -> anyhow::Result<()> {
    let (managed, cluster) = ManagedCluster::at(&arguments.kube_options, Some(&arguments.name)).await?;
    let id = rollout_to_approve(&cluster)?;
    managed.annotate(APPROVE, Some(&id)).await?;
    done(&cluster, &format!("the masters of rollout {id} restart"))
}

pub async fn replace_store(arguments: &ReplaceStore) -> anyhow::Result<()> {
    let (managed, cluster) = ManagedCluster::at(&arguments.kube_options, Some(&arguments.name)).await?;
    let Some(pod) = &arguments.pod else {
        managed.annotate(REPLACE, None).await?;
        let text = if cluster.annotations.contains_key(REPLACE) {
            "store replacement requests cleared"
        } else {
            "there are no store replacement requests"
        };
        return done(&cluster, text);
    };
    let named = replace_annotation(&cluster, pod)?;
    arguments.confirm.require(&format!("Discard the store of {pod}"), replace_warning(&cluster, pod)).await?;
    managed.annotate(REPLACE, Some(&named)).await?;
    let text = format!(
        "{pod} starts with an empty store if its volume is lost; to cancel before that: gantry replace-store {} --clear",
        cluster.name
    );
    done(&cluster, &text)
}

fn done(cluster: &ObservedCluster, text: &str) -> anyhow::Result<()> {
    Ok(output::line(&format!("{}: {text}", cluster.name))?)
}

/// Returns the id of the rollout that awaits approval.
pub fn rollout_to_approve(cluster: &ObservedCluster) -> anyhow::Result<String> {
    let waits = |reason: &str| cluster.status.conditions.iter().any(|condition| condition.reason == reason);
    match &cluster.status.rollout {
        Some(rollout) if waits("AwaitingApproval") => Ok(rollout.id.clone()),
        Some(rollout) => {
            anyhow::bail!(
                "rollout {} of {} waits for no approval now: {}",
                rollout.id,
                cluster.name,
                rollout.waiting_for.as_deref().unwrap_or("it continues automatically")
            )
        }
        None => anyhow::bail!("{} has no rollout: nothing waits for approval", cluster.name),
    }
}

/// Returns the value of the `REPLACE` annotation, a list of `POD=STORE` entries, with the store of `pod` added.
fn replace_annotation(cluster: &ObservedCluster, pod: &str) -> anyhow::Result<String> {
    let groups = &cluster.status.brokers.group_statuses;
    let members: Vec<_> = groups.iter().flat_map(|group| &group.members).collect();
    let Some(member) = members.iter().find(|member| member.pod == pod) else {
        let pods: Vec<&str> = members.iter().map(|member| member.pod.as_str()).collect();
        anyhow::bail!("{pod} is not a broker of {}; there are: {}", cluster.name, pods.join(", "));
    };
    let Some(store) = &member.store_id else {
        anyhow::bail!("{pod} has had no store yet: there is nothing to replace");
    };
    let before = cluster.annotations.get(REPLACE).map(String::as_str).unwrap_or_default();
    // Drop any entry for a previous store of this member.
    let of_others = |entry: &&str| !entry.is_empty() && entry.split('=').next() != Some(pod);
    let mut stores: Vec<&str> = before.split(',').map(str::trim).filter(of_others).collect();
    let entry = format!("{pod}={store}");
    stores.push(&entry);
    Ok(stores.join(","))
}

fn replace_warning(cluster: &ObservedCluster, pod: &str) -> String {
    let mut elected = cluster.status.brokers.group_statuses.iter().filter(|group| group.epoch.is_some());
    let lost = if elected.any(|group| group.members.iter().any(|member| member.pod == pod)) {
        "it copies from the current master, and messages that only it had are lost"
    } else if pod.ends_with("-0") {
        "it is the master: it copies from its slaves, and messages that only it had are lost"
    } else {
        "it copies from its master again"
    };
    format!("the data on the volume of {pod} will be discarded: {lost}")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn cluster(status: Value, annotation: Option<&str>) -> ObservedCluster {
        let annotations = json!({ REPLACE: annotation });
        let cluster = json!({ "metadata": { "name": "mq", "annotations": annotations }, "status": status });
        ObservedCluster::read(&cluster).unwrap()
    }

    #[test]
    fn restart_reports_what_delays_it() {
        let message = |set: &[&str], rollout: &Value| {
            let mut spec = json!({ "version": "0.3.0", "brokers": { "storage": { "size": "1Gi" }, "rollout": rollout } });
            set.iter().for_each(|field| spec[*field] = json!(true));
            let metadata = json!({ "name": "mq" });
            let mq = json!({ "apiVersion": manifest::API_VERSION, "kind": manifest::KIND, "metadata": metadata, "spec": spec });
            restart_blocker(&manifest::read(&mq).unwrap(), "2030-01-01T00:00:00Z".parse().unwrap())
        };
        let supervised = json!({ "approval": "Supervised" });
        let weekly = json!({ "window": [{ "schedule": "0 2 * * 6", "duration": "4h" }] });
        let window = "its pods wait: no window of spec.brokers.rollout.window is open; the next opens at 2030-01-05T02:00:00Z";
        let cases = [
            (&["paused"][..], &weekly, "its pods restart when spec.paused is false again"),
            (&["stopped"], &weekly, "no pod runs, spec.stopped is true: they start when it is false"),
            (&[], &supervised, "its pods restart one by one; masters wait for gantry approve mq"),
            (&[], &weekly, window),
        ];
        for (set, rollout, expected) in cases {
            assert_eq!(message(set, rollout).as_deref(), Some(expected), "{set:?} {rollout}");
        }
        assert_eq!(message(&[], &json!({})), None);
    }

    #[test]
    fn only_a_rollout_that_waits_is_approved() {
        let condition = |reason: &str| json!([{ "type": "Ready", "status": "False", "reason": reason, "message": "", "lastTransitionTime": "" }]);
        let rollout = json!({ "id": "abc", "reason": "", "done": 1, "total": 2 });
        let waits = cluster(json!({ "rollout": rollout, "conditions": condition("AwaitingApproval") }), None);
        assert_eq!(rollout_to_approve(&waits).unwrap(), "abc");
        let in_progress = cluster(json!({ "rollout": rollout, "conditions": condition("RollingOut") }), None);
        let text = rollout_to_approve(&in_progress).unwrap_err().to_string();
        assert_eq!(text, "rollout abc of mq waits for no approval now: it continues automatically");
        let nothing = rollout_to_approve(&cluster(json!({}), None)).unwrap_err().to_string();
        assert_eq!(nothing, "mq has no rollout: nothing waits for approval");
    }

    #[test]
    fn store_replacement_needs_a_known_pod_and_says_what_is_lost() {
        let status = json!({ "brokers": { "groupStatuses": [{ "index": 0, "members": [
            { "ordinal": 0, "pod": "mq-broker-0-0", "storeId": "a" },
            { "ordinal": 1, "pod": "mq-broker-0-1", "storeId": "b" }, { "ordinal": 2, "pod": "mq-broker-0-2" },
        ] }] } });
        let replace = |annotation: Option<&str>, pod: &str| {
            replace_annotation(&cluster(status.clone(), annotation), pod).map_err(|error| error.to_string())
        };
        let cases = [
            (replace(None, "mq-broker-0-1"), Ok("mq-broker-0-1=b")),
            (replace(Some("mq-broker-0-0=a"), "mq-broker-0-1"), Ok("mq-broker-0-0=a,mq-broker-0-1=b")),
            (replace(Some("mq-broker-0-1=old"), "mq-broker-0-1"), Ok("mq-broker-0-1=b")),
            (
                replace(None, "mq-broker-0-2"),
                Err("mq-broker-0-2 has had no store yet: there is nothing to replace"),
            ),
            (
                replace(None, "mq-broker-7-0"),
                Err(
                    "mq-broker-7-0 is not a broker of mq; there are: mq-broker-0-0, mq-broker-0-1, mq-broker-0-2",
                ),
            ),
        ];
        for (found, expected) in cases {
            assert_eq!(found.as_deref().map_err(String::as_str), expected);
        }
        assert_eq!(
            replace_warning(&cluster(status, None), "mq-broker-0-0"),
            "the data on the volume of mq-broker-0-0 will be discarded: it is the master: it copies from its slaves, and messages that only it had are lost"
        );
    }
}
