//! Administration of MQTT sessions and retained messages. Only the master of the home group has them.

use std::time::Duration;

use client::Connections;
use client::broker::TIMEOUT;
use client::message::{ReceivedMessage, each_record};
use client::mqtt::{binary, status};
use client::{Call, RequestError};
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::names::property;
use protocol::mqtt::{
    Delete, InFlight, ListRetained, ListSessions, NEVER_EXPIRES_S, RetainedPage, SessionKey, SessionPage,
    SessionState, SessionSummary, Status,
};

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, without_master};
use crate::parallel::spawn_all;

mod json;

pub use json::{session_json, state_json, status_json};

/// Maximum number of sessions or retained messages per request.
pub const MAX_PAGE: u32 = 1_000;
/// A list of retained messages ends with the response that brings it above this size.
const MAX_PAGE_BYTES: usize = 4 << 20;
/// Longer than a master waits for its disk and its slaves.
const DELETE_TIMEOUT: Duration = Duration::from_secs(30);
/// Requests that a deletion may send in addition to one per hundred retained messages. Without a limit it would not
/// end while clients keep publishing.
const EXTRA_DELETE_REQUESTS: u64 = 100;

/// The broker group that has the MQTT state.
#[derive(Clone)]
pub struct Home {
    /// The broker group, which has a master.
    pub group: BrokerGroup,
    /// Its counts when it was found.
    pub status: Status,
    /// Other broker groups with MQTT state, which no gateway uses.
    pub former: Vec<String>,
    /// Broker groups that could not be queried, so one of them may be the real home. Empty if gateways use this one.
    pub unknown: Vec<String>,
    connections: Connections,
}

/// Why the home group could not be determined.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// No master knows the request.
    #[error(
        "the brokers do not support MQTT sessions and retained messages: they are Java brokers, or older than this \
         version of Gantry"
    )]
    Unsupported,
    /// The state can only be in a broker group without a master.
    #[error("the MQTT state may be in {0}, where no master is registered; try again when it is available")]
    NoMaster(String),
    /// A master that may have the state failed or denied the request.
    #[error("{0}")]
    Failed(#[source] AdminError),
    /// The name servers serve several clusters, or `mqttHomeGroup` was changed.
    #[error("several broker groups have MQTT state: {0}; all gateways need the same mqttHomeGroup")]
    Several(String),
}

/// Part of the list of retained messages.
#[derive(Default)]
pub struct RetainedList {
    /// Sorted by [`name`]. The `born_timestamp` of each is when it was published.
    pub messages: Vec<ReceivedMessage>,
    /// The `after` of the next part, which may be empty. `None` at the end of the list.
    pub next: Option<String>,
}

/// Returns the MQTT topic name of a message that an MQTT client published.
pub fn name(message: &ReceivedMessage) -> Option<&str> {
    message.property(property::NAME)
}

/// Returns the QoS with which an MQTT client published a message.
pub fn qos(message: &ReceivedMessage) -> Option<u8> {
    message.property(property::QOS)?.parse().ok()
}

/// Returns when a message expires, in Unix milliseconds, if its publisher set an expiry interval.
pub fn expires_ms(message: &ReceivedMessage) -> Option<i64> {
    message.property(property::EXPIRES)?.parse().ok()
}

/// Returns when an offline session expires, in Unix milliseconds, if it ever does.
pub fn session_expires_ms(session: &SessionSummary) -> Option<i64> {
    let expires = !session.is_connected && session.expiry_s != NEVER_EXPIRES_S;
    expires.then(|| session.changed_ms.saturating_add(i64::from(session.expiry_s) * 1_000))
}

/// Returns the packet with which the client continues a delivery.
pub fn awaited_packet(delivery: &InFlight) -> &'static str {
    match (delivery.qos, delivery.is_received) {
        (2, true) => "PUBCOMP",
        (2, false) => "PUBREC",
        _ => "PUBACK",
    }
}

/// Returns whether a text is a valid topic filter (MQTT 3.1.1, 4.7).
pub fn is_filter(text: &str) -> bool {
    let before_hash = if text == "#" { "" } else { text.strip_suffix("/#").unwrap_or(text) };
    (1..=usize::from(u16::MAX)).contains(&text.len())
        && before_hash.split('/').all(|level| level == "+" || !level.contains(['+', '#', '\0']))
}

/// Queries all masters for the home group. Returns `None` if none of `groups` has MQTT state.
///
/// # Errors
/// A broker group that cannot be queried is an error only if no other has the state.
pub async fn find_home(connections: &Connections, groups: &[BrokerGroup]) -> Result<Option<Home>, HomeError> {
    let queries = groups.iter().map(|group| {
        let (group, connections) = (group.clone(), connections.clone());
        let query = |client| async move { status(&client).await };
        async move { group.call_master(&connections, "read the MQTT status", query).await }
    });
    let (mut homes, mut unknown, mut failure, mut is_supported) = (Vec::new(), Vec::new(), None, false);
    for (group, result) in groups.iter().zip(spawn_all(queries).await) {
        match result {
            Ok(Some(status)) if status.is_home => homes.push((group, status)),
            Ok(status) => is_supported |= status.is_some(),
            Err(error) => {
                unknown.push(group.name.clone());
                failure = failure.or(group.master.is_some().then_some(error));
            }
        }
    }
    let mut former = Vec::from_iter(homes.iter().map(|(group, _)| group.name.clone()));
    if homes.len() > 1 {
        homes.retain(|(_, status)| status.gateways > 0);
        if homes.len() != 1 {
            return Err(HomeError::Several(former.join(", ")));
        }
    }
    match (homes.pop(), failure) {
        (Some((group, status)), _) => {
            former.retain(|name| *name != group.name);
            unknown.retain(|_| status.gateways == 0);
            Ok(Some(Home { group: group.clone(), status, former, unknown, connections: connections.clone() }))
        }
        (None, Some(error)) => Err(HomeError::Failed(error)),
        (None, None) if !unknown.is_empty() => Err(HomeError::NoMaster(without_master(groups).join(", "))),
        (None, None) if is_supported => Ok(None),
        (None, None) => Err(HomeError::Unsupported),
    }
}

impl Home {
    /// Returns up to `limit` sessions whose client IDs begin with `prefix`, sorted by client ID and user.
    pub async fn sessions(
        &self,
        prefix: &str,
        after: Option<SessionKey>,
        limit: u32,
    ) -> Result<SessionPage, AdminError> {
        let request = ListSessions { client_id_prefix: prefix.to_owned(), after, limit: limit.min(MAX_PAGE) };
        self.call("list MQTT sessions", RequestCode::MQTT_LIST_SESSIONS, request.to_bytes()).await
    }

    /// Returns the sessions with exactly this client ID: that of `user`, or those of up to [`MAX_PAGE`] users.
    pub async fn find_sessions(
        &self,
        client_id: &str,
        user: Option<&str>,
    ) -> Result<Vec<SessionSummary>, AdminError> {
        let mut after = None;
        loop {
            // Exact matches sort before the longer IDs with that prefix.
            let SessionPage { mut sessions, has_more } = self.sessions(client_id, after, MAX_PAGE).await?;
            after = sessions.last().map(|last| last.key.clone());
            after = after.filter(|last| has_more && last.client_id == client_id);
            sessions
                .retain(|it| it.key.client_id == client_id && user.is_none_or(|user| it.key.user == user));
            if !sessions.is_empty() || after.is_none() {
                return Ok(sessions);
            }
        }
    }

    /// Returns the subscriptions and deliveries of a session, or `None` if it does not exist.
    pub async fn session(&self, key: &SessionKey) -> Result<Option<SessionState>, AdminError> {
        self.call("read the MQTT session", RequestCode::MQTT_GET_SESSION, key.to_bytes()).await
    }

    /// Deletes a session, ends its connection and publishes its will. Returns whether it existed.
    pub async fn delete_session(&self, key: &SessionKey) -> Result<bool, AdminError> {
        let request = Delete::Session { key: key.clone() }.to_bytes();
        Ok(self.call::<u64>("delete the MQTT session", RequestCode::MQTT_DELETE, request).await? > 0)
    }

    /// Returns up to `limit` retained messages whose names follow `after`; fewer if they are large.
    pub async fn retained(
        &self,
        filter: Option<&str>,
        after: &str,
        limit: u32,
    ) -> Result<RetainedList, AdminError> {
        const OPERATION: &str = "list retained messages";
        let mut list = RetainedList { messages: Vec::new(), next: Some(after.to_owned()) };
        let (mut limit, mut bytes) = (limit.min(MAX_PAGE), 0);
        while limit > 0
            && bytes <= MAX_PAGE_BYTES
            && let Some(after) = list.next
        {
            let request = ListRetained { filter: filter.map(str::to_owned), after, before: None, limit };
            let page: RetainedPage =
                self.call(OPERATION, RequestCode::MQTT_RETAINED, request.to_bytes()).await?;
            for (_, record) in &page.messages {
                let message = each_record(record, &self.group.name).next().flatten();
                list.messages.push(message.ok_or_else(|| AdminError::Server {
                    operation: OPERATION.to_owned(),
                    source: RequestError::Unreadable {
                        addr: self.group.name.clone(),
                        request: RequestCode::MQTT_RETAINED.name(),
                        problem: "a record is damaged".to_owned(),
                    },
                })?);
                (limit, bytes) = (limit.saturating_sub(1), bytes + record.len());
            }
            list.next = page.next;
        }
        Ok(list)
    }

    /// Deletes the retained messages that match a filter, and adds their number to `deleted`, also before an error.
    /// Calls `on_progress` with that sum. Returns false if some may be left, because clients keep publishing them.
    pub async fn delete_retained(
        &self,
        filter: &str,
        deleted: &mut u64,
        on_progress: &dyn Fn(u64),
    ) -> Result<bool, AdminError> {
        for _ in 0..self.status.retained / 100 + EXTRA_DELETE_REQUESTS {
            let request = Delete::Retained { filter: filter.to_owned() }.to_bytes();
            match self.call::<u64>("delete retained messages", RequestCode::MQTT_DELETE, request).await? {
                0 => return Ok(true),
                count => *deleted += count,
            }
            on_progress(*deleted);
        }
        Ok(false)
    }

    async fn call<T: Binary>(
        &self,
        operation: &str,
        code: RequestCode,
        body: Vec<u8>,
    ) -> Result<T, AdminError> {
        let timeout = if code == RequestCode::MQTT_DELETE { DELETE_TIMEOUT } else { TIMEOUT };
        let call = |client| async move { binary(Call { client: &client, code, timeout }, &body).await };
        self.group.call_master(&self.connections, operation, call).await
    }
}

#[cfg(test)]
mod tests {
    use protocol::codes::ResponseCode;

    use protocol::message::NewRecord;

    use super::*;
    use client::mock_server::{self, MockRequest, MockResponse};
    use client::read_endpoints::ReadEndpoints;

    fn group(name: &str, master: Option<String>) -> BrokerGroup {
        BrokerGroup { name: name.to_owned(), master, read_endpoints: ReadEndpoints::of_members(&[].into()) }
    }

    /// Starts a master that behaves as its name says.
    async fn master(name: &'static str) -> BrokerGroup {
        let status =
            Status { is_home: name != "empty", gateways: (name == "used").into(), ..Status::default() };
        let respond = move |_: &MockRequest| match name {
            "java" => MockResponse::error(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, ""),
            "busy" => MockResponse::error(ResponseCode::SYSTEM_BUSY, ""),
            _ => MockResponse::body(status.to_bytes()),
        };
        group(name, Some(mock_server::start(respond).await).filter(|_| name != "down"))
    }

    async fn home(script: impl Fn(&[u8]) -> Vec<u8> + Clone + Send + Sync + 'static) -> Home {
        let master = mock_server::start(move |request| MockResponse::body(script(&request.body))).await;
        let (status, connections) = Default::default();
        Home { group: group("b", Some(master)), status, former: vec![], unknown: vec![], connections }
    }

    #[tokio::test]
    async fn home_is_found_while_others_fail_and_no_state_is_claimed_only_if_all_respond() {
        let cases = [
            ("empty java", "none"),
            ("java java", "the brokers do not support"),
            ("down busy java used", "used, former [], unknown []"),
            ("down unused", "unused, former [], unknown [\"down\"]"),
            ("unused used", "used, former [\"unused\"], unknown []"),
            ("used used", "several broker groups have MQTT state: used, used"),
            ("unused unused", "several broker groups"),
            ("empty down", "the MQTT state may be in down,"),
            ("down busy empty", "read the MQTT status on busy"),
        ];
        for (names, expected) in cases {
            let groups = spawn_all(names.split(' ').map(master)).await;
            let found = match find_home(&Connections::default(), &groups).await {
                Ok(Some(it)) => {
                    format!("{}, former {:?}, unknown {:?}", it.group.name, it.former, it.unknown)
                }
                Ok(None) => "none".to_owned(),
                Err(error) => error.to_string(),
            };
            assert!(found.starts_with(expected), "{names}: {found}");
        }
    }

    #[tokio::test]
    async fn session_of_a_user_is_found_on_a_later_page_and_longer_ids_do_not_match() {
        let home = home(|body| {
            let keys = [("a", "ann"), ("a", "bob"), ("a", "eve"), ("ab", "joe"), ("ac", "joe")];
            let keys = keys.map(|(id, user)| SessionKey { client_id: id.to_owned(), user: user.to_owned() });
            let after = ListSessions::from_bytes(body).unwrap().after;
            let page = keys.into_iter().filter(|key| Some(key) > after.as_ref()).take(2);
            let sessions = page.map(|key| SessionSummary { key, ..SessionSummary::default() }).collect();
            SessionPage { sessions, has_more: true }.to_bytes()
        })
        .await;
        for (user, expected) in [(None, "ann bob"), (Some("eve"), "eve"), (Some("joe"), "")] {
            let found = home.find_sessions("a", user).await.unwrap();
            assert_eq!(Vec::from_iter(found.into_iter().map(|it| it.key.user)).join(" "), expected);
        }
    }

    #[tokio::test]
    async fn list_of_retained_messages_continues_after_empty_pages() {
        let home = home(|body| {
            let (after, mut record) = (ListRetained::from_bytes(body).unwrap().after, Vec::new());
            NewRecord::of("MQTT", 0, after.as_bytes()).encode(&mut record);
            let messages =
                Vec::from_iter((after.len() % 2 == 1).then(|| (Default::default(), record.into())));
            RetainedPage { messages, next: (after.len() < 6).then(|| after + "x") }.to_bytes()
        })
        .await;
        let first = home.retained(None, "", 2).await.unwrap();
        let rest = home.retained(None, first.next.as_deref().unwrap(), 2).await.unwrap();
        let bodies = |list: &RetainedList| Vec::from_iter(list.messages.iter().map(|it| it.body.len()));
        assert_eq!((bodies(&first), bodies(&rest), rest.next), (vec![1, 3], vec![5], None));
    }

    #[tokio::test]
    async fn deletion_ends_although_clients_keep_publishing() {
        let (home, mut deleted) = (home(|_| 2_u64.to_bytes()).await, 0);
        assert!(!home.delete_retained("#", &mut deleted, &|_| {}).await.unwrap());
        assert_eq!(deleted, 2 * EXTRA_DELETE_REQUESTS);
    }

    #[test]
    fn wildcards_must_be_whole_levels() {
        for valid in ["#", "+", "/", "/#", "+/+/#", "a b/größe", "$SYS/#", "a//+"] {
            assert!(is_filter(valid), "{valid}");
        }
        for invalid in ["", "a#", "#/a", "#/#", "a/#/", "a+", "a/+b/c", "++", "a\0", &"a".repeat(65_536)] {
            assert!(!is_filter(invalid), "{invalid}");
        }
    }
}
