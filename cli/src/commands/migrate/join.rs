//! The `join` stage and its undo: adds the new brokers to the old cluster's routes, for consumers first. No I/O.

use protocol::bodies::topic_config::perm;
use protocol::names::RETRY_PREFIX;

use super::facts::{Choices, Consumer, Facts, Group, Membership, Side, takes_messages};
use super::step::Step;
use super::{check, copy, drain};

pub fn decide(facts: &Facts, choices: &Choices) -> Step {
    let (least, most) = facts.membership();
    let problems = check::problems(facts, choices);
    if most != Membership::ReadWrite && !problems.is_empty() {
        return Step::Refuse(format!("the new cluster cannot join:\n{}", problems.join("\n")));
    }
    if let Some(step) = copy::catch_up(facts, choices, Side::Old) {
        return step;
    }
    match (least, most) {
        (Membership::ReadWrite, _) => facts.missing_route(Side::New, perm::WRITE).map_or_else(
            || Step::Done("The new brokers take messages.\nNext: gantry migrate drain".to_owned()),
            Step::Wait,
        ),
        (_, Membership::ReadWrite) => Step::Declare(Membership::ReadWrite),
        (Membership::Outside, _) => Step::Declare(Membership::ReadOnly),
        (Membership::ReadOnly, _) => match facts.missing_route(Side::New, perm::READ) {
            Some(missing) => Step::Wait(missing),
            None => {
                let open = missing_reader(facts, choices, Side::New)
                    .map_or(Step::Declare(Membership::ReadWrite), Step::Wait);
                Step::after(choices.route_time, "consumers find the new queues", open)
            }
        },
    }
}

pub fn decide_undo(facts: &Facts, choices: &Choices) -> Step {
    let most = facts.membership().1;
    if most == Membership::Outside {
        let is_known = |group: &&Group| {
            facts
                .name_servers
                .iter()
                .filter_map(|server| server.groups.get(&group.name))
                .any(|known| group.is_registered_as(known))
        };
        return match facts.new.iter().find(is_known) {
            Some(group) => {
                Step::Wait(format!("{} is still registered with the old name servers", group.name))
            }
            None => Step::Done("The new brokers have left the old name servers.".to_owned()),
        };
    }
    if let Some(step) =
        refuse_unless_open(facts, Side::Old).or_else(|| drain::prepare(facts, choices, Side::New))
    {
        return step;
    }
    match most {
        Membership::ReadWrite => Step::Declare(Membership::ReadOnly),
        _ => drain::when_drained(facts, choices, Side::New, |_| true, Step::Declare(Membership::Outside)),
    }
}

/// Returns a step that fails the stage if the side is not writable.
pub fn refuse_unless_open(facts: &Facts, side: Side) -> Option<Step> {
    let (is_open, remedy) = match side {
        Side::Old => {
            (facts.old.iter().flat_map(|group| group.members.values()).all(takes_messages), "drain --undo")
        }
        Side::New => (facts.membership().0 == Membership::ReadWrite, "join"),
    };
    let side = side.word();
    (!is_open).then(|| {
        Step::Refuse(format!("the {side} brokers take no messages; run gantry migrate {remedy} first"))
    })
}

/// Names a route or a consumer that does not reach a side yet. A consumer that cannot connect there would miss what is sent
/// there.
pub fn missing_reader(facts: &Facts, choices: &Choices, side: Side) -> Option<String> {
    let mut consumers = facts.consumers.iter().filter(|consumer| !choices.accepted.contains(&consumer.group));
    facts.missing_route(side, perm::READ).or_else(|| {
        consumers.find_map(|consumer| {
            let missed = facts.side(side).iter().find(|group| !has_found(consumer, group))?;
            let address = missed.external_address().unwrap_or_else(|| missed.master.clone());
            let (Consumer { group, id, .. }, name) = (consumer, &missed.name);
            Some(format!("consumer {id} of group {group} does not read {name} at {address} yet (--accept {group} goes on without it)"))
        })
    })
}

fn has_found(consumer: &Consumer, group: &Group) -> bool {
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
