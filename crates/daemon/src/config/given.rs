//! The settings that a server was started with, before they are parsed, and the messages about them.

use std::io::Write;
use std::ops::Range;

use settings::{ConfigErrors, Reader, Report, UnknownKey, has_trailing_comment, matches_key};
use tracing::{info, warn};

type Pairs = Vec<(String, String)>;

/// The settings from all sources.
pub struct Given {
    /// Highest precedence last.
    pub pairs: Pairs,
    /// The keys whose value is from the file and has a trailing comment.
    commented: Vec<String>,
}

impl Given {
    /// `from_file` is the part of `pairs` that was read from the file.
    pub(super) fn new(pairs: Pairs, from_file: Range<usize>) -> Self {
        let is_in_effect =
            |at: usize| !pairs[at + 1..].iter().any(|(later, _)| matches_key(later, &pairs[at].0));
        let commented = from_file.filter(|at| has_trailing_comment(&pairs[*at].1) && is_in_effect(*at));
        Self { commented: commented.map(|at| pairs[at].0.clone()).collect(), pairs }
    }

    /// Sets a value that overrides all sources.
    pub fn set(&mut self, key: &str, value: String) {
        self.commented.retain(|commented| commented != key);
        self.pairs.push((key.to_owned(), value));
    }

    /// Sets a value that every source overrides.
    pub fn set_default(&mut self, key: &str, value: String) {
        self.pairs.insert(0, (key.to_owned(), value));
    }

    /// Returns whether the value of `key` is from the file and has a trailing comment.
    pub fn has_comment(&self, key: &str) -> bool {
        self.commented.iter().any(|commented| commented == key)
    }

    /// Logs a warning for each setting whose value includes a comment. Comments after `unknown` keys do no harm.
    pub fn log_comments(&self, unknown: &[UnknownKey]) {
        self.comment_warnings(unknown).for_each(|warning| warn!("{warning}"));
    }

    /// The values are left out, because they may be secrets.
    fn comment_warnings(&self, unknown: &[UnknownKey]) -> impl Iterator<Item = String> {
        let read = self.commented.iter().filter(|key| unknown.iter().all(|unknown| unknown.key != **key));
        read.map(|key| {
            format!("{key}: the # and the text after it are part of the value; a comment needs its own line")
        })
    }

    /// Prints a server's settings to standard output, and the warnings about them to standard error.
    ///
    /// `parsed` is the result of the server's checks. If its only complaint is that settings are missing, `read_fields`
    /// provides the values. `describe` returns the properties to print and the unknown keys.
    ///
    /// # Errors
    /// A value is invalid, or the output cannot be written.
    pub fn print<C>(
        &self,
        parsed: Result<C, ConfigErrors>,
        read_fields: fn(&mut Reader<'_>) -> C,
        describe: impl FnOnce(C) -> (Pairs, Vec<UnknownKey>),
    ) -> anyhow::Result<()> {
        let (config, missing) = match parsed {
            Ok(config) => (config, Vec::new()),
            Err(errors) if errors.0.iter().any(|problem| problem.value.is_some()) => {
                return Err(errors.into());
            }
            Err(errors) => (read_fields(&mut Reader::new(&self.pairs)), errors.0),
        };
        let (properties, unknown) = describe(config);
        let (report, mut stderr) = (Report::new(&unknown), std::io::stderr());
        if let Some(summary) = report.summary {
            writeln!(stderr, "note: {summary}")?;
        }
        let missing = missing.iter().map(ToString::to_string);
        for warning in report.warnings.into_iter().chain(self.comment_warnings(&unknown)).chain(missing) {
            writeln!(stderr, "warning: {warning}")?;
        }
        Ok(std::io::stdout().write_all(settings::write(&properties).as_bytes())?)
    }
}

/// Logs the keys that a server does not read.
pub fn log_unknown(unknown: &[UnknownKey]) {
    let report = Report::new(unknown);
    if let Some(summary) = report.summary {
        info!("{summary}");
    }
    report.warnings.iter().for_each(|warning| warn!("{warning}"));
}
