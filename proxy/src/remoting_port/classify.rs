//! Decides where a request goes. A request that is not listed here never reaches a broker, so no client can send the
//! cluster's internal requests on a connection that has the proxy's certificate. No I/O.
//!
//! The proxy never guesses a broker group, not even for a topic that has only one. The client's route may be older than
//! the proxy's, and an offset that is committed on the wrong group skips messages.

use std::borrow::Cow;
use std::ops::Range;

use protocol::bodies::assignment::QueryAssignment;
use protocol::bodies::batch_ack::BatchAcks;
use protocol::bodies::lock::LockBatch;
use protocol::codes::RequestCode as Code;
use protocol::frame::FrameView;
use protocol::header::{Header, V5_0_0, language_name};
use protocol::json::{self, JsonBody};

use super::failure::Failure;

/// The version ordinals of the Java clients that name the broker group in their requests. 5.0.0 omits it in sends.
const V4_9_5: i32 = 403;
const V5_1_0: i32 = 433;
const SUPPORTED_VERSIONS: [Range<i32>; 2] = [V4_9_5..V5_0_0, V5_1_0..i32::MAX];
/// Maximum length of a name that the proxy keeps or passes to a name server.
pub const MAX_NAME_BYTES: usize = 512;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination<'a> {
    NameServer,
    Group(Cow<'a, str>),
    AnyGroup,
    AllGroups,
    /// The groups that have no outage.
    AvailableGroups,
    AnyGroupOfTopic(String),
    AllGroupsOfTopic(String),
}

/// Returns where a request goes.
///
/// # Errors
/// The request or its client is not supported.
pub fn destination<'a>(frame: &FrameView<'a>) -> Result<Destination<'a>, Failure> {
    let code = frame.code();
    // Every client gets routes. After an error it would report only a missing route, and not the remedy.
    if code == Code::GET_ROUTEINFO_BY_TOPIC {
        return Ok(Destination::NameServer);
    }

    // This includes heartbeats. A consumer that cannot pull would otherwise take queues from the rest of its group.
    if !is_supported_client(&frame.header) {
        let language = language_name(frame.header.language);
        return Err(Failure::UnsupportedClient { language, version: frame.header.version });
    }

    let field = |name| frame.header.ext.get(name);
    let group = match code {
        Code::SEND_MESSAGE_V2 | Code::SEND_BATCH_MESSAGE | Code::SEND_REPLY_MESSAGE_V2 => {
            // Without the short field names, a batch has the same code.
            field("n").or_else(|| field("bname"))
        }
        Code::SEND_MESSAGE
        | Code::SEND_REPLY_MESSAGE
        | Code::END_TRANSACTION
        | Code::RECALL_MESSAGE
        | Code::PULL_MESSAGE
        | Code::LITE_PULL_MESSAGE
        | Code::CONSUMER_SEND_MSG_BACK
        | Code::QUERY_CONSUMER_OFFSET
        | Code::UPDATE_CONSUMER_OFFSET
        | Code::SEARCH_OFFSET_BY_TIMESTAMP
        | Code::GET_MAX_OFFSET
        | Code::GET_MIN_OFFSET
        | Code::GET_EARLIEST_MSG_STORETIME
        | Code::POP_MESSAGE
        | Code::ACK_MESSAGE
        | Code::CHANGE_MESSAGE_INVISIBLETIME
        | Code::PEEK_MESSAGE
        | Code::NOTIFICATION
        | Code::POLLING_INFO => field("bname"),
        Code::BATCH_ACK_MESSAGE => Some(body::<BatchAcks>(frame)?.broker_name.into()),
        Code::LOCK_BATCH_MQ | Code::UNLOCK_BATCH_MQ => {
            let batch = body::<LockBatch>(frame)?;
            let Some(first) = batch.mq_set.first() else { return Ok(Destination::AnyGroup) };
            let has_one_group = batch.mq_set.iter().all(|queue| queue.broker_name == first.broker_name);
            has_one_group.then(|| first.broker_name.clone().into())
        }

        Code::HEART_BEAT | Code::UNREGISTER_CLIENT => return Ok(Destination::AllGroups),
        // The request names no topic, and a consumer without a proxy is known only to the brokers of its topics.
        Code::GET_CONSUMER_LIST_BY_GROUP => return Ok(Destination::AvailableGroups),
        Code::CHECK_CLIENT_CONFIG => return Ok(Destination::AnyGroup),
        // A request mode may be set only on the topic's own brokers.
        Code::QUERY_ASSIGNMENT => {
            return Ok(Destination::AnyGroupOfTopic(body::<QueryAssignment>(frame)?.topic));
        }
        Code::QUERY_MESSAGE => {
            return Ok(Destination::AllGroupsOfTopic(field("topic").unwrap_or_default().into_owned()));
        }
        _ => return Err(Failure::UnsupportedRequest(code)),
    };

    let group = group.filter(|name| (1..=MAX_NAME_BYTES).contains(&name.len()));
    group.map(Destination::Group).ok_or(Failure::NoGroup(code))
}

fn is_supported_client(header: &Header<'_>) -> bool {
    // OpenMessaging wraps the Java client.
    matches!(language_name(header.language), "JAVA" | "OMS")
        && SUPPORTED_VERSIONS.iter().any(|versions| versions.contains(&header.version))
}

fn body<T: JsonBody>(frame: &FrameView<'_>) -> Result<T, Failure> {
    json::check_request(frame.body)
        .and_then(|()| T::decode(frame.body))
        .map_err(|error| Failure::Malformed(format!("the body of request {}: {error}", frame.code())))
}

#[cfg(test)]
mod tests {
    use protocol::frame::{self, CommandHead, Decoded};
    use protocol::header::{Serialization, language_byte};
    use protocol::requests::Fields;

    use super::*;

    fn classify(head: CommandHead<'_>, fields: &[(&str, &str)], body: &str) -> Result<String, Failure> {
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, &head, &Fields(fields), body.as_bytes());
        let Decoded::Frame(frame, _) = frame::decode(&bytes) else { panic!("no frame") };
        destination(&frame).map(|destination| format!("{destination:?}"))
    }

    fn head(code: Code) -> CommandHead<'static> {
        CommandHead::request(Serialization::Json, code.0, 1)
    }

    #[test]
    fn request_goes_to_the_group_that_it_names_and_is_never_guessed() {
        let one = r#"{"mqSet":[{"brokerName":"a","queueId":0},{"brokerName":"a","queueId":1}]}"#;
        let two = r#"{"mqSet":[{"brokerName":"a","queueId":0},{"brokerName":"b","queueId":0}]}"#;
        let cases: [(_, &[(&str, &str)], _, _); 9] = [
            (Code::SEND_MESSAGE_V2, &[("b", "T"), ("n", "a")], "", Some(r#"Group("a")"#)),
            (Code::SEND_BATCH_MESSAGE, &[("bname", "a")], "", Some(r#"Group("a")"#)),
            (Code::SEND_MESSAGE_V2, &[("b", "T")], "", None),
            (Code::UPDATE_CONSUMER_OFFSET, &[("topic", "T"), ("bname", "")], "", None),
            (Code::LOCK_BATCH_MQ, &[], one, Some(r#"Group("a")"#)),
            (Code::LOCK_BATCH_MQ, &[], two, None),
            (Code::UNLOCK_BATCH_MQ, &[], "{}", Some("AnyGroup")),
            (Code::BATCH_ACK_MESSAGE, &[], r#"{"brokerName":"b"}"#, Some(r#"Group("b")"#)),
            (Code::QUERY_ASSIGNMENT, &[], r#"{"topic":"T"}"#, Some(r#"AnyGroupOfTopic("T")"#)),
        ];

        for (code, fields, body, expected) in cases {
            let expected = expected.map(str::to_owned).ok_or(Failure::NoGroup(code));
            assert_eq!(classify(head(code), fields, body), expected, "{code} {fields:?} {body}");
        }
    }

    #[test]
    fn only_clients_that_name_broker_groups_may_join_a_consumer_group() {
        for (language, version, is_supported) in [
            ("JAVA", 401, false),
            ("JAVA", 403, true),
            ("JAVA", 409, true),
            ("JAVA", 413, false),
            ("JAVA", 433, true),
            ("OMS", 479, true),
            ("GO", 479, false),
            ("CPP", 479, false),
        ] {
            let of = |code| CommandHead { language: language_byte(language), version, ..head(code) };
            let expected = if is_supported {
                Ok("AllGroups".to_owned())
            } else {
                Err(Failure::UnsupportedClient { language, version })
            };

            assert_eq!(classify(of(Code::HEART_BEAT), &[], "{}"), expected);
            assert_eq!(classify(of(Code::GET_ROUTEINFO_BY_TOPIC), &[], ""), Ok("NameServer".to_owned()));
        }
    }
}
