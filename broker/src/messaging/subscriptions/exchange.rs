//! Copies start times from the masters of the other broker groups (GET_SUBSCRIPTIONS). A broker group that is added
//! later, that gets a topic later, or that was down when a consumer group started, learns here that the group is not new.
//! It needs neither the operator nor a running consumer for that. In the same way, it learns the filters of a group whose
//! members differ.
//!
//! A master asks all others while it, or one of its topics, is new, and after it was cut off. Otherwise it asks
//! [`MASTERS_PER_ROUND`] in turn, so that an idle master costs the same in a cluster of any size. Masters also pass on
//! what they have copied.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use client::{Client, RequestError, replica};
use futures::future::join_all;
use protocol::bodies::subscriptions::{StartTime, SubscriptionCursor, SubscriptionPage, SubscriptionQuery};
use protocol::names::is_system_group;
use remoting::ticks;
use tokio::time::sleep;
use tracing::debug;

use super::{expected_filters, start_time};
use crate::base::clock::{blocking, now_ms};
use crate::catalog::handover::Fact;
use crate::catalog::state::Catalog;
use crate::catalog::tables::topics::Created;
use crate::log::peers::{MASTERS_PER_ROUND, Peers};

/// Time between two rounds.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often a round is repeated after a failure, or is started early for a new topic.
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
/// For how long a new master, or one with a new topic, asks all others in each round. Clients keep a route for 30 s, so
/// a consumer group can still start on the other masters alone.
const ASK_ALL_FOR: Duration = Duration::from_secs(35);
/// How long a master that rejected the request is left alone. Java brokers log every rejection.
const REJECTED_PAUSE: Duration = Duration::from_secs(60);
/// For how long a new master waits for all other masters. Then one suffices, because masters pass on what they have copied.
const MAX_WAIT: Duration = Duration::from_secs(60);
/// For how long a new master holds back consumers with a filter while no other master has responded.
const MAX_FILTER_WAIT: Duration = Duration::from_secs(7);
/// A stored start time is replaced only by one that is this much earlier. Each copy is early by the time that its
/// request took, so two masters would otherwise move a start time back without end.
const TOLERANCE_MS: i64 = 10_000;

/// What has been copied from one other broker group.
struct Source {
    /// The address of its master at the last lookup.
    master: Option<String>,
    cursor: SubscriptionCursor,
    /// The start times of these topics before the cursor were left out, or were deleted with the topic.
    new_topics: Created,
    paused_until: Option<Instant>,
}

/// The other broker groups, and the order in which they are asked.
#[derive(Default)]
struct Sources {
    by_name: BTreeMap<String, Source>,
    /// Those that have not had their turn since the last lookup.
    turns: VecDeque<String>,
    /// Until then, a consumer may have a route without this master.
    unrouted_until: Option<Instant>,
    /// Whether no name server responded to the last lookup.
    is_isolated: bool,
}

/// The masters that a round asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reach {
    All,
    NextInTurn,
}

/// Which of the masters that a round asked have responded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Responded {
    All,
    Part,
    /// This master may be cut off.
    Nobody,
}

/// Copies start times until it is cancelled.
pub async fn run(catalog: &Catalog, peers: &Peers) {
    let has_heard = AtomicBool::new(false);
    let hold_back_consumers = async {
        let began = Instant::now();
        while !has_heard.load(Relaxed) && began.elapsed() < MAX_FILTER_WAIT {
            blocking(|| expected_filters::expect_unknown(catalog));
            sleep(SHORT_INTERVAL).await;
        }
    };

    tokio::join!(hold_back_consumers, run_rounds(catalog, peers, &has_heard));
}

/// Sets `has_heard` when this master has what another one knows, or there is no other.
async fn run_rounds(catalog: &Catalog, peers: &Peers, has_heard: &AtomicBool) {
    let began = Instant::now();
    let inherited_ms = Fact::CutOffSince.get(catalog).and_then(|text| text.parse().ok());
    let mut informed_ms = inherited_ms.unwrap_or_else(now_ms);
    catalog.uninformed.set(Some(informed_ms));

    let mut sources = Sources { unrouted_until: Some(began + ASK_ALL_FOR), ..Sources::default() };
    let mut ask_all_until = began + ASK_ALL_FOR;
    let mut is_waiting = true;
    loop {
        let created = catalog.topics.take_created();
        if created != Created::NONE {
            sources.by_name.values_mut().for_each(|source| source.new_topics.add(&created));
            ask_all_until = Instant::now() + ASK_ALL_FOR;
        }

        let reach = if is_waiting || Instant::now() < ask_all_until { Reach::All } else { Reach::NextInTurn };
        let round_ms = now_ms();
        let responded = round(catalog, peers, &mut sources, reach).await;
        has_heard.fetch_or(responded != Responded::Nobody, Relaxed);
        // When it is reachable again, consumers may soon come whose groups have started meanwhile.
        if responded == Responded::Nobody {
            ask_all_until = Instant::now() + ASK_ALL_FOR;
        }

        is_waiting = responded != Responded::All && began.elapsed() < MAX_WAIT;
        let is_cut_off = responded == Responded::Nobody && !catalog.live.load().other_groups.is_empty();
        if is_waiting || is_cut_off {
            catalog.uninformed.set(Some(informed_ms));
            Fact::CutOffSince.set(catalog, Some(&informed_ms.to_string()));
        } else {
            informed_ms = round_ms;
            Fact::CutOffSince.set(catalog, None);
            catalog.uninformed.set(None);
        }

        let ended = Instant::now();
        sleep(SHORT_INTERVAL).await;
        // After the pause, because the first call lists all offsets, and a slave that joins would wait for their lock.
        record_established(catalog);
        while !is_waiting
            && !sources.is_isolated
            && ended.elapsed() < INTERVAL
            && !catalog.topics.has_created()
        {
            ticks::next(SHORT_INTERVAL).await;
        }
    }
}

/// Gives a start time to the groups that got their first offset without one, so that other broker groups can copy it.
fn record_established(catalog: &Catalog) {
    blocking(|| {
        let keys = catalog.offsets.take_new_keys();
        let pairs = keys.iter().filter_map(|key| key.rsplit_once('@'));
        let missing =
            pairs.filter(|(topic, group)| catalog.offsets.subscriptions.start(group, topic).is_none());
        for (topic, group) in missing {
            // The offsets may have been deleted since they were listed.
            if catalog.offsets.has_any(group, topic) && !is_system_group(group) {
                start_time::record(catalog, group, topic, StartTime::FIRST);
            }
        }
    });
}

/// Copies from several masters at once.
async fn round(catalog: &Catalog, peers: &Peers, sources: &mut Sources, reach: Reach) -> Responded {
    if sources.needs_lookup(reach) {
        let groups = peers.groups(catalog).await;
        sources.is_isolated = groups.is_none();
        let Some(groups) = groups else {
            sources.unrouted_until = Some(Instant::now() + ASK_ALL_FOR);
            return Responded::Nobody;
        };
        sources.on_lookup(&catalog.config.name, groups);
    }

    // Otherwise all consumers register here themselves, and a copied filter could only outlast its consumers.
    let wants_filters = sources.unrouted_until.is_some_and(|until| Instant::now() < until);
    let copies = sources.take_turns(reach).map(|source| source.copy(catalog, peers, wants_filters));
    let results = join_all(copies).await;
    match results.iter().flatten().count() {
        // The name servers forget a broker group that is down.
        0 if !catalog.live.load().other_groups.is_empty() => Responded::Nobody,
        count if count == results.len() => Responded::All,
        0 => Responded::Nobody,
        _ => Responded::Part,
    }
}

impl Sources {
    /// The response of a name server grows with the cluster, so one lookup serves a turn of every broker group.
    fn needs_lookup(&self, reach: Reach) -> bool {
        reach == Reach::All || self.turns.is_empty()
    }

    fn on_lookup(&mut self, own_name: &str, groups: BTreeMap<String, Option<String>>) {
        self.by_name.retain(|name, _| groups.contains_key(name));
        for (name, master) in groups {
            self.by_name.entry(name).or_insert_with(Source::new).master = master;
        }

        // Each master begins after its own name, so that they do not all ask the same one.
        self.turns = self.by_name.keys().cloned().collect();
        self.turns.rotate_left(self.turns.partition_point(|name| name.as_str() < own_name));
    }

    fn take_turns(&mut self, reach: Reach) -> impl Iterator<Item = &mut Source> {
        let count = match reach {
            Reach::All => self.turns.len(),
            Reach::NextInTurn => self.turns.len().min(MASTERS_PER_ROUND),
        };
        let names = Vec::from_iter(self.turns.drain(..count));
        self.by_name.iter_mut().filter_map(move |(name, source)| names.contains(name).then_some(source))
    }
}

impl Source {
    fn new() -> Source {
        Source {
            master: None,
            cursor: SubscriptionCursor::default(),
            new_topics: Created::NONE,
            paused_until: None,
        }
    }

    /// Copies the new start times of one master. Returns `None` if it does not respond.
    async fn copy(&mut self, catalog: &Catalog, peers: &Peers, wants_filters: bool) -> Option<()> {
        let master = self.master.as_deref()?;
        if self.paused_until.is_some_and(|until| Instant::now() < until) {
            return Some(());
        }

        let client = peers.connect(master).await?;
        if let Err(e) = self.copy_from(catalog, &client, wants_filters).await {
            debug!(master = client.addr(), "start times not copied: {e}");
            e.response_code()?;
            self.paused_until = Some(Instant::now() + REJECTED_PAUSE);
        }
        Some(())
    }

    async fn copy_from(
        &mut self,
        catalog: &Catalog,
        client: &Client,
        wants_filters: bool,
    ) -> Result<(), RequestError> {
        let mut query = SubscriptionQuery { starts_only: true, ..SubscriptionQuery::default() };
        match &self.new_topics {
            Created::Many => self.cursor = SubscriptionCursor::default(),
            Created::Named(topics) if topics.is_empty() || self.cursor.after == 0 => {}
            Created::Named(topics) => {
                let mut of_topics = SubscriptionQuery { topics: topics.clone(), ..query.clone() };
                copy_pages(catalog, client, &mut of_topics, true).await?;
            }
        }
        let includes_new_topics = self.cursor.after == 0 && self.new_topics != Created::NONE;
        self.new_topics = Created::NONE;

        query.cursor = self.cursor;
        let copied = copy_pages(catalog, client, &mut query, wants_filters || includes_new_topics).await;
        self.cursor = query.cursor;
        copied
    }
}

/// Copies all pages of a query, and moves its cursor past each.
async fn copy_pages(
    catalog: &Catalog,
    client: &Client,
    query: &mut SubscriptionQuery,
    wants_filters: bool,
) -> Result<(), RequestError> {
    loop {
        let requested_ms = now_ms();
        let page = replica::subscription_page(client, query).await?;
        if wants_filters {
            adopt_filters(catalog, &page);
        }
        if !page.subscriptions.is_empty() {
            blocking(|| adopt(catalog, &page, requested_ms));
        }

        query.cursor = page.next;
        if !page.has_more {
            return Ok(());
        }
    }
}

fn adopt_filters(catalog: &Catalog, page: &SubscriptionPage) {
    for (key, subscription) in &page.subscriptions {
        let filters = subscription.history.iter().flat_map(|history| history.current_filters());
        expected_filters::expect(catalog, key, &Vec::from_iter(filters.cloned()));
    }
}

fn adopt(catalog: &Catalog, page: &SubscriptionPage, requested_ms: i64) {
    let subscriptions = &catalog.offsets.subscriptions;
    let mut has_changed = false;
    for (key, subscription) in &page.subscriptions {
        let Some(((topic, group), start)) = key.rsplit_once('@').zip(subscription.start) else { continue };
        let theirs = RemoteStart {
            start,
            clock_difference_ms: page.broker_time_ms - requested_ms,
            deleted_ms: subscriptions.deleted_ms(group),
        };
        let established = || catalog.offsets.has_any(group, topic).then_some(StartTime::FIRST);
        if let Some(start) = theirs.decide(subscriptions.start(group, topic).or_else(established)) {
            has_changed |= start_time::record(catalog, group, topic, start);
        }
    }

    if has_changed {
        start_time::save(catalog);
    }
}

/// A start time of another master.
#[derive(Debug, Clone, Copy)]
struct RemoteStart {
    start: StartTime,
    /// How far that master's clock is ahead of ours, at most.
    clock_difference_ms: i64,
    /// When the consumer group was last deleted here.
    deleted_ms: Option<i64>,
}

impl RemoteStart {
    /// Returns the start time to store in place of `stored`, by our clock.
    fn decide(self, stored: Option<StartTime>) -> Option<StartTime> {
        let time_ms = match self.start.time_ms {
            ..=0 => 0,
            theirs => theirs.saturating_sub(self.clock_difference_ms).max(0),
        };

        // A group is deleted on one master after another. The remaining ones must not bring back its old start time,
        // which would deliver all messages again.
        let is_deleted = self.deleted_ms.is_some_and(|deleted_ms| time_ms < deleted_ms);
        let is_earlier = stored.is_none_or(|stored| time_ms < stored.time_ms - TOLERANCE_MS);
        (is_earlier && !is_deleted).then_some(StartTime { time_ms, ..self.start })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use futures::FutureExt;
    use store::disk::memory::MemoryDisk;

    use crate::testing::broker;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn masters_stay_uninformed_while_none_of_the_other_broker_groups_is_registered() {
        let dir = tempfile::tempdir().unwrap();
        // Runs the first round of a master, which ends at once without name servers. Returns the start of a new group, and
        // when the round ended.
        let start_of_next_master = async |others: &str| {
            let settings = [("otherBrokerGroups", others)];
            let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &settings);
            assert_eq!(run(&broker, &Peers::new(broker.client_options())).now_or_never(), None);
            broker.persist_offsets().unwrap();

            let ended_ms = now_ms();
            while now_ms() == ended_ms {
                sleep(Duration::from_millis(1)).await;
            }
            (broker.uninformed.new_start_ms(), ended_ms)
        };

        let (first_ms, ended_ms) = start_of_next_master("b").await;
        assert!(first_ms <= ended_ms);
        assert_eq!(start_of_next_master("b").await.0, first_ms, "its successor knows no more");

        let (informed_ms, ended_ms) = start_of_next_master("").await;
        assert!(informed_ms > ended_ms);
        assert!(start_of_next_master("b").await.0 >= informed_ms);
    }

    #[test]
    fn a_start_time_is_copied_by_our_clock_if_it_is_news() {
        let cases = [
            ("the group is new here", 50_000, 0, None, None, Some(50_000)),
            ("their clock is ahead", 50_000, 7000, None, None, Some(43_000)),
            ("their clock is behind", 50_000, -7000, None, None, Some(57_000)),
            ("the first message is no time", 0, -7000, None, None, Some(0)),
            ("ours is much later", 50_000, 0, None, Some(70_000), Some(50_000)),
            ("our own time comes back", 50_000, 3000, None, Some(50_000), None),
            ("ours is earlier", 50_000, 0, None, Some(1), None),
            ("the group was deleted since", 50_000, 0, Some(60_000), None, None),
            ("the group started again after its deletion", 50_000, 0, Some(40_000), None, Some(50_000)),
        ];
        for (name, theirs, clock_difference_ms, deleted_ms, stored, expected) in cases {
            let theirs = RemoteStart { start: StartTime::at(theirs), clock_difference_ms, deleted_ms };
            assert_eq!(theirs.decide(stored.map(StartTime::at)), expected.map(StartTime::at), "{name}");
        }
    }

    #[test]
    fn a_round_asks_two_masters_and_one_lookup_serves_a_turn_of_all() {
        for (others, reach, rounds, expected_lookups, expected_asks) in [
            (2, Reach::NextInTurn, 30, 30, 30),
            (20, Reach::NextInTurn, 30, 3, 3),
            (29, Reach::NextInTurn, 30, 2, 2),
            (29, Reach::All, 1, 1, 1),
        ] {
            let names = Vec::from_iter((0..others).map(|n| format!("g{n}")));
            let groups = BTreeMap::from_iter(names.iter().map(|name| (name.clone(), Some(name.clone()))));

            let mut sources = Sources::default();
            let mut lookups = 0;
            let mut asks = BTreeMap::new();
            for _ in 0..rounds {
                if sources.needs_lookup(reach) {
                    sources.on_lookup("g1a", groups.clone());
                    lookups += 1;
                }
                sources.take_turns(reach).for_each(|it| *asks.entry(it.master.clone()).or_insert(0) += 1);
            }

            let expected = groups.into_values().map(|master| (master, expected_asks)).collect();
            assert_eq!((lookups, asks), (expected_lookups, expected), "{others} others, {reach:?}");
        }
    }
}
