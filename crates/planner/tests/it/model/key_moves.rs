//! A randomized test of the moves of keys, second by second. Users scale and edit an ordered topic, while masters fail and
//! lose unreplicated writes, operators stop or resume late, and consumers lag. No key may have unconsumed messages in two
//! queues. `scenarios.rs` runs the same brokers under the whole planner.

mod brokers;
mod clients;
mod operator;
mod scenarios;

use planner::observed::GroupState::{Active, Draining, Joining};
use testkit::campaign::{Seeds, is_replay};

use crate::model::Random;
use brokers::Cluster;
use clients::Clients;
use operator::Operator;

const FAULT_SECONDS: i64 = 1_500;
const RECOVERY_SECONDS: i64 = 900;

/// A safety condition that is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutant {
    JoinsBeforeTheListIsFixed,
    LeavesBeforeItsKeys,
    OpensQueuesThatConsumersDoNotKnow,
    ReopensQueuesEarly,
    SealsUnconsumedQueues,
    SealIgnoresLateMessages,
    PublishesWithoutSeals,
    TrustsAnUnreplicatedSeal,
    WithdrawsOnlyOnSealedMasters,
    WritesWithoutComparing,
    AcceptsUnlistedQueues,
    SkipsSettling,
    SettlesBeforeRoutesChange,
    PausesForOfflineConsumers,
}

#[test]
fn keys_keep_their_order_and_moves_finish_under_random_faults() {
    let moves = Seeds::new(0..40, 3_000)
        .run(|seed| run(seed, None).unwrap_or_else(|error| panic!("seed {seed}: {error}")));
    assert!(is_replay() || moves.iter().sum::<u32>() as usize > 3 * moves.len(), "too few moves: {moves:?}");
}

#[test]
fn each_safety_condition_of_a_move_is_needed() {
    use Mutant::*;
    let mutants = [
        (JoinsBeforeTheListIsFixed, "overtakes"),
        (LeavesBeforeItsKeys, "is read-only"),
        (OpensQueuesThatConsumersDoNotKnow, "does not know"),
        (ReopensQueuesEarly, "overtakes"),
        (SealsUnconsumedQueues, "overtakes"),
        (SealIgnoresLateMessages, "overtakes"),
        (PublishesWithoutSeals, "overtakes"),
        (TrustsAnUnreplicatedSeal, "overtakes"),
        (WithdrawsOnlyOnSealedMasters, "overtakes"),
        (WritesWithoutComparing, "overtakes"),
        (AcceptsUnlistedQueues, "overtakes"),
        (SkipsSettling, "overtakes"),
        (SettlesBeforeRoutesChange, "overtakes"),
        (PausesForOfflineConsumers, "offline consumer"),
    ];
    // The two rarest interleavings come soon after the first of these seeds.
    for (mutant, symptom) in mutants {
        let seed =
            (200..1_000).find(|seed| run(*seed, Some(mutant)).is_err_and(|error| error.contains(symptom)));
        println!("{mutant:?}: seed {seed:?}");
        assert!(seed.is_some(), "{mutant:?} survives");
    }
}

/// Returns the number of completed moves.
fn run(seed: u64, mutant: Option<Mutant>) -> Result<u32, String> {
    let random = &mut Random::new(seed);
    let discovery_s = if random.one_in(2) { 60 } else { 0 };
    let mut cluster = Cluster::new(1 + random.below(3) as u32, mutant);
    let mut clients = Clients::new(&cluster, discovery_s > 0, random);
    let mut operator = Operator::new(discovery_s);

    for now in 0..FAULT_SECONDS + RECOVERY_SECONDS {
        cluster.now = now;
        let faults = now < FAULT_SECONDS;
        // An outage or an edit moves the keys of any topic that has no list yet.
        let has_list = cluster.has_list_everywhere();

        if faults && (now == 0 || random.one_in(40)) {
            scale(&mut cluster, random);
        }
        if faults && has_list && random.one_in(60) {
            edit_topic(&mut cluster, random);
        }
        cluster.tick(random, faults && has_list);
        let is_idle = operator.tick(&mut cluster, random, faults)?;
        let all_were_sent = clients.tick(&mut cluster, random, faults)?;

        if !faults
            && is_idle
            && all_were_sent
            && cluster.brokers.values().all(|broker| broker.state == Active)
        {
            return Ok(operator.moves);
        }
    }
    Err(format!("not settled: {:#?}", cluster.observed()))
}

fn scale(cluster: &mut Cluster, random: &mut Random) {
    let in_state = |state| {
        Vec::from_iter(cluster.brokers.iter().filter(|(_, it)| it.state == state).map(|(index, _)| *index))
    };
    let active = in_state(Active);

    if active.len() > 1 && random.one_in(2) {
        cluster.broker(random.one_of(active).unwrap()).state = Draining;
    } else if let Some(index) = random.one_of(in_state(Draining)).filter(|_| random.one_in(3)) {
        cluster.broker(index).state = Active;
    } else if cluster.brokers.len() < 4 {
        cluster.add_group(Joining);
    }
}

fn edit_topic(cluster: &mut Cluster, random: &mut Random) {
    let queues = 1 + random.below(6) as u32;
    let kind = random.below(6);
    let prefix = if kind == 1 { "rebuild-" } else { "" };

    for broker in cluster.brokers.values_mut() {
        match kind {
            0 => broker.topic.write_queues = queues,
            2 => broker.topic.spread = Some("always".to_owned()),
            _ => broker.topic.spread = Some(format!("{prefix}{}", cluster.now)),
        }
    }
}
