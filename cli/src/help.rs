//! The top-level help, which lists the commands in sections. The tests check the help of every command.

use std::fmt::Write;

use clap::Command;
use clap::builder::StyledStr;

use crate::exit;

/// The visible commands by section.
pub const SECTIONS: [(&str, &[&str]); 7] = [
    ("Get started", &["up", "advertise", "console"]),
    ("Messages", &["produce", "consume", "message", "dead-letters", "transaction", "mqtt"]),
    ("Topics, consumer groups and users", &["topic", "group", "access"]),
    ("Diagnose a cluster", &["status", "explain", "disks", "failovers", "report", "store", "bench"]),
    (
        "Change a cluster",
        &["plan", "restart", "approve", "switchover", "controllers", "replace-store", "migrate"],
    ),
    ("Backups and standby sites", &["archive", "restore", "promote", "handover", "rejoin"]),
    ("Shell", &["completions", "man"]),
];

const EXAMPLES: &str = "\
Examples:
  # Start a local cluster, then use it from another terminal
  gantry up
  gantry topic create orders
  gantry produce orders --body hello
  gantry consume orders
  # Another cluster: by its name server, or by its Kubernetes namespace
  gantry status -n mq.example.com:9876
  gantry group list -n messaging
  # The options and examples of one command
  gantry topic create --help";

/// Adds the top-level help to the definition of the command line.
pub fn add_to(command: Command) -> Command {
    let template = template(&command);
    command.help_template(template).after_help(format!("{EXAMPLES}\n\n{}", exit::HELP))
}

/// Builds the help template, because clap cannot list subcommands in sections. Scripts find the commands below the one
/// heading `Commands:`, so the sections' headings are indented too.
fn template(command: &Command) -> StyledStr {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let width = command.get_subcommands().map(|below| below.get_name().len()).max().unwrap_or(0);
    let mut out = StyledStr::new();
    let _ = writeln!(out, "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}");
    for (section, names) in SECTIONS {
        let _ = writeln!(out, "  {header}{}:{header:#}", section.to_uppercase());
        for below in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let (name, about) = (below.get_name(), below.get_about().cloned().unwrap_or_default());
            let _ = writeln!(out, "  {literal}{name:width$}{literal:#}  {about}");
        }
        let _ = writeln!(out);
    }
    let _ = write!(out, "{header}Options:{header:#}\n{{options}}{{after-help}}");
    out
}

/// Splits the text below a command's help into the lines of its examples, without indentation, and the rest.
pub fn examples(command: &Command) -> (Vec<String>, String) {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let Some((before, examples)) = text.split_once("Examples:\n") else { return (Vec::new(), text) };
    let is_example = |line: &&str| line.is_empty() || line.starts_with("  ");
    let lines = examples.lines().take_while(is_example).filter_map(|line| line.strip_prefix("  "));
    let after = Vec::from_iter(examples.lines().skip_while(is_example)).join("\n");
    (lines.map(str::to_owned).collect(), format!("{before}{after}"))
}

/// Returns the subcommands that the help lists, without `help` itself.
pub fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|below| !below.is_hide_set() && below.get_name() != "help")
}

#[cfg(test)]
mod tests {
    use clap::error::ErrorKind;

    use super::*;
    use crate::definition;

    /// Returns every visible command with its full name, such as `gantry topic create`.
    fn all() -> Vec<(String, Command)> {
        let mut all = vec![("gantry".to_owned(), definition())];
        let mut next = 0;
        while let Some((path, command)) = all.get(next).cloned() {
            all.extend(
                visible(&command).map(|below| (format!("{path} {}", below.get_name()), below.clone())),
            );
            next += 1;
        }
        all
    }

    /// Returns the calls of `gantry` in a command's examples, without variables, pipes and redirections.
    fn calls(command: &Command) -> Vec<Vec<String>> {
        let mut calls = Vec::new();
        for line in examples(command).0.join("\n").replace("\\\n", "").lines() {
            let words = shlex::split(line).unwrap_or_else(|| panic!("a shell rejects: {line}"));
            for part in words.split(|word| ["|", "&&", ">", ">>", "<"].contains(&word.as_str())) {
                calls.extend(
                    part.iter().position(|word| word == "gantry").map(|start| part[start..].to_vec()),
                );
            }
        }
        calls
    }

    #[test]
    fn every_command_is_in_one_section_and_takes_one_line() {
        let mut command = definition();
        let mut listed = Vec::from_iter(SECTIONS.iter().flat_map(|(_, names)| *names).copied());
        let mut defined = Vec::from_iter(visible(&command).map(Command::get_name));
        listed.sort_unstable();
        defined.sort_unstable();
        assert_eq!(listed, defined);
        let help = command.render_help().to_string();
        assert_eq!(Vec::from_iter(help.lines().filter(|line| line.len() > 100)), [""; 0]);
    }

    #[test]
    fn every_leaf_command_has_an_example_of_itself() {
        let lacks_example = |(path, command): &(String, Command)| {
            let is_own = |call: &Vec<String>| format!("{} ", call.join(" ")).starts_with(&format!("{path} "));
            visible(command).next().is_none() && !calls(command).iter().any(is_own)
        };
        assert_eq!(Vec::from_iter(all().into_iter().filter(lacks_example).map(|(path, _)| path)), [""; 0]);
    }

    #[test]
    fn every_example_parses() {
        for call in all().iter().flat_map(|(_, command)| calls(command)) {
            if let Err(error) = definition().try_get_matches_from(&call) {
                assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{}: {error}", call.join(" "));
            }
        }
    }

    #[test]
    fn every_argument_has_help_and_output_has_a_short_form() {
        let mut problems = Vec::new();
        for (path, command) in all() {
            problems.extend(command.get_about().is_none().then(|| format!("{path} has no description")));
            for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
                if argument.get_help().is_none() {
                    problems.push(format!("{path}: {} has no help", argument.get_id()));
                }
                if argument.get_long() == Some("output") && argument.get_short() != Some('o') {
                    problems.push(format!("{path} has no -o"));
                }
            }
        }
        assert_eq!(problems, [""; 0]);
    }
}
