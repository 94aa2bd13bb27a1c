//! Loads certificates, keys and CA certificates, and retains the last valid version of each. Files are compared by
//! content, not by timestamp, because a mounted Secret is updated by switching a symlink.

use std::path::{Path, PathBuf};

use settings::encoding::Decoded;
use tls::{Authorities, ClientAuth, ClientTls, Identity, MemberTls, Policy, ServerTls, Trust};

use super::settings::{ClientAuthMode, Paths, Settings};
use crate::files;

/// Maximum size of a file in bytes. A bundle of all public CAs is about a quarter of this.
const MAX_FILE_SIZE: usize = 1 << 20;

/// The outcome of one reload of the files.
#[derive(Default)]
pub(super) struct ReloadOutcome {
    pub changed: bool,
    pub problems: Vec<String>,
}

#[derive(Default)]
pub(super) struct Certificates {
    server: CertificateSet,
    internal: CertificateSet,
    client: CertificateSet,
}

impl Certificates {
    /// Loads the files that have changed and are valid. `now` is in Unix seconds.
    pub fn refresh(&mut self, settings: &Settings, now: i64, outcome: &mut ReloadOutcome) {
        self.server.refresh(&settings.server, now, outcome);
        self.internal.refresh(&settings.internal, now, outcome);
        self.client.refresh(&settings.client, now, outcome);
    }

    /// Returns when each certificate in use expires.
    pub fn expiries(&self) -> Vec<(&'static str, i64)> {
        let sets = [("server", &self.server), ("internal", &self.internal), ("client", &self.client)];
        sets.into_iter().filter_map(|(name, set)| Some((name, *set.identity()?.validity.end()))).collect()
    }

    /// Builds the TLS policy in effect. A side whose verification lacks its CA certificates is omitted, instead of
    /// being served without verification.
    pub fn policy(&self, settings: &Settings) -> Policy {
        let Certificates { server, internal, client } = self;
        let clients = match (settings.client_auth, server.authorities()) {
            (ClientAuthMode::Require, trusted) => trusted.map(ClientAuth::Required),
            (ClientAuthMode::Optional, Some(trusted)) => Some(ClientAuth::Optional(trusted)),
            (ClientAuthMode::Optional | ClientAuthMode::None, _) => Some(ClientAuth::None),
        };
        let trust = if settings.verifies_servers {
            client.authorities().cloned().map(Trust::Only)
        } else {
            Some(Trust::Any)
        };
        Policy {
            mode: settings.mode,
            listener_modes: settings.listener_modes.clone(),
            server: server.identity().zip(clients).map(|(own, clients)| ServerTls::new(own, clients)),
            internal: settings.internal_mode,
            members: internal
                .identity()
                .zip(internal.authorities())
                .map(|(own, trusted)| MemberTls::new(own, trusted)),
            encrypts_calls: settings.encrypts_calls,
            client: trust.and_then(|trust| {
                ClientTls::new(trust, client.identity(), settings.server_name.as_deref()).ok()
            }),
            handshake_timeout: settings.handshake_timeout,
        }
    }
}

/// A certificate with its key, and the trusted CAs. They reload independently, so that a broken certificate cannot keep
/// a removed CA trusted.
#[derive(Default)]
struct CertificateSet {
    identity: Option<Loaded<Identity>>,
    authorities: Option<Loaded<Authorities>>,
}

struct Loaded<T> {
    contents: Vec<Vec<u8>>,
    value: T,
}

impl CertificateSet {
    fn identity(&self) -> Option<&Identity> {
        self.identity.as_ref().map(|loaded| &loaded.value)
    }

    fn authorities(&self) -> Option<&Authorities> {
        self.authorities.as_ref().map(|loaded| &loaded.value)
    }

    fn refresh(&mut self, paths: &Paths, now: i64, outcome: &mut ReloadOutcome) {
        const INVALID: &str = "the certificate has expired or is not valid yet";
        let has_one = self.identity.is_some();
        reload(&mut self.identity, paths.identity.as_ref(), outcome, |pem| {
            match Identity::from_pem(&pem[0], &pem[1]).map_err(|e| e.to_string())? {
                new if has_one && !new.validity.contains(&now) => Err(INVALID.to_owned()),
                // If there is no other certificate, as after a restart, use an expired one: clients that do not verify
                // it can still connect.
                new => Ok(new),
            }
        });
        if let Some((own, [path, _])) = self.identity().zip(paths.identity.as_ref())
            && !own.validity.contains(&now)
        {
            outcome.problems.push(format!("{}: {INVALID}, and is in use; replace it", path.display()));
        }
        reload(&mut self.authorities, paths.authorities.as_ref(), outcome, |pem| {
            Authorities::from_pem(&pem[0]).map_err(|e| e.to_string())
        });
    }
}

fn reload<T, const N: usize>(
    slot: &mut Option<Loaded<T>>,
    paths: Option<&[PathBuf; N]>,
    outcome: &mut ReloadOutcome,
    parse: impl FnOnce(&[Vec<u8>]) -> Result<T, String>,
) {
    let Some(paths) = paths else {
        outcome.changed |= slot.take().is_some();
        return;
    };
    let names = || paths.each_ref().map(|path| path.display().to_string()).join(" and ");
    let loaded = match paths.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>() {
        Ok(contents) if slot.as_ref().is_some_and(|last| last.contents == contents) => return,
        Ok(contents) => parse(&contents)
            .map(|value| Loaded { contents, value })
            .map_err(|reason| format!("{}: {reason}", names())),
        Err(reason) => Err(reason),
    };
    match loaded {
        Ok(loaded) => (*slot, outcome.changed) = (Some(loaded), true),
        Err(reason) if slot.is_some() => {
            outcome.problems.push(format!("{reason}; keeping the previous version"))
        }
        Err(reason) => outcome.problems.push(format!("{reason}; handshakes that need it fail")),
    }
}

/// The text between the PEM blocks may be in any encoding, as the comments of a CA bundle are.
fn read(path: &Path) -> Result<Vec<u8>, String> {
    let bytes = files::read(path, MAX_FILE_SIZE).map_err(|e| format!("read {}: {e}", path.display()))?;
    Ok(Decoded::new(&bytes).text.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pem_file_may_have_a_byte_order_mark_or_comments_in_another_encoding() {
        let pem = tls::testing::Authority::new("cluster").pem();
        let file = tempfile::NamedTempFile::new().unwrap();

        for start in [&b"\xef\xbb\xbf"[..], b"# \xbc\xaf\xc8\xba\n"] {
            std::fs::write(&file, [start, pem.as_bytes()].concat()).unwrap();

            assert!(Authorities::from_pem(&read(file.path()).unwrap()).is_ok(), "{}", start.escape_ascii());
        }
    }
}
