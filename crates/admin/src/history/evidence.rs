//! Queries the brokers for the records of a message, and for what each consumer group has done with them.

use std::collections::{BTreeMap, BTreeSet};

use client::broker::{Queue, body, consumer_offset};
use client::message::ReceivedMessage;
use client::resend::{copy_id, is_in_internal_topic, original_topic};
use client::{Client, RequestError, survey};
use protocol::bodies::group_lag::Page;
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_state::{Delivery, MessageState};
use protocol::codes::RequestCode;
use protocol::names::{DLQ_PREFIX, PENDING_TOPICS, is_system_group};
use protocol::requests::GetMessageState;

use super::records::Records;
use crate::AdminError;
use crate::extension::{if_permitted, if_supported};
use crate::groups::requests::groups_of;
use crate::parallel::pipelined;
use crate::search::{Search, UnreachableGroup};

/// How often the evidence is read while the message keeps getting new records.
const MAX_ROUNDS: usize = 3;
/// Maximum number of successive resends that are followed.
const MAX_RESENDS: usize = 16;

pub(super) struct Evidence {
    pub found: Found,
    /// About the record in the message's topic, or else about [`Records::last_pending`].
    pub main: Report,
    /// About each group's [`Records::last_retry`], if consumers read that.
    pub retries: BTreeMap<String, Report>,
}

pub(super) struct Found {
    pub records: Records,
    /// Whether the message certainly has no other records.
    pub is_complete: bool,
    pub unreachable: Vec<UnreachableGroup>,
}

#[derive(Default)]
pub(super) struct Report {
    pub state: MessageState,
    /// Whether it comes from a Java broker, which knows only offsets.
    pub has_only_offsets: bool,
}

/// A consumer stores a retry and then commits its offset, so the offsets count only if no record appeared while they
/// were read. The same holds for the commit of a transaction.
pub(super) async fn gather(search: &Search, asked: &ReceivedMessage) -> Result<Evidence, AdminError> {
    let mut evidence = read_reports(search, find(search, asked).await).await?;
    for _ in 0..MAX_ROUNDS {
        if !evidence.found.is_complete {
            break;
        }
        let again = find(search, asked).await;
        if again.is_complete && again.records == evidence.found.records {
            return Ok(evidence);
        }
        evidence = read_reports(search, again).await?;
    }

    evidence.found.is_complete = false;
    Ok(evidence)
}

async fn find(search: &Search, asked: &ReceivedMessage) -> Found {
    let topic = original_topic(asked).unwrap_or(&asked.topic);
    let result = search.related(&asked.id, topic).await;
    let mut found = Found {
        is_complete: result.is_complete(),
        records: Records::new(asked, result.messages),
        unreachable: result.unreachable,
    };

    let mut followed = BTreeSet::new();
    for _ in 0..MAX_RESENDS {
        let letters =
            Vec::from_iter(found.records.dead_letters().filter(|it| followed.insert(copy_id(it))).cloned());
        if letters.is_empty() {
            return found;
        }

        let copies = pipelined(&letters, async |letter| search.related(&copy_id(letter), topic).await).await;
        for (letter, copy) in letters.iter().zip(copies) {
            found.is_complete &= copy.is_complete();
            found.records.add_copy(letter, copy.messages);
        }
    }
    Found { is_complete: false, ..found }
}

async fn read_reports(search: &Search, found: Found) -> Result<Evidence, AdminError> {
    let records = &found.records;
    let subject = Some(&records.main).filter(|main| !is_in_internal_topic(main)).or(records.last_pending());
    let main = match subject {
        Some(record) => report(search, record, None).await?,
        None => Report::default(),
    };

    let is_read = |record: &ReceivedMessage| {
        !record.topic.starts_with(DLQ_PREFIX) && !PENDING_TOPICS.contains(&&*record.topic)
    };
    let last = records.retries.keys().filter_map(|group| Some((group, &records.last_retry(group)?.record)));
    let retries = pipelined(last.filter(|(_, record)| is_read(record)), async |(group, record)| {
        Ok((group.clone(), report(search, record, Some(group)).await?))
    });
    let retries = retries.await.into_iter().collect::<Result<_, AdminError>>()?;

    Ok(Evidence { found, main, retries })
}

async fn report(
    search: &Search,
    record: &ReceivedMessage,
    group: Option<&str>,
) -> Result<Report, AdminError> {
    let ReceivedMessage { broker_name, topic, .. } = record;
    let request = |client| async move {
        let header = GetMessageState { offset: record.log_offset, group: group.map(Into::into) };
        Ok(match if_supported(body(&client, RequestCode::GET_MESSAGE_STATE, &header).await)? {
            Some(state) => Report { state, has_only_offsets: false },
            None => Report { state: read_offsets(&client, record, group).await?, has_only_offsets: true },
        })
    };

    let response = search.call_group(broker_name, request).await;
    let response = response.ok_or_else(|| AdminError::NotReadable { topic: topic.clone() })?;
    let operation = format!("query {broker_name} for the consumers of topic {topic}");
    response.map_err(|source| AdminError::Server { operation, source })
}

async fn read_offsets(
    client: &Client,
    record: &ReceivedMessage,
    group: Option<&str>,
) -> Result<MessageState, RequestError> {
    let topic = record.topic.as_str();
    let mut groups = BTreeSet::from_iter(group.map(str::to_owned));
    if !is_in_internal_topic(record) && group.is_none() {
        let Some(listed) = if_permitted(groups_of(client, topic).await)? else {
            return Ok(MessageState { denied_groups: 1, ..MessageState::default() });
        };
        groups.extend(listed.group_list.into_iter().filter(|name| !is_system_group(name)));
    }

    let deliveries = pipelined(groups, async |group| {
        let committed = consumer_offset(client, &group, Queue { topic, id: record.queue_id }).await?;
        let connected = survey::consumers(client, &group).await?;
        let subscribed = original_topic(record).unwrap_or(topic);
        let online =
            connected.filter(|it| it.subscription_table.contains_key(subscribed)).unwrap_or_default();
        let delivery = Delivery {
            committed,
            clients: online.connection_set.len(),
            is_online: !online.connection_set.is_empty(),
            is_broadcasting: online.message_model == MessageModel::Broadcasting,
            is_passed: committed > Some(record.queue_offset),
            ..Delivery::default()
        };
        Ok((group, delivery))
    });
    let page: Page<_> = deliveries.await.into_iter().map(if_permitted).collect::<Result<_, _>>()?;
    Ok(MessageState {
        groups: page.items.into_iter().collect(),
        denied_groups: page.denied,
        ..MessageState::default()
    })
}
