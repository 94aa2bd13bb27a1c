//! Tests of document planning against two in-memory masters that execute each plan.

use super::*;
use crate::facts::GroupState;
use Reason::{Blocked, ClusterNotReady, Conflict, Deleted, Draining, Drift, InSync, Invalid, NotAllowed};

const HOUR: u64 = 3600;
const NO_CALLS: [&str; 0] = [];

struct Stage {
    facts: Facts,
    now: Timestamp,
    drawn: usize,
    /// Calls of the last reconcile.
    calls: Vec<String>,
    /// A master that rejects every call.
    refusing: Option<u32>,
}

impl Stage {
    /// The cluster is in namespace `mq` and allows `shop` and `blog`.
    fn new() -> Stage {
        let master = |index| Master {
            index,
            name: format!("b{index}"),
            state: GroupState::Active,
            tables: Ok(Tables::default()),
        };
        let allowed = ["shop".to_owned(), "blog".to_owned()].into();
        let cluster = Cluster { namespace: "mq".into(), name: "c".into(), allowed, ..Cluster::default() };
        let facts = Facts { cluster, masters: vec![master(0), master(1)], ..Facts::default() };
        Stage {
            facts,
            now: Timestamp::from_second(1_800_000_000).unwrap(),
            drawn: 0,
            calls: Vec::new(),
            refusing: None,
        }
    }

    /// Creates or edits a document.
    fn apply(&mut self, kind: Kind, path: &str, mut spec: Value) -> &mut Document {
        let (namespace, name) = path.split_once('/').unwrap();
        spec["clusterRef"] = json!({ "name": "c" });
        let documents = &mut self.facts.documents;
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
        self.facts.masters[master as usize].tables.as_mut().unwrap()
    }

    fn has_topic(&mut self, name: &str, topic: Topic) {
        (0..2).for_each(|master| _ = self.tables(master).topics.insert(name.to_owned(), topic.clone()));
    }

    /// Stores five messages in queue 7 of `orders` on the first master.
    fn has_backlog(&mut self, offset: Option<i64>, timers: u64) {
        let offsets = offset.map(|offset| ("g".to_owned(), [(7, offset)].into())).into_iter().collect();
        self.tables(0)
            .backlogs
            .insert("orders".into(), Backlog { queues: [(7, 0..5)].into(), offsets, timers });
        self.tables(1).backlogs.insert("orders".into(), Backlog::default());
    }

    fn lose_master(&mut self) -> Result<Tables, String> {
        std::mem::replace(&mut self.facts.masters[1].tables, Err("no answer".to_owned()))
    }

    fn look_after(&mut self, seconds: u64) -> Vec<Reason> {
        self.now += Duration::from_secs(seconds);
        let mut plan = plan(&self.facts, self.now, &mut |_| {
            self.drawn += 1;
            format!("drawn-{}", self.drawn)
        });
        self.facts.claims = Claims::read(&plan.claims.to_string());
        self.calls = plan.calls.iter().map(|call| format!("{} {}", call.master, call.entity)).collect();
        assert!(!format!("{plan:?}").contains("drawn-"), "a password would show in logs or a status");
        for Call { master, entity, change } in plan.calls.clone() {
            if self.refusing == Some(master) {
                plan.failed(&entity, "refused");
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
        self.facts.documents.retain_mut(|document| {
            let (outcome, key) =
                (outcomes.next().unwrap(), (document.namespace.clone(), document.credentials_secret()));
            match outcome.secret.clone() {
                Some(SecretChange::Write(data)) => _ = self.facts.secrets.insert(key, data),
                Some(SecretChange::Delete) => _ = self.facts.secrets.remove(&key),
                None => {}
            }
            document.status = outcome.status(document, self.now);
            !outcome.release
        });
        plan.outcomes.iter().map(|outcome| outcome.reason).collect()
    }

    /// Reconciles, and asserts that a second reconcile would write nothing.
    fn look(&mut self) -> Vec<Reason> {
        let reasons = self.look_after(1);
        let next = plan(&self.facts, self.now + Duration::from_secs(1), &mut |_| unreachable!());
        assert_eq!(next.calls, []);
        for (outcome, document) in next.outcomes.iter().zip(&self.facts.documents) {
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
        &self.facts.secrets[&("mq".to_owned(), "app-credentials".to_owned())]["password"]
    }

    fn has_secret(&mut self, namespace: &str, name: &str, password: &str) {
        self.facts
            .secrets
            .insert((namespace.into(), name.into()), [("password".into(), password.into())].into());
    }

    fn granted(&mut self) -> Vec<String> {
        self.tables(0).users["app"].rights.custom.keys().cloned().collect()
    }
}

fn topic(read_queues: i32, write_queues: i32) -> Topic {
    Topic { read_queues, write_queues, readable: true, writable: true, message_type: None }
}

fn policies(resources: &[&str]) -> Value {
    resources.iter().map(|resource| json!({ "resource": resource, "actions": ["Sub"] })).collect()
}

#[test]
fn a_topic_is_created_adopted_or_left_alone() {
    let fifo = Topic { message_type: Some("FIFO".into()), ..topic(4, 4) };
    let on = |group: u32| json!({ "placement": { "type": "Groups", "groups": [group] } });
    let both = |read, write| [Some((read, write)); 2];
    let cases = [
        (None, json!({}), InSync, 2, both(8, 8)),
        (Some(topic(8, 8)), json!({}), InSync, 0, both(8, 8)),
        (Some(topic(4, 4)), json!({}), InSync, 2, both(8, 8)),
        (Some(topic(8, 8)), json!({ "permission": "Read" }), InSync, 2, both(8, 8)),
        (Some(topic(16, 16)), json!({}), Draining, 2, both(16, 8)),
        (Some(topic(8, 16)), json!({}), Draining, 2, both(16, 8)),
        (Some(topic(16, 16)), json!({ "force": true }), InSync, 2, both(8, 8)),
        (Some(fifo.clone()), json!({}), Conflict, 0, both(4, 4)),
        (Some(fifo), json!({ "messageType": "FIFO" }), InSync, 2, both(8, 8)),
        (Some(topic(16, 8)), json!({ "management": "Observe" }), Drift, 0, both(16, 8)),
        (None, json!({ "management": "Observe" }), Drift, 0, [None; 2]),
        (None, json!({ "writeQueues": 9 }), Invalid, 0, [None; 2]),
        (None, on(1), InSync, 1, [None, Some((8, 8))]),
        (Some(topic(8, 8)), on(1), InSync, 1, [Some((8, 0)), Some((8, 8))]),
        (Some(topic(8, 8)), on(5), Blocked, 0, both(8, 8)),
    ];
    for (found, spec, reason, calls, queues) in cases {
        let mut stage = Stage::new();
        stage.has_topic("undeclared", topic(1, 1));
        found.iter().for_each(|found| stage.has_topic("orders", found.clone()));
        stage.apply(Kind::Topic, "mq/orders", spec.clone());
        assert_eq!(
            (stage.look(), stage.calls.len(), stage.queues()),
            (vec![reason], calls, queues),
            "{found:?} {spec}"
        );
    }
}

#[test]
fn drift_is_corrected_where_it_is_and_stays_in_the_status_until_the_next_edit() {
    let mut stage = Stage::new();
    stage.apply(Kind::Group, "mq/billing", json!({}));
    stage.look();
    stage.tables(1).groups.get_mut("billing").unwrap().max_retries = 2;
    assert_eq!(stage.look(), [InSync]);
    assert_eq!(stage.calls, ["1 group billing"]);
    assert_eq!(stage.facts.documents[0].status.drift, ["b1: retry.maxTimes is 2 instead of 16"]);
    stage.apply(Kind::Group, "mq/billing", json!({ "enabled": false }));
    stage.look();
    assert!(stage.facts.documents[0].status.drift.is_empty());
}

#[test]
fn surplus_queues_go_only_when_nothing_is_in_them_or_on_its_way() {
    let cases =
        [(2, Some(5), 0, 8), (3, Some(4), 0, 8), (3, None, 0, 8), (3, Some(5), 1, 8), (3, Some(5), 0, 4)];
    for (hours, offset, timers, read_queues) in cases {
        let mut stage = Stage::new();
        stage.has_topic("orders", topic(8, 8));
        stage.has_backlog(offset, timers);
        stage.apply(Kind::Topic, "mq/orders", json!({ "readQueues": 4, "writeQueues": 4 }));
        stage.look();
        stage.look_after(hours * HOUR);
        assert_eq!(stage.queues(), [Some((read_queues, 4)); 2], "{hours} h, {offset:?}, {timers} timers");
    }
}

#[test]
fn a_topic_goes_with_its_document_only_if_that_was_asked_for_and_all_is_read() {
    type Trouble = fn(&mut Stage);
    let delete = || json!({ "reclaimPolicy": "Delete" });
    let unread: Trouble = |stage| stage.has_backlog(Some(4), 0);
    // Columns: spec, extra setup, expected reason, whether the topic remains, whether the document remains.
    let cases: [(Value, Trouble, Reason, bool, bool); 9] = [
        (json!({}), |_| {}, InSync, true, false),
        (json!({ "reclaimPolicy": "Delete", "management": "Observe" }), |_| {}, InSync, true, false),
        (delete(), |_| {}, Deleted, false, false),
        (delete(), unread, Blocked, true, true),
        (json!({ "reclaimPolicy": "Delete", "force": true }), unread, Deleted, false, false),
        (delete(), |stage| stage.tables(0).backlogs.clear(), Blocked, true, true),
        (delete(), |stage| _ = stage.lose_master(), ClusterNotReady, true, true),
        (delete(), |stage| stage.refusing = Some(0), Reason::Failed, true, true),
        (
            delete(),
            |stage| _ = stage.apply(Kind::Topic, "mq/heir", json!({ "topicName": "orders" })),
            Conflict,
            true,
            false,
        ),
    ];
    for (row, (spec, trouble, reason, topic_stays, document_stays)) in cases.into_iter().enumerate() {
        let mut stage = Stage::new();
        stage.has_topic("orders", topic(8, 8));
        stage.has_backlog(Some(5), 0);
        stage.apply(Kind::Topic, "mq/orders", spec).deleting = true;
        trouble(&mut stage);
        assert_eq!(stage.look_after(1)[0], reason, "row {row}");
        let document = stage.facts.documents.iter().any(|document| document.name == "orders");
        assert_eq!(
            (stage.tables(0).topics.contains_key("orders"), document),
            (topic_stays, document_stays),
            "row {row}"
        );
    }
}

#[test]
fn a_master_that_is_away_changes_no_settled_status_and_holds_up_no_other_master() {
    let mut stage = Stage::new();
    stage.apply(Kind::User, "mq/app", json!({}));
    stage.look();
    let (settled, tables) = (stage.facts.documents.clone(), stage.lose_master());
    stage.look();
    assert_eq!(stage.facts.documents, settled);
    stage.apply(Kind::User, "mq/app", json!({ "state": "Disabled" })).rotate = Some("now".into());
    assert_eq!(stage.look(), [ClusterNotReady]);
    assert_eq!((stage.tables(0).users["app"].enabled, stage.published()), (false, "drawn-1"));
    stage.facts.masters[1].tables = tables;
    assert_eq!((stage.look(), stage.published()), (vec![InSync], "drawn-2"));
}

#[test]
fn the_published_password_is_valid_throughout_a_rotation_even_one_that_fails() {
    let mut stage = Stage::new();
    stage.apply(Kind::User, "mq/app", json!({ "password": { "generate": { "rotateEvery": "24h" } } }));
    stage.look();
    stage.refusing = Some(1);
    stage.look_after(24 * HOUR);
    assert_eq!((stage.accepted().join(" ").as_str(), stage.published()), ("drawn-2 drawn-1", "drawn-1"));
    stage.refusing = None;
    stage.look();
    assert_eq!((stage.accepted().join(" ").as_str(), stage.published()), ("drawn-3 drawn-1", "drawn-3"));
    stage.facts.secrets.clear();
    stage.look();
    assert_eq!((stage.calls.len(), stage.published()), (0, "drawn-3"), "a lost Secret is restored");
    stage.look_after(HOUR);
    assert_eq!(stage.accepted(), ["drawn-3"]);
    assert_eq!(stage.calls, NO_CALLS);
}

#[test]
fn a_given_password_comes_from_the_documents_namespace_and_no_overlap_ends_the_old_one() {
    let mut stage = Stage::new();
    let spec = |overlap: &str| json!({ "password": { "secretRef": { "name": "s" }, "overlap": overlap } });
    stage.apply(Kind::User, "mq/app", spec("1h"));
    stage.has_secret("shop", "s", "elsewhere");
    assert_eq!((stage.look(), stage.calls.len()), (vec![Blocked], 0));
    for password in ["first\n", "second"] {
        stage.has_secret("mq", "s", password);
        stage.look();
    }
    assert_eq!(stage.accepted(), ["second", "first"]);
    stage.apply(Kind::User, "mq/app", spec("0s"));
    stage.look();
    assert_eq!(stage.accepted(), ["second"]);
}

#[test]
fn somebody_elses_secret_is_neither_overwritten_nor_deleted() {
    let mut stage = Stage::new();
    stage.has_secret("mq", "app-credentials", "database");
    stage.apply(Kind::User, "mq/app", json!({ "reclaimPolicy": "Delete" }));
    assert_eq!(stage.look(), [Conflict]);
    stage.facts.documents[0].deleting = true;
    assert_eq!((stage.look(), stage.published()), (vec![Deleted], "database"));
}

#[test]
fn of_two_documents_the_clusters_namespace_wins_and_then_the_older() {
    for (paths, reasons) in [
        (["mq/z", "mq/a"], [InSync, Conflict]),
        (["shop/a", "blog/a"], [InSync, Conflict]),
        (["shop/a", "mq/a"], [Conflict, InSync]),
        (["stranger/a", "shop/a"], [NotAllowed, InSync]),
    ] {
        let mut stage = Stage::new();
        paths.iter().for_each(|path| _ = stage.apply(Kind::Topic, path, json!({ "topicName": "orders" })));
        assert_eq!(stage.look(), reasons, "{paths:?}");
    }
}

#[test]
fn taking_a_users_name_first_does_not_earn_another_namespace_the_rights_declared_for_it_later() {
    let mut stage = Stage::new();
    stage.apply(Kind::User, "shop/app", json!({}));
    stage.look();
    stage.apply(Kind::User, "mq/app", json!({ "type": "Super" }));
    assert_eq!((stage.look(), stage.calls.len()), (vec![InSync, Conflict], 0));
}

#[test]
fn another_namespace_neither_adopts_nor_deletes_what_exists() {
    for deleting in [false, true] {
        let mut stage = Stage::new();
        stage.apply(Kind::User, "mq/app", json!({}));
        stage.apply(Kind::Group, "mq/billing", json!({}));
        stage.apply(Kind::Topic, "blog/posts", json!({}));
        stage.look();
        stage.facts.documents.clear();
        stage.has_topic("%DLQ%gone", topic(1, 1));
        stage.tables(1).topics.insert("orders".into(), topic(1, 1));
        stage.tables(0).built_in.insert(Entity::new(Kind::User, "root"));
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
            stage.apply(kind, &format!("shop/d{at}"), spec).deleting = deleting;
        }
        assert_eq!((stage.look(), stage.calls.len()), (vec![NotAllowed; 7], 0));
        _ = stage.lose_master();
        stage.look();
        assert_eq!(stage.facts.claims.to_string(), "topic posts blog\n");
    }
}

#[test]
fn a_user_of_another_namespace_has_what_that_holds_and_loses_it_even_without_its_document() {
    let mut stage = Stage::new();
    stage.apply(Kind::Topic, "shop/orders", json!({}));
    stage.apply(Kind::Group, "shop/g", json!({}));
    stage.apply(Kind::Topic, "blog/posts", json!({}));
    let own = ["Group:g", "Topic:%DLQ%g", "Topic:orders"];
    let others =
        ["*", "Cluster:c", "Topic:*", "Topic:orders*", "Topic:posts", "Topic:future", "Group:orders"];
    stage.apply(
        Kind::User,
        "shop/app",
        json!({ "type": "Super", "policies": policies(&[&own[..], &others].concat()) }),
    );
    assert_eq!(stage.look(), [InSync, InSync, InSync, NotAllowed]);
    assert_eq!(stage.granted(), own);
    let user = &stage.tables(0).users["app"];
    assert_eq!((user.is_super, user.rights.default["*"].allows), (false, false));

    stage.facts.documents.pop();
    stage.apply(Kind::Topic, "mq/orders", json!({}));
    stage.look();
    assert_eq!(stage.granted(), own[..2]);
    stage.facts.cluster.allowed.clear();
    stage.look();
    assert!(stage.granted().is_empty());
}
