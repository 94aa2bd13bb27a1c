//! Tests of documents under `gantry up`, and of `gantry access`, against brokers that enforce ACLs.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::http;
use testkit::wait::until;

use crate::fixture::{ClusterDir, Up, gantry};

const ADMIN: (&str, &str) = ("admin", "change-me");

fn example() -> String {
    let small = "    config: { mappedFileSizeCommitLog: 64MiB }\n    groups:";
    include_str!("../../../../deploy/documents/shop.yaml").replace("    groups:", small)
}

fn topic(name: &str, fields: &str) -> String {
    format!(
        "---\n{{ apiVersion: gantry.rs/v1, kind: RocketMQTopic, metadata: {{ name: {name} }}, \
         spec: {{ clusterRef: {{ name: shop }}, {fields} }} }}\n"
    )
}

impl ClusterDir {
    /// Runs a command in the manifest's directory. Returns its standard output, or its standard error if it fails.
    fn run_as(&self, (user, secret): (&str, &str), line: &str) -> Result<String, String> {
        let (mut command, dir) = (gantry(), self.file().with_file_name(""));
        command.args(line.split(' ')).args(["-n", &self.name_server()]).current_dir(&dir);
        command.envs([("GANTRY_USER", user), ("GANTRY_SECRET", secret)]).env("XDG_CONFIG_HOME", dir);
        if user.is_empty() || self.data().join("shop-access/ca.crt").exists() {
            // Like a command on another machine, it finds no credentials or certificates through the control socket.
            command.env("TMPDIR", self.data());
        }
        let (output, text) = (command.output().unwrap(), |bytes| String::from_utf8(bytes).unwrap());
        if output.status.success() {
            Ok(text(output.stdout).trim().to_owned())
        } else {
            Err(text(output.stderr))
        }
    }

    #[track_caller]
    fn assert_rejected(&self, credentials: (&str, &str), line: &str, expected: &str) {
        let output_text = self.run_as(credentials, line).unwrap_err();
        assert!(output_text.contains(expected), "{line}: {output_text}");
    }

    fn documents_file(&self, file: &str) -> String {
        fs::read_to_string(self.data().join("shop-documents").join(file)).unwrap()
    }
}

/// Edits the manifest and returns the changes of the first reconcile that changes `awaited`.
fn applied(place: &ClusterDir, up: &mut Up, text: &str, awaited: &str) -> String {
    place.edit(text);
    up.event("edit_accepted");
    let mut reconciles = std::iter::repeat_with(|| up.event("documents_applied")["changed"].to_string());
    reconciles.find(|changed| changed.contains(awaited)).unwrap()
}

#[test]
fn documents_are_applied_before_ready_then_adopt_correct_rotate_and_delete() {
    let many: String = (0..101).map(|index| topic(&format!("t{index}"), "")).collect();
    let place = ClusterDir::new(&(example() + &many));
    let mut up = Up::start(place.command());
    let mut events = up.events_until("cluster_ready");
    let first = place.documents_file("checkout-credentials/password");
    place.run_as(("checkout", &first), "produce orders --count 8").unwrap();
    place.assert_rejected(("checkout", &first), "produce t100", "no permission to access Topic:t100");
    for credentials in [("", ""), ("checkout", &*first)] {
        place.assert_rejected(
            credentials,
            "status",
            "the brokers answer, but their status needs the Get permission",
        );
    }

    for line in [
        "topic create old",
        "produce old",
        "topic create orders --queues 2",
        "access allow checkout Topic:* pub",
    ] {
        place.run_as(ADMIN, line).unwrap();
    }
    let old = topic("old", "reclaimPolicy: Delete");
    // A reconcile may have corrected the drift before this edit, so the edit includes a change of its own.
    let changed = applied(&place, &mut up, &(example() + &old + &topic("new", "")), "topic new");
    assert!(!changed.contains("topic old"), "{changed}");
    assert!(place.documents_file("documents.json").contains("writeQueues is 2 instead of 4"));
    place.assert_rejected(("checkout", &first), "produce t100", "no permission");
    let owners: Value = serde_json::from_str(&place.documents_file("owners.json")).unwrap();
    assert_eq!(owners["topics"], json!({ "new": "new", "old": "old", "orders": "orders" }));

    let rotated =
        example().replace("  name: checkout\n", "  name: checkout\n  annotations: { gantry.rs/rotate: a }\n");
    applied(&place, &mut up, &rotated, "user checkout");
    let blocked = place.documents_file("documents.json");
    assert!(blocked.contains("topic old is not deleted: it holds messages"), "{blocked}");
    let second = place.documents_file("checkout-credentials/password");
    assert_ne!(first, second);
    for password in [&first, &second] {
        place.run_as(("checkout", password), "produce orders --count 8").unwrap();
    }
    let forced = topic("old", "reclaimPolicy: Delete, force: true");
    applied(&place, &mut up, &format!("{rotated}  password: {{ overlap: 0s }}\n{forced}"), "user checkout");
    place.assert_rejected(("checkout", &first), "produce orders", "check signature failed");
    events.extend(up.stop(Signal::TERM).1);
    let output_text = json!(events).to_string() + &place.documents_file("documents.json");
    assert!(
        [&*first, &*second, ADMIN.1].iter().all(|password| !output_text.contains(password)),
        "{output_text}"
    );

    // Topic and user leave the file between two runs.
    place.edit(example().rsplit_once("---").unwrap().0);
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    place.assert_rejected(("checkout", &second), "produce orders", "User:checkout is not found");
    place.assert_rejected(ADMIN, "produce old", "gantry topic create old");
    assert!(!place.data().join("shop-documents/checkout-credentials").exists());
    assert_eq!(place.run_as(ADMIN, "consume orders").unwrap().lines().count(), 24);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn gantry_access_changes_every_master_over_tls_and_applies_an_imported_file_once() {
    let tls = "  tls: {}\n  listeners: [{ name: internal, type: PodIP, port: 10911, tls: { mode: Required } }]\n  acl:";
    let place = ClusterDir::new(&example().replace("  acl:", tls));
    let mut up = Up::start(place.command());
    let ca = up.event("cluster_ready")["ca"].take();
    let write = |file: &str, text: &str| fs::write(place.file().with_file_name(file), text).unwrap();
    place.assert_rejected(ADMIN, "access users", "--ca");
    fs::create_dir(place.file().with_file_name("gantry")).unwrap();
    write("gantry/profile", &format!("ca={}", ca.as_str().unwrap()));
    place.assert_rejected(("", ""), "access users", "give --user and --secret-file");

    let admin = |line: &str| place.run_as(ADMIN, line).unwrap();
    let first = admin("access create app");
    place.assert_rejected(ADMIN, "access create app", "user app exists");
    admin("access allow app Topic:ord* pub,sub --from 127.0.0.0/8");
    let expected = json!({
        "user": "app", "resource": "Topic:ord*", "effect": "Allow", "actions": ["Pub", "Sub"], "type": "Custom",
        "source_ips": ["127.0.0.0/8"], "brokers": ["shop-broker-0", "shop-broker-1"],
    });
    assert_eq!(admin("access rights app --output json"), expected.to_string());
    place.assert_rejected(ADMIN, "access rights ap", "there is no user ap");
    place.assert_rejected(("app", "wrong"), "produce orders", "the password is wrong");
    admin("produce orders");
    place.assert_rejected(("app", &first), "consume orders", "access allow USER Group:TOOLS_CONSUMER Sub");
    admin("access allow app Group:TOOLS_CONSUMER Sub");
    place.run_as(("app", &first), "consume orders").unwrap();
    admin("access deny app Topic:orders all");
    place.assert_rejected(("app", &first), "produce orders", "the decision is deny");
    admin("access revoke app Topic:orders");
    place.assert_rejected(ADMIN, "access allow app Mqtt:dev/%c/# pub", "{clientId} instead of %c");
    place.assert_rejected(
        ADMIN,
        "access allow app Mqtt:dev/# sub,get",
        "action get: the actions of an Mqtt:",
    );
    admin("access deny app Mqtt:orders/# pub");
    place.assert_rejected(ADMIN, "access revoke app Topic:odrers", "has no policy for");
    write("password", &admin("access update app --rotate --overlap 1h"));
    place.run_as(("app", &first), "produce orders").unwrap();
    place.run_as(("", ""), "produce orders --user app --secret-file password").unwrap();
    admin("access update app --enabled false");
    place.assert_rejected(("app", &first), "produce orders", "is disabled");
    admin("access delete app");
    assert!(!admin("access users").contains("app"));

    write("acl.yml", "accounts: [{ accessKey: Old_Batch, secretKey: 12345678, defaultTopicPerm: PUB }]");
    write("users.yaml", &admin("access import acl.yml"));
    assert_eq!(admin("access apply users.yaml --dry-run"), "user Old_Batch: would change");
    assert_eq!(admin("access apply users.yaml"), "user Old_Batch: applied");
    assert_eq!(admin("access apply users.yaml"), "user Old_Batch: unchanged");
    place.run_as(("Old_Batch", "12345678"), "produce orders").unwrap();
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn quotas_are_declared_changed_by_command_and_get_new_defaults_without_a_restart() {
    let declared = example() + "  quotas: { sendBytesPerSecond: 10Mi }\n";
    let place = ClusterDir::new(&declared);
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let admin = |line: &str| place.run_as(ADMIN, line).unwrap();
    let limits = |user: &str| {
        let row = |line: &str| line.split_whitespace().skip(1).take(2).collect::<Vec<_>>().join(" ");
        admin(&format!("access quota {user}")).lines().skip(1).map(row).collect::<Vec<_>>()
    };
    let none = "unlimited Default";
    assert_eq!(limits("checkout"), ["10Mi User", none, none, none]);

    admin("access create app");
    assert!(
        admin("access quota app --receive-bytes-per-second 2MiB --requests-per-second 100").contains(" 2Mi ")
    );
    place.assert_rejected(ADMIN, "access quota app --connections -1", "from 0 to");
    admin("access quota app --requests-per-second default --connections unlimited");
    admin("access update app --rotate");
    assert!(admin("access users").contains("receiveBytesPerSecond=2Mi,connections=unlimited"));
    place.assert_rejected(ADMIN, "access quota ap", "there is no user ap");
    place.assert_rejected(ADMIN, "access quota ap --clear", "there is no user ap");
    place.assert_rejected(ADMIN, "access quota app --send-bytes-per-second 1MB/s", "such as 10Mi");

    let defaults =
        "sendBytesPerSecond: 1Ki, receiveBytesPerSecond: 2Ki, requestsPerSecond: 3, connections: 4";
    place.edit(
        &declared
            .replace("  acl:\n", &format!("  acl:\n    quotas: {{ {defaults}, enforcement: Report }}\n")),
    );
    let events = [up.events_until("edit_accepted"), up.events_until("as_wanted")].concat();
    assert!(events.iter().all(|event| event["event"] != "stopped"), "{events:#?}");
    let expected = ["1Ki Default", "2Mi User", "3 Default", "unlimited User"];
    until("the defaults", || (limits("app") == expected).then_some(()));
    assert_eq!(limits("admin"), [none; 4]);
    admin("access quota app --clear");
    assert_eq!(limits("app"), ["1Ki Default", "2Ki Default", "3 Default", "4 Default"]);
    let expected = json!({
        "user": "app", "quota": "sendBytesPerSecond", "limit": 1024, "source": "Default", "enforcement": "Report",
        "brokers": ["shop-broker-0", "shop-broker-1"],
    });
    assert_eq!(admin("access quota app --output json").lines().next().unwrap(), expected.to_string());
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn commands_wait_for_a_quota_instead_of_stopping_halfway() {
    let place = ClusterDir::new(&example().replace("groups: 2", "groups: 1"));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let admin = |line: &str| place.run_as(ADMIN, line).unwrap();
    let password = admin("access create app --super");
    admin("topic create large --queues 1");
    admin("access quota app --receive-bytes-per-second 40k");
    // Each message takes 5 s of the quota, and is too large to share a pull with the other.
    admin("produce large --count 2 --size 200000");
    let consumed = place.run_as(("app", password.trim()), "consume large --output json");
    assert_eq!(consumed.unwrap().lines().count(), 2);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn audit_log_has_new_values_and_no_password_at_the_lowest_log_level() {
    let quiet = "  logging: { level: error, format: Text }\n  controllers: { replicas: 1 }\n  acl:";
    let text = example().replace("  acl:", quiet).replace("groups: 2", "groups: 1");
    let text =
        text.replace("replicasPerGroup: 1", "replicasPerGroup: 2\n    replication: { mode: Controller }");
    let place = ClusterDir::new(&text);
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let admin = |line: &str| place.run_as(ADMIN, line).unwrap();
    let password = admin("access create app");
    for line in ["access update app --super true", "access quota app --connections 5", "access users"] {
        admin(line);
    }
    place.edit(&text.replace("autoCreateTopics: false", "autoCreateTopics: true"));
    up.event("edit_accepted");
    up.event("as_wanted");
    let file = |name: &str| fs::read_to_string(place.data().join(name)).unwrap();
    let put = |text: &str| {
        http::admin(10915 + place.offset, file("shop-token").trim(), "PUT /admin/v1/config", text)
    };
    put(&file("shop-broker-0-0/live.properties")).unwrap();
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));

    let read = |member| file(&format!("shop-{member}/log"));
    let log = ["broker-0-0", "broker-0-1", "controller-0"].map(read).concat();
    let update = r#"user="admin" from=127.0.0.1 request="UPDATE_USER" resource="User:app" result="success""#;
    for expected in [
        r#"passwords read user="admin" from=127.0.0.1 request="GET_USER" resource="User:app" passwords=1"#,
        r#"passwords read user="admin" from=127.0.0.1 request="LIST_USER" resource="User:*" passwords=2"#,
        &format!(r#"{update} values={{"userType":"Super"}}"#),
        &format!(r#"{update} values={{"quotas":{{"connections":5}}}}"#),
        r#"from=127.0.0.1 request="PUT /admin/v1/config" resource="Cluster:*" result="success" values={""#,
        r#"from=127.0.0.1 request="POST /admin/v1/orders" resource="Cluster:*" result="received" values={""#,
        r#"setting changed key="autoCreateTopicEnable" before="false" now="true""#,
        r#""retryMaxTimes":5"#,
    ] {
        assert!(log.contains(expected), "{expected}\n{log}");
    }
    let generated = place.documents_file("checkout-credentials/password");
    for unexpected in [&*password, &generated, ADMIN.1, r#"passwords read user="gantry-inner""#] {
        assert!(!log.contains(unexpected), "{unexpected}\n{log}");
    }
}
