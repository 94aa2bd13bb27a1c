//! One user takes what it can get of a broker's limit, and another is still served.

use protocol::codes::{RequestCode as Code, ResponseCode};
use serde_json::{Value, json};
use testkit::wait::until;
use tests::connection::Response;
use tests::lone_broker::LoneBroker;

use super::{ACL, OK, User, assert_ok};

const SMALL_MEMORY: (&str, &str) = ("maxClientStateBytes", "1MiB");

fn start(settings: &[(&str, &str)]) -> (LoneBroker, [User; 2]) {
    let broker = LoneBroker::start(&[&ACL, settings, &[("mappedFileSizeCommitLog", "16MiB")]].concat(), 4096);
    let users = ["ann", "bob"].map(|name| User::create(&broker.server, name));
    (broker, users)
}

/// Returns how often the first user succeeds, and asserts that the second succeeds afterwards.
#[track_caller]
fn share([ann, bob]: &mut [User; 2], mut take: impl FnMut(&mut User, usize) -> bool) -> usize {
    let taken = (0..2000).find(|number| !take(ann, *number)).expect("a limit");
    assert!(taken > 0 && take(bob, 0), "the first user took {taken} and the second got nothing");
    taken
}

/// Returns whether a request succeeded. A rejection must name `setting`.
fn is_within(setting: &str, response: &Response) -> bool {
    assert!(response.code == OK || response.remark.contains(setting), "{response:?}");
    response.code == OK
}

#[test]
fn long_client_id_is_not_multiplied_by_the_groups_of_a_heartbeat() {
    let (broker, _) = start(&[]);
    let groups = Vec::from_iter((0..2000).map(|n| json!({"groupName": format!("g{n}")})));
    let heartbeat = json!({"clientID": "c".repeat(100_000), "producerDataSet": groups});
    let response =
        User::create_without_permissions(&broker.server, "eve").call(Code::HEART_BEAT, "", &heartbeat);
    assert_eq!(response.code, ResponseCode::INVALID_PARAMETER);
}

#[test]
fn registrations_are_shared_renewed_at_the_limit_and_released_on_close() {
    let (broker, mut users) = start(&[SMALL_MEMORY]);
    let join = |user: &mut User, number| {
        let group = format!("{}{number}", user.name);
        is_within(SMALL_MEMORY.0, &user.join(&group, &"t".repeat(100_000), 2))
    };
    assert_eq!(share(&mut users, join), 8);
    let mut second = User::connect(&broker.server, "ann");
    assert!(join(&mut users[0], 0) && !join(&mut second, 9));
    drop(users);
    until("the memory to be released", || join(&mut second, 9));
}

#[test]
fn locks_are_shared_and_renewed_at_the_limit() {
    let (_broker, mut users) = start(&[SMALL_MEMORY]);
    let lock = |user: &mut User, number| user.lock(&format!("{}{number:0250}", user.name), user.name);
    share(&mut users, lock);
    assert!(lock(&mut users[0], 0));
}

#[test]
fn filters_of_suspended_requests_are_shared() {
    let tags = Vec::from_iter((0..5000).map(|tag| tag.to_string())).join("||");
    for (code, filter) in [
        (Code::PULL_MESSAGE, "subscription="),
        (Code::PULL_MESSAGE, "expressionType=SQL92 subscription="),
        (Code::POP_MESSAGE, "exp="),
    ] {
        let (_broker, mut users) = start(&[SMALL_MEMORY, ("enablePropertyFilter", "true")]);
        let tags = if filter.contains("SQL92") { &tags[..4000] } else { &tags };
        let poll = |user: &mut User, n| {
            user.poll(code, user.name, &format!("{filter}{}{n}='{tags}'", user.name)).is_none()
        };
        assert!(share(&mut users, poll) < 30);
    }
}

#[test]
fn suspended_requests_are_shared() {
    let (_broker, mut users) = start(&[("maxParkedPulls", "50"), ("maxPopPollingSize", "50")]);
    users.iter_mut().for_each(|user| _ = user.create_lite());
    for (code, suffix) in
        [(Code::PULL_MESSAGE, ""), (Code::POP_MESSAGE, ""), (Code::POP_LITE_MESSAGE, "-lite")]
    {
        assert_eq!(
            share(&mut users, |user, _| user.poll(code, &format!("{}{suffix}", user.name), "").is_none()),
            40
        );
    }
}

#[test]
fn requests_to_clients_are_shared() {
    let (_broker, mut users) = start(&[("maxRelayed", "50")]);
    users.iter_mut().for_each(|user| _ = assert_ok(user.join(user.name, "*", 1)));
    share(&mut users, |user, _| user.poll(Code::GET_CONSUMER_RUNNING_INFO, user.name, "").is_none());
}

#[test]
fn lite_topics_and_their_subscriptions_are_shared() {
    let (topics, subscriptions) = ("maxLmqConsumeQueueNum", "maxLiteSubscriptionCount");
    let (_broker, mut users) = start(&[(topics, "50"), (subscriptions, "50")]);
    users.iter_mut().for_each(|user| _ = user.create_lite());
    let send = |user: &mut User, n| {
        user.send(&format!("{}-lite", user.name), &format!("__LITE_TOPIC\u{1}t{n}\u{2}"))
    };
    assert_eq!(share(&mut users, |user, n| is_within(topics, &send(user, n))), 40);
    assert_ok(send(&mut users[0], 0));
    assert_eq!(
        share(&mut users, |user, n| is_within(subscriptions, &user.subscribe_lite(&format!("t{n}")))),
        40
    );
}

#[test]
fn messages_in_flight_are_shared() {
    let (_broker, mut users) = start(&[("maxPopInflightMessages", "50")]);
    share(&mut users, |user, _| {
        assert_ok(user.send(user.name, ""));
        user.poll(Code::POP_MESSAGE, user.name, "").map(assert_ok).is_some()
    });
}

#[test]
fn more_topics_and_groups_give_a_user_no_more_shares() {
    let (topics, subscriptions) = ("maxLmqConsumeQueueNum", "maxLiteSubscriptionCount");
    let (_broker, mut users) =
        start(&[(topics, "50"), (subscriptions, "50"), ("maxPopInflightMessages", "50")]);
    let send = |user: &mut User, n| {
        let parent = user.create_lite_named(format!("{}-parent{n}", user.name));
        is_within(topics, &user.send(&parent, "__LITE_TOPIC\u{1}t\u{2}"))
    };
    assert_eq!(share(&mut users, send), 40);
    let subscribe = |user: &mut User, n| {
        is_within(subscriptions, &user.subscribe_lite_in(&format!("{}-parent{n}", user.name), "t"))
    };
    assert_eq!(share(&mut users, subscribe), 40);
    let pop = |user: &mut User, n| {
        let name = format!("{}{n}", user.name);
        assert_ok(user.create_topic(&name, 1, ""));
        assert_ok(user.send(&name, ""));
        user.poll(Code::POP_MESSAGE, &name, "").map(assert_ok).is_some()
    };
    share(&mut users, pop);

    let (_broker, mut users) = start(&[("maxConsumerOffsets", "100")]);
    let commit = |user: &mut User, n| {
        let fields = format!("consumerGroup={0}{n} topic={0} queueId=0 commitOffset=0", user.name);
        is_within("maxConsumerOffsets", &user.call(Code::UPDATE_CONSUMER_OFFSET, &fields, &Value::Null))
    };
    assert_eq!(share(&mut users, commit), 80);
}

#[test]
fn only_the_inner_user_can_use_the_share_of_another() {
    let (broker, [mut ann, mut bob]) = start(&[("maxPopPollingSize", "50")]);
    let suspend = |user: &mut User, name, more| {
        (0..50).take_while(|_| user.poll(Code::POP_MESSAGE, name, more).is_none()).count()
    };
    assert_eq!(suspend(&mut ann, "ann", "chargedTo=bob"), 40);
    let mut proxy = User::connect(&broker.server, "inner");
    assert_eq!(suspend(&mut proxy, "ann", "chargedTo=ann"), 0);
    assert_eq!(suspend(&mut proxy, "bob", "chargedTo=bob"), 8);
    assert_eq!(suspend(&mut bob, "bob", ""), 0);
}

#[test]
fn automatic_topics_groups_and_offsets_are_shared() {
    let (broker, mut users) =
        start(&["maxTopics", "maxConsumerGroups", "maxConsumerOffsets"].map(|key| (key, "100")));
    let commit = |user: &mut User, queue| {
        let fields = format!("consumerGroup={0} topic={0} queueId={queue} commitOffset=0", user.name);
        is_within("maxConsumerOffsets", &user.call(Code::UPDATE_CONSUMER_OFFSET, &fields, &Value::Null))
    };
    share(&mut users, commit);
    share(&mut users, |user, n| is_within("maxTopics", &user.send(&format!("{}{n}", user.name), "")));
    share(&mut users, |user, n| {
        is_within("maxConsumerGroups", &user.join(&format!("{}{n}", user.name), "*", 1))
    });
    // An administrator may fill the table.
    let mut admin = User::connect(&broker.server, "tester");
    let rejection =
        (0..).map(|n| admin.create_topic(&format!("t{n}"), 1, "")).find(|response| response.code != OK);
    assert!(rejection.unwrap().remark.contains("has 100 topics"));
}

#[test]
fn queues_and_attributes_are_shared() {
    let (_broker, mut users) = start(&[("maxTotalQueues", "10000"), ("maxAttributeBytes", "1MiB")]);
    let create = |user: &mut User, n| {
        let topic = format!("{}{n}", user.name);
        // The store keeps the queues of a topic that shrinks.
        is_within("maxTotalQueues", &user.create_topic(&topic, 1000, ""))
            && user.create_topic(&topic, 1, "").code == OK
    };
    assert_eq!(share(&mut users, create), 7);
    for topic in ["topic=ann0", "topic=ann1"] {
        assert_ok(users[0].call(Code::DELETE_TOPIC_IN_BROKER, topic, &Value::Null));
    }
    assert!(create(&mut users[0], 7));
    share(&mut users, |user, n| {
        let group =
            json!({"groupName": format!("{}{n}", user.name), "attributes": {"a": "v".repeat(30_000)}});
        is_within("maxAttributeBytes", &user.call(Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", &group))
    });
}
