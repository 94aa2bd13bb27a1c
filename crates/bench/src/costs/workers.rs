//! The cost of several worker threads: the same load on a broker with eight and on one with a single worker. Both may
//! use every CPU, because the cost lies in waking other threads.

use anyhow::Result;
use protocol::requests::{PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage};

use super::layout::RUNS;
use super::rounds::{Figure, Observation, Plan, Rounds, Run};
use super::{BODY_BYTES, drain, sender};
use crate::load::{Lockstep, pull_header};
use crate::mock::Ack;
use crate::page_cache::evict;
use crate::scenarios::{QUEUES, TOPIC};
use crate::servers::{self, Environment, Group, Server};

const WORKERS: usize = 8;
const GROUPS: [&str; 4] =
    ["BenchmarkConsumer0", "BenchmarkConsumer1", "BenchmarkConsumer2", "BenchmarkConsumer3"];
const SUSPEND_TIMEOUT_MS: i64 = 15_000;

/// Measures a drain.
pub fn pulls(plan: &Plan) -> Result<Rounds> {
    let size = plan.size / 2;
    compare(plan, |env, name| RUNS.start_gantry(env, name, size), |server| drain::run(server, RUNS, size))
}

/// Measures sends, each of which completes a suspended pull of every group.
pub fn sends(plan: &Plan) -> Result<Rounds> {
    compare(plan, start_empty, |server| send_to_waiting_groups(server, plan.size / 64 / QUEUES))
}

fn compare(
    plan: &Plan,
    start: impl Fn(&Environment, &str) -> Result<Server>,
    run: impl Fn(&Server) -> Result<Run>,
) -> Result<Rounds> {
    let env = Environment { is_pinned: false, ..plan.env.clone() };
    let several = start(&env.with_workers(WORKERS), "gantry")?;
    let one = plan.baseline(|| start(&env.with_workers(1), "one-worker"))?;
    plan.alternate(&several, one.as_ref(), run)
}

fn start_empty(env: &Environment, name: &str) -> Result<Server> {
    let group = Group::start_in(env, name)?;
    let master = group.start_master(Ack::Written, env.broker_command())?;
    servers::create_topic(group.master_address())?;
    Ok(group.into_server(vec![master]))
}

fn send_to_waiting_groups(server: &Server, per_queue: usize) -> Result<Run> {
    let address = server.target.address;
    // Every run adds the same number of messages to each queue.
    let first = servers::max_offset(address, 0)?;
    let mut producer = Lockstep::connect(address)?;
    let mut sender = sender(QUEUES, BODY_BYTES);

    let mut consumers = Vec::new();
    for group in GROUPS {
        let mut consumer = Lockstep::connect(address)?;
        (0..QUEUES).try_for_each(|queue| start_long_poll(&mut consumer, group, queue, first))?;
        consumers.push(consumer);
    }

    let count = per_queue * QUEUES;
    let observed = Observation::of(server, || {
        for sent in 0..count {
            producer.send(&mut sender, 1, 1)?;
            let next = first + (sent / QUEUES) as i64 + 1;
            for (consumer, group) in consumers.iter_mut().zip(GROUPS) {
                consumer.receive()?;
                start_long_poll(consumer, group, sent % QUEUES, next)?;
            }
        }
        Ok(())
    })?;
    evict(server.directory())?;

    let sleeps = Figure::new("sleeps_per_message", observed.work.sleeps / count as f64);
    Ok(observed.to_run("cpu_us_per_message", count as f64, vec![sleeps]))
}

fn start_long_poll(consumer: &mut Lockstep, group: &str, queue: usize, offset: i64) -> Result<()> {
    consumer.add_pull(&PullMessage {
        consumer_group: group.into(),
        sys_flag: PULL_SUBSCRIPTION | PULL_SUSPEND,
        suspend_timeout_millis: SUSPEND_TIMEOUT_MS,
        ..pull_header(TOPIC, queue, offset)
    });
    consumer.write()
}
