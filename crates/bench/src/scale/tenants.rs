//! Measures how well quotas protect a fixed-rate producer from another user who sends without pause, and how exactly
//! they hold.

use std::time::Duration;

use anyhow::{Result, bail};
use protocol::bodies::acl::Quotas;
use protocol::codes::RequestCode;
use protocol::message::{self, Decoded};

use super::MIB;
use super::broker::{Broker, Sample};
use crate::comparison::{Comparison, ScenarioResults};
use crate::load::{self, LoadProfile, Puller, Sender, StopCondition, Target, pull_header};
use crate::options::Options;
use crate::report::median;
use crate::scenarios::{QUEUES, TOPIC, Threshold};
use crate::servers::{Environment, Security, add_user, exchange};

const BYTES_PER_SECOND: u64 = 10 << 20;
const REQUESTS_PER_SECOND: u64 = 5_000;
const FLOOD: LoadProfile = LoadProfile::pipelined(4, 64);

/// Measures sends alone and beside a user with a quota in each round, then once beside a user without one.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let (rate, quota_mib) = (options.catch_up.rate, BYTES_PER_SECOND as f64 / MIB);
    println!(
        "\ntenants: send body={} rate={rate}, beside a flood with a quota of {quota_mib} MiB/s",
        options.body
    );
    let env = Environment { security: Security { tls: false, user: true }, ..env.clone() };
    let mut broker = Broker::start(&env, "tenants", options)?;
    let (address, bytes, none) = (broker.address, Some(BYTES_PER_SECOND), Quotas::default());
    let user = |name, quotas| -> Result<Target> {
        Ok(Target { user: Some(add_user(address, name, quotas)?), ..address.into() })
    };
    broker.sender = user("steady", none)?;
    let unlimited = user("unlimited", none)?;
    let by_bytes =
        user("bytes", Quotas { send_bytes_per_second: bytes, receive_bytes_per_second: bytes, ..none })?;
    let by_requests = user("requests", Quotas { requests_per_second: Some(REQUESTS_PER_SECOND), ..none })?;

    // No warm-up, so that the burst at the start counts.
    let stop = StopCondition::Time { warm_up: Duration::ZERO, measured: options.measured() };
    let flood = |target: &Target| -> Result<f64> {
        let sent = load::run(target.clone(), FLOOD, stop, |i| Sender::new(&broker.messages, i), || Ok(()));
        Ok(sent?.ensure_no_errors()?.per_second())
    };
    broker.send_baseline(rate, options.warm_up())?;
    let mut sends_per_second = Vec::new();
    let round = |_| {
        let alone = broker.send_baseline(rate, options.measured())?;
        Ok([alone, broker.send_during(rate, || flood(&by_bytes).map(|sent| sends_per_second.push(sent)))?])
    };
    let rounds: Vec<[Sample; 2]> = (0..options.pairs()).map(round).collect::<Result<_>>()?;
    let puller = |_| Puller::new(TOPIC, broker.messages.header, QUEUES);
    let pulled = load::run(by_bytes, LoadProfile::pipelined(1, QUEUES), stop, puller, || Ok(()))?;
    let requests_per_second = flood(&by_requests)?;
    // Last, because writing its gigabytes back to the disk would disturb the other runs.
    let unprotected = broker.send_during(rate, || flood(&unlimited).map(drop))?.outcome;

    let pairs = |of: fn(&Sample) -> _| rounds.iter().map(move |pair| pair.each_ref().map(of));
    let comparisons = vec![
        Comparison::new(
            "sends per second; baseline: alone",
            Some(Threshold::Throughput(0.95)),
            pairs(|run| run.measurement(run.outcome.per_second())),
        ),
        Comparison::new("p50 of sends, us; baseline: alone", None, pairs(|run| run.latency_us(0.5))),
        Comparison::new("p99 of sends, us; baseline: alone", None, pairs(|run| run.latency_us(0.99))),
    ];
    let of_quota =
        |messages_per_second: f64, bytes: f64| messages_per_second * bytes / BYTES_PER_SECOND as f64;
    let (message_bytes, record_bytes) = (broker.messages.sent_bytes(), record_bytes(&broker.sender)?);
    let measurements = vec![
        ("bytes sent / quota", of_quota(median(sends_per_second), message_bytes as f64)),
        ("bytes received / quota", of_quota(pulled.ensure_no_errors()?.per_second(), record_bytes as f64)),
        ("requests / quota", requests_per_second / REQUESTS_PER_SECOND as f64),
        ("beside a flood without a quota: sends per second", unprotected.per_second()),
        ("beside a flood without a quota: p99 of sends, us", unprotected.latency_us(0.99)),
    ];
    Ok(ScenarioResults { name: "tenants", comparisons, measurements })
}

/// Returns what one message costs when it is received.
fn record_bytes(target: &Target) -> Result<usize> {
    let (mut stream, pull) = (target.connect(Duration::from_secs(30))?, pull_header(TOPIC, 0, 0));
    let response = exchange(&mut stream, target.user.as_ref(), RequestCode::PULL_MESSAGE, &pull, b"")?;
    let records = response.view().body;
    match message::decode(records, records.len()) {
        Decoded::Record(record) => Ok(record.total_size),
        _ => bail!("the first pull of {TOPIC} returned no message"),
    }
}
