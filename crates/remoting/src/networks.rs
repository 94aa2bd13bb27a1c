//! Lists of networks in settings, such as `10.0.0.0/8,fd00::/8`.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// How an empty list is written.
const NONE: &str = "none";

/// A list of IP networks. An empty list contains no address.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Networks(Vec<IpNet>);

impl Networks {
    /// Loopback and the address ranges that are not routed on the internet, where load balancers usually are:
    /// `127.0.0.0/8`, `10.0.0.0/8`, `172.16.0.0/12`, `192.168.0.0/16`, `100.64.0.0/10`, `169.254.0.0/16`, `::1`,
    /// `fc00::/7`, `fe80::/10`.
    pub const PRIVATE: &str = "127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,169.254.0.0/16,::1/128,\
                               fc00::/7,fe80::/10";

    /// Returns [`Networks::PRIVATE`].
    pub fn private() -> Networks {
        Self::PRIVATE.parse().expect("the constant list is valid")
    }

    /// Returns whether this list equals [`Networks::PRIVATE`], the default of `proxyProtocolFrom`.
    pub(crate) fn is_default(&self) -> bool {
        static PRIVATE: std::sync::LazyLock<Networks> = std::sync::LazyLock::new(Networks::private);
        *self == *PRIVATE
    }

    /// Returns whether any of the networks contains `address`.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }
}

/// A parse error for [`Networks`]. Its message describes the expected format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("none, or networks such as 10.0.0.0/8 or fd00::/8, or addresses, separated by ,")]
pub struct ParseNetworksError;

impl FromStr for Networks {
    type Err = ParseNetworksError;

    fn from_str(text: &str) -> Result<Self, ParseNetworksError> {
        if text == NONE {
            return Ok(Networks::default());
        }
        text.split(',')
            .map(|part| parse_network(part.trim()))
            .collect::<Option<_>>()
            .map(Networks)
            .ok_or(ParseNetworksError)
    }
}

/// `IpNet`'s own parser rejects a bare address, and accepts octets with leading zeros, which other tools read as octal.
fn parse_network(text: &str) -> Option<IpNet> {
    match text.split_once('/') {
        Some((address, bits)) => IpNet::new(address.parse().ok()?, bits.parse().ok()?).ok(),
        None => text.parse::<IpAddr>().ok().map(IpNet::from),
    }
}

impl fmt::Display for Networks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str(NONE);
        }
        for (at, network) in self.0.iter().enumerate() {
            write!(f, "{}{network}", if at == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_contains_the_addresses_of_its_networks() {
        let networks: Networks = "10.0.0.0/8, 192.0.2.7,fd00::/8".parse().unwrap();
        for (address, inside) in [
            ("10.255.0.1", true),
            ("11.0.0.1", false),
            ("192.0.2.7", true),
            ("192.0.2.6", false),
            ("::ffff:10.0.0.1", true),
            ("fd12::1", true),
            ("fe80::1", false),
        ] {
            assert_eq!(networks.contains(address.parse().unwrap()), inside, "{address}");
        }
        assert!("0.0.0.0/0,::/0".parse::<Networks>().unwrap().contains("203.0.113.1".parse().unwrap()));
        assert!(!"none".parse::<Networks>().unwrap().contains("127.0.0.1".parse().unwrap()));
    }

    #[test]
    fn lists_round_trip_and_invalid_ones_are_rejected() {
        let private: Networks = Networks::PRIVATE.parse().unwrap();
        assert_eq!(private.to_string(), Networks::PRIVATE);
        assert_eq!("none".parse::<Networks>().unwrap().to_string(), "none");
        let spelled: Networks = "10.1.2.3/08,192.0.2.7,::ffff:10.0.0.0/104".parse().unwrap();
        assert_eq!(spelled.to_string(), "10.1.2.3/8,192.0.2.7/32,::ffff:10.0.0.0/104");
        assert_eq!("010.0.0.0/8".parse::<Networks>(), Err(ParseNetworksError));
        for text in ["", "none,::1", "10.0.0.0/33", "10.0.0/8", "x", "::/129", "10.0.0.0/-1", "10.0.0.0/"] {
            assert_eq!(text.parse::<Networks>(), Err(ParseNetworksError), "{text}");
        }
    }
}
