//! Command-line arguments shared by the servers. They include the options of Apache RocketMQ's start scripts, so that
//! the commands in its guides work.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser};
use settings::NAMESRV_ENV;
use settings::encoding::Decoded;

use super::given::Given;
use super::sources::{LoadError, as_json, load, read_file};

/// Whether a server takes `NAMESRV_ADDR` as the default of `namesrvAddr`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NamesrvVariable {
    Used,
    Ignored,
}

/// The options of every server.
#[derive(clap::Args)]
pub struct SettingArguments {
    /// File of settings, `key=value` per line
    #[arg(short, long, alias = "configFile", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Name servers, as HOST:PORT separated by `;`; sets namesrvAddr
    #[arg(short, long, alias = "namesrvAddr", value_name = "ADDRESSES")]
    namesrv: Option<String>,
    /// One setting; overrides the file and the environment (GANTRY_LISTEN_PORT and so on)
    #[arg(long = "set", value_name = "KEY=VALUE")]
    sets: Vec<String>,
    /// Check and print all settings, then exit
    #[arg(short, long, alias = "printConfigItem")]
    pub print_config: bool,
    /// Settings, as with --set
    #[arg(value_name = "KEY=VALUE", value_parser = parse_word)]
    words: Vec<String>,
}

/// The action `run` is the only one, and may be omitted.
const RUN: &str = "run";

fn parse_word(word: &str) -> Result<String, &'static str> {
    if word == RUN || word.contains('=') {
        Ok(word.to_owned())
    } else {
        Err("expected `run` or KEY=VALUE; to read a file of settings, use -c FILE")
    }
}

impl SettingArguments {
    /// Collects the settings from the file, the environment and the flags.
    ///
    /// # Errors
    /// See [`load`].
    pub fn load(&self, variable: NamesrvVariable) -> Result<Given, LoadError> {
        // As in Java, every other source overrides this variable.
        let default = std::env::var(NAMESRV_ENV).ok().filter(|_| variable == NamesrvVariable::Used);
        let mut pairs = Vec::from_iter(default.map(|list| (NAMESRV_ENV.to_owned(), list.trim().to_owned())));
        let file_start = pairs.len();
        pairs.extend(self.config.as_deref().map(read_file).transpose()?.unwrap_or_default());
        let from_file = file_start..pairs.len();
        let words = self.words.iter().filter(|word| *word != RUN);
        let namesrv = self.namesrv.iter().map(|list| format!("namesrvAddr={list}"));
        let flags: Vec<String> = words.chain(&self.sets).cloned().chain(namesrv).collect();
        pairs.extend(load(None, std::env::vars(), &flags)?);
        Ok(Given::new(pairs, from_file))
    }
}

/// The options of a server that has a store and live settings.
#[derive(clap::Args)]
pub struct ServerArguments {
    #[command(flatten)]
    pub settings: SettingArguments,
    /// File of live settings, which are applied at runtime whenever the file changes and override all other sources.
    /// The server waits for this file, unless its store has live settings from an earlier run
    #[arg(long, value_name = "FILE")]
    pub live: Option<PathBuf>,
    /// Directory of the store; overrides the one in the settings
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
}

impl ServerArguments {
    /// Collects the startup settings. `--store` becomes the value of `store_key`.
    ///
    /// # Errors
    /// See [`load`].
    pub fn load(&self, store_key: &str, variable: NamesrvVariable) -> Result<Given, LoadError> {
        let mut given = self.settings.load(variable)?;
        if let Some(store) = &self.store {
            given.set(store_key, store.display().to_string());
        }
        Ok(given)
    }
}

/// The command line of a server that has neither a store nor a file of settings that it reloads.
#[derive(Parser)]
#[command(version = crate::build::VERSION)]
pub struct StatelessArguments {
    #[command(flatten)]
    settings: SettingArguments,
}

impl StatelessArguments {
    /// Parses the command line `words` of the program `name`. Exits on `--help`, `--version` or a usage error.
    pub fn parse_for(
        name: &'static str,
        about: &'static str,
        words: impl IntoIterator<Item = OsString>,
    ) -> SettingArguments {
        let matches = Self::command().name(name).about(about).get_matches_from(words);
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()).settings
    }
}

/// Translates the options of `mqproxy`, which have two letters after one dash.
///
/// # Errors
/// The options ask for a broker in the proxy's process.
pub fn from_mqproxy(words: impl IntoIterator<Item = OsString>) -> anyhow::Result<Vec<OsString>> {
    let is_json = |file: &OsString| {
        std::fs::read(file).is_ok_and(|bytes| as_json(&Decoded::new(&bytes).text).is_some())
    };
    let (mut words, mut translated) = (words.into_iter().peekable(), Vec::new());
    while let Some(word) = words.next() {
        match word.to_str() {
            // Before a properties file, `-pc` is `-p -c`.
            Some("-pc") if words.peek().is_some_and(is_json) => translated.push("--config".into()),
            Some("--proxyConfigPath") => translated.push("--config".into()),
            Some("-pm" | "--proxyMode")
                if words.next_if(|mode| mode.eq_ignore_ascii_case("cluster")).is_some() => {}
            Some(option @ ("-pm" | "--proxyMode" | "-bc" | "--brokerConfigPath")) => anyhow::bail!(
                "{option}: the only mode is `-pm cluster`; start gantry-broker as its own process, or run all \
                 servers with `gantry up`"
            ),
            _ => translated.push(word),
        }
    }
    Ok(translated)
}
