//! Reads the log of every broker group for the [`Hub`]: one live reader and two catch-up readers per group.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::tasks::Tasks;
use frontend::cluster::{CALL_TIMEOUT, HEDGE_DELAY};
use frontend::error::{Code, ResponseError, Result};
use frontend::now_ms;
use frontend::receipt::record_at;
use futures::future::join_all;
use parking_lot::Mutex;
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::{Positions, Read, ReadFields, ReadFrom, ReadResult, Truncations};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::hub::{Pass, Priority};
use super::outbox::Message;
use super::reason::Rejection;
use super::{Mqtt, home};
use crate::Protocol;

/// How long the live reader waits for a record. A topic that is created meanwhile is read from the next request on.
const LONG_POLL: Duration = Duration::from_secs(1);
/// Tolerated lag of a broker's clock. A lookup by time starts this much earlier.
pub const CLOCK_SKEW_MS: i64 = 10_000;
/// The hub is unlocked after this many deliveries.
const DELIVERIES_PER_LOCK: usize = 2048;
/// The pause while memory is full.
const SHORT_PAUSE: Duration = Duration::from_millis(10);
const ERROR_PAUSE: Duration = Duration::from_millis(100);
/// How long catch-up readers avoid a place whose read has failed, so that one damaged record does not stop them.
const AVOID_TIME: Duration = Duration::from_secs(1);

struct Reader {
    mqtt: Arc<Mqtt>,
    broker: Arc<str>,
    group: usize,
    changed: Arc<Notify>,
    /// The places that catch-up readers are reading, or must avoid until some time.
    taken: Mutex<Vec<(ReadFrom, Option<Instant>)>>,
}

/// Runs the readers of all broker groups, including those added later, until the gateway has stopped.
pub async fn run_all(mqtt: Arc<Mqtt>) {
    let mut changes = mqtt.gateway.cluster.changes.subscribe();
    let mut readers = Tasks::default();
    loop {
        for (name, _) in mqtt.gateway.cluster.masters() {
            let Some((group, changed)) = mqtt.hub.lock().add_group(&name) else { continue };
            let reader = Arc::new(Reader {
                mqtt: mqtt.clone(),
                broker: name.into(),
                group,
                changed,
                taken: Mutex::default(),
            });
            readers.spawn("mqtt-live-reader", reader.clone().run_live());
            readers.spawn("mqtt-catch-up", reader.clone().catch_up(Priority::Oldest));
            readers.spawn("mqtt-catch-up", reader.catch_up(Priority::Newest));
        }
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Returns the current end of every broker group's log. Only the home group must respond.
pub async fn ends(mqtt: &Mqtt) -> Result<Positions, Rejection> {
    // Rounded, so that subscribers share their lookups by time.
    let since_ms = (now_ms() / 1000) * 1000 - CLOCK_SKEW_MS;
    let home = mqtt.home.name();
    let masters = mqtt.gateway.cluster.masters();

    let request = Read::without_topics(ReadFrom::End);
    let end = async |broker: &str, time| match read_log(mqtt, broker, &request, time).await? {
        // Most logs have no truncation, and an entry for that would only enlarge every subscription.
        (ReadResult::Records { next, .. }, truncations) => {
            Ok((next, Some(truncations).filter(|it| it.last_ms() > 0)))
        }
        _ => Err(ResponseError::internal("the master did not return the end of its log")),
    };
    let others = masters.iter().filter(|(name, _)| **name != **home).map(async |(name, master)| {
        let read = async { if master.is_avoided() { None } else { end(name, CALL_TIMEOUT).await.ok() } };
        let end = timeout(HEDGE_DELAY, read).await.ok().flatten();
        let last_known = || mqtt.hub.lock().live_offset(name).map(|(offset, known)| (offset, Some(known)));
        Some((name.clone(), end.or_else(last_known)?))
    });
    let (at_home, others) = tokio::join!(end(home, mqtt.gateway.config.send_timeout), join_all(others));

    let at_home = (home.to_string(), at_home.map_err(Rejection::unavailable)?);
    let mut ends = Positions { offsets: Vec::with_capacity(masters.len()), since_ms };
    for (broker, (offset, truncations)) in [at_home].into_iter().chain(others.into_iter().flatten()) {
        ends.set(&broker, offset);
        if let Some(truncations) = truncations {
            ends.reflect(&broker, &truncations);
        }
    }
    Ok(ends)
}

/// Sends a read to a master. The hub learns of the log's truncations before the caller can use any offset of the result.
async fn read_log(
    mqtt: &Mqtt,
    broker: &str,
    read: &Read,
    time: Duration,
) -> Result<(ReadResult, Truncations)> {
    let response =
        home::query(&mqtt.gateway.cluster, broker, RequestCode::MQTT_READ, &read.to_bytes(), time).await?;

    let field = response.field(Truncations::FIELD);
    let truncations = Truncations::parse(field.as_deref())
        .ok_or_else(|| ResponseError::internal("the field truncations is malformed"))?;
    if field.is_some() {
        mqtt.hub.lock().apply_truncations(broker, &truncations);
    }
    if response.field(ReadFields::AWAITS_POSITIONS).is_some() {
        mqtt.position_requests.fetch_add(1, Relaxed);
    }
    Ok((home::decode(&response.body)?, truncations))
}

/// Moves the offsets that a log no longer reaches back to `ends`, for a master that reports no truncation. They would
/// skip the messages that get those offsets next. The home group's log is always as new as the sessions that it stores.
pub async fn clamp(mqtt: &Mqtt, mut all: Vec<&mut Positions>, ends: &Positions) {
    for (broker, end) in ends.brokers().filter(|(name, _)| **name != **mqtt.home.name()) {
        let furthest = all.iter().filter_map(|positions| positions.offset(broker)).max();
        let Some(offset) = furthest.filter(|offset| offset > end) else { continue };
        // An end can also be outdated, or not yet confirmed by a new master.
        let request = Read::without_topics(ReadFrom::Offset { offset });
        if let Ok((ReadResult::Truncated, _)) = read_log(mqtt, broker, &request, HEDGE_DELAY).await {
            let ahead = all.iter_mut().filter(|positions| positions.offset(broker) > Some(*end));
            ahead.for_each(|positions| positions.set(broker, *end));
        }
    }
}

impl Reader {
    async fn run_live(self: Arc<Self>) {
        let (hub, mut may_wait, mut complete_ms) = (&self.mqtt.hub, true, now_ms());
        loop {
            let mut changed = pin!(self.changed.notified());
            let wait = if may_wait { LONG_POLL } else { Duration::ZERO };
            let Some((pass, read)) = hub.lock().begin_live(self.group, wait.as_millis() as u32) else {
                changed.await;
                continue;
            };
            let outdated = async {
                while !hub.lock().is_outdated(&pass) {
                    changed.as_mut().await;
                    changed.set(self.changed.notified());
                }
            };
            let requested_ms = now_ms();
            // The request after a cancelled one is not cancelled, so a stream of new topics cannot stop the reader.
            let response = tokio::select! {
                biased;
                response = self.request(&read) => Some(response),
                () = outdated, if may_wait => None,
            };
            may_wait = response.is_some();
            if let Some(response) = response
                && self.on_response(&pass, response, complete_ms).await
            {
                complete_ms = requested_ms;
            }
        }
    }

    async fn catch_up(self: Arc<Self>, priority: Priority) {
        loop {
            let changed = self.changed.notified();
            let Some((pass, read)) = self.begin_catch_up(priority) else {
                let is_avoiding = !self.taken.lock().is_empty();
                let _ = timeout(if is_avoiding { AVOID_TIME } else { Duration::MAX }, changed).await;
                continue;
            };
            let is_read = self.on_response(&pass, self.request(&read).await, now_ms()).await;
            let mut taken = self.taken.lock();
            taken.retain(|(from, _)| *from != pass.from);
            if !is_read {
                taken.push((pass.from, Some(Instant::now() + AVOID_TIME)));
            }
        }
    }

    fn begin_catch_up(&self, priority: Priority) -> Option<(Pass, Read)> {
        let (mut taken, now) = (self.taken.lock(), Instant::now());
        taken.retain(|(_, until)| until.is_none_or(|until| now < until));
        let is_taken = |from| taken.iter().any(|(taken, _)| *taken == from);
        let (pass, read) = self.mqtt.hub.lock().begin_catch_up(self.group, priority, is_taken)?;
        taken.push((pass.from, None));
        Some((pass, read))
    }

    async fn request(&self, read: &Read) -> Result<ReadResult> {
        let cluster = &self.mqtt.gateway.cluster;
        // A broker group that was removed is not asked, because every failure makes the gateway poll the name servers.
        while cluster.master(&self.broker).is_none() {
            sleep(LONG_POLL).await;
        }
        let (result, _) = read_log(&self.mqtt, &self.broker, read, LONG_POLL + 2 * CALL_TIMEOUT).await?;
        Ok(result)
    }

    /// Returns false after a failure. `complete_ms` is when the log last had everything up to the read's offset.
    async fn on_response(&self, pass: &Pass, response: Result<ReadResult>, complete_ms: i64) -> bool {
        let hub = &self.mqtt.hub;
        if response.is_ok() && hub.lock().is_void(pass) {
            return true;
        }

        let result = match (response, pass.from) {
            (Ok(ReadResult::Records { from, next, records }), _) => {
                self.deliver(pass, from, next, &records).await
            }
            (Ok(ReadResult::Truncated), ReadFrom::Offset { offset }) => {
                hub.lock().on_truncated(pass, offset, complete_ms - CLOCK_SKEW_MS);
                Err(ResponseError::internal(format_args!("the log now ends before offset {offset}")))
            }
            (Ok(_), _) => {
                hub.lock().on_response(pass, false);
                Ok(())
            }
            (Err(error), _) => Err(error),
        };
        let Err(error) = result else { return true };
        if error.code != Code::ProxyTimeout {
            self.report("unreadable", &error.message);
        }
        // A broker that rejects the request, such as Apache's, will not serve the next request either.
        sleep(if error.code == Code::ProxyTimeout { ERROR_PAUSE } else { AVOID_TIME }).await;
        false
    }

    async fn deliver(&self, pass: &Pass, first: u64, next: u64, mut records: &[u8]) -> Result<()> {
        let mqtt = &self.mqtt;
        let mut from = {
            let mut hub = mqtt.hub.lock();
            hub.on_response(pass, true);
            hub.resolve(pass, first)
        };
        if from < first {
            self.report("deleted", &format!("a session continues at offset {first}, because retention has deleted the log from offset {from}"));
        }
        if !pass.is_live && next == from {
            // A new master has not confirmed this part of its log yet.
            sleep(SHORT_PAUSE).await;
        }
        loop {
            (from, records) = self.deliver_some(pass, from, next, records)?;
            if records.is_empty() {
                return Ok(());
            }
            yield_now().await;
            while mqtt.is_full() {
                sleep(SHORT_PAUSE).await;
            }
        }
    }

    /// Delivers records under one lock. Returns the offset that this has reached, and the remaining records.
    fn deliver_some<'r>(
        &self,
        pass: &Pass,
        from: u64,
        next: u64,
        mut records: &'r [u8],
    ) -> Result<(u64, &'r [u8])> {
        let (mqtt, mut deliveries) = (&self.mqtt, 0);
        let mut hub = mqtt.hub.lock();
        let reached = loop {
            if records.is_empty() {
                break next;
            }
            let record = record_at(records, 0)?;
            if deliveries >= DELIVERIES_PER_LOCK || mqtt.is_full() {
                break record.physical_offset as u64;
            }
            let (bytes, rest) = records.split_at(record.total_size);
            deliveries += hub.deliver((pass, from), &record, mqtt.backlog_limit(), |envelope, count| {
                Message::read(mqtt, &self.broker, (&record, bytes), (envelope.name, false), count)
            });
            records = rest;
        };
        hub.advance(pass, from, reached);
        Ok((reached, records))
    }

    fn report(&self, reason: &'static str, problem: &str) {
        let details = format_args!("a read for MQTT subscribers at {}: {problem}", self.broker);
        self.mqtt.gateway.counters(Protocol::Mqtt).record_rejection(reason, details);
    }
}
