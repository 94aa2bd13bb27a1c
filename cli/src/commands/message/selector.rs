//! Message selection options, shared by all `gantry message` subcommands.

use std::ops::RangeInclusive;

use admin::search::{KeyQuery, MAX_RESULTS_PER_BROKER, Search, SearchKey, SearchResult};
use clap::Args;
use client::message::ReceivedMessage;
use client::routes::Routes;
use protocol::message::read_offset_msg_id;

use crate::name_server::find_topic;
use crate::scan::Scan;
use crate::time::{self, Time};
use crate::{exit, output};

#[derive(Args)]
pub struct Selector {
    /// The message ID, or the offset message ID (broker address and commit log offset)
    #[arg(required_unless_present_any = ["key", "offset"], conflicts_with_all = ["key", "offset"])]
    id: Option<String>,
    /// Selects the messages with this key; if it contains spaces, those that have each word as a key
    #[arg(long, conflicts_with = "offset")]
    key: Option<String>,
    /// Searches only this topic; by default all topics
    #[arg(long)]
    topic: Option<String>,
    /// Selects the message at this queue offset
    #[arg(long, value_name = "N", requires_all = ["topic", "broker", "queue"])]
    offset: Option<i64>,
    /// The broker group of --offset
    #[arg(long, value_name = "NAME", requires = "offset")]
    broker: Option<String>,
    /// The queue ID of --offset
    #[arg(long, value_name = "N", requires = "offset")]
    queue: Option<i32>,
    /// Selects messages stored at or after this time: 2026-11-21T13:27:45+08:00 (UTC without a zone), epoch
    /// milliseconds, or a duration ago such as 1h30m
    #[arg(long, value_name = "TIME", value_parser = time::past)]
    since: Option<Time>,
    /// Selects messages stored at or before this time; same forms as --since
    #[arg(long, value_name = "TIME", value_parser = time::past)]
    until: Option<Time>,
    /// Selects at most the newest N messages
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..))]
    max: u32,
}

impl Selector {
    /// Returns at least one message, the oldest first.
    ///
    /// # Errors
    /// No message matches. The error reports where it searched.
    pub async fn find(&self, routes: &Routes, search: &Search) -> anyhow::Result<Vec<ReceivedMessage>> {
        self.since.iter().for_each(|time| time.announce("--since"));
        self.until.iter().for_each(|time| time.announce("--until"));
        if let Some(topic) = &self.topic {
            find_topic(routes, topic).await?;
        }

        let found = match (&self.id, &self.key) {
            (Some(id), _) => search.by_id(id, self.topic.as_deref()).await,
            (None, Some(key)) => self.by_key(search, SearchKey::Application(key.clone())).await,
            (None, None) => self.at_offset(routes).await?,
        };
        for unreachable in found.unreachable {
            output::note(&format!("gantry: {unreachable}; its messages are not shown"));
            exit::unreachable_broker(&unreachable.into()).iter().for_each(|remedy| output::note(remedy));
        }
        if found.has_denied_topics {
            output::note("gantry: topics that you may not read were not searched");
        }

        let messages = self.choose(found.messages);
        if messages.is_empty() {
            anyhow::bail!(self.not_found_message(search));
        }
        if found.is_truncated {
            output::note(
                "gantry: a broker gives only its newest messages with a key: older ones with --until TIME",
            );
        }
        Ok(messages)
    }

    fn times(&self) -> RangeInclusive<i64> {
        self.since.as_ref().map_or(0, |time| time.ms)..=self.until.as_ref().map_or(i64::MAX, |time| time.ms)
    }

    async fn by_key(&self, search: &Search, key: SearchKey) -> SearchResult {
        match &self.topic {
            Some(topic) => {
                search.by_key(&KeyQuery { topics: vec![topic.clone()], key, times: self.times() }).await
            }
            None => {
                search.in_all_topics(key, self.times(), MAX_RESULTS_PER_BROKER.max(self.max as usize)).await
            }
        }
    }

    async fn at_offset(&self, routes: &Routes) -> anyhow::Result<SearchResult> {
        // clap ensures that these options are given together.
        let (topic, broker) =
            (self.topic.as_deref().unwrap_or_default(), self.broker.as_deref().unwrap_or_default());
        let scan = Scan::start(routes.clone(), topic, "*").await?;
        let mut scan = scan.only(broker, self.queue.unwrap_or(0), self.offset.unwrap_or(0))?;
        Ok(SearchResult { messages: scan.next().await?.into_iter().collect(), ..SearchResult::default() })
    }

    fn choose(&self, mut messages: Vec<ReceivedMessage>) -> Vec<ReceivedMessage> {
        messages.retain(|message| self.times().contains(&message.store_timestamp));
        let older = messages.len().saturating_sub(self.max as usize);
        if older > 0 {
            output::note(&format!("gantry: {older} older messages are left out; --max N shows more"));
        }
        messages.split_off(older)
    }

    fn not_found_message(&self, search: &Search) -> String {
        let place = match &self.topic {
            Some(topic) => format!("topic {topic}; without --topic all topics are searched"),
            None => "any topic".to_owned(),
        };
        let times = if self.since.is_some() || self.until.is_some() { " at these times" } else { "" };
        match (&self.id, &self.key) {
            (Some(id), _) => match read_offset_msg_id(id) {
                Some((address, offset)) => format!(
                    "message {id} is not there{times}: it is that of the broker at {address}, position {offset} of its log; \
                     only the brokers of this cluster were searched: {}",
                    search.addresses().join(", ")
                ),
                None => format!("no message with id {id} is found{times} in {place}"),
            },
            (None, Some(key)) => format!("no message with key {key} is found{times} in {place}"),
            (None, None) => format!("the message at this offset is not there{times}, or cannot be read"),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::commands::message::text::tests::stored;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        selector: Selector,
    }

    fn read(line: &str) -> Result<Selector, clap::Error> {
        let words = std::iter::once("gantry").chain(line.split_whitespace());
        Command::try_parse_from(words).map(|command| command.selector)
    }

    #[test]
    fn message_is_selected_by_id_key_or_offset() {
        let good = ["ID", "ID --topic T", "--key k --since 2h", "--topic T --broker b --queue 0 --offset 7"];
        for line in good {
            assert!(read(line).is_ok(), "{line}");
        }
        let bad = [
            "",
            "ID --key k",
            "ID --offset 7 --topic T --broker b --queue 0",
            "--offset 7",
            "--topic T",
            "--queue 3",
        ];
        for line in bad {
            assert!(read(line).is_err(), "{line}");
        }
    }

    #[test]
    fn newest_messages_in_the_time_range_are_selected() {
        let all = || {
            (1..=5)
                .map(|time| ReceivedMessage { store_timestamp: time, ..stored("T", "") })
                .collect::<Vec<_>>()
        };
        let selected = |line: &str, since, until| -> Vec<i64> {
            let time = |ms: Option<i64>| ms.map(|ms| Time { text: String::new(), ms });
            let selector = Selector { since: time(since), until: time(until), ..read(line).unwrap() };
            selector.choose(all()).iter().map(|message| message.store_timestamp).collect()
        };
        assert_eq!(selected("ID", None, None), [1, 2, 3, 4, 5]);
        assert_eq!(selected("ID --max 2", None, Some(4)), [3, 4]);
        assert_eq!(selected("ID", Some(2), Some(3)), [2, 3]);
    }
}
