//! Tests of the quotas of users and the limits of namespaces.

use manifest::cluster::{NamespaceLimits, Quota};

use super::*;

fn stored(fixture: &mut Fixture, master: u32) -> Value {
    json!(fixture.tables(master).users["app"].quotas)
}

fn message(fixture: &Fixture) -> &str {
    &fixture.input.documents[0].status.conditions[0].message
}

#[test]
fn quotas_are_applied_corrected_and_removed() {
    let mut fixture = Fixture::new();
    fixture.input.cluster.default_quotas = [(Quota::SendBytesPerSecond, 1)].into();
    let quotas = json!({ "sendBytesPerSecond": "10MiB", "receiveBytesPerSecond": 0, "connections": 5 });
    fixture.apply(Kind::User, "mq/app", json!({ "quotas": quotas }));
    assert_eq!(fixture.reconcile(), [InSync]);

    fixture.tables(1).users.get_mut("app").unwrap().quotas.insert(Quota::SendBytesPerSecond, 0);
    fixture.reconcile();
    assert_eq!(
        fixture.input.documents[0].status.drift,
        ["b1: quotas.sendBytesPerSecond is unlimited instead of 10Mi"]
    );
    let expected = json!({ "sendBytesPerSecond": 10 << 20, "receiveBytesPerSecond": 0, "connections": 5 });
    assert_eq!(stored(&mut fixture, 1), expected);

    fixture.apply(Kind::User, "mq/app", json!({ "quotas": { "sendBytesPerSecond": -1 } }));
    assert_eq!((fixture.reconcile(), stored(&mut fixture, 1)), (vec![Invalid], expected));
    fixture.apply(Kind::User, "mq/app", json!({}));
    assert_eq!((fixture.reconcile(), stored(&mut fixture, 1)), (vec![InSync], json!({})));
}

#[test]
fn quotas_without_effect_are_reported_and_not_written_repeatedly() {
    let quotas = json!({ "connections": 5 });
    for (support, expected, remedy) in [
        (QuotaSupport::Unsupported, json!({}), "use Gantry brokers"),
        (QuotaSupport::AccessControlOff, quotas.clone(), "set spec.acl.enabled"),
    ] {
        let mut fixture = Fixture::new();
        fixture.tables(1).quota_support = support;
        fixture.apply(Kind::User, "mq/app", json!({ "quotas": quotas }));
        assert_eq!((fixture.reconcile(), stored(&mut fixture, 1)), (vec![Blocked], expected));
        assert!(message(&fixture).contains(remedy), "{}", message(&fixture));
        assert_eq!(fixture.published(), "drawn-1");
        fixture.tables(1).quota_support = QuotaSupport::Applied;
        assert_eq!((fixture.reconcile(), stored(&mut fixture, 1)), (vec![InSync], quotas.clone()));
    }
}

#[test]
fn user_of_another_namespace_cannot_exceed_the_defaults_even_without_document() {
    let mut fixture = Fixture::new();
    fixture.input.cluster.default_quotas = Quota::ALL.into_iter().zip([1024, 1024, 0, 10]).collect();
    let quotas = json!({ "sendBytesPerSecond": 1025, "receiveBytesPerSecond": 0, "requestsPerSecond": 7, "connections": 10 });
    fixture.apply(Kind::User, "shop/app", json!({ "quotas": quotas }));
    assert_eq!(fixture.reconcile(), [NotAllowed]);
    assert_eq!(stored(&mut fixture, 0), json!({ "requestsPerSecond": 7, "connections": 10 }));
    assert!(
        message(&fixture).contains("receiveBytesPerSecond unlimited (1Ki applies)"),
        "{}",
        message(&fixture)
    );

    fixture.input.documents.clear();
    fixture.input.cluster.default_quotas.insert(Quota::Connections, 9);
    fixture.reconcile();
    assert_eq!(stored(&mut fixture, 0), json!({ "requestsPerSecond": 7 }));
}

#[test]
fn namespace_limits_count_what_is_retained_and_only_reject_growth() {
    let limits =
        |max| NamespaceLimits { topics: Some(max), groups: Some(max), users: Some(max), queues: None };
    for kind in Kind::ALL {
        let mut fixture = Fixture::new();
        fixture.input.cluster.namespace_limits = limits(1);
        for path in ["shop/a", "shop/b", "blog/c", "mq/d", "mq/e"] {
            fixture.apply(kind, path, json!({}));
        }
        assert_eq!(fixture.reconcile(), [InSync, NotAllowed, InSync, InSync, InSync]);
        fixture.input.documents.remove(0);
        for max in [1, 0] {
            fixture.input.cluster.namespace_limits = limits(max);
            assert_eq!(fixture.reconcile(), [NotAllowed, InSync, InSync, InSync]);
        }
    }
}

#[test]
fn queues_of_a_namespace_are_limited_across_its_topics() {
    let mut fixture = Fixture::new();
    fixture.input.cluster.namespace_limits.queues = Some(20);
    for path in ["shop/orders", "shop/b", "shop/c"] {
        fixture.apply(Kind::Topic, path, json!({}));
    }
    assert_eq!(fixture.reconcile(), [InSync, InSync, NotAllowed]);
    for (wanted, reason, granted) in [(13, NotAllowed, 8), (12, InSync, 12)] {
        fixture.apply(Kind::Topic, "shop/orders", json!({ "readQueues": wanted }));
        assert_eq!(fixture.reconcile(), [reason, InSync, NotAllowed]);
        assert_eq!(fixture.queues(), [Some((granted, 8)); 2]);
    }
}
