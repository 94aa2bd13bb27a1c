//! The `join` stage and its undo: adds the new brokers to the old cluster's routes, for consumers first. No I/O.

use protocol::bodies::topic_config::perm;
use protocol::names::RETRY_PREFIX;

use super::snapshot::{Consumer, Group, Registration, Side, Snapshot, StageOptions, is_writable};
use super::step::Step;
use super::{check, copy, drain};

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let (lowest, highest) = snapshot.registration();
    let problems = check::problems(snapshot, options);
    if highest != Registration::ReadWrite && !problems.is_empty() {
        return Step::Fail(format!("the new cluster cannot join:\n{}", crate::output::joined(&problems)));
    }
    if let Some(step) = copy::copy_missing(snapshot, options, Side::Old) {
        return step;
    }
    match (lowest, highest) {
        (Registration::ReadWrite, _) => snapshot.missing_route(Side::New, perm::WRITE).map_or_else(
            || Step::Done("The new brokers are writable.\nNext: gantry migrate drain".to_owned()),
            Step::Wait,
        ),
        (_, Registration::ReadWrite) => Step::SetRegistration(Registration::ReadWrite),
        (Registration::Unregistered, _) => Step::SetRegistration(Registration::ReadOnly),
        (Registration::ReadOnly, _) => match snapshot.missing_route(Side::New, perm::READ) {
            Some(missing) => Step::Wait(missing),
            None => {
                let open = missing_consumer(snapshot, options, Side::New)
                    .map_or(Step::SetRegistration(Registration::ReadWrite), Step::Wait);
                Step::after(options.route_time, "consumers find the new queues", open)
            }
        },
    }
}

pub fn decide_undo(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let highest = snapshot.registration().1;
    if highest == Registration::Unregistered {
        let is_known = |group: &&Group| {
            snapshot
                .name_servers
                .iter()
                .filter_map(|server| server.groups.get(&group.name))
                .any(|known| group.is_registered_as(known))
        };
        return match snapshot.new.iter().find(is_known) {
            Some(group) => {
                Step::Wait(format!("{} is still registered with the old name servers", group.name))
            }
            None => Step::Done("The new brokers have left the old name servers.".to_owned()),
        };
    }
    if let Some(step) =
        require_writable(snapshot, Side::Old).or_else(|| drain::prepare(snapshot, options, Side::New))
    {
        return step;
    }
    match highest {
        Registration::ReadWrite => Step::SetRegistration(Registration::ReadOnly),
        _ => drain::when_drained(
            snapshot,
            options,
            Side::New,
            |_| true,
            Step::SetRegistration(Registration::Unregistered),
        ),
    }
}

/// Returns a step that fails the stage if the side is not writable.
pub fn require_writable(snapshot: &Snapshot, side: Side) -> Option<Step> {
    let (accepts_writes, remedy) = match side {
        Side::Old => {
            (snapshot.old.iter().flat_map(|group| group.members.values()).all(is_writable), "drain --undo")
        }
        Side::New => (snapshot.registration().0 == Registration::ReadWrite, "join"),
    };
    let side = side.as_str();
    (!accepts_writes)
        .then(|| Step::Fail(format!("the {side} brokers are read-only; run gantry migrate {remedy} first")))
}

/// Describes a route or consumer that does not reach a side yet. Such a consumer would miss the messages sent there.
pub fn missing_consumer(snapshot: &Snapshot, options: &StageOptions, side: Side) -> Option<String> {
    let mut consumers =
        snapshot.consumers.iter().filter(|consumer| !options.accepted.contains(&consumer.group));
    snapshot.missing_route(side, perm::READ).or_else(|| {
        consumers.find_map(|consumer| {
            let missed = snapshot.side(side).iter().find(|group| !has_discovered_queues(consumer, group))?;
            let address = missed.external_address().unwrap_or_else(|| missed.master.clone());
            let (Consumer { group, id, .. }, name) = (consumer, &missed.name);
            Some(format!("consumer {id} of consumer group {group} does not read {name} at {address} yet (--accept {group} continues without it)"))
        })
    })
}

fn has_discovered_queues(consumer: &Consumer, group: &Group) -> bool {
    let offsets = consumer.offsets(&group.name).filter(|_| consumer.broadcasts);
    let topics = consumer.topics.iter().filter(|topic| !topic.starts_with(RETRY_PREFIX));
    let mut readable =
        topics.filter_map(|topic| group.topics.get(topic)).filter(|topic| perm::is_readable(topic.perm));
    readable.all(|topic| {
        let has = |queue| {
            offsets.as_ref().is_none_or(|known| known.contains_key(&(topic.topic_name.clone(), queue)))
        };
        consumer.connected_to.contains(&group.name) && (0..topic.read_queue_nums).all(has)
    })
}
