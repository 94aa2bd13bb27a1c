//! Tests that the users of one cluster cannot exhaust its servers, and keep nothing after their permissions end.

mod flood;
mod revocation;
mod shares;

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::requests::Fields;
use protocol::signature::Credentials;
use serde_json::{Value, json};
use testkit::wait::DEADLINE;
use tests::connection::{Connection, Response};
use tests::group::{Group, Setup};
use tests::server::Server;

const OK: ResponseCode = ResponseCode::SUCCESS;
const ACL: [(&str, &str); 3] = [
    ("aclMode", "enforce"),
    ("initAuthenticationUser", r#"{"username":"tester","password":"tester-s3cr3t"}"#),
    ("innerClientAuthenticationCredentials", r#"{"accessKey":"inner","secretKey":"inner-s3cr3t"}"#),
];

/// Starts a name server, a controller and two brokers that enforce permissions.
fn start_group(settings: &[(&str, &str)]) -> Group {
    let setup = Setup::with_long_timeouts();
    Group::start(&Setup {
        members: 2,
        config: &[&ACL, setup.config, settings].concat(),
        controller_config: &[&ACL, setup.controller_config].concat(),
        names_config: &ACL,
        ..setup
    })
}

/// A user's connection. Its requests use a topic, a group and a client id that are named after the user.
struct User {
    name: &'static str,
    connection: Connection,
}

impl User {
    fn connect(server: &Server, name: &'static str) -> User {
        let connection = Connection::connect(&server.addr()).unwrap().with_timeout(DEADLINE).unwrap();
        User { name, connection: connection.signing(Some(Credentials::new(name, format!("{name}-s3cr3t")))) }
    }

    fn create_without_permissions(master: &Server, name: &'static str) -> User {
        let body = json!({"password": format!("{name}-s3cr3t")});
        User::connect(master, "tester").change(Code::CREATE_USER, name, &body);
        User::connect(master, name)
    }

    /// Creates a user who may do everything with the topics and groups that begin with its name.
    fn create(master: &Server, name: &'static str) -> User {
        let mut user = User::create_without_permissions(master, name);
        for kind in ["Topic", "Group"] {
            let acl = acl(&format!("{kind}:{name}*"), "Allow");
            User::connect(master, "tester").change(Code::CREATE_ACL, name, &acl);
        }
        assert_ok(user.create_topic(name, 1, ""));
        user
    }

    fn change(&mut self, code: Code, name: &str, body: &Value) {
        assert_ok(self.call(code, &format!("username={name} subject=User:{name}"), body));
    }

    fn call(&mut self, code: Code, fields: &str, body: &Value) -> Response {
        self.connection.call(code, &Fields(&pairs(fields)), body.to_string().as_bytes()).unwrap()
    }

    fn create_topic(&mut self, topic: &str, queues: usize, attributes: &str) -> Response {
        let fields = format!(
            "topic={topic} defaultTopic=TBW102 readQueueNums={queues} writeQueueNums={queues} perm=6 attributes={attributes}"
        );
        self.call(Code::UPDATE_AND_CREATE_TOPIC, &fields, &Value::Null)
    }

    /// Creates the parent topic `NAME-lite` and a group of the same name.
    fn create_lite(&mut self) -> String {
        self.create_lite_named(format!("{}-lite", self.name))
    }

    fn create_lite_named(&mut self, name: String) -> String {
        assert_ok(self.create_topic(&name, 1, "+message.type=LITE"));
        let group = json!({"groupName": name, "attributes": {"+lite.bind.topic": name}});
        assert_ok(self.call(Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", &group));
        name
    }

    fn subscribe_lite(&mut self, topic: &str) -> Response {
        self.subscribe_lite_in(&format!("{}-lite", self.name), topic)
    }

    fn subscribe_lite_in(&mut self, name: &str, topic: &str) -> Response {
        let entry = json!({"action": "PARTIAL_ADD", "clientId": self.name, "group": name, "topic": name, "liteTopicSet": [topic]});
        self.call(Code::LITE_SUBSCRIPTION_CTL, "", &json!({"subscriptionSet": [entry]}))
    }

    fn send(&mut self, topic: &str, properties: &str) -> Response {
        let fields = format!("a=p b={topic} c=TBW102 d=1 e=0 f=0 g=1 h=0 i={properties}");
        self.call(Code::SEND_MESSAGE_V2, &fields, &json!("message"))
    }

    fn join(&mut self, group: &str, expression: &str, version: usize) -> Response {
        let subscription = json!({"topic": self.name, "subString": expression, "subVersion": version});
        let consumer = json!({"groupName": group, "subscriptionDataSet": [subscription]});
        self.call(Code::HEART_BEAT, "", &json!({"clientID": self.name, "consumerDataSet": [consumer]}))
    }

    /// Returns whether the lock on the topic's first queue is granted.
    fn lock(&mut self, group: &str, topic: &str) -> bool {
        let queue = json!({"brokerName": tests::group::NAME, "topic": topic, "queueId": 0});
        let body = json!({"clientId": self.name, "consumerGroup": group, "mqSet": [queue]});
        String::from_utf8(self.call(Code::LOCK_BATCH_MQ, "", &body).body).unwrap().contains(topic)
    }

    /// Sends a pull or pop of any kind for the topic and group `name`. Returns the response unless it is suspended.
    fn poll(&mut self, code: Code, name: &str, more: &str) -> Option<Response> {
        let fields = format!(
            "consumerGroup={name} topic={name} clientId={} queueId=0 queueOffset=0 maxMsgNums=1 maxMsgNum=1 sysFlag=6 commitOffset=0 \
             subVersion=0 suspendTimeoutMillis=600000 pollTime=600000 invisibleTime=600000 bornTime=0 initMode=0 {more}",
            self.name
        );
        let fields = Fields(&pairs(&fields));
        let poll = self.connection.send(code, &fields, b"").unwrap();
        self.connection.send(Code::GET_MIN_OFFSET, &fields, b"").unwrap();
        let (first, response) = self.connection.receive().unwrap();
        (first == poll).then(|| self.connection.receive().map(|_| response).unwrap())
    }
}

/// Splits `a=1 b=2`.
fn pairs(fields: &str) -> Vec<(&str, &str)> {
    fields.split(' ').filter_map(|field| field.split_once('=')).collect()
}

fn acl(resource: &str, decision: &str) -> Value {
    json!({"policies": [{"entries": [{"resource": resource, "actions": ["All"], "decision": decision}]}]})
}

#[track_caller]
fn assert_ok(response: Response) -> Response {
    assert_eq!(response.code, OK, "{}", response.remark);
    response
}
