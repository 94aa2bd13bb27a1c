//! Replays the transaction requests of Apache's C++ client, with its exact encoding: numbers as numbers or strings,
//! booleans as 0 and 1, and a newline after the header. The real client runs in `tests/compat/languages`, but no
//! binding exposes its transactions.

use protocol::codes::{RequestCode, ResponseCode};
use serde_json::json;
use tests::connection::{Connection, Response};
use tests::ledger;
use tests::lone_broker::LoneBroker;

use crate::wire::dotnet::texts;
use crate::wire::framed;

/// A connection of the client.
struct Cpp {
    talk: Connection,
    opaque: i32,
}

impl Cpp {
    /// Sends a request with fields in the client's own encoding. `flag` is 2 for a oneway request.
    fn write(&mut self, code: i32, flag: i32, fields: &str, body: &str) {
        self.opaque += 1;
        let header = format!(
            r#"{{"code":{code},"extFields":{{"AccessKey":"","OnsChannel":"ALIYUN","Signature":"AnoeRcZt0ulg8kIs7ca89OKfnKk="{fields}}},"flag":{flag},"language":"CPP","opaque":{},"remark":"","version":63}}"#,
            self.opaque
        );
        self.talk.write(&framed(&(header + "\n"), body.as_bytes())).expect("the broker reads");
    }

    fn response(&mut self) -> Response {
        loop {
            let (opaque, response) = self.talk.receive().expect("the broker answers");
            if opaque == self.opaque {
                assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
                return response;
            }
        }
    }

    /// Sends a half message and returns its queue offset and physical offset.
    fn open(&mut self, body: &str) -> [String; 2] {
        let properties =
            json!("PGROUP\u{1}Shop\u{2}TAGS\u{1}new\u{2}TRAN_MSG\u{1}true\u{2}WAIT\u{1}true\u{2}");
        let fields = format!(
            r#","batch":"0","bornTimestamp":"1700000000000","defaultTopic":"TBW102","defaultTopicQueueNums":4,"flag":0,"producerGroup":"Shop","properties":{properties},"queueId":0,"reconsumeTimes":"0","sysFlag":4,"topic":"Orders","unitMode":"0""#
        );
        self.write(10, 0, &fields, body);
        let response = self.response();
        let physical = i64::from_str_radix(&response.field("msgId")[16..], 16).expect("a place in the log");
        [response.field("queueOffset").to_owned(), physical.to_string()]
    }

    /// Commits or rolls back a half message with a oneway request.
    fn end(&mut self, [offset, physical]: &[String; 2], resolution: &str, from_check: &str) {
        let fields = format!(
            r#","commitLogOffset":"{physical}","commitOrRollback":"{resolution}","fromTransactionCheck":"{from_check}","msgId":"","producerGroup":"Shop","tranStateTableOffset":"{offset}","transactionId":"""#
        );
        self.write(37, 2, &fields, "");
    }
}

#[test]
fn cpp_producer_ends_transactions_directly_or_on_a_check() {
    let broker = LoneBroker::start(&crate::wire::FAST_TRANSACTION_CHECKS, 1024);
    let talk = Connection::connect(&broker.server.addr()).expect("the broker takes connections");
    let mut cpp = Cpp { talk, opaque: 0 };
    for (body, resolution) in [("paid", "8"), ("not paid", "12")] {
        let half = cpp.open(body);
        cpp.end(&half, resolution, "0");
    }
    // The broker sends checks only to producers that have sent a heartbeat.
    let heartbeat =
        r#"{"clientID":"7-10.0.0.9@DEFAULT","consumerDataSet":[],"producerDataSet":[{"groupName":"Shop"}]}"#;
    cpp.write(34, 0, "", heartbeat);
    cpp.response();
    let half = cpp.open("paid later");
    let check = loop {
        let (code, fields) = cpp.talk.receive_request().expect("the broker asks");
        if code == RequestCode::CHECK_TRANSACTION_STATE {
            break fields;
        }
    };
    let offsets = ["tranStateTableOffset", "commitLogOffset"].map(|name| {
        check.iter().find(|(key, _)| key == name).map(|(_, value)| value.clone()).unwrap_or_default()
    });
    assert_eq!(offsets, half);
    cpp.end(&offsets, "8", "1");
    let found = |offset| {
        texts(&ledger::pull(&mut cpp.talk, "Billing", "Orders", 0, offset, 600_000).expect("an answer").body)
    };
    assert_eq!([1, 0].map(found), [vec!["new paid later"], vec!["new paid", "new paid later"]]);
}
