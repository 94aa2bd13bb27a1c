//! What `gantry group describe` recommends for each cause of lag. No I/O.

use admin::groups::diagnosis::{Cause, Obstacle};
use protocol::bodies::group_lag::Stall;
use protocol::reasons::shell_word;

/// Returns the steps to take, one per line.
pub fn steps(cause: &Cause, group: &str) -> Vec<String> {
    let group = shell_word(group);
    let step = match cause {
        Cause::Stuck { at, obstacle } => return unblock(at, *obstacle, &group),
        Cause::Disabled { .. } => format!("to continue: gantry group resume {group}"),
        Cause::SharedClientId(_) => "give each its own instance name".to_owned(),
        Cause::SubscriptionsDiffer { .. } => {
            format!("that is normal only during a deploy; compare them: gantry group clients {group}")
        }
        Cause::Abandoned { topic } => {
            format!("if that is intended: gantry group delete {group} --topic {}", shell_word(topic))
        }
        Cause::NoConsumer => "start the application, or check that it reaches the brokers".to_owned(),
        Cause::Failing { .. } | Cause::Retrying => "the consumers' logs say why".to_owned(),
        Cause::RetriesNotRead => {
            "start a push consumer; otherwise they become dead letters after five minutes".to_owned()
        }
        Cause::QueueNotHeld(_) => "check that all consumers subscribe to this topic".to_owned(),
        Cause::SomeQueuesLate { .. } => {
            format!("compare the consumers' processing times: gantry group clients {group}")
        }
        Cause::TooFewQueues { .. } => {
            "make the consumers faster, or add queues and then consumers".to_owned()
        }
        Cause::TooSlow { .. } => "add consumers, or make them faster".to_owned(),
    };
    vec![step]
}

fn unblock(at: &Stall, obstacle: Obstacle, group: &str) -> Vec<String> {
    let Stall { topic, broker, queue, offset, .. } = at;
    let place = format!(
        "--topic {} --broker {} --queue {queue} --offset {offset}",
        shell_word(topic),
        shell_word(broker)
    );
    let first = match obstacle {
        Obstacle::PoisonMessage => "the consumer's log says why it fails",
        Obstacle::NotFinished => {
            "take a thread dump of the consumer; restarting it delivers the message again"
        }
        Obstacle::EarlierMessage => {
            return vec!["take a thread dump of the consumer, and restart it".to_owned()];
        }
        Obstacle::OtherFilter => {
            return vec![
                "finish the deploy, or give applications with different filters their own consumer groups"
                    .to_owned(),
                format!("to compare the filters: gantry group clients {group}"),
            ];
        }
        Obstacle::OldQueue => {
            return vec![
                "it continues by itself; check that the other queues move and every broker group runs"
                    .to_owned(),
            ];
        }
        Obstacle::InvalidFilter => {
            return Vec::from_iter(
                at.filter_error
                    .clone()
                    .into_iter()
                    .chain(["correct the filter; the messages wait".to_owned()]),
            );
        }
        Obstacle::NotFetched => {
            return vec![
                "check that the consumer still polls, and that it reaches this broker group".to_owned(),
            ];
        }
    };
    vec![
        first.to_owned(),
        format!("to see it:  gantry message show {place}"),
        format!("to skip it: gantry group skip {group} {place}"),
    ]
}
