//! Tests of the application user, and of the error for a client without credentials.

use protocol::bodies::acl::Quotas;

use super::*;

fn policy() -> Policy {
    Policy {
        mode: Mode::Enforce,
        application_users: vec![Credentials::new("app", "pw")],
        credentials_hint: Some("See Secret mq-app.".to_owned()),
        ..Policy::default()
    }
}

fn with_policy(policy: &Policy) -> Authorizer {
    let authorizer = Authorizer::new(Server::Broker { cluster: "C".to_owned() });
    authorizer.set_policy(policy);
    authorizer
}

#[test]
fn application_user_sends_and_consumes_but_administers_nothing() {
    let allowed = [
        "310 b=T",
        "310 b=%RETRY%G",
        "310 b=RMQ_SYS_TRACE_TOPIC",
        "325 b=C_REPLY_TOPIC",
        "36 group=G",
        "11 topic=%DLQ%G consumerGroup=TOOLS_CONSUMER",
        "200050 topic=T consumerGroup=G",
        "34 {consumerDataSet:[{groupName:'G',subscriptionDataSet:[{topic:'%RETRY%G'},{topic:'T'}]}]}",
    ];
    let denied = [
        "17 topic=T",
        "215 topic=T",
        "207 groupName=G",
        "222 group=G topic=T",
        "25",
        "26",
        "3001",
        "3005",
        "11 topic=rmq_sys_gantry_metadata consumerGroup=G",
        "11 topic=SCHEDULE_TOPIC_XXXX consumerGroup=G",
        "11 topic=GANTRY_JMS_REPLY_TOPIC consumerGroup=G",
        "310 b=RMQ_SYS_TRANS_OP_HALF_TOPIC",
        "15 topic=T consumerGroup=CID_RMQ_SYS_TRANS",
    ];
    let authorizer = with_policy(&policy());

    for request in allowed {
        assert_eq!(denial_reason(&authorizer, "app", request), None, "{request}");
    }
    for request in denied {
        let reason = denial_reason(&authorizer, "app", request);
        assert!(matches!(reason, Some(Reason::Denied | Reason::NoPermission)), "{request}: {reason:?}");
    }
}

#[test]
fn application_user_has_the_default_quotas_and_keeps_its_meter() {
    let defaults = Quotas { connections: Some(5), ..Quotas::default() };
    let policy = Policy { quotas: QuotaPolicy { defaults, report_only: false }, ..policy() };
    let authorizer = with_policy(&policy);
    let meter = authorizer.account("app").unwrap().meter.clone().unwrap();

    authorizer.set_policy(&Policy { application_users: vec![Credentials::new("app", "new")], ..policy });

    assert!(matches!(&authorizer.meters()[..], [only] if std::sync::Arc::ptr_eq(only, &meter)));
}

#[test]
fn request_without_a_user_is_told_where_the_credentials_are() {
    let denial = with_policy(&policy()).enabled_account("").unwrap_err();

    assert_eq!(denial.to_string(), "username cannot be null. See Secret mq-app.");
}
