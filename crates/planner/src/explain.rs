//! Diagnoses why a cluster is not ready, for `gantry explain`. Each finding names a condition or object, a reason and a
//! remedy.

use std::fmt::Write;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use manifest::cluster::status::{Condition, KeyMove, MemberStatus};
use manifest::{Problems, Validated};
use serde::Serialize;
use serde_json::Value;

use crate::explain::objects::Cause;
use crate::labels::{FINALIZER, OPERATOR};
use crate::observed::ObservedCluster;
use crate::status::stalled::STUCK;
use crate::step::WaitReason;
use crate::{Timestamp, faults, reasons};

mod objects;

/// The Kubernetes objects that a diagnosis is based on.
pub struct ExplainInput<'a> {
    pub cluster: &'a ObservedCluster,
    pub pods: &'a [Pod],
    pub claims: &'a [PersistentVolumeClaim],
    /// The cluster's StatefulSets.
    pub sets: &'a [Value],
    /// All events in the namespace.
    pub events: &'a [Event],
    /// `None` if the StorageClasses could not be read.
    pub classes: Option<&'a [StorageClass]>,
    /// The operator's Lease, if it could be read.
    pub lease: Option<Lease>,
    /// All known clusters. Needed only if [`waits_for_others`] is true.
    pub others: &'a [ObservedCluster],
}

/// The diagnosis of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explanation {
    pub cluster: String,
    pub ready: bool,
    /// One-sentence summary.
    pub headline: String,
    /// The problems found, root causes first.
    pub findings: Vec<Finding>,
}

/// One problem and its remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// A condition or an object.
    pub what: String,
    /// One-word reason.
    pub reason: String,
    /// Description of the problem.
    pub message: String,
    /// What the reason means.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub means: String,
    /// Suggested remedy.
    pub action: String,
    /// Link to the troubleshooting guide.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// How long the Lease may be overdue before the operator is reported as down. Allows for clock skew.
const LEASE_GRACE_S: i64 = 30;

/// Diagnoses a cluster.
pub fn explain(input: &ExplainInput, now: Timestamp) -> Explanation {
    let cluster = input.cluster;
    let is_current = cluster.status.observed_generation == Some(cluster.generation);
    let is_ready = is_current && !cluster.deleting && cluster.status.is_in_sync();

    let mut findings = operator_findings(input, now);
    let deletion_waits = cluster.deleting && !is_current;
    // The previous state of a cluster that is being deleted is irrelevant.
    if !deletion_waits {
        let causes = objects::causes(input);
        let conditions = condition_findings(cluster, &causes);
        let faults = fault_findings(cluster, &conditions);
        findings.extend(causes.into_iter().map(Cause::into_finding));
        findings.extend(blocking_rollouts(cluster, input.others));
        findings.extend(conditions);
        findings.extend(faults);

        // A condition shows only one move.
        for KeyMove { topic, message, .. } in &cluster.status.topics.moves {
            if !findings.iter().any(|finding| finding.message.contains(message)) {
                findings.push(finding_for_reason(
                    &format!("Topic {topic}"),
                    WaitReason::MovingKeys.as_str(),
                    message,
                ));
            }
        }
    }

    let headline = match cluster.status.ready() {
        _ if deletion_waits => "it is marked for deletion, and the deletion is pending".to_owned(),
        Some(ready) if is_ready => format!("it is ready: {}", ready.message),
        None => "it has no status yet".to_owned(),
        Some(_) if !is_current => "its status does not reflect the current manifest".to_owned(),
        Some(ready) if ready.status == "True" && !cluster.deleting => {
            format!("it is {}: {}", ready.reason.to_lowercase(), ready.message)
        }
        Some(ready) => format!("it is not ready ({}): {}", ready.reason, ready.message),
    };
    Explanation { cluster: cluster.name.clone(), ready: is_ready, headline, findings }
}

/// Explains whether the operator would accept a manifest.
pub fn of_manifest(loaded: &Result<Validated, Problems>) -> Explanation {
    match loaded {
        Ok(manifest) => Explanation {
            cluster: manifest.name().to_owned(),
            ready: true,
            headline: "the manifest is accepted: all checks that do not need a running cluster pass"
                .to_owned(),
            findings: Vec::new(),
        },
        Err(problems) => {
            let finding = |problem: &manifest::Problem| {
                finding_for_reason("SpecAccepted=False", problem.reason.as_str(), &problem.to_string())
            };
            Explanation {
                cluster: "the manifest".to_owned(),
                ready: false,
                headline: "it is not accepted; a running cluster would be left unchanged".to_owned(),
                findings: problems.0.iter().map(finding).collect(),
            }
        }
    }
}

/// Checks whether the operator is down or behind, in which case the status is stale.
fn operator_findings(input: &ExplainInput, now: Timestamp) -> Vec<Finding> {
    let cluster = input.cluster;
    let mut findings = Vec::new();
    let (label, value) = OPERATOR;
    let check_pods = format!("check its pods: kubectl get pods -A -l {label}={value}");
    let observed = cluster.status.observed_generation.filter(|generation| *generation >= 0);
    let waits = observed != Some(cluster.generation);

    if let Some((lease, late)) = input.lease.as_ref().and_then(|lease| Some((lease, overdue_s(lease, now)?)))
    {
        let name = |part: &Option<String>| part.clone().unwrap_or_default();
        findings.push(Finding {
            what: format!("Lease {}/{}", name(&lease.metadata.namespace), name(&lease.metadata.name)),
            reason: "OperatorDown".to_owned(),
            message: format!("the operator's lease expired {late} s ago"),
            means: "The cluster keeps running without the operator, but nothing is repaired and no change is applied."
                .to_owned(),
            action: check_pods.clone(),
            link: None,
        });
    }

    let paused = cluster.condition("Paused").is_some();
    if cluster.deleting && waits {
        findings.push(pending_deletion(cluster, &check_pods));
    } else if waits && !paused {
        let message = match observed {
            None if cluster.condition("Ready").is_some() => {
                "the operator has not created all objects yet".to_owned()
            }
            None => "no operator has reconciled this cluster yet".to_owned(),
            Some(observed) => {
                format!(
                    "the manifest is at generation {}, the last applied generation is {observed}",
                    cluster.generation
                )
            }
        };
        findings.push(Finding {
            what: "observedGeneration".to_owned(),
            reason: "NotObserved".to_owned(),
            message,
            means: "The status below may be stale.".to_owned(),
            action: format!(
                "wait a few seconds; if this persists, {check_pods}, and whether it watches this namespace"
            ),
            link: None,
        });
    }

    findings
}

/// Explains a pending deletion. A cluster exists until all of its finalizers are removed, and only the operator removes
/// its own.
fn pending_deletion(cluster: &ObservedCluster, check_pods: &str) -> Finding {
    let finalizers: Vec<&str> = cluster.finalizers.iter().map(String::as_str).collect();
    let remedy = if cluster.finalizers.contains(FINALIZER) {
        format!(
            "{check_pods}; a running or reinstalled operator deletes the cluster within seconds. Only if no operator will run again: \
             kubectl patch rktmq NAME -n {} --type merge -p '{{\"metadata\":{{\"finalizers\":null}}}}' deletes it immediately; its \
             volumes are retained",
            cluster.namespace
        )
    } else {
        "the controllers that added these finalizers must remove them".to_owned()
    };

    Finding {
        what: "deletionTimestamp".to_owned(),
        reason: "DeletionWaits".to_owned(),
        message: format!(
            "no operator has processed the deletion yet; it waits for {}",
            finalizers.join(", ")
        ),
        means: "kubectl delete blocks until then. Pods keep running until an operator stops them.".to_owned(),
        action: remedy,
        link: None,
    }
}

/// Whether a cluster's rolling restart is waiting for the restarts of other clusters.
pub fn waits_for_others(cluster: &ObservedCluster) -> bool {
    let reason = cluster.status.rollout.as_ref().and_then(|rollout| rollout.waiting_reason.as_deref());
    reason == Some(WaitReason::NotItsTurn.as_str())
}

/// Returns a finding for each cluster whose rolling restart this cluster is waiting for.
fn blocking_rollouts(cluster: &ObservedCluster, others: &[ObservedCluster]) -> Vec<Finding> {
    if !waits_for_others(cluster) {
        return Vec::new();
    }

    let restarts = |other: &&ObservedCluster| {
        let itself = (&other.namespace, &other.name) == (&cluster.namespace, &cluster.name);
        !itself && other.status.rollout.is_some() && !waits_for_others(other)
    };

    let finding = |other: &ObservedCluster| {
        let progress = other.condition("Progressing").or(other.condition("Ready"));
        Finding {
            what: format!("RocketMQCluster {}/{}", other.namespace, other.name),
            reason: "RestartsFirst".to_owned(),
            message: progress
                .map_or_else(|| "its pods restart".to_owned(), |reported| reported.message.clone()),
            means:
                "The operator restarts only a few clusters at a time; the next one starts when all pods are \
                    back, or after five minutes without progress."
                    .to_owned(),
            action: format!(
                "wait; if it makes no progress, fix that cluster or revert its manifest: kubectl describe rktmq {} -n {}",
                other.name, other.namespace
            ),
            link: None,
        }
    };

    others.iter().filter(restarts).map(finding).collect()
}

/// Returns findings for the warnings that brokers report and for a failover that may have lost messages. A condition
/// shows only one of these faults, which is not repeated.
fn fault_findings(cluster: &ObservedCluster, conditions: &[Finding]) -> Vec<Finding> {
    let repeating = |fault: &Finding| {
        let is_same =
            |shown: &&Finding| shown.reason == fault.reason && shown.message.contains(&fault.message);
        conditions.iter().find(is_same)
    };

    let lossy = cluster.status.lossy_failover.iter().map(|lossy| {
        finding_for_reason("status.lossyFailover", faults::POSSIBLE_LOSS, &faults::describe_loss(lossy))
    });
    let mut findings = Vec::from_iter(lossy.filter(|fault| repeating(fault).is_none()));

    for member in cluster.status.brokers.group_statuses.iter().flat_map(|group| &group.members) {
        let is_new =
            |fault: &Finding| repeating(fault).is_none_or(|shown| !shown.message.contains(&member.pod));
        findings.extend(warning_findings(member).into_iter().filter(is_new));
    }
    findings
}

fn warning_findings(member: &MemberStatus) -> Vec<Finding> {
    let what = format!("Pod {}", member.pod);

    // An operator of 0.3.0 has only the message, and that of a ready member consists of its warnings.
    if let Some(message) = member.message.as_ref().filter(|_| member.ready && member.warnings.is_empty()) {
        return vec![Finding {
            what,
            reason: "BrokerWarning".to_owned(),
            message: message.clone(),
            means: String::new(),
            action: "look up the word before each colon on the troubleshooting page".to_owned(),
            link: Some(reasons::PAGE.to_owned()),
        }];
    }

    let warnings = member.warnings.iter().filter(|warning| !warning.reason.is_empty());
    warnings.map(|warning| finding_for_reason(&what, &warning.reason, &warning.message)).collect()
}

/// Returns how many seconds the Lease is overdue, if that exceeds the grace period.
fn overdue_s(lease: &Lease, now: Timestamp) -> Option<i64> {
    let spec = lease.spec.as_ref()?;
    let renewed = spec.renew_time.as_ref()?.0.as_second();
    let overdue = now.as_second() - renewed - i64::from(spec.lease_duration_seconds.unwrap_or(0));
    (overdue > LEASE_GRACE_S).then_some(overdue)
}

/// Returns findings for unhealthy conditions, causes before effects. `Ready` is included only if no other condition has
/// the same information. Conditions that `causes` already explain are omitted.
fn condition_findings(cluster: &ObservedCluster, causes: &[Cause]) -> Vec<Finding> {
    let is_problem = |condition: &&Condition| {
        let Condition { kind, status, reason, .. } = condition;
        match (kind.as_str(), status.as_str(), reason.as_str()) {
            ("SpecAccepted", status, reason) => status != "True" || reason != "Accepted",
            ("Available", _, "Standby") => false,
            ("Archived", status, reason) => status == "False" && !["Restoring", "Stopped"].contains(&reason),
            ("Available" | "StorageResized" | "ScaleIn" | "CertificatesValid", status, _) => status != "True",
            ("Secured", _, reason) => reason.starts_with("Secret"),
            ("Degraded", status, _) => status != "False",
            ("Progressing", _, reason) => reason != "Idle" && cluster.condition("ChangePending").is_none(),
            ("ChangePending" | "Paused" | "Stopped" | "Stuck", status, _) => status == "True",
            _ => false,
        }
    };

    let order = [
        "SpecAccepted",
        "Paused",
        "Stopped",
        "CertificatesValid",
        "Secured",
        "Stuck",
        "Available",
        "Degraded",
        "Archived",
        "StorageResized",
        "ScaleIn",
        "ChangePending",
        "Progressing",
    ];

    let mut found: Vec<&Condition> =
        order.iter().filter_map(|kind| cluster.condition(kind)).filter(is_problem).collect();
    let ready = cluster.condition("Ready").filter(|ready| ready.status != "True");
    if let Some(ready) = ready.filter(|ready| !found.iter().any(|other| is_duplicate(ready, other))) {
        found.push(ready);
    }
    found.dedup_by(|later, earlier| later.reason == earlier.reason && later.message == earlier.message);

    // An operator of 0.3.0 does not list such volumes, so only an empty list rules them out.
    let may_lose_volume = cluster.status.storage.may_be_lost.as_ref().is_none_or(|claims| !claims.is_empty());

    // Omit a generic "not ready" condition if an object's finding gives the cause.
    let is_redundant = |condition: &&Condition| {
        let only_members = ["MemberNotReady", "Creating", "PodDoesNotRun", "NoPod", "NoVolume", "NodeLost"];
        let only_members = only_members.contains(&condition.reason.as_str());
        let explains = |cause: &Cause| {
            // `Stuck` then also says what the operator needs to check the volume.
            let has_more = condition.kind == STUCK && cause.reason == "Unschedulable" && may_lose_volume;
            cause.is_named_in(&condition.message) && !has_more
        };
        only_members && causes.iter().any(explains)
    };

    let finding = |condition: &Condition| {
        let what = format!("{}={}", condition.kind, condition.status);
        finding_for_reason(&what, &condition.reason, &condition.message)
    };
    found.into_iter().filter(|condition| !is_redundant(condition)).map(finding).collect()
}

fn is_duplicate(ready: &Condition, other: &Condition) -> bool {
    ready.reason == other.reason || ready.message == other.message || ready.message.contains(&other.message)
}

/// Replacement remedies for the reasons whose troubleshooting entry recommends `gantry explain` itself.
const ACTION_OVERRIDES: [(&str, &str); 9] = [
    ("Blocked", "Do what the message says: it names the object and the remedy."),
    ("Creating", "Wait. If it takes more than a few minutes, fix the problems listed above."),
    (
        "GroupWithoutMaster",
        "Fix what keeps the master's pod from running. In modes `Async` and `Sync` there is no failover; the master \
         restarts with its own volume. In mode `Controller`, restore the replica that the election waits for; \
         if it is lost, see docs/operate/failover.md#unclean-election.",
    ),
    (
        "MemberNotReady",
        "Fix what keeps the pod from running. A pod on a lost node restarts when the node returns, or when you delete \
         the node from Kubernetes.",
    ),
    (
        "NoGateway",
        "Fix what keeps their pods from running. A new gateway is ready once a name server has answered it.",
    ),
    ("NoNameServer", "Fix what keeps their pods from running."),
    (
        "NoProxy",
        "Fix what keeps their pods from running. A new proxy is ready once a name server has answered it.",
    ),
    (
        "RollingOut",
        "Wait. If it makes no progress, a restarted pod did not become ready; revert the manifest to fix it.",
    ),
    (
        "Upgrading",
        "Wait. If it makes no progress, a restarted pod did not become ready; revert `version` to fix it.",
    ),
];

fn finding_for_reason(what: &str, reason: &str, message: &str) -> Finding {
    let known = reasons::reason(reason);
    let action_override =
        ACTION_OVERRIDES.iter().find(|(name, _)| *name == reason).map(|(_, action)| *action);
    Finding {
        what: what.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
        means: known.map(|known| known.means.to_owned()).unwrap_or_default(),
        action: action_override
            .or(known.map(|known| known.action))
            .unwrap_or(
                "this version of gantry does not know the reason; use the same version as the operator",
            )
            .to_owned(),
        link: known.map(reasons::Reason::link),
    }
}

/// Formats an explanation as text.
pub fn text(explanation: &Explanation) -> String {
    let mut out = format!("{}: {}\n", explanation.cluster, explanation.headline);
    for finding in &explanation.findings {
        let _ = writeln!(out, "\n{} {}", finding.what, finding.reason);
        if !explanation.headline.contains(&finding.message) {
            let _ = writeln!(out, "  {}", finding.message);
        }
        if !finding.means.is_empty() {
            let _ = writeln!(out, "  means: {}", finding.means);
        }
        // Remedies use NAME as a placeholder for the cluster's name.
        let action = finding.action.replace("NAME", &explanation.cluster);
        let _ = writeln!(out, "  do:    {action}");
        if let Some(link) = &finding.link {
            let _ = writeln!(out, "  more:  {link}");
        }
    }

    out
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::ToSpan;
    use manifest::cluster::ClusterStatus;
    use serde_json::json;

    use super::*;
    use crate::reasons::REASONS;

    pub(super) fn now() -> Timestamp {
        "2030-01-01T00:10:00Z".parse().unwrap()
    }

    fn cluster(generation: i64, conditions: &[(&str, &str, &str, &str)]) -> ObservedCluster {
        let conditions = conditions.iter().map(|(kind, status, reason, message)| {
            json!({ "type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": "t" })
        });
        let status = json!({ "observedGeneration": 2, "conditions": conditions.collect::<Vec<_>>() });
        let status: ClusterStatus = serde_json::from_value(status).unwrap();
        ObservedCluster { name: "mq".to_owned(), generation, status, ..ObservedCluster::default() }
    }

    fn lease(renewed: &str) -> Lease {
        let metadata = json!({ "name": "gantry-operator", "namespace": "ns" });
        let lease = json!({ "metadata": metadata, "spec": { "renewTime": renewed, "leaseDurationSeconds": 15, "holderIdentity": "x" } });
        serde_json::from_value(lease).unwrap()
    }

    pub(super) fn input(cluster: &ObservedCluster) -> ExplainInput<'_> {
        ExplainInput {
            cluster,
            pods: &[],
            claims: &[],
            sets: &[],
            events: &[],
            classes: None,
            lease: None,
            others: &[],
        }
    }

    fn explained(cluster: &ObservedCluster, lease: Option<Lease>) -> Explanation {
        explain(&ExplainInput { lease, ..input(cluster) }, now())
    }

    fn reasons(explanation: &Explanation) -> Vec<(&str, &str)> {
        explanation.findings.iter().map(|finding| (finding.what.as_str(), finding.reason.as_str())).collect()
    }

    const GOOD: [(&str, &str, &str, &str); 6] = [
        ("SpecAccepted", "True", "Accepted", "all checks passed"),
        ("Ready", "True", "AllInSync", "everything is as the manifest says and in sync"),
        ("Available", "True", "AllGroupsWritable", "every broker group accepts messages"),
        ("Progressing", "False", "Idle", "nothing is to be done"),
        ("Degraded", "False", "AsExpected", "every server is ready and in sync"),
        ("Redundant", "False", "AsyncReplication", "a master acknowledges before"),
    ];

    #[test]
    fn healthy_cluster_has_no_findings() {
        let explanation = explained(&cluster(2, &GOOD), Some(lease("2030-01-01T00:09:59.000000Z")));
        assert_eq!((explanation.ready, reasons(&explanation)), (true, vec![]));
        assert_eq!(text(&explanation), "mq: it is ready: everything is as the manifest says and in sync\n");
    }

    #[test]
    fn causes_are_listed_before_effects() {
        let why = "the master of broker group 0 is not ready: ImagePullBackOff";
        let bad = [
            ("SpecAccepted", "True", "Accepted", "all checks passed"),
            ("Ready", "False", "Unavailable", why),
            ("Available", "False", "GroupWithoutMaster", why),
            ("Progressing", "True", "RollingOut", "3 of 5 pods are up to date; one restarts"),
            ("Degraded", "True", "MemberNotReady", "mq-broker-0-0 is not ready: ImagePullBackOff"),
        ];
        let explanation = explained(&cluster(2, &bad), None);
        let expected = [
            ("Available=False", "GroupWithoutMaster"),
            ("Degraded=True", "MemberNotReady"),
            ("Progressing=True", "RollingOut"),
        ];
        assert_eq!((explanation.ready, reasons(&explanation)), (false, expected.to_vec()));
        let details = text(&explanation);
        assert!(details.starts_with(&format!("mq: it is not ready (Unavailable): {why}\n")), "{details}");
        assert!(details.contains("more:  docs/troubleshooting.md#groupwithoutmaster\n"), "{details}");
        assert_eq!(details.matches(why).count(), 1, "printed once: {details}");
    }

    /// A missing PriorityClass prevents all pods of a group from being created.
    #[test]
    fn root_cause_is_listed_first_without_duplicates() {
        let why = "the master of broker group 0 is not ready: mq-broker-0-0 is not there";
        let bad = [
            ("Ready", "False", "Creating", why),
            ("Available", "False", "GroupWithoutMaster", why),
            ("Degraded", "True", "MemberNotReady", "mq-broker-0-0 is not ready: its pod is not ready"),
        ];
        let cluster = cluster(2, &bad);
        let set = json!({ "metadata": { "name": "mq-broker-0" }, "spec": { "replicas": 2 }, "status": {} });
        let claim = json!({
            "metadata": { "name": "data-mq-broker-0-0" }, "spec": { "storageClassName": "fast" },
            "status": { "phase": "Pending" },
        });
        let class = json!({
            "metadata": { "name": "fast" }, "provisioner": "x", "volumeBindingMode": "WaitForFirstConsumer",
        });
        let event = json!({
            "metadata": {}, "type": "Warning", "involvedObject": { "kind": "StatefulSet", "name": "mq-broker-0" },
            "message": "create Pod mq-broker-0-0 in StatefulSet mq-broker-0 failed error: pods \"mq-broker-0-0\" is \
                        forbidden: no PriorityClass with name mq-high was found",
        });
        let explanation = explain(
            &ExplainInput {
                sets: &[set],
                claims: &[serde_json::from_value(claim).unwrap()],
                classes: Some(&[serde_json::from_value(class).unwrap()]),
                events: &[serde_json::from_value(event).unwrap()],
                ..input(&cluster)
            },
            now(),
        );
        let expected = "\
mq: it is not ready (Creating): the master of broker group 0 is not ready: mq-broker-0-0 is not there

StatefulSet mq-broker-0 NoPriorityClass
  0 of 2 pods exist: no PriorityClass with name mq-high was found
  do:    create that PriorityClass, or name another one in `scheduling.priorityClassName`

Available=False GroupWithoutMaster
  means: A broker group rejects sends, because its master is not ready. Slaves that are ready keep serving consumers.
  do:    Fix what keeps the master's pod from running. In modes `Async` and `Sync` there is no failover; the \
             master restarts with its own volume. In mode `Controller`, restore the replica that the election waits for; \
             if it is lost, see docs/operate/failover.md#unclean-election.
  more:  docs/troubleshooting.md#groupwithoutmaster
";
        assert_eq!(text(&explanation), expected);
    }

    #[test]
    fn deletion_waiting_for_operator_is_reported() {
        let mut deleted = cluster(3, &GOOD);
        (deleted.deleting, deleted.namespace) = (true, "ns".to_owned());
        deleted.finalizers.insert(FINALIZER.to_owned());
        let explanation = explained(&deleted, None);
        assert_eq!(explanation.headline, "it is marked for deletion, and the deletion is pending");
        let expected = [("deletionTimestamp", "DeletionWaits")];
        assert_eq!((explanation.ready, reasons(&explanation)), (false, expected.to_vec()));
        let message = &explanation.findings[0].message;
        assert!(message.ends_with(&format!("it waits for {FINALIZER}")), "{message}");
        assert!(text(&explanation).contains("kubectl patch rktmq mq -n ns --type merge"));
    }

    #[test]
    fn cluster_that_blocks_a_restart_is_named() {
        let rollout = |name: &str, reason: &str, message: &str| {
            let mut other = cluster(2, &[("Progressing", "True", "RollingOut", message)]);
            (other.name, other.namespace) = (name.to_owned(), "habits".to_owned());
            let rollout = json!({ "id": "x", "reason": "", "done": 0, "total": 5, "waitingReason": reason });
            other.status.rollout = serde_json::from_value(rollout).unwrap();
            other
        };
        let waits = "0 of 5 pods are up to date; other clusters restart first: habits/a";
        let shop = rollout("shop", "NotItsTurn", waits);
        let others = [
            rollout("a", "RollingOut", "1 of 3 pods are up to date; a-broker-0-1 is not ready"),
            rollout("b", "NotItsTurn", waits),
            cluster(2, &GOOD),
            shop.clone(),
        ];
        let explanation = explain(&ExplainInput { others: &others, ..input(&shop) }, now());
        let expected = [("RocketMQCluster habits/a", "RestartsFirst"), ("Progressing=True", "RollingOut")];
        assert_eq!(reasons(&explanation), expected);
        assert!(explanation.findings[0].message.ends_with("a-broker-0-1 is not ready"));

        // The status of an operator of 0.3.0 names the other cluster only in its message.
        let mut old = shop.clone();
        old.status.rollout.as_mut().unwrap().waiting_reason = None;
        let explanation = explain(&ExplainInput { others: &others, ..input(&old) }, now());
        assert_eq!(reasons(&explanation), [("Progressing=True", "RollingOut")]);
        assert_eq!(explanation.findings[0].message, waits);
    }

    #[test]
    fn operator_down_is_listed_first() {
        let explanation = explained(&cluster(3, &GOOD), Some(lease("2030-01-01T00:00:00.000000Z")));
        let expected = [("Lease ns/gantry-operator", "OperatorDown"), ("observedGeneration", "NotObserved")];
        assert_eq!((explanation.ready, reasons(&explanation)), (false, expected.to_vec()));
        assert_eq!(
            explanation.findings[1].message,
            "the manifest is at generation 3, the last applied generation is 2"
        );
        // A small clock skew is not reported as the operator being down.
        let close = (now() - 40.seconds()).to_string();
        assert!(explained(&cluster(2, &GOOD), Some(lease(&close))).ready);
        let mut new = cluster(1, &[]);
        new.status = ClusterStatus::default();
        assert_eq!(explained(&new, None).headline, "it has no status yet");
    }

    const WARNINGS: &str = "DeadLetters: consumers of G gave up; TransactionsUndecided: no verdict";

    fn with_warnings(warnings: Value) -> ObservedCluster {
        let members = json!([
            { "ordinal": 0, "pod": "mq-broker-0-0", "ready": true, "message": WARNINGS, "warnings": warnings },
            { "ordinal": 1, "pod": "mq-broker-0-1", "ready": false, "message": "Error: it ended" },
        ]);
        let group = json!({ "index": 0, "name": "mq-broker-0", "state": "Active", "members": members });

        let mut cluster = cluster(2, &GOOD);
        cluster.status.brokers.group_statuses = vec![serde_json::from_value(group).unwrap()];
        cluster
    }

    #[test]
    fn warnings_from_an_older_operator_are_shown_as_one_text() {
        let explanation = explained(&with_warnings(json!([])), None);
        assert_eq!(reasons(&explanation), [("Pod mq-broker-0-0", "BrokerWarning")]);
        assert_eq!(explanation.findings[0].message, WARNINGS);
    }

    #[test]
    fn stuck_condition_of_an_unschedulable_pod_is_shown_unless_its_volume_is_known_to_exist() {
        let scheduled = json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable" });
        let pod = json!({ "metadata": { "name": "mq-broker-0-1" }, "status": { "conditions": [scheduled] } });
        let pods = [serde_json::from_value(pod).unwrap()];
        let doubtful = vec!["data-mq-broker-0-1".to_owned()];

        let cases = [
            (Some(Vec::new()), 1, "make room"),
            (Some(doubtful), 2, "check whether"),
            (None, 2, "make room"),
        ];
        for (may_be_lost, count, action) in cases {
            let mut cluster = cluster(2, &[("Stuck", "True", "PodDoesNotRun", "mq-broker-0-1 does not run")]);
            cluster.status.storage.may_be_lost = may_be_lost;
            let findings = explain(&ExplainInput { pods: &pods, ..input(&cluster) }, now()).findings;
            assert_eq!(findings.len(), count, "{findings:?}");
            assert!(findings[0].action.starts_with(action), "{findings:?}");
        }
    }

    #[test]
    fn broker_warnings_are_reported_for_a_ready_cluster() {
        let cluster = with_warnings(json!([
            { "reason": "DeadLetters", "message": "consumers of G gave up" },
            { "reason": "TransactionsUndecided", "message": "no verdict" },
        ]));
        let explanation = explained(&cluster, None);
        let expected = ["DeadLetters", "TransactionsUndecided"].map(|reason| ("Pod mq-broker-0-0", reason));
        assert_eq!((explanation.ready, reasons(&explanation)), (true, expected.to_vec()));
        let details = text(&explanation);
        assert!(details.contains("\n  consumers of G gave up\n  means: "), "{details}");
        assert!(details.contains("\n  more:  docs/troubleshooting.md#deadletters\n"), "{details}");
    }

    #[test]
    fn every_reason_has_a_description_and_an_action() {
        for (condition, reasons) in REASONS {
            for reason in *reasons {
                let finding = finding_for_reason(condition, reason, "");
                assert!(!finding.means.is_empty() && !finding.action.is_empty(), "{condition} {reason}");
                assert!(
                    !finding.action.contains("gantry explain"),
                    "{condition} {reason} refers back to gantry explain"
                );
                assert_eq!(finding.link, Some(format!("docs/troubleshooting.md#{}", reason.to_lowercase())));
            }
        }
    }

    #[test]
    fn a_manifest_is_explained_without_a_cluster() {
        let head = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq }\n";
        let good = manifest::load(&format!(
            "{head}spec: {{ version: 0.3.0, brokers: {{ storage: {{ size: 1Gi }} }} }}"
        ));
        assert!(of_manifest(&good).ready);
        let bad = manifest::load(&format!(
            "{head}spec: {{ version: 0.3.0, brokers: {{ replicasPerGroup: 9, config: {{ brokerId: '1' }}, storage: {{ size: 1Gi }} }} }}"
        ));
        let explanation = of_manifest(&bad);
        let expected = [("SpecAccepted=False", "ForbiddenConfigKey"), ("SpecAccepted=False", "InvalidSpec")];
        assert_eq!(reasons(&explanation), expected);
        assert!(explanation.findings[1].message.starts_with("spec.brokers.replicasPerGroup: 9: must be"));
    }
}
