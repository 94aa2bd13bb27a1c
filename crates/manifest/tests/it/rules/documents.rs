//! Tests of topic, group and user documents: validation in files and by the CRDs, and the import of a `plain_acl.yml`.

use std::collections::BTreeSet;
use std::fs;

use manifest::documents::selector::Selector;
use manifest::documents::{self, Document, Kind, Spec, plain_acl};
use serde_json::{Value, json};

use crate::rules::client_side::violations;

const CLUSTER: &str = "{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: { name: dev }, \
                       spec: { version: 0.3.0, brokers: { storage: { size: 1Gi } } } }\n";

fn document(kind: &str, name: &str, fields: &str) -> String {
    format!(
        "---\n{{ apiVersion: gantry.rs/v1, kind: RocketMQ{kind}, metadata: {{ name: {name} }}, \
         spec: {{ clusterRef: {{ name: dev }}, {fields} }} }}\n"
    )
}

fn secret(name: &str, fields: &str) -> String {
    format!("---\n{{ apiVersion: v1, kind: Secret, metadata: {{ name: {name} }}, {fields} }}\n")
}

#[test]
fn the_committed_definitions_and_their_page_are_current() {
    assert!(
        include_str!("../../../crds/documents.yaml") == documents::definitions_yaml(),
        "run make generate"
    );
    assert!(
        include_str!("../../../../../docs/reference/custom-resources.md")
            == manifest::reference::documents_reference(),
        "run make generate"
    );
}

#[test]
fn a_file_holds_secrets_and_more_than_a_thousand_documents_in_any_order() {
    let topics: String = (0..1_100).map(|index| document("Topic", &format!("t{index}"), "")).collect();
    let secret = secret("s", "data: { a: aHVudGVyMg==, b: eA== }, stringData: { b: text }");
    let bundle = manifest::load_all(&format!("{secret}---\n{CLUSTER}{topics}")).unwrap();
    assert_eq!(bundle.documents.declared.len(), 1_100);
    assert_eq!(json!(bundle.documents.secrets), json!({ "s": { "a": "hunter2", "b": "text" } }));
    assert!(!format!("{bundle:?}").contains("hunter2"));
}

#[test]
fn errors_name_document_and_field_but_never_a_password() {
    let (topic, user) = (|fields| document("Topic", "a", fields), |fields| document("User", "a", fields));
    let cases = [
        (
            topic("readQueue: 4"),
            "RocketMQTopic a: spec.readQueue: 4: unknown field, did you mean readQueues?",
        ),
        (topic("readQueues: 0"), "spec.readQueues: 0: must be between 1 and 1024"),
        (topic("topicName: '%DLQ%g'"), "is reserved for the brokers"),
        (document("Topic", "a.b", ""), "unless spec.topicName is set"),
        (document("Topic", "Orders", ""), "spec.topicName takes other names"),
        (topic("") + &topic(""), "RocketMQTopic a: appears twice"),
        (
            topic("") + &document("Topic", "b", "topicName: a"),
            "topic a is already declared by RocketMQTopic a",
        ),
        (topic("").replace("dev", "prod"), "\"prod\": must be dev"),
        (topic("").replace("gantry.rs/v1", "gantry.rs/v2"), "must be gantry.rs/v1"),
        (document("Group", "a", ""), "RocketMQGroup a: kind: must be one of"),
        (user("userName: \"a shop\\ntopic\""), "without spaces"),
        (user("password: hunter2"), "spec.password: must be a map of fields"),
        (user("secretKey: hunter2"), "spec.secretKey: unknown field"),
        (user("password: { generate: { rotateEvery: 10m } }"), "at least spec.password.overlap (1h)"),
        (user("password: { secretRef: { name: a-credentials } }"), "that Gantry writes"),
        (user("policies: [{ resource: orders, actions: [Pub] }]"), "such as Topic:order-*"),
        (user("policies: [{ resource: 'Topic:dev/7/*', actions: [Pub] }]"), "such as Mqtt:dev/7/#"),
        (user("policies: [{ resource: 'Topic:orders.eu', actions: [Pub] }]"), "such as Topic:orders%eu"),
        (user("policies: [{ resource: 'MQTT:dev/#', actions: [Pub] }]"), "Mqtt: with a topic filter"),
        (user("policies: [{ resource: 'Mqtt:dev/*', actions: [Pub] }]"), "+ for one whole level"),
        (user("policies: [{ resource: 'Mqtt:dev/%c/#', actions: [Pub] }]"), "{clientId} instead of %c"),
        (user("policies: [{ resource: 'Mqtt:${username}', actions: [Pub] }]"), "{user} instead of %u"),
        (user("policies: [{ resource: 'Mqtt:#', actions: [Sub, Get] }]"), "actions: \"Get\": the actions of"),
        (user("policies: [{ resource: '*', actions: [] }]"), "at least one action"),
        (user("policies: [{ resource: '*', actions: [Pub], sourceIPs: [10.0.0.*] }]"), "CIDR"),
        (
            user("policies: [{ resource: '*', actions: [Pub] }, { resource: '*', actions: [Sub] }]"),
            "appears twice",
        ),
        (secret("s", "data: { password: hunter2! }"), "Secret s: data.password: must be text in base64"),
        (secret("s", "stringData: { password: 0123 }"), "put it in quotes"),
        (secret("s", "stringData: { password:hunter2 }"), "is a space missing"),
        (secret("../s", ""), "metadata.name: must be lower-case"),
    ];
    for (text, expected) in cases {
        let message = manifest::load_all(&format!("{CLUSTER}{text}")).unwrap_err().to_string();
        assert!(
            message.contains(expected) && !message.contains('\n') && !message.contains("hunter2"),
            "{text}{message}"
        );
    }
}

#[test]
fn cel_rules_and_file_validation_reject_the_same_documents() {
    let cases = [
        (Kind::Topic, "writeQueues", json!(9)),
        (Kind::Topic, "placement", json!({ "type": "Groups", "groups": [] })),
        (Kind::Topic, "messageType", json!("FIFO")),
        (Kind::Topic, "topicName", json!("b")),
        (Kind::Group, "clusterRef", json!({ "name": "other" })),
        (Kind::User, "password", json!({ "secretRef": { "name": "s" }, "generate": {} })),
    ];
    for (kind, field, value) in cases {
        let schema = &documents::definition(kind)["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        let fields = schema["properties"]["spec"]["properties"].as_object().unwrap();
        let spec: Value = fields
            .iter()
            .filter_map(|(name, field)| Some((name.clone(), field.get("default")?.clone())))
            .collect();
        let mut old = json!({ "metadata": { "name": "a" }, "spec": spec });
        old["spec"]["clusterRef"] = json!({ "name": "dev" });
        assert_eq!(violations(schema, &old, Some(&old)), []);
        let mut new = old.clone();
        new["spec"][field] = value;
        let found = violations(schema, &new, Some(&old));
        assert!(found.len() == 1 && found[0].1.starts_with(field), "{field}: {found:?}");
        let in_a_file = Document::read(kind, &new).unwrap().problem;
        assert_eq!(in_a_file.is_some(), !violations(schema, &new, None).is_empty(), "{field}");
    }
}

#[test]
fn invalid_selector_is_rejected_instead_of_selecting_everything() {
    let one = |operator: &str, values: Value| json!({ "matchExpressions": [{ "key": "team", "operator": operator, "values": values }] });
    let cases = [
        (json!({}), Some(true)),
        (json!({ "matchLabels": { "team": "shop" } }), Some(true)),
        (json!({ "matchLabels": { "team": "shop", "tier": "1" } }), Some(false)),
        (one("In", json!(["blog", "shop"])), Some(true)),
        (one("NotIn", json!(["shop"])), Some(false)),
        (one("Exists", json!([])), Some(true)),
        (one("DoesNotExist", json!([])), Some(false)),
        (one("NotIn", json!([])), None),
        (json!({ "matchLabel": { "team": "blog" } }), None),
        (Value::Null, None),
    ];
    for (given, expected) in cases {
        let selects =
            Selector::read(&given).map(|selector| selector.selects(&[("team".into(), "shop".into())].into()));
        assert_eq!(selects.ok(), expected, "{given}");
    }
    assert_eq!(Selector::read(&one("NotIn", json!(["shop"]))).unwrap().selects_name("shop"), None);
}

/// Returns the users and permissions of an import, in the format of the files `plain_acl/*.expected`.
fn imported(yaml: &str) -> BTreeSet<String> {
    let (documents, mut lines) = (documents::load(yaml).unwrap(), BTreeSet::new());
    for document in &documents.declared {
        let (Spec::User(user), name) = (&document.spec, document.entity().name) else {
            panic!("{document:?}")
        };
        lines.insert(format!(
            "user {name} {} {:?}",
            documents.secrets[&document.secrets()[0]]["password"],
            user.kind
        ));
        for policy in &user.policies {
            let actions: Vec<String> = policy.actions.iter().map(|action| format!("{action:?}")).collect();
            lines.insert(format!(
                "right {name} {:?} {} {} {:?}",
                policy.kind,
                policy.resource,
                actions.join(","),
                policy.effect
            ));
        }
    }
    lines
}

#[test]
fn import_converts_users_and_permissions_and_reports_the_rest() {
    let dir = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/plain_acl")).unwrap();
    for path in dir.map(|entry| entry.unwrap().path()).filter(|path| path.extension().unwrap() == "yml") {
        let import = plain_acl::import(&fs::read_to_string(&path).unwrap(), "dev").unwrap();
        let expected = fs::read_to_string(path.with_extension("expected")).unwrap();
        let (carried, named): (BTreeSet<String>, _) = expected
            .lines()
            .map(str::to_owned)
            .partition(|line| line.starts_with("user") || line.starts_with("right"));
        assert_eq!(imported(&import.yaml), carried, "{path:?}");
        assert_eq!(import.findings.is_empty(), named.is_empty(), "{:?}", import.findings);
        for line in named {
            let (account, detail) = (line.split(' ').nth(1).unwrap(), line.rsplit(' ').next().unwrap());
            assert!(
                import.findings.iter().any(|message| message.contains(account) && message.contains(detail)),
                "{line}: {:?}",
                import.findings
            );
        }
    }
}

#[test]
fn import_widens_no_permission_and_keeps_numeric_secrets() {
    let text = "accounts: [{ accessKey: payroll, secretKey: 00123456, defaultTopicPerm: SUB, topicPerms: [wages=PUB] }]";
    let expected = [
        "user payroll 00123456 Normal",
        "right payroll Custom Topic:wages Pub Allow",
        "right payroll Default Topic:wages All Deny",
        "right payroll Default Topic:* Sub Allow",
    ];
    assert_eq!(imported(&plain_acl::import(text, "dev").unwrap().yaml), expected.map(str::to_owned).into());
}
