//! Measures the effect of a very long backlog on sends, pulls, memory and startup. The baseline backlog is a hundredth
//! as long.

use anyhow::{Context, Result, ensure};
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::message::{BatchItem, push_batch_item};
use protocol::requests::SendMessage;

use super::MIB;
use super::broker::Broker;
use crate::comparison::{Comparison, GROWTH, Measurement, ScenarioResults};
use crate::load::{self, LoadProfile, Slot, StopCondition, Workload};
use crate::options::Options;
use crate::scenarios::{QUEUES, TOPIC};
use crate::servers::{Environment, log_end};

/// Messages per request while the backlog is written.
const BATCH: u64 = 125;
/// Disk space per message including its index entry, rounded up.
const STORED_BYTES: u64 = 150;
/// The size of a segment of the log.
const SEGMENT: u64 = 1 << 30;

/// Fills the long backlog once, and a short one for every pair.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let (many, few) = (options.messages, options.messages / 100);
    println!("\nbacklog: {many} messages of one byte, baseline {few}; send body={}", options.body);
    check_space(env, many)?;
    let long = filled(env, "long-backlog", many, options)?;
    let (mut pairs, mut memory) = (Vec::new(), Vec::new());
    for pair in 0..u64::from(options.pairs()) {
        let short = filled(env, "short-backlog", few, options)?;
        let from = (many - few) * pair / u64::from(options.pairs());
        pairs.push([costs(&short, 0, few, options)?, costs(&long, from, few, options)?]);
        memory.push(
            [short.resident_mib()?, long.resident_mib()?]
                .map(|value| Measurement { value, foreign_cpu: 0.0 }),
        );
    }
    let (max_offsets, log) = (long.max_offsets()?, log_end(long.address)?);
    let (long, seconds) = long.restart(env, &[])?;
    ensure!(long.max_offsets()? == max_offsets, "after a kill the queues no longer end at {max_offsets:?}");
    let cost = |of, which: usize| {
        Comparison::new(of, GROWTH, pairs.iter().map(|pair| pair.map(|costs| costs[which])))
    };
    let comparisons = vec![
        cost("cpu per send, us", 0),
        cost("cpu per pulled message, newest, us", 1),
        cost("cpu per pulled message, from within the backlog, us", 2),
        Comparison::new("resident, MiB", None, memory),
    ];
    let measurements = vec![
        ("log, MiB", log as f64 / MIB),
        ("of these in the last segment, MiB", (log % SEGMENT) as f64 / MIB),
        ("start after a kill, s (limit: 1 per GiB of last segment)", seconds),
        ("resident after that start, MiB", long.resident_mib()?),
    ];
    Ok(ScenarioResults { name: "backlog", comparisons, measurements })
}

fn check_space(env: &Environment, messages: u64) -> Result<()> {
    let disk = rustix::fs::statvfs(&env.data).context("query the free disk space")?;
    let (free, needed) = (disk.f_bavail * disk.f_frsize, messages * STORED_BYTES + 4 * SEGMENT);
    ensure!(
        free >= needed,
        "{messages} messages need {} GiB, and {} has {} GiB free; lower --messages or choose another --data",
        needed.div_ceil(1 << 30),
        env.data.display(),
        free >> 30
    );
    Ok(())
}

fn filled<'a>(env: &'a Environment, dir: &str, messages: u64, options: &Options) -> Result<Broker<'a>> {
    let broker = Broker::start(env, dir, options)?;
    let stop = StopCondition::Requests(messages.div_ceil(BATCH).next_multiple_of(QUEUES as u64));
    load::run(broker.address, LoadProfile::pipelined(1, 16), stop, |_| Filler::new(), || Ok(()))?
        .ensure_no_errors()?;
    Ok(broker)
}

/// Returns the CPU time of a send, of pulling it, and of pulling one of `count` messages that follow message `from`.
fn costs(broker: &Broker<'_>, from: u64, count: u64, options: &Options) -> Result<[Measurement; 3]> {
    let [from, count] = [from, count].map(|messages| messages as i64 / QUEUES as i64);
    let within = vec![from..from + count; QUEUES];
    // Load the messages into the page cache first; the `cold` benchmark covers disk reads.
    broker.read(1, &within)?;
    let before = broker.max_offsets()?;
    let send = broker.send(LoadProfile::pipelined(1, 64), options.sends)?;
    let sent: Vec<_> = before.into_iter().zip(broker.max_offsets()?).map(|(start, end)| start..end).collect();
    // The broker may have recycled their pages.
    broker.read(1, &sent)?;
    let newest = broker.sample(|| broker.read(1, &sent))?;
    Ok([send, newest, broker.sample(|| broker.read(1, &within))?].map(|run| run.cpu_us()))
}

/// Sends batches of one-byte messages to the queues, round-robin.
struct Filler {
    body: Vec<u8>,
    turn: usize,
}

impl Filler {
    fn new() -> Self {
        let mut body = Vec::new();
        for _ in 0..BATCH {
            push_batch_item(&mut body, &BatchItem { flag: 0, body: b"x", properties: "" });
        }
        Self { body, turn: 0 }
    }
}

impl Workload for Filler {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let send = SendMessage { batch: true, ..load::send_header(TOPIC, self.turn % QUEUES, "") };
        let head =
            CommandHead::request(Serialization::Binary, RequestCode::SEND_BATCH_MESSAGE.0, slot.opaque());
        frame::encode(out, &head, &send, &self.body);
        self.turn += 1;
    }

    fn on_response(&mut self, _: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        load::check_success(response).map(|()| BATCH)
    }
}
