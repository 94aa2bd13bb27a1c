//! Adds members to groups within a budget, and removes those whose user has lost its permissions.

use std::collections::{BTreeMap, HashMap};

use access::Authorizer;
use protocol::bodies::heartbeat::{ConsumerData, SubscriptionData};

use super::{Clients, Consumers, Inner, Member, Members};
use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::catalog::tables::usage::string_bytes;

/// Approximate memory of a member, a consumer group and a subscription, without their strings.
const MEMBER_BYTES: usize = 320;
const GROUP_BYTES: usize = 1024;
const SUBSCRIPTION_BYTES: usize = 128;

impl Clients {
    /// Removes the members whose heartbeat would now be denied. Proxies do this for their own clients.
    pub fn revoke(&self, authorizer: &Authorizer, notify: impl Fn(&str) -> bool) {
        let groups = Vec::from_iter(self.inner.lock().consumers.keys().cloned());
        groups.iter().for_each(|group| self.revoke_consumers(authorizer, group, &notify));

        let mut inner = self.inner.lock();
        let mut producers = Vec::new();
        for (group, members) in &inner.producers {
            producers
                .extend(revoked(authorizer, None, members).map(|connection| (group.clone(), connection)));
        }
        for (group, connection) in producers {
            inner.unregister(connection, Some(&group), None, &notify);
        }
    }

    /// Does [`Clients::revoke`] for one consumer group.
    pub fn revoke_consumers(&self, authorizer: &Authorizer, group: &str, notify: impl Fn(&str) -> bool) {
        let mut inner = self.inner.lock();
        let Some(consumers) = inner.consumers.get(group) else { return };
        for connection in Vec::from_iter(revoked(authorizer, Some(group), &consumers.members)) {
            inner.unregister(connection, None, Some(group), &notify);
        }
    }
}

impl Inner {
    /// Registers a consumer. Returns whether the group changed, and whether the subscription is unknown.
    pub(super) fn register_consumer(
        &mut self,
        budget: &Budget,
        connection: u64,
        data: &ConsumerData,
        without_sub: bool,
        mut member: Member,
    ) -> Result<(bool, bool), ResponseError> {
        let name = &data.group_name;
        let sent = &data.subscription_data_set;
        let known = self.consumers.get_mut(name).and_then(|group| group.members.get_mut(&connection));
        if without_sub {
            let Some(known) = known else { return Ok((false, true)) };
            known.last_seen = member.last_seen;
            let bytes = known.reservation.amount();
            return budget.resize(&mut known.reservation, bytes).map(|()| (false, false));
        }

        member.topics = sent.iter().map(|subscription| subscription.topic.clone()).collect();
        let is_listed = known.as_ref().is_some_and(|known| known.client_id == member.client_id);
        let joining = member.renew_or_reserve(budget, name, known)?;
        let group = self.consumers.entry(name.clone()).or_insert_with(|| Consumers {
            consume_type: data.consume_type,
            message_model: data.message_model,
            from_where: data.consume_from_where,
            subscriptions: BTreeMap::new(),
            members: HashMap::new(),
            list: None,
            paused_until: None,
            reservation: Reservation::default(),
        });
        group.list.take_if(|_| !is_listed);

        let bytes = group.bytes_with(sent);
        if let Err(error) = budget.resize(&mut group.reservation, bytes) {
            if group.members.is_empty() {
                self.consumers.remove(name);
            }
            return Err(error);
        }

        group.consume_type = data.consume_type;
        group.message_model = data.message_model;
        group.from_where = data.consume_from_where;
        let changed = group.update(sent) || joining.is_some();
        if let Some(member) = joining {
            group.members.insert(connection, member);
            self.of_connection.entry(connection).or_default().0.insert(name.clone());
        }
        Ok((changed, false))
    }

    pub(super) fn register_producer(
        &mut self,
        budget: &Budget,
        connection: u64,
        group: &str,
        member: Member,
    ) -> Result<(), ResponseError> {
        let known = self.producers.get_mut(group).and_then(|members| members.get_mut(&connection));
        if let Some(member) = member.renew_or_reserve(budget, group, known)? {
            self.producers.entry(group.to_owned()).or_default().insert(connection, member);
            self.of_connection.entry(connection).or_default().1.insert(group.to_owned());
        }
        Ok(())
    }
}

impl Member {
    /// Replaces the `known` member of its connection. Without one, returns itself with a reservation.
    fn renew_or_reserve(
        self,
        budget: &Budget,
        group: &str,
        known: Option<&mut Box<Member>>,
    ) -> Result<Option<Box<Member>>, ResponseError> {
        let bytes = MEMBER_BYTES
            + 2 * group.len()
            + string_bytes(self.topics.iter().chain([&self.client_id, &self.addr]));
        let Some(known) = known else {
            return Ok(Some(Box::new(Member { reservation: budget.reserve(bytes)?, ..self })));
        };

        // A member that cannot grow must not expire.
        known.last_seen = self.last_seen;
        budget.resize(&mut known.reservation, bytes)?;
        **known = Member { reservation: std::mem::take(&mut known.reservation), ..self };
        Ok(None)
    }
}

impl Consumers {
    /// Estimates the memory of the group after [`Consumers::update`], which retains subscriptions of a higher version.
    fn bytes_with(&self, sent: &[SubscriptionData]) -> usize {
        let bytes = |new: &SubscriptionData| {
            let kept = self
                .subscriptions
                .get(&new.topic)
                .filter(|old| old.sub_version >= new.sub_version)
                .unwrap_or(new);
            // The topic is also the key.
            let texts = [&kept.topic, &kept.topic, &kept.sub_string, &kept.expression_type];
            SUBSCRIPTION_BYTES
                + string_bytes(kept.tags_set.iter().chain(texts))
                + kept.code_set.len() * size_of::<u64>()
        };
        GROUP_BYTES + sent.iter().map(bytes).sum::<usize>()
    }
}

/// Returns the connections of the members that lack a permission. `group` is `None` for producers, which need none.
fn revoked(authorizer: &Authorizer, group: Option<&str>, members: &Members) -> impl Iterator<Item = u64> {
    members.iter().filter_map(move |(connection, member)| {
        let topics = member.topics.iter().map(String::as_str);
        member.reservation.tenant()?.check(authorizer, group, topics).is_err().then_some(*connection)
    })
}
