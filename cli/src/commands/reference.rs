//! Hidden: `gantry reference` prints docs/reference/cli.md, which `make generate` saves.

use std::fmt::Write;

use clap::{Arg, Command};

use crate::help::{SECTIONS, examples, visible};
use crate::{credentials, output, target};

/// The headings of the options that many commands share. The page lists these options once.
const SHARED: [&str; 2] = [target::HEADING, credentials::HEADING];

const INTRODUCTION: &str = "\
# CLI reference

<!-- Generated from the command definitions in cli/src by `make generate`. Do not edit. -->

This page lists every command and option of `gantry`. `gantry COMMAND --help` prints the same text.
";

/// Writes the page to standard output.
pub fn run(root: Command) -> anyhow::Result<()> {
    Ok(output::raw(page(root).as_bytes())?)
}

fn page(mut root: Command) -> String {
    root.build();
    let find = |name: &&str| root.find_subcommand(name);
    let mut out = format!("{INTRODUCTION}\n| Task | Commands |\n|---|---|\n");
    for (section, names) in SECTIONS {
        let links = Vec::from_iter(names.iter().map(|name| format!("[`{name}`](#gantry-{name})")));
        let _ = writeln!(out, "| {section} | {} |", links.join(", "));
    }
    let (examples, exit_status) = examples(&root);
    write_code(&mut out, "bash", &examples.join("\n"));
    out.push_str("\n## Exit status\n");
    write_code(&mut out, "text", exit_status.trim_start_matches("Exit status:"));
    for heading in SHARED {
        let arguments = find(&"topic").into_iter().flat_map(Command::get_arguments);
        let _ = writeln!(out, "\n## {heading}");
        write_arguments(&mut out, arguments.filter(|argument| argument.get_help_heading() == Some(heading)));
    }
    for command in SECTIONS.iter().flat_map(|(_, names)| *names).filter_map(find) {
        write_command(&mut out, command, "##");
    }
    out
}

fn write_command(out: &mut String, command: &Command, level: &str) {
    let about = command.get_long_about().or(command.get_about()).cloned().unwrap_or_default();
    let name = command.get_bin_name().unwrap_or_default();
    let _ = writeln!(out, "\n{level} {name}");
    for paragraph in about.to_string().split("\n\n") {
        let _ = writeln!(out, "\n{}.", escape(paragraph.trim_end_matches('.')));
    }
    for alias in command.get_visible_aliases() {
        let _ = writeln!(out, "\nAlias: `{alias}`.");
    }
    let usage = command.clone().render_usage().to_string();
    let usage = Vec::from_iter(usage.trim_start_matches("Usage:").lines().map(str::trim));
    write_code(out, "text", &usage.join("\n"));
    // A command that only holds subcommands has no options but theirs.
    if !command.is_subcommand_required_set() {
        let is_shared = |argument: &Arg| argument.get_help_heading().is_some_and(|of| SHARED.contains(&of));
        write_arguments(out, command.get_arguments().filter(|argument| !is_shared(argument)));
        if command.get_arguments().any(is_shared) {
            let links =
                SHARED.map(|heading| format!("[{heading}](#{})", heading.to_lowercase().replace(' ', "-")));
            let _ = writeln!(out, "\nShared options: {}.", links.join(", "));
        }
    }
    let (examples, rest) = examples(command);
    write_code(out, "bash", &examples.join("\n"));
    write_code(out, "text", &rest);
    visible(command).for_each(|below| write_command(out, below, "###"));
}

fn write_code(out: &mut String, language: &str, code: &str) {
    if !code.trim().is_empty() {
        let _ = writeln!(out, "\n```{language}\n{}\n```", code.trim_matches('\n'));
    }
}

fn write_arguments<'a>(out: &mut String, arguments: impl Iterator<Item = &'a Arg>) {
    let mut listed =
        Vec::from_iter(arguments.filter(|argument| !argument.is_hide_set() && argument.get_id() != "help"));
    listed.sort_by_key(|argument| !argument.is_positional());
    if !listed.is_empty() {
        let _ = writeln!(out, "\n| Argument | Description |\n|---|---|");
    }
    for argument in listed {
        let short = argument.get_short().filter(|_| argument.get_long().is_some());
        let short = short.map(|short| format!("-{short}, ")).unwrap_or_default();
        let cells = [format!("`{short}{argument}`"), description(argument)];
        let _ = writeln!(
            out,
            "| {} |",
            cells.map(|cell| cell.replace('|', "\\|").replace('\n', " ")).join(" | ")
        );
    }
}

fn description(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help()).cloned().unwrap_or_default();
    let mut sentences = vec![escape(help.to_string().trim_end_matches('.'))];
    let mut list = |label: &str, items: Vec<String>| {
        sentences.extend((!items.is_empty()).then(|| format!("{label}: {}", items.join(", "))));
    };
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
        let values = values.map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({})", value.get_name(), escape(&help.to_string())),
            None => format!("`{}`", value.get_name()),
        });
        list("Values", values.collect());
        list(
            "Default",
            argument.get_default_values().iter().map(|value| format!("`{}`", value.display())).collect(),
        );
    }
    list(
        "Alias",
        argument.get_visible_aliases().iter().flatten().map(|alias| format!("`--{alias}`")).collect(),
    );
    list(
        "Environment variable",
        argument.get_env().iter().map(|name| format!("`{}`", name.display())).collect(),
    );
    sentences.join(". ")
}

/// Escapes the characters that Markdown would interpret, except in code spans.
fn escape(text: &str) -> String {
    let (mut escaped, mut is_code) = (String::new(), false);
    for character in text.chars() {
        is_code ^= character == '`';
        escaped.extend((!is_code && "\\*<~".contains(character)).then_some('\\'));
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committed_page_is_current() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/cli.md");
        assert!(
            std::fs::read_to_string(file).unwrap() == page(crate::definition()),
            "{file} is stale; run make generate"
        );
    }

    #[test]
    fn markdown_is_escaped_outside_code_spans() {
        assert_eq!(escape("Topic:* or `Group:*` <b>"), "Topic:\\* or `Group:*` \\<b>");
    }
}
