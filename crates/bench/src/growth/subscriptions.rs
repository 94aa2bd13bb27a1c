//! Many subscriptions in one broker group of three with a controller: what they cost, and whether they disturb the sync
//! state set or a failover.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use protocol::bodies::replicas_info::{BrokerReplicasInfo, ReplicasInfo};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::NoFields;

use super::meter::{Cost, resident_mib, watch};
use super::wire::{Wire, group_name, topic_names};
use super::{FACTOR, GrowthOptions, IDLE, Row, WORK, compare, count, row};
use crate::comparison::ScenarioResults;
use crate::report::median;
use crate::servers::{Cluster, Environment};

/// Every consumer group subscribes to all topics.
const TOPICS: usize = 100;
/// Time after which the brokers have persisted and sampled all changes.
const SETTLE_TIME: Duration = Duration::from_secs(12);
/// Time between two sends while the subscriptions are held. One consumer group commits after each.
const SEND_INTERVAL: Duration = Duration::from_millis(100);
/// Each consumer group sends a heartbeat once per this many sends, which is every 30 s.
const SENDS_PER_HEARTBEAT: usize = 300;
const KILLS: usize = 7;
/// How long an election or a restart may take.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);

pub fn measure(env: &Environment, options: &GrowthOptions) -> Result<ScenarioResults> {
    let groups = options.subscriptions as usize / TOPICS;
    println!("\ngrowth: {} subscriptions; baseline: a tenth", groups * TOPICS);

    let without = Run::start(env, 0)?.failovers()?;
    let baseline = Run::start(env, groups / FACTOR)?.costs(options)?;

    let mut run = Run::start(env, groups)?;
    let empty_mib = resident_mib(&run.cluster)?;
    let full = run.costs(options)?;
    let bytes = (resident_mib(&run.cluster)? - empty_mib) * f64::from(1 << 20);
    let held = run.hold(Duration::from_secs(options.hold_secs))?;
    let with = run.failovers()?;

    let median_ms = |pauses: &[Pause], part: fn(&Pause) -> Duration| {
        median(pauses.iter().map(|pause| part(pause).as_secs_f64() * 1e3).collect())
    };
    let measurements = vec![
        ("memory per subscription and replica, bytes", bytes / (groups * TOPICS * 3) as f64),
        ("changes of the sync state set under traffic", held.set_changes),
        ("longest send under traffic, ms", held.longest_send_ms),
        ("kill until the sockets close, ms; no subscriptions", median_ms(&without, |pause| pause.exit)),
        ("kill until the sockets close, ms", median_ms(&with, |pause| pause.exit)),
        ("from then until a send, ms; no subscriptions", median_ms(&without, |pause| pause.replacement)),
        ("from then until a send, ms", median_ms(&with, |pause| pause.replacement)),
    ];
    Ok(ScenarioResults { name: "growth: subscriptions", comparisons: compare(baseline, full), measurements })
}

struct Run<'a> {
    cluster: Cluster<'a>,
    topics: Vec<String>,
    groups: usize,
}

/// What happened while the subscriptions were held under traffic.
struct Held {
    set_changes: f64,
    longest_send_ms: f64,
}

/// The pause in writes after the master was killed.
struct Pause {
    /// Until the kernel has closed its sockets. It frees the memory of the process first.
    exit: Duration,
    /// From then until another replica has acknowledged a send.
    replacement: Duration,
}

impl<'a> Run<'a> {
    /// Starts the cluster and creates the topics, each with a message.
    fn start(env: &'a Environment, groups: usize) -> Result<Run<'a>> {
        let cluster = Cluster::with_controller(env, "growth-subscriptions")?;
        let run = Run { cluster, topics: topic_names(TOPICS), groups };

        let mut wire = run.connect()?;
        for topic in &run.topics {
            wire.create_topic(topic)?;
            wire.send(topic)?;
        }
        Ok(run)
    }

    /// Adds the subscriptions, then leaves their consumers connected but silent.
    fn costs(&self, options: &GrowthOptions) -> Result<Vec<Row>> {
        let mut wire = self.connect()?;
        let added = Cost::of(&self.cluster, || {
            for group in 0..self.groups {
                self.heartbeat(&mut wire, group)?;
                wire.commit(&group_name(group), &self.topics, 1)?;
            }
            watch(SETTLE_TIME)
        })?;
        let memory = resident_mib(&self.cluster)?;

        wire.flush()?;
        let idle = Cost::of(&self.cluster, || watch(options.watch_time()))?;

        Ok(vec![
            row("adding them: cpu of all brokers, s", WORK, added.cpu_seconds()),
            row("adding them: between servers, MiB", WORK, added.mib()),
            row("memory of all brokers, MiB", WORK, count(memory)),
            row("idle: cpu per broker, ms/s", IDLE, idle.cpu_rate()),
            row("idle: between servers per broker, B/s", IDLE, idle.byte_rate()),
        ])
    }

    /// Sends messages, heartbeats and commits, and watches the sync state set.
    fn hold(&self, time: Duration) -> Result<Held> {
        let mut producer = self.connect()?;
        let mut consumers = self.connect()?;
        let version_before = self.state()?.sync_state_set_epoch;

        let began = Instant::now();
        let mut longest_send = Duration::ZERO;
        for tick in (0..).take_while(|_| began.elapsed() < time) {
            let sent = Instant::now();
            producer.send(&self.topics[tick % TOPICS])?;
            longest_send = longest_send.max(sent.elapsed());

            let mut due = (tick % SENDS_PER_HEARTBEAT..self.groups).step_by(SENDS_PER_HEARTBEAT);
            due.try_for_each(|group| self.heartbeat(&mut consumers, group))?;
            // Each commit changes the offset, which never passes the one message that every topic is known to have.
            consumers.commit(
                &group_name(tick % self.groups),
                &self.topics,
                (tick / self.groups % 2) as i64,
            )?;
            sleep(SEND_INTERVAL.saturating_sub(sent.elapsed()));
        }

        let set_changes = f64::from(self.state()?.sync_state_set_epoch - version_before);
        Ok(Held { set_changes, longest_send_ms: longest_send.as_secs_f64() * 1e3 })
    }

    /// Kills the master several times.
    fn failovers(&mut self) -> Result<Vec<Pause>> {
        let mut pauses = Vec::new();
        for _ in 0..KILLS {
            let master = self.wait_for_master()?;
            sleep(SETTLE_TIME / 4);
            let others = self.cluster.brokers.iter().enumerate().filter(|(index, _)| *index != master);
            let others = Vec::from_iter(others.map(|(_, broker)| broker.address));

            let mut client = Wire::connect(self.cluster.brokers[master].address)?;
            client.flush()?;

            let killed = Instant::now();
            self.cluster.brokers[master].process.kill()?;
            while client.flush().is_ok() {}
            let exit = killed.elapsed();
            retry(Duration::from_millis(2), || {
                let send = |address| Wire::connect(address)?.send(&self.topics[0]);
                send(others[0]).or_else(|_| send(others[1]))
            })?;
            pauses.push(Pause { exit, replacement: killed.elapsed() - exit });

            self.cluster.brokers[master].process.wait()?;
            self.cluster.restart(master)?;
        }
        Ok(pauses)
    }

    fn heartbeat(&self, wire: &mut Wire, group: usize) -> Result<()> {
        wire.heartbeat("consumer", &group_name(group), &self.topics)
    }

    fn connect(&self) -> Result<Wire> {
        Wire::connect(self.cluster.brokers[self.wait_for_master()?].address)
    }

    /// Waits until all replicas are in the sync state set, and returns the master.
    fn wait_for_master(&self) -> Result<usize> {
        retry(SEND_INTERVAL, || {
            let state = self.state()?;
            let addresses = self.cluster.brokers.iter().map(|broker| Some(broker.address.to_string()));
            let master = Vec::from_iter(addresses).iter().position(|it| *it == state.master_address);
            let is_whole = state.in_sync_replicas.len() == self.cluster.brokers.len();
            master.filter(|_| is_whole).with_context(|| format!("the group is not whole: {state:?}"))
        })
    }

    fn state(&self) -> Result<ReplicasInfo> {
        let mut wire = Wire::connect(self.cluster.controller().context("the cluster has no controller")?)?;
        let body = wire.call(RequestCode::CONTROLLER_GET_SYNC_STATE_DATA, &NoFields, b"[]")?;
        let groups = BrokerReplicasInfo::decode(&body).context("decode the controller's state")?;
        groups.replicas_info_table.into_values().next().context("the controller knows no broker group")
    }
}

fn retry<T>(pause: Duration, attempt: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    loop {
        match attempt() {
            Ok(result) => return Ok(result),
            Err(error) if Instant::now() > deadline => {
                bail!("no recovery within {} s: {error:#}", RECOVERY_TIMEOUT.as_secs())
            }
            Err(_) => sleep(pause),
        }
    }
}
