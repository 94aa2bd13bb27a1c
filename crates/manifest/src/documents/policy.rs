//! Validates the parts of a user's policy, for custom resources and for `gantry access`.

use crate::config_keys::is_network;

/// Maximum length of an MQTT topic filter in bytes, as on brokers.
const MAX_FILTER_BYTES: usize = 1024;
const RESOURCE_FORM: &str = "must be Topic:, Group: or Cluster: with a name that may end in *, such as Topic:order-*; \
                             Mqtt: with a topic filter, such as Mqtt:dev/{user}/#; or * alone";

/// Checks the resource of a policy.
///
/// # Errors
/// A description of the expected format.
pub fn check_resource(resource: &str) -> Result<(), &'static str> {
    let is_pattern = |name: &str, also: &str| {
        let stem = name.strip_suffix('*').unwrap_or(name);
        !name.is_empty() && stem.chars().all(|letter| is_name_character(letter) || also.contains(letter))
    };
    match resource.split_once(':') {
        None if resource == "*" => Ok(()),
        Some(("Topic" | "Group", name)) if is_pattern(name, "") => Ok(()),
        Some(("Cluster", name)) if is_pattern(name, ".") => Ok(()),
        Some(("Mqtt", filter)) => check_filter(filter),
        Some(("Topic", name)) if name.contains(['/', '#']) => Err(
            "a topic's name has no / or #; write an MQTT topic filter with Mqtt: and the wildcards + and #, such as \
             Mqtt:dev/7/#, and each / of a JMS name as %2F",
        ),
        Some(("Topic", name)) if is_pattern(name, ".") => Err(
            "a topic's name has no dot; write % for each dot of a JMS or MQTT name, such as Topic:orders%eu",
        ),
        _ => Err(RESOURCE_FORM),
    }
}

/// Checks that an action, in any case, applies to a resource.
///
/// # Errors
/// The actions that apply.
pub fn check_action(resource: &str, action: &str) -> Result<(), &'static str> {
    let is_messaging = ["Pub", "Sub", "All"].iter().any(|known| known.eq_ignore_ascii_case(action));
    if is_messaging || !resource.starts_with("Mqtt:") {
        Ok(())
    } else {
        Err("the actions of an Mqtt: resource can only be Pub, Sub or All")
    }
}

/// Checks a source address of a policy.
///
/// # Errors
/// A description of the expected format.
pub fn check_source(source: &str) -> Result<(), &'static str> {
    if is_network(source) { Ok(()) } else { Err("must be an IP address or a CIDR range, such as 10.0.0.0/8") }
}

pub(super) fn is_name_character(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "%|-_".contains(letter)
}

/// Accepts the same filters as brokers do. The wildcards and placeholders of Mosquitto and EMQX would never match.
fn check_filter(filter: &str) -> Result<(), &'static str> {
    if !(1..=MAX_FILTER_BYTES).contains(&filter.len())
        || filter.trim() != filter
        || filter.contains(char::is_control)
    {
        return Err(
            "Mqtt: needs a topic filter of at most 1024 bytes without surrounding spaces or control characters",
        );
    }
    if filter.split('/').next() == Some("$share") {
        return Err("omit $share/NAME/, because the filter alone also applies to shared subscriptions");
    }
    let levels = filter.strip_suffix("/#").unwrap_or(filter).split('/');
    if filter == "#" { Ok(()) } else { levels.into_iter().try_for_each(check_level) }
}

fn check_level(level: &str) -> Result<(), &'static str> {
    let mut after_percent =
        level.split('%').skip(1).map(|rest| rest.split(|c: char| !c.is_alphanumeric()).next());
    if matches!(level, "+" | "{user}" | "{clientId}") {
        Ok(())
    } else if level.contains(['{', '}']) || after_percent.any(|word| matches!(word, Some("c" | "u"))) {
        Err(
            "write {clientId} instead of %c or ${clientid}, and {user} instead of %u or ${username}, each as a whole \
             level, such as Mqtt:dev/{user}/#",
        )
    } else if level.contains(['+', '#', '*']) {
        Err(
            "the wildcards of a topic filter are + for one whole level and a final # for any number of levels, such as \
             Mqtt:dev/+/state or Mqtt:dev/7/#",
        )
    } else {
        Ok(())
    }
}
