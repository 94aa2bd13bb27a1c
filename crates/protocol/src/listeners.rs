//! The addresses of a broker's listeners: `internal=10.0.0.1:10911,external=mq.example.com:20911`. A broker sends them
//! with its registration, and a name server gives each client the addresses of the listener that the client connected
//! through.

use std::collections::BTreeMap;
use std::fmt;

/// The listener for brokers and in-cluster clients. A broker registers with its address.
pub const INTERNAL: &str = "internal";
/// Maximum number of listeners per broker.
pub const MAX_LISTENERS: usize = 8;
/// Maximum length of a listener name in bytes.
const MAX_NAME: usize = 12;
/// Maximum length of an address in bytes: the longest host name, a colon and a port.
const MAX_ADDRESS: usize = 253 + 6;

/// Listener -> `host:port`. Its text, as `Display` writes it, has no more than [`MAX_LISTENERS`] entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListenerAddresses(BTreeMap<String, String>);

/// Error while parsing listener addresses.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseListenersError {
    /// Not `name=host:port`.
    #[error("`{0}` is not name=host:port")]
    Entry(String),
    /// Invalid listener name.
    #[error(
        "`{0}` is not a valid listener name: use up to {MAX_NAME} lowercase letters and digits, a letter first"
    )]
    Name(String),
    /// Invalid address.
    #[error("`{address}` of listener {listener} is not host:port")]
    Address {
        /// The listener's name.
        listener: String,
        /// The invalid address.
        address: String,
    },
    /// Two addresses of one listener.
    #[error("listener {0} is listed twice")]
    Duplicate(String),
    /// More than [`MAX_LISTENERS`] entries.
    #[error("more than {MAX_LISTENERS} listeners")]
    TooMany,
}

impl ListenerAddresses {
    /// Parses a comma-separated list of `name=host:port`, which may be empty.
    ///
    /// # Errors
    /// [`ParseListenersError`], for the first entry that cannot be used.
    pub fn parse(text: &str) -> Result<Self, ParseListenersError> {
        let mut found = BTreeMap::new();
        for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let (name, address) =
                entry.split_once('=').ok_or_else(|| ParseListenersError::Entry(truncated(entry)))?;
            if !is_listener_name(name) {
                return Err(ParseListenersError::Name(truncated(name)));
            }
            if !is_address(address) {
                return Err(ParseListenersError::Address {
                    listener: name.to_owned(),
                    address: truncated(address),
                });
            }
            if found.len() == MAX_LISTENERS {
                return Err(ParseListenersError::TooMany);
            }
            if found.insert(name.to_owned(), address.to_owned()).is_some() {
                return Err(ParseListenersError::Duplicate(name.to_owned()));
            }
        }
        Ok(Self(found))
    }

    /// Returns the address of a listener.
    #[must_use]
    pub fn get(&self, listener: &str) -> Option<&str> {
        self.0.get(listener).map(String::as_str)
    }

    /// Removes one listener.
    #[must_use]
    pub fn without(mut self, listener: &str) -> Self {
        self.0.remove(listener);
        self
    }

    /// Returns whether there are no listeners.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for ListenerAddresses {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (name, address)) in self.0.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            write!(out, "{comma}{name}={address}")?;
        }
        Ok(())
    }
}

/// Returns whether `name` is a valid listener name: a lowercase letter followed by lowercase letters and digits, at
/// most 12 in total.
#[must_use]
pub fn is_listener_name(name: &str) -> bool {
    let lower = |byte: u8| byte.is_ascii_lowercase();
    name.len() <= MAX_NAME
        && name.bytes().next().is_some_and(lower)
        && name.bytes().all(|byte| lower(byte) || byte.is_ascii_digit())
}

/// A host name, an IPv4 address or an IPv6 address in brackets, with a port.
fn is_address(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':').filter(|_| address.len() <= MAX_ADDRESS) else {
        return false;
    };
    let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host_is_good = match in_brackets {
        Some(ip) => ip.parse::<std::net::Ipv6Addr>().is_ok(),
        None => {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
            !host.is_empty() && host.bytes().all(allowed)
        }
    };
    // No sign, no spaces: other implementations read it too.
    host_is_good && port.bytes().all(|byte| byte.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|p| p > 0)
}

/// Truncates untrusted text for error messages and logs.
fn truncated(text: &str) -> String {
    text.chars().take(64).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_round_trip() {
        let text = "external=mq.example.com:20911,internal=10.0.0.1:10911,six=[fd00::1]:10911";
        let listeners = ListenerAddresses::parse(text).unwrap();
        assert_eq!(listeners.to_string(), text);
        assert_eq!(listeners.get("external"), Some("mq.example.com:20911"));
        assert_eq!(listeners.get("other"), None);
        assert_eq!(listeners.without("internal").to_string(), text.replace("internal=10.0.0.1:10911,", ""));
        assert!(ListenerAddresses::parse("").unwrap().is_empty());
    }

    #[test]
    fn invalid_entries_are_rejected_with_a_reason() {
        let many: Vec<_> = (0..9).map(|n| format!("l{n}=h:1")).collect();
        let long = format!("a={}:1", "h".repeat(300));
        for (text, expected) in [
            ("external", "`external` is not name=host:port"),
            ("Out=h:1", "`Out` is not a valid listener name"),
            ("1out=h:1", "`1out` is not a valid listener name"),
            ("abcdefghijklm=h:1", "`abcdefghijklm` is not a valid listener name"),
            ("=h:1", "`` is not a valid listener name"),
            ("a=h", "`h` of listener a is not host:port"),
            ("a=:1", "`:1` of listener a is not host:port"),
            ("a=h:0", "`h:0` of listener a is not host:port"),
            ("a=h:+1", "`h:+1` of listener a is not host:port"),
            ("a=h:70000", "`h:70000` of listener a is not host:port"),
            ("a=fd00::1:1", "`fd00::1:1` of listener a is not host:port"),
            ("a={podIP}:1", "`{podIP}:1` of listener a is not host:port"),
            ("a=h;i:1", "`h;i:1` of listener a is not host:port"),
            (&long, "of listener a is not host:port"),
            ("a=h:1,a=h:2", "listener a is listed twice"),
            (&many.join(","), "more than 8 listeners"),
        ] {
            let error = ListenerAddresses::parse(text).unwrap_err().to_string();
            assert!(error.contains(expected) && error.len() < 200, "{text}: {error}");
        }
    }
}
