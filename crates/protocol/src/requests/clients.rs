//! Headers for client management: heartbeat, unregistration, group membership and running info (codes 34, 35, 38, 40,
//! 307). See "Heartbeats" in docs/internals/protocol.md.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::{DecodeExt, MissingField, headers};
use crate::header::ExtFields;
use crate::json;

headers! {
    /// The response to HEART_BEAT (34); 5.x clients then send only fingerprints of unchanged subscriptions.
    HeartbeatReply {
        /// Whether fingerprints are understood.
        heartbeat_v2: bool = "IS_SUPPORT_HEART_BEAT_V2",
        /// Whether the subscription changed.
        sub_change: bool = "IS_SUB_CHANGE",
    }

    /// UNREGISTER_CLIENT (35).
    UnregisterClient<'a> {
        /// Client id.
        client_id: Cow<'a, str> = "clientID",
        /// Producer group it leaves.
        producer_group: Option<Cow<'a, str>> = "producerGroup",
        /// Consumer group it leaves.
        consumer_group: Option<Cow<'a, str>> = "consumerGroup",
    }

    /// GET_CONSUMER_LIST_BY_GROUP (38), NOTIFY_CONSUMER_IDS_CHANGED (40), GET_CONSUMER_CONNECTION_LIST (203).
    ConsumerGroup<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
    }

    /// GET_PRODUCER_CONNECTION_LIST (204).
    ProducerGroup<'a> {
        /// Producer group.
        producer_group: Cow<'a, str> = "producerGroup",
    }

    /// GET_CONSUMER_RUNNING_INFO (307), to a broker and from it to the client.
    GetConsumerRunningInfo<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Client id of the consumer.
        client_id: Cow<'a, str> = "clientId",
        /// Whether the client should include a thread dump.
        jstack_enable: bool = "jstackEnable" or false,
    }
}

/// UNREGISTER_CLIENT (35) as NewLife.RocketMQ sends it: all in the body, nothing in the header.
#[derive(Serialize, Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct UnregisterBody {
    #[serde(rename = "clientID")]
    client_id: String,
    producer_group: Option<String>,
    consumer_group: Option<String>,
}

impl<'a> UnregisterClient<'a> {
    /// Decodes the request from the header, or from the body if the header has no fields. Java brokers accept such a
    /// request too.
    ///
    /// # Errors
    /// The header has fields, but not the client's id.
    pub fn read(ext: &ExtFields<'a>, body: &[u8]) -> Result<Self, MissingField> {
        if !matches!(ext, ExtFields::None) {
            return Self::decode(ext);
        }
        let body: UnregisterBody = json::from_slice(body).unwrap_or_default();
        Ok(UnregisterClient {
            client_id: body.client_id.into(),
            producer_group: body.producer_group.map(Cow::Owned),
            consumer_group: body.consumer_group.map(Cow::Owned),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_puts_its_fields_into_the_body_leaves_its_groups() {
        let body = br#"{"ClientId":"10.0.0.9@7","ProducerGroup":"G","ConsumerGroup":"G"}"#;
        let read = UnregisterClient::read(&ExtFields::None, body).unwrap();
        assert_eq!((&*read.client_id, read.producer_group.as_deref()), ("10.0.0.9@7", Some("G")));
        assert_eq!(read.consumer_group.as_deref(), Some("G"));
        let nothing = UnregisterClient::read(&ExtFields::None, b"").unwrap();
        assert_eq!((nothing.producer_group, nothing.consumer_group), (None, None));
        let without_id = ExtFields::Json(r#"{"consumerGroup":"G"}"#);
        assert_eq!(UnregisterClient::read(&without_id, body), Err(MissingField("clientID")));
    }
}
