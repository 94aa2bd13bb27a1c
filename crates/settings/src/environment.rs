//! Maps setting names to the names of environment variables.

/// Prefix of the environment variables that contain settings.
pub const ENV_PREFIX: &str = "GANTRY_";

/// The variable in which Apache RocketMQ's servers and tools look for the name servers.
pub const NAMESRV_ENV: &str = "NAMESRV_ADDR";

/// Returns whether a setting was given under the name of an environment variable.
pub(crate) fn is_variable(given: &str) -> bool {
    given.starts_with(ENV_PREFIX) || given == NAMESRV_ENV
}

/// Returns the environment variable of a key: `listenPort` is `GANTRY_LISTEN_PORT`.
pub fn env_name(key: &str) -> String {
    let mut name = ENV_PREFIX.to_owned();
    let mut after_lowercase = false;
    for c in key.chars() {
        if c.is_ascii_uppercase() && after_lowercase {
            name.push('_');
        }
        after_lowercase = c.is_ascii_lowercase();
        name.push(if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' });
    }
    name
}

/// Returns whether the name `given` refers to the setting `key`. Environment variables are matched ignoring case and
/// underscores, so `GANTRY_listenPort` works too.
pub fn matches_key(given: &str, key: &str) -> bool {
    given == key
        || (given, key) == (NAMESRV_ENV, "namesrvAddr")
        || given.strip_prefix(ENV_PREFIX).is_some_and(|name| normalized(name).eq(normalized(key)))
}

/// Returns the letters and digits of a name, in lower case.
pub(crate) fn normalized(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(u8::is_ascii_alphanumeric).map(|b| b.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_variables_match_ignoring_case_and_underscores() {
        assert_eq!(env_name("listenPort"), "GANTRY_LISTEN_PORT");
        assert_eq!(env_name("brokerIP1"), "GANTRY_BROKER_IP1");
        for given in ["listenPort", "GANTRY_LISTEN_PORT", "GANTRY_listenPort", "GANTRY_LISTENPORT"] {
            assert!(matches_key(given, "listenPort"), "{given}");
        }
        for given in ["listenport", "GANTRY_LISTEN", "LISTEN_PORT"] {
            assert!(!matches_key(given, "listenPort"), "{given}");
        }
    }
}
