//! The ACL of one user: one entry per policy type and resource, sorted so that the first match decides.

use std::net::IpAddr;

use protocol::bodies::acl::{ALLOW, CUSTOM, DEFAULT, DENY, EntryInfo, PolicyInfo};
use serde::{Deserialize, Serialize};

use crate::error::{InvalidEdit, printable};
use crate::mqtt;
use crate::resource::{Actions, Kind, Network, Pattern};

/// The resources of an application user, each with the decision for `Pub` and `Sub`. Brokers keep their own state in the
/// denied ones. The trace topic has none of these prefixes.
const APPLICATION: [(&str, &str); 5] = [
    ("Topic:*", ALLOW),
    ("Group:*", ALLOW),
    ("Topic:rmq_sys_*", DENY),
    ("Topic:RMQ_SYS_TRANS_*", DENY),
    ("Group:CID_RMQ_SYS_*", DENY),
];

/// The effect of an ACL entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Decision {
    /// The request is rejected.
    #[default]
    Deny,
    /// The request is permitted.
    Allow,
}

/// All ACL entries of a user. Serialized in their wire format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<PolicyInfo>", into = "Vec<PolicyInfo>")]
pub struct Permissions(Vec<Entry>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    /// A `Default` entry applies only if no `Custom` entry matches.
    pub is_default: bool,
    pub pattern: Pattern,
    actions: Actions,
    /// The source networks. Empty matches any address.
    sources: Vec<Network>,
    pub decision: Decision,
    /// The entry in the form that responses contain.
    wire: EntryInfo,
}

impl Permissions {
    /// Parses policies. If two entries have the same policy type and resource, the later one wins.
    ///
    /// # Errors
    /// The first invalid entry.
    pub fn parse(policies: &[PolicyInfo]) -> Result<Permissions, InvalidEdit> {
        let mut entries = Vec::new();
        for policy in policies {
            let is_default = is_default(policy.policy_type.as_deref())?;
            for entry in &policy.entries {
                entries.push(Entry::parse(is_default, entry)?);
            }
        }
        Ok(Permissions::sorted(entries))
    }

    /// Returns the permissions of an application user: it may send and consume everywhere, and do nothing else.
    pub(crate) fn of_application() -> Permissions {
        let entry = |(resource, decision): (&str, &str)| EntryInfo {
            actions: vec!["Pub".to_owned(), "Sub".to_owned()],
            decision: decision.to_owned(),
            resource: resource.to_owned(),
            source_ips: Vec::new(),
        };
        let policy = PolicyInfo { entries: APPLICATION.map(entry).to_vec(), policy_type: None };
        Permissions::parse(&[policy]).expect("the entries are valid constants")
    }

    /// Returns the entries whose resource contains `filter`, in their wire format.
    pub fn policies(&self, filter: &str) -> Vec<PolicyInfo> {
        let policy = |(word, is_default): (&str, bool)| {
            let own =
                self.0.iter().filter(|e| e.is_default == is_default && e.wire.resource.contains(filter));
            let entries: Vec<_> = own.map(|entry| entry.wire.clone()).collect();
            (!entries.is_empty()).then(|| PolicyInfo { entries, policy_type: Some(word.to_owned()) })
        };
        [(CUSTOM, false), (DEFAULT, true)].into_iter().filter_map(policy).collect()
    }

    /// Returns the decision of the first entry that matches the resource, one of the actions and the address.
    pub fn decide(&self, kind: Kind, name: Option<&str>, actions: Actions, from: IpAddr) -> Option<Decision> {
        let matches = |entry: &&Entry| entry.pattern.matches(kind, name) && entry.applies(actions, from);
        self.0.iter().find(matches).map(|entry| entry.decision)
    }

    pub(crate) fn entries(&self) -> std::slice::Iter<'_, Entry> {
        self.0.iter()
    }

    /// Returns the `Mqtt:` entries, or all others.
    pub(crate) fn part(&self, is_mqtt: bool) -> Permissions {
        self.filtered(|entry| entry.pattern.mqtt_filter().is_some() == is_mqtt)
    }

    /// Rejects a `Topic:` resource with an MQTT or JMS name, which would match nothing. Stored ACLs may have one, so
    /// parsing accepts it.
    pub(crate) fn check_topic_names(self) -> Result<Permissions, InvalidEdit> {
        for Entry { pattern, .. } in &self.0 {
            let name = pattern.topics().map_or("", |(name, _)| name);
            if name.contains(['/', '#']) {
                return Err(invalid(pattern, "write an MQTT topic filter as in Mqtt:dev/7/#"));
            }
            if name.contains('.') {
                return Err(invalid(pattern, "write % for each dot of a JMS or MQTT name"));
            }
        }
        Ok(self)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn with(&self, newer: &Permissions) -> Permissions {
        Permissions::sorted([&self.0[..], &newer.0[..]].concat())
    }

    pub(crate) fn without(&self, is_default: bool, pattern: &Pattern) -> Permissions {
        self.filtered(|entry| (entry.is_default, &entry.pattern) != (is_default, pattern))
    }

    /// Returns the `Get` and `Update` entries that match a cluster, if at least one of them is an `Allow`.
    pub(crate) fn on_cluster(&self, cluster: &str) -> Option<Permissions> {
        let actions = Actions::GET | Actions::UPDATE;
        let own =
            self.filtered(|e| e.actions.overlap(actions) && e.pattern.matches(Kind::Cluster, Some(cluster)));
        own.0.iter().any(|entry| entry.decision == Decision::Allow).then_some(own)
    }

    fn filtered(&self, keep: impl Fn(&&Entry) -> bool) -> Permissions {
        Permissions(self.0.iter().filter(keep).cloned().collect())
    }

    /// Sorts entries by precedence and keeps the last of any duplicates. Two different patterns of equal precedence
    /// never match the same name, so there are no ties. The order of `Mqtt:` entries has no meaning.
    fn sorted(mut entries: Vec<Entry>) -> Permissions {
        entries.reverse();
        entries.sort_by(|a, b| {
            (a.is_default, a.pattern.precedence()).cmp(&(b.is_default, b.pattern.precedence()))
        });
        entries.dedup_by(|a, b| a.is_default == b.is_default && a.pattern == b.pattern);
        Permissions(entries)
    }
}

impl TryFrom<Vec<PolicyInfo>> for Permissions {
    type Error = InvalidEdit;

    fn try_from(policies: Vec<PolicyInfo>) -> Result<Permissions, InvalidEdit> {
        Permissions::parse(&policies)
    }
}

impl From<Permissions> for Vec<PolicyInfo> {
    fn from(permissions: Permissions) -> Self {
        permissions.policies("")
    }
}

impl Entry {
    /// Returns whether the entry has one of the actions and matches the address.
    pub fn applies(&self, actions: Actions, from: IpAddr) -> bool {
        self.actions.overlap(actions)
            && (self.sources.is_empty() || self.sources.iter().any(|network| network.contains(from)))
    }

    fn parse(is_default: bool, entry: &EntryInfo) -> Result<Entry, InvalidEdit> {
        let pattern = pattern(&entry.resource)?;
        if entry.actions.iter().any(|word| word.eq_ignore_ascii_case("Any")) {
            return Err(InvalidEdit::new("The actions can not be Any."));
        }
        // As in Java, unknown words are skipped.
        let known: Vec<_> = entry.actions.iter().filter_map(|word| Actions::parse(word)).collect();
        let actions = known.iter().map(|(_, action)| *action).reduce(|a, b| a | b);
        let actions = actions.ok_or_else(|| InvalidEdit::new("The actions is empty."))?;
        if let Some(filter) = pattern.mqtt_filter() {
            mqtt::check_filter(filter).map_err(|why| invalid(&pattern, &why))?;
            if known.iter().any(|(word, _)| !matches!(*word, "All" | "Pub" | "Sub")) {
                return Err(invalid(&pattern, "its actions can only be Pub, Sub or All"));
            }
        }
        let sources: Option<_> = entry.source_ips.iter().map(|text| Network::parse(text)).collect();
        let sources = sources.ok_or_else(|| InvalidEdit::new("The source ip is invalid."))?;
        let (word, decision) = [(ALLOW, Decision::Allow), (DENY, Decision::Deny)]
            .into_iter()
            .find(|(word, _)| word.eq_ignore_ascii_case(&entry.decision))
            .ok_or_else(|| InvalidEdit::new("The decision is null or illegal."))?;
        let wire = EntryInfo {
            actions: known.iter().map(|(word, _)| (*word).to_owned()).collect(),
            decision: word.to_owned(),
            resource: pattern.to_string(),
            source_ips: entry.source_ips.clone(),
        };
        Ok(Entry { is_default, pattern, actions, sources, decision, wire })
    }
}

fn invalid(pattern: &Pattern, why: &str) -> InvalidEdit {
    InvalidEdit::new(format!("the resource {} is invalid: {why}", printable(&pattern.to_string())))
}

pub(crate) fn pattern(resource: &str) -> Result<Pattern, InvalidEdit> {
    Pattern::parse(resource).ok_or_else(|| InvalidEdit::new("The resource is null."))
}

pub(crate) fn is_default(policy_type: Option<&str>) -> Result<bool, InvalidEdit> {
    Ok(parse_flag("policyType", policy_type, DEFAULT, CUSTOM)?.unwrap_or(false))
}

/// Parses an optional field with two possible values: `yes` gives `true`, `no` gives `false`.
pub(crate) fn parse_flag(
    field: &str,
    word: Option<&str>,
    yes: &str,
    no: &str,
) -> Result<Option<bool>, InvalidEdit> {
    match word.map(str::trim) {
        None | Some("") => Ok(None),
        Some(word) if word.eq_ignore_ascii_case(yes) => Ok(Some(true)),
        Some(word) if word.eq_ignore_ascii_case(no) => Ok(Some(false)),
        Some(word) => Err(InvalidEdit::new(format!("{field} {word:.40} is neither {yes} nor {no}"))),
    }
}
