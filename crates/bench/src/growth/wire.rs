//! A blocking connection that plays a producer, a consumer or an administrator, and counts what it transfers.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, HeartbeatData, SubscriptionData};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::{EncodeExt, Fields, NoFields, UpdateConsumerOffset};

use crate::load::{Stream, Target, send_header};

const TIMEOUT: Duration = Duration::from_secs(60);

thread_local! {
    static TRANSFERRED: Cell<u64> = const { Cell::new(0) };
}

/// Returns the bytes that this thread has sent and received, which are not traffic between servers.
pub fn transferred_bytes() -> u64 {
    TRANSFERRED.get()
}

/// Returns the names of the benchmark's topics.
pub fn topic_names(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("growth-topic-{n}")).collect()
}

/// Returns the name of one of the benchmark's consumer groups.
pub fn group_name(number: usize) -> String {
    format!("growth-group-{number}")
}

/// A connection to one server.
pub struct Wire {
    stream: Stream,
    input: Vec<u8>,
    /// Requests that the next call sends too.
    output: Vec<u8>,
    /// The requests of the broker that were received so far. It sends consumers only notifications.
    pub notifications: u64,
}

impl Wire {
    pub fn connect(address: SocketAddr) -> Result<Wire> {
        let stream = Target::from(address).connect(TIMEOUT)?;
        Ok(Wire { stream, input: Vec::new(), output: Vec::new(), notifications: 0 })
    }

    /// Returns the body of the response, which must be a success.
    pub fn call(&mut self, code: RequestCode, fields: &impl EncodeExt, body: &[u8]) -> Result<Vec<u8>> {
        frame::encode(&mut self.output, &CommandHead::request(Serialization::Json, code.0, 1), fields, body);
        self.stream.write_all(&self.output)?;
        TRANSFERRED.set(TRANSFERRED.get() + self.output.len() as u64);
        self.output.clear();

        loop {
            let (response, used) = match frame::decode(&self.input) {
                Decoded::Frame(frame, used) if frame.header.is_response() => {
                    let is_success = frame.header.code == ResponseCode::SUCCESS.0;
                    let remark = frame.header.remark.as_deref().unwrap_or_default().to_owned();
                    (Some(if is_success { Ok(frame.body.to_vec()) } else { Err(remark) }), used)
                }
                Decoded::Frame(_, used) => (None, used),
                Decoded::Malformed(error) => return Err(error).context("malformed response"),
                Decoded::NeedMore(_) => {
                    self.read()?;
                    continue;
                }
            };

            self.input.drain(..used);
            match response {
                Some(Ok(body)) => return Ok(body),
                Some(Err(remark)) => bail!("{code} was rejected: {remark}"),
                None => self.notifications += 1,
            }
        }
    }

    fn read(&mut self) -> Result<()> {
        let mut chunk = [0; 16 << 10];
        let bytes = self.stream.read(&mut chunk)?;
        ensure!(bytes > 0, "the server closed the connection");
        self.input.extend_from_slice(&chunk[..bytes]);
        TRANSFERRED.set(TRANSFERRED.get() + bytes as u64);
        Ok(())
    }

    /// Waits until the broker has handled all requests, and reads what it has sent.
    pub fn flush(&mut self) -> Result<()> {
        self.call(RequestCode::GET_MAX_OFFSET, &Fields(&[("topic", "none"), ("queueId", "0")]), b"").map(drop)
    }

    pub fn create_topic(&mut self, topic: &str) -> Result<()> {
        let fields = [
            ("topic", topic),
            ("readQueueNums", "1"),
            ("writeQueueNums", "1"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
        ];
        self.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"").map(drop)
    }

    pub fn send(&mut self, topic: &str) -> Result<()> {
        self.call(RequestCode::SEND_MESSAGE_V2, &send_header(topic, 0, ""), b"message").map(drop)
    }

    /// Sends the heartbeat of a push consumer.
    pub fn heartbeat(&mut self, client: &str, group: &str, topics: &[String]) -> Result<()> {
        let subscribe = |topic: &String| SubscriptionData {
            topic: topic.clone(),
            sub_string: "*".to_owned(),
            ..SubscriptionData::default()
        };
        let consumer = ConsumerData {
            consume_type: ConsumeType::ConsumePassively,
            group_name: group.to_owned(),
            subscription_data_set: topics.iter().map(subscribe).collect(),
            ..ConsumerData::default()
        };
        let heartbeat = HeartbeatData {
            client_id: client.to_owned(),
            consumer_data_set: vec![consumer],
            ..HeartbeatData::default()
        };
        self.call(RequestCode::HEART_BEAT, &NoFields, &heartbeat.encode()).map(drop)
    }

    /// Commits an offset in the only queue of each topic, with one-way requests as Java's client does.
    pub fn commit(&mut self, group: &str, topics: &[String], offset: i64) -> Result<()> {
        let head =
            CommandHead::request(Serialization::Json, RequestCode::UPDATE_CONSUMER_OFFSET.0, 0).oneway();
        for topic in topics {
            let commit = UpdateConsumerOffset {
                consumer_group: group.into(),
                topic: topic.into(),
                queue_id: 0,
                commit_offset: offset,
            };
            frame::encode(&mut self.output, &head, &commit, b"");
        }
        self.flush()
    }
}
