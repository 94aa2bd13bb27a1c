//! Measures the effect of many open connections on sends and on the broker's memory. Each connection sends one message
//! and then idles. One in a hundred then pulls megabytes of messages and never reads the responses.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::net::sockopt::set_socket_linger;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::broker::{Broker, SETTLE_TIME};
use crate::comparison::{Comparison, GROWTH, ScenarioResults};
use crate::load::{LoadProfile, Puller, Sender, Slot, Workload};
use crate::options::Options;
use crate::procfs;
use crate::report::median;
use crate::scenarios::TOPIC;
use crate::servers::Environment;

const STALLED_ONE_IN: usize = 100;
/// Enough for the responses to exceed the kernel's socket buffer.
const UNREAD_PULLS: usize = 256;
/// Open files that a process needs for other things.
const OTHER_FILES: u64 = 512;
/// Enough to fill the broker's cache, whose memory would otherwise count as the connections'.
const WARM_UP_SENDS: u64 = 100_000;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Measures a new broker for every pair, first without the connections.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let count = options.connections as usize;
    let stalled = count.div_ceil(STALLED_ONE_IN);
    println!(
        "\nconnections: {count}, of which {stalled} do not read; baseline none; send body={}",
        options.body
    );
    allow_connections(count as u64, "--connections")?;
    let (mut pairs, mut memory) = (Vec::new(), Vec::new());
    for _ in 0..options.pairs() {
        let broker = Broker::start(env, "connections", options)?;
        let send =
            |connections, window| broker.send(LoadProfile::pipelined(connections, window), options.sends);
        broker.send(LoadProfile::pipelined(1, 64), WARM_UP_SENDS.min(options.sends))?;
        let alone = [send(1, 64)?, send(16, 4)?];
        let before = broker.resident_mib()?;
        let mut sender = Sender::new(&broker.messages, 0);
        let mut streams = (0..count).map(|_| connect(&broker, &mut sender)).collect::<Result<Vec<_>>>()?;
        let idle = broker.resident_mib()?;
        stall(&broker, &mut streams[..stalled])?;
        let all = broker.resident_mib()?;
        memory.push([(idle - before) * 1024.0 / count as f64, (all - idle) * 1024.0 / stalled as f64, all]);
        pairs.push([alone, [send(1, 64)?, send(16, 4)?]]);
        let open = procfs::open_files(broker.pid())?;
        ensure!(
            open >= count - stalled,
            "the broker closed idle connections, {open} are left; lower --sends"
        );
    }
    let runs =
        |profile: usize| pairs.iter().map(move |[alone, crowded]| [&alone[profile], &crowded[profile]]);
    let cpu = |profile| runs(profile).map(|pair| pair.map(|run| run.cpu_us()));
    let p99 = runs(0).map(|pair| pair.map(|run| run.latency_us(0.99)));
    let comparisons = vec![
        Comparison::new("cpu per send, 1 x 64 in flight, us", GROWTH, cpu(0)),
        Comparison::new("cpu per send, 16 x 4 in flight, us", GROWTH, cpu(1)),
        Comparison::new("p99 of sends, 1 x 64 in flight, us", None, p99),
    ];
    let resident = |which: usize| median(memory.iter().map(|pair| pair[which]).collect());
    let measurements = vec![
        ("resident per idle connection, KiB", resident(0)),
        ("resident per connection that does not read, KiB", resident(1)),
        ("resident in total, MiB", resident(2)),
    ];
    Ok(ScenarioResults { name: "connections", comparisons, measurements })
}

/// Raises the limit of open files for `count` connections, which is the value of `option`.
pub(crate) fn allow_connections(count: u64, option: &str) -> Result<()> {
    let needed = count + OTHER_FILES;
    let maximum = getrlimit(Resource::Nofile).maximum;
    let allowed = maximum.unwrap_or(u64::MAX);
    ensure!(
        allowed >= needed,
        "{needed} open files are needed and {allowed} allowed; lower {option} or raise ulimit -Hn"
    );
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).context("raise the limit of open files")
}

fn connect(broker: &Broker<'_>, sender: &mut Sender) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(broker.address).context("open an idle connection")?;
    // Avoid TIME_WAIT, which would exhaust the machine's ports after a few pairs.
    set_socket_linger(&stream, Some(Duration::ZERO))?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.set_write_timeout(Some(RESPONSE_TIMEOUT))?;
    let mut request = Vec::new();
    sender.request(Slot::at(0), &mut request);
    stream.write_all(&request)?;
    stream.read_exact(&mut [0]).context("wait for the response on a new connection")?;
    Ok(stream)
}

fn stall(broker: &Broker<'_>, streams: &mut [TcpStream]) -> Result<()> {
    let mut pull = Vec::new();
    Puller::new(TOPIC, broker.messages.header, 1).request(Slot::at(0), &mut pull);
    let pulls = pull.repeat(UNREAD_PULLS);
    streams.iter_mut().try_for_each(|stream| stream.write_all(&pulls)).context("write pulls")?;
    // Wait until the broker has filled the sockets, so that this work is not attributed to the following sends.
    for _ in 0..RESPONSE_TIMEOUT.as_millis() / SETTLE_TIME.as_millis() {
        let before = procfs::usage(broker.pid())?;
        std::thread::sleep(SETTLE_TIME);
        if (procfs::usage(broker.pid())? - before).cpu_seconds < SETTLE_TIME.as_secs_f64() / 10.0 {
            break;
        }
    }
    Ok(())
}
