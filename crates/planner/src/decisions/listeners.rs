//! Reports ready members whose address on a listener is unknown. Brokers omit such an address when they register, so no
//! error occurs and only the clients without a route would notice.

use std::collections::BTreeSet;
use std::time::Duration;

use manifest::cluster::Listener;

use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::names::INTERNAL;
use crate::object::{Kind, ObjectRef};
use crate::records::groups::running_groups;
use crate::resources::addresses::{Missing, of_broker};
use crate::resources::endpoints::of_name_server;
use crate::running::members::ObservedMembers;
use crate::step::{WaitReason, Waiting};
use crate::time::elapsed;

/// A load balancer that has no address after this time needs an administrator.
const LOAD_BALANCER_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum number of nodes or Services listed in a message.
const MAX_LISTED_NAMES: usize = 3;

/// Reports missing addresses, once per listener and cause.
pub(crate) fn report_unreachable(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) {
    for (listener, port) in desired.listeners() {
        let missing = missing(desired, members, outcome, listener, port);
        let mut reported = BTreeSet::new();
        for cause in &missing {
            let Some((message, blocked)) = describe(desired, listener, cause, &missing) else { continue };
            if reported.insert(message.clone()) {
                let message = format!("listener {}: {message}", listener.name);
                outcome.waiting.push(Waiting {
                    reason: WaitReason::ListenerWithoutAddress,
                    message,
                    blocked,
                    field: None,
                });
            }
        }
    }
}

/// Returns the causes of the ready members' unknown addresses.
fn missing(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &Outcome,
    listener: &Listener,
    port: i32,
) -> BTreeSet<Missing> {
    let ready = running_groups(&outcome.records).flat_map(|index| {
        let group = members.groups.get(&index).into_iter();
        group.flat_map(move |group| group.workload.ready_pods().map(move |ordinal| (index, ordinal)))
    });
    let brokers = ready.filter_map(|(group, ordinal)| of_broker(desired, group, ordinal, listener).err());

    let listed = (0..outcome.listed)
        .filter(|ordinal| listener.name != INTERNAL && members.name_servers.is_ready(*ordinal));
    let name_servers = listed.filter_map(|ordinal| of_name_server(desired, ordinal, listener, port).err());

    brokers.chain(name_servers).collect()
}

/// Returns a message that covers all causes of the same kind, and whether an administrator must act.
fn describe(
    desired: &Desired,
    listener: &Listener,
    cause: &Missing,
    all: &BTreeSet<Missing>,
) -> Option<(String, bool)> {
    let name = &listener.name;
    let field = format!("spec.listeners[{name}]");
    let names = all.iter().filter_map(|other| match (cause, other) {
        (Missing::NodeAddress { .. }, Missing::NodeAddress { node: name, .. })
        | (Missing::Zone { .. }, Missing::Zone { node: name })
        | (Missing::Balancer { .. }, Missing::Balancer { service: name }) => Some(name.as_str()),
        _ => None,
    });

    match cause {
        Missing::NotYet => None,
        Missing::Nodes => {
            let text = "nodes cannot be read, so their addresses are unknown; set rbac.nodes=true in the chart of the operator";
            Some((text.to_owned(), true))
        }
        Missing::NodeAddress { kind, .. } => {
            let other = if *kind == "ExternalIP" { "InternalIP" } else { "ExternalIP" };
            let text = format!(
                "{} no {kind}; set its nodePort.addressType: {other}, or give nodes such an address",
                subject_and_verb("node", names)
            );
            Some((text, true))
        }
        Missing::Zone { .. } => {
            let text = format!(
                "{} no zone; label nodes with topology.kubernetes.io/zone, or take {{zone}} out of {field}.advertised",
                subject_and_verb("node", names)
            );
            Some((text, true))
        }
        Missing::Balancer { .. } => {
            let late = names.clone().any(|service| {
                let observed = desired.observed.objects.get(&ObjectRef::new(Kind::Service, service));
                let created = observed.and_then(|observed| observed.created);
                created.is_none_or(|created| elapsed(created, desired.now) >= LOAD_BALANCER_TIMEOUT)
            });
            let text = format!(
                "{} no load balancer address yet; does this Kubernetes have a load balancer controller?",
                subject_and_verb("service", names)
            );
            Some((text, late))
        }
        Missing::Port(port) => {
            Some((format!("{port} is not a valid port; change {field}.advertised.portTemplate"), true))
        }
    }
}

/// Formats a subject and verb such as `node a has` or `nodes a, b, c and 2 more have`.
fn subject_and_verb<'a>(what: &str, names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    let shown = names.iter().take(MAX_LISTED_NAMES).copied().collect::<Vec<_>>().join(", ");
    match names.len() {
        1 => format!("{what} {shown} has"),
        count if count > MAX_LISTED_NAMES => {
            format!("{what}s {shown} and {} more have", count - MAX_LISTED_NAMES)
        }
        _ => format!("{what}s {shown} have"),
    }
}
