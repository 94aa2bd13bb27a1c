//! Formats a plan as text. No I/O.

use std::fmt::Write;

use planner::dry_run::report::objects::{Change, ObjectChange};
use planner::dry_run::report::{Report, count};
use serde_json::Value;

use crate::output::indented;

/// Maximum number of changed paths listed per object. JSON output has all of them.
const MAX_PATHS: usize = 6;
/// Maximum number of characters shown of a value.
const MAX_VALUE_CHARS: usize = 48;
/// Characters of a truncated value shown after its first difference.
const CONTEXT: usize = 40;

/// Formats a report.
pub fn text(report: &Report) -> String {
    let [created, changed, removed] = count(&report.objects);
    let mut out = if report.is_empty() {
        format!("{}: nothing to do\n", report.cluster)
    } else {
        format!(
            "{}: {} changed; {created} to create, {changed} to change, {removed} to remove; {}, {}\n",
            report.cluster,
            plural(report.fields.len(), "field"),
            plural(report.restarts.len(), "restart"),
            plural(report.write_pauses.len(), "write pause")
        )
    };
    section(&mut out, "Fields", fields(report));
    section(&mut out, "Objects", objects(&report.objects));
    let numbered = report.restarts.iter().enumerate();
    section(
        &mut out,
        "Restarts, in this order",
        numbered.map(|(place, restart)| format!("{}. {}: {}", place + 1, restart.pod, restart.why)),
    );
    section(&mut out, "Write pauses", report.write_pauses.iter().map(|pause| pause.why.clone()));
    section(&mut out, "Broker groups, storage and identity", report.steps.iter().cloned());
    section(&mut out, "Topics", report.topics.iter().cloned());
    section(&mut out, "Waits", report.waits.iter().map(|wait| format!("{}: {}", wait.reason, wait.message)));
    section(&mut out, "Approve before you apply", report.approvals.iter().cloned());
    section(&mut out, "Notes", report.notes.iter().cloned());
    out.truncate(out.trim_end().len());
    out
}

fn section(out: &mut String, title: &str, lines: impl IntoIterator<Item = String>) {
    let lines = Vec::from_iter(lines);
    if !lines.is_empty() {
        let _ = writeln!(out, "\n{title}{}", indented(&lines));
    }
}

fn fields(report: &Report) -> Vec<String> {
    let rows: Vec<(String, String)> = report
        .fields
        .iter()
        .map(|field| {
            (format!("{}: {}", field.path, change(&field.before, &field.after)), field.mark.to_string())
        })
        .collect();
    let width = rows.iter().map(|(change, _)| change.chars().count()).max().unwrap_or(0);
    rows.into_iter().map(|(change, class)| format!("{change:width$}  {class}")).collect()
}

/// Formats the changed objects. A new version changes a label on every object, so those changes share one line.
fn objects(objects: &[ObjectChange]) -> Vec<String> {
    let is_label = |object: &&ObjectChange| {
        object.change == Change::Changed
            && !object.paths.is_empty()
            && object.paths.iter().all(|path| path.path == VERSION_LABEL)
    };
    let mut lines: Vec<String> = objects.iter().filter(|other| !is_label(other)).flat_map(object).collect();
    let labels = objects.iter().filter(is_label).count();
    if labels > 0 {
        lines.push(format!("~ {}: only the version in {VERSION_LABEL}", plural(labels, "object")));
    }
    lines
}

const VERSION_LABEL: &str = "metadata.labels[\"app.kubernetes.io/version\"]";

fn object(object: &ObjectChange) -> Vec<String> {
    let sign = match object.change {
        Change::Created => '+',
        Change::Changed => '~',
        Change::Removed => '-',
    };
    let mut lines = vec![format!("{sign} {} {}", object.kind, object.name)];
    let paths = object.paths.iter().take(MAX_PATHS);
    lines.extend(paths.map(|path| format!("    {}: {}", path.path, change(&path.before, &path.after))));
    if object.paths.len() > MAX_PATHS {
        lines.push(format!("    and {} more", object.paths.len() - MAX_PATHS));
    }
    lines
}

fn change(before: &Option<Value>, after: &Option<Value>) -> String {
    match (before, after) {
        (None, Some(after)) => format!("set to {}", shortened(&after.to_string(), 0)),
        (Some(before), None) => format!("{} removed", shortened(&before.to_string(), 0)),
        (before, after) => {
            let of = |value: &Option<Value>| value.as_ref().map(Value::to_string).unwrap_or_default();
            let (before, after) = (of(before), of(after));
            let same =
                before.chars().zip(after.chars()).take_while(|(before, after)| before == after).count();
            format!("{} -> {}", shortened(&before, same), shortened(&after, same))
        }
    }
}

/// Truncates a long text to a window around its first difference, which is at character `same`.
fn shortened(text: &str, same: usize) -> String {
    let length = text.chars().count();
    if length <= MAX_VALUE_CHARS {
        return text.to_owned();
    }
    let start = (same + CONTEXT).saturating_sub(MAX_VALUE_CHARS).min(length - MAX_VALUE_CHARS);
    let middle: String = text.chars().skip(start).take(MAX_VALUE_CHARS).collect();
    let dots = |is: bool| if is { "..." } else { "" };
    format!("{}{middle}{}", dots(start > 0), dots(start + MAX_VALUE_CHARS < length))
}

fn plural(count: usize, what: &str) -> String {
    match count {
        1 => format!("1 {what}"),
        _ => format!("{count} {what}s"),
    }
}
