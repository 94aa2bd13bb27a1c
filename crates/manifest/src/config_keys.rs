//! Validates the `config` maps of brokers, name servers, proxies and gateways against the tables in `settings`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::LazyLock;

use serde_json::Value;
use settings::broker::{
    haHousekeepingInterval, haSendHeartbeatInterval, mappedFileSizeCommitLog, maxMessageSize,
};
use settings::parse_bytes;

use crate::null_keys::UNKNOWN;
use crate::problem::{Problem, Problems, Reason, child};
use crate::suggest::nearest;
use crate::units::ByteSize;
use crate::validate::kubernetes::is_cidr;
use crate::versions::is_before_1;

pub use settings::broker::KEYS as BROKER_KEYS;
pub use settings::gateway::KEYS as GATEWAY_KEYS;
pub use settings::namesrv::KEYS as NAME_SERVER_KEYS;
pub use settings::proxy::KEYS as PROXY_KEYS;
pub use settings::{ConfigKey, KeyClass, ValueForm};

use KeyClass::{Field, Forbidden, Immutable, Live, Restart, Unsupported};
use ValueForm::{Bytes, Delays, Flag, HoursOfDay, Networks, Number, Text, Word};

/// Broker keys that define a member's identity or role and are set through manifest fields.
const IDENTITY_KEYS: [&str; 10] = [
    "allAckInSyncStateSet",
    "brokerClusterName",
    "brokerIP1",
    "brokerName",
    "brokerRole",
    "enableControllerMode",
    "flushDiskType",
    "inSyncReplicas",
    "listenPort",
    "minInSyncReplicas",
];

/// Returns the broker keys that the API server rejects through a CEL rule.
pub(crate) fn identity_keys() -> impl Iterator<Item = &'static str> {
    let is_rejected = |key: &&ConfigKey| key.class == Forbidden || IDENTITY_KEYS.contains(&key.name);
    BROKER_KEYS.iter().filter(is_rejected).map(|key| key.name)
}

/// Without `mappedFileSizeCommitLog`, a broker chooses this size on a small volume, and a larger one only where it fits.
const SMALLEST_CHOSEN_SEGMENT: u64 = 16 << 20;
/// A broker before 1.0 has this size on any volume.
const SEGMENT_BEFORE_1: u64 = 1 << 30;

/// Constraints between two broker keys, each given with its default: `key` must be at least `other` plus `margin`, or the
/// broker does not start.
const CONSTRAINTS: [KeyConstraint; 2] = [
    KeyConstraint {
        key: (mappedFileSizeCommitLog.name, SMALLEST_CHOSEN_SEGMENT),
        other: (maxMessageSize.name, maxMessageSize.default),
        margin: (64 << 10) + 8,
        why: "plus 64KiB and 8 bytes: each message with its properties must fit into a file",
    },
    KeyConstraint {
        key: (haHousekeepingInterval.name, haHousekeepingInterval.default),
        other: (haSendHeartbeatInterval.name, haSendHeartbeatInterval.default),
        margin: 1,
        why: "plus 1: slaves would time out between two heartbeats",
    },
];

/// Returns the smallest commit log segment size that a broker of this version can have with a `config` map.
pub(crate) fn segment_size(config: &BTreeMap<String, String>, version: &str) -> ByteSize {
    let configured = config.get(mappedFileSizeCommitLog.name).and_then(|text| parse_bytes(text));
    let default = if is_before_1(version) { SEGMENT_BEFORE_1 } else { SMALLEST_CHOSEN_SEGMENT };
    ByteSize(configured.unwrap_or(default))
}

struct KeyConstraint {
    key: (&'static str, u64),
    other: (&'static str, u64),
    margin: u64,
    why: &'static str,
}

/// Finds values in the brokers' `config` map that are valid individually but conflict with each other.
pub(crate) fn check_constraints(path: &str, config: &BTreeMap<String, String>) -> Problems {
    let value = |(name, default_value): (&str, u64)| {
        config.get(name).map_or(Some(default_value), |text| parse_bytes(text))
    };
    let check = |pair: &KeyConstraint| {
        let (size, other) = value(pair.key).zip(value(pair.other))?;
        let KeyConstraint { key: (name, _), other: (other_name, default_value), margin, why } = *pair;
        if size >= other.saturating_add(margin) {
            return None;
        }
        // Report the problem on a key that the user has set.
        let reported = if config.contains_key(name) { name } else { other_name };
        let other_value =
            config.get(other_name).map_or_else(|| format!("{default_value} by default"), Clone::clone);
        let text = format!("{name} must be at least {other_name}, which is {other_value}, {why}");
        Some(Problem::with_value(&child(path, reported), config.get(reported)?, text))
    };
    Problems(CONSTRAINTS.iter().filter_map(check).collect())
}

/// The keys of each `config` map, by the spec field that contains the map.
pub(crate) static BY_ROLE: [(&str, &LazyLock<Vec<ConfigKey>>); 4] = [
    ("nameServers", &NAME_SERVER_KEYS),
    ("brokers", &BROKER_KEYS),
    ("proxy", &PROXY_KEYS),
    ("gateway", &GATEWAY_KEYS),
];

/// Returns the keys of the map at `path`, if it is a `config` map.
pub(crate) fn keys_at(path: &str) -> Option<&'static [ConfigKey]> {
    let role = path.strip_prefix("spec.")?.strip_suffix(".config")?;
    BY_ROLE.iter().find(|(known, _)| *known == role).map(|(_, keys)| keys.as_slice())
}

/// Rejects an unknown key without a value, if the map at `path` is a `config` map.
pub(crate) fn check_null(path: &str, name: &str) -> Option<Problem> {
    let keys = keys_at(path)?;
    keys.iter().all(|key| key.name != name).then(|| {
        let guess = nearest(name, keys.iter().map(|key| key.name));
        let remedy = guess.map_or("; remove it".to_owned(), |guess| format!(", did you mean {guess}?"));
        Problem::with_value(&child(path, name), &Value::Null, format!("{UNKNOWN}{remedy}"))
            .with_reason(Reason::UnknownConfigKey)
    })
}

/// Validates the keys and values of a `config` map.
pub(crate) fn check_config(path: &str, config: &BTreeMap<String, String>, keys: &[ConfigKey]) -> Problems {
    let mut problems = Problems::default();
    for (name, value) in config {
        if let Err((reason, text)) = check_entry(name, value, keys) {
            problems.0.push(Problem::with_value(&child(path, name), value, text).with_reason(reason));
        }
    }
    problems
}

fn check_entry(name: &str, value: &str, keys: &[ConfigKey]) -> Result<(), (Reason, String)> {
    let Some(known) = keys.iter().find(|key| key.name == name) else {
        return Err((Reason::UnknownConfigKey, unknown_key(name, keys)));
    };
    let forbidden = |text: String| Err((Reason::ForbiddenConfigKey, text));
    // A line break would inject another setting into the properties file, possibly a forbidden one.
    if value.contains(|letter: char| letter.is_control() || letter == '\\') {
        return Err((Reason::InvalidSpec, "must be one line without backslashes".to_owned()));
    }
    match known.class {
        Live(form) | Restart(form) | Immutable(form) => {
            check_form(form, value).map_err(|text| (Reason::InvalidSpec, text))
        }
        Forbidden => forbidden(
            "cannot be set: it is derived from the server's identity and placement; remove it".to_owned(),
        ),
        Field(field) => forbidden(format!("cannot be set here; set {field} instead")),
        Unsupported(why) => forbidden(format!("not supported yet: {why}; remove it")),
    }
}

fn unknown_key(name: &str, keys: &[ConfigKey]) -> String {
    if let Some(guess) = nearest(name, keys.iter().map(|key| key.name)) {
        return format!("unknown key, did you mean {guess}?");
    }
    let allowed: Vec<&str> =
        keys.iter().filter(|key| key.class.form().is_some()).map(|key| key.name).collect();
    format!("unknown key; allowed are {}", allowed.join(", "))
}

fn check_form(form: ValueForm, value: &str) -> Result<(), String> {
    match form {
        Flag if value == "true" || value == "false" => Ok(()),
        Flag => Err("must be \"true\" or \"false\"".to_owned()),
        Number(from, to) if value.parse().is_ok_and(|number: i64| (from..=to).contains(&number)) => Ok(()),
        Number(from, to) => Err(format!("must be a whole number between {from} and {to}")),
        Bytes(from, to) if parse_bytes(value).is_some_and(|bytes| (from..=to).contains(&bytes)) => Ok(()),
        Bytes(from, to) => Err(format!(
            "must be an amount of bytes between {} and {}, written as 1048576, 1024KiB or 1MiB",
            format_bytes(from),
            format_bytes(to)
        )),
        Text if !value.is_empty() => Ok(()),
        Text => Err("must not be empty; remove it to get the default".to_owned()),
        Word(words) if words.contains(&value) => Ok(()),
        Word(words) => Err(format!("must be {}", words.join(" or "))),
        HoursOfDay if value.split(';').all(is_hour) => Ok(()),
        HoursOfDay => Err("must be hours of the day from 00 to 23, such as 04 or 04;16".to_owned()),
        Networks if value == "none" || value.split(',').all(|part| is_network(part.trim())) => Ok(()),
        Networks => Err("must be none, or networks such as 10.0.0.0/8 or fd00::/8, joined by ,".to_owned()),
        Delays if is_delay_list(value) => Ok(()),
        Delays => Err("must be 1 to 64 delays separated by spaces, such as 1s 10m 2h 1d".to_owned()),
    }
}

/// Formats a byte size as the servers write it: `64KiB`, where a quantity would be `64Ki`.
fn format_bytes(bytes: u64) -> String {
    let text = ByteSize(bytes).to_string();
    if text.ends_with('i') { text + "B" } else { text }
}

/// Converts a value to the servers' format: `4Mi` becomes `4MiB`, and an hour `8` (which YAML parses from `08`) becomes
/// `08`.
pub(crate) fn to_server_format(form: ValueForm, text: &str) -> String {
    match form {
        Bytes(..) if text.ends_with('i') => format!("{text}B"),
        HoursOfDay => text.split(';').map(two_digits).collect::<Vec<_>>().join(";"),
        _ => text.to_owned(),
    }
}

fn two_digits(hour: &str) -> String {
    if hour.len() == 1 { format!("0{hour}") } else { hour.to_owned() }
}

/// Returns whether `text` is an IP address or a CIDR range.
pub(crate) fn is_network(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || is_cidr(text)
}

fn is_delay_list(text: &str) -> bool {
    (1..=64).contains(&text.split_whitespace().count()) && text.split_whitespace().all(is_delay)
}

fn is_delay(text: &str) -> bool {
    let count = text.strip_suffix(['s', 'm', 'h', 'd']).and_then(|count| count.parse::<u32>().ok());
    count.is_some_and(|count| count <= 1_000_000)
}

fn is_hour(text: &str) -> bool {
    text.len() == 2 && text.parse().is_ok_and(|hour: u8| hour < 24)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_checked_before_a_member_starts_with_them() {
        let cases = [
            (Flag, "true", Ok(())),
            (Flag, "yes", Err("must be \"true\" or \"false\"")),
            (Number(1, 9), "9", Ok(())),
            (Number(1, 9), "10", Err("must be a whole number between 1 and 9")),
            (Bytes(1 << 10, 1 << 30), "64KiB", Ok(())),
            (Bytes(1 << 10, 1 << 30), "1024", Ok(())),
            (
                Bytes(1 << 10, 1 << 30),
                "2GiB",
                Err("must be an amount of bytes between 1KiB and 1GiB, written as 1048576, 1024KiB or 1MiB"),
            ),
            (Text, "", Err("must not be empty; remove it to get the default")),
            (HoursOfDay, "04;16", Ok(())),
            (Delays, "0s 90m 2h 1d", Ok(())),
            (Delays, "1s,5s", Err("must be 1 to 64 delays separated by spaces, such as 1s 10m 2h 1d")),
            (Networks, "none", Ok(())),
            (Networks, "10.0.0.0/8, fd00::/8,192.0.2.7", Ok(())),
            (
                Networks,
                "10.0.0.0/33",
                Err("must be none, or networks such as 10.0.0.0/8 or fd00::/8, joined by ,"),
            ),
            (HoursOfDay, "4", Err("must be hours of the day from 00 to 23, such as 04 or 04;16")),
        ];
        for (form, value, expected) in cases {
            assert_eq!(check_form(form, value), expected.map_err(str::to_owned), "{form:?} {value}");
        }
    }

    #[test]
    fn value_cannot_inject_another_setting() {
        for (name, value) in
            [("regionId", "x\nbrokerId=1"), ("regionId", "x\\"), ("maxMessageSize", "\n4MiB")]
        {
            let config = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let found = check_config("c", &config, &BROKER_KEYS).to_string();
            assert!(found.contains(": must be one line without backslashes"), "{value:?}: {found}");
        }
    }

    #[test]
    fn individually_valid_values_can_conflict() {
        let cases: [(&[(&str, &str)], &str); 6] = [
            (&[], ""),
            (&[("mappedFileSizeCommitLog", "8MiB")], ""),
            (&[("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "32KiB")], ""),
            (
                &[("mappedFileSizeCommitLog", "4MiB")],
                "c.mappedFileSizeCommitLog: \"4MiB\": mappedFileSizeCommitLog must be at least maxMessageSize, which is \
                 4194304 by default, plus 64KiB and 8 bytes: each message with its properties must fit into a file",
            ),
            (
                &[("haSendHeartbeatInterval", "20000")],
                "c.haSendHeartbeatInterval: \"20000\": haHousekeepingInterval must be at least haSendHeartbeatInterval, \
                 which is 20000, plus 1: slaves would time out between two heartbeats",
            ),
            (&[("haSendHeartbeatInterval", "19999"), ("mappedFileSizeCommitLog", "no")], ""),
        ];
        for (config, expected) in cases {
            let config =
                config.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            assert_eq!(check_constraints("c", &config).to_string(), expected);
        }
    }

    #[test]
    fn keys_are_unique_and_sorted() {
        for (_, keys) in BY_ROLE {
            assert!(keys.windows(2).all(|pair| pair[0].name < pair[1].name));
        }
    }

    #[test]
    fn identity_keys_are_forbidden() {
        let known: Vec<&str> = identity_keys().collect();
        let identity = "brokerId brokerName brokerClusterName brokerIP1 brokerIP2 brokerRole flushDiskType listenPort \
                   haListenPort storePathRootDir storePathCommitLog namesrvAddr controllerAddr enableControllerMode \
                   inSyncReplicas minInSyncReplicas allAckInSyncStateSet haMasterAddress";
        for name in identity.split_whitespace() {
            assert!(known.contains(&name), "{name}");
        }
    }

    #[test]
    fn key_set_by_a_field_is_rejected_and_names_the_field() {
        let config = |name: &str| BTreeMap::from([(name.to_owned(), "SYNC_FLUSH".to_owned())]);
        for (name, field) in [
            ("flushDiskType", "spec.brokers.flush.mode"),
            ("brokerRole", "spec.brokers.replication.mode"),
            ("brokerName", "spec.brokers.groupNameTemplate"),
        ] {
            let found = check_config("c", &config(name), &BROKER_KEYS).to_string();
            assert_eq!(found, format!("c.{name}: \"SYNC_FLUSH\": cannot be set here; set {field} instead"));
        }
    }
}
