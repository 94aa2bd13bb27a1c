//! Listings of open transactions: their age and checks for administrators, and their senders for proxies.

use std::collections::{BTreeMap, HashMap, HashSet};

use protocol::bodies::open_transactions::{OpenTransaction, OpenTransactions, OpenTransactionsOfGroup};
use protocol::bodies::proxied::UnregisteredSenders;
use protocol::message::{self, Decoded};
use protocol::properties::{self, names};
use protocol::requests::GetOpenTransactions;

use super::open::{Half, Open};
use super::{TransactionContext, checks};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::log::replica::Replica;
use crate::messaging::schedule::pending;

/// Maximum number of individual transactions in a response. Each is read from the log.
const MAX_LISTED: usize = 256;
/// Maximum number of senders in a response. Further ones are listed once these are registered.
const MAX_SENDERS: usize = 4096;

/// Counts all open transactions by group, and lists the requested ones. Blocks on disk I/O.
pub fn list(
    context: &TransactionContext,
    r: &GetOpenTransactions<'_>,
) -> Result<OpenTransactions, ResponseError> {
    let settings = &context.config.transactions;
    let from = u64::try_from(r.from).unwrap_or(0);
    let now_ms = now_ms();
    let schedule = checks::schedule(context);
    let check = |half: &Half| half.next_check_ms(schedule).max(now_ms);
    let is_wanted = |half: &Half| r.producer_group.as_deref().is_none_or(|group| *half.group == *group);
    let limit = usize::try_from(r.max_num).unwrap_or(0).min(MAX_LISTED);

    let (mut groups, listed) = context.transactions.with_open(context, |open| {
        let listed = open.halves_from(from).filter(|(_, half)| is_wanted(half)).take(limit);
        let listed: Vec<_> = listed.map(|(at, half)| (at, half.clone())).collect();
        (count(open, check), listed)
    })?;

    for (group, counted) in &mut groups {
        let connected = context.clients.producer_connection(group);
        counted.producers = connected.map_or(0, |connected| connected.connection_set.len() as i64);
    }

    let describe = |(physical, half): (u64, Half)| OpenTransaction {
        asked: half.checks.count as i64,
        next_check: check(&half),
        physical_offset: physical as i64,
        producer_group: half.group.to_string(),
        stored_at: half.stored_at,
        ..read(context, physical)
    };
    let halves = listed.into_iter().map(describe).collect();
    Ok(OpenTransactions { check_max: settings.check_max as i64, groups, halves })
}

/// Lists the gRPC clients that cannot receive the checks of their own transactions, because the proxy that has their
/// telemetry stream did not see the send.
pub fn unregistered_senders(context: &TransactionContext) -> UnregisteredSenders {
    let senders = context.transactions.with_loaded(|open| open.proxied.senders()).unwrap_or_default();
    let producers_of = |topic: &str| -> HashSet<String> {
        let connected = context.clients.producer_connection(topic).unwrap_or_default();
        connected.connection_set.into_iter().map(|producer| producer.client_id).collect()
    };

    let mut producers = HashMap::new();
    let mut listed = UnregisteredSenders::default();
    let unregistered = senders.iter().map(|sender| &**sender).filter(|(topic, client_id)| {
        !producers.entry(topic).or_insert_with(|| producers_of(topic)).contains(client_id)
    });
    for (topic, client_id) in unregistered.take(MAX_SENDERS) {
        listed.by_topic.entry(topic.clone()).or_default().insert(client_id.clone());
    }
    listed
}

fn count(open: &Open, check: impl Fn(&Half) -> i64) -> BTreeMap<String, OpenTransactionsOfGroup> {
    let mut groups: BTreeMap<&str, OpenTransactionsOfGroup> = BTreeMap::new();
    for (_, half) in open.halves_from(0) {
        let counted = groups.entry(&half.group).or_default();
        // A half message that was copied forward is older than its place in the log.
        if counted.open == 0 || half.stored_at < counted.stored_at {
            counted.asked = half.checks.count as i64;
            counted.next_check = check(half);
            counted.stored_at = half.stored_at;
        }
        counted.open += 1;
    }

    groups.into_iter().map(|(group, counted)| (group.to_owned(), counted)).collect()
}

/// Returns the fields that only the half message's record has. They stay empty if it cannot be read.
fn read(replica: &Replica, physical: u64) -> OpenTransaction {
    let bytes = replica.store.read_record(physical).unwrap_or_default();
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Default::default() };
    OpenTransaction {
        msg_id: properties::get(record.properties, names::UNIQ_KEY).unwrap_or_default().to_owned(),
        offset_msg_id: record.offset_msg_id(),
        topic: pending::target(&record).map_or("", |(topic, _)| topic).to_owned(),
        ..Default::default()
    }
}
