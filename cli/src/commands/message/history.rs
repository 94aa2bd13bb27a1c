//! `gantry message history` and `gantry message consumers`.

use admin::history::{History, Outcome, State, Track, distinct_messages, history};
use admin::search::Search;
use client::message::ReceivedMessage;
use client::resend::{is_in_internal_topic, original_topic};
use serde_json::{Value, json};

use crate::output::{self, Format};
use crate::table::table;
use crate::time;

/// Which part of a history to print.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    All,
    Consumers,
}

pub async fn show(
    search: &Search,
    found: &[ReceivedMessage],
    part: Part,
    format: Format,
) -> anyhow::Result<()> {
    for (index, record) in distinct_messages(found).into_iter().enumerate() {
        let history = history(search, record).await?;
        warn_if_partial(&history);

        match (format, part) {
            (Format::Json, Part::All) => output::json(&to_json(&history))?,
            (Format::Json, Part::Consumers) if history.groups.is_empty() => {
                output::note(&format!("gantry: {}", heading(&history)))
            }
            (Format::Json, Part::Consumers) => history
                .groups
                .iter()
                .try_for_each(|track| output::json(&with_place(track.to_json(), &history.message)))?,
            (Format::Text, _) => {
                let separator = if index > 0 { "\n" } else { "" };
                output::lines(&format!("{separator}{}", text(&history, part)))?
            }
        }
    }
    Ok(())
}

fn warn_if_partial(history: &History) {
    for unreachable in &history.unreachable {
        output::note(&format!("gantry: {unreachable}; retries on it are unknown"));
    }
    if history.denied_groups > 0 {
        output::note("gantry: consumer groups that you may not query are left out");
    }
}

fn to_json(history: &History) -> Value {
    let shown = json!({
        "first_topic": original_topic(&history.message), "outcome": history.outcome.name(), "why_unknown": history.outcome.doubt(),
        "events": history.events, "groups": Vec::from_iter(history.groups.iter().map(Track::to_json)),
    });
    with_place(shown, &history.message)
}

fn with_place(mut shown: Value, message: &ReceivedMessage) -> Value {
    shown["id"] = json!(message.id);
    shown["topic"] = json!(message.topic);
    shown["broker"] = json!(message.broker_name);
    shown["queue"] = json!(message.queue_id);
    shown["offset"] = json!(message.queue_offset);
    shown
}

fn heading(history: &History) -> String {
    let ReceivedMessage { id, topic, broker_name, queue_id, queue_offset, .. } = &history.message;
    let first_topic = original_topic(&history.message).unwrap_or(topic);
    let place = format!("{id} in topic {topic}, {broker_name} queue {queue_id} at {queue_offset}");

    match history.outcome {
        Outcome::Stored if is_in_internal_topic(&history.message) => {
            format!("{place}; topic {first_topic} has no record with this ID, so other groups are not shown")
        }
        Outcome::Stored if history.groups.is_empty() && history.denied_groups == 0 => {
            format!("{place}: no consumer group consumes this topic")
        }
        Outcome::Stored => place,
        outcome => format!("{id} for topic {first_topic} is {outcome}"),
    }
}

fn text(history: &History, part: Part) -> String {
    let mut sections = Vec::new();
    if part == Part::All {
        let mut events = table(["TIME", "GROUP", "EVENT"], 3);
        for event in &history.events {
            events.add_row([
                &*time::format(event.time_ms),
                event.group.as_deref().unwrap_or("-"),
                &event.step.to_string(),
            ]);
        }
        sections.push(events.to_string());
    }
    if !history.groups.is_empty() {
        sections.push(groups_text(&history.groups));
    }
    format!("{}\n{}", output::joined([heading(history)]), sections.join("\n\n")).trim_end().to_owned()
}

fn groups_text(tracks: &[Track]) -> String {
    let mut table = table(["GROUP", "STATE", "FAILED", "CLIENTS", "NEXT OFFSET"], 2);
    let mut doubts = Vec::new();
    for Track { group, state, failed, clients, next_offset, is_resent, .. } in tracks {
        let words = if *is_resent { format!("resent; {state}") } else { state.to_string() };
        let next = next_offset.map(|next| next.to_string()).unwrap_or_default();
        table.add_row([group, &words, &failed.to_string(), &clients.to_string(), &next]);

        if let State::Unknown(doubt) = state {
            doubts.push(format!("unknown for {group}: {doubt}"));
        }
    }
    format!("{table}\n{}", output::joined(doubts))
}
