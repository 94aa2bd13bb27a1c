//! Chooses the events of a run and their order. The seed fixes the choices, but not the timing.

use std::thread::sleep;
use std::time::Duration;

use testkit::random::Random;
use tests::application_ledger::workload::{OFFLINE_GROUPS, OTHER_GROUPS};

use super::events::{Events, Fault};
use super::shape::{Flush, Replication, Shape};

/// Long enough for retries to be pending, and for a broker's first messages to count as old.
const LOAD: Duration = Duration::from_secs(6);
/// Longer than the clients' timeout for a send, and than the election timeout.
const SHORT_RUN_FREEZE: Duration = Duration::from_secs(4);
/// How many faults a round has before its consumer groups return.
const FAULTS_WHILE_OFFLINE: usize = 3;
/// How many more it has at most. The edit then gets time to finish.
const FAULTS_WHILE_EDITING: usize = 6;
/// Longer than the invisible times, so that the repeats of the last fault are in the record.
const FINAL_LOAD: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
enum Change {
    Groups,
    Replicas,
    Flush,
    /// Between `Sync` and `Async`.
    Replication,
    Failover,
}

/// Adds a broker group and removes an old one while two consumer groups are offline, with a kill and a freeze.
pub fn run_short(events: &mut Events<'_>, seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed);
    let removed = random.below(2);
    let remaining = 1 - removed;

    sleep(LOAD);
    events.go_offline(&OFFLINE_GROUPS);
    events.switch_sdks();
    events.begin_edit(with_groups(events.shape(), 3, None));
    events.fail_master(remaining, Fault::Kill);
    events.await_edit()?;

    events.fail_master(removed, Fault::Freeze(SHORT_RUN_FREEZE));
    events.begin_edit(with_groups(events.shape(), 2, Some(removed)));
    events.await_newest_group()?;

    sleep(LOAD);
    events.go_online(&OFFLINE_GROUPS);
    events.switch_sdks();
    events.await_edit()
}

/// Runs rounds of one edit and several faults for at least `duration`: first with fixed masters, then with elected ones.
pub fn run_long(events: &mut Events<'_>, seed: u64, duration: Duration) -> Result<(), String> {
    let mut random = Random::new(seed);
    let always = [Change::Groups, Change::Groups, Change::Replicas, Change::Flush];
    let mut changes = shuffled(&[&always[..], &[Change::Replication; 2]].concat(), &mut random);
    changes.push(Change::Failover);

    let later = std::iter::repeat_with(|| shuffled(&always, &mut random)).flatten();
    for (round, change) in (0..).zip(changes.into_iter().chain(later)) {
        if events.elapsed() + FINAL_LOAD >= duration {
            break;
        }

        run_round(events, change, &mut Random::nth(seed, round))?;
        if round % 2 == 1 {
            events.restart(round % 4 == 1);
        }
    }

    sleep(FINAL_LOAD);
    Ok(())
}

/// Kills masters until another replica has taken over `count` times.
pub fn run_failovers(events: &mut Events<'_>, seed: u64, count: usize) -> Result<(), String> {
    let mut random = Random::new(seed);
    let groups = events.groups();

    let mut failovers = 0;
    for group in groups.iter().cycle().take(2 * count) {
        sleep(Duration::from_millis(2_000 + random.below(3_000)));
        failovers += usize::from(events.replace_master(*group)?);
        if failovers == count {
            sleep(FINAL_LOAD);
            return Ok(());
        }
    }
    Err(format!("only {failovers} of {} kills led to another master", 2 * count))
}

fn run_round(events: &mut Events<'_>, change: Change, random: &mut Random) -> Result<(), String> {
    let before = events.shape();
    let after = changed(before, change, random.one_of(&events.groups()));
    let offline = [&OFFLINE_GROUPS[..], &[*random.pick(&OTHER_GROUPS)]].concat();

    sleep(LOAD);
    events.go_offline(&offline);
    events.switch_sdks();
    events.begin_edit(after);
    (0..FAULTS_WHILE_OFFLINE).for_each(|_| inject_fault(events, random));

    if after.groups > before.groups {
        events.await_edit()?;
        events.await_newest_group()?;
        // Gives the new broker group's first messages time to count as old.
        inject_fault(events, random);
    }
    events.go_online(&offline);

    for _ in 0..FAULTS_WHILE_EDITING {
        if events.is_editing() {
            inject_fault(events, random);
        }
    }
    events.await_edit()
}

fn inject_fault(events: &mut Events<'_>, random: &mut Random) {
    let freeze = Fault::Freeze(Duration::from_millis(500 + random.below(7_500)));
    let fault = *random.pick(&[Fault::Kill, freeze]);
    sleep(Duration::from_millis(random.below(6_000)));

    match random.one_of(&events.groups()) {
        Some(group) if random.percent(60) => events.fail_master(group, fault),
        _ => events.fail_any_member(random, fault),
    }
    sleep(LOAD);
}

/// Groups and replicas alternate between 2 and 3.
fn changed(mut shape: Shape, change: Change, removable: Option<u32>) -> Shape {
    match change {
        Change::Groups if shape.groups == 2 => shape = with_groups(shape, 3, None),
        Change::Groups => shape = with_groups(shape, 2, removable),
        Change::Replicas => shape.replicas = if shape.replicas == 2 { 3 } else { 2 },
        Change::Flush => shape.flush = if shape.flush == Flush::Sync { Flush::Async } else { Flush::Sync },
        Change::Replication if shape.replication == Replication::Sync => {
            shape.replication = Replication::Async
        }
        Change::Replication => shape.replication = Replication::Sync,
        Change::Failover => shape.replication = Replication::Controller,
    }
    shape
}

fn with_groups(mut shape: Shape, groups: u32, remove: Option<u32>) -> Shape {
    shape.groups = groups;
    shape.remove = remove;
    shape
}

fn shuffled(changes: &[Change], random: &mut Random) -> Vec<Change> {
    let mut changes = changes.to_vec();
    for last in (1..changes.len()).rev() {
        changes.swap(last, random.below(last + 1));
    }
    changes
}
