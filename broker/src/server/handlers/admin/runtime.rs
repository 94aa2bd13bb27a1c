//! Handles GET_BROKER_RUNTIME_INFO (28). `mqadmin` and rocketmq-exporter require every key listed under "Bodies of
//! clients and tools" in docs/internals/protocol.md, so keys for Java components that Gantry lacks report them as idle.

use std::sync::atomic::Ordering;
use std::time::Instant;

use protocol::bodies::disk_usage::Released;
use protocol::bodies::kv_table::KvTable;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::names::SCHEDULE_TOPIC;
use protocol::reasons::Warning;

use crate::base::clock::now_ms;
use crate::server::broker::Broker;
use crate::server::metrics;

/// Java's labels of the store latency buckets, each with its lower bound in seconds.
const LATENCY_BUCKETS: [(&str, f64); 13] = [
    ("[<=0ms]", 0.0),
    ("[0~10ms]", 0.001),
    ("[10~50ms]", 0.01),
    ("[50~100ms]", 0.05),
    ("[100~200ms]", 0.1),
    ("[200~500ms]", 0.2),
    ("[500ms~1s]", 0.5),
    ("[1~2s]", 1.0),
    ("[2~3s]", 2.0),
    ("[3~4s]", 3.0),
    ("[4~5s]", 4.0),
    ("[5~10s]", 5.0),
    ("[10s~]", 10.0),
];

/// Fixed values for what Gantry lacks: thread pool queues, the dispatch and transient store buffers, the page cache
/// lock, and read timing.
const IDLE: &[(&str, &str)] = &[
    ("sendThreadPoolQueueSize", "0"),
    ("sendThreadPoolQueueHeadWaitTimeMills", "0"),
    ("pullThreadPoolQueueSize", "0"),
    ("pullThreadPoolQueueHeadWaitTimeMills", "0"),
    ("queryThreadPoolQueueSize", "0"),
    ("queryThreadPoolQueueCapacity", "0"),
    ("queryThreadPoolQueueHeadWaitTimeMills", "0"),
    ("litePullThreadPoolQueueSize", "0"),
    ("litePullThreadPoolQueueCapacity", "0"),
    ("litePullThreadPoolQueueHeadWaitTimeMills", "0"),
    ("ackThreadPoolQueueSize", "0"),
    ("ackThreadPoolQueueCapacity", "0"),
    ("ackThreadPoolQueueHeadWaitTimeMills", "0"),
    ("EndTransactionQueueSize", "0"),
    ("EndTransactionThreadPoolQueueCapacity", "0"),
    ("remainHowManyDataToCommit", "0 B"),
    ("dispatchMaxBuffer", "0"),
    // Index entries are written during the append, so there is no dispatch lag.
    ("dispatchBehindBytes", "0"),
    ("pageCacheLockTimeMills", "0"),
    ("getMessageEntireTimeMax", "0"),
    // Java's value when the transient store pool is disabled.
    ("remainTransientStoreBufferNumbs", "2147483647"),
];

/// Records how much of the log a slave wants to delete, so that dead letters are copied out of that part.
pub fn note_wanted_end(broker: &Broker, frame: &FrameView<'_>) {
    if let Some(end) = frame.header.ext.get(Released::WANTED_FIELD).and_then(|text| text.parse().ok()) {
        broker.holds.on_slave_wants(end);
    }
}

/// Returns the runtime statistics that tools display. May block on disk I/O.
pub fn info(broker: &Broker) -> KvTable {
    let mut table = KvTable::default();
    let mut put = |key: &str, value: String| _ = table.table.insert(key.to_owned(), value);

    IDLE.iter().for_each(|(key, value)| put(key, (*value).to_owned()));
    put_member(broker, &mut put);
    put_traffic(broker, &mut put);
    put_scheduled(broker, &mut put);
    put_storage(broker, &mut put);

    // Gantry-specific keys: why sends are rejected, and warnings for administrators.
    put("diskFull", broker.store.is_full().to_string());
    put("diskNearlyFull", (broker.store.used_percent() >= broker.live.load().disk_force).to_string());
    put("brokerPermission", broker.permission().to_string());
    for (key, value) in Warning::to_stats(&metrics::warnings::all(broker)) {
        put(key, value);
    }

    if let Some(found) = broker.holds.findings(&broker.store) {
        let ends = [found.released.consumed_end, found.released.expirable_end];
        Released::KEYS.into_iter().zip(ends).for_each(|(key, end)| put(key, end.to_string()));
    }
    table
}

fn put_member(broker: &Broker, put: &mut impl FnMut(&str, String)) {
    put("brokerVersionDesc", "V5_3_3".to_owned());
    put("brokerVersion", protocol::header::VERSION.to_string());
    put("brokerActive", (!broker.is_stopping()).to_string());
    put("bootTimestamp", broker.boot_ms.to_string());
    put("startAcceptSendRequestTimeStamp", broker.boot_ms.to_string());
    put("runtime", runtime_text(now_ms() - broker.boot_ms));
    if let Some((_namespace, pod)) = broker.config.pod_name.as_ref().and_then(|name| name.split_once('/')) {
        put("podName", pod.to_owned());
    }
    if let Some(failover) = &broker.failover {
        let group = failover.assignment().map(|assignment| assignment.group.clone()).unwrap_or_default();
        put("memberId", failover.member.to_string());
        put("masterEpoch", group.epoch.to_string());
        put("syncStateSet", group.set.iter().map(ToString::to_string).collect::<Vec<_>>().join(","));
        if let Some(assignment) = failover.assignment() {
            put("replicasPerGroup", assignment.policy.replicas.to_string());
        }
        put("controllersAnswer", failover.reaches_controllers().to_string());
        put("controllerAddr", broker.live.load().controllers.join(";"));
    }
}

fn put_traffic(broker: &Broker, put: &mut impl FnMut(&str, String)) {
    let [put_rate, got, found, missed] = broker.rates.per_second(Instant::now()).map(format_rates);
    put("putTps", put_rate);
    put("getTransferredTps", got.clone());
    // Older readers look for it under a misspelt name.
    put("getTransferedTps", got);
    put("getTotalTps", format_rates(broker.rates.pulls_per_second(Instant::now())));
    put("getFoundTps", found);
    put("getMissTps", missed);

    let [total_put, total_got] = [&broker.rates.put, &broker.rates.got].map(|n| n.load(Ordering::Relaxed));
    let [today, yesterday] = broker.rates.day_start_totals();
    for (when, [put_then, got_then]) in
        [("TodayNow", [total_put, total_got]), ("TodayMorning", today), ("YesterdayMorning", yesterday)]
    {
        put(&format!("msgPutTotal{when}"), put_then.to_string());
        put(&format!("msgGetTotal{when}"), got_then.to_string());
    }

    let bytes = broker.store.written().saturating_sub(broker.store.opened().end);
    put("putMessageTimesTotal", total_put.to_string());
    put("putMessageSizeTotal", bytes.to_string());
    put("putMessageAverageSize", format!("{:.1}", bytes as f64 / total_put.max(1) as f64));

    let times = broker.requests.latencies(&[RequestCode::SEND_MESSAGE_V2.0, RequestCode::SEND_MESSAGE.0]);
    put("putMessageDistributeTime", distribution(&times));
    put("putMessageEntireTimeMax", longest_ms(&times).to_string());
    put("putLatency99", format!("{:.2}", quantile_ms(&times, 0.99)));
    put("putLatency999", format!("{:.2}", quantile_ms(&times, 0.999)));
    put("sendThreadPoolQueueCapacity", broker.config.max_pending_sends.to_string());
    put("pullThreadPoolQueueCapacity", broker.config.max_suspended_pulls.to_string());
}

fn put_scheduled(broker: &Broker, put: &mut impl FnMut(&str, String)) {
    for (level, waiting) in broker.delays.backlog(broker) {
        let end = broker.store.queue(SCHEDULE_TOPIC, level - 1).map_or(0, |queue| queue.bounds().1);
        put(&format!("scheduleMessageOffset_{level}"), format!("{},{end}", end.saturating_sub(waiting)));
    }

    let timers = broker.timers.status(broker).unwrap_or_default();
    put("timerReadBehind", timers.done_before_ms.map_or(0, |ms| (now_ms() - ms).max(0) / 1_000).to_string());
    put("timerOffsetBehind", timers.uncounted.to_string());
    put("timerCongestNum", timers.pending.to_string());
    put("timerEnqueueTps", format!("{:.1}", timers.enqueue_rate));
    put("timerDequeueTps", format!("{:.1}", timers.dequeue_rate));
}

fn put_storage(broker: &Broker, put: &mut impl FnMut(&str, String)) {
    let store = &broker.store;
    put("commitLogMinOffset", store.begin().to_string());
    put("commitLogMaxOffset", store.written().to_string());
    put("earliestMessageTimeStamp", broker.store.first_store_time().unwrap_or(-1).to_string());
    put("remainHowManyDataToFlush", format_bytes(store.written().saturating_sub(store.flushed_offset())));

    let used = store.used_percent() as f64 / 100.0;
    put("commitLogDiskRatio", used.to_string());
    put("consumeQueueDiskRatio", used.to_string());
    let (total, free) = store.space().map_or((0, 0), |space| (space.total, space.free));
    put("commitLogDirCapacity", format!("Total : {}, Free : {}.", format_bytes(total), format_bytes(free)));
}

/// Formats the rates over 10 s, 1 min and 10 min.
fn format_rates(rates: [f64; 3]) -> String {
    format!("{:.1} {:.1} {:.1}", rates[0], rates[1], rates[2])
}

/// Formats latency buckets (upper bound in seconds, count) under Java's labels. Counts are capped because readers parse
/// them as 32-bit integers.
fn distribution(times: &[(f64, u64)]) -> String {
    let mut counts = [0u64; LATENCY_BUCKETS.len()];
    let mut from = 0.0;
    for (to, count) in times {
        let at = LATENCY_BUCKETS.iter().rposition(|(_, begin)| from >= *begin).unwrap_or(0);
        counts[at] += count;
        from = *to;
    }

    let parts = std::iter::zip(LATENCY_BUCKETS, counts);
    parts
        .map(|((name, _), count)| format!("{name}:{}", count.min(i32::MAX as u64)))
        .collect::<Vec<_>>()
        .join(" ")
}

fn longest_ms(times: &[(f64, u64)]) -> u64 {
    times.iter().rposition(|(_, count)| *count > 0).map_or(0, |at| bound_ms(times, at).ceil() as u64)
}

/// Returns the latency within which the given fraction of requests completed.
fn quantile_ms(times: &[(f64, u64)], fraction: f64) -> f64 {
    let mut left = fraction * times.iter().map(|(_, count)| *count as f64).sum::<f64>();
    let reached = times.iter().position(|(_, count)| {
        left -= *count as f64;
        *count > 0 && left <= 0.0
    });
    reached.map_or(0.0, |at| bound_ms(times, at))
}

/// Returns the upper bound of a bucket, or its lower one where it has none.
fn bound_ms(times: &[(f64, u64)], at: usize) -> f64 {
    times[..=at].iter().rev().find(|(to, _)| to.is_finite()).map_or(0.0, |(to, _)| to * 1000.0)
}

/// Formats a byte count as Java does: `512 B`, `1.5 GiB`.
fn format_bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    match bytes.max(1).ilog(1024) {
        0 => format!("{bytes} B"),
        power => format!("{:.1} {}", bytes as f64 / 1024u64.pow(power) as f64, UNITS[power as usize]),
    }
}

fn runtime_text(ms: i64) -> String {
    let s = ms.max(0) / 1000;
    format!("[ {} days, {} hours, {} minutes, {} seconds ]", s / 86_400, s / 3600 % 24, s / 60 % 60, s % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_use_java_format() {
        assert_eq!(runtime_text(90_061_000), "[ 1 days, 1 hours, 1 minutes, 1 seconds ]");
        assert_eq!([0, 1023, 1536, 3 << 30].map(format_bytes), ["0 B", "1023 B", "1.5 KiB", "3.0 GiB"]);
        let slow = [(0.1, 0), (0.25, 3), (1.0, 0), (f64::INFINITY, u64::MAX >> 1)];
        let times = [&[(0.0005, 5), (0.001, 1), (0.005, 2)][..], &slow].concat();
        let text = distribution(&times);
        assert!(text.starts_with("[<=0ms]:6 [0~10ms]:2 [10~50ms]:0 [50~100ms]:0 [100~200ms]:3 "), "{text}");
        assert!(text.contains("[1~2s]:2147483647"), "{text}");
        assert_eq!((longest_ms(&times), longest_ms(&times[..5]), longest_ms(&[])), (1000, 250, 0));
        assert_eq!([0.5, 0.99].map(|fraction| quantile_ms(&times[..5], fraction)), [1.0, 250.0]);
    }
}
