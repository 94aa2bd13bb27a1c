//! Load generator for any RocketMQ gRPC endpoint. Each scenario prints one line of JSON. `bars` and
//! `instructions` in `tests/compat/grpc` run them.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use clap::{Parser, Subcommand};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use proxy::grpc::client::Channel;
use proxy::time::duration;
use proxy::v2::receive_message_response::Content;
use proxy::v2::*;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::sleep;

static BODY: [u8; 1024] = [b'x'; 1024];
/// Half of the broker's `popPollingSize`.
const PER_GROUP: usize = 500;
/// The SDKs' request timeout.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Long enough to receive and acknowledge a round of the backlog under callgrind.
const BACKLOG_INVISIBLE_MS: i64 = 90_000;

#[derive(Parser)]
struct Arguments {
    /// host:port
    endpoint: String,
    /// The process whose CPU time and memory are reported.
    pid: u32,
    #[command(subcommand)]
    scenario: Scenario,
}

#[derive(Subcommand)]
enum Scenario {
    /// Sends 1 KiB messages to the topic Load.
    Send { in_flight: usize, seconds: u64 },
    /// Receives a backlog of the topic Backlog, 32 messages per call, and acknowledges each in its own call, as the SDKs do.
    Consume { receivers: usize, messages: u64 },
    /// Does the work of `consume` in steps, as the SDK of a language. Reads `send`, `receive` or `ack` from each line of
    /// standard input, and prints the number of calls when that step is done.
    Steps { language: String, messages: usize },
    /// Sends 1 KiB messages to the topic Load, one at a time, directly to a broker.
    Direct { seconds: u64 },
    /// Keeps receives waiting on the empty topic Idle, 500 per connection and group, and sends over the same connections.
    Wait { receives: usize, seconds: u64 },
    /// Measures the time from the start of a send to the topic Wake until a waiting receive has the message. The sends
    /// go to all queues in turn.
    Wake { messages: u64 },
    /// Sends to and receives from the topic Ledger, as a workload of `tests/src/application_ledger`: it reads commands from
    /// standard input, and prints the record instead of JSON. A failed receive is recorded as a violation.
    Record,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let Arguments { endpoint, pid, scenario } = Arguments::parse();
    let report = match scenario {
        Scenario::Send { in_flight, seconds } => {
            let channel = Channel::connect(&endpoint, "load").await?;
            measure(pid, in_flight, seconds, async |number| send(&channel, "Load", number).await).await?
        }
        Scenario::Consume { receivers, messages } => drain(&endpoint, pid, receivers, messages).await?,
        Scenario::Steps { language, messages } => steps(&endpoint, &language, messages).await?,
        Scenario::Direct { seconds } => direct(&endpoint, pid, seconds).await?,
        Scenario::Wait { receives, seconds } => wait(&endpoint, pid, receives, seconds).await?,
        Scenario::Wake { messages } => wake(&endpoint, messages).await?,
        Scenario::Record => return record(&endpoint).await,
    };
    println!("{report}");
    Ok(())
}

async fn measure(
    pid: u32,
    in_flight: usize,
    seconds: u64,
    send: impl AsyncFn(u64) -> Result<()>,
) -> Result<Value> {
    let (cpu, end, numbers) =
        (cpu_us(pid)?, Instant::now() + Duration::from_secs(seconds), AtomicU64::new(0));
    let sender = async |_| {
        let mut times = Vec::new();
        while times.is_empty() || Instant::now() < end {
            let started = Instant::now();
            send(numbers.fetch_add(1, Relaxed)).await?;
            times.push(started.elapsed().as_micros() as u64);
        }
        anyhow::Ok(times)
    };
    let mut times = try_join_all((0..in_flight).map(&sender)).await?.concat();
    times.sort_unstable();
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let resident_kib: u64 =
        status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1).context("no VmRSS")?.parse()?;
    Ok(json!({
        "sends": times.len(),
        "p50_us": times[times.len() / 2],
        "p99_us": times[times.len() * 99 / 100],
        "cpu_us_per_send": (cpu_us(pid)? - cpu) / times.len() as u64,
        "resident_mib": resident_kib / 1024,
    }))
}

/// Linux counts user and system time in hundredths of a second.
fn cpu_us(pid: u32) -> Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let times = stat.rsplit_once(')').context("no process name")?.1.split_whitespace().skip(11).take(2);
    times.map(|ticks| Ok(ticks.parse::<u64>()? * 10_000)).sum()
}

/// Receives `messages` and then acknowledges them, in rounds, so that the two steps can be timed separately.
async fn drain(endpoint: &str, pid: u32, receivers: usize, messages: u64) -> Result<Value> {
    const ROUND: usize = 8192;
    let channel = Channel::connect(endpoint, "drain").await?;
    start_backlog(&channel).await?;
    let (mut done, mut receive_us, mut ack_us) = (0, 0, 0);
    let mut ack_time = Duration::ZERO;
    while done < messages {
        send_backlog(&channel, ROUND).await?;
        let before = cpu_us(pid)?;
        let received = receive_backlog(&channel, receivers, ROUND).await?;
        let between = cpu_us(pid)?;
        let acks_began = Instant::now();
        ack_backlog(&channel, received).await?;
        ack_time += acks_began.elapsed();
        (receive_us, ack_us) = (receive_us + between - before, ack_us + cpu_us(pid)? - between);
        done += ROUND as u64;
    }
    let each = |us: u64| (us as f64 / done as f64 * 10.0).round() / 10.0;
    Ok(json!({
        "messages": done,
        "cpu_us_per_received": each(receive_us),
        "cpu_us_per_ack": each(ack_us),
        "acks_per_second": (done as f64 / ack_time.as_secs_f64()).round(),
    }))
}

async fn steps(endpoint: &str, language: &str, messages: usize) -> Result<Value> {
    const RECEIVERS: usize = 4;
    let mut channel = Channel::connect(endpoint, "steps").await?;
    channel.metadata.insert("x-mq-language", language.parse()?);
    start_backlog(&channel).await?;

    let mut batches = Vec::new();
    while let Some(step) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        let calls = match step?.as_str() {
            "send" => send_backlog(&channel, messages).await.map(|()| messages)?,
            "receive" => {
                batches = receive_backlog(&channel, RECEIVERS, messages).await?;
                batches.len()
            }
            "ack" => ack_backlog(&channel, std::mem::take(&mut batches)).await?,
            other => bail!("there is no step {other:?}; use send, receive or ack"),
        };
        println!("{calls}");
    }
    Ok(json!({"messages_per_step": messages}))
}

/// The group's first receive decides where it starts, so the backlog is sent after this.
async fn start_backlog(channel: &Channel) -> Result<()> {
    let first = async {
        sleep(Duration::from_millis(500)).await;
        send(channel, "Backlog", 0).await
    };
    let (started, ()) = tokio::try_join!(receive(channel, "Backlog", "Backlog"), first)?;
    ensure!(ack(channel, "Backlog", started).await?, "the first message was not acknowledged");
    Ok(())
}

async fn send_backlog(channel: &Channel, messages: usize) -> Result<()> {
    let sends = stream::iter(0..messages).map(|number| send(channel, "Backlog", number as u64));
    sends.buffer_unordered(64).try_collect().await
}

/// Returns the messages of each call.
async fn receive_backlog(
    channel: &Channel,
    receivers: usize,
    messages: usize,
) -> Result<Vec<Vec<SystemProperties>>> {
    let mut batches = Vec::new();
    let mut received = 0;
    while received < messages {
        // A receive that finds nothing would wait for seconds.
        let calls = 0..receivers.min((messages - received).div_ceil(32));
        let calls = calls.map(|_| receive_for(channel, "Backlog", "Backlog", BACKLOG_INVISIBLE_MS));
        for batch in try_join_all(calls).await? {
            received += batch.len();
            batches.push(batch);
        }
    }
    Ok(batches)
}

/// Acknowledges each message in its own call, and returns their number.
async fn ack_backlog(channel: &Channel, batches: Vec<Vec<SystemProperties>>) -> Result<usize> {
    let count = batches.iter().map(Vec::len).sum();
    let acks =
        stream::iter(batches.into_iter().flatten()).map(|message| ack(channel, "Backlog", vec![message]));
    ensure!(acks.buffer_unordered(64).try_all(async |is_ok| is_ok).await?, "an acknowledgement failed");
    Ok(count)
}

async fn direct(broker: &str, pid: u32, seconds: u64) -> Result<Value> {
    let client = client::Client::connect(broker, Default::default()).await?;
    let send = async |number| {
        let id = format!("UNIQ_KEY\u{1}{number:034}");
        let fields = [
            ("a", "Load"),
            ("b", "Load"),
            ("c", "Load"),
            ("d", "1"),
            ("e", "0"),
            ("f", "0"),
            ("g", "0"),
            ("h", "0"),
            ("i", &id),
        ];
        let response = client.call(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), &BODY, TIMEOUT).await?;
        ensure!(response.code == ResponseCode::SUCCESS, "{response:?}");
        Ok(())
    };
    measure(pid, 1, seconds, send).await
}

async fn wait(endpoint: &str, pid: u32, receives: usize, seconds: u64) -> Result<Value> {
    let (mut channels, mut waiting) = (Vec::new(), JoinSet::<Result<()>>::new());
    let started = tokio::time::Instant::now();
    for number in 0..receives {
        let group = format!("Idle-{}", number / PER_GROUP);
        if number % PER_GROUP == 0 {
            channels.push(Channel::connect(endpoint, &group).await?);
        }
        let channel = channels[number / PER_GROUP].clone();
        if number % 20 == 0 {
            // Stagger the receives like real consumers. The send keeps the loop from outpacing the proxy.
            send(&channel, "Load", 0).await?;
            tokio::time::sleep_until(started + Duration::from_secs(15) * number as u32 / receives as u32)
                .await;
        }
        waiting.spawn(async move {
            loop {
                receive(&channel, "Idle", &group).await?;
            }
        });
    }
    let send = async |number| send(&channels[number as usize % channels.len()], "Load", number).await;
    let report = measure(pid, 1, seconds, send).await;
    waiting.try_join_next().transpose()?.transpose()?;
    report
}

async fn wake(endpoint: &str, messages: u64) -> Result<Value> {
    let (channel, mut times) = (Channel::connect(endpoint, "wake").await?, Vec::new());
    for number in 0..messages {
        let sent = async {
            // Lets the receive find all masters empty.
            sleep(Duration::from_millis(20)).await;
            let started = Instant::now();
            send(&channel, "Wake", number).await.map(|()| started)
        };
        let (received, started) = tokio::try_join!(receive(&channel, "Wake", "Wake"), sent)?;
        times.push(started.elapsed().as_micros() as u64);
        ensure!(received.len() == 1, "message {number}: the receive returned {} messages", received.len());
        ensure!(ack(&channel, "Wake", received).await?, "message {number} was not acknowledged");
    }
    times.sort_unstable();
    let percentile = |percent: usize| times.get(times.len() * percent / 100);
    Ok(
        json!({"messages": messages, "p50_us": percentile(50), "p99_us": percentile(99), "max_us": times.last()}),
    )
}

/// Writes the record whose format is in `tests/src/application_ledger/record.rs`.
#[derive(Default)]
struct Journal {
    lines: Mutex<u64>,
}

impl Journal {
    fn write(&self, text: &str) {
        let mut lines = self.lines.lock();
        let time_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        println!("{time_ms} {}", text.replace('\n', " "));
        *lines += 1;
    }

    fn end(&self) {
        let lines = *self.lines.lock();
        self.write(&format!("end {lines}"));
    }
}

async fn record(endpoint: &str) -> Result<()> {
    let channel = Channel::connect(endpoint, "ledger").await?;
    let journal = Arc::<Journal>::default();
    ["producer grpc Ledger", "consumer Ledger Ledger", "start"].iter().for_each(|line| journal.write(line));

    let is_stopped = Arc::new(AtomicBool::new(false));
    let mut producers = JoinSet::new();
    let mut consumers = JoinSet::new();
    for first in 0..4 {
        consumers.spawn(consume(channel.clone(), journal.clone()));
        producers.spawn(produce(channel.clone(), first << 32, journal.clone(), is_stopped.clone()));
    }

    while let Some(command) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        match command?.as_str() {
            "stop" => {
                journal.write("stop");
                is_stopped.store(true, Relaxed);
                std::mem::take(&mut producers).join_all().await;
            }
            // The consumers fail no message, so no dead letter is listed, and one would count as undelivered.
            "audit" => journal.write("audited"),
            other => bail!("there is no command {other:?}; use stop or audit"),
        }
    }

    consumers.shutdown().await;
    producers.shutdown().await;
    journal.end();
    Ok(())
}

/// Tries each message three times, as the SDKs do.
async fn produce(mut channel: Channel, first: u64, journal: Arc<Journal>, is_stopped: Arc<AtomicBool>) {
    channel.timeout = TIMEOUT;
    for number in (first..).take_while(|_| !is_stopped.load(Relaxed)) {
        journal.write(&format!("send grpc {number} plain"));
        for _ in 0..3 {
            if send(&channel, "Ledger", number).await.is_ok() {
                journal.write(&format!("sent grpc {number}"));
                break;
            }
            journal.write(&format!("unsent grpc {number}"));
        }
        sleep(Duration::from_millis(if cfg!(debug_assertions) { 50 } else { 2 })).await;
    }
}

async fn consume(channel: Channel, journal: Arc<Journal>) {
    loop {
        if let Err(error) = consume_once(&channel, &journal).await {
            journal.write(&format!("violation a receive failed: {error}"));
            sleep(Duration::from_secs(1)).await;
        }
    }
}

async fn consume_once(channel: &Channel, journal: &Journal) -> Result<()> {
    let received = receive(channel, "Ledger", "Ledger").await?;
    for system in &received {
        journal.write(&format!("consumed Ledger {} -", system.message_id.parse::<u64>()?));
    }
    if !received.is_empty() && !ack(channel, "Ledger", received).await? {
        journal.write("note an acknowledgement failed");
    }
    Ok(())
}

/// Acknowledges messages for the group that is named like the topic. Returns whether all were accepted.
async fn ack(channel: &Channel, topic: &str, messages: Vec<SystemProperties>) -> Result<bool> {
    let entry = |system: SystemProperties| AckMessageEntry {
        receipt_handle: system.receipt_handle().into(),
        message_id: system.message_id,
        lite_topic: None,
    };
    let entries = messages.into_iter().map(entry).collect();
    let acked: AckMessageResponse = channel
        .call("AckMessage", AckMessageRequest { topic: name(topic), group: name(topic), entries })
        .await?;
    Ok(acked.status.is_some_and(|status| status.code() == Code::Ok))
}

async fn send(channel: &Channel, topic: &str, number: u64) -> Result<()> {
    let system = SystemProperties {
        message_id: format!("{number:034}"),
        born_host: "load".into(),
        ..Default::default()
    };
    let message = Message {
        topic: name(topic),
        system_properties: Some(system),
        body: Bytes::from_static(&BODY),
        ..Default::default()
    };
    let response: SendMessageResponse =
        channel.call("SendMessage", SendMessageRequest { messages: vec![message] }).await?;
    let status = response.status.unwrap_or_default();
    ensure!(status.code() == Code::Ok, "{status:?}");
    Ok(())
}

async fn receive(channel: &Channel, topic: &str, group: &str) -> Result<Vec<SystemProperties>> {
    receive_for(channel, topic, group, 10_000).await
}

async fn receive_for(
    channel: &Channel,
    topic: &str,
    group: &str,
    invisible_ms: i64,
) -> Result<Vec<SystemProperties>> {
    let request = ReceiveMessageRequest {
        group: name(group),
        message_queue: Some(MessageQueue { topic: name(topic), ..Default::default() }),
        batch_size: 32,
        invisible_duration: Some(duration(invisible_ms)),
        ..Default::default()
    };
    let mut messages = Vec::new();
    for part in channel.start("ReceiveMessage", request).await?.all::<ReceiveMessageResponse>().await? {
        match part.content {
            Some(Content::Status(status)) => {
                ensure!(matches!(status.code(), Code::Ok | Code::MessageNotFound), "{status:?}")
            }
            Some(Content::Message(message)) => messages.extend(message.system_properties),
            _ => {}
        }
    }
    Ok(messages)
}

fn name(name: &str) -> Option<Resource> {
    Some(Resource { name: name.into(), ..Default::default() })
}
