//! Diagnoses why a cluster is not ready, for `gantry explain`. Each finding names a condition or object, a reason and a
//! remedy.

use std::fmt::Write;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use manifest::cluster::status::Condition;
use manifest::{Problems, Validated};
use serde::Serialize;
use serde_json::Value;

use crate::Timestamp;
use crate::facts::ClusterFacts;
use crate::labels::{FINALIZER, OPERATOR};
use crate::plan::OTHERS_FIRST;
use crate::{faults, manual};

mod objects;

/// The Kubernetes objects that a diagnosis is based on.
pub struct Seen<'a> {
    pub cluster: &'a ClusterFacts,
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
    pub others: &'a [ClusterFacts],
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
const LATE_S: i64 = 30;

/// Finds everything that is not as it should be.
pub fn explain(seen: &Seen, now: Timestamp) -> Explanation {
    let cluster = seen.cluster;
    let ready = condition(cluster, "Ready");
    let of_now = cluster.status.observed_generation == Some(cluster.generation);
    let is_ready = of_now && !cluster.deleting && ready.is_some_and(|ready| ready.status == "True");
    let mut findings = of_operator(seen, now);
    let deletion_waits = cluster.deleting && !of_now;
    // The previous state of a cluster that is being deleted is irrelevant.
    if !deletion_waits {
        let causes = objects::findings(seen);
        let conditions = of_conditions(cluster, &causes);
        findings.extend(causes);
        findings.extend(restarts_first(cluster, seen.others));
        // A condition shows only one fault. Add the other faults without repeating that one.
        let others = of_faults(cluster).into_iter().filter(|fault| {
            !conditions.iter().any(|said| {
                said.reason == fault.reason
                    && said.message.contains(&fault.message)
                    && (fault.what == LOSSY || fault.is_about(&said.message))
            })
        });
        let others = Vec::from_iter(others);
        findings.extend(conditions);
        findings.extend(others);
    }
    let headline = match ready {
        _ if deletion_waits => "it is deleted and still there: its deletion waits".to_owned(),
        _ if is_ready => "it is ready: everything is as the manifest says and in sync".to_owned(),
        None => "nothing is reported of it yet".to_owned(),
        Some(_) if !of_now => "what is reported is not about the manifest as it is now".to_owned(),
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
            headline: "the manifest is accepted: all checks pass that need no look at a running cluster"
                .to_owned(),
            findings: Vec::new(),
        },
        Err(problems) => {
            let finding = |problem: &manifest::Problem| {
                of_reason("SpecAccepted=False", problem.reason.as_str(), &problem.to_string())
            };
            Explanation {
                cluster: "the manifest".to_owned(),
                ready: false,
                headline: "it is not accepted; a cluster that runs would be left as it is".to_owned(),
                findings: problems.0.iter().map(finding).collect(),
            }
        }
    }
}

fn condition<'a>(cluster: &'a ClusterFacts, kind: &str) -> Option<&'a Condition> {
    cluster.status.conditions.iter().find(|condition| condition.kind == kind)
}

/// The operator may be down: then what it reports is old.
fn of_operator(seen: &Seen, now: Timestamp) -> Vec<Finding> {
    let cluster = seen.cluster;
    let mut findings = Vec::new();
    let (label, value) = OPERATOR;
    let look = format!("look at its pods: kubectl get pods -A -l {label}={value}");
    let observed = cluster.status.observed_generation;
    let waits = observed != Some(cluster.generation);
    if let Some((lease, late)) = seen.lease.as_ref().and_then(|lease| Some((lease, overdue_s(lease, now)?))) {
        let name = |part: &Option<String>| part.clone().unwrap_or_default();
        findings.push(Finding {
            what: format!("Lease {}/{}", name(&lease.metadata.namespace), name(&lease.metadata.name)),
            reason: "OperatorDown".to_owned(),
            message: format!("no operator has renewed its lease for {late} s more than it lasts"),
            means: "The cluster goes on without it; nothing is repaired and no change is taken up."
                .to_owned(),
            action: look.clone(),
            link: None,
        });
    }
    let paused = cluster.status.conditions.iter().any(|condition| condition.kind == "Paused");
    if cluster.deleting && waits {
        findings.push(deletion_waits(cluster, &look));
    } else if waits && !paused {
        let message = match observed {
            None => "no operator has looked at this cluster yet".to_owned(),
            Some(observed) => {
                format!(
                    "the manifest is at generation {}, what was written and told is of {observed}",
                    cluster.generation
                )
            }
        };
        findings.push(Finding {
            what: "observedGeneration".to_owned(),
            reason: "NotObserved".to_owned(),
            message,
            means: "What is reported below may be old.".to_owned(),
            action: format!(
                "wait a few seconds; if it stays so, {look}, and whether it watches this namespace"
            ),
            link: None,
        });
    }
    findings
}

/// Explains a pending deletion. A cluster exists until all of its finalizers are removed, and only the operator removes
/// its own.
fn deletion_waits(cluster: &ClusterFacts, look: &str) -> Finding {
    let finalizers: Vec<&str> = cluster.finalizers.iter().map(String::as_str).collect();
    let remedy = match cluster.finalizers.contains(FINALIZER) {
        true => format!(
            "{look}; one that runs, or is installed again, takes the cluster down within seconds. Only if none will: \
             kubectl patch rktmq NAME -n {} --type merge -p '{{\"metadata\":{{\"finalizers\":null}}}}' lets it go at once; its \
             volumes stay",
            cluster.namespace
        ),
        false => "whoever has set these finalizers has to take them away".to_owned(),
    };
    Finding {
        what: "deletionTimestamp".to_owned(),
        reason: "DeletionWaits".to_owned(),
        message: format!("no operator has taken the deletion up yet; it waits for {}", finalizers.join(", ")),
        means: "kubectl delete waits as long. Members go on until an operator stops them.".to_owned(),
        action: remedy,
        link: None,
    }
}

/// Whether a cluster's rolling restart is waiting for the restarts of other clusters.
pub fn waits_for_others(cluster: &ClusterFacts) -> bool {
    cluster.status.conditions.iter().any(|condition| condition.message.contains(OTHERS_FIRST))
}

/// Returns a finding for each cluster whose rolling restart this cluster is waiting for.
fn restarts_first(cluster: &ClusterFacts, others: &[ClusterFacts]) -> Vec<Finding> {
    if !waits_for_others(cluster) {
        return Vec::new();
    }
    let restarts = |other: &&ClusterFacts| {
        let itself = (&other.namespace, &other.name) == (&cluster.namespace, &cluster.name);
        !itself && other.status.rollout.is_some() && !waits_for_others(other)
    };
    let finding = |other: &ClusterFacts| {
        let progress = condition(other, "Progressing").or(condition(other, "Ready"));
        Finding {
            what: format!("RocketMQCluster {}/{}", other.namespace, other.name),
            reason: "RestartsFirst".to_owned(),
            message: progress.map_or_else(|| "its pods restart".to_owned(), |said| said.message.clone()),
            means: "An operator restarts pods of few clusters at a time; the next one's turn comes when all members are \
                    back, or when nothing has come of it for five minutes."
                .to_owned(),
            action: format!(
                "wait; if it stands still, mend that cluster or set its manifest back: kubectl describe rktmq {} -n {}",
                other.name, other.namespace
            ),
            link: None,
        }
    };
    others.iter().filter(restarts).map(finding).collect()
}

const LOSSY: &str = "status.lossyFailover";

/// Returns findings for the warnings that brokers report and for a failover that may have lost messages.
fn of_faults(cluster: &ClusterFacts) -> Vec<Finding> {
    let lossy = cluster.status.lossy_failover.iter();
    let mut findings = Vec::from_iter(
        lossy.map(|lossy| of_reason(LOSSY, faults::POSSIBLE_LOSS, &faults::describe_loss(lossy))),
    );
    for member in cluster.status.brokers.group_statuses.iter().flat_map(|group| &group.members) {
        let mut own: Vec<Finding> = Vec::new();
        // The first part of an unready member's message is the reason why it is not ready.
        let parts =
            member.message.iter().flat_map(|message| message.split("; ")).skip(usize::from(!member.ready));
        for part in parts {
            match (faults::parse(part), own.last_mut()) {
                (Some((reason, words)), _) => {
                    own.push(of_reason(&format!("Pod {}", member.pod), reason, words))
                }
                (None, Some(last)) => last.message = format!("{}; {part}", last.message),
                (None, None) => {}
            }
        }
        findings.append(&mut own);
    }
    findings
}

/// Returns how many seconds the Lease is overdue, if that exceeds the grace period.
fn overdue_s(lease: &Lease, now: Timestamp) -> Option<i64> {
    let spec = lease.spec.as_ref()?;
    let renewed = spec.renew_time.as_ref()?.0.as_second();
    let overdue = now.as_second() - renewed - i64::from(spec.lease_duration_seconds.unwrap_or(0));
    (overdue > LATE_S).then_some(overdue)
}

/// Returns findings for unhealthy conditions, causes before effects. `Ready` is included only if no other condition has
/// the same information. Conditions that `causes` already explain are omitted.
fn of_conditions(cluster: &ClusterFacts, causes: &[Finding]) -> Vec<Finding> {
    let is_trouble = |condition: &&Condition| {
        let Condition { kind, status, reason, .. } = condition;
        match (kind.as_str(), status.as_str(), reason.as_str()) {
            ("SpecAccepted", status, reason) => status != "True" || reason != "Accepted",
            ("Available" | "StorageResized" | "ScaleIn" | "CertificatesValid", status, _) => status != "True",
            ("Secured", _, reason) => reason.starts_with("Secret"),
            ("Degraded", status, _) => status != "False",
            ("Progressing", _, reason) => !["Idle"].contains(&reason),
            ("Paused" | "Stopped" | "Stuck", status, _) => status == "True",
            _ => false,
        }
    };
    let all = &cluster.status.conditions;
    let order = [
        "SpecAccepted",
        "Paused",
        "Stopped",
        "CertificatesValid",
        "Secured",
        "Stuck",
        "Available",
        "Degraded",
        "StorageResized",
        "ScaleIn",
        "Progressing",
    ];
    let mut found: Vec<&Condition> = order
        .iter()
        .filter_map(|kind| all.iter().find(|condition| condition.kind == *kind))
        .filter(is_trouble)
        .collect();
    let ready = condition(cluster, "Ready").filter(|ready| ready.status != "True");
    if let Some(ready) = ready.filter(|ready| !found.iter().any(|other| says_the_same(ready, other))) {
        found.push(ready);
    }
    found.dedup_by(|later, earlier| later.reason == earlier.reason && later.message == earlier.message);
    // Omit a generic "not ready" condition if an object's finding gives the cause.
    let is_said = |condition: &&Condition| {
        let only_members = ["MemberNotReady", "Creating", "PodDoesNotRun", "NoPod", "NoVolume"];
        let only_members = only_members.contains(&condition.reason.as_str());
        only_members && causes.iter().any(|cause| cause.is_about(&condition.message))
    };
    let finding = |condition: &Condition| {
        let what = format!("{}={}", condition.kind, condition.status);
        of_reason(&what, &condition.reason, &condition.message)
    };
    found.into_iter().filter(|condition| !is_said(condition)).map(finding).collect()
}

impl Finding {
    /// Whether `text` mentions one of the finding's objects, or the pod of one of its PVCs.
    fn is_about(&self, text: &str) -> bool {
        let names = self.what.split([' ', ',']).skip(1).filter(|name| !name.is_empty());
        names.map(|name| name.trim_start_matches("data-")).any(|name| text.contains(name))
    }
}

fn says_the_same(ready: &Condition, other: &Condition) -> bool {
    ready.reason == other.reason || ready.message == other.message || ready.message.contains(&other.message)
}

/// Replacement remedies for the reasons whose troubleshooting entry recommends `gantry explain` itself.
const HERE: [(&str, &str); 9] = [
    ("Blocked", "Do what the message says: it names the object and the way out."),
    ("Creating", "Wait. If it takes more than a few minutes, mend what is named above."),
    (
        "GroupWithoutMaster",
        "Mend what keeps the master's pod from running. With a fixed mode no other member takes over; the master comes back \
         with its own volume. \
         In mode `Controller` bring back a member that was in sync; if all of those are lost, see the unclean election in \
         docs/day-2.md.",
    ),
    (
        "MemberNotReady",
        "Mend what keeps its pod from running. A pod on a node that is lost comes back when the node does, or when you \
         delete the node from Kubernetes.",
    ),
    (
        "NoGateway",
        "Fix what keeps their pods from running. A new gateway is ready once a name server has answered it.",
    ),
    ("NoNameServer", "Mend what keeps their pods from running."),
    (
        "NoProxy",
        "Fix what keeps their pods from running. A new proxy is ready once a name server has answered it.",
    ),
    (
        "RollingOut",
        "Wait. If it stands still, the first pod that did not come back stops it; setting the manifest back mends it.",
    ),
    (
        "Upgrading",
        "Wait. If it stands still, the first pod that did not come back stops it; setting `version` back mends it.",
    ),
];

fn of_reason(what: &str, reason: &str, message: &str) -> Finding {
    let known = manual::reason(reason);
    let here = HERE.iter().find(|(name, _)| *name == reason).map(|(_, action)| *action);
    Finding {
        what: what.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
        means: known.map(|known| known.means.to_owned()).unwrap_or_default(),
        action: here
            .or(known.map(|known| known.action))
            .unwrap_or("this version of gantry does not know the reason; use that of the operator")
            .to_owned(),
        link: known.map(manual::Reason::link),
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
    use crate::conditions::REASONS;

    pub(super) fn now() -> Timestamp {
        "2030-01-01T00:10:00Z".parse().unwrap()
    }

    fn cluster(generation: i64, conditions: &[(&str, &str, &str, &str)]) -> ClusterFacts {
        let conditions = conditions.iter().map(|(kind, status, reason, message)| {
            json!({ "type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": "t" })
        });
        let status = json!({ "observedGeneration": 2, "conditions": conditions.collect::<Vec<_>>() });
        let status: ClusterStatus = serde_json::from_value(status).unwrap();
        ClusterFacts { name: "mq".to_owned(), generation, status, ..ClusterFacts::default() }
    }

    fn lease(renewed: &str) -> Lease {
        let metadata = json!({ "name": "gantry-operator", "namespace": "ns" });
        let lease = json!({ "metadata": metadata, "spec": { "renewTime": renewed, "leaseDurationSeconds": 15, "holderIdentity": "x" } });
        serde_json::from_value(lease).unwrap()
    }

    pub(super) fn seen(cluster: &ClusterFacts) -> Seen<'_> {
        Seen {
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

    fn explained(cluster: &ClusterFacts, lease: Option<Lease>) -> Explanation {
        explain(&Seen { lease, ..seen(cluster) }, now())
    }

    fn reasons(explanation: &Explanation) -> Vec<(&str, &str)> {
        explanation.findings.iter().map(|finding| (finding.what.as_str(), finding.reason.as_str())).collect()
    }

    const GOOD: [(&str, &str, &str, &str); 6] = [
        ("SpecAccepted", "True", "Accepted", "all checks passed"),
        ("Ready", "True", "AllInSync", "everything is as the manifest says and in sync"),
        ("Available", "True", "AllGroupsWritable", "every group takes messages"),
        ("Progressing", "False", "Idle", "nothing is to be done"),
        ("Degraded", "False", "AsExpected", "every member is ready and in sync"),
        ("Redundant", "False", "AsyncReplication", "a master acknowledges before"),
    ];

    #[test]
    fn a_cluster_that_is_well_has_no_finding() {
        let explanation = explained(&cluster(2, &GOOD), Some(lease("2030-01-01T00:09:59.000000Z")));
        assert_eq!((explanation.ready, reasons(&explanation)), (true, vec![]));
        assert_eq!(text(&explanation), "mq: it is ready: everything is as the manifest says and in sync\n");
    }

    #[test]
    fn causes_stand_before_what_follows_from_them() {
        let why = "the master of group 0 is not ready: ImagePullBackOff";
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
        let words = text(&explanation);
        assert!(words.starts_with(&format!("mq: it is not ready (Unavailable): {why}\n")), "{words}");
        assert!(words.contains("more:  docs/troubleshooting.md#groupwithoutmaster\n"), "{words}");
        assert_eq!(words.matches(why).count(), 1, "said once: {words}");
    }

    /// A missing PriorityClass prevents all pods of a group from being created.
    #[test]
    fn at_night_the_root_cause_is_said_first_and_nothing_twice() {
        let why = "the master of group 0 is not ready: mq-broker-0-0 is not there";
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
            &Seen {
                sets: &[set],
                claims: &[serde_json::from_value(claim).unwrap()],
                classes: Some(&[serde_json::from_value(class).unwrap()]),
                events: &[serde_json::from_value(event).unwrap()],
                ..seen(&cluster)
            },
            now(),
        );
        let expected = "\
mq: it is not ready (Creating): the master of group 0 is not ready: mq-broker-0-0 is not there

StatefulSet mq-broker-0 NoPriorityClass
  0 of 2 pods are there: no PriorityClass with name mq-high was found
  do:    make that PriorityClass, or name another one in `scheduling.priorityClassName`

Available=False GroupWithoutMaster
  means: A group takes no messages: its master is not ready. Slaves that are ready serve consumers meanwhile.
  do:    Mend what keeps the master's pod from running. With a fixed mode no other member takes over; the master comes back \
with its own volume. In mode `Controller` bring back a member that was in sync; if all of those are \
             lost, see the unclean election in docs/day-2.md.
  more:  docs/troubleshooting.md#groupwithoutmaster
";
        assert_eq!(text(&explanation), expected);
    }

    #[test]
    fn a_deletion_that_waits_for_an_operator_is_called_so() {
        let mut deleted = cluster(3, &GOOD);
        (deleted.deleting, deleted.namespace) = (true, "ns".to_owned());
        deleted.finalizers.insert(FINALIZER.to_owned());
        let explanation = explained(&deleted, None);
        assert_eq!(explanation.headline, "it is deleted and still there: its deletion waits");
        let expected = [("deletionTimestamp", "DeletionWaits")];
        assert_eq!((explanation.ready, reasons(&explanation)), (false, expected.to_vec()));
        let message = &explanation.findings[0].message;
        assert!(message.ends_with(&format!("it waits for {FINALIZER}")), "{message}");
        assert!(text(&explanation).contains("kubectl patch rktmq mq -n ns --type merge"));
    }

    #[test]
    fn who_holds_up_a_restart_is_named() {
        let rollout = |name: &str, message: &str| {
            let mut other = cluster(2, &[("Progressing", "True", "RollingOut", message)]);
            (other.name, other.namespace) = (name.to_owned(), "habits".to_owned());
            let rollout = json!({ "id": "x", "reason": "", "done": 0, "total": 5 });
            other.status.rollout = serde_json::from_value(rollout).unwrap();
            other
        };
        let waits = "0 of 5 pods are up to date; other clusters restart first: habits/a";
        let shop = rollout("shop", waits);
        let others = [
            rollout("a", "1 of 3 pods are up to date; a-broker-0-1 is not ready"),
            rollout("b", waits),
            cluster(2, &GOOD),
            shop.clone(),
        ];
        let explanation = explain(&Seen { others: &others, ..seen(&shop) }, now());
        let expected = [("RocketMQCluster habits/a", "RestartsFirst"), ("Progressing=True", "RollingOut")];
        assert_eq!(reasons(&explanation), expected);
        assert!(explanation.findings[0].message.ends_with("a-broker-0-1 is not ready"));
    }

    #[test]
    fn an_operator_that_is_down_is_said_first() {
        let explanation = explained(&cluster(3, &GOOD), Some(lease("2030-01-01T00:00:00.000000Z")));
        let expected = [("Lease ns/gantry-operator", "OperatorDown"), ("observedGeneration", "NotObserved")];
        assert_eq!((explanation.ready, reasons(&explanation)), (false, expected.to_vec()));
        assert_eq!(
            explanation.findings[1].message,
            "the manifest is at generation 3, what was written and told is of 2"
        );
        // A small clock skew is not reported as the operator being down.
        let close = (now() - 40.seconds()).to_string();
        assert!(explained(&cluster(2, &GOOD), Some(lease(&close))).ready);
        let mut new = cluster(1, &[]);
        new.status = ClusterStatus::default();
        assert_eq!(explained(&new, None).headline, "nothing is reported of it yet");
    }

    #[test]
    fn messages_that_need_a_person_are_named_though_the_cluster_is_ready() {
        let mut cluster = cluster(2, &GOOD);
        let member = |pod: &str, ready: bool, message: &str| json!({ "ordinal": 0, "pod": pod, "ready": ready, "message": message });
        let found = "DeadLetters: consumers of G gave up; TransactionsUndecided: no verdict";
        let members =
            [member("mq-broker-0-0", true, found), member("mq-broker-0-1", false, "Error: it ended")];
        let group = json!({ "index": 0, "name": "mq-broker-0", "state": "Active", "members": members });
        cluster.status.brokers.group_statuses = vec![serde_json::from_value(group).unwrap()];
        let explanation = explained(&cluster, None);
        let expected = ["DeadLetters", "TransactionsUndecided"].map(|reason| ("Pod mq-broker-0-0", reason));
        assert_eq!((explanation.ready, reasons(&explanation)), (true, expected.to_vec()));
        let words = text(&explanation);
        assert!(words.contains("\n  consumers of G gave up\n  means: "), "{words}");
        assert!(words.contains("\n  more:  docs/troubleshooting.md#deadletters\n"), "{words}");
    }

    #[test]
    fn every_reason_has_its_words_and_its_action() {
        for (condition, reasons) in REASONS {
            for reason in *reasons {
                let finding = of_reason(condition, reason, "");
                assert!(!finding.means.is_empty() && !finding.action.is_empty(), "{condition} {reason}");
                assert!(
                    !finding.action.contains("gantry explain"),
                    "{condition} {reason} sends its readers in a circle"
                );
                assert_eq!(finding.link, Some(format!("docs/troubleshooting.md#{}", reason.to_lowercase())));
            }
        }
    }

    #[test]
    fn a_manifest_is_explained_without_a_cluster() {
        let head = "apiVersion: gantry.rs/v1alpha1\nkind: RocketMQCluster\nmetadata: { name: mq }\n";
        let good = manifest::load(&format!(
            "{head}spec: {{ version: 0.1.0, brokers: {{ storage: {{ size: 1Gi }} }} }}"
        ));
        assert!(of_manifest(&good).ready);
        let bad = manifest::load(&format!(
            "{head}spec: {{ version: 0.1.0, brokers: {{ replicasPerGroup: 9, config: {{ brokerId: '1' }}, storage: {{ size: 1Gi }} }} }}"
        ));
        let explanation = of_manifest(&bad);
        let expected = [("SpecAccepted=False", "ForbiddenConfigKey"), ("SpecAccepted=False", "InvalidSpec")];
        assert_eq!(reasons(&explanation), expected);
        assert!(explanation.findings[1].message.starts_with("spec.brokers.replicasPerGroup: 9: must be"));
    }
}
