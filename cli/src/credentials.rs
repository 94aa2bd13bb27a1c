//! Credentials and TLS settings of a command. Flags take precedence over the environment, and that over a profile.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use client::tls::Connector;
use client::{ClientOptions, Credentials, Signer};
use manifest::encoding::Decoded;

use crate::{manifest_file, place};

/// How long a request is repeated while a quota rejects it, so that commands slow down instead of stopping halfway.
const MAX_QUOTA_WAIT: Duration = Duration::from_secs(60);

/// The heading of these options in the help.
pub const HEADING: &str = "Authentication and TLS";
/// No flag takes the secret itself, because command lines are visible to all users of a machine.
const SECRET: &str = "GANTRY_SECRET";

#[derive(Args, Default)]
#[group(skip)]
pub struct Arguments {
    /// Signs requests as this user (the access key) [env: GANTRY_USER]
    #[arg(long, value_name = "NAME", global = true, help_heading = HEADING)]
    user: Option<String>,
    /// The file with the user's password [env: GANTRY_SECRET_FILE, or GANTRY_SECRET for the password itself]
    #[arg(long, value_name = "FILE", global = true, help_heading = HEADING)]
    secret_file: Option<PathBuf>,
    /// Connects with TLS and trusts the CA certificates in this PEM file [env: GANTRY_CA]
    #[arg(long, value_name = "FILE", global = true, help_heading = HEADING)]
    ca: Option<PathBuf>,
    /// A client certificate, PEM [env: GANTRY_CERT]
    #[arg(long, value_name = "FILE", global = true, help_heading = HEADING)]
    cert: Option<PathBuf>,
    /// The private key of the client certificate, PEM [env: GANTRY_CERT_KEY]
    #[arg(long, value_name = "FILE", global = true, help_heading = HEADING)]
    cert_key: Option<PathBuf>,
    /// A name that servers' certificates must have; without it only the CA is checked [env: GANTRY_TLS_SERVER_NAME]
    #[arg(long, value_name = "NAME", global = true, help_heading = HEADING)]
    tls_server_name: Option<String>,
    /// A file of key=value lines: nameServer, user, secret, secretFile, ca, cert, certKey, tlsServerName. The generated
    /// client.properties of a RocketMQUser also works [env: GANTRY_PROFILE] [default: ~/.config/gantry/profile]
    #[arg(long, value_name = "FILE", global = true, help_heading = HEADING)]
    profile: Option<PathBuf>,
}

/// Credentials and TLS settings from one source, or merged from all.
#[derive(Default, Clone)]
pub struct Login {
    /// Only a profile sets it.
    pub name_server: Option<String>,
    pub user: Option<String>,
    pub secret: Option<String>,
    pub secret_file: Option<PathBuf>,
    pub ca: Option<PathBuf>,
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub server_name: Option<String>,
}

impl Arguments {
    /// Returns every flag with the value it was given.
    pub fn flags(&self) -> [(&'static str, Option<String>); 7] {
        let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        [
            ("--user", self.user.clone()),
            ("--secret-file", text(&self.secret_file)),
            ("--ca", text(&self.ca)),
            ("--cert", text(&self.cert)),
            ("--cert-key", text(&self.cert_key)),
            ("--tls-server-name", self.tls_server_name.clone()),
            ("--profile", text(&self.profile)),
        ]
    }

    /// Returns the connection options, merged from flags, environment and profile.
    ///
    /// # Errors
    /// A file cannot be used, or one of two settings that belong together is missing.
    pub fn options(&self) -> anyhow::Result<ClientOptions> {
        self.login(variable)?.options()
    }

    /// Returns whether `--profile` is given.
    pub fn names_profile(&self) -> bool {
        self.profile.is_some()
    }

    /// Returns the name server of the profile, if there is one.
    pub fn name_server(&self) -> anyhow::Result<Option<String>> {
        Ok(self.login(variable)?.name_server)
    }

    fn login(&self, variable: impl Fn(&str) -> Option<String>) -> anyhow::Result<Login> {
        let path = |name: &str| variable(name).map(PathBuf::from);
        let flags = Login {
            name_server: None,
            user: self.user.clone(),
            secret: None,
            secret_file: self.secret_file.clone(),
            ca: self.ca.clone(),
            cert: self.cert.clone(),
            key: self.cert_key.clone(),
            server_name: self.tls_server_name.clone(),
        };
        let environment = Login {
            name_server: None,
            user: variable("GANTRY_USER"),
            secret: variable(SECRET),
            secret_file: path("GANTRY_SECRET_FILE"),
            ca: path("GANTRY_CA"),
            cert: path("GANTRY_CERT"),
            key: path("GANTRY_CERT_KEY"),
            server_name: variable("GANTRY_TLS_SERVER_NAME"),
        };
        let dir = path("XDG_CONFIG_HOME").or_else(|| Some(path("HOME")?.join(".config")));
        let default_profile = dir.map(|dir| dir.join("gantry/profile")).filter(|file| file.exists());
        let profile = self.profile.clone().or_else(|| path("GANTRY_PROFILE")).or(default_profile);
        let profile = profile.map(|file| Login::from_file(&file)).transpose()?.unwrap_or_default();
        Ok(flags.with_fallback(environment).with_fallback(profile))
    }
}

impl Login {
    /// Reads a profile. Paths in it are relative to its directory.
    ///
    /// # Errors
    /// The file cannot be read, or a line is not a valid setting.
    pub fn from_file(file: &Path) -> anyhow::Result<Login> {
        let mut login = Login::default();
        let text = manifest_file::text(file).with_context(|| format!("read profile {}", file.display()))?;
        let lines = text.lines().map(str::trim_start).zip(1..);
        for (line, number) in lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')) {
            let (key, value) = line.split_once('=').unwrap_or_default();
            let text = Some(value.trim().to_owned()).filter(|value| !value.is_empty());
            let path = text.as_ref().map(|path| match path.strip_prefix("~/").zip(std::env::home_dir()) {
                Some((below, home)) => home.join(below),
                None => file.with_file_name(path),
            });
            anyhow::ensure!(
                ["secret", "secretKey"].contains(&key.trim()) || !value.trim().starts_with(['"', '\'']),
                "profile {}, line {number}: write values without quotes",
                file.display()
            );
            match key.trim() {
                "nameServer" | "namesrvAddr" => {
                    let addresses = text.as_deref().map(place::addresses).transpose();
                    login.name_server = addresses
                        .map_err(|why| anyhow!("profile {}, line {number}: {why}", file.display()))?;
                }
                "user" | "accessKey" => login.user = text,
                // This key comes from a Java properties file, which escapes backslashes and keeps trailing spaces.
                "secretKey" => login.secret = text.map(|_| value.trim_start().replace("\\\\", "\\")),
                "secret" => login.secret = text,
                "secretFile" => login.secret_file = path,
                "ca" => login.ca = path,
                "cert" => login.cert = path,
                "certKey" => login.key = path,
                "tlsServerName" => login.server_name = text,
                // The line may be a password, so the error does not quote it.
                _ => bail!(
                    "profile {}, line {number}: expected key=value with nameServer, user, secret, secretFile, ca, cert, certKey or tlsServerName",
                    file.display()
                ),
            }
        }
        Ok(login)
    }

    /// Builds the connection options.
    ///
    /// # Errors
    /// A file cannot be used, or one of two settings that belong together is missing.
    pub fn options(&self) -> anyhow::Result<ClientOptions> {
        Ok(ClientOptions {
            signer: Signer::new(self.credentials()?),
            tls: self.connector()?,
            quota_wait: MAX_QUOTA_WAIT,
            ..ClientOptions::default()
        })
    }

    /// Fills unset values from `fallback`, except for another user's password.
    fn with_fallback(mut self, fallback: Login) -> Login {
        let is_another = self.user.is_some() && fallback.user.is_some() && self.user != fallback.user;
        if self.secret.is_none() && self.secret_file.is_none() && !is_another {
            (self.secret, self.secret_file) = (fallback.secret, fallback.secret_file);
        }
        Login {
            name_server: self.name_server.or(fallback.name_server),
            user: self.user.or(fallback.user),
            ca: self.ca.or(fallback.ca),
            cert: self.cert.or(fallback.cert),
            key: self.key.or(fallback.key),
            server_name: self.server_name.or(fallback.server_name),
            ..self
        }
    }

    fn credentials(&self) -> anyhow::Result<Option<Credentials>> {
        let secret =
            self.secret_file.as_deref().map(read_password).transpose()?.or_else(|| self.secret.clone());
        match (&self.user, secret) {
            (Some(user), Some(secret)) => Ok(Some(Credentials::new(user, secret))),
            (Some(user), None) => bail!("user {user} has no password; give --secret-file, or set {SECRET}"),
            (None, Some(_)) => bail!("a password is given without a user; add --user"),
            (None, None) => Ok(None),
        }
    }

    fn connector(&self) -> anyhow::Result<Connector> {
        // The text between the PEM blocks may be in any encoding.
        let read = |file: &Path| {
            let bytes = std::fs::read(file).with_context(|| format!("read {}", file.display()));
            bytes.map(|bytes| Decoded::new(&bytes).text)
        };
        let identity = match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Some((read(cert)?, read(key)?)),
            (None, None) => None,
            _ => bail!("a client certificate needs both --cert and --cert-key"),
        };
        let Some(ca) = &self.ca else {
            anyhow::ensure!(
                identity.is_none() && self.server_name.is_none(),
                "TLS needs the servers' CA certificate; add --ca"
            );
            return Ok(Connector::default());
        };
        let identity = identity.as_ref().map(|(cert, key)| (cert.as_bytes(), key.as_bytes()));
        Connector::client(read(ca)?.as_bytes(), identity, self.server_name.as_deref())
            .with_context(|| format!("set up TLS with the CA in {}", ca.display()))
    }
}

/// Adds the user and the TLS settings that a cluster supplies, unless the command has its own.
pub fn fill(options: &mut ClientOptions, user: Option<Credentials>, tls: Connector) {
    if options.signer.get().is_none() {
        options.signer = Signer::new(user);
    }
    if options.tls == Connector::default() {
        options.tls = tls;
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads a file that holds one password. Blank lines are ignored; spaces in the password's line are part of it.
///
/// # Errors
/// It cannot be read, is empty, or has several lines.
pub fn read_password(file: &Path) -> anyhow::Result<String> {
    let text =
        manifest_file::text(file).with_context(|| format!("read the password in {}", file.display()))?;
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    match (lines.next(), lines.next()) {
        (Some(password), None) => Ok(password.trim_end_matches('\r').to_owned()),
        _ => bail!("{} must hold the password as its only line", file.display()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_override_environment_and_profile_without_mixing_users() {
        let dir = tempfile::tempdir().unwrap();
        let profile = dir.path().join("profile");
        std::fs::write(&profile, "\u{feff}# ops\r\nuser = ops\r\nsecretFile=password\r\n").unwrap();
        std::fs::write(dir.path().join("password"), "filed=1\r\n").unwrap();
        let environment = [("GANTRY_USER", "env"), (SECRET, "set")];
        let cases = [
            (None, &environment[..0], Some(("ops", "filed=1"))),
            (Some("ops"), &environment[..], Some(("ops", "filed=1"))),
            (None, &environment[..], Some(("env", "set"))),
            (Some("flag"), &environment[1..], Some(("flag", "set"))),
            (Some("flag"), &environment[..], None),
        ];
        for (user, variables, expected) in cases {
            let arguments = Arguments {
                user: user.map(str::to_owned),
                profile: Some(profile.clone()),
                ..Arguments::default()
            };
            let variable = |name: &str| {
                variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_string())
            };
            let found = arguments.login(variable).unwrap().credentials().ok();
            assert_eq!(
                found,
                expected.map(|(user, secret)| Some(Credentials::new(user, secret))),
                "{user:?} {variables:?}"
            );
        }
    }

    #[test]
    fn password_file_may_have_blank_lines_but_no_second_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let cases = [
            ("secret", Some("secret")),
            ("secret\n   \n", Some("secret")),
            ("\r\n se cret \r\n\t\u{3000}\r\n", Some(" se cret ")),
            ("one\ntwo\n", None),
            (" \n", None),
        ];
        for (text, expected) in cases {
            std::fs::write(&file, text).unwrap();
            assert_eq!(read_password(file.path()).ok().as_deref(), expected, "{text:?}");
        }
    }

    #[test]
    fn generated_client_properties_are_a_profile() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "accessKey=app\r\nnamesrvAddr=a:1;b:2\r\nsecretKey='p\\\\w= \r\n").unwrap();
        let login = Login::from_file(file.path()).unwrap();
        assert_eq!(login.name_server.as_deref(), Some("a:1;b:2"));
        assert_eq!(login.credentials().unwrap(), Some(Credentials::new("app", "'p\\w= ")));
        std::fs::write(&file, "nameServer=mq").unwrap();
        let error = Login::from_file(file.path()).err().unwrap().to_string();
        assert!(
            error.ends_with("line 1: no port in mq; a name server is HOST:PORT, such as mq:9876"),
            "{error}"
        );
    }

    #[test]
    fn incomplete_tls_settings_are_rejected() {
        let named = Login { server_name: Some("mq".into()), ..Login::default() };
        assert_eq!(
            named.connector().unwrap_err().to_string(),
            "TLS needs the servers' CA certificate; add --ca"
        );
        assert!(Login { cert: Some("tls.crt".into()), ..Login::default() }.connector().is_err());
    }

    #[test]
    fn profile_expands_home_and_rejects_quotes() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            Login::from_file(file.path()).map(|login| login.ca)
        };
        assert_eq!(read("ca=~/ca.crt").unwrap(), std::env::home_dir().map(|home| home.join("ca.crt")));
        assert!(
            read("user = \"ops\"").unwrap_err().to_string().ends_with("line 1: write values without quotes")
        );
    }
}
