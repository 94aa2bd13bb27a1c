//! The `join` stage and its undo: adds the new brokers to the old cluster's routes, for consumers first. No I/O.

use protocol::bodies::topic_config::perm;

use super::held::Held;
use super::snapshot::{Group, Registration, Side, Snapshot, StageOptions};
use super::step::Step;
use super::{check, copy, discovery, drain, finish, preconditions, remember};
use crate::output;

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let (lowest, highest) = snapshot.registration();
    let problems = check::problems(snapshot, options);
    if highest != Registration::ReadWrite && !problems.is_empty() {
        return Step::Fail(format!("the new cluster cannot join:\n{}", output::joined(&problems)));
    }
    if let Some(step) = copy::record_and_copy(snapshot, options) {
        return step;
    }

    match (lowest, highest) {
        (Registration::ReadWrite, _) => snapshot
            .missing_route(Side::New, perm::WRITE, &|_| true)
            .map_or_else(|| joined(snapshot, options), Step::Wait),
        (_, Registration::ReadWrite) => Step::SetRegistration(Registration::ReadWrite),
        (Registration::Unregistered, _) => Step::SetRegistration(Registration::ReadOnly),
        (Registration::ReadOnly, _) => match snapshot.missing_route(Side::New, perm::READ, &|_| true) {
            Some(missing) => Step::Wait(missing),
            None => {
                let open = discovery::any_missing_consumer(snapshot, options, Side::New)
                    .map_or(Step::SetRegistration(Registration::ReadWrite), Step::Wait);
                Step::after(options.route_time, "consumers find the new queues", open)
            }
        },
    }
}

pub fn decide_undo(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let highest = snapshot.registration().1;
    if highest == Registration::Unregistered {
        return left(snapshot, options);
    }

    let obstacle = preconditions::describe_incomplete_view(snapshot, options)
        .map(Step::Fail)
        .or_else(|| preconditions::require_writable(snapshot, Side::Old))
        .or_else(|| remember::update(snapshot, options))
        .or_else(|| drain::prepare(snapshot, options, Side::New));
    obstacle.unwrap_or_else(|| match highest {
        Registration::ReadWrite => Step::SetRegistration(Registration::ReadOnly),
        _ => drain::when_drained(
            snapshot,
            options,
            Side::New,
            Step::SetRegistration(Registration::Unregistered),
        ),
    })
}

fn joined(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let held = Held::find(snapshot, options, Side::Old);
    let next = held.next_stage("drain");
    Step::Done(format!("The new brokers are writable.\n{}Next: gantry migrate {next}", held.describe()))
}

fn left(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let is_known = |group: &&Group| {
        let mut entries = snapshot.name_servers.iter().filter_map(|server| server.groups.get(&group.name));
        entries.any(|known| group.is_registered_as(known))
    };
    if let Some(group) = snapshot.new.iter().find(is_known) {
        return Step::Wait(format!("{} is still registered with the old name servers", group.name));
    }

    // They hold a backlog if the manifest was edited without a drain.
    let mut kept = finish::left_behind(snapshot, options, Side::New);
    let with_backlog =
        snapshot.new.iter().filter(|group| group.backlog.as_ref().is_some_and(|it| it.messages > 0));
    kept.extend(with_backlog.filter_map(|group| drain::describe_backlog(snapshot, options, group)));

    let mut text = "The new brokers have left the old name servers.".to_owned();
    if !kept.is_empty() {
        text += &format!("\nThis stays on them, where clients no longer find it:{}", output::indented(&kept));
    }
    Step::Done(text)
}
