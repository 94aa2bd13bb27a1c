//! The subcommands of `gantry`, one module each.

pub(crate) mod access;
pub(crate) mod advertise;
pub(crate) mod annotate;
pub(crate) mod archive;
pub(crate) mod bench;
pub(crate) mod completions;
pub(crate) mod console;
pub(crate) mod consume;
pub(crate) mod controllers;
pub(crate) mod dead_letters;
pub(crate) mod disks;
pub(crate) mod explain;
pub(crate) mod failovers;
pub(crate) mod group;
pub(crate) mod man;
pub(crate) mod member;
pub(crate) mod message;
pub(crate) mod migrate;
pub(crate) mod mqtt;
pub(crate) mod plan;
pub(crate) mod produce;
pub(crate) mod promote;
pub(crate) mod reference;
pub(crate) mod report;
pub(crate) mod restore;
pub(crate) mod status;
pub(crate) mod store;
pub(crate) mod switchover;
pub(crate) mod topic;
pub(crate) mod transaction;
pub(crate) mod up;

/// Merges the broker groups that have the same result, so that they share one line of output. Returns each result with
/// their names.
fn by_result<'a, T: PartialEq>(results: impl IntoIterator<Item = (&'a str, T)>) -> Vec<(T, String)> {
    let mut distinct: Vec<(T, String)> = Vec::new();
    for (broker, result) in results {
        match distinct.iter_mut().find(|(known, _)| *known == result) {
            Some((_, brokers)) => brokers.extend([", ", broker]),
            None => distinct.push((result, broker.to_owned())),
        }
    }
    distinct
}

/// The option `--filter` of a list.
#[derive(clap::Args)]
pub struct NameFilter {
    /// Lists only the names that contain this text, in upper or lower case
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
}

impl NameFilter {
    fn matches(&self, name: &str) -> bool {
        self.filter.as_ref().is_none_or(|text| name.to_lowercase().contains(&text.to_lowercase()))
    }
}
