//! Tests of document planning against two in-memory masters that execute each plan.

use super::*;
use crate::observed::GroupState;
use Reason::{Blocked, ClusterNotReady, Conflict, Deleted, Draining, Drift, InSync, Invalid, NotAllowed};

mod quotas;

const HOUR: u64 = 3600;
const NO_CALLS: [&str; 0] = [];

struct Fixture {
    input: PlanInput,
    now: Timestamp,
    generated: usize,
    /// Calls of the last reconcile.
    calls: Vec<String>,
    /// A master that rejects every call.
    rejecting: Option<u32>,
}

impl Fixture {
    /// The cluster is in namespace `mq` and allows `shop` and `blog`.
    fn new() -> Fixture {
        let master = |index| Master {
            index,
            name: format!("b{index}"),
            state: GroupState::Active,
            tables: Ok(Tables::default()),
        };
        let allowed = ["shop".to_owned(), "blog".to_owned()].into();
        let cluster = Cluster { namespace: "mq".into(), name: "c".into(), allowed, ..Cluster::default() };
        let input = PlanInput { cluster, masters: vec![master(0), master(1)], ..PlanInput::default() };
        Fixture {
            input,
            now: Timestamp::from_second(1_800_000_000).unwrap(),
            generated: 0,
            calls: Vec::new(),
            rejecting: None,
        }
    }

    /// Creates or edits a document.
    fn apply(&mut self, kind: Kind, path: &str, mut spec: Value) -> &mut Document {
        let (namespace, name) = path.split_once('/').unwrap();
        spec["clusterRef"] = json!({ "name": "c" });
        let documents = &mut self.input.documents;
        let at = documents.iter().position(|known| known.path() == path).unwrap_or(documents.len());
        let metadata = json!({ "namespace": namespace, "name": name, "creationTimestamp": at.to_string() });
        let document = Document::read(kind, &json!({ "metadata": metadata, "spec": spec })).unwrap();
        match documents.get_mut(at) {
            Some(known) => {
                *known =
                    Document { generation: known.generation + 1, status: known.status.clone(), ..document }
            }
            None => documents.push(document),
        }
        &mut documents[at]
    }

    fn tables(&mut self, master: u32) -> &mut Tables {
        self.input.masters[master as usize].tables.as_mut().unwrap()
    }

    fn add_topic(&mut self, name: &str, topic: Topic) {
        (0..2).for_each(|master| _ = self.tables(master).topics.insert(name.to_owned(), topic.clone()));
    }

    /// Stores five messages in queue 7 of `orders` on the first master.
    fn set_backlog(&mut self, offset: Option<i64>, timers: u64) {
        let offsets = offset.map(|offset| ("g".to_owned(), [(7, offset)].into())).into_iter().collect();
        self.tables(0).backlogs.insert(
            "orders".into(),
            Backlog { queues: [(7, 0..5)].into(), offsets, timers, ..Backlog::default() },
        );
        self.tables(1).backlogs.insert("orders".into(), Backlog::default());
    }

    fn lose_master(&mut self) -> Result<Tables, String> {
        std::mem::replace(&mut self.input.masters[1].tables, Err("no answer".to_owned()))
    }

    fn reconcile_after(&mut self, seconds: u64) -> Vec<Reason> {
        self.now += Duration::from_secs(seconds);
        let mut plan = plan(&self.input, self.now, &mut |_| {
            self.generated += 1;
            format!("drawn-{}", self.generated)
        });
        self.input.claims = Claims::read(&plan.claims.to_string());
        self.calls = plan.calls.iter().map(|call| format!("{} {}", call.master, call.entity)).collect();
        assert!(!format!("{plan:?}").contains("drawn-"), "a password would show in logs or a status");
        for Call { master, entity, change } in plan.calls.clone() {
            if self.rejecting == Some(master) {
                plan.mark_failed(&entity, "refused");
                continue;
            }
            let tables = self.tables(master);
            match (change, entity.kind) {
                (Change::Topic(topic), _) => _ = tables.topics.insert(entity.name, topic),
                (Change::Group(group), _) => _ = tables.groups.insert(entity.name, group),
                (Change::User(user), _) => _ = tables.users.insert(entity.name, user),
                (Change::Delete, Kind::Topic) => _ = tables.topics.remove(&entity.name),
                (Change::Delete, Kind::Group) => _ = tables.groups.remove(&entity.name),
                (Change::Delete, Kind::User) => _ = tables.users.remove(&entity.name),
            }
        }
        let mut outcomes = plan.outcomes.iter();
        self.input.documents.retain_mut(|document| {
            let (outcome, key) =
                (outcomes.next().unwrap(), (document.namespace.clone(), document.credentials_secret()));
            match outcome.secret.clone() {
                Some(SecretChange::Write(data)) => _ = self.input.secrets.insert(key, data),
                Some(SecretChange::Delete) => _ = self.input.secrets.remove(&key),
                None => {}
            }
            document.status = outcome.status(document, self.now);
            !outcome.release
        });
        plan.outcomes.iter().map(|outcome| outcome.reason).collect()
    }

    /// Reconciles, and asserts that a second reconcile would write nothing.
    fn reconcile(&mut self) -> Vec<Reason> {
        let reasons = self.reconcile_after(1);
        let next = plan(&self.input, self.now + Duration::from_secs(1), &mut |_| unreachable!());
        assert_eq!(next.calls, []);
        for (outcome, document) in next.outcomes.iter().zip(&self.input.documents) {
            assert_eq!(
                (&outcome.status(document, Timestamp::MAX), &outcome.secret),
                (&document.status, &None)
            );
        }
        reasons
    }

    fn queues(&mut self) -> [Option<(i32, i32)>; 2] {
        [0, 1].map(|master| {
            self.tables(master).topics.get("orders").map(|topic| (topic.read_queues, topic.write_queues))
        })
    }

    /// Returns the passwords of `app` that the first master accepts.
    fn accepted(&mut self) -> Vec<String> {
        let Password { current, previous } = self.tables(0).users["app"].password.clone();
        let previous = previous.filter(|(_, until_ms)| *until_ms > self.now.as_millisecond());
        [current].into_iter().chain(previous.map(|(previous, _)| previous)).collect()
    }

    fn published(&self) -> &str {
        &self.input.secrets[&("mq".to_owned(), "app-credentials".to_owned())]["password"]
    }

    fn add_secret(&mut self, namespace: &str, name: &str, password: &str) {
        self.input
            .secrets
            .insert((namespace.into(), name.into()), [("password".into(), password.into())].into());
    }

    fn granted(&mut self) -> Vec<String> {
        self.tables(0).users["app"].acl.custom.keys().cloned().collect()
    }
}

fn topic(read_queues: i32, write_queues: i32) -> Topic {
    Topic {
        read_queues,
        write_queues,
        readable: true,
        writable: true,
        message_type: None,
        retention_hours: None,
        ordered: false,
        declines_list: false,
        listed_queues: None,
        placement: None,
        spread: false,
    }
}

fn policies(resources: &[&str]) -> Value {
    resources.iter().map(|resource| json!({ "resource": resource, "actions": ["Sub"] })).collect()
}

#[test]
fn a_topic_is_created_adopted_or_left_alone() {
    let fifo = Topic { message_type: Some("FIFO".into()), ..topic(4, 4) };
    let retained = Topic { retention_hours: Some(720), ..topic(8, 8) };
    let on = |group: u32| json!({ "placement": { "type": "Groups", "groups": [group] } });
    let listed = |queues| Topic { ordered: true, listed_queues: Some(queues), ..topic(queues, queues) };
    let both = |read, write| [Some((read, write)); 2];
    let cases = [
        (None, json!({}), InSync, 2, both(8, 8)),
        (Some(topic(8, 8)), json!({}), InSync, 0, both(8, 8)),
        (Some(topic(4, 4)), json!({}), InSync, 2, both(8, 8)),
        (Some(topic(8, 8)), json!({ "permission": "Read" }), InSync, 2, both(8, 8)),
        (Some(retained.clone()), json!({ "retention": "30d" }), InSync, 0, both(8, 8)),
        (Some(retained.clone()), json!({ "retention": "48h" }), InSync, 2, both(8, 8)),
        (Some(retained), json!({}), InSync, 2, both(8, 8)),
        (None, json!({ "retention": "90m" }), Invalid, 0, [None; 2]),
        (Some(topic(16, 16)), json!({}), Draining, 2, both(16, 8)),
        (Some(topic(8, 16)), json!({}), Draining, 2, both(16, 8)),
        (Some(topic(16, 16)), json!({ "force": true }), InSync, 2, both(8, 8)),
        (Some(fifo.clone()), json!({}), Conflict, 0, both(4, 4)),
        (Some(fifo), json!({ "messageType": "FIFO" }), InSync, 2, both(8, 8)),
        (Some(topic(16, 8)), json!({ "management": "Observe" }), Drift, 0, both(16, 8)),
        (None, json!({ "management": "Observe" }), Drift, 0, [None; 2]),
        (None, json!({ "writeQueues": 9 }), Invalid, 0, [None; 2]),
        (None, json!({ "ordered": true }), InSync, 2, both(8, 8)),
        (Some(topic(8, 8)), json!({ "ordered": true }), InSync, 2, both(8, 8)),
        // The queues change only when the list is there to keep the order.
        (Some(topic(4, 4)), json!({ "ordered": true }), Blocked, 2, both(4, 4)),
        (Some(listed(4)), json!({ "ordered": true }), InSync, 2, both(8, 8)),
        (Some(listed(16)), json!({ "force": true }), InSync, 2, both(16, 8)),
        (None, on(1), InSync, 1, [None, Some((8, 8))]),
        (Some(topic(8, 8)), on(1), InSync, 2, [Some((8, 0)), Some((8, 8))]),
        (Some(topic(8, 8)), on(5), Blocked, 0, both(8, 8)),
    ];
    for (observed, spec, reason, calls, queues) in cases {
        let mut fixture = Fixture::new();
        fixture.add_topic("undeclared", topic(1, 1));
        observed.iter().for_each(|observed| fixture.add_topic("orders", observed.clone()));
        fixture.apply(Kind::Topic, "mq/orders", spec.clone());
        assert_eq!(
            (fixture.reconcile(), fixture.calls.len(), fixture.queues()),
            (vec![reason], calls, queues),
            "{observed:?} {spec}"
        );
    }
}

#[test]
fn a_topic_declines_its_list_before_any_client_uses_it_in_order() {
    for (is_before_1, spec, expected) in [
        (false, json!({ "ordered": false }), true),
        (false, json!({}), false),
        (true, json!({ "ordered": false }), false),
    ] {
        let mut fixture = Fixture::new();
        fixture.input.cluster.is_before_1 = is_before_1;
        fixture.add_topic("orders", topic(8, 8));
        fixture.apply(Kind::Topic, "mq/orders", spec.clone());

        assert_eq!(fixture.reconcile(), [InSync]);
        let declines = [0, 1].map(|master| fixture.tables(master).topics["orders"].declines_list);
        assert_eq!(declines, [expected; 2], "{is_before_1} {spec}");
    }
}

#[test]
fn drift_is_corrected_per_master_and_reported_until_next_edit() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::Group, "mq/billing", json!({}));
    fixture.reconcile();
    fixture.tables(1).groups.get_mut("billing").unwrap().max_retries = 2;
    assert_eq!(fixture.reconcile(), [InSync]);
    assert_eq!(fixture.calls, ["1 group billing"]);
    assert_eq!(fixture.input.documents[0].status.drift, ["b1: retry.maxTimes is 2 instead of 16"]);
    fixture.apply(Kind::Group, "mq/billing", json!({ "enabled": false }));
    fixture.reconcile();
    assert!(fixture.input.documents[0].status.drift.is_empty());
}

#[test]
fn surplus_queues_are_removed_only_when_drained() {
    let cases =
        [(2, Some(5), 0, 8), (3, Some(4), 0, 8), (3, None, 0, 8), (3, Some(5), 1, 8), (3, Some(5), 0, 4)];
    for (hours, offset, timers, read_queues) in cases {
        let mut fixture = Fixture::new();
        fixture.add_topic("orders", topic(8, 8));
        fixture.set_backlog(offset, timers);
        fixture.apply(Kind::Topic, "mq/orders", json!({ "readQueues": 4, "writeQueues": 4 }));
        fixture.reconcile();
        fixture.reconcile_after(hours * HOUR);
        assert_eq!(fixture.queues(), [Some((read_queues, 4)); 2], "{hours} h, {offset:?}, {timers} timers");
    }
}

#[test]
fn the_wait_for_delayed_messages_begins_when_surplus_queues_leave_the_list() {
    let mut fixture = Fixture::new();
    fixture.add_topic("orders", Topic { listed_queues: Some(8), ..topic(8, 8) });
    fixture.set_backlog(Some(4), 0);
    fixture.apply(Kind::Topic, "mq/orders", json!({ "readQueues": 4, "writeQueues": 4 }));
    fixture.reconcile();
    fixture.reconcile_after(3 * HOUR);

    fixture.add_topic("orders", topic(8, 4));
    fixture.set_backlog(Some(5), 0);
    fixture.reconcile_after(HOUR);
    assert_eq!(fixture.queues(), [Some((8, 4)); 2]);

    fixture.reconcile_after(3 * HOUR);
    assert_eq!(fixture.queues(), [Some((4, 4)); 2]);
}

#[test]
fn topic_is_deleted_only_with_delete_policy_and_no_unread_messages() {
    type Setup = fn(&mut Fixture);
    let delete = || json!({ "reclaimPolicy": "Delete" });
    let unread: Setup = |fixture| fixture.set_backlog(Some(4), 0);
    // Columns: spec, extra setup, expected reason, whether the topic remains, whether the document remains.
    let cases: [(Value, Setup, Reason, bool, bool); 9] = [
        (json!({}), |_| {}, InSync, true, false),
        (json!({ "reclaimPolicy": "Delete", "management": "Observe" }), |_| {}, InSync, true, false),
        (delete(), |_| {}, Deleted, false, false),
        (delete(), unread, Blocked, true, true),
        (json!({ "reclaimPolicy": "Delete", "force": true }), unread, Deleted, false, false),
        (delete(), |fixture| fixture.tables(0).backlogs.clear(), Blocked, true, true),
        (delete(), |fixture| _ = fixture.lose_master(), ClusterNotReady, true, true),
        (delete(), |fixture| fixture.rejecting = Some(0), Reason::Failed, true, true),
        (
            delete(),
            |fixture| _ = fixture.apply(Kind::Topic, "mq/heir", json!({ "topicName": "orders" })),
            Conflict,
            true,
            false,
        ),
    ];
    for (row, (spec, setup, reason, topic_stays, document_stays)) in cases.into_iter().enumerate() {
        let mut fixture = Fixture::new();
        fixture.add_topic("orders", topic(8, 8));
        fixture.set_backlog(Some(5), 0);
        fixture.apply(Kind::Topic, "mq/orders", spec).deleting = true;
        setup(&mut fixture);
        assert_eq!(fixture.reconcile_after(1)[0], reason, "row {row}");
        let document = fixture.input.documents.iter().any(|document| document.name == "orders");
        assert_eq!(
            (fixture.tables(0).topics.contains_key("orders"), document),
            (topic_stays, document_stays),
            "row {row}"
        );
    }
}

#[test]
fn unavailable_master_keeps_ready_status_and_does_not_block_other_masters() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::User, "mq/app", json!({}));
    fixture.reconcile();
    let (settled, tables) = (fixture.input.documents.clone(), fixture.lose_master());
    fixture.reconcile();
    assert_eq!(fixture.input.documents, settled);
    fixture.apply(Kind::User, "mq/app", json!({ "state": "Disabled" })).rotate = Some("now".into());
    assert_eq!(fixture.reconcile(), [ClusterNotReady]);
    assert_eq!((fixture.tables(0).users["app"].enabled, fixture.published()), (false, "drawn-1"));
    fixture.input.masters[1].tables = tables;
    assert_eq!((fixture.reconcile(), fixture.published()), (vec![InSync], "drawn-2"));
}

#[test]
fn the_published_password_is_valid_throughout_a_rotation_even_one_that_fails() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::User, "mq/app", json!({ "password": { "generate": { "rotateEvery": "24h" } } }));
    fixture.reconcile();
    fixture.rejecting = Some(1);
    fixture.reconcile_after(24 * HOUR);
    assert_eq!((fixture.accepted().join(" ").as_str(), fixture.published()), ("drawn-2 drawn-1", "drawn-1"));
    fixture.rejecting = None;
    fixture.reconcile();
    assert_eq!((fixture.accepted().join(" ").as_str(), fixture.published()), ("drawn-3 drawn-1", "drawn-3"));
    fixture.input.secrets.clear();
    fixture.reconcile();
    assert_eq!((fixture.calls.len(), fixture.published()), (0, "drawn-3"), "a lost Secret is restored");
    fixture.reconcile_after(HOUR);
    assert_eq!(fixture.accepted(), ["drawn-3"]);
    assert_eq!(fixture.calls, NO_CALLS);
}

#[test]
fn referenced_password_is_read_from_own_namespace_and_zero_overlap_revokes_old_one() {
    let mut fixture = Fixture::new();
    let spec = |overlap: &str| json!({ "password": { "secretRef": { "name": "s" }, "overlap": overlap } });
    fixture.apply(Kind::User, "mq/app", spec("1h"));
    fixture.add_secret("shop", "s", "elsewhere");
    assert_eq!((fixture.reconcile(), fixture.calls.len()), (vec![Blocked], 0));
    for password in ["first\n", "second"] {
        fixture.add_secret("mq", "s", password);
        fixture.reconcile();
    }
    assert_eq!(fixture.accepted(), ["second", "first"]);
    fixture.apply(Kind::User, "mq/app", spec("0s"));
    fixture.reconcile();
    assert_eq!(fixture.accepted(), ["second"]);
}

#[test]
fn unrelated_secret_is_neither_overwritten_nor_deleted() {
    let mut fixture = Fixture::new();
    fixture.add_secret("mq", "app-credentials", "database");
    fixture.apply(Kind::User, "mq/app", json!({ "reclaimPolicy": "Delete" }));
    assert_eq!(fixture.reconcile(), [Conflict]);
    fixture.input.documents[0].deleting = true;
    assert_eq!((fixture.reconcile(), fixture.published()), (vec![Deleted], "database"));
}

#[test]
fn conflict_is_won_by_cluster_namespace_then_by_older_document() {
    for (paths, reasons) in [
        (["mq/z", "mq/a"], [InSync, Conflict]),
        (["shop/a", "blog/a"], [InSync, Conflict]),
        (["shop/a", "mq/a"], [Conflict, InSync]),
        (["stranger/a", "shop/a"], [NotAllowed, InSync]),
    ] {
        let mut fixture = Fixture::new();
        paths.iter().for_each(|path| _ = fixture.apply(Kind::Topic, path, json!({ "topicName": "orders" })));
        assert_eq!(fixture.reconcile(), reasons, "{paths:?}");
    }
}

#[test]
fn user_claimed_by_another_namespace_is_not_adopted() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::User, "shop/app", json!({}));
    fixture.reconcile();
    fixture.apply(Kind::User, "mq/app", json!({ "type": "Super" }));
    assert_eq!((fixture.reconcile(), fixture.calls.len()), (vec![InSync, Conflict], 0));
}

#[test]
fn another_namespace_cannot_adopt_or_delete_existing_entities() {
    for deleting in [false, true] {
        let mut fixture = Fixture::new();
        fixture.apply(Kind::User, "mq/app", json!({}));
        fixture.apply(Kind::Group, "mq/billing", json!({}));
        fixture.apply(Kind::Topic, "blog/posts", json!({}));
        fixture.reconcile();
        fixture.input.documents.clear();
        fixture.add_topic("%DLQ%gone", topic(1, 1));
        fixture.tables(1).topics.insert("orders".into(), topic(1, 1));
        fixture.tables(0).built_in.insert(Entity::new(Kind::User, "root"));
        let names = [
            (Kind::Topic, "orders"),
            (Kind::Topic, "posts"),
            (Kind::User, "app"),
            (Kind::User, "root"),
            (Kind::Group, "billing"),
            (Kind::Group, "gone"),
            (Kind::Group, "billing_orders"),
        ];
        for (at, (kind, name)) in names.into_iter().enumerate() {
            let spec = json!({ format!("{}Name", kind.noun()): name, "reclaimPolicy": "Delete" });
            fixture.apply(kind, &format!("shop/d{at}"), spec).deleting = deleting;
        }
        assert_eq!((fixture.reconcile(), fixture.calls.len()), (vec![NotAllowed; 7], 0));
        _ = fixture.lose_master();
        fixture.reconcile();
        assert_eq!(fixture.input.claims.to_string(), "topic posts blog\n");
    }
}

#[test]
fn group_whose_pop_retries_remain_cannot_be_claimed() {
    for (topic, reason) in [
        ("%RETRY%g+t", NotAllowed),
        ("%RETRY%g_t", NotAllowed),
        ("%RETRY%g_x+t", InSync),
        ("%RETRY%g_x", InSync),
    ] {
        let mut fixture = Fixture::new();
        ["t", topic].iter().for_each(|name| fixture.add_topic(name, self::topic(1, 1)));
        fixture.apply(Kind::Group, "shop/g", json!({}));
        assert_eq!(fixture.reconcile(), [reason], "{topic}");
    }
}

#[test]
fn user_of_another_namespace_may_reply_trace_and_browse_but_not_read_shared_topics() {
    let resources = [
        "Group:TOOLS_CONSUMER",
        "Topic:C_REPLY_TOPIC",
        "Topic:RMQ_SYS_TRACE_TOPIC",
        "Topic:blog_REPLY_TOPIC",
        "Topic:%DLQ%TOOLS_CONSUMER",
    ];
    let cases: [(&[&str], _); 5] =
        [(&["Sub"], 0..1), (&["Pub"], 1..3), (&["Pub", "Sub"], 0..0), (&["Get"], 0..0), (&["All"], 0..0)];
    for (actions, granted) in cases {
        let mut fixture = Fixture::new();
        (0..2)
            .for_each(|at| _ = fixture.tables(at).built_in.insert(Entity::new(Kind::Topic, "C_REPLY_TOPIC")));
        let policies = resources.map(|resource| json!({ "resource": resource, "actions": actions }));
        fixture.apply(Kind::User, "shop/app", json!({ "policies": policies }));
        fixture.reconcile();
        assert_eq!(fixture.granted(), resources[granted], "{actions:?}");
        fixture.input.cluster.allowed.clear();
        fixture.reconcile();
        assert!(fixture.granted().is_empty());
    }
}

#[test]
fn another_namespace_gets_only_the_mqtt_names_below_its_topics() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::Topic, "shop/dev", json!({ "topicName": "dev%eu" }));
    fixture.apply(Kind::Topic, "shop/all", json!({ "topicName": "MQTT" }));
    let own = ["Mqtt:dev.eu", "Mqtt:dev.eu/{user}/#"];
    let others = ["Mqtt:#", "Mqtt:+/dev.eu", "Mqtt:{user}/#", "Mqtt:dev/#", "Mqtt:/dev.eu", "Topic:MQTT"];
    fixture.apply(Kind::User, "shop/app", json!({ "policies": policies(&[&own[..], &others].concat()) }));
    assert_eq!(fixture.reconcile(), [InSync, NotAllowed, NotAllowed]);
    assert_eq!(fixture.granted(), own);
}

#[test]
fn user_of_another_namespace_is_confined_to_its_claims_even_without_document() {
    let mut fixture = Fixture::new();
    fixture.apply(Kind::Topic, "shop/orders", json!({}));
    fixture.apply(Kind::Group, "shop/g", json!({}));
    fixture.apply(Kind::Topic, "blog/posts", json!({}));
    let own = ["Group:g", "Topic:%DLQ%g", "Topic:orders"];
    let others =
        ["*", "Cluster:c", "Topic:*", "Topic:orders*", "Topic:posts", "Topic:future", "Group:orders"];
    fixture.apply(
        Kind::User,
        "shop/app",
        json!({ "type": "Super", "policies": policies(&[&own[..], &others].concat()) }),
    );
    assert_eq!(fixture.reconcile(), [InSync, InSync, InSync, NotAllowed]);
    assert_eq!(fixture.granted(), own);
    let user = &fixture.tables(0).users["app"];
    assert_eq!((user.is_super, user.acl.default["*"].allows), (false, false));

    fixture.input.documents.pop();
    fixture.apply(Kind::Topic, "mq/orders", json!({}));
    fixture.reconcile();
    assert_eq!(fixture.granted(), own[..2]);
    fixture.input.cluster.allowed.clear();
    fixture.reconcile();
    assert!(fixture.granted().is_empty());
}
