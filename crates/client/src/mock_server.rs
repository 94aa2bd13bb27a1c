//! Mock server for tests that responds through a closure.

use std::ops::Range;

use protocol::bodies::route::{BrokerData, MASTER_ID, QueueData, TopicRouteData};
use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, Decoded};
use protocol::json::JsonBody;
use protocol::message::{self, NewRecord};
use protocol::requests::Fields;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// A request received by the mock server.
pub struct MockRequest {
    pub code: i32,
    pub fields: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl MockRequest {
    pub fn field(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// A response for the mock server to send.
#[derive(Default)]
pub struct MockResponse {
    code: i32,
    remark: Option<String>,
    fields: Vec<(String, String)>,
    body: Vec<u8>,
}

impl MockResponse {
    pub fn body(body: Vec<u8>) -> Self {
        Self { body, ..Self::default() }
    }

    pub fn fields(fields: &[(&str, &str)]) -> Self {
        let fields = fields.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        Self { fields, ..Self::default() }
    }

    pub fn error(code: ResponseCode, remark: &str) -> Self {
        Self { code: code.0, remark: Some(remark.to_owned()), ..Self::default() }
    }

    /// Responds to a pull with the messages at these offsets. The one at offset n was stored at n seconds.
    pub fn pulled(offsets: Range<i64>) -> Self {
        let code = if offsets.is_empty() { ResponseCode::PULL_NOT_FOUND } else { ResponseCode::SUCCESS };
        let end = offsets.end.to_string();
        let fields = [
            ("suggestWhichBrokerId", "0"),
            ("nextBeginOffset", &end),
            ("minOffset", "0"),
            ("maxOffset", &end),
        ];

        let record = |offset: i64| {
            let mut bytes = Vec::new();
            NewRecord::of("T", 0, b"body").encode(&mut bytes);
            message::assign(&mut bytes, offset, offset, offset * 1_000);
            bytes
        };
        Self::fields(&fields).with_code(code).with_body(offsets.flat_map(record).collect())
    }

    pub fn with_code(mut self, code: ResponseCode) -> Self {
        self.code = code.0;
        self
    }

    pub fn with_body(mut self, body: Vec<u8>) -> Self {
        self.body = body;
        self
    }
}

/// Starts a server and returns its address; it ends with the test's runtime.
pub async fn start(script: impl Fn(&MockRequest) -> MockResponse + Clone + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let script = script.clone();
            tokio::spawn(async move {
                let mut input = Vec::new();
                while let Ok(1..) = stream.read_buf(&mut input).await {
                    let mut out = Vec::new();
                    while let Decoded::Frame(request, used) = frame::decode(&input) {
                        let mut fields = Vec::new();
                        request.header.ext.visit(|k, v| fields.push((k.to_owned(), v.into_owned())));
                        let received =
                            MockRequest { code: request.header.code, fields, body: request.body.to_vec() };
                        let response = script(&received);
                        let fields: Vec<(&str, &str)> =
                            response.fields.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
                        let head =
                            CommandHead::response(&request.header, response.code, response.remark.as_deref());
                        frame::encode(&mut out, &head, &Fields(&fields), &response.body);
                        input.drain(..used);
                    }
                    stream.write_all(&out).await.unwrap();
                }
            });
        }
    });
    addr
}

/// Returns the body of a route to one broker.
pub fn route(broker_name: &str, addr: &str, queues: i32) -> Vec<u8> {
    routes(&[(broker_name, addr, queues)])
}

/// Returns the body of a route to several brokers: name, address, queues.
pub fn routes(brokers: &[(&str, &str, i32)]) -> Vec<u8> {
    let broker = |(name, addr, _): &(&str, &str, i32)| BrokerData {
        broker_addrs: [(MASTER_ID, (*addr).to_owned())].into(),
        broker_name: (*name).to_owned(),
        cluster: "C".to_owned(),
        ..BrokerData::default()
    };
    let queues = |(name, _, count): &(&str, &str, i32)| QueueData {
        broker_name: (*name).to_owned(),
        perm: 6,
        read_queue_nums: *count,
        write_queue_nums: *count,
        topic_sys_flag: 0,
    };
    let data = TopicRouteData {
        broker_datas: brokers.iter().map(broker).collect(),
        queue_datas: brokers.iter().map(queues).collect(),
        ..TopicRouteData::default()
    };
    data.encode()
}
