//! The soak's events: in each round, clients come and go, and there is one fault or manifest edit.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use testkit::random::Random;
use tests::application_ledger::ordered::broker_name;
use tests::application_ledger::workload::{OFFLINE_GROUPS, OTHER_GROUPS};
use tests::command;
use tests::process::Process;

use super::production::{ADMINISTRATOR, BULK_TOPIC};
use crate::ledger::events::{Events, Fault};
use crate::ledger::shape::Flush;

const ROUND: Duration = Duration::from_secs(120);
const OFFLINE_TIME: Duration = Duration::from_secs(40);
const FREEZE: Duration = Duration::from_secs(8);
/// The group whose master is measured, and therefore never fails.
pub const STEADY_GROUP: u32 = 0;
/// The group whose masters fail. It is never removed.
pub const FAILING_GROUP: u32 = 1;
/// The replica of that group which is measured. It is the master in every second term.
const MEASURED_REPLICA: u32 = 0;

#[derive(Clone, Copy)]
enum Step {
    Master,
    OtherServer,
    Groups,
    Flush,
}

/// It lasts half an hour, so both halves of a run have the same steps. A change of the groups gets six rounds to finish.
const CYCLE: [Step; 15] = {
    use Step::{Flush, Groups, Master, OtherServer};
    [
        Master,
        Groups,
        OtherServer,
        Master,
        OtherServer,
        Master,
        OtherServer,
        Groups,
        Master,
        OtherServer,
        Master,
        Flush,
        OtherServer,
        Master,
        Flush,
    ]
};

/// Returns the name of the measured replica that changes its role.
pub fn measured_replica() -> String {
    format!("{}-{MEASURED_REPLICA}", broker_name(FAILING_GROUP))
}

/// Runs rounds for `duration`, and returns what went wrong. It never kills one of the `measured` processes.
pub fn run(
    events: &mut Events<'_>,
    measured: &BTreeMap<String, Process>,
    duration: Duration,
    seed: u64,
) -> Vec<String> {
    let mut random = Random::new(seed);
    let mut failures = Vec::new();

    for (round, step) in (1..).zip(CYCLE.iter().cycle()) {
        if events.elapsed() >= duration {
            break;
        }

        // An edit may wait for a consumer group, so all are online here.
        if matches!(step, Step::Groups | Step::Flush) {
            failures.extend(events.await_edit().err());
        }

        let offline = [*random.pick(&OFFLINE_GROUPS), *random.pick(&OTHER_GROUPS)];
        events.go_offline(&offline);
        events.switch_sdks();

        let was_slave = events.cluster().master(FAILING_GROUP) != measured_replica();
        take_step(events, *step, measured, &mut random);
        sleep(OFFLINE_TIME);
        if matches!(step, Step::Master) && was_slave {
            failures.extend(promote_measured_replica(events).err());
        }

        events.go_online(&offline);
        failures.extend(run_commands(events).err());
        sleep((ROUND * round).saturating_sub(events.elapsed()));
    }

    failures.extend(events.await_edit().err());
    failures
}

fn take_step(events: &mut Events<'_>, step: Step, measured: &BTreeMap<String, Process>, random: &mut Random) {
    let mut shape = events.shape();
    match step {
        Step::Master => {
            let master = events.cluster().master(FAILING_GROUP);
            let is_killed = !measured.contains_key(&master) && random.percent(70);
            events.fail(&master, if is_killed { Fault::Kill } else { Fault::Freeze(FREEZE) });
            return;
        }
        Step::OtherServer => {
            let mut members = events.cluster().members();
            members.retain(|member, _| !measured.contains_key(member));
            let member = random.pick(&Vec::from_iter(members.into_keys())).clone();
            events.fail(&member, Fault::Kill);
            return;
        }
        Step::Groups if shape.groups == 3 => {
            shape.groups = 2;
            shape.remove = events.groups().pop();
        }
        Step::Groups => shape.groups = 3,
        Step::Flush => shape.flush = if shape.flush == Flush::Sync { Flush::Async } else { Flush::Sync },
    }

    if !events.is_editing() {
        events.begin_edit(shape);
    }
}

/// Runs short-lived clients. They also write most of the bytes that retention deletes.
fn run_commands(events: &mut Events<'_>) -> Result<(), String> {
    let commands: [&[&str]; 3] = [
        &["produce", BULK_TOPIC, "--count", "200", "--size", "10240", "--key", "bulk"],
        &["consume", BULK_TOPIC, "--since", "5m"],
        &["group", "list"],
    ];

    commands.into_iter().try_for_each(|arguments| run_command(events, arguments))
}

/// Makes the measured replica the master if the controllers have elected another. It thereby has the same terms in both
/// halves of a run, and so the same amount in its tail cache.
fn promote_measured_replica(events: &mut Events<'_>) -> Result<(), String> {
    if events.cluster().master(FAILING_GROUP) == measured_replica() {
        return Ok(());
    }

    events.announce(&format!("switchover to {}", measured_replica()));
    run_command(events, &["switchover", &FAILING_GROUP.to_string(), "--to", &MEASURED_REPLICA.to_string()])
}

fn run_command(events: &mut Events<'_>, arguments: &[&str]) -> Result<(), String> {
    let mut gantry = Command::new(command::gantry());
    gantry.args(arguments).args(["-n", &events.cluster().addresses().name_servers]);
    gantry.env("GANTRY_USER", ADMINISTRATOR.name).env("GANTRY_SECRET", ADMINISTRATOR.password);
    let output = gantry.env("GANTRY_CA", events.cluster().ca()).stdout(Stdio::null()).output().unwrap();
    if output.status.success() {
        return Ok(());
    }

    let error = String::from_utf8_lossy(&output.stderr);
    let failure = format!("gantry {} failed: {}", arguments[0], error.trim());
    events.announce(&failure.replace('\n', " "));
    Err(failure)
}
