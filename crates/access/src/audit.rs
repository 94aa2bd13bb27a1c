//! Describes administrative changes for the audit log: which requests are changes, what they affect, and their new
//! values.
//!
//! Only listed header fields are repeated, and bodies are decoded into the handler's own type. So the log shows what the
//! handler sees, and neither signatures nor unknown fields.

use protocol::binary::Binary;
use protocol::bodies::acl::{AclInfo, REPLACE, UserInfo};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::route::TopicRouteData;
use protocol::bodies::subscription_group::{DeleteGroupList, SubscriptionGroupConfig, SubscriptionGroupList};
use protocol::bodies::topic_config::{CreateTopicList, DeleteTopicList};
use protocol::codes::RequestCode as Code;
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::mqtt::Delete;
use protocol::signature::{Secret, SortedFields};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::error::printable;
use crate::requirements::{Requirement, Server, changes_users};
use crate::user::subject_of;

/// Maximum number of resources named in one line.
const MAX_AUDITED: usize = 200;
/// Maximum size of the values in one line: twice the limit of one user's ACL.
const MAX_VALUES_BYTES: usize = 64 << 10;
/// Maximum length of one string, so that a long one does not displace the other values.
const MAX_STRING_CHARS: usize = 2_048;
const TRUNCATED: &str = "...(truncated)";
const REDACTED: &str = "(redacted)";
/// Parts of the names of settings that can contain a secret, in lower case.
const SECRET_SETTINGS: [&str; 5] = ["password", "secret", "token", "credential", "authenticationuser"];

/// An administrative change.
#[derive(Debug, PartialEq, Eq)]
pub struct Change {
    /// What it affects, such as `Topic:orders`.
    pub resource: String,
    /// The formatted new values. `None` if the body is a properties text, which the caller parses for [`settings`].
    pub values: Option<String>,
}

/// Describes a request. Returns `None` unless it is an administrative change.
pub fn change(server: &Server, frame: &FrameView<'_>) -> Option<Change> {
    let ext = &frame.header.ext;
    let named = |kind, field| format!("{kind}:{}", printable(&ext.get(field).unwrap_or_default()));
    let cluster = || format!("Cluster:{}", server.cluster().unwrap_or("*"));
    let required = || topics_and_groups(server, frame);
    let (resource, fields): (String, &[&str]) = match frame.code() {
        code if changes_users(code) => (
            format!("User:{}", printable(&subject_of(frame).unwrap_or_default())),
            &["policyType", "resource", REPLACE],
        ),
        Code::UPDATE_AND_CREATE_TOPIC => (
            named("Topic", "topic"),
            &[
                "readQueueNums",
                "writeQueueNums",
                "perm",
                "topicFilterType",
                "topicSysFlag",
                "order",
                "attributes",
            ],
        ),
        Code::DELETE_TOPIC_IN_BROKER | Code::REGISTER_TOPIC_IN_NAMESRV => (named("Topic", "topic"), &[]),
        Code::DELETE_TOPIC_IN_NAMESRV => (named("Topic", "topic"), &["clusterName"]),
        Code::UPDATE_AND_CREATE_TOPIC_LIST
        | Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
        | Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
        | Code::DELETE_TOPIC_IN_BROKER_LIST
        | Code::DELETE_SUBSCRIPTION_GROUP_LIST
        | Code::STORE_DEAD_LETTERS
        | Code::STORE_LOSSES
        | Code::SET_QUEUE_LAYOUT
        | Code::SET_MESSAGE_REQUEST_MODE => (required(), &[]),
        Code::DELETE_SUBSCRIPTIONGROUP => (required(), &["cleanOffset"]),
        Code::UPDATE_AND_GET_GROUP_FORBIDDEN => (required(), &["readable"]),
        Code::INVOKE_BROKER_TO_RESET_OFFSET => (required(), &["timestamp", "queueId", "offset"]),
        Code::CLONE_GROUP_OFFSET => (required(), &["srcGroup", "destGroup", "offline"]),
        Code::SKIP_MESSAGE | Code::DELETE_DEAD_LETTERS => (required(), &["queueId", "offset"]),
        Code::RESEND_DEAD_LETTER
        | Code::MARK_DEAD_LETTER_RESENT
        | Code::RESEND_MESSAGE
        | Code::DELETE_CONSUMER_OFFSETS
            if ext.get("dryRun").as_deref() == Some("true") =>
        {
            return None;
        }
        Code::DELETE_CONSUMER_OFFSETS => (required(), &["topic"]),
        Code::RESEND_DEAD_LETTER | Code::MARK_DEAD_LETTER_RESENT | Code::RESEND_MESSAGE => {
            (required(), &["offset", "newId"])
        }
        Code::RESTORE_TOPIC if ext.get("step").as_deref() == Some("poll") => return None,
        Code::RESTORE_TOPIC => {
            (named("Topic", "target"), &["topic", "time", "stranded", "force", "step", "task"])
        }
        Code::CONSUME_MESSAGE_DIRECTLY => (required(), &["clientId", "msgId"]),
        Code::TRIGGER_LITE_DISPATCH => (required(), &["clientId"]),
        Code::RESUME_CHECK_HALF_MESSAGE => (named("Message", "msgId"), &[]),
        Code::DECIDE_TRANSACTION => (named("Message", "msgId"), &["transactionId", "commit"]),
        Code::MQTT_DELETE => match Delete::from_bytes(frame.body) {
            Ok(Delete::Session { key }) => (format!("MqttSession:{}", printable(&key.client_id)), &[]),
            Ok(Delete::Retained { filter }) => (format!("Mqtt:{}", printable(&filter)), &[]),
            Err(_) => (cluster(), &[]),
        },
        Code::PUT_KV_CONFIG | Code::DELETE_KV_CONFIG => (named("Key", "key"), &["namespace", "value"]),
        Code::CONTROLLER_ELECT_MASTER if server.is_internal_request(frame) => return None,
        Code::CONTROLLER_ELECT_MASTER => (named("Broker", "brokerName"), &["brokerId", "designateElect"]),
        Code::CLEAN_BROKER_DATA => (named("Broker", "brokerName"), &["brokerControllerIdsToClean"]),
        Code::WIPE_WRITE_PERM_OF_BROKER | Code::ADD_WRITE_PERM_OF_BROKER => {
            (named("Broker", "brokerName"), &[])
        }
        Code::DELETE_EXPIRED_COMMITLOG | Code::CLEAN_EXPIRED_CONSUMEQUEUE | Code::CLEAN_UNUSED_TOPIC => {
            (cluster(), &[])
        }
        Code::UPDATE_BROKER_CONFIG | Code::UPDATE_NAMESRV_CONFIG | Code::UPDATE_CONTROLLER_CONFIG => {
            return Some(Change { resource: cluster(), values: None });
        }
        _ => return None,
    };
    let mut values = body_values(frame.code(), frame.body).unwrap_or_default();
    values.extend(fields.iter().filter_map(|field| Some(((*field).to_owned(), json!(ext.get(field)?)))));
    Some(Change { resource, values: Some(format(Value::Object(values))) })
}

/// Formats settings without their secrets.
pub fn settings(pairs: Vec<(String, String)>) -> String {
    let redact = |(key, value): (String, String)| {
        let name = key.to_ascii_lowercase();
        (
            key,
            if SECRET_SETTINGS.iter().any(|part| name.contains(part)) { REDACTED.to_owned() } else { value },
        )
    };
    format(pairs.into_iter().map(redact).collect())
}

/// Formats values as JSON of bounded size. It is printable ASCII, so a value cannot forge a line or control a terminal.
pub fn format(mut values: Value) -> String {
    shorten(&mut values);
    let mut text = String::new();
    for unit in values.to_string().encode_utf16() {
        match u8::try_from(unit) {
            _ if text.len() >= MAX_VALUES_BYTES => return text + TRUNCATED,
            Ok(byte @ b' '..=b'~') => text.push(byte.into()),
            _ => text += &format!("\\u{unit:04x}"),
        }
    }
    text
}

fn shorten(value: &mut Value) {
    match value {
        Value::Object(object) => {
            object.retain(|_, value| !value.is_null());
            object.values_mut().for_each(shorten);
        }
        Value::Array(list) => list.iter_mut().for_each(shorten),
        Value::String(text) => {
            // Some handlers ignore surrounding white space, so it must not hide a value.
            let mut rest = text.trim().chars();
            let start: String = rest.by_ref().take(MAX_STRING_CHARS).collect();
            *text = start + if rest.next().is_some() { TRUNCATED } else { "" };
        }
        _ => {}
    }
}

/// Returns `None` for a request without a body, and for a malformed body, which the handler rejects.
fn body_values(code: Code, body: &[u8]) -> Option<Map<String, Value>> {
    let mut values = match code {
        Code::CREATE_USER | Code::UPDATE_USER => {
            let mut user = UserInfo::decode(body).ok()?;
            for password in [&mut user.password, &mut user.previous_password].into_iter().flatten() {
                *password = Secret::new(REDACTED);
            }
            object(&user)
        }
        Code::CREATE_ACL | Code::UPDATE_ACL => object(&AclInfo::decode(body).ok()?),
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP => object(&SubscriptionGroupConfig::decode(body).ok()?),
        Code::SET_MESSAGE_REQUEST_MODE => object(&SetMessageRequestMode::decode(body).ok()?),
        Code::UPDATE_AND_CREATE_TOPIC_LIST => {
            list("topics", &CreateTopicList::decode(body).ok()?.topic_config_list)
        }
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST => {
            list("groups", &SubscriptionGroupList::decode(body).ok()?.group_config_list)
        }
        // The values repeat all names, because the resource has only the first ones.
        Code::DELETE_TOPIC_IN_BROKER_LIST => object(&DeleteTopicList::decode(body).ok()?),
        Code::DELETE_SUBSCRIPTION_GROUP_LIST => object(&DeleteGroupList::decode(body).ok()?),
        Code::REGISTER_TOPIC_IN_NAMESRV => list("queues", &TopicRouteData::decode(body).ok()?.queue_datas),
        Code::MQTT_DELETE => object(&match Delete::from_bytes(body).ok()? {
            Delete::Session { key } => json!({ "clientId": key.client_id, "user": key.user }),
            Delete::Retained { filter } => json!({ "retained": filter }),
        }),
        _ => None,
    }?;
    // Brokers take the user's name from the header, so the one in the body could mislead.
    values.retain(|name, _| name != "username" && name != "subject");
    Some(values)
}

fn object(body: &impl Serialize) -> Option<Map<String, Value>> {
    match serde_json::to_value(body) {
        Ok(Value::Object(object)) => Some(object),
        _ => None,
    }
}

fn list(name: &str, entries: &[impl Serialize]) -> Option<Map<String, Value>> {
    let first = serde_json::to_value(&entries[..entries.len().min(MAX_AUDITED)]).ok()?;
    Some(Map::from_iter([(name.to_owned(), first)]))
}

fn topics_and_groups(server: &Server, frame: &FrameView<'_>) -> String {
    let (mut fields, mut names, mut more) = (SortedFields::default(), Vec::new(), 0);
    // A malformed request is audited too, with the names that could be read.
    let _ = fields.read(&frame.header.ext);
    let _ = server.requirements(frame, &fields, &mut |requirement| match requirement {
        Requirement::On(kind, name, _) if names.len() < MAX_AUDITED => {
            names.push(format!("{kind:?}:{}", printable(name)))
        }
        _ => more += 1,
    });
    names.extend((more > 0).then(|| format!("{more} more")));
    names.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::signed;

    const READS: [&str; 7] = ["GET_", "LIST_", "QUERY_", "VIEW_", "SEARCH_", "CHECK_", "CONTROLLER_GET_"];
    const MESSAGING: &str = "SEND_MESSAGE SEND_MESSAGE_V2 SEND_BATCH_MESSAGE SEND_REPLY_MESSAGE SEND_REPLY_MESSAGE_V2 \
        RECALL_MESSAGE END_TRANSACTION PULL_MESSAGE LITE_PULL_MESSAGE UPDATE_CONSUMER_OFFSET CONSUMER_SEND_MSG_BACK \
        HEART_BEAT UNREGISTER_CLIENT LOCK_BATCH_MQ UNLOCK_BATCH_MQ POP_MESSAGE POP_LITE_MESSAGE ACK_MESSAGE \
        BATCH_ACK_MESSAGE CHANGE_MESSAGE_INVISIBLETIME NOTIFICATION LITE_SUBSCRIPTION_CTL START_POP_GROUP \
        MQTT_WRITE MQTT_READ MQTT_LEASE MQTT_FETCH";
    const SENT_BY_SERVERS: &str = "NOTIFY_CONSUMER_IDS_CHANGED NOTIFY_UNSUBSCRIBE_LITE NOTIFY_BROKER_ROLE_CHANGED \
        RESET_CONSUMER_CLIENT_OFFSET PUSH_REPLY_MESSAGE_TO_CLIENT PROXIED_CLIENTS CLIENT_PRESENCE PAUSE_QUEUES";
    const WITHOUT_EFFECT: &str = "PEEK_MESSAGE POLLING_INFO INVOKE_BROKER_TO_GET_CONSUMER_STATUS POP_ROLLBACK \
        RESET_MASTER_FLUSH_OFFSET CONTROLLER_APPLY_BROKER_ID MQTT_RETAINED MQTT_GET_SESSION MQTT_LIST_SESSIONS \
        MQTT_STATUS MQTT_BACKLOG FIND_MESSAGES";

    fn broker() -> Server {
        Server::Broker { cluster: "C".to_owned() }
    }

    #[test]
    fn every_request_code_is_audited_or_known_to_be_no_administrative_change() {
        let listed = Vec::from_iter(
            [MESSAGING, SENT_BY_SERVERS, WITHOUT_EFFECT].into_iter().flat_map(str::split_whitespace),
        );
        for code in Code::ALL {
            signed("root", &code.0.to_string(), |frame| {
                let is_exempt = READS.iter().any(|prefix| code.name().starts_with(prefix))
                    || listed.contains(&code.name())
                    || broker().is_internal_request(frame);
                assert_eq!(
                    change(&broker(), frame).is_none(),
                    is_exempt,
                    "{code}: audit it, or list it here"
                );
            });
        }
    }

    #[test]
    fn changes_have_their_new_values_and_no_secret() {
        let entry = json!({ "actions": ["Pub"], "decision": "Deny", "resource": "*", "sourceIps": ["::1"] });
        let acl = json!({ "policies": [{ "entries": [entry] }] });
        for (request, resource, values) in [
            (
                "3002 username=x {username:'y',userType:'Super',PassWord:'a',previous_password:'b',pw:'c'}",
                "User:x",
                json!({ "userType": "Super", "password": REDACTED, "previousPassword": REDACTED }),
            ),
            ("3002 username=x {quotas:{connections:5}}", "User:x", json!({ "quotas": { "connections": 5 } })),
            ("3001 username=x {password:'a", "User:x", json!({})),
            (format!("3007 subject=User:x {acl}").as_str(), "User:x", acl.clone()),
            ("3008 subject=User:x resource=Topic:T", "User:x", json!({ "resource": "Topic:T" })),
            ("5002 {topicList:['A','B']}", "Topic:A,Topic:B", json!({ "topicList": ["A", "B"] })),
            (
                "5003 {groupNameList:['G'],cleanOffset:true}",
                "Group:G",
                json!({ "cleanOffset": true, "groupNameList": ["G"] }),
            ),
            ("17 topic=T perm=4", "Topic:T", json!({ "perm": "4" })),
            ("222 topic=T group=G timestamp=7", "Group:G,Topic:T", json!({ "timestamp": "7" })),
            ("1002 brokerName=b brokerId=2 token=t", "Broker:b", json!({ "brokerId": "2" })),
        ] {
            let found = signed("root", request, |frame| change(&broker(), frame)).unwrap();
            let logged: Value = serde_json::from_str(&found.values.unwrap()).unwrap();
            assert_eq!((found.resource.as_str(), logged), (resource, values));
        }
        for key in
            ["initAuthenticationUser", "innerClientAuthenticationCredentials", "tls.server.keyPassword"]
        {
            assert_eq!(
                settings(vec![(key.to_owned(), "a".to_owned())]),
                json!({ key: REDACTED }).to_string()
            );
        }
    }

    #[test]
    fn values_are_escaped_and_bounded() {
        let value = json!("a\n\"\u{1b}\u{9b}\u{2028}b");
        let text = format(value.clone());
        assert!(text.bytes().all(|byte| byte.is_ascii_graphic()), "{text:?}");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
        let padded = format(json!(["a".repeat(1 << 17), " ".repeat(1 << 17) + "b"]));
        assert!(padded.ends_with(r#"a...(truncated)","b"]"#));
        assert_eq!(format(json!(vec![1; MAX_VALUES_BYTES])).len(), MAX_VALUES_BYTES + TRUNCATED.len());
    }
}
