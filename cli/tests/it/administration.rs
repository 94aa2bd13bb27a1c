//! Tests of the administration commands on the example cluster `shop`: confirmation of destructive changes, topic and
//! consumer group settings, and how a command finds its cluster.

use std::io::Write;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::fixture::{ClusterDir, Up, gantry};

const SHOP: &str = include_str!("../../../deploy/documents/shop.yaml");

/// The exit status, standard output and standard error of a command.
type Outcome = (i32, String, String);

struct Shop(ClusterDir);

impl Shop {
    /// Runs a command as the super user, without a kubeconfig and without the profile of the test's user.
    fn execute(&self, command: &mut Command, input: &str) -> Outcome {
        let dir = self.0.file().with_file_name("");
        command.envs([("GANTRY_USER", "admin"), ("GANTRY_SECRET", "change-me"), ("SHELL", "/bin/sh")]);
        command.env("NAMESRV_ADDR", self.0.name_server()).env_remove("KUBERNETES_SERVICE_HOST");
        command.env("XDG_CONFIG_HOME", &dir).env("KUBECONFIG", dir.join("none")).current_dir(dir);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // A command that asks nothing may have exited already.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        let (output, text) = (child.wait_with_output().unwrap(), |bytes| String::from_utf8(bytes).unwrap());
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }

    fn run(&self, line: &str) -> Outcome {
        self.execute(gantry().args(line.split(' ')), "")
    }

    /// Runs a command that succeeds, and returns its standard error.
    #[track_caller]
    fn warnings(&self, line: &str) -> String {
        let (status, _, stderr) = self.run(line);
        assert_eq!(status, 0, "{line}: {stderr}");
        stderr
    }

    #[track_caller]
    fn assert_fails(&self, line: &str, status: i32, expected: &str) {
        let (found, _, stderr) = self.run(line);
        assert!(found == status && stderr.contains(expected), "{line}: {found}: {stderr}");
    }

    fn json(&self, line: &str) -> Vec<Value> {
        let (status, stdout, stderr) = self.run(&format!("{line} -o json"));
        assert_eq!(status, 0, "{line}: {stderr}");
        stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Runs a command on a pseudo-terminal and types `answer`. Returns the exit status and what the terminal shows.
    fn on_terminal(&self, line: &str, answer: &str) -> (i32, String) {
        let line = format!("'{}' {line}", env!("CARGO_BIN_EXE_gantry"));
        let mut script = Command::new("script");
        let (status, shown, _) = self.execute(script.args(["-qec", &line, "/dev/null"]), answer);
        (status, shown)
    }

    fn lag(&self, group: &str) -> i64 {
        self.json(&format!("group describe {group}")).iter().map(|row| row["unread"].as_i64().unwrap()).sum()
    }
}

#[test]
fn administration_commands_guard_changes_and_find_the_local_cluster() {
    let small = "    config: { mappedFileSizeCommitLog: 64MiB }\n    groups:";
    let shop = Shop(ClusterDir::new(&SHOP.replace("    groups:", small)));
    let mut up = Up::start(shop.0.command());
    up.event("cluster_ready");
    for line in
        ["topic create bills --queues 2", "produce bills --count 6", "group create mail", "access create app"]
    {
        shop.warnings(line);
    }
    assert_eq!(shop.warnings("group reset mail --to earliest --topic bills"), "");
    reset_to_a_future_time_is_rejected(&shop);
    declined_changes_are_not_made(&shop);
    confirmed_and_scripted_changes_are_made(&shop);
    changes_to_what_custom_resources_manage_warn(&shop);
    type_permission_attributes_and_mode_are_set_and_shown(&shop);
    repeated_changes_are_reported_as_unchanged(&shop);
    a_queue_list_is_stored_used_shown_and_dropped(&shop);
    client_properties_let_the_example_user_consume(&shop);
    local_commands_do_not_look_for_kubernetes(&shop);
    assert_eq!(shop.warnings(&format!("restart shop -n {}", shop.0.name_server())), "");
    up.event("restarted");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

fn repeated_changes_are_reported_as_unchanged(shop: &Shop) {
    shop.warnings("group create twice");
    let cases = [
        ("access allow app Topic:twice sub,pub", "applied"),
        ("access deny app Topic:twice sub,pub", "applied"),
        ("access quota app --connections 7", "applied"),
        ("access update app --enabled false", "applied"),
        ("group reset twice --to earliest --topic orders", "changed"),
        ("group create twice --mode pop --topic orders", "changed"),
    ];
    for (line, first) in cases {
        assert_eq!(shop.json(line)[0]["result"], first, "{line}");
        assert_eq!(shop.json(line)[0]["result"], "unchanged", "{line}");
    }

    let (_, shown, _) = shop.run("access allow app Topic:x Pub");
    assert_eq!(shown, "user app: unchanged on shop-broker-0, shop-broker-1\n");
    let (_, shown, _) = shop.run(&format!("replace-store shop --clear -n {}", shop.0.name_server()));
    assert_eq!(shown, "shop: there are no store replacement requests\n");

    shop.assert_fails("access allow ap Topic:x Pub", 1, "is not exist");
    shop.assert_fails("access update ap --enabled false", 1, "is not exist");
}

fn a_queue_list_is_stored_used_shown_and_dropped(shop: &Shop) {
    let list = || shop.json("topic describe ledger")[0]["queue_list"].clone();
    let queue_of_key = || {
        let sent = shop.json("produce ledger --body 1 --property __SHARDINGKEY=k").remove(0);
        json!([sent["broker"], sent["queue"]])
    };
    shop.warnings("topic create ledger --queues 2");
    shop.assert_fails("topic spread ledger", 1, "has no fixed queue list");
    assert_eq!(queue_of_key(), json!(["shop-broker-1", 1]));

    assert_eq!(shop.warnings("topic create --ordered ledger"), "");
    assert_eq!(list(), json!({ "queues": "shop-broker-0:2;shop-broker-1:2", "revision": 1, "move": null }));
    assert_eq!(queue_of_key(), json!(["shop-broker-1", 1]));
    let again = shop.json("topic create ledger --ordered").remove(0);
    assert_eq!(
        [&again["result"], &again["attributes"]],
        [&json!("exists"), &json!({ "queue.ordered": "true" })]
    );
    let (_, shown, _) = shop.run("topic describe ledger");
    let expected = [
        "settings on shop-broker-0, shop-broker-1: type NORMAL, permission ReadWrite, queue.ordered=true",
        "queue list: shop-broker-0:2;shop-broker-1:2 (revision 1)",
    ];
    assert_eq!(Vec::from_iter(shown.lines().take(2)), expected);

    let spread = shop.json("topic spread ledger").remove(0);
    assert_eq!(spread["result"], "unchanged");
    let request = spread["request"].clone();
    assert!(request.is_string());
    assert!(
        shop.json("topic describe ledger").iter().all(|row| row["attributes"]["queue.spread"] == request)
    );

    // After the spread, because the planner may prepare a move while only one broker group has the new permission.
    shop.warnings("topic create ledger --permission Read");
    shop.assert_fails("produce ledger --body 1 --property __SHARDINGKEY=k", 1, "after 1 attempts");
    shop.warnings("topic create ledger --permission ReadWrite");

    let note = shop.warnings("topic create ledger --queues 3");
    assert!(note.contains("takes effect when the operator or gantry up has moved the keys"), "{note}");

    let warning = shop.warnings("topic create ledger --ordered=false");
    assert!(warning.contains("without its fixed queue list"), "{warning}");
    testkit::wait::until("the route to lose the list", || list().is_null());
}

fn reset_to_a_future_time_is_rejected(shop: &Shop) {
    for time in ["2999-01-01T00:00:00Z", "9000000000000"] {
        shop.assert_fails(&format!("group reset mail --to {time} --yes"), 1, "in the future");
    }
    let understood = shop.warnings("group reset mail --to 1000000000000");
    assert!(understood.starts_with("gantry: --to 1000000000000 is 2001-09-09T01:46:40.000Z"), "{understood}");
    assert_eq!(shop.lag("mail"), 6);
}

fn declined_changes_are_not_made(shop: &Shop) {
    shop.warnings("group copy mail done");
    shop.warnings("group skip done");
    let state = || {
        ["topic list", "group list", "access users"].map(|line| {
            let mut rows = shop.json(line);
            // An age changes by itself.
            rows.iter_mut().for_each(|row| _ = row["waits_ms"].take());
            rows
        })
    };
    let (before, replace) =
        (state(), format!("replace-store shop shop-broker-0-0 -n {}", shop.0.name_server()));
    let cases = [
        ("topic delete bills", "deletes 6 messages", "n\n"),
        ("topic delete bills", "consumer group mail reads it; 6 unread messages", "\n"),
        ("topic create bills --queues 1", "with 1 instead of 2 queues", "no\n"),
        ("topic create bills --type FIFO", "no longer NORMAL messages", "n\n"),
        ("topic create bills --permission read", "brokers reject every message", "n\n"),
        ("group skip mail", "mail skips 6 unread messages", "n\n"),
        ("group reset mail --to latest", "mail skips 6 unread messages", "n\n"),
        ("group copy done mail", "mail skips 6 unread messages", "n\n"),
        ("group delete mail", "offsets in bills, where it has 6 unread messages", "n\n"),
        ("access delete app", "its permissions are deleted", "n\n"),
        ("access update app --rotate", "expires immediately", "n\n"),
        (&replace, "messages that only it had are lost", "n\n"),
    ];
    for (line, warning, answer) in cases {
        let (status, shown) = shop.on_terminal(line, answer);
        let is_shown = [warning, "? [y/N]", "cancelled; nothing is changed"].map(|text| shown.contains(text));
        assert_eq!((status, is_shown), (1, [true; 3]), "{line}: {shown}");
    }
    assert_eq!(state(), before);
    shop.assert_fails(&replace, 1, "confirm with --yes");
}

fn confirmed_and_scripted_changes_are_made(shop: &Shop) {
    assert_eq!((shop.on_terminal("group skip mail", "Y\n").0, shop.lag("mail")), (0, 0));
    let harmless = ["topic create empty", "topic delete empty", "group reset mail --to earliest"];
    for line in harmless.into_iter().chain(["group skip mail --dry-run", "group delete done --yes"]) {
        let (status, shown) = shop.on_terminal(line, "n\n");
        assert!(status == 0 && !shown.contains("[y/N]"), "{line}: {shown}");
    }
    let unread = ["-c", r#"mkfifo f; exec 3<>f 4>f 3<&-; exec "$0" access update app --rotate >&4"#];
    let (status, _, error) =
        shop.execute(Command::new("sh").args(unread).arg(env!("CARGO_BIN_EXE_gantry")), "");
    assert!(status == 1 && error.contains("the new password of app is set, but was not printed"), "{error}");
    // Without a terminal, standard input is not an answer.
    let deleted = shop.execute(gantry().args(["topic", "delete", "bills"]), "n\n");
    let warnings = "gantry: warning: deleting topic bills deletes 6 messages, which only an archive can restore\n\
                    gantry: warning: consumer group mail reads it; 6 unread messages\n";
    assert_eq!(deleted, (0, "topic bills deleted with all its messages\n".to_owned(), warnings.to_owned()));
    let missing = "gantry: topic bills does not exist; gantry topic list shows those that do\n";
    assert_eq!(shop.run("topic delete bills"), (1, String::new(), missing.to_owned()));
    let unknown = "gantry: there is no user ap; gantry access users lists them\n";
    assert_eq!(shop.run("access delete ap"), (1, String::new(), unknown.to_owned()));
}

fn changes_to_what_custom_resources_manage_warn(shop: &Shop) {
    let cases = [
        ("topic delete orders", "RocketMQTopic orders manages orders"),
        ("topic create orders --queues 9", "RocketMQTopic orders manages orders"),
        ("group create billing --retries 1", "RocketMQConsumerGroup billing manages billing"),
        ("group delete billing", "RocketMQConsumerGroup billing manages billing"),
        ("access allow checkout Topic:x Pub", "RocketMQUser checkout manages checkout"),
        ("access revoke checkout Topic:orders", "RocketMQUser checkout manages checkout"),
        ("access quota checkout --connections 1", "RocketMQUser checkout manages checkout"),
    ];
    for (line, warning) in cases {
        let (status, shown) = shop.on_terminal(line, "n\n");
        assert!(status == 1 && shown.contains(warning), "{line}: {shown}");
    }
    for unchanged in
        ["topic create orders --queues 4", "group create billing", "access allow app Topic:x Pub"]
    {
        assert_eq!(shop.warnings(unchanged), "", "{unchanged}");
    }
}

fn type_permission_attributes_and_mode_are_set_and_shown(shop: &Shop) {
    shop.warnings(
        "topic create chats --queues 1 --type lite --permission 4 --attribute lite.topic.expiration=60",
    );
    let listed = &shop.json("topic list")[0];
    assert_eq!([&listed["topic"], &listed["type"], &listed["permission"]], ["chats", "LITE", "Read"]);
    assert_eq!(shop.warnings("topic create chats --permission ReadWrite"), "");
    let attributes = json!({ "lite.topic.expiration": "60", "message.type": "LITE" });
    assert_eq!(shop.json("topic describe chats")[0]["attributes"], attributes);
    let settings = "type LITE, permission ReadWrite, lite.topic.expiration=60";
    let described = shop.run("topic describe chats").1;
    assert!(
        described.starts_with(&format!("settings on shop-broker-0, shop-broker-1: {settings}\n")),
        "{described}"
    );
    shop.assert_fails("topic create chats --attribute colour=red", 1, "unsupported key: colour");

    shop.warnings("group create agents --attribute lite.bind.topic=chats");
    let changed = &shop.json("group create agents --retries 2")[0]["settings"];
    assert_eq!(changed["attributes"], json!({ "lite.bind.topic": "chats" }));
    shop.assert_fails("group create agents --attribute colour=red", 1, "unsupported key: colour");

    shop.assert_fails("group create pay --mode pop", 1, "add --topic");
    shop.assert_fails("group create pay --mode pop --topic odrers", 1, "topic odrers does not exist");
    shop.warnings("group create pay --orderly --mode POP --topic orders");
    shop.warnings("group reset pay --to earliest --topic orders");
    assert_eq!(shop.json("group describe pay")[0]["mode"], "POP");
    shop.warnings("group create pay --mode pull");
    assert_eq!(shop.json("group describe pay")[0]["mode"], "PULL");
}

fn client_properties_let_the_example_user_consume(shop: &Shop) {
    let profile = shop.0.data().join("shop-documents/checkout-credentials/client.properties");
    let run = |line: &str| {
        let mut command = gantry();
        // Nothing listens at this address, so only the profile can name the cluster.
        command.env("NAMESRV_ADDR", testkit::ports::reserve().to_string());
        let output = command.args(line.split(' ')).arg("--profile").arg(&profile).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    run("produce orders --body paid");
    assert!(run("consume orders").ends_with(" paid\n"));
}

fn local_commands_do_not_look_for_kubernetes(shop: &Shop) {
    assert_eq!(shop.json("explain")[0]["cluster"], "shop");
    for line in
        ["explain cluster.yaml", "explain -f cluster.yaml", "plan -f cluster.yaml --from cluster.yaml"]
    {
        assert_eq!(shop.warnings(line), "", "{line}");
    }
    assert_eq!(shop.execute(gantry().args(["explain", "-"]), "kind: Other").0, 3);
    let (status, plan, _) = shop.execute(gantry().args(["plan", "-"]), SHOP);
    assert!(status == 2 && plan.contains("+ RocketMQTopic orders"), "{plan}");

    for command in ["status", "explain", "topic list", "restart shop"] {
        shop.assert_fails(
            &format!("{command} -n 127.0.0.1"),
            2,
            "a name server is HOST:PORT, such as 127.0.0.1:9876",
        );
        shop.assert_fails(
            &format!("{command} -n localhost"),
            1,
            "localhost has no port, so it is read as a Kubernetes",
        );
    }
    for line in ["status shop", "explain shop", "approve shop"] {
        shop.assert_fails(
            line,
            1,
            "cluster shop is looked up in Kubernetes, because no name server is given",
        );
    }
    let live = format!("plan cluster.yaml --live -n {}", shop.0.name_server());
    shop.assert_fails(&live, 1, "is the address of a name server, but a Kubernetes namespace is needed");
}
