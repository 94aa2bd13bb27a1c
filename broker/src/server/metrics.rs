//! Prometheus metrics of the broker. All names begin with `gantry_broker_`, except those of the module `apache`.
//!
//! | Name | Meaning |
//! |---|---|
//! | `requests_total` {request, result}, `response_bytes_total`, `request_duration_seconds` | completed requests |
//! | `log_begin_bytes`, `log_end_bytes`, `log_flushed_bytes` | physical offsets of the commit log |
//! | `unflushed_bytes`, `tail_cache_bytes` | limited by `maxUnflushedBytes` and `tailCacheBytes` |
//! | `worker_threads`, `tail_lock_*_seconds_total`, `disk_waits_total` | workers, the serial part of appends, cold reads |
//! | `disk_used_percent`, `writes_refused` | disk use and whether it stops writes |
//! | `damaged_bytes`, `repaired_bytes_total`, `scrubbed_bytes_total`, `set_aside_bytes_total` | damage of the log, and its repair |
//! | `attention` {reason} | 1 for each active warning |
//! | `delayed_messages`, `delayed_made_total`, `delayed_dropped_total` | scheduled messages |
//! | `delay_level_messages` {level, delay}, `delayed_late_seconds` | a master: backlog per level, delivery lateness |
//! | `timer_messages`, `timer_bytes`, `timer_limit_bytes`, `timers_recalled_total`, `timers_carried_total` | a master: timers |
//! | `open_transactions`, `transactions_*_total`, `oldest_transaction_seconds` | half messages and their resolutions |
//! | `retried_messages`, `dead_letters` {group} | total messages in a group's retry and dead-letter topics |
//! | `consumed_messages_total`, `failed_messages_total` {group} | a master: consumption results per group |
//! | `consumer_lag_messages`, `consumer_lag_seconds` {broker, group, topic}, `consumer_lag_*` | a master: consumer lag |
//! | `deleted_unread_messages`, `deleted_unread_timestamp_seconds` {broker, group, topic} | a master: messages that retention deleted unread |
//! | `log_held` {group, topic} | a master: who holds messages beyond their retention time |
//! | `skipped_messages` {broker, group, topic} | a master: unread messages that an administrator skipped |
//! | `pop_inflight_messages` {group}, `pop_revived_total`, `pop_dropped_total`, `parked_pops` | a master: POP |
//! | `lite_topics`, `lite_subscriptions`, `lite_topics_ended_total`, `lite_lag_messages` {group} | a master: lite topics |
//! | `filter_expressions`, `filter_expressions_refused_total` | SQL92 expressions of consumers |
//! | `topics`, `producers`, `consumers`, `parked_pulls` | tables |
//! | `followers`, `log_replicated_bytes`, `sends_waiting_for_slaves` | a master: slaves and replication progress |
//! | `follower_acked_bytes`, `follower_lag_bytes`, `follower_lag_seconds`, `follower_in_sync` {follower} | a master: per slave |
//! | `slave_connected`, `slave_lag_bytes`, `slave_lag_seconds` | a slave: lag at the last contact with its master |
//! | `slave_joins_total`, `slave_joins_refused_total`, `slave_start_overs_total` | a slave: results of its attempts to replicate |
//! | `epoch`, `sync_set_members`, `log_confirmed_bytes`, `controllers_reached` | controller mode |
//! | `log_cut_bytes_total`, `forwarded_requests_total` | controller mode: truncation and forwarding |
//! | `archive_*` | with an archive: see [`crate::cluster::archive`] |
//! | `connections`, `buffered_bytes`, `connections_*_total`, `network_*_bytes_total` | the remoting port |

mod apache;
mod consumer_lag;
mod dead_letters;
mod losses;
mod sampler;
pub mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use daemon::metrics::{Metrics, RequestMetrics};
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::names;
use protocol::reasons::Warning;
use remoting::Stats;
use replication::{Master, ProgressSnapshot, SlaveStatus};
use store::RoleGeneration;

use self::consumer_lag::ConsumerLag;
use self::sampler::Sampler;
use crate::base::clock::now_ms;
use crate::catalog::stats::ConsumeCounts;
use crate::log::role::Role;
use crate::log::role::failover::Failover;
use crate::log::role::link::{SlaveLink, lag_time};
use crate::messaging::{lite, mqtt, pop, timer};
use crate::server::broker::Broker;

/// Maximum number of consumer groups with their own series. Groups with the most dead letters, then the most retries,
/// are preferred.
const MAX_GROUPS: usize = 1_000;
/// How long a scrape waits for the values that need disk I/O before it uses the previous ones.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Creates the per-request metrics.
pub fn requests() -> RequestMetrics {
    let named = RequestCode::ALL.iter().map(|code| (code.0, code.name()));
    RequestMetrics::new("gantry_broker", named, |code| ResponseCode(code).name())
}

/// Registers all broker metrics.
pub fn register(metrics: &Metrics, broker: &Arc<Broker>, stats: &Arc<Stats>) {
    broker.access.register(metrics);
    crate::cluster::archive::metrics::register(metrics, &broker.archive_context);

    let export = Exporter::new(metrics, broker);
    let help = "Users whose password cannot be decrypted with any secret of the inner user.";
    export.gauge("gantry_users_locked", help, |b| b.users.locked() as f64);
    metrics.collector(broker.requests.clone());

    register_load(metrics, broker);
    register_log(metrics, broker);
    export.gauge("gantry_broker_topics", "Topics.", |b| b.topics.len() as f64);
    export.gauge("gantry_broker_producers", "Producers connected.", |b| b.clients.count().0 as f64);
    export.gauge("gantry_broker_consumers", "Consumers connected.", |b| b.clients.count().1 as f64);
    export.gauge("gantry_broker_parked_pulls", "Pulls waiting for messages.", |b| {
        b.suspended_pulls.suspended() as f64
    });
    export.gauge("gantry_broker_filter_expressions", "Subscriptions by an SQL92 expression.", |b| {
        b.clients.subscriptions_of_type("SQL92") as f64
    });

    register_integrity(metrics, broker);
    register_scheduling(metrics, broker);
    register_groups(metrics, broker);

    let in_role = |is_role: fn(Role<'_>) -> bool| {
        let broker = broker.clone();
        metrics.exported_while(move || is_role(broker.role.current()))
    };

    let as_master = in_role(|role| matches!(role, Role::Master(_)));
    register_master(&as_master, broker, broker.role.master());
    register_deliveries(&as_master, broker);
    register_pop(&as_master, broker);
    register_timers(&as_master, broker);
    lite::metrics::register(&as_master, &broker.lite_context);
    mqtt::metrics::register(&as_master, &broker.mqtt_context);

    let as_slave = in_role(|role| matches!(role, Role::Slave(_)));
    register_slave(&as_slave, broker, broker.role.link());

    if let Some(failover) = &broker.failover {
        export.gauge("gantry_broker_epoch", "Current epoch of this master or slave.", |b| {
            b.role.grant().epoch as f64
        });
        export.gauge(
            "gantry_broker_log_confirmed_bytes",
            "Physical offset up to which consumers may read.",
            |b| b.store.confirmed() as f64,
        );
        register_failover(metrics, failover);
    }

    register_network(metrics, stats);
    register_sampled(metrics, broker);
}

/// Registers the metrics that show whether more CPUs or a faster disk would help.
fn register_load(metrics: &Metrics, broker: &Broker) {
    let workers = tokio::runtime::Handle::try_current().map_or(0, |runtime| runtime.metrics().num_workers());
    metrics.gauge("gantry_broker_worker_threads", "Threads that serve connections.", move || workers as f64);

    let export = Exporter::new(metrics, &broker.store);
    let help = "Estimated time that appends waited for the lock on the log's end.";
    export.seconds("gantry_broker_tail_lock_wait_seconds", help, |store| store.tail_lock_times().waited);
    let help = "Estimated time that appends held the lock on the log's end.";
    export.seconds("gantry_broker_tail_lock_held_seconds", help, |store| store.tail_lock_times().held);
    let help = "Estimated time that appends spent writing under the lock on the log's end.";
    export.seconds("gantry_broker_tail_lock_write_seconds", help, |store| store.tail_lock_times().writing);

    let help = "Waits of reads for the disk. Reads that overlap count as one.";
    export.counter("gantry_broker_disk_waits", help, |store| store.disk_waits());
}

fn register_log(metrics: &Metrics, broker: &Arc<Broker>) {
    let export = Exporter::new(metrics, broker);
    export.gauge("gantry_broker_log_begin_bytes", "Physical offset of the log's first byte.", |b| {
        b.store.begin() as f64
    });
    export.gauge("gantry_broker_log_end_bytes", "Physical offset after the log's last byte.", |b| {
        b.store.written() as f64
    });
    export.gauge("gantry_broker_log_flushed_bytes", "Physical offset up to which the log is durable.", |b| {
        b.store.flushed_offset() as f64
    });
    export.gauge("gantry_broker_unflushed_bytes", "Bytes written and not yet durable.", |b| {
        b.store.written().saturating_sub(b.store.flushed_offset()) as f64
    });
    export.gauge("gantry_broker_tail_cache_bytes", "Bytes of the log's end in memory.", |b| {
        b.store.cached_bytes() as f64
    });
    export.gauge("gantry_broker_disk_used_percent", "How full the disk of the store is.", |b| {
        b.store.used_percent() as f64
    });
    export.gauge("gantry_broker_writes_refused", "1 while the disk is too full for sends.", |b| {
        b.store.is_full() as u8 as f64
    });
}

/// The values that may need disk I/O.
#[derive(Default)]
struct Sample {
    generation: RoleGeneration,
    /// Only of a master.
    lag: Option<ConsumerLag>,
    storage: apache::Storage,
}

impl Sample {
    fn take(broker: &Broker, previous: &Sample) -> Sample {
        let generation = broker.store.role_generation();
        let is_apache = broker.live.load().apache_metrics;
        Sample {
            generation,
            lag: broker.role.is_master().then(|| ConsumerLag::measure(broker, previous.lag(broker))),
            storage: if is_apache {
                apache::Storage::measure(broker, &previous.storage)
            } else {
                apache::Storage::default()
            },
        }
    }

    /// Returns the lag unless the role has changed since, which can truncate the log and drops the POP state.
    fn lag(&self, broker: &Broker) -> Option<&ConsumerLag> {
        self.lag.as_ref().filter(|_| broker.is_master_in(self.generation))
    }
}

/// Registers the consumer lag and Apache's metrics, which share one measurement per scrape.
fn register_sampled(metrics: &Metrics, broker: &Arc<Broker>) {
    let broker = broker.clone();
    let sampler = Mutex::new(Sampler::<Sample>::default());
    metrics.families(move |out| {
        let mut sampler = sampler.lock();
        let measured = broker.clone();
        let sample = sampler.sample(SAMPLE_TIMEOUT, move |previous| Sample::take(&measured, previous));

        out.set_common_labels(&[("broker", &broker.config.name)]);
        if broker.role.is_master() {
            let help = "0 if the lag is current; otherwise for how long its measurement has been running.";
            out.gauge("gantry_broker_consumer_lag_stale_seconds", help, sampler.running_for().as_secs_f64());
        }
        if let Some(lag) = sample.lag(&broker) {
            lag.write(out);
        }
        if broker.live.load().apache_metrics {
            apache::write(out, &broker, sample.lag(&broker), &sample.storage);
        }
    });
}

fn register_integrity(metrics: &Metrics, broker: &Arc<Broker>) {
    let export = Exporter::new(metrics, &broker.store);
    export.gauge("gantry_broker_damaged_bytes", "Bytes of the log that wait for a repair.", |store| {
        store.damaged().iter().map(|range| range.end - range.start).sum::<u64>() as f64
    });
    export.counter(
        "gantry_broker_repaired_bytes",
        "Bytes of the log restored from other replicas.",
        |store| store.repaired_bytes(),
    );
    export.counter("gantry_broker_scrubbed_bytes", "Bytes verified in the background.", |store| {
        store.scrubbed_bytes()
    });
    export.counter("gantry_broker_set_aside_bytes", "Bytes copied before the log was truncated.", |store| {
        store.set_aside_bytes()
    });

    let broker = broker.clone();
    metrics.gauges(
        "gantry_broker_attention",
        "1 for each warning that needs an administrator.",
        move |emit| {
            let found = self::warnings::all(&broker);
            let reasons: BTreeSet<_> = found.iter().map(Warning::reason).collect();
            reasons.into_iter().for_each(|reason| emit(&[("reason", reason)], 1.0));
        },
    );
}

fn register_failover(metrics: &Metrics, failover: &Arc<Failover>) {
    let export = Exporter::new(metrics, failover);
    export.gauge(
        "gantry_broker_sync_set_members",
        "Members of the sync state set, as last reported by the controllers.",
        |f| f.assignment().map_or(0, |assignment| assignment.group.set.len()) as f64,
    );
    export.gauge("gantry_broker_controllers_reached", "1 while the controllers' leader responds.", |f| {
        f.reaches_controllers().into()
    });
    export.counter(
        "gantry_broker_log_cut_bytes",
        "Bytes truncated from the log because a new master lacked them.",
        |f| f.truncated_bytes.load(Relaxed),
    );
    export.counter("gantry_broker_forwarded_requests", "Requests forwarded to the master.", |f| {
        f.forwarded.load(Relaxed)
    });
}

fn register_master(metrics: &Metrics, broker: &Arc<Broker>, master: &Arc<Master>) {
    let export = Exporter::new(metrics, broker);
    export.gauge("gantry_broker_followers", "Slaves connected.", |b| b.role.master().slaves().len() as f64);
    export.gauge(
        "gantry_broker_log_replicated_bytes",
        "Physical offset up to which enough members have the log to acknowledge a send.",
        |broker| match broker.live.load().required_acks() {
            0 | 1 => broker.store.written() as f64,
            _ => *broker.role.master().replicated().borrow() as f64,
        },
    );
    export.gauge(
        "gantry_broker_sends_waiting_for_slaves",
        "Sends stored and not yet acknowledged, because slaves must have them.",
        |broker| broker.waiting_for_slaves.load(Relaxed) as f64,
    );

    let each = |name: &'static str, help: &'static str, read: fn(&SlaveStatus) -> f64| {
        let master = master.clone();
        metrics.gauges(name, help, move |emit| {
            for slave in master.slaves() {
                emit(&[("follower", &slave.addr.to_string())], read(&slave));
            }
        });
    };
    each("gantry_broker_follower_acked_bytes", "Physical offset up to which the slave has the log.", |f| {
        f.acked as f64
    });
    each("gantry_broker_follower_lag_bytes", "Bytes of the log that the slave does not have.", |f| {
        f.lag_bytes as f64
    });
    each("gantry_broker_follower_lag_seconds", "Time since the slave was last caught up.", |f| {
        f.lag_time.as_secs_f64()
    });
    each(
        "gantry_broker_follower_in_sync",
        "1 when the slave was caught up within haMaxTimeSlaveNotCatchup.",
        |f| f.in_sync as u8 as f64,
    );
}

/// Registers the metrics of scheduled messages, transactions and rejected filters.
fn register_scheduling(metrics: &Metrics, broker: &Arc<Broker>) {
    let export = Exporter::new(metrics, broker);
    export.gauge("gantry_broker_delayed_messages", "Delayed messages that are not delivered yet.", |b| {
        b.delays.backlog(b).iter().map(|(_, messages)| messages).sum::<u64>() as f64
    });
    export.gauge("gantry_broker_open_transactions", "Half messages not committed or rolled back yet.", |b| {
        b.transactions.open() as f64
    });

    export.counter("gantry_broker_transactions_committed", "Half messages committed.", |b| {
        b.transactions.committed.load(Relaxed)
    });
    export.counter("gantry_broker_transactions_rolled_back", "Half messages rolled back.", |b| {
        b.transactions.rolled_back.load(Relaxed)
    });
    export.counter(
        "gantry_broker_transactions_given_up",
        "Half messages discarded because no producer resolved them.",
        |b| b.transactions.discarded.load(Relaxed),
    );

    export.counter("gantry_broker_delayed_made", "Scheduled messages delivered.", |b| {
        b.delays.counters.delivered.load(Relaxed)
    });
    export.counter(
        "gantry_broker_delayed_dropped",
        "Scheduled messages dropped because their topic was deleted.",
        |b| b.delays.counters.dropped.load(Relaxed),
    );
    export.counter(
        "gantry_broker_filter_expressions_refused",
        "Requests rejected because their filter expression cannot be used.",
        |b| b.expressions.rejected.load(Relaxed),
    );
}

fn register_timers(metrics: &Metrics, broker: &Arc<Broker>) {
    let gauge = |name: &'static str, help: &'static str, read: fn(timer::Status) -> u64| {
        let broker = broker.clone();
        metrics.gauge(name, help, move || broker.timers.status(&broker).map_or(0, read) as f64);
    };
    gauge("gantry_broker_timer_messages", "Timer messages that are not due yet.", |s| s.pending);
    gauge("gantry_broker_timer_bytes", "Bytes of pending timer messages and recalls.", |s| s.pending_bytes);
    gauge(
        "gantry_broker_timer_limit_bytes",
        "Pending bytes at which timer messages are rejected; 0 before the first timer message.",
        |s| s.max_pending_bytes.unwrap_or(0),
    );

    let export = Exporter::new(metrics, &broker.timers.counters);
    export.counter(
        "gantry_broker_timers_recalled",
        "Timer messages not delivered because of a recall.",
        |t| t.recalled.load(Relaxed),
    );
    export.counter(
        "gantry_broker_timers_carried",
        "Timer records copied so that old segments can be deleted.",
        |t| t.carried.load(Relaxed),
    );
}

/// Total messages ever stored in the retry and dead-letter topics of a group.
#[derive(Default)]
struct RetryCounts {
    retried: u64,
    dead: u64,
}

/// Derives the counts from queue offsets, so they add no work to the hot path. A group has a series from its first pull
/// on, so that its first dead letter shows as an increase.
fn groups(broker: &Broker) -> Vec<(String, RetryCounts)> {
    let mut groups: BTreeMap<String, RetryCounts> = BTreeMap::new();
    for (topic, last) in broker.store.topics() {
        let retry = topic.strip_prefix(names::RETRY_PREFIX);
        let Some(group) = retry.or(topic.strip_prefix(names::DLQ_PREFIX)) else { continue };
        let queues = (0..=last).filter_map(|id| broker.store.queue(&topic, id));
        let messages: u64 = queues.map(|queue| queue.next()).sum();

        let pop_owner =
            pop::revive::owners(broker, &topic).next().filter(|_| broker.groups.get(group).is_none());
        let group = pop_owner.map_or(group, |(group, _)| group);
        let counts = groups.entry(group.to_owned()).or_default();
        match retry {
            Some(_) => counts.retried += messages,
            None => counts.dead = messages,
        }
    }

    let mut groups: Vec<(String, RetryCounts)> = groups.into_iter().collect();
    if groups.len() > MAX_GROUPS {
        groups.sort_by_key(|(_, counts)| std::cmp::Reverse((counts.dead, counts.retried)));
        groups.truncate(MAX_GROUPS);
    }
    groups
}

fn register_groups(metrics: &Metrics, broker: &Arc<Broker>) {
    let each = |name: &'static str, help: &'static str, read: fn(&RetryCounts) -> u64| {
        let broker = broker.clone();
        metrics.gauges(name, help, move |emit| {
            for (group, counts) in groups(&broker) {
                emit(&[("group", &group)], read(&counts) as f64);
            }
        });
    };

    each("gantry_broker_retried_messages", "Total messages stored in a group's retry topics.", |counts| {
        counts.retried
    });
    each("gantry_broker_dead_letters", "Total dead letters of a group.", |counts| counts.dead);
}

/// Registers the delivery metrics that only a master has.
fn register_deliveries(metrics: &Metrics, broker: &Arc<Broker>) {
    let export = Exporter::new(metrics, broker);
    export.gauge(
        "gantry_broker_oldest_transaction_seconds",
        "Age of the oldest unresolved half message.",
        |b| b.transactions.oldest_open_age(now_ms()).as_secs_f64(),
    );
    export.gauge(
        "gantry_broker_delayed_late_seconds",
        "Maximum delivery lateness of scheduled messages in the last one to two minutes.",
        |b| b.delays.counters.lateness.max_ms(now_ms()) as f64 / 1e3,
    );

    let b = broker.clone();
    metrics.gauges(
        "gantry_broker_log_held",
        "1 for a consumer group that holds messages beyond their retention time.",
        move |emit| {
            for holder in &b.holds.findings(&b.store).unwrap_or_default().overdue {
                let (group, topic) = holder.labels();
                emit(&[("group", group), ("topic", topic)], 1.0);
            }
        },
    );

    let b = broker.clone();
    metrics.gauges(
        "gantry_broker_delay_level_messages",
        "Pending messages per delay level, including retries.",
        move |emit| {
            let delays = b.config.delay_levels.to_string();
            let delays: Vec<&str> = delays.split(' ').collect();
            for (level, messages) in b.delays.backlog(&b) {
                // A level that was removed from the configuration uses the delay of the last level.
                let delay = delays[(level as usize).min(delays.len()) - 1];
                emit(&[("level", &level.to_string()), ("delay", delay)], messages as f64);
            }
        },
    );

    let each = |name: &'static str, help: &'static str, read: fn(&ConsumeCounts) -> u64| {
        let broker = broker.clone();
        metrics.counters(name, help, move |emit| {
            for (group, _) in groups(&broker) {
                emit(&[("group", &group)], read(&broker.stats.consume_counts(&group)) as f64);
            }
        });
    };
    each(
        "gantry_broker_consumed_messages",
        "Messages consumed by a group, counting every attempt. Updated every 10 s.",
        |counts| counts.consumed,
    );
    each(
        "gantry_broker_failed_messages",
        "Messages that consumers of a group failed to process, counting every attempt.",
        |counts| counts.failed,
    );
}

fn register_pop(metrics: &Metrics, broker: &Arc<Broker>) {
    let export = Exporter::new(metrics, broker);
    export
        .gauge("gantry_broker_parked_pops", "Pops waiting for messages.", |b| b.pop.polling.waiting() as f64);
    export.counter("gantry_broker_pop_revived", "Popped messages that were not acknowledged in time.", |b| {
        b.pop.counters.revived.load(Relaxed)
    });
    export.counter(
        "gantry_broker_pop_dropped",
        "Popped messages that retention removed before they were acknowledged.",
        |b| b.pop.counters.dropped.load(Relaxed),
    );

    let broker = broker.clone();
    metrics.gauges(
        "gantry_broker_pop_inflight_messages",
        "Messages popped and not acknowledged.",
        move |emit| {
            for (group, messages) in broker.pop.in_flight().into_iter().take(MAX_GROUPS) {
                emit(&[("group", &group)], messages as f64);
            }
        },
    );
}

fn register_slave(metrics: &Metrics, broker: &Arc<Broker>, link: &Arc<SlaveLink>) {
    let gauge = |name: &'static str, help: &'static str, read: fn(&Broker, &ProgressSnapshot) -> f64| {
        let broker = broker.clone();
        let progress = link.progress().clone();
        metrics.gauge(name, help, move || read(&broker, &progress.state(Instant::now())));
    };
    gauge("gantry_broker_slave_connected", "1 while the master's log is being replicated.", |_, s| {
        s.connected as u8 as f64
    });
    gauge(
        "gantry_broker_slave_lag_bytes",
        "Bytes of the master's log that this slave did not have at their last contact.",
        |broker, s| s.master_end.saturating_sub(broker.store.written()) as f64,
    );
    gauge(
        "gantry_broker_slave_lag_seconds",
        "Time since this slave was last caught up, as of its last contact with the master.",
        |broker, s| lag_time(s, broker.boot_ms).as_secs_f64(),
    );

    let export = Exporter::new(metrics, link);
    export.counter(
        "gantry_broker_slave_joins",
        "Times this slave started replicating from its master.",
        SlaveLink::joins,
    );
    export.counter(
        "gantry_broker_slave_joins_refused",
        "Times this slave could not replicate because of a problem that needs an administrator.",
        SlaveLink::rejections,
    );
    export.counter(
        "gantry_broker_slave_start_overs",
        "Times this slave discarded its log and resynchronized.",
        SlaveLink::log_resets,
    );
}

fn register_network(metrics: &Metrics, stats: &Arc<Stats>) {
    let export = Exporter::new(metrics, stats);
    export.gauge("gantry_broker_connections", "Open connections.", |s| s.connections.load(Relaxed) as f64);
    export.gauge("gantry_broker_buffered_bytes", "Bytes of incomplete large frames.", |s| {
        s.buffered_bytes.load(Relaxed) as f64
    });

    export
        .counter("gantry_broker_connections_accepted", "Connections accepted.", |s| s.accepted.load(Relaxed));
    export.counter(
        "gantry_broker_connections_refused",
        "Connections closed because there were too many.",
        |s| s.refused.load(Relaxed),
    );
    export.counter(
        "gantry_broker_connections_malformed",
        "Connections closed because of malformed frames.",
        |s| s.malformed.load(Relaxed),
    );
    export.counter(
        "gantry_broker_connections_expelled",
        "Connections closed because of a timeout or a resource limit.",
        |s| s.evicted.load(Relaxed),
    );
    export.counter("gantry_broker_network_read_bytes", "Bytes read.", |s| s.bytes_in.load(Relaxed));
    export.counter("gantry_broker_network_written_bytes", "Bytes written.", |s| s.bytes_out.load(Relaxed));
}

/// Registers metrics whose values are read from `source` at each scrape.
struct Exporter<'a, T> {
    metrics: &'a Metrics,
    source: &'a Arc<T>,
}

impl<'a, T: Send + Sync + 'static> Exporter<'a, T> {
    fn new(metrics: &'a Metrics, source: &'a Arc<T>) -> Self {
        Exporter { metrics, source }
    }

    fn gauge(&self, name: &'static str, help: &'static str, read: fn(&T) -> f64) {
        let source = self.source.clone();
        self.metrics.gauge(name, help, move || read(&source));
    }

    fn counter(&self, name: &'static str, help: &'static str, read: fn(&T) -> u64) {
        let source = self.source.clone();
        self.metrics.counter(name, help, move || read(&source) as f64);
    }

    fn seconds(&self, name: &'static str, help: &'static str, read: fn(&T) -> Duration) {
        let source = self.source.clone();
        self.metrics.counter(name, help, move || read(&source).as_secs_f64());
    }
}
