//! Scales broker groups out and in under load.

use std::time::Duration;

use serde_json::Value;
use tests::application_ledger::progress::Counts;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::{Kube, during, until};
use crate::load::Options;
use crate::say;

/// Two route refreshes of a client plus a margin. The default of 60 s would only slow the scenario down.
const MIN_DRAIN: Duration = Duration::from_secs(35);
/// In this many sends, the load uses every writable queue: four threads each take twelve queues in turn.
const FULL_TURN: u64 = 48;

/// Scales from 1 to 3 to 2 groups, cancelling one scale-in on the way. No send may fail, no message may be lost, and
/// the removed group must wait for its consumers.
pub fn groups(kube: &Kube, namespace: &str) -> String {
    let more = "    scaleIn: { minDrainTime: 35s }\n";
    let manifest = Manifest { name_servers: 2, more, ..Manifest::named("scale") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());

    let to_zero = kube.ctl_with(&format!("scale -n {namespace} rktmq/scale --replicas=0"), "");
    assert!(String::from_utf8_lossy(&to_zero.stderr).contains("greater than or equal to 1"), "{to_zero:?}");

    cluster.scale(3);
    cluster.until_settled(LONG);
    let written =
        |broker: &'static str, more: u64| move |ledger: &Counts| ledger.acknowledged_by(broker) >= more;
    load.until("the second group takes messages", LONG, written("scale-broker-1", 50));
    load.until("the third group takes messages", LONG, written("scale-broker-2", 50));
    load.until("the new groups are read", LONG, |ledger| ledger.missing < 200);
    say!("scaling", "3 groups: {}", load.status().summary());

    load.pause_consumer();
    let before = load.status();
    cluster.scale(2);
    cluster.until_condition("ScaleIn", "False", "Draining", LONG);
    until("the third group drains", LONG, || is(&group(&cluster, 2)["state"], "Draining"));
    let read_only = wait_until_idle(&load, "scale-broker-2");
    say!(
        "scaling",
        "draining: {} more messages went to the group",
        read_only - before.acknowledged_by("scale-broker-2")
    );

    cluster.scale(3);
    until("the drain is cancelled", LONG, || is(&group(&cluster, 2)["state"], "Active"));
    load.until("the group takes messages again", LONG, written("scale-broker-2", read_only + 50));
    cluster.until_settled(LONG);
    say!("scaling", "the drain was cancelled");

    cluster.scale(2);
    until("the third group drains", LONG, || is(&group(&cluster, 2)["state"], "Draining"));
    wait_until_idle(&load, "scale-broker-2");
    let stays = || {
        if group(&cluster, 2)["state"] == "Draining" && stateful_set(&cluster, 2).is_some() {
            Ok(())
        } else {
            Err(format!("{}", group(&cluster, 2)))
        }
    };
    during("a group with unread messages stays", MIN_DRAIN + Duration::from_secs(10), stays);
    let unread = group(&cluster, 2)["drain"]["remainingMessages"].as_i64().unwrap_or(0);
    assert!(unread > 0, "the drain counts unread messages: {}", group(&cluster, 2));
    load.resume_consumer();
    until("the group goes", LONG, || {
        if group(&cluster, 2)["state"] == "Draining" {
            Err(format!("{}", group(&cluster, 2)))
        } else {
            Ok(())
        }
    });
    let ledger = load.status();
    let removed = ledger.brokers["scale-broker-2"];
    assert!(
        removed.consumed >= removed.acknowledged,
        "the group went before its messages were read: {ledger:?}"
    );
    until("its pods are gone", LONG, || {
        match cluster.pods("scale-broker-2").len() + usize::from(stateful_set(&cluster, 2).is_some()) {
            0 => Ok(()),
            left => Err(format!("{left} objects are left")),
        }
    });
    cluster.until_settled(LONG);
    assert_eq!(cluster.status()["brokers"]["groups"], 2);
    let claims = kube.list(&format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"));
    assert_eq!(claims.len(), 6, "the volumes of the group that went are kept");

    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "sends failed: {:?}", ledger.failures);
    format!(
        "1 to 3 to 2 groups of 2, a drain cancelled, {unread} unread messages waited for: {}",
        ledger.summary()
    )
}

/// Waits until a broker stops acknowledging sends, and returns its total.
fn wait_until_idle(load: &crate::load::Load, broker: &str) -> u64 {
    until(&format!("producers leave {broker}"), LONG, || {
        let first = load.status();
        let last =
            load.until("sends continue", LONG, |now| now.acknowledged > first.acknowledged + FULL_TURN);

        let before = first.acknowledged_by(broker);
        let after = last.acknowledged_by(broker);
        if before == after { Ok(after) } else { Err(format!("{} more messages", after - before)) }
    })
}

/// Returns a group's status entry, or null if there is none.
fn group(cluster: &Cluster<'_>, index: u32) -> Value {
    let status = cluster.status();
    let mut groups = status["brokers"]["groupStatuses"].as_array().into_iter().flatten();
    groups.find(|group| group["index"] == index).cloned().unwrap_or_default()
}

fn stateful_set(cluster: &Cluster<'_>, group: u32) -> Option<Value> {
    let Cluster { kube, namespace, name, .. } = cluster;
    kube.get(&format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}-broker-{group}"))
}

fn is(value: &Value, wanted: &str) -> Result<(), String> {
    if value == wanted { Ok(()) } else { Err(format!("it is {value}")) }
}
