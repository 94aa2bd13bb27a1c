//! Resends a stored message or a dead letter, to one consumer group or to a whole topic.
//!
//! The copy of a dead letter has an id that is derived from the dead letter's position. The brokers are asked for that id
//! first, so a dead letter is resent once, and no other state is needed.

use std::collections::BTreeSet;
use std::error::Error;

use client::broker::TIMEOUT;
use client::message::{Message, ReceivedMessage, WRONG_CHECKSUM, unique_key};
use client::producer::{Producer, ProducerOptions, Receipt, SendError};
use client::resend::{copy_id, is_in_internal_topic, original_topic, to_new_message};
use client::routes::{RouteError, Routes};
use client::{Call, CallError, RequestError};
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::message_state::Undeliverable;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::names::{DLQ_PREFIX, dlq_topic, is_system_group};
use protocol::requests::ResendDeadLetter;

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::groups::requests::groups_of;
use crate::history::{History, Outcome};
use crate::parallel::try_pipelined;
use crate::search::{LetterId, Search, UnreachableGroup};
use crate::system_topics::is_system_topic;
use crate::topics::Admin;

mod source;

/// Attempts of a send that is certainly not stored. Each goes to the next queue.
const MAX_SEND_ATTEMPTS: usize = 3;

/// Resends messages within one cluster.
pub struct Resender {
    routes: Routes,
    pub search: Search,
    brokers: Vec<BrokerGroup>,
    info: ClusterInfo,
    producer: Producer,
}

/// Who receives a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination<'a> {
    /// Only this consumer group, through its retry topic.
    Group(&'a str),
    /// All groups of the topic that the message names, once that is verified.
    OriginalTopic,
    /// All groups of a topic that the administrator has named.
    Topic(&'a str),
}

/// A copy that is checked and can be sent.
pub struct Prepared<'a> {
    pub new_id: String,
    /// What consumers will receive.
    pub message: Message,
    record: &'a ReceivedMessage,
    group: Option<&'a str>,
}

#[derive(Debug, thiserror::Error)]
pub enum ResendError {
    /// Nothing is stored. Other messages may still be resent.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Nothing is stored.
    #[error("{0}")]
    Lookup(#[from] UnreachableGroup),
    /// The copy may be stored.
    #[error(transparent)]
    Admin(#[from] AdminError),
    /// The copy may be stored.
    #[error(transparent)]
    Send(#[from] SendError),
}

/// Why a message is not resent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("message {id} is not resent, because its outcome is {outcome}")]
    NotStored { id: String, outcome: Outcome },
    #[error("it is not what was sent, {WRONG_CHECKSUM}")]
    Damaged,
    #[error("it does not say which topic it was sent to")]
    UnknownTopic,
    #[error("topic {0} is a system topic: messages can only be sent to user topics")]
    SystemTopic(String),
    #[error("topic {0} does not exist")]
    NoTopic(String),
    #[error("topic {0} does not have the original message, which has expired or was never sent there")]
    NoOriginal(String),
    #[error("{0} has no master; wait until it is back")]
    NoMaster(String),
    #[error("{0} runs Apache RocketMQ, and cannot resend to one group; resend to all groups")]
    ApacheBroker(String),
    #[error("cannot resend only to group {group}: {why}")]
    Undeliverable { group: String, why: Undeliverable },
    /// The remark of a broker of another version.
    #[error("{0}")]
    Other(String),
}

/// Returns the record to resend for a message. For a group that has a dead letter of it, that is the dead letter, so
/// that it counts as resent afterwards.
pub fn choose_record<'h>(history: &'h History, to: Destination<'_>) -> Result<&'h ReceivedMessage, Refusal> {
    match (history.outcome, to) {
        (Outcome::Stored, Destination::Group(group)) => {
            let track = history.groups.iter().find(|track| track.group == group);
            Ok(track.and_then(|track| track.dead_letter.as_ref()).unwrap_or(&history.message))
        }
        (Outcome::Stored | Outcome::Pending, Destination::OriginalTopic | Destination::Topic(_)) => {
            Ok(&history.message)
        }
        (outcome, _) => Err(Refusal::NotStored { id: history.message.id.clone(), outcome }),
    }
}

/// Returns whether a record is a dead letter that was resent. Fails if no copy is found and a broker group is missing.
pub async fn was_resent(search: &Search, letter: &ReceivedMessage) -> Result<bool, UnreachableGroup> {
    search.was_resent(letter_id(letter, &copy_id(letter)), original_topic(letter)).await
}

/// See [`Search::mark_resent`]. Does nothing for other messages than dead letters.
pub async fn mark_resent(search: &Search, letter: &ReceivedMessage) {
    search.mark_resent(letter_id(letter, &copy_id(letter))).await;
}

fn letter_id<'a>(letter: &'a ReceivedMessage, copy_id: &'a str) -> LetterId<'a> {
    LetterId { topic: &letter.topic, broker: &letter.broker_name, log_offset: letter.log_offset, copy_id }
}

impl Resender {
    /// Connects to the cluster. Copies for a whole topic are sent as `producer_group`.
    pub async fn start(routes: &Routes, producer_group: &str) -> Result<Resender, AdminError> {
        let brokers = broker_groups(routes).await?;
        let options = ProducerOptions {
            group: producer_group.to_owned(),
            retries: 0,
            timeout: 2 * TIMEOUT,
            ..ProducerOptions::default()
        };
        Ok(Resender {
            routes: routes.clone(),
            search: Search::on(routes, brokers.clone()).await,
            brokers,
            info: Admin::new(routes.clone()).cluster_info().await?,
            producer: Producer::new(routes.clone(), options),
        })
    }

    /// Checks that a record can be resent, and stores nothing.
    pub async fn prepare<'a>(
        &self,
        record: &'a ReceivedMessage,
        to: Destination<'a>,
    ) -> Result<Prepared<'a>, ResendError> {
        if record.damage == Some(WRONG_CHECKSUM) {
            return Err(Refusal::Damaged.into());
        }
        let topic = match to {
            Destination::Topic(topic) => topic,
            Destination::Group(_) | Destination::OriginalTopic => {
                original_topic(record).ok_or(Refusal::UnknownTopic)?
            }
        };
        self.check_topic(topic).await?;

        let source = match to {
            Destination::OriginalTopic => source::verify(&self.search, record, topic).await?,
            Destination::Group(group) if is_in_internal_topic(record) && record.topic != dlq_topic(group) => {
                None
            }
            Destination::Group(_) | Destination::Topic(_) => Some(record.clone()),
        };
        let source = source.ok_or_else(|| Refusal::NoOriginal(topic.to_owned()))?;

        let group = if let Destination::Group(group) = to { Some(group) } else { None };
        let new_id = match group {
            _ if record.topic.starts_with(DLQ_PREFIX) => copy_id(record),
            Some(_) => record.id.clone(),
            None => unique_key(),
        };

        let prepared = Prepared { new_id, message: to_new_message(&source, topic), record, group };
        if let Some(group) = group {
            self.send_to_group(&prepared, group, true).await?;
        }
        Ok(prepared)
    }

    /// Stores the copy. Returns where, if it is in a topic; that for one group is on the broker group of its source.
    pub async fn send(&self, prepared: &Prepared<'_>) -> Result<Option<Receipt>, ResendError> {
        let receipt = match prepared.group {
            Some(group) => self.send_to_group(prepared, group, false).await.map(|()| None)?,
            None => Some(self.send_to_topic(&prepared.new_id, &prepared.message).await?),
        };
        mark_resent(&self.search, prepared.record).await;
        Ok(receipt)
    }

    /// Sends a message at most once: it is not repeated if its response is lost, which could hide a stored copy.
    pub async fn send_to_topic(&self, id: &str, message: &Message) -> Result<Receipt, SendError> {
        for _ in 1..MAX_SEND_ATTEMPTS {
            match self.producer.send_as(id.to_owned(), message).await {
                Err(error) if is_certainly_not_stored(&error) => {
                    _ = self.routes.refresh(&message.topic).await
                }
                result => return result,
            }
        }
        self.producer.send_as(id.to_owned(), message).await
    }

    /// Rejects a system topic, and a missing topic, which a send would create.
    pub async fn check_topic(&self, topic: &str) -> Result<(), ResendError> {
        if is_system_topic(topic, &self.info) {
            return Err(Refusal::SystemTopic(topic.to_owned()).into());
        }
        match self.routes.refresh(topic).await {
            Err(RouteError::NoTopic(topic)) => Err(Refusal::NoTopic(topic).into()),
            route => Ok(route.map(drop).map_err(AdminError::from)?),
        }
    }

    /// Returns the consumer groups that receive a copy which is sent to a whole topic.
    pub async fn receivers(&self, topic: &str) -> Result<BTreeSet<String>, AdminError> {
        let request = |client| async move {
            client::none_on(ResponseCode::TOPIC_NOT_EXIST, groups_of(&client, topic).await)
        };
        let lists = try_pipelined(&self.brokers, async |broker| {
            broker.call(self.routes.connections(), "list the consumer groups", request).await
        });
        let names = lists.await?.into_iter().flatten().flat_map(|list| list.group_list);
        Ok(names.filter(|name| !is_system_group(name)).collect())
    }

    /// Has the master that stores the record make the copy.
    async fn send_to_group(
        &self,
        prepared: &Prepared<'_>,
        group: &str,
        dry_run: bool,
    ) -> Result<(), ResendError> {
        let Prepared { record, new_id, .. } = prepared;
        let name = &record.broker_name;
        let broker = self.brokers.iter().find(|broker| broker.name == *name && broker.master.is_some());
        let broker = broker.ok_or_else(|| Refusal::NoMaster(name.clone()))?;

        let is_letter = record.topic.starts_with(DLQ_PREFIX);
        let code = if is_letter { RequestCode::RESEND_DEAD_LETTER } else { RequestCode::RESEND_MESSAGE };
        let header = ResendDeadLetter {
            group: group.into(),
            offset: record.log_offset,
            new_id: new_id.into(),
            dry_run,
        };
        let request = |client| async move {
            // The response waits for the disk and the slaves.
            let call = Call { client: &client, code, timeout: 2 * TIMEOUT };
            let response = call.send(&header, &[]).await?;
            match response.code {
                ResponseCode::SUCCESS => Ok(Ok(())),
                ResponseCode::REQUEST_CODE_NOT_SUPPORTED => Ok(Err(Refusal::ApacheBroker(name.clone()))),
                ResponseCode::ILLEGAL_OPERATION => Ok(Err(match Undeliverable::decode(&response.body) {
                    Ok(why) => Refusal::Undeliverable { group: group.to_owned(), why },
                    Err(_) => Refusal::Other(response.remark.unwrap_or_default()),
                })),
                _ => Err(call.rejected(response)),
            }
        };
        Ok(broker.call_master(self.routes.connections(), "resend a message", request).await??)
    }
}

fn is_certainly_not_stored(error: &SendError) -> bool {
    let mut causes = std::iter::successors(Some(error as &dyn Error), |cause| (*cause).source());
    matches!(
        causes.find_map(|cause| cause.downcast_ref()),
        Some(
            RequestError::Call(CallError::Connect { .. })
                | RequestError::Rejected { code: ResponseCode::NO_PERMISSION, .. }
        )
    )
}
