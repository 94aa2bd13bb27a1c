//! A second simulation, of a whole cluster with one broker per broker group. Broker groups join and leave, the storage
//! loses objects, and the cluster is lost and restored several times. The brokers run the same production roles.
//!
//! | Invariant | Checked in |
//! |---|---|
//! | A restore has the broker groups and the messages of its time, and later ones never come back | `disasters` |
//! | An incomplete archive loses only what was accepted, and strands what can still be read | `disasters` |
//! | No broker group of a displaced cluster serves, and a drill or a wrong URL creates no primary | `disasters` |
//! | After a pass, every time that the status names can be restored | `damage` |

mod broker;
mod cases;
mod damage;
mod disasters;
mod operator;
mod storage;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use testkit::campaign::{Seeds, is_replay};
use testkit::random::Random;
use tokio::time::sleep;

use self::broker::INTERVAL;
use self::operator::Cluster;
use self::storage::Storage;
use crate::ledger::Id;
use crate::mutants::{self, CLUSTER_MUTANTS, Mutant};
use crate::world::{Counts, Failure};

const STEPS: u64 = 60;
/// Maximum intervals until something has happened that must happen.
const WAITING_STEPS: u64 = 100;

type Outcome<T = ()> = Result<T, Failure>;

/// What the application knows of a time.
#[derive(Debug, Clone)]
struct Moment {
    time_ms: i64,
    /// The acknowledged messages of each broker group, by its index.
    messages: BTreeMap<u32, Vec<Id>>,
    /// The broker groups whose removal may not be recorded yet.
    leaving: Vec<u32>,
}

struct Run {
    random: Random,
    storage: Arc<Storage>,
    cluster: Cluster,
    /// When each message was sent.
    sent_ms: Vec<i64>,
    moments: Vec<Moment>,
    /// The archive has all moments up to this time.
    settled_ms: i64,
    counts: Counts,
}

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Outcome {
    if holds { Ok(()) } else { Err(Failure::Unsafe(otherwise())) }
}

fn run(seed: u64, mutant: Option<Mutant>, is_verbose: bool) -> Outcome<Counts> {
    crate::world::runtime().block_on(async {
        let mut run = Run::start(seed, mutant, is_verbose).await?;
        for _ in 0..STEPS {
            run.step().await?;
        }
        run.lose_cluster().await?;
        Ok(run.counts)
    })
}

impl Run {
    async fn start(seed: u64, mutant: Option<Mutant>, is_verbose: bool) -> Outcome<Run> {
        let mut random = Random::nth(seed, 0);
        let storage = Storage::new(seed, mutant, is_verbose);
        let cluster = Cluster::start(&storage, 1 + random.below(2), |_| ());
        let mut run = Run {
            random,
            storage,
            cluster,
            sent_ms: Vec::new(),
            moments: Vec::new(),
            settled_ms: 0,
            counts: Counts::new(),
        };
        run.settle().await.map(|()| run)
    }

    async fn step(&mut self) -> Outcome {
        self.load().await;
        self.cluster.reconcile(&mut self.random, 40);

        let index = *self.random.pick(&Vec::from_iter(self.cluster.brokers.keys().copied()));
        match self.random.below(50) {
            0..4 if self.cluster.brokers.len() < 3 => {
                self.count("joins");
                self.cluster.brokers[&index].lock().has_stale_settings = self.random.percent(50);
                self.cluster.add_group();
            }
            4..7 if self.cluster.brokers.len() > 1 => self.remove_group(index).await?,
            7..10 => self.cluster.brokers[&index].restart(),
            10..12 => self.cluster.brokers[&index].lock().has_outage = true,
            12..20 => self.cluster.brokers[&index].lock().has_outage = false,
            20..23 => self.cluster.brokers[&index].apply_retention(),
            23 | 24 => self.lose_cluster().await?,
            25 => self.damage_objects(index).await?,
            26 if self.random.percent(50) => self.restart_at_hole(index).await?,
            27 if self.random.percent(30) => self.drill_without_source().await?,
            28 if self.random.percent(20) => self.promote_wrong_url().await?,
            _ => {}
        }
        Ok(())
    }

    /// Sends some messages, notes the moment after them, and lets time pass.
    async fn load(&mut self) {
        for (index, broker) in &self.cluster.brokers {
            if broker.accepts() && self.random.percent(60) {
                broker.send(self.sent_ms.len());
                self.storage.note(format_args!("group {index} acknowledges {}", self.sent_ms.len()));
                self.cluster.messages.entry(*index).or_default().push(self.sent_ms.len());
                self.sent_ms.push(self.storage.now_ms());
            }
        }

        self.moments.push(self.now());
        sleep(Duration::from_millis(1 + self.random.below(8_000_u64))).await;
    }

    fn now(&self) -> Moment {
        let Cluster { messages, leaving, .. } = &self.cluster;
        Moment { time_ms: self.storage.now_ms(), messages: messages.clone(), leaving: leaving.clone() }
    }

    fn pick_moment(&mut self) -> Option<Moment> {
        (!self.moments.is_empty()).then(|| self.random.pick(&self.moments).clone())
    }

    /// The broker group may be down for a while before its removal.
    async fn remove_group(&mut self, index: u32) -> Outcome {
        self.settle().await?;
        self.count("removals");
        self.cluster.brokers[&index].stop();
        while self.random.percent(60) {
            self.load().await;
        }

        self.cluster.remove_group(index);
        Ok(())
    }

    /// Ends all outages, and waits until the archive has everything up to now.
    async fn settle(&mut self) -> Outcome {
        let now_ms = self.storage.now_ms();
        for broker in self.cluster.brokers.values() {
            broker.lock().has_outage = false;
            broker.lock().has_stale_settings = false;
        }

        for _ in 0..WAITING_STEPS {
            self.cluster.reconcile(&mut self.random, 100);
            sleep(INTERVAL + Duration::from_millis(7)).await;
            if self.cluster.is_archived_until(now_ms) {
                self.settled_ms = now_ms;
                self.cluster.leaving.clear();
                return Ok(());
            }
        }

        ensure(!self.cluster.has_standby(), || format!("a broker group is a standby: {}", self.cluster))?;
        Err(Failure::Stuck(format!("the archive does not catch up: {}", self.cluster)))
    }

    fn count(&mut self, what: &'static str) {
        self.storage.note(format_args!("== {what}"));
        *self.counts.entry(what).or_default() += 1;
    }
}

#[test]
fn restores_cross_scaling_and_lost_objects() {
    let mutant = mutants::from_environment();
    let runs = Seeds::new(0..30, 10_000)
        .with_regressions([102_492, 2_218_564_604])
        .run(|seed| run(seed, mutant, is_replay()).unwrap_or_else(|e| panic!("seed {seed}: {e:?}")));

    crate::check_totals(
        runs,
        &[
            "joins",
            "removals",
            "restores to a time",
            "restores with other broker groups",
            "incomplete archives",
            "stranded messages",
            "repairs",
            "lasting damage",
            "continued journals",
            "drills",
            "wrong URLs",
        ],
    );
}

#[test]
fn every_mutant_is_found() {
    mutants::check_all_found(&CLUSTER_MUTANTS, run);
}

#[test]
fn same_seed_gives_the_same_run() {
    assert_eq!(run(1, None, false), run(1, None, false));
}
