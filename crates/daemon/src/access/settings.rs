//! Access control settings, shared by all servers, and loading of the files that they name. The inner user is the
//! account with which the cluster's servers call each other.

use std::io;
use std::path::{Path, PathBuf};

use access::{Decision, Mode, Policy, QuotaPolicy};
use protocol::bodies::acl::Quotas;
use protocol::signature::{Credentials, Secret};
use settings::Binding;
use settings::access::{self as key, applications, quotas};

use crate::config::{self, Reader};
use crate::files::read_text;

/// Maximum size of each file in bytes.
pub(super) const MAX_FILE_SIZE: usize = 256 << 10;

const MODES: [Mode; 3] = [Mode::Off, Mode::Report, Mode::Enforce];
const DECISIONS: [Decision; 2] = [Decision::Deny, Decision::Allow];
const JAVA_SUPER: &str = key::initAuthenticationUser.name;
const JAVA_INNER: &str = key::innerClientAuthenticationCredentials.name;

/// Access control settings, which [`settings::access`] describes. They cannot be changed by a request. The files are
/// reloaded every second.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    pub mode: Mode,
    pub default: Decision,
    pub file: Option<PathBuf>,
    pub inner_user_file: Option<PathBuf>,
    pub super_user_file: Option<PathBuf>,
    pub inner_user: Option<Secret>,
    pub super_user: Option<Secret>,
}

impl Settings {
    /// Reads the settings. Those that contain a secret are validated at server startup instead, because `Reader` echoes
    /// invalid values in its errors.
    pub fn read(read: &mut Reader<'_>) -> Settings {
        let java = key::authenticationEnabled.read(read) | key::authorizationEnabled.read(read);
        if key::aclEnable.read(read) {
            read.reject(
                "aclEnable",
                "false: convert plain_acl.yml with `gantry access import`, and use aclMode",
            );
        }
        let (mode, default) = read_live(read, if java { Mode::Enforce } else { Mode::Off }, Decision::Deny);
        Settings {
            mode,
            default,
            file: key::aclFile.read(read),
            inner_user_file: key::innerUserFile.read(read),
            super_user_file: key::superUserFile.read(read),
            inner_user: read.optional(JAVA_INNER).map(Secret::new),
            super_user: read.optional(JAVA_SUPER).map(Secret::new),
        }
    }

    /// Returns whether `key` is an access control setting, under Gantry's or Java's name.
    pub fn is_key(key: &str) -> bool {
        ["authenticationEnabled", "authorizationEnabled", JAVA_SUPER, JAVA_INNER].contains(&key)
            || Settings::default().to_properties().iter().any(|(known, _)| *known == key)
    }

    /// Returns the settings that contain no secret.
    pub fn to_properties(&self) -> Vec<(&'static str, String)> {
        let path =
            |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string()).unwrap_or_default();
        let mut pairs = live_properties(self.mode, self.default).to_vec();
        pairs.extend([
            ("aclFile", path(&self.file)),
            ("innerUserFile", path(&self.inner_user_file)),
            ("superUserFile", path(&self.super_user_file)),
        ]);
        pairs
    }

    /// Returns the settings that contain a secret, for a server that rewrites its own configuration file.
    pub fn secret_properties(&self) -> Vec<(String, String)> {
        let given = [(JAVA_INNER, &self.inner_user), (JAVA_SUPER, &self.super_user)].into_iter();
        given.filter_map(|(key, value)| Some((key.to_owned(), value.as_ref()?.expose().to_owned()))).collect()
    }

    /// Updates `policy` from the files and returns their problems. An invalid file keeps its previous values; the other
    /// files still apply.
    pub(super) fn load(&self, policy: &mut Policy) -> Vec<String> {
        let loaded = [self.load_inner_users(policy), self.load_super_users(policy), self.load_mode(policy)];
        loaded.into_iter().filter_map(Result::err).collect()
    }

    fn load_inner_users(&self, policy: &mut Policy) -> Result<(), String> {
        let mut users = read_users("innerUserFile", self.inner_user_file.as_deref())?;
        users.extend(java_user(JAVA_INNER, self.inner_user.as_ref(), "accessKey", "secretKey")?);
        if users.is_empty() && !policy.inner_users.is_empty() {
            return Err(
                "innerUserFile is empty or missing; restore it, passwords are encrypted with its secret"
                    .to_owned(),
            );
        }
        policy.inner_users = users;
        Ok(())
    }

    fn load_super_users(&self, policy: &mut Policy) -> Result<(), String> {
        let mut users = read_users("superUserFile", self.super_user_file.as_deref())?;
        users.extend(java_user(JAVA_SUPER, self.super_user.as_ref(), "username", "password")?);
        policy.super_users = users;
        Ok(())
    }

    fn load_mode(&self, policy: &mut Policy) -> Result<(), String> {
        let (mut desired, mut quotas) = ((policy.mode, policy.default), policy.quotas);
        let mut applications = None;
        if let Some(path) = &self.file {
            let problem = |reason: &dyn std::fmt::Display| format!("aclFile={}: {reason}", path.display());
            let text = read_text(path, MAX_FILE_SIZE).map_err(|e| problem(&e))?;
            let pairs = config::parse(&text).map_err(|e| problem(&e))?;
            // A file is briefly empty while it is overwritten, and that must not disable access control.
            if !pairs.is_empty() {
                let mut read = Reader::new(&pairs);
                desired = read_live(&mut read, self.mode, self.default);
                quotas = read_quotas(&mut read);
                applications = Some(Applications::read(&mut read, path));
                read.finish().map_err(|e| problem(&e))?;
            }
        }
        if desired.0 != Mode::Off && policy.inner_users.is_empty() {
            let mode = key::aclMode.kind.0[desired.0 as usize];
            return Err(format!(
                "aclMode={mode} needs an inner user; put a line name:secret into innerUserFile"
            ));
        }
        ((policy.mode, policy.default), policy.quotas) = (desired, quotas);
        applications.map_or(Ok(()), |applications| applications.load(policy))
    }
}

/// The settings for applications in `aclFile`.
struct Applications {
    user_file: Option<PathBuf>,
    hint: Option<String>,
}

impl Applications {
    fn read(read: &mut Reader<'_>, acl_file: &Path) -> Applications {
        let user_file: Option<PathBuf> = applications::applicationUserFile.read(read);
        Applications {
            user_file: user_file.map(|file| acl_file.with_file_name("").join(file)),
            hint: applications::credentialsHint.read(read),
        }
    }

    fn load(self, policy: &mut Policy) -> Result<(), String> {
        policy.credentials_hint = self.hint;
        policy.application_users = read_users("applicationUserFile", self.user_file.as_deref())?;
        Ok(())
    }
}

pub(super) fn live_properties(mode: Mode, default: Decision) -> [(&'static str, String); 2] {
    [
        ("aclMode", key::aclMode.kind.0[mode as usize].to_owned()),
        ("aclDefaultPolicy", key::aclDefaultPolicy.kind.0[default as usize].to_owned()),
    ]
}

fn read_live(read: &mut Reader<'_>, mode: Mode, default: Decision) -> (Mode, Decision) {
    (
        key::aclMode.variants(&MODES).with_default(mode).read(read),
        key::aclDefaultPolicy.variants(&DECISIONS).with_default(default).read(read),
    )
}

fn read_quotas(read: &mut Reader<'_>) -> QuotaPolicy {
    let quota = |value: u64| (value > 0).then_some(value);
    let defaults = Quotas {
        connections: quota(quotas::quotaConnections.read(read)),
        receive_bytes_per_second: quota(quotas::quotaReceiveBytesPerSecond.read(read)),
        requests_per_second: quota(quotas::quotaRequestsPerSecond.read(read)),
        send_bytes_per_second: quota(quotas::quotaSendBytesPerSecond.read(read)),
    };
    QuotaPolicy { defaults, report_only: quotas::quotaMode.variants(&[false, true]).read(read) }
}

fn read_users(key: &str, path: Option<&Path>) -> Result<Vec<Credentials>, String> {
    let Some(path) = path else { return Ok(Vec::new()) };
    match read_text(path, MAX_FILE_SIZE)
        .and_then(|text| Credentials::parse_lines(&text).map_err(io::Error::other))
    {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        users => users.map_err(|e| format!("{key}={}: {e}", path.display())),
    }
}

fn java_user(
    key: &str,
    json: Option<&Secret>,
    name: &str,
    secret: &str,
) -> Result<Option<Credentials>, String> {
    let Some(json) = json else { return Ok(None) };
    let object = protocol::json::parse(json.expose().as_bytes()).unwrap_or_default();
    match [name, secret].map(|field| object[field].as_str().filter(|text| !text.is_empty())) {
        [Some(name), Some(secret)] => Ok(Some(Credentials::new(name, secret))),
        _ => Err(format!(r#"{key}: allowed is {{"{name}":"..","{secret}":".."}}"#)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_empty_or_invalid_file_never_disables_access_control() {
        let file = std::env::temp_dir().join(format!("gantry-acl-{}", std::process::id()));
        let inner_user = Some(Secret::new(r#"{"accessKey":"inner","secretKey":"hidden"}"#));
        let settings = Settings { file: Some(file.clone()), inner_user, ..Settings::default() };
        let mut policy = Policy::default();
        for (text, problems) in
            [(Some("aclMode=enforce"), 0), (Some(""), 0), (Some("aclMode=of"), 1), (None, 1)]
        {
            text.map_or_else(|| std::fs::remove_file(&file), |text| std::fs::write(&file, text)).unwrap();
            assert_eq!(
                (settings.load(&mut policy).len(), policy.mode),
                (problems, Mode::Enforce),
                "{text:?}"
            );
        }
        assert!(!format!("{settings:?} {policy:?} {:?}", settings.to_properties()).contains("hidden"));
    }

    #[test]
    fn access_control_needs_an_inner_user_and_errors_hide_secrets() {
        let settings = Settings { inner_user: Some(Secret::new("inner:hidden")), ..Settings::default() };
        let problems = settings.load(&mut Policy { mode: Mode::Report, ..Policy::default() }).join("; ");
        assert!(problems.contains("needs an inner user") && !problems.contains("hidden"), "{problems}");
    }
}
