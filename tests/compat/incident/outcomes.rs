//! Message kinds against outcomes against consumer kinds. Every answer is compared with what the listeners have done.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use testkit::wait::{DEADLINE, poll, until};
use tests::cli::Cli;
use tests::cluster::Cluster;

use super::{Application, start_cluster};

/// Each kind of message, with its events until it is in its topic.
const KINDS: [(&str, &[&str]); 4] = [
    ("plain", &["sent"]),
    ("transaction", &["sent_in_transaction", "committed"]),
    ("timer", &["scheduled", "due"]),
    ("delayed", &["delayed", "due"]),
];
/// What the listeners do: succeed, not subscribe, fail once, fail always.
const OUTCOMES: [&str; 4] = ["good", "unwanted", "flaky", "bad"];
const WITH_RETRIES: [&str; 4] = ["consumed", "filtered", "consumed", "dead_letter"];
/// The final state of each of the outcomes in each consumer group.
const STATES: [(&str, [&str; 4]); 10] = [
    ("push", WITH_RETRIES),
    ("orderly", WITH_RETRIES),
    ("sql", WITH_RETRIES),
    ("grpc-push", WITH_RETRIES),
    ("grpc-simple", WITH_RETRIES),
    // At its retry limit, this client acknowledges a message as if it had succeeded.
    ("pop", ["consumed", "filtered", "unknown", "unknown"]),
    ("lite-pull", ["consumed", "filtered", "consumed", "consumed"]),
    ("broadcast", ["broadcast"; 4]),
    ("disagreeing", ["unknown"; 4]),
    ("offline", ["not_online"; 4]),
];

struct Fixture {
    application: Application,
    cluster: Cluster,
}

#[test]
fn the_history_of_a_message_is_right_or_unknown() {
    let cluster = start_cluster();
    cluster.run_ok("topic create payments --queues 2");
    cluster.run_ok("group create grpc-push --retries 1");
    cluster.run_ok("group create grpc-simple --retries 1");
    cluster.run_ok("group create pop --mode pop --topic payments");

    let mut fixture = Fixture { application: Application::start(&cluster), cluster };
    fixture.application.run("consume-outcomes");
    fixture.application.run("send-outcomes");

    fixture.check_stored_messages();
    fixture.check_messages_outside_their_topic();
    fixture.check_resends();
    fixture.check_after_a_switchover();
}

impl Fixture {
    /// Returns a history, and fails if the listeners contradict it.
    fn history(&self, key: &str) -> Value {
        let history = self.cluster.json(&format!("message history --key {key}")).remove(0);
        for (group, state) in states(&history) {
            let [ok, failed] = ["ok", "failed"].map(|result| self.application.attempts(group, key, result));
            let is_right = match state {
                "consumed" => ok > 0,
                "filtered" | "skipped" => ok + failed == 0,
                "dead_letter" => failed > 0 && ok == 0,
                _ => true,
            };
            assert!(
                is_right,
                "{key} is {state} in {group}, which has succeeded {ok} and failed {failed} times"
            );
        }
        history
    }

    fn wait_for(&self, key: &str, is_final: impl Fn(&Value) -> bool) -> Value {
        poll(key, DEADLINE, Duration::from_millis(500), || {
            let history = self.history(key);
            if is_final(&history) { Ok(history) } else { Err(history.to_string()) }
        })
    }

    fn check_stored_messages(&self) {
        for (column, outcome) in OUTCOMES.iter().enumerate().rev() {
            let expected = BTreeMap::from(STATES.map(|(group, states)| (group, states[column])));
            for (kind, sent) in KINDS {
                let history =
                    self.wait_for(&format!("{kind}-{outcome}"), |history| states(history) == expected);
                assert_eq!(events(&history, None), sent);
            }
        }
    }

    fn check_messages_outside_their_topic(&self) {
        for key in [
            "transaction-open",
            "transaction-rolled_back",
            "timer-pending",
            "timer-recalled",
            "delayed-pending",
        ] {
            let outcome = key.split_once('-').unwrap().1;
            let history = self.history(key);
            assert_eq!(
                (history["outcome"].as_str(), states(&history).len()),
                (Some(outcome), 0),
                "{history}"
            );
            assert_eq!(self.cluster.json(&format!("message show --key {key}"))[0]["outcome"], outcome);

            if outcome != "pending" {
                let error = self.cluster.run_failing(&format!("message resend --key {key}"));
                assert!(error.contains(&outcome.replace('_', " ")), "{error}");
            }
            assert!(!self.application.log().contains(key));
        }

        let id = self.history("transaction-rolled_back")["id"].as_str().unwrap().to_owned();
        assert!(self.cluster.run_failing(&format!("transaction describe {id}")).contains("is rolled back"));
    }

    fn check_resends(&mut self) {
        self.application.run("fix");
        for group in ["push", "grpc-push"] {
            self.cluster.run_ok(&format!("dead-letters resend {group} --group-only"));
            self.cluster.run_ok(&format!("message resend --key plain-good --group {group}"));

            let history = self.wait_for("plain-bad", |history| states(history)[group] == "consumed");
            assert!(
                events(&history, Some(group)).ends_with(&["dead_lettered", "resent_to_group"]),
                "{history}"
            );
            until("the second delivery", || self.application.attempts(group, "plain-good", "ok") >= 2);
        }

        let history = self.history("plain-bad");
        assert_eq!(events(&history, Some("sql")), ["failed", "retry_due", "dead_lettered"]);
        assert_eq!(self.application.attempts("sql", "plain-good", "ok"), 1);

        let error = self.cluster.run_failing("message resend --key plain-unwanted --group grpc-push");
        assert!(error.contains("its filter does not select the message"), "{error}");

        let (_, _, warning) = self.cluster.run("dead-letters resend sql --limit 1");
        assert!(warning.contains("orderly, pop, push; --group-only resends to sql alone"), "{warning}");
    }

    /// The new masters know the filters and the skips of a group that has never connected to them.
    fn check_after_a_switchover(&self) {
        self.cluster.run_ok("group skip offline --yes");
        let keys = ["timer-good", "timer-unwanted"];
        let before = keys.map(|key| self.history(key));
        assert_eq!(states(&before[0])["offline"], "skipped");

        self.cluster.run_ok("switchover 0");
        self.cluster.run_ok("switchover 1");
        for (key, before) in keys.iter().zip(&before) {
            self.wait_for(key, |after| states(after) == states(before));
        }
    }
}

fn states(history: &Value) -> BTreeMap<&str, &str> {
    let groups = history["groups"].as_array().unwrap().iter();
    groups.map(|it| (it["group"].as_str().unwrap(), it["state"].as_str().unwrap())).collect()
}

fn events<'h>(history: &'h Value, group: Option<&str>) -> Vec<&'h str> {
    let events = history["events"].as_array().unwrap().iter().filter(|it| it["group"].as_str() == group);
    events.map(|it| it["event"].as_str().unwrap()).collect()
}
