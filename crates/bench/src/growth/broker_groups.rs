//! Many broker groups with the same topics and subscriptions: what their masters exchange.

use anyhow::Result;
use protocol::codes::RequestCode;
use protocol::requests::Fields;

use super::meter::{Cost, resident_mib, watch};
use super::wire::{Wire, group_name, topic_names};
use super::{FACTOR, GrowthOptions, IDLE, Row, WORK, compare, count, row};
use crate::comparison::ScenarioResults;
use crate::servers::{Cluster, Environment};

const TOPICS: usize = 20;
/// Each subscribes to all topics.
const CONSUMER_GROUPS: usize = 10;

pub fn measure(env: &Environment, options: &GrowthOptions) -> Result<ScenarioResults> {
    let groups = usize::from(options.broker_groups);
    println!("\ngrowth: {groups} broker groups; baseline: a tenth");

    let comparisons = compare(run(env, options, groups / FACTOR)?, run(env, options, groups)?);
    Ok(ScenarioResults { name: "growth: broker groups", comparisons, measurements: Vec::new() })
}

fn run(env: &Environment, options: &GrowthOptions, groups: usize) -> Result<Vec<Row>> {
    let cluster = Cluster::with_masters(env, "growth-broker-groups", groups)?;
    let topics = topic_names(TOPICS);
    let on_all_masters = |change: &dyn Fn(&mut Wire) -> Result<()>| {
        Cost::of(&cluster, || {
            cluster.brokers.iter().try_for_each(|broker| change(&mut Wire::connect(broker.address)?))?;
            watch(options.watch_time())
        })
    };

    let created = on_all_masters(&|wire| topics.iter().try_for_each(|topic| wire.create_topic(topic)))?;
    let subscribed = on_all_masters(&|wire| {
        for group in (0..CONSUMER_GROUPS).map(group_name) {
            wire.heartbeat("consumer", &group, &topics)?;
            wire.commit(&group, &topics, 0)?;
        }
        Ok(())
    })?;
    let idle = on_all_masters(&|_| Ok(()))?;
    let memory = resident_mib(&cluster)?;
    let deleted = on_all_masters(&|wire| {
        wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &Fields(&[("topic", &topics[0])]), b"").map(drop)
    })?;

    Ok(vec![
        row("creating 20 topics: cpu of all brokers, s", WORK, created.cpu_seconds()),
        row("creating 20 topics: between servers, MiB", WORK, created.mib()),
        row("adding 200 subscriptions: cpu of all brokers, s", WORK, subscribed.cpu_seconds()),
        row("adding 200 subscriptions: between servers, MiB", WORK, subscribed.mib()),
        row("deleting a topic: cpu of all brokers, s", WORK, deleted.cpu_seconds()),
        row("deleting a topic: between servers, MiB", WORK, deleted.mib()),
        row("memory of all brokers, MiB", WORK, count(memory)),
        row("idle: cpu per broker, ms/s", IDLE, idle.cpu_rate()),
        row("idle: between servers per broker, B/s", IDLE, idle.byte_rate()),
    ])
}
