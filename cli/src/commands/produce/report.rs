//! The output of `gantry produce`: where messages were stored, the progress, and how to resume.

use std::collections::BTreeSet;
use std::io;
use std::time::Instant;

use admin::format::count;
use client::producer::{Receipt, SendError};
use client::{CallError, RequestError};
use indicatif::{ProgressBar, ProgressStyle};
use protocol::properties::names;
use serde_json::json;

use super::input::{Chunk, Input, InputFormat};
use super::sender::Stored;
use super::{Arguments, Stop};
use crate::output::{self, Format};

/// Above this many messages, text output shows only the total.
const MAX_LINES: u64 = 20;

pub struct Report {
    format: Format,
    is_delayed: bool,
    reads_input: bool,
    /// Whether `--skip-lines` can resume the input.
    has_lines: bool,
    /// Whether the user types the messages, and expects a response to each.
    is_interactive: bool,
    progress: ProgressBar,
    started: Instant,
    stored: u64,
    /// The lines of the first messages, held back until it is known that there are few.
    first_lines: Vec<String>,
    blank_lines: u64,
    /// The queues that got text lines, unless a sharding key keeps their order.
    queues_of_lines: Option<BTreeSet<(String, i32)>>,
    dropped: BTreeSet<String>,
}

impl Report {
    pub fn new(arguments: &Arguments, input: Option<&Input>) -> Report {
        let is_interactive = input.is_some_and(|input| input.is_terminal);
        let progress = match input.map_or(arguments.count, |input| input.size) {
            _ if is_interactive || arguments.prints_to_terminal() => ProgressBar::hidden(),
            Some(total) => styled(ProgressBar::new(total), "{wide_bar} {msg} messages, {eta} left"),
            None => styled(ProgressBar::no_length(), "{spinner} {msg} messages"),
        };
        let has_sharding_key = arguments.properties.iter().any(|(name, _)| name == names::SHARDING_KEY);
        let has_text_lines = input.is_some() && arguments.format != Some(InputFormat::Json);

        Report {
            format: arguments.output,
            is_delayed: arguments.delay.is_some() || arguments.deliver_at.is_some(),
            reads_input: input.is_some(),
            has_lines: input.is_some() && arguments.format != Some(InputFormat::Whole),
            is_interactive,
            progress,
            started: Instant::now(),
            stored: 0,
            first_lines: Vec::new(),
            blank_lines: 0,
            queues_of_lines: (has_text_lines && !has_sharding_key).then(BTreeSet::new),
            dropped: BTreeSet::new(),
        }
    }

    /// Returns the number of stored messages.
    pub fn stored(&self) -> u64 {
        self.stored
    }

    /// Records what was read.
    pub fn read(&mut self, chunk: &Chunk) {
        self.blank_lines += chunk.blank_lines;
        self.dropped.extend(chunk.dropped.iter().cloned());
        self.progress.set_position(chunk.position);
    }

    /// Counts and prints stored messages.
    pub fn add(&mut self, stored: Vec<Stored>) -> io::Result<()> {
        self.stored += stored.len() as u64;
        if !self.reads_input {
            self.progress.set_position(self.stored);
        }
        self.progress.set_message(self.stored.to_string());
        if let Some(queues) = &mut self.queues_of_lines {
            queues.extend(
                stored.last().map(|(_, receipt)| (receipt.broker_name.clone(), receipt.sent.queue_id)),
            );
        }
        let retried = Vec::from_iter(stored.iter().filter(|(_, receipt)| receipt.may_be_duplicate));
        if let (Some((first, _)), Some((last, _))) = (retried.first(), retried.last()) {
            let (messages, unit) =
                (count(retried.len() as i64, "message"), if self.has_lines { "lines" } else { "numbers" });
            self.progress.suspend(|| {
                output::note(&format!(
                    "gantry: warning: a broker did not respond, so {messages} ({unit} {first} to {last}) may be stored \
                     twice, with the same message ID"
                ));
            });
        }
        stored.iter().try_for_each(|(line, receipt)| self.print(*line, receipt))
    }

    /// Prints the lines that were held back, what was left out, and the total of a complete run.
    pub fn finish(&self, is_complete: bool) -> io::Result<()> {
        self.progress.finish_and_clear();
        self.first_lines
            .iter()
            .filter(|_| self.stored <= MAX_LINES)
            .try_for_each(|line| output::line(line))?;
        if self.blank_lines > 0 {
            output::note(&format!("gantry: skipped {}", count(self.blank_lines as i64, "blank line")));
        }
        if !self.dropped.is_empty() {
            let names = Vec::from_iter(self.dropped.iter().map(String::as_str)).join(", ");
            output::note(&format!("gantry: these system properties were not copied: {names}"));
        }
        if let Some(queues) = self.queues_of_lines.as_ref().map(BTreeSet::len).filter(|queues| *queues > 1) {
            output::note(&format!(
                "gantry: the lines are in {queues} queues; to keep their order, use --queue N"
            ));
        }
        if is_complete && self.stored == 0 {
            output::note("gantry: warning: the input has no messages; nothing was sent");
        }
        if is_complete && self.format == Format::Text && self.stored > 1 {
            let seconds = self.started.elapsed().as_secs_f64();
            let rate = self.stored as f64 / seconds.max(0.001);
            output::line(&format!("{} messages in {seconds:.2} s, {rate:.0} per second", self.stored))?;
        }
        Ok(())
    }

    /// Says how much was stored before a stop, and how to resume. Returns `None` if there is nothing to add to the error.
    pub fn describe_progress(&self, stop: &Stop) -> Option<String> {
        let stored = format!("{} stored", count(self.stored as i64, "message"));
        if !self.has_lines || (stop.line == 1 && self.stored == 0) {
            return (self.has_lines || self.stored > 0).then_some(stored);
        }
        let mut text = format!(
            "{stored}; to resume at line {}, repeat the command with --skip-lines {}",
            stop.line,
            stop.line - 1
        );
        if stop.stored_later > 0 {
            text += &format!("\nresuming will duplicate {} of them, from later lines", stop.stored_later);
        }
        if has_unknown_outcome(&stop.error) {
            text += "\nthe broker did not respond, so the last batch may be stored too, and would then be stored twice";
        } else if matches!(stop.error.downcast_ref(), Some(SendError::Failed { source, .. }) if source.is_not_durable())
        {
            text += "\nthe last batch is not durable; it may be stored too, and would then be stored twice";
        }
        Some(text)
    }

    fn print(&mut self, line: u64, Receipt { id, broker_name, sent, .. }: &Receipt) -> io::Result<()> {
        let (queue, offset) = (sent.queue_id, sent.queue_offset);
        if self.format == Format::Json {
            let mut object = json!({
                "id": id, "broker": broker_name, "queue": queue, "offset": offset, "stored": true,
            });
            if self.has_lines {
                object["line"] = json!(line);
            }
            return output::json(&object);
        }
        if !self.is_interactive && self.stored > MAX_LINES {
            return Ok(());
        }
        // A timer message gets its queue offset when it is delivered.
        let place =
            if self.is_delayed { format!("for queue {queue}") } else { format!("queue {queue} at {offset}") };
        let text = format!("stored {id} in {broker_name} {place}");
        if self.is_interactive {
            return self.progress.suspend(|| output::line(&text));
        }
        self.first_lines.push(text);
        Ok(())
    }
}

/// Styles a progress display, which is drawn only if standard error is a terminal.
fn styled(progress: ProgressBar, template: &str) -> ProgressBar {
    progress
        .with_style(ProgressStyle::with_template(template).expect("the templates are constants"))
        .with_message("0")
}

/// Returns whether a send may have been executed although it failed. An earlier attempt may have reached a broker that
/// can no longer be connected to.
fn has_unknown_outcome(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(SendError::Failed {
            source: RequestError::Call(
                CallError::Lost(_) | CallError::Timeout { .. } | CallError::Connect { .. }
            ),
            ..
        })
    )
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;

    #[test]
    fn lines_with_a_sharding_key_get_no_advice_on_their_order() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let tracks_queues = |line: &str| {
            let matches = Arguments::augment_args(Command::new("produce")).get_matches_from(line.split(' '));
            let arguments = Arguments::from_arg_matches(&matches).unwrap();
            let input = Input::open(file.path(), &arguments).unwrap();
            Report::new(&arguments, Some(&input)).queues_of_lines.is_some()
        };

        assert!(tracks_queues("produce orders"));
        assert!(!tracks_queues("produce orders --property __SHARDINGKEY=k"));
    }
}
