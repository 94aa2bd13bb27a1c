//! The users that the operator generates, and the format of the Secrets that clients mount.
//!
//! Servers read these users from the access Secret instead of storing them. So they work on every server from its start,
//! also in a new broker group, on a standby and after a restore.

use std::collections::BTreeMap;

use super::{APPLICATION_USERS, SUPER_USERS};
use crate::properties;

/// Keys of a user's Secret.
pub const USERNAME: &str = "username";
pub const PASSWORD: &str = "password";
/// A password that is accepted too, while clients change to the current one.
pub const PREVIOUS_PASSWORD: &str = "previousPassword";
/// The name servers and the credentials, as a Java properties file and as a profile of `gantry`.
pub const CLIENT_PROPERTIES: &str = "client.properties";

/// A user that the operator generates. Its name has a prefix because it hides a stored user of the same name, such as an
/// `admin` that a migration has copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GeneratedUser {
    pub name: &'static str,
    /// Follows the cluster's name in the name of its Secret.
    suffix: &'static str,
    /// The key of the access Secret from which servers read it.
    pub key: &'static str,
}

/// The super user of a cluster whose manifest names none.
pub const ADMINISTRATOR: GeneratedUser =
    GeneratedUser { name: "gantry-admin", suffix: "admin", key: SUPER_USERS };
/// The user that may send to and consume from every topic.
pub const APPLICATION: GeneratedUser =
    GeneratedUser { name: "gantry-app", suffix: "app", key: APPLICATION_USERS };

impl GeneratedUser {
    /// Returns the name of the user's Secret.
    pub fn secret(&self, cluster: &str) -> String {
        format!("{cluster}-{}", self.suffix)
    }

    /// Returns the user's lines in a file of users.
    ///
    /// # Errors
    /// A password cannot be written as such a line.
    pub fn lines(&self, password: &str, previous: Option<&str>) -> Result<String, &'static str> {
        let line = |password: &str| {
            let is_line = !password.is_empty() && !password.contains(char::is_control);
            is_line.then(|| format!("{}:{password}\n", self.name)).ok_or("password must be one line of text")
        };

        let previous = previous.map(str::trim).filter(|previous| !previous.is_empty());
        std::iter::once(password.trim()).chain(previous).map(line).collect()
    }

    /// Returns the user's current password in a file of users.
    pub fn password_in<'a>(&self, lines: &'a str) -> Option<&'a str> {
        lines.lines().find_map(|line| line.strip_prefix(self.name)?.strip_prefix(':'))
    }
}

/// Returns all that a client needs: the entries of the client ConfigMap, and a user's credentials.
pub fn credentials(
    client_config: &BTreeMap<String, String>,
    user: &str,
    password: &str,
) -> BTreeMap<String, String> {
    let settings = [
        ("namesrvAddr", client_config.get("namesrvAddr").map(String::as_str)),
        ("accessKey", Some(user)),
        ("secretKey", Some(password)),
    ];
    let escaped = |(key, value): (&str, Option<&str>)| Some((key.to_owned(), value?.replace('\\', "\\\\")));
    let settings = settings.into_iter().filter_map(escaped).collect();

    let mut data = client_config.clone();
    data.insert(USERNAME.to_owned(), user.to_owned());
    data.insert(PASSWORD.to_owned(), password.to_owned());
    data.insert(CLIENT_PROPERTIES.to_owned(), properties::text(&settings));
    data
}
