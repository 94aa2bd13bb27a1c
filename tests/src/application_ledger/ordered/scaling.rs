//! The schedules that change the broker groups. Each starts from two of them, in mode `Controller`.

use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value, json};

use super::steps::{Expected, Pauses};
use super::{FIFO_GROUP, ORDERLY_GROUP, Platform, Run, TOPIC, items, spec};
use crate::application_ledger::record::now;

/// Longer than the lag at which a move pauses its keys, and than such a pause.
const OFFLINE_TIME: Duration = Duration::from_secs(15);
/// How remoting clients report a send to a queue that is not open.
const REJECTION: &str = "CODE: 16";

#[derive(Clone, Copy)]
enum Victim {
    Master(u32),
    Operator,
}

/// Returns a spec in which scaling takes seconds instead of the default minute.
pub fn quick_spec() -> Value {
    let mut spec = spec("Controller");
    spec["brokers"]["scaleOut"] = json!({ "readOnlyTime": "3s" });
    spec["brokers"]["scaleIn"] = json!({ "minDrainTime": "10s" });
    // A draining group must reject the producers with an old route before it can be removed.
    spec["brokers"]["config"]["writeGraceMillis"] = json!("2000");
    spec
}

/// Adds a broker group and spreads the topic. Kills a master while its moving keys are paused.
pub fn short(run: &mut Run<'_, impl Platform>) -> Result<(), String> {
    run.lag_on(&[0, 1]);
    run.begin("scale 2 to 3", Expected::NO_MOVE);
    run.platform.scale(3);
    run.await_settled(3)?;
    run.await_keys()?;

    run.begin("spread", Expected::MOVE);
    run.gantry(&["topic", "spread", TOPIC])?;
    await_rejection(run)?;
    run.kill_master(1)?;
    await_moved(run, 3)
}

/// Scales to 3, spreads the topic, and scales to 2, 1 and 2. Kills a master and the operator during each step; the seed
/// decides which comes first.
pub fn with_kills(run: &mut Run<'_, impl Platform>, seed: u64) -> Result<(), String> {
    let mut is_master_first = seed.is_multiple_of(2);
    let mut victims = |group| {
        is_master_first = !is_master_first;
        let master = Victim::Master(group);
        if is_master_first { [master, Victim::Operator] } else { [Victim::Operator, master] }
    };

    run.lag_on(&[0, 1]);
    run.begin("scale 2 to 3", Expected::NO_MOVE);
    scale_out_with_kills(run, 3, victims(0))?;

    run.begin("spread", Expected::MOVE);
    run.gantry(&["topic", "spread", TOPIC])?;
    kill_during_move(run, victims(1))?;
    await_moved(run, 3)?;

    run.lag_on(&[2]);
    run.begin("scale 3 to 2", Expected::MOVE);
    run.platform.scale(2);
    kill_during_move(run, victims(2))?;
    await_moved(run, 2)?;

    run.lag_on(&[1]);
    begin_scale_in_without_consumer(run)?;
    run.begin("scale 2 to 1", Expected::MOVE);
    let [first, second] = victims(1);
    kill(run, first)?;
    run.workload.go_online(ORDERLY_GROUP);
    await_rejection(run)?;
    kill(run, second)?;
    await_moved(run, 1)?;

    run.lag_on(&[0]);
    run.begin("scale 1 to 2", Expected::NO_MOVE);
    scale_out_with_kills(run, 2, victims(0))
}

/// Makes each kind of change without a fault or a lag, to measure the pauses.
pub fn without_faults(run: &mut Run<'_, impl Platform>) -> Result<(), String> {
    run.begin("scale 2 to 3", Expected::NO_MOVE.pausing(Pauses::None));
    run.platform.scale(3);
    run.await_settled(3)?;
    run.await_routes()?;

    run.begin("spread", Expected::MOVE.pausing(Pauses::MovingKeys));
    run.gantry(&["topic", "spread", TOPIC])?;
    await_pending_move(run)?;
    await_moved(run, 3)?;

    run.begin("scale 3 to 2", Expected::MOVE.pausing(Pauses::MovingKeys));
    run.platform.scale(2);
    await_moved(run, 2)?;

    run.begin("4 to 6 queues", Expected::MOVE.pausing(Pauses::AllKeys));
    run.gantry(&["topic", "create", TOPIC, "--queues=6", "--yes"])?;
    await_pending_move(run)?;
    await_moved(run, 2)
}

fn scale_out_with_kills(
    run: &mut Run<'_, impl Platform>,
    groups: u32,
    victims: [Victim; 2],
) -> Result<(), String> {
    run.platform.scale(groups);
    run.wait("the status has the new group", |run| {
        items(&run.platform.cluster()["status"]["brokers"]["groupStatuses"]).len() == groups as usize
    })?;

    victims.into_iter().try_for_each(|victim| kill(run, victim))?;
    run.await_settled(groups as usize)?;
    run.await_routes()
}

/// Starts a scale-in to one broker group, which must wait for the offline consumer group without pausing a producer.
fn begin_scale_in_without_consumer(run: &mut Run<'_, impl Platform>) -> Result<(), String> {
    run.begin("consumer offline", Expected::NO_MOVE.pausing(Pauses::Consumers));
    run.workload.go_offline(ORDERLY_GROUP);
    sleep(OFFLINE_TIME);

    run.platform.scale(1);
    run.wait("the status names the consumer group", |run| {
        pending_move(run).is_some_and(|pending| pending["message"].to_string().contains(ORDERLY_GROUP))
    })?;
    sleep(OFFLINE_TIME);
    run.await_keys_at(&[FIFO_GROUP])
}

/// Kills the first victim while the move is prepared, and the second once it has paused its keys.
fn kill_during_move(run: &mut Run<'_, impl Platform>, [first, second]: [Victim; 2]) -> Result<(), String> {
    await_pending_move(run)?;
    kill(run, first)?;
    await_rejection(run)?;
    kill(run, second)
}

fn kill(run: &mut Run<'_, impl Platform>, victim: Victim) -> Result<(), String> {
    match victim {
        Victim::Master(group) => run.kill_master(group),
        Victim::Operator => {
            run.announce("kill the operator");
            run.platform.kill_operator();
            Ok(())
        }
    }
}

fn await_pending_move(run: &mut Run<'_, impl Platform>) -> Result<(), String> {
    run.wait("the status has the move", |run| pending_move(run).is_some())
}

/// Waits until a send with a key has been rejected in this step.
fn await_rejection(run: &mut Run<'_, impl Platform>) -> Result<(), String> {
    let since = run.steps.last().map_or_else(now, |step| step.period.start);
    run.wait("a moving key is rejected", |run| {
        let text = run.workload.record_since(since);
        text.lines().any(|line| line.contains(REJECTION) && !line.contains(" note sync "))
    })
}

fn await_moved(run: &mut Run<'_, impl Platform>, groups: usize) -> Result<(), String> {
    run.await_settled(groups)?;
    run.await_keys()
}

fn pending_move(run: &Run<'_, impl Platform>) -> Option<Value> {
    let cluster = run.platform.cluster();
    items(&cluster["status"]["topics"]["moves"]).iter().find(|pending| pending["topic"] == TOPIC).cloned()
}
