//! Tests of permissions on MQTT topic names and filters.

use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::names::matches;
use protocol::mqtt::{Delete, SessionKey};
use serde_json::{Value, json};

use super::*;

fn permits(acl: &Authorizer, client_id: &str, action: MqttAction<'_>) -> bool {
    acl.authorize_mqtt(&acl.account("ann").unwrap(), client_id, action, CLIENT_IP).is_ok()
}

/// Checks which names the client `client_id` may publish to and receive. A leading `!` marks a forbidden name.
#[track_caller]
fn assert_names(permissions: &str, default: Decision, client_id: &str, names: &str) {
    let acl = authorizer(permissions, default);
    for written in names.split(' ') {
        let name = written.trim_start_matches('!');
        for action in [MqttAction::Publish(name), MqttAction::Receive(name), MqttAction::Subscribe(name)] {
            assert_eq!(permits(&acl, client_id, action), name == written, "{permissions}: {action:?}");
        }
    }
}

fn add_entry(resource: &str, action: &str, fields: &str) -> Result<Edit, InvalidEdit> {
    let acl = json!({ "policies": [{ "entries": [{ "resource": resource, "actions": [action], "decision": "Deny" }] }] });
    signed("root", &format!("3006 subject=User:ann {fields} {acl}"), Edit::read)
}

#[test]
fn topic_entries_cover_all_names_below_their_first_level() {
    for (permissions, names) in [
        ("Topic:dev All", "dev dev/ dev/7/cmd !device !/dev"),
        ("Topic:spBv1%0 All;Topic:gr%C3* All", "spBv1.0/a größe/a !spBv1/a !grosse"),
        ("Topic:* All;Topic:%24SYS All Deny", "/a größe $x rmq_sys_gantry_mqtt/a !$SYS/a !%RETRY%G"),
        ("Topic:MQTT All", "MQTT/a !a !/a !größe"),
        ("Group:G Sub;Mqtt:# All;Mqtt:+/x All Deny", "%RETRY%G/a !%RETRY%G/x !%RETRY%H/a !.RETRY.H"),
    ] {
        assert_names(permissions, Decision::Deny, "7", names);
    }
}

#[test]
fn deny_wins_unless_a_narrower_filter_allows() {
    for (permissions, names) in [
        (
            "Mqtt:dev/{clientId}/# All;Mqtt:u/{user}/+ All",
            "dev/7 dev/7/a/b u/ann/a !dev/8/a !dev/77 !u/ann !u/7/a",
        ),
        ("Mqtt:# All;Mqtt:$SYS/b/# All", "a /a $SYS/b !$SYS/a"),
        ("Mqtt:dev/# All;Mqtt:+/+/key All Deny", "dev/7/a !dev/7/key"),
        ("Mqtt:dev/# All Deny;Mqtt:dev/{clientId}/# All", "dev/7/a !dev/8/a"),
        ("Mqtt:dev/7/# All Deny;Mqtt:dev/{clientId}/state All", "!dev/7/state"),
        ("Mqtt:# All Deny;Mqtt:+/# All;Topic:* All;Topic:a All;Mqtt:b All", "b !a !c !$SYS/a"),
        ("Topic:dev All;Mqtt:dev/+/key All Deny", "dev/7/a !dev/7/key"),
        (
            "Topic:7 All Deny;Mqtt:# All;Mqtt:+/a All;Mqtt:{clientId}/b All;Mqtt:7/# All;Mqtt:7/c All",
            "8 7/c !7/a !7/b",
        ),
        ("Topic:d* All Deny;Mqtt:dev/# All;Mqtt:+/a All", "dev/b x/a !dog/a"),
        ("* All Deny;Mqtt:+/a All", "x/a !x/b"),
        ("?Mqtt:a/b All;?Mqtt:c/# All Deny;Mqtt:a/# All Deny;Topic:c All;?Mqtt:d All", "c/a d !a/b"),
        ("Mqtt:a All Allow 10.1.0.0/16;Mqtt:b All Allow 10.2.0.0/16", "a !b"),
    ] {
        assert_names(permissions, Decision::Deny, "7", names);
    }
    assert_names("Mqtt:dev/# All Deny;Mqtt:dev/{user} All", Decision::Allow, "7", "a $a dev/ann !dev/7");
}

#[test]
fn placeholder_values_never_widen_a_permission() {
    for client_id in ["+", "#", "8/cmd", "/", "", "{user}"] {
        let names = "!dev !dev/8 !dev/8/cmd !dev/8/cmd/a !dev/ !dev// !dev/ann";
        assert_names("Mqtt:dev/{clientId}/# All", Decision::Deny, client_id, names);
        let acl = authorizer("Mqtt:dev/{clientId}/# All", Decision::Deny);
        assert_eq!(permits(&acl, client_id, MqttAction::Subscribe("dev/+/#")), client_id == "{user}");
    }
    assert_names("Mqtt:{clientId}/# All", Decision::Deny, "$SYS", "!$SYS/a");
    assert_names("Mqtt:dev/{clientId}/key All Deny", Decision::Allow, "a/b", "other !dev/a/b/key");
}

#[test]
fn filter_is_accepted_exactly_if_it_matches_a_permitted_name() {
    let resources = [
        "Topic:a",
        "Topic:*",
        "Mqtt:#",
        "Mqtt:a/#",
        "Mqtt:+/b",
        "Mqtt:+/+/#",
        "Mqtt:a/{clientId}",
        "?Mqtt:b",
    ];
    let entries =
        Vec::from_iter(resources.iter().flat_map(|r| [format!("{r} Sub"), format!("{r} Sub Deny")]));
    let names = Vec::from_iter(["a", "b", "x", "$x"].into_iter().flat_map(|first| {
        ["", "/b", "/7", "/x", "/b/x", "/7/x", "/x/x"].map(|rest| format!("{first}{rest}"))
    }));
    for (at, first) in entries.iter().enumerate() {
        for (next, second) in entries.iter().enumerate().skip(at) {
            for third in &entries[next..] {
                let permissions = format!("{first};{second};{third}");
                let acl = authorizer(&permissions, Decision::Deny);
                let permitted =
                    Vec::from_iter(names.iter().filter(|n| permits(&acl, "7", MqttAction::Receive(n))));
                for filter in ["#", "+", "+/+", "+/7", "+/+/#", "a/#", "a/+", "b/#", "$x/#"] {
                    assert_eq!(
                        permits(&acl, "7", MqttAction::Subscribe(filter)),
                        permitted.iter().any(|name| matches(filter, name)),
                        "{filter} with {permissions}"
                    );
                }
            }
        }
    }
    let acl = authorizer("Topic:ab* Sub;Topic:ab Sub Deny", Decision::Deny);
    assert!(permits(&acl, "7", MqttAction::Subscribe("+/x")));
}

#[test]
fn denial_names_the_missing_resource() {
    let acl = authorizer("Mqtt:dev/7/cmd Sub;Mqtt:a/b Pub Deny", Decision::Deny);
    for (action, resource, detail) in [
        (MqttAction::Publish("dev/7/cmd"), "Topic:dev or Mqtt:dev/7/cmd", "no matched policies"),
        (MqttAction::Publish("a/b"), "Topic:a or Mqtt:a/b", "the decision is deny"),
        (MqttAction::Subscribe("+/8/#"), "Mqtt:+/8/#", "no matched policies"),
        (MqttAction::Subscribe("%RETRY%G/#"), "Group:G", "no matched policies"),
    ] {
        assert_eq!(
            acl.authorize_mqtt(&acl.account("ann").unwrap(), "7", action, CLIENT_IP).unwrap_err().to_string(),
            format!("User:ann has no permission to access {resource} from 10.1.2.3, {detail}.")
        );
        assert_eq!(acl.authorize_mqtt(&acl.account("root").unwrap(), "7", action, CLIENT_IP), Ok(()));
    }
}

#[test]
fn mqtt_entries_do_not_affect_other_protocols() {
    let allowed = authorizer("Mqtt:# All;Mqtt:T All;Mqtt:MQTT All", Decision::Deny);
    for request in ["310 b=T", "30 topic=T", "30 topic=MQTT", "19062", "19067"] {
        assert_eq!(denial_reason(&allowed, "ann", request), Some(Reason::NoPermission), "{request}");
    }
    assert_eq!(
        denial_reason(&authorizer("Mqtt:T All Deny;Topic:* All", Decision::Deny), "ann", "310 b=T"),
        None
    );
}

#[test]
fn topic_of_temporary_jms_destinations_cannot_be_read() {
    let acl = authorizer("* All;Mqtt:# All", Decision::Allow);
    for action in
        [MqttAction::Receive(JMS_REPLY_TOPIC), MqttAction::Subscribe(&format!("{JMS_REPLY_TOPIC}/#"))]
    {
        assert!(!permits(&acl, "7", action), "{action:?}");
    }
}

#[test]
fn requests_of_gateways_need_a_super_user() {
    let acl = authorizer("* All", Decision::Allow);
    for code in ["19060", "19061", "19063", "19064", "19069"] {
        let reasons = ["ann", "root", "inner"].map(|user| denial_reason(&acl, user, code));
        assert_eq!(reasons, [Some(Reason::NoPermission), None, None], "{code}");
    }
}

#[test]
fn entry_that_would_match_nothing_is_rejected_with_the_remedy() {
    for (resource, action, remedy) in [
        ("Mqtt:dev/%c/#", "Pub", "{clientId}"),
        ("Mqtt:dev/${username}", "Pub", "{user}"),
        ("Mqtt:dev/*", "Pub", "a final #"),
        ("Mqtt:$share/g/dev", "Sub", "omit $share/NAME/"),
        ("Mqtt:dev", "Get", "Pub, Sub or All"),
        ("Topic:dev/7/*", "Pub", "Mqtt:dev/7/#"),
        ("Topic:spBv1.0", "Pub", "write %"),
    ] {
        let remark = add_entry(resource, action, "").unwrap_err().remark;
        assert!(remark.contains(resource) && remark.contains(remedy), "{remark}");
    }
    // An ACL that an earlier version accepted can still be copied to a new broker group.
    add_entry("Topic:dev/7/*", "Pub", "gantryReplace=true").unwrap();
}

#[test]
fn stored_user_keeps_mqtt_entries_apart_from_those_that_earlier_versions_read() {
    let keys = keys("k");
    let create = signed("root", "3001 username=ann {password:'pw'}", Edit::read);
    let mut user = None;
    let mut stored = Vec::new();
    for edit in [create, add_entry("Topic:a", "Pub", ""), add_entry("MQTT:a/{user}", "Pub", "")] {
        user = edit.unwrap().apply(user.as_ref(), &keys).unwrap();
        let text = serde_json::to_string(&user).unwrap();
        assert_eq!(serde_json::from_str::<Option<StoredUser>>(&text).unwrap(), user);
        stored.push(serde_json::from_str::<Value>(&text).unwrap());
    }
    let mqtt = stored[2].as_object_mut().unwrap().remove("mqtt").unwrap();
    assert_eq!((&mqtt[0]["entries"][0]["resource"], &stored[2]), (&json!("Mqtt:a/{user}"), &stored[1]));
    assert_eq!(stored[1]["rights"][0]["entries"][0]["resource"], "Topic:a");

    let delete = signed("root", "3008 subject=User:ann resource=Mqtt:a/{user}", Edit::read).unwrap();
    assert_eq!(json!(delete.apply(user.as_ref(), &keys).unwrap()), stored[1]);
}

#[test]
fn cached_login_ends_when_its_password_is_replaced_or_expires() {
    let (acl, mac, mut last) =
        (authorizer("", Decision::Deny), signature::Key::new(&Secret::new("pw")).mac(b"x"), None);
    let mut is_accepted = |now_ms| acl.reauthenticate(&mut last, ("ann", b"x", &mac), now_ms).is_ok();
    let change_password = |previous_until_ms| {
        let (password, previous_password) = (Some(Secret::new("next")), Some(Secret::new("pw")));
        let user = UserInfo {
            username: "ann".to_owned(),
            password,
            previous_password,
            previous_until_ms,
            ..UserInfo::default()
        };
        acl.put_account(Account::from_wire(&user, None).unwrap());
    };
    assert!(is_accepted(|| 0));
    change_password(None);
    assert!(!is_accepted(|| 0));
    change_password(Some(10));
    assert_eq!([is_accepted(|| 0), is_accepted(|| 9), is_accepted(|| 10)], [true, true, false]);
    assert!(last.is_some(), "deliveries use the last account until the connection is closed");
}

#[test]
fn deletion_is_audited_with_its_session_or_filter() {
    let key = SessionKey { client_id: "7".to_owned(), user: "ann".to_owned() };
    for (delete, resource, values) in [
        (Delete::Session { key }, "MqttSession:7", json!({ "clientId": "7", "user": "ann" })),
        (Delete::Retained { filter: "dev/#".to_owned() }, "Mqtt:dev/#", json!({ "retained": "dev/#" })),
    ] {
        let (head, mut out) =
            (CommandHead::request(Serialization::Json, RequestCode::MQTT_DELETE.0, 1), Vec::new());
        signature::encode(&mut out, &head, &Fields(&[]), &delete.to_bytes(), &Credentials::new("root", "pw"));
        let Decoded::Frame(frame, _) = frame::decode(&out) else { panic!("no frame") };
        let expected = audit::Change { resource: resource.to_owned(), values: Some(values.to_string()) };
        assert_eq!(audit::change(&Server::Broker { cluster: "C".to_owned() }, &frame), Some(expected));
    }
}
