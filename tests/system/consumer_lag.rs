//! Compares the consumer lag metrics with `gantry group`, and measures a scrape with many groups.

use std::io::{Error, Result};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::requests::Fields;
use rustix::process::Signal;
use serde_json::Value;
use testkit::http;
use testkit::timed::bound;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command;
use tests::connection::{Connection, Response};
use tests::lone_broker::LoneBroker;
use tests::options::Options;
use tests::pending_messages::{StopOnDrop, message, pop};

const MESSAGES: &str = "gantry_broker_consumer_lag_messages";
const SECONDS: &str = "gantry_broker_consumer_lag_seconds";
const BROKER_GROUPS: u32 = 2;
const REPLICAS: u32 = 3;
const GROUPS: [&str; 2] = ["pulls", "pops"];
const DAY_MS: &str = "86400000";

#[test]
fn metric_equals_group_describe_under_load_and_after_a_failover() {
    let options = Options {
        groups: BROKER_GROUPS,
        replicas: REPLICAS,
        replication: "mode: Controller",
        ..Options::default()
    };
    let cluster = Cluster::start("lag", &options);
    under_load(&cluster, send, || ());
    compare_under_load(&cluster);
    let master = until("a master", || cluster.routed_master(0));
    // A killed master could be restarted and keep its role.
    master.signal(Signal::STOP);
    until("another master", || cluster.routed_master(0).filter(|new| new.0 != master.0));
    master.signal(Signal::KILL);
    compare_at_rest(&cluster);
    compare_under_load(&cluster);
}

/// The lag only falls while clients consume, and only rises while they send. So the command's result must lie between
/// the scrapes before and after it.
fn compare_under_load(cluster: &Cluster) {
    for step in [consume, send] {
        under_load(cluster, step, || compare(cluster, |lags| is_between(lags.map(|lag| lag.messages))));
        compare_at_rest(cluster);
    }
}

fn compare_at_rest(cluster: &Cluster) {
    compare(cluster, |lags| {
        lags.iter().all(|lag| lag.messages == lags[0].messages) && is_between(lags.map(|lag| lag.age_ms))
    });
    until("group list to show the same lag", || {
        let rows = gantry_group(cluster, &["list"])?;
        let listed = |group| rows.iter().find(|row| row["group"] == group)?["unread"].as_i64();
        (GROUPS.map(listed) == GROUPS.map(|group| Some(scraped(cluster, group).messages))).then_some(())
    });
}

/// Waits until a scrape, `gantry group describe` and a second scrape agree. A busy machine can cause an election.
fn compare(cluster: &Cluster, agree: impl Fn([Lag; 3]) -> bool) {
    for group in GROUPS {
        until(&format!("the lags of {group} to agree"), || {
            let lags = [scraped, described, scraped].map(|read| read(cluster, group));
            let is_complete =
                lags.iter().all(|lag| lag.messages > 0 && lag.brokers == BROKER_GROUPS as usize);
            if is_complete && agree(lags) { Ok(()) } else { Err(format!("{lags:?}")) }
        });
    }
}

fn is_between([before, value, after]: [i64; 3]) -> bool {
    (before.min(after)..=before.max(after)).contains(&value)
}

#[derive(Debug, Clone, Copy, Default)]
struct Lag {
    messages: i64,
    age_ms: i64,
    /// How many brokers contributed.
    brokers: usize,
}

/// Sums over all members, as a query without any deduplication does.
fn scraped(cluster: &Cluster, group: &str) -> Lag {
    let (mut lag, labels) = (Lag::default(), format!("group=\"{group}\""));
    for member in (0..BROKER_GROUPS * REPLICAS).map(|n| cluster.member(n / REPLICAS, n % REPLICAS)) {
        let text = http::get(cluster.health_port(&member), "/metrics").unwrap_or_default();
        let Some(messages) = http::sum(&text, MESSAGES, &labels) else { continue };
        lag.messages += messages as i64;
        lag.age_ms = lag.age_ms.max((http::sum(&text, SECONDS, &labels).unwrap() * 1e3) as i64);
        lag.brokers += 1;
    }
    lag
}

fn described(cluster: &Cluster, group: &str) -> Lag {
    let queues = gantry_group(cluster, &["describe", group]).unwrap_or_default();
    Lag {
        messages: queues.iter().filter_map(|queue| queue["unread"].as_i64()).sum(),
        age_ms: queues.iter().filter_map(|queue| queue["waits_ms"].as_i64()).max().unwrap_or(0),
        brokers: queues.iter().filter(|queue| queue["queue"] == 0).count(),
    }
}

fn gantry_group(cluster: &Cluster, arguments: &[&str]) -> Option<Vec<Value>> {
    let mut gantry = Command::new(command::gantry());
    gantry.arg("group").args(arguments).args(["-n", &cluster.name_server(0), "--output", "json"]);
    let output = gantry.output().ok().filter(|output| output.status.success())?;
    String::from_utf8_lossy(&output.stdout).lines().map(|line| serde_json::from_str(line).ok()).collect()
}

/// Runs `check` while a client of each broker group repeats `step` for queue after queue.
fn under_load(cluster: &Cluster, step: fn(&mut Connection, &str) -> Result<()>, check: impl Fn()) {
    let (stop, steps) = (&AtomicBool::new(false), [const { AtomicU64::new(0) }; BROKER_GROUPS as usize]);
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(stop);
        for (group, steps) in (0..).zip(&steps) {
            // Every member forwards to the master.
            let address = cluster.broker(group);
            scope.spawn(move || {
                while !stop.load(Relaxed) {
                    let queue = (steps.load(Relaxed) % 4).to_string();
                    let done = Connection::connect(&address).and_then(|mut broker| step(&mut broker, &queue));
                    steps.fetch_add(done.is_ok().into(), Relaxed);
                    std::thread::sleep(Duration::from_millis(5));
                }
            });
        }
        until("traffic", || steps.iter().all(|steps| steps.load(Relaxed) >= 20).then_some(()));
        check();
    });
}

fn call(
    broker: &mut Connection,
    code: RequestCode,
    fields: &[(&str, &str)],
    body: &[u8],
) -> Result<Response> {
    let response = broker.call(code, &Fields(fields), body)?;
    if response.code == ResponseCode::SUCCESS { Ok(response) } else { Err(Error::other(response.remark)) }
}

fn send(broker: &mut Connection, queue: &str) -> Result<()> {
    (0..5).try_for_each(|_| {
        call(broker, RequestCode::SEND_MESSAGE_V2, &message("T", queue, "1", ""), b"x").map(drop)
    })
}

/// Advances both groups by a message. One never commits the last message, the other leaves every fifth in flight.
fn consume(broker: &mut Connection, queue: &str) -> Result<()> {
    let of_queue = [("consumerGroup", "pulls"), ("topic", "T"), ("queueId", queue)];
    let end = call(broker, RequestCode::GET_MAX_OFFSET, &of_queue, b"")?.number("offset");
    let committed = call(broker, RequestCode::QUERY_CONSUMER_OFFSET, &of_queue, b"")?.number("offset");
    commit(broker, of_queue, (committed + 1).min(end - 1))?;

    let one = pop("T", "pops", DAY_MS, "0")
        .map(|(name, value)| (name, if name == "maxMsgNums" { "1" } else { value }));
    let popped = broker.call(RequestCode::POP_MESSAGE, &Fields(&one), b"")?;
    if let Decoded::Record(record) = decode(&popped.body, popped.body.len())
        && record.queue_offset % 5 != 0
    {
        let (queue, offset) = (record.queue_id.to_string(), record.queue_offset.to_string());
        let handle = format!("0 {} {DAY_MS} 0 0 b {queue} {offset}", popped.number("popTime"));
        let ack = [
            ("consumerGroup", "pops"),
            ("topic", "T"),
            ("queueId", &queue),
            ("offset", &offset),
            ("extraInfo", &handle),
        ];
        call(broker, RequestCode::ACK_MESSAGE, &ack, b"")?;
    }
    Ok(())
}

fn commit(broker: &mut Connection, [group, topic, queue]: [(&str, &str); 3], offset: i64) -> Result<()> {
    let fields = [group, topic, queue, ("commitOffset", &offset.to_string())];
    call(broker, RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").map(drop)
}

/// Every group is behind in all 8 queues of its own topic, and half of them pop. The small segments and tail cache make
/// the broker read indexes and records from files. Every group moves before each scrape, so no store time is cached.
#[test]
#[ignore = "a benchmark: make timed runs it"]
fn scrape_of_1000_groups_on_8000_queues_takes_under_200_ms() {
    const SCRAPES: i64 = 5;
    let lone = LoneBroker::start_measured(&[("mappedFileSizeCommitLog", "8MiB"), ("tailCacheBytes", "2MiB")]);
    let broker = &mut Connection::connect(&lone.server.addr()).unwrap();
    let names = Vec::from_iter((0..1_000).map(|n| (format!("consumer-group-{n}"), format!("topic-{n}"))));
    let queues = ["0", "1", "2", "3", "4", "5", "6", "7"];
    for (_, topic) in &names {
        let sends = queues.repeat(2 * SCRAPES as usize + 1);
        for queue in &sends {
            let fields = message(topic, queue, "1", "")
                .map(|(name, value)| (name, if name == "d" { "8" } else { value }));
            broker.send(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), &[0; 1024]).unwrap();
        }
        sends.iter().for_each(|_| assert_eq!(broker.receive().unwrap().1.code, ResponseCode::SUCCESS));
    }
    for (apache, first) in [(false, 0), (true, SCRAPES)] {
        call(
            broker,
            RequestCode::UPDATE_BROKER_CONFIG,
            &[],
            format!("enableApacheMetrics={apache}").as_bytes(),
        )
        .unwrap();
        for offset in first..first + SCRAPES {
            for (n, (group, topic)) in names.iter().enumerate() {
                for queue in queues {
                    commit(broker, [("consumerGroup", group), ("topic", topic), ("queueId", queue)], offset)
                        .unwrap();
                }
                if n % 2 == 0 {
                    call(broker, RequestCode::POP_MESSAGE, &pop(topic, group, DAY_MS, "0"), b"").unwrap();
                }
            }
            let started = Instant::now();
            let text = http::get(lone.server.health(), "/metrics").unwrap();
            let elapsed = started.elapsed();
            println!("enableApacheMetrics={apache}: {elapsed:.1?}, {} KiB", text.len() >> 10);
            assert_eq!(http::sum(&text, MESSAGES, ""), Some((8_000 * (2 * SCRAPES + 1 - offset)) as f64));
            assert_eq!(text.lines().filter(|line| line.starts_with(SECONDS)).count(), names.len());
            assert!(elapsed < bound(Duration::from_millis(200)), "{elapsed:?}");
        }
    }
}
