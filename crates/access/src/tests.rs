//! Tests of the authorizer with signed frames, of user changes, and of password encryption.

use std::net::IpAddr;

use protocol::bodies::acl::{AclInfo, EntryInfo, PolicyInfo, UserInfo};
use protocol::frame::{self, CommandHead, Decoded, FrameView};
use protocol::header::Serialization;
use protocol::requests::Fields;
use protocol::signature::{self, Credentials, Secret};

use super::*;

mod application;
mod mqtt;

const CLIENT_IP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 1, 2, 3));

/// Parses entries such as `Topic:a* Pub Deny 10.0.0.0/8`, separated by `;`. `Allow` may be omitted; a leading `?` marks
/// a `Default` entry.
fn policies(text: &str) -> Vec<PolicyInfo> {
    let policy = |entry: &str| {
        let mut words = entry.trim_start_matches('?').split(' ').map(str::to_owned);
        let (resource, actions) = (words.next().unwrap(), vec![words.next().unwrap()]);
        let decision = words.next().unwrap_or("Allow".to_owned());
        let entries = vec![EntryInfo { resource, actions, decision, source_ips: words.collect() }];
        PolicyInfo { entries, policy_type: entry.starts_with('?').then(|| "Default".to_owned()) }
    };
    text.split(';').filter(|entry| !entry.is_empty()).map(policy).collect()
}

fn authorizer(permissions: &str, default: Decision) -> Authorizer {
    let authorizer = Authorizer::new(Server::Broker { cluster: "C".to_owned() });
    let (inner_users, super_users) =
        (vec![Credentials::new("inner", "pw")], vec![Credentials::new("root", "pw")]);
    authorizer.set_policy(&Policy {
        mode: Mode::Enforce,
        default,
        inner_users,
        super_users,
        ..Policy::default()
    });
    let user =
        UserInfo { username: "ann".to_owned(), password: Some(Secret::new("pw")), ..UserInfo::default() };
    let acl = AclInfo { policies: policies(permissions), ..AclInfo::default() };
    authorizer.put_account(Account::from_wire(&user, Some(&acl)).unwrap());
    authorizer
}

/// Signs a request written as its code, fields `name=value` and a body, separated by spaces.
pub(crate) fn signed<T>(user: &str, request: &str, then: impl FnOnce(&FrameView<'_>) -> T) -> T {
    let words: Vec<_> = request.split(' ').collect();
    let fields: Vec<_> = words.iter().filter_map(|word| word.split_once('=')).collect();
    let body = words.iter().find(|word| word.starts_with('{')).unwrap_or(&"");
    let (head, mut out) =
        (CommandHead::request(Serialization::Json, words[0].parse().unwrap(), 1), Vec::new());
    signature::encode(&mut out, &head, &Fields(&fields), body.as_bytes(), &Credentials::new(user, "pw"));
    let Decoded::Frame(frame, _) = frame::decode(&out) else { panic!("no frame") };
    then(&frame)
}

fn denial_reason(authorizer: &Authorizer, user: &str, request: &str) -> Option<Reason> {
    signed(user, request, |frame| authorizer.admit(&mut AuthCache::default(), CLIENT_IP, frame, || 0))
        .err()
        .map(|r| r.reason)
}

fn keys(secret: &str) -> Keyring {
    Keyring::default().rotated(&[&Secret::new(secret)])
}

#[test]
fn listed_permissions_are_necessary_and_sufficient() {
    let (reader, names) = ("Topic:T Sub;Group:G Sub", "topic=T consumerGroup=G");
    let cases: &[(&[i32], &str, &str)] = &[
        (&[10, 310, 320, 324, 325], "b=T topic=U", "Topic:T Pub;Topic:U Pub"),
        (&[10, 370], "topic=T", "Topic:T Pub"),
        (&[310], "b=%RETRY%G", "Group:G Sub"),
        (&[11, 361, 14, 15, 200050, 200051, 200052, 200053, 200054, 200055, 200070, 19042], names, reader),
        (&[19030, 19032], "group=G", "Topic:%DLQ%G Sub;Group:G Sub"),
        (&[19031], "group=G", "Topic:%DLQ%G Delete"),
        (&[19032], "group=G dryRun=true", "Topic:%DLQ%G Sub"),
        (&[11, 200050], "topic=%RETRY%G_T consumerGroup=G", "Group:G Sub;Group:G_T Sub"),
        (&[200051, 200053], "topic=%RETRY%G_T consumerGroup=G", reader),
        (&[11], "topic=SCHEDULE_TOPIC_XXXX consumerGroup=G", "Topic:* Sub;Group:G Sub;Cluster:C Get"),
        (
            &[34],
            "{consumerDataSet:[{groupName:'G',subscriptionDataSet:[{topic:'%RETRY%G'},{topic:'T'}]}]}",
            reader,
        ),
        (&[41, 42], "{consumerGroup:'G',mqSet:[{topic:'T'}]}", reader),
        (&[46], "{group:'G',subscriptionData:{topic:'T'}}", reader),
        (&[400], "{consumerGroup:'G',topic:'T'}", reader),
        (&[200151], "{acks:[{c:'G',t:'T'}]}", reader),
        (&[200071], "{subscriptionSet:[{group:'G',topic:'T'}]}", reader),
        (&[35, 38, 309], names, "Group:G Sub"),
        (&[12, 29, 30, 31, 32], names, "Topic:T Sub"),
        (&[18], "{topicConfigList:[{topicName:'T'},{topicName:'U'}]}", "Topic:T Create;Topic:U Create"),
        (&[222, 353, 401], "group=G topic=T {consumerGroup:'G',topic:'T'}", "Group:G Update;Topic:T Update"),
        (&[314], "srcGroup=G destGroup=H", "Group:G Get;Group:H Update"),
        (&[208], "consumerGroup=G topicList=T;U", "Group:G Get;Topic:T Get;Topic:U Get"),
        (&[21], "", "Topic:* List"),
        (&[19051], "topic=T target=U", "Cluster:C Update;Topic:T Sub;Topic:U Create"),
        (&[26, 3005, 19001, 19050, 19065, 19066, 19067, 19120, 19121], "", "Cluster:C Get"),
        (&[25, 3001, 3008, 19062, 19068], "", "Cluster:C Update"),
    ];
    for (codes, request, permissions) in cases {
        for request in codes.iter().map(|code| format!("{code} {request}")) {
            assert_eq!(
                denial_reason(&authorizer(permissions, Decision::Deny), "ann", &request),
                None,
                "{request}"
            );
            for missing in permissions.split(';') {
                let acl = authorizer(&permissions.replace(missing, ""), Decision::Deny);
                assert_eq!(
                    denial_reason(&acl, "ann", &request),
                    Some(Reason::NoPermission),
                    "{request} without {missing}"
                );
            }
        }
    }
}

#[test]
fn acl_entries_and_default_policy_never_grant_a_privilege() {
    let (all, open) = (authorizer("* All", Decision::Deny), authorizer("Topic:D Pub Deny", Decision::Allow));
    for (acl, user, request, expected) in [
        (&all, "ann", "9999", Some(Reason::NoPermission)),
        (&all, "ann", "30 topic=rmq_sys_gantry_metadata", Some(Reason::NoPermission)),
        (&all, "ann", "11 topic=GANTRY_JMS_REPLY_TOPIC consumerGroup=G", Some(Reason::NoPermission)),
        (&all, "ann", "12 topic=GANTRY_JMS_REPLY_TOPIC", Some(Reason::NoPermission)),
        (
            &all,
            "ann",
            r#"34 {"producerDataSet":[{"groupName":"gantry-jms-client-x"}]}"#,
            Some(Reason::NoPermission),
        ),
        (&all, "ann", r#"34 {"producerDataSet":[{"groupName":"shop"}]}"#, None),
        (&all, "ann", "34 {", Some(Reason::Malformed)),
        (&all, "root", "9999", None),
        (&all, "root", "906 onBehalfOf=inner@10.0.0.1", Some(Reason::NoPermission)),
        (&all, "inner", "906", None),
        (&open, "ann", "310 b=T", None),
        (&open, "ann", "3008", Some(Reason::NoPermission)),
        (&open, "ann", "310 b=D onBehalfOf=root@10.0.0.1", Some(Reason::Denied)),
        (&open, "inner", "310 b=D onBehalfOf=ann@10.0.0.1", Some(Reason::Denied)),
    ] {
        assert_eq!(denial_reason(acl, user, request), expected, "{request} by {user}");
    }
}

#[test]
fn most_specific_entry_wins_regardless_of_order() {
    let order = ["Topic:abc", "Topic:abc*", "Topic:a*", "Topic:*", "*", "?Topic:abc", "?*"];
    for (at, first) in order.iter().enumerate() {
        for second in &order[at + 1..] {
            for (text, expected) in [
                (format!("{first} Pub Deny;{second} All"), Decision::Deny),
                (format!("{second} All Deny;{first} Pub"), Decision::Allow),
                (format!("{first} Sub Deny;{second} All"), Decision::Allow),
                (
                    format!("{first} Pub Deny 10.1.3.0/24 ::/0;{second} All Allow 10.1.2.2/31"),
                    Decision::Allow,
                ),
            ] {
                let permissions = Permissions::parse(&policies(&text)).unwrap();
                assert_eq!(
                    permissions.decide(Kind::Topic, Some("abc"), Actions::PUB, CLIENT_IP),
                    Some(expected),
                    "{text}"
                );
            }
        }
    }
}

#[test]
fn adding_a_deny_never_allows_more() {
    let (resources, forms) =
        (["Topic:ab", "Topic:a*", "?Topic:*", "*"], ["Pub", "All", "Sub Deny", "All Deny 10.0.0.0/8"]);
    for mix in 0..forms.len().pow(4) {
        let entries: Vec<_> =
            (0..4).map(|at| format!("{} {}", resources[at], forms[(mix >> (2 * at)) % 4])).collect();
        let with = Permissions::parse(&policies(&entries.join(";"))).unwrap();
        for deny in entries.iter().filter(|entry| entry.contains("Deny")) {
            let others: Vec<_> = entries.iter().filter(|entry| *entry != deny).cloned().collect();
            let without = Permissions::parse(&policies(&others.join(";"))).unwrap();
            for (name, actions) in
                ["ab", "ac", "b"].into_iter().flat_map(|n| [(n, Actions::PUB), (n, Actions::SUB)])
            {
                let allows = |permissions: &Permissions| {
                    permissions.decide(Kind::Topic, Some(name), actions, CLIENT_IP) == Some(Decision::Allow)
                };
                assert!(allows(&without) || !allows(&with), "{entries:?}");
            }
        }
    }
}

#[test]
fn user_change_applies_to_the_next_request_of_an_open_connection() {
    let (acl, keys, mut cache, mut user) =
        (authorizer("", Decision::Deny), keys("k"), AuthCache::default(), None);
    let grant = "3006 subject=User:bob {policies:[{entries:[{resource:'Topic:T',actions:['Pub'],decision:'Allow'}]}]}";
    let replace = grant.replace("Topic:T", "Topic:U") + " gantryReplace=true";
    for (change, now_ms, expected) in [
        ("3001 username=bob {password:'pw'}", 0, Some(Reason::NoPermission)),
        (grant, 0, None),
        (&replace, 0, Some(Reason::NoPermission)),
        (grant, 0, None),
        ("3002 username=bob {password:'next',previousUntilMs:10}", 9, None),
        ("3002 username=bob {userStatus:'disable'}", 9, Some(Reason::Disabled)),
        ("3002 username=bob {userStatus:'enable'}", 10, Some(Reason::Signature)),
        ("3008 subject=User:bob resource=Topic:T", 9, Some(Reason::NoPermission)),
        ("3002 username=bob {password:'next'}", 9, Some(Reason::Signature)),
        ("3003 username=bob", 0, Some(Reason::UnknownUser)),
    ] {
        let edit = signed("root", change, Edit::read).unwrap();
        assert!(!edit.is_applied(user.as_ref(), &keys), "{change}");
        user = edit.apply(user.as_ref(), &keys).unwrap();
        assert!(edit.is_applied(user.as_ref(), &keys), "{change}");
        acl.set_accounts(user.iter().map(|user| user.account(&keys)));
        let result = signed("bob", "310 b=T", |frame| acl.admit(&mut cache, CLIENT_IP, frame, || now_ms));
        assert_eq!(result.err().map(|denied| denied.reason), expected, "{change}");
    }
}

#[test]
fn sealed_password_decrypts_only_with_its_user_and_key() {
    let (old, password) = (keys("old"), Secret::new("pw"));
    let sealed = old.seal("ann", &password).unwrap();
    assert_eq!(old.rotated(&[&Secret::new("new")]).open("ann", &sealed), Some(password.clone()));
    assert_eq!((old.open("bob", &sealed), keys("new").open("ann", &sealed)), (None, None));
    for other in [old.seal("bob", &password), old.seal("ann", &Secret::new("px"))] {
        assert_ne!(other.unwrap().0[..16], sealed.0[..16], "a nonce is used twice");
    }
}
