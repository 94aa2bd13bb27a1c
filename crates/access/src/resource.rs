//! The parts of an ACL entry: resources, actions and source addresses, in Java RocketMQ's text form (see "ACL 2.0" in
//! docs/internals/protocol.md).

use std::cmp::Reverse;
use std::fmt;
use std::net::IpAddr;
use std::ops::BitOr;

use ipnet::IpNet;

/// A kind of resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Settings, statistics, users and ACLs.
    Cluster,
    /// A topic.
    Topic,
    /// A consumer group.
    Group,
    /// Java RocketMQ stores entries of this kind, but no request requires one.
    Namespace,
    /// An MQTT topic filter, a Gantry extension. Only the gateway's MQTT clients use it.
    Mqtt,
}

/// The resources that an ACL entry applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pattern {
    /// `None` matches any kind.
    kind: Option<Kind>,
    name: String,
    is_prefix: bool,
}

impl Pattern {
    pub const ANY: Pattern = Pattern { kind: None, name: String::new(), is_prefix: true };

    pub fn parse(text: &str) -> Option<Pattern> {
        if text.trim() == "*" {
            return Some(Pattern::ANY);
        }
        let (word, name) = text.trim().split_once(':')?;
        if word.eq_ignore_ascii_case("Mqtt") {
            return Some(Pattern { kind: Some(Kind::Mqtt), name: name.to_owned(), is_prefix: false });
        }
        if name.is_empty() {
            return None;
        }
        let kinds = [Kind::Cluster, Kind::Topic, Kind::Group, Kind::Namespace];
        let kind = kinds.into_iter().find(|kind| format!("{kind:?}").eq_ignore_ascii_case(word))?;
        let prefix = name.strip_suffix('*');
        Some(Pattern {
            kind: Some(kind),
            name: prefix.unwrap_or(name).to_owned(),
            is_prefix: prefix.is_some(),
        })
    }

    /// Returns whether the pattern matches a resource. Without a name, only the kind is compared.
    pub fn matches(&self, kind: Kind, name: Option<&str>) -> bool {
        self.kind.is_none_or(|own| own == kind)
            && name.is_none_or(
                |name| if self.is_prefix { name.starts_with(&self.name) } else { name == self.name },
            )
    }

    /// Returns the filter of an `Mqtt:` resource.
    pub fn mqtt_filter(&self) -> Option<&str> {
        (self.kind == Some(Kind::Mqtt)).then_some(&self.name)
    }

    /// Returns the name and whether it is a prefix, if the pattern matches topics.
    pub fn topics(&self) -> Option<(&str, bool)> {
        self.matches(Kind::Topic, None).then_some((&self.name, self.is_prefix))
    }

    /// Returns a sort key that puts exact names first, then prefixes from longest to shortest, then any name, then any
    /// kind.
    pub fn precedence(&self) -> impl Ord {
        let length = if self.is_prefix { self.name.len() } else { usize::MAX };
        (self.kind.is_none(), Reverse(length), self.kind, &self.name)
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(kind) = self.kind {
            write!(f, "{kind:?}:{}", self.name)?;
        }
        f.write_str(if self.is_prefix { "*" } else { "" })
    }
}

/// A set of actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Actions(u8);

impl Actions {
    pub const PUB: Actions = Actions(1);
    pub const SUB: Actions = Actions(2);
    pub const CREATE: Actions = Actions(4);
    pub const UPDATE: Actions = Actions(8);
    pub const DELETE: Actions = Actions(16);
    pub const GET: Actions = Actions(32);
    pub const LIST: Actions = Actions(64);

    const NAMES: [(&str, Actions); 8] = [
        ("All", Actions(u8::MAX)),
        ("Pub", Actions::PUB),
        ("Sub", Actions::SUB),
        ("Create", Actions::CREATE),
        ("Update", Actions::UPDATE),
        ("Delete", Actions::DELETE),
        ("Get", Actions::GET),
        ("List", Actions::LIST),
    ];

    /// Parses an action name, ignoring case. Returns Java's spelling of it and its actions.
    pub(crate) fn parse(word: &str) -> Option<(&'static str, Actions)> {
        Self::NAMES.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(word.trim()))
    }

    pub(crate) fn overlap(self, other: Actions) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for Actions {
    type Output = Actions;

    fn bitor(self, other: Actions) -> Actions {
        Actions(self.0 | other.0)
    }
}

/// An address, or a network in CIDR notation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Network(IpNet);

impl Network {
    pub fn parse(text: &str) -> Option<Network> {
        let written = match text.split_once('/') {
            Some((address, bits)) => {
                IpNet::new(address.trim().parse().ok()?, bits.trim().parse().ok()?).ok()?
            }
            None => text.trim().parse::<IpAddr>().ok()?.into(),
        };
        // An IPv4-mapped network becomes the IPv4 network with the same number of host bits.
        let host = IpNet::from(written.addr().to_canonical());
        let bits = host.prefix_len().saturating_sub(written.max_prefix_len() - written.prefix_len());
        IpNet::new(host.addr(), bits).ok().map(Network)
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_match_ipv4_and_ipv4_mapped_addresses_alike() {
        let cases = [
            (" 10.1.2.3 / 8 ", "10.255.0.1", true),
            ("10.0.0.0/8", "11.0.0.1", false),
            ("10.0.0.0/8", "::ffff:10.0.0.1", true),
            ("::ffff:10.0.0.0/104", "10.255.0.1", true),
            ("::ffff:10.0.0.0/104", "11.0.0.1", false),
            ("::ffff:10.0.0.0/64", "11.0.0.1", true),
            ("::ffff:10.0.0.1", "10.0.0.1", true),
            ("::ffff:10.0.0.1", "10.0.0.2", false),
            ("::/0", "fd00::1", true),
            ("::/0", "10.0.0.1", false),
        ];
        for (network, address, expected) in cases {
            let found = Network::parse(network).unwrap().contains(address.parse().unwrap());
            assert_eq!(found, expected, "{address} in {network}");
        }
        for text in ["", "10.0.0.0/33", "::/129", "10.0.0.0/", "010.0.0.0/8"] {
            assert_eq!(Network::parse(text), None, "{text}");
        }
    }
}
