//! The TLS settings of every server as typed values. Defaults, ranges and descriptions are in [`settings::tls`].

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use settings::{Binding, tls as key};
use tls::{ClientTls, Mode, Trust};

use crate::config::Reader;

const FILE: &str = key::configFile.name;
const SERVER: [&str; 3] = [key::serverCertPath.name, key::serverKeyPath.name, key::serverTrustCertPath.name];
const INTERNAL: [&str; 3] =
    [key::internalCertPath.name, key::internalKeyPath.name, key::internalTrustCertPath.name];
const CLIENT: [&str; 3] = [key::clientCertPath.name, key::clientKeyPath.name, key::clientTrustCertPath.name];
/// Keys that appear in Java's files and have no effect. Client certificates are always verified, and an encrypted key
/// is rejected when it is read.
const IGNORED: [&str; 3] = ["tls.server.authClient", "tls.server.keyPassword", "tls.client.keyPassword"];

const MODES: &[Mode] = &[Mode::Disabled, Mode::Permissive, Mode::Enforcing];
const CLIENT_AUTH_MODES: &[ClientAuthMode] =
    &[ClientAuthMode::None, ClientAuthMode::Optional, ClientAuthMode::Require];

/// Returns whether `key` is a TLS setting.
pub fn is_key(key: &str) -> bool {
    key.starts_with("tls")
}

/// The TLS settings that a server was started with.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Config {
    /// `tls.config.file`: a properties file that is reread every second and overrides the other settings. Default none.
    pub(super) file: Option<PathBuf>,
    given: Vec<(String, String)>,
    /// Whether the file's `tls.server` settings are ignored.
    pub(super) client_only: bool,
}

impl Config {
    /// Reads the TLS settings from a server's settings.
    pub fn read(read: &mut Reader<'_>) -> Config {
        let settings = Settings::read(read);
        let file = read.optional(FILE).map(PathBuf::from);
        if file.is_none() {
            settings.check_complete(read);
        }
        let keys = key::NAMES.into_iter().filter(|name| *name != key::testMode.name);
        Config {
            file,
            client_only: false,
            given: keys.filter_map(|key| Some((key.to_owned(), read.optional(key)?))).collect(),
        }
    }

    /// Returns the settings of a process that only connects to servers. It shares their settings file but has no access
    /// to their private key.
    pub fn for_client(file: PathBuf) -> Config {
        Config { file: Some(file), client_only: true, given: Vec::new() }
    }

    /// Returns the TLS settings that were given explicitly.
    pub fn to_properties(&self) -> Vec<(String, String)> {
        self.given.clone()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientAuthMode {
    None,
    Optional,
    Require,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Settings {
    pub revision: u64,
    pub mode: Mode,
    pub listener_modes: BTreeMap<String, Mode>,
    pub client_auth: ClientAuthMode,
    pub internal_mode: Mode,
    pub encrypts_calls: bool,
    pub verifies_servers: bool,
    pub server_name: Option<String>,
    pub handshake_timeout: Duration,
    pub server: Paths,
    pub internal: Paths,
    pub client: Paths,
}

/// The file paths under one key prefix. A path that is not in use is `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Paths {
    /// `certPath` and `keyPath`.
    pub identity: Option<[PathBuf; 2]>,
    /// `trustCertPath`.
    pub authorities: Option<[PathBuf; 1]>,
}

impl Paths {
    fn read(read: &mut Reader<'_>, keys: [&'static str; 3], presents: bool, verifies: bool) -> Paths {
        let [certificate, key, authorities] = keys.map(|key| read.optional(key).map(PathBuf::from));
        Paths {
            identity: certificate.zip(key).map(Into::into).filter(|_| presents),
            authorities: authorities.map(|path| [path]).filter(|_| verifies),
        }
    }
}

impl Settings {
    pub fn read(read: &mut Reader<'_>) -> Settings {
        if key::testMode.read(read) {
            read.reject(
                "tls.test.mode.enable",
                "false, with a certificate in tls.server.certPath and tls.server.keyPath",
            );
        }
        IGNORED.into_iter().chain([FILE]).for_each(|key| _ = read.optional(key));
        let client_auth = key::clientAuth.variants(CLIENT_AUTH_MODES).read(read);
        let internal_mode = key::internalMode.variants(MODES).read(read);
        let uses_internal_tls = internal_mode != Mode::Disabled;
        let encrypts_calls = key::enable.read(read);
        let verifies_servers = key::authServer.read(read);
        let modes = "name=mode separated by commas; a mode is disabled, permissive or enforcing";
        let name =
            |text: &str| ClientTls::new(Trust::Any, None, Some(text)).ok().map(|_| Some(text.to_owned()));
        Settings {
            revision: key::revision.read(read),
            mode: key::serverMode.variants(MODES).read(read),
            listener_modes: read.parsed(key::listenerModes.name, BTreeMap::new(), modes, listener_modes),
            client_auth,
            internal_mode,
            encrypts_calls,
            verifies_servers,
            server_name: read.parsed(key::serverName.name, None, "a DNS name or an IP address", name),
            handshake_timeout: key::tlsHandshakeTimeoutMillis.read(read),
            // Loaded in every mode, because `secureListenPort` needs the certificate.
            server: Paths::read(read, SERVER, true, client_auth != ClientAuthMode::None),
            internal: Paths::read(read, INTERNAL, uses_internal_tls, uses_internal_tls),
            client: Paths::read(read, CLIENT, encrypts_calls, encrypts_calls && verifies_servers),
        }
    }

    /// Reports an error for each missing path that an enabled feature needs.
    pub fn check_complete(&self, read: &mut Reader<'_>) {
        let serves = self.listener_modes.values().chain([&self.mode]).any(|mode| *mode != Mode::Disabled);
        let presents = self.encrypts_calls && CLIENT[..2].iter().any(|key| read.optional(key).is_some());
        for (is_needed, keys, because) in [
            (serves, &SERVER[..2], "clients may use TLS"),
            (self.client_auth != ClientAuthMode::None, &SERVER[2..], "tls.server.need.client.auth is set"),
            (self.internal_mode != Mode::Disabled, &INTERNAL[..], "tls.internal.mode is set"),
            (presents, &CLIENT[..2], "certificate and key go together"),
            (
                self.encrypts_calls && self.verifies_servers,
                &CLIENT[2..],
                "tls.enable and tls.client.authServer are true",
            ),
        ] {
            for key in keys {
                if is_needed && read.optional(key).is_none() {
                    read.reject(key, &format!("the path of a PEM file, since {because}"));
                }
            }
        }
    }
}

fn listener_modes(text: &str) -> Option<BTreeMap<String, Mode>> {
    let one = |entry: &str| {
        let (name, given) = entry.split_once('=')?;
        let mode = key::serverMode.kind.0.iter().position(|word| word.eq_ignore_ascii_case(given.trim()))?;
        Some((name.trim().to_owned(), MODES[mode]))
    };
    text.split(',').map(one).collect()
}
