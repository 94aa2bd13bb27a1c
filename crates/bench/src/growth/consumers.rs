//! Many consumers in one group on one broker, of which some are replaced, as in a rolling deployment.

use std::time::Duration;

use anyhow::Result;
use protocol::codes::RequestCode;
use protocol::requests::ConsumerGroup;

use super::meter::{Cost, resident_mib, watch};
use super::wire::{Wire, group_name, topic_names};
use super::{FACTOR, GrowthOptions, IDLE, Row, WORK, compare, count, row};
use crate::comparison::ScenarioResults;
use crate::scale::connections::allow_connections;
use crate::servers::{Cluster, Environment};

/// Each step replaces one in this many consumers. The steps together replace all.
const STEPS: usize = 20;
/// Time after a step, in which the broker sends all notifications.
const STEP_TIME: Duration = Duration::from_millis(4500);
/// How often every consumer fetches the list of consumers, to get a measurable CPU time.
const LIST_ROUNDS: usize = 20;

pub fn measure(env: &Environment, options: &GrowthOptions) -> Result<ScenarioResults> {
    let size = usize::from(options.group_size);
    println!("\ngrowth: {size} consumers in one group; baseline: a tenth");
    allow_connections(size as u64, "--group-size")?;

    let comparisons = compare(run(env, options, size / FACTOR)?, run(env, options, size)?);
    Ok(ScenarioResults { name: "growth: consumers", comparisons, measurements: Vec::new() })
}

fn run(env: &Environment, options: &GrowthOptions, size: usize) -> Result<Vec<Row>> {
    let cluster = Cluster::with_masters(env, "growth-consumers", 1)?;
    let address = cluster.brokers[0].address;
    let group = group_name(0);
    let topics = topic_names(1);
    Wire::connect(address)?.create_topic(&topics[0])?;

    let id = |number: usize| format!("10.0.{}.{}@1#{number:014}", number / 250, number % 250);
    let join = |number| -> Result<Wire> {
        let mut wire = Wire::connect(address)?;
        wire.heartbeat(&id(number), &group, &topics)?;
        Ok(wire)
    };
    let mut consumers: Vec<Wire> = (0..size).map(join).collect::<Result<_>>()?;
    watch(STEP_TIME)?;

    // The last one is replaced last, and has then seen all steps but that.
    let witness = size - 1;
    consumers[witness].flush()?;
    let notified_before = consumers[witness].notifications;
    let mut notified = 0;
    let replaced = Cost::of(&cluster, || {
        for step in 0..STEPS {
            if step == STEPS - 1 {
                consumers[witness].flush()?;
                notified = consumers[witness].notifications - notified_before;
            }
            let numbers = step * size / STEPS..(step + 1) * size / STEPS;
            for (consumer, number) in consumers[numbers.clone()].iter_mut().zip(numbers) {
                *consumer = join(size + number)?;
            }
            watch(STEP_TIME)?;
        }
        Ok(())
    })?;

    consumers.iter_mut().try_for_each(Wire::flush)?;
    let memory = resident_mib(&cluster)?;
    let idle = Cost::of(&cluster, || watch(options.watch_time()))?;

    let header = ConsumerGroup { consumer_group: group.as_str().into() };
    let mut list_bytes = 0;
    let listed = Cost::of(&cluster, || {
        for number in 0..LIST_ROUNDS * size {
            list_bytes +=
                consumers[number % size].call(RequestCode::GET_CONSUMER_LIST_BY_GROUP, &header, b"")?.len();
        }
        Ok(())
    })?;

    let notifications = (notified * size as u64) as f64 / (STEPS - 1) as f64;
    Ok(vec![
        row("replacing 5 %: notifications", WORK, count(notifications)),
        row("replacing 5 %, 20 times: cpu, s", WORK, replaced.cpu_seconds()),
        row(
            "all fetch the list of consumers: MiB",
            WORK,
            count((list_bytes / LIST_ROUNDS) as f64 / 1_048_576.0),
        ),
        row("all fetch the list of consumers, 20 times: cpu, s", WORK, listed.cpu_seconds()),
        row("memory, MiB", WORK, count(memory)),
        row("idle: cpu, ms/s", IDLE, idle.cpu_rate()),
    ])
}
