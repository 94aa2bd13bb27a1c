//! Producers that share keys and fetch their routes at different times, and one consumer group.

use queue_list::QueueList;

use super::brokers::{Cluster, name};
use crate::model::Random;

/// The keys of each kind of producer.
const KEYS: usize = 12;
const ROUTE_INTERVAL_S: i64 = 30;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Java,
    /// It has the segments of the list in another order, as with many broker groups.
    Go,
    /// It fetches routes at once, and sends their revision.
    Proxy,
}

struct Producer {
    kind: Kind,
    polls_at_s: i64,
    /// Broker group and queue id.
    queues: Vec<(u32, u32)>,
    revision: Option<u32>,
}

pub struct Clients {
    producers: Vec<Producer>,
    /// For each key, the queue of its last message and the number of unread ones.
    unread: Vec<((u32, u32), usize)>,
    /// Whether the consumer would miss messages in a queue that it has not found yet.
    checks_discovery: bool,
}

impl Clients {
    pub fn new(cluster: &Cluster, checks_discovery: bool, random: &mut Random) -> Clients {
        let producer = |kind| {
            let mut producer =
                Producer { kind, polls_at_s: random.below(30) as i64, queues: Vec::new(), revision: None };
            producer.set_route(cluster.route());
            producer
        };
        let producers = [Kind::Java, Kind::Java, Kind::Go, Kind::Go, Kind::Proxy].map(producer).into();
        Clients { producers, unread: vec![((0, 0), 0); 3 * KEYS], checks_discovery }
    }

    /// Returns whether every send has succeeded.
    pub fn tick(&mut self, cluster: &mut Cluster, random: &mut Random, faults: bool) -> Result<bool, String> {
        let mut all_were_sent = true;
        for producer in &mut self.producers {
            if producer.kind == Kind::Proxy || cluster.now % ROUTE_INTERVAL_S == producer.polls_at_s {
                producer.set_route(cluster.route());
            }

            for hash in 0..KEYS {
                let key = producer.kind as usize * KEYS + hash;
                let (index, id) = producer.queues[hash * 7 % producer.queues.len()];
                if !cluster.accepts(index, id, producer.revision) {
                    all_were_sent = false;
                    continue;
                }

                let now = cluster.now;
                let (last, count) = self.unread[key];
                if count > 0 && last != (index, id) {
                    return Err(format!(
                        "{now}: key {key} in {:?} overtakes its messages in {last:?}",
                        (index, id)
                    ));
                }

                let queue = &mut cluster.broker(index).queues[id as usize];
                if self.checks_discovery
                    && queue.readable_since.is_some_and(|since| now - since < ROUTE_INTERVAL_S)
                {
                    return Err(format!(
                        "{now}: the consumer does not know queue {id} of {} yet",
                        name(index)
                    ));
                }
                queue.unread_keys.push_back(key);
                queue.end += 1;
                self.unread[key] = ((index, id), count + 1);
            }
        }

        self.consume(cluster, random, faults);
        Ok(all_were_sent)
    }

    fn consume(&mut self, cluster: &mut Cluster, random: &mut Random, faults: bool) {
        let toggles = random.one_in(if cluster.consumer_is_offline { 30 } else { 200 });
        cluster.consumer_is_offline = faults && cluster.consumer_is_offline != toggles;
        if cluster.consumer_is_offline {
            return;
        }

        for queue in cluster.brokers.values_mut().flat_map(|broker| &mut broker.queues) {
            if random.one_in(2) {
                queue.unread_keys.drain(..).for_each(|key| self.unread[key].1 -= 1);
            }
        }
    }
}

impl Producer {
    fn set_route(&mut self, (list, revision): (QueueList, Option<u32>)) {
        let mut segments = Vec::from_iter(list.segments());
        if self.kind == Kind::Go {
            segments.reverse();
        }

        self.queues.clear();
        for run in segments.into_iter().flatten() {
            let index: u32 = run.group.rsplit('-').next().unwrap().parse().unwrap();
            self.queues.extend((0..run.queues).map(|id| (index, id)));
        }
        self.revision = revision.filter(|_| self.kind == Kind::Proxy);
    }
}
