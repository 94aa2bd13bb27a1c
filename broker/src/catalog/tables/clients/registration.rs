//! Adds members to groups within a budget, and removes those whose user has lost its permissions.

use std::collections::HashMap;
use std::time::Instant;

use access::Authorizer;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, MessageModel};

use super::filters::{GroupFilters, OwnFilter, Source};
use super::{Clients, Consumers, Inner, Member, Members};
use crate::base::budget::Budget;
use crate::base::error::ResponseError;
use crate::catalog::tables::usage::string_bytes;

/// Approximate memory of a member and of a consumer group, without their strings.
const MEMBER_BYTES: usize = 320;
const GROUP_BYTES: usize = 1024;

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
        let reads_retries = data.consume_type != ConsumeType::ConsumeActively
            && data.message_model == MessageModel::Clustering;
        if let Some(group) = self.consumers.get_mut(name).filter(|_| reads_retries) {
            group.without_retries_since = member.last_seen;
        }

        let known = self.consumers.get_mut(name).and_then(|group| group.members.get_mut(&connection));
        if without_sub {
            let Some(known) = known else { return Ok((false, true)) };
            known.last_seen = member.last_seen;
            let bytes = known.reservation.amount();
            return budget.resize(&mut known.reservation, bytes).map(|()| (false, false));
        }

        let is_listed = known.as_ref().is_some_and(|known| known.client_id == member.client_id);
        // A member that cannot grow must not expire.
        let old_filters = known.map_or_else(Vec::new, |known| {
            known.last_seen = member.last_seen;
            known.filters.clone()
        });

        let mut created = None;
        let group = match self.consumers.get_mut(name) {
            Some(group) => group,
            None => created.insert(Consumers::new(budget, data, member.last_seen)?),
        };
        let source = Source { language: member.language, is_proxied: member.peer != connection };
        let new_filters = group.filters.share(budget, data, source)?;
        member.filters = new_filters.clone();
        member.is_broadcasting = data.message_model == MessageModel::Broadcasting;
        let joining = member.renew_or_reserve(budget, name, group.members.get_mut(&connection))?;

        group.list.take_if(|_| !is_listed);
        group.consume_type = data.consume_type;
        group.message_model = data.message_model;
        group.from_where = data.consume_from_where;
        let changed = group.filters.replace(&old_filters, &new_filters) || joining.is_some();
        if let Some(member) = joining {
            group.members.insert(connection, member);
            self.of_connection.entry(connection).or_default().0.insert(name.clone());
        }
        self.consumers.extend(created.map(|group| (name.clone(), group)));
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
            + self.filters.len() * size_of::<OwnFilter>()
            + string_bytes([&self.client_id, &self.addr]);
        let Some(known) = known else {
            return Ok(Some(Box::new(Member { reservation: budget.reserve(bytes)?, ..self })));
        };

        // A member that cannot grow must not expire.
        known.last_seen = self.last_seen;
        budget.resize(&mut known.reservation, bytes)?;
        **known =
            Member { joined: known.joined, reservation: std::mem::take(&mut known.reservation), ..self };
        Ok(None)
    }
}

impl Consumers {
    fn new(budget: &Budget, data: &ConsumerData, now: Instant) -> Result<Consumers, ResponseError> {
        Ok(Consumers {
            consume_type: data.consume_type,
            message_model: data.message_model,
            from_where: data.consume_from_where,
            filters: GroupFilters::default(),
            without_retries_since: now,
            members: HashMap::new(),
            list: None,
            paused_until: None,
            _reservation: budget.reserve(GROUP_BYTES)?,
        })
    }
}

/// Returns the connections of the members that lack a permission. `group` is `None` for producers, which need none.
fn revoked(authorizer: &Authorizer, group: Option<&str>, members: &Members) -> impl Iterator<Item = u64> {
    members.iter().filter_map(move |(connection, member)| {
        let topics = member.filters.iter().map(|own| own.filter.data.topic.as_str());
        member.reservation.tenant()?.check(authorizer, group, topics).is_err().then_some(*connection)
    })
}
