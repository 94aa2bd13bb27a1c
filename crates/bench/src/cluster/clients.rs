//! The producers and consumers of a run. Sends are never retried, so every failure is counted.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Context, Result};
use client::broker::{self, PullStatus};
use client::message::{read_records, unique_key};
use client::routes::{RoutedQueue, Routes};
use parking_lot::Mutex;
use protocol::header::FieldValue;
use protocol::requests::{PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage, SendMessage};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::Load;
use super::stats::{Stats, Summary};
use crate::load::{pull_header, send_header};

/// Long polling timeout. It is short because the run waits for its last pulls: a pull that outlived the run could
/// recreate the group.
const SUSPEND_TIMEOUT: Duration = Duration::from_millis(500);
/// Backoff after a failure, and the interval between checks of whether the run is over.
const PAUSE: Duration = Duration::from_millis(100);

struct Run {
    load: Load,
    name: String,
    start: Instant,
    /// The number of the next message.
    next: AtomicU64,
    is_sending: AtomicBool,
    is_pulling: AtomicBool,
    stats: Mutex<Stats>,
}

/// Runs the producers and consumers. Returns once no request is in flight.
pub async fn run(
    load: Load,
    name: &str,
    connect: impl AsyncFn() -> Result<Routes>,
    interrupt: impl Future<Output = ()>,
    progress: impl Fn(&str),
) -> Result<Summary> {
    let (mut clients, mut queues) = (Vec::new(), Vec::new());
    for _ in 0..load.producers + load.consumers {
        let routes = connect().await?;
        queues.clone_from(&routes.get(name).await?.read);
        // Connect in advance, so that handshakes do not count towards the latency of the first sends.
        for queue in &queues {
            routes.connections().to(&queue.addr).await?;
        }
        clients.push(routes);
    }
    let (producers, consumers) = clients.split_at(load.producers.into());
    let run = Arc::new(Run {
        load,
        name: name.to_owned(),
        start: Instant::now(),
        next: 0.into(),
        is_sending: true.into(),
        is_pulling: true.into(),
        stats: Mutex::default(),
    });
    let assignments = consumers.iter().cycle().zip(queues);
    let pulling: JoinSet<()> =
        assignments.map(|(routes, queue)| run.clone().consume(routes.clone(), queue)).collect();
    let slots = (0..load.in_flight).flat_map(|_| producers);
    let sending: JoinSet<()> = slots.map(|routes| run.clone().produce(routes.clone())).collect();

    let mut interrupt = pin!(interrupt);
    let mut interrupted =
        tokio::select! { () = run.count_seconds(&progress) => false, () = &mut interrupt => true };
    run.is_sending.store(false, Relaxed);
    let elapsed = run.start.elapsed();
    progress("waiting for the last responses, then cleaning up");
    sending.join_all().await;
    if !interrupted && load.consumers > 0 {
        interrupted = tokio::select! { () = run.drain() => false, () = &mut interrupt => true };
    }
    run.is_pulling.store(false, Relaxed);
    pulling.join_all().await;
    let stats = std::mem::take(&mut *run.stats.lock());
    Ok(stats.finish(load, elapsed, interrupted))
}

impl Run {
    async fn count_seconds(&self, progress: impl Fn(&str)) {
        for second in 1..=self.load.secs {
            sleep_until(self.start + Duration::from_secs(second)).await;
            let counted = self.stats.lock().close_second();
            progress(&format!("{second:>4}/{} s  {counted}", self.load.secs));
        }
    }

    async fn drain(&self) {
        let deadline = Instant::now() + self.load.timeout();
        while !self.stats.lock().is_drained() && Instant::now() < deadline {
            sleep(PAUSE).await;
        }
    }

    async fn produce(self: Arc<Self>, routes: Routes) {
        let mut body = vec![b'x'; self.load.body as usize];
        while let Some((number, since)) = self.wait_until_due().await {
            body[..8].copy_from_slice(&((since - self.start).as_nanos() as u64).to_be_bytes());
            match self.send(&routes, number, &body).await {
                Ok(()) => self.stats.lock().sent.record(since.elapsed()),
                Err(error) => {
                    self.stats.lock().failed_sends += 1;
                    self.on_failure(&routes, error).await;
                }
            }
        }
    }

    /// Waits until the next message is due and returns its number and start time. A late message is timed from when it
    /// was due, so that stalls are visible. After a sleep it is timed from the wake-up, to exclude timer granularity.
    async fn wait_until_due(&self) -> Option<(u64, Instant)> {
        let (number, rate) = (self.next.fetch_add(1, Relaxed), u64::from(self.load.rate));
        let due = match rate {
            0 => Instant::now(),
            _ if number >= rate * self.load.secs => return None,
            _ => self.start + Duration::from_secs_f64(number as f64 / rate as f64),
        };
        let mut since = due;
        while Instant::now() < due && self.is_sending.load(Relaxed) {
            sleep_until(due.min(Instant::now() + PAUSE)).await;
            since = Instant::now();
        }
        self.is_sending.load(Relaxed).then_some((number, since))
    }

    async fn send(&self, routes: &Routes, number: u64, body: &[u8]) -> Result<()> {
        let route = routes.get(&self.name).await?;
        let turn = (number as usize).checked_rem(route.write.len()).context("no broker accepts messages")?;
        let queue = &route.write[turn];
        let properties = format!("UNIQ_KEY\u{1}{}\u{2}WAIT\u{1}true\u{2}", unique_key());
        let header = SendMessage {
            // Without a template, a send that arrives after the cleanup cannot create the topic again.
            default_topic: FieldValue::of(&self.name),
            ..send_header(&self.name, queue.queue_id as usize, &properties)
        };
        let client = routes.connections().to(&queue.addr).await?;
        broker::send(&client, &header, body, self.load.timeout()).await?;
        Ok(())
    }

    async fn consume(self: Arc<Self>, routes: Routes, queue: RoutedQueue) {
        let mut offset = 0;
        while self.is_pulling.load(Relaxed) {
            match self.pull(&routes, &queue, offset).await {
                Ok(next) => offset = next,
                Err(error) => self.on_failure(&routes, error).await,
            }
        }
    }

    async fn pull(&self, routes: &Routes, queue: &RoutedQueue, offset: i64) -> Result<i64> {
        let route = routes.get(&self.name).await?;
        let current = route.read.iter().find(|other| other.broker_name == queue.broker_name).unwrap_or(queue);
        let header = PullMessage {
            consumer_group: self.name.as_str().into(),
            sys_flag: PULL_SUBSCRIPTION | PULL_SUSPEND,
            suspend_timeout_millis: SUSPEND_TIMEOUT.as_millis() as i64,
            ..pull_header(&self.name, queue.queue_id as usize, offset)
        };
        let client = routes.connections().to(&current.addr).await?;
        let pulled = broker::pull(&client, &header, SUSPEND_TIMEOUT + self.load.timeout()).await?;
        if pulled.status == PullStatus::Messages {
            let (now, records) = (self.start.elapsed(), read_records(&pulled.records, &queue.broker_name));
            // A corrupt message is not counted, so it is reported as missing at the end.
            let intact = records.messages.iter().filter(|message| message.damage.is_none());
            let mut stats = self.stats.lock();
            for since in intact.filter_map(|message| message.body.first_chunk()) {
                stats.received.record(now.saturating_sub(Duration::from_nanos(u64::from_be_bytes(*since))));
            }
        }
        Ok(pulled.next_offset)
    }

    async fn on_failure(&self, routes: &Routes, error: anyhow::Error) {
        self.stats.lock().fail(error.to_string());
        sleep(PAUSE).await;
        // The master may have changed. If the refresh fails, keep the old route.
        let _ = routes.refresh(&self.name).await;
    }
}
