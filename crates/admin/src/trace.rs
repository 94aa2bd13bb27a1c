//! Reads the trace of a message: the records that remoting clients write to a trace topic.
//!
//! A message in that topic holds the records of several messages, and has their ids as its keys. Each record ends with
//! U+0002, and its fields are separated by U+0001. Older clients omit the fields in brackets.
//!
//! | Record | Further fields |
//! |---|---|
//! | `Pub` | time, region, producer group, topic, id, tag, keys, broker, size, duration, type, [offset id], success, [client] |
//! | `EndTransaction` | time, region, producer group, topic, id, tag, keys, broker, type, transaction id, state, from a check |
//! | `Recall` | time, region, producer group, topic, id, success |
//! | `SubBefore` | time, region, consumer group, request id, id, retries, keys, [client] |
//! | `SubAfter` | request id, id, duration, success, keys, [return type], [time, consumer group] |

use std::net::IpAddr;

use serde::Serialize;

use crate::search::{KeyQuery, Search, SearchKey, UnreachableGroup};

/// The trace of one message.
#[derive(Debug)]
pub struct Trace {
    /// In the order of their times.
    pub events: Vec<Event>,
    /// Broker groups that may have further records.
    pub unreachable: Vec<UnreachableGroup>,
    /// Whether a broker reached its result limit, so that the oldest records may be missing.
    pub is_truncated: bool,
}

/// One thing that a client did with the message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    pub step: Step,
    /// When it began, by the client's clock. `None` if only an older client's record of its end was found.
    pub time_ms: Option<i64>,
    /// The producer group or the consumer group.
    pub group: Option<String>,
    /// The address from which the record was sent.
    pub client: IpAddr,
    pub outcome: Outcome,
    pub duration_ms: Option<i64>,
    /// For a consumption: the number of attempts before this one.
    pub retries: Option<i64>,
    /// Pairs the two records of a consumption.
    #[serde(skip)]
    request_id: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    Send,
    /// The producer reported the result of its local transaction.
    EndTransaction,
    /// The producer responded to a status check by the broker.
    CheckTransaction,
    Recall,
    Consume,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Succeeded,
    Failed,
    /// The listener ran longer than the consumer's timeout.
    TimedOut,
    /// The listener threw an exception.
    Exception,
    Committed,
    RolledBack,
    /// The producer did not know the result of its transaction yet.
    Undecided,
    /// A consumption began, and there is no record of its end.
    Unfinished,
}

/// Finds the trace of the message with this unique key.
pub async fn find(search: &Search, trace_topic: &str, id: &str) -> Trace {
    let key = SearchKey::Application(id.to_owned());
    let found =
        search.by_key(&KeyQuery { topics: vec![trace_topic.to_owned()], key, times: 0..=i64::MAX }).await;
    let bodies = found.messages.iter().map(|message| (&message.body[..], message.born_host.ip()));
    Trace { events: decode(bodies, id), unreachable: found.unreachable, is_truncated: found.is_truncated }
}

/// Returns the events of one message. Skips the records of other messages, and those that are not trace records: any
/// producer can write to the topic.
fn decode<'a>(bodies: impl Iterator<Item = (&'a [u8], IpAddr)>, id: &str) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    for (body, client) in bodies {
        for record in String::from_utf8_lossy(body).split('\u{2}') {
            let Some(event) = decode_record(&Vec::from_iter(record.split('\u{1}')), id, client) else {
                continue;
            };
            // A client that repeats a send stores its records twice.
            let is_same = |known: &&mut Event| match event.step {
                Step::Consume => known.request_id == event.request_id,
                _ => **known == event,
            };
            match events.iter_mut().find(is_same) {
                Some(known) => known.merge(event),
                None => events.push(event),
            }
        }
    }
    events.sort_by_key(|event| event.time_ms.unwrap_or(i64::MAX));
    events
}

fn decode_record(fields: &[&str], id: &str, client: IpAddr) -> Option<Event> {
    let number = |index: usize| fields.get(index)?.parse::<i64>().ok();
    let success =
        |text: &str| text.parse().ok().map(|ok| if ok { Outcome::Succeeded } else { Outcome::Failed });
    let event = |step, outcome| Event {
        step,
        time_ms: number(1),
        group: fields.get(3).map(|group| (*group).to_owned()),
        client,
        outcome,
        duration_ms: None,
        retries: None,
        request_id: String::new(),
    };
    if *fields.get(if fields[0] == "SubAfter" { 2 } else { 5 })? != id {
        return None;
    }
    Some(match fields[0] {
        "Pub" => {
            let outcome = success(fields.get(13).or(fields.get(12))?)?;
            Event { duration_ms: number(10), ..event(Step::Send, outcome) }
        }
        "EndTransaction" => {
            let step = if *fields.get(12)? == "true" { Step::CheckTransaction } else { Step::EndTransaction };
            match fields[11] {
                "COMMIT_MESSAGE" => event(step, Outcome::Committed),
                "ROLLBACK_MESSAGE" => event(step, Outcome::RolledBack),
                _ => event(step, Outcome::Undecided),
            }
        }
        "Recall" => event(Step::Recall, success(fields.get(6)?)?),
        "SubBefore" => Event {
            retries: number(6),
            request_id: fields[4].to_owned(),
            ..event(Step::Consume, Outcome::Unfinished)
        },
        "SubAfter" => {
            // The return type is the ordinal of Java's `ConsumeReturnType`.
            let outcome = match (success(fields.get(4)?)?, number(6)) {
                (Outcome::Failed, Some(1)) => Outcome::TimedOut,
                (Outcome::Failed, Some(2)) => Outcome::Exception,
                (outcome, _) => outcome,
            };
            Event {
                time_ms: number(7),
                group: fields.get(8).map(|group| (*group).to_owned()),
                duration_ms: number(3),
                request_id: fields[1].to_owned(),
                ..event(Step::Consume, outcome)
            }
        }
        _ => return None,
    })
}

impl Event {
    /// Combines the records of the beginning and the end of a consumption, which may be stored in either order.
    fn merge(&mut self, other: Event) {
        if other.outcome == Outcome::Unfinished {
            (self.time_ms, self.group, self.retries) = (other.time_ms, other.group, other.retries);
        } else {
            (self.outcome, self.duration_ms) = (other.outcome, other.duration_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Brief = (Step, Option<i64>, String, Outcome, Option<i64>, Option<i64>);

    /// Decodes the records of message `ID`, written with `|` and `;` as separators.
    fn events(text: &str) -> Vec<Brief> {
        let body = text.replace('|', "\u{1}").replace(';', "\u{2}");
        let events = decode([(body.as_bytes(), IpAddr::from([10, 0, 0, 1]))].into_iter(), "ID");
        let brief = |it: Event| {
            (it.step, it.time_ms, it.group.unwrap_or_default(), it.outcome, it.duration_ms, it.retries)
        };
        events.into_iter().map(brief).collect()
    }

    #[test]
    fn the_two_records_of_an_attempt_are_one_event_in_either_order() {
        let text = "SubAfter|r2|ID|7|true|k|0|27|g;SubBefore|20|R|g|r2|ID|1|k;SubBefore|10|R|g|r1|ID|0|k|host;\
                    SubAfter|r1|ID|3|false|k|2;SubBefore|30|R|h|r3|ID|0|k;SubAfter|r4|ID|9|false|k|1;";
        let consume = |time, group: &str, outcome, duration, retries| {
            (Step::Consume, time, group.to_owned(), outcome, duration, retries)
        };
        let expected = [
            consume(Some(10), "g", Outcome::Exception, Some(3), Some(0)),
            consume(Some(20), "g", Outcome::Succeeded, Some(7), Some(1)),
            consume(Some(30), "h", Outcome::Unfinished, None, Some(0)),
            consume(None, "", Outcome::TimedOut, Some(9), None),
        ];
        assert_eq!(events(text), expected);
    }

    #[test]
    fn records_of_producers_are_read_in_every_version_and_only_once() {
        let text = "Pub|1|R|p|T|ID|||b:1|5|4|0|false;Pub|2|R|p|T|ID|||b:1|5|4|1|OFFSET|true|host;\
                    EndTransaction|3|R|p|T|ID|||b:1|2|TX|UNKNOW|false;\
                    EndTransaction|4|R|p|T|ID|||b:1|2|TX|COMMIT_MESSAGE|true;Recall|5|R|p|T|ID|true;";
        let produce =
            |step, time, outcome, duration| (step, Some(time), "p".to_owned(), outcome, duration, None);
        let expected = [
            produce(Step::Send, 1, Outcome::Failed, Some(4)),
            produce(Step::Send, 2, Outcome::Succeeded, Some(4)),
            produce(Step::EndTransaction, 3, Outcome::Undecided, None),
            produce(Step::CheckTransaction, 4, Outcome::Committed, None),
            produce(Step::Recall, 5, Outcome::Succeeded, None),
        ];
        assert_eq!(events(&text.repeat(2)), expected);
    }

    #[test]
    fn records_of_other_messages_and_truncated_records_are_skipped() {
        let text = ";text;Pub|1|R|p|T|OTHER|||b:1|5|4|0|O|true;Pub|1|R|p|T|ID;SubAfter|r|ID;\
                    EndTransaction|3|R|p|T|ID|||b:1;Recall|5|R|p|T|ID;New|1|R|p|T|ID";
        assert_eq!(events(text), []);
    }
}
