//! Chooses the master's address from the configuration and from what name servers and the master have reported.

use crate::log::role::link::LinkState;

/// The master that a slave connects to.
#[derive(Debug, Clone)]
pub(super) struct Target {
    /// Address for requests.
    pub address: String,
    /// Configured replication address. If unset, the master provides it.
    pub ha_address: Option<String>,
    /// Source of the address, for log messages.
    pub known_from: &'static str,
}

impl Target {
    /// Returns whether both refer to the same master. A configured replication address takes precedence: name servers
    /// may list the same master under the address of its Service, which must not cause a reconnect.
    pub fn is_same_master(&self, other: &Target) -> bool {
        match (&self.ha_address, &other.ha_address) {
            (Some(own), Some(others)) => own == others,
            (own, others) => own == others && self.address == other.address,
        }
    }
}

/// Returns the master's address as last reported by a name server or the master. Otherwise assumes the default port
/// layout: one port below `haMasterAddress`.
pub(super) fn decide_target(configured_ha: Option<&str>, state: &LinkState, own: &str) -> Option<Target> {
    let ha_address = configured_ha.map(str::to_owned);
    if let Some(address) = state.master_address.as_ref().filter(|address| *address != own) {
        return Some(Target {
            address: address.clone(),
            ha_address,
            known_from: "the name servers or the master",
        });
    }

    let (host, port) = configured_ha?.rsplit_once(':')?;
    let port = port.parse::<u16>().ok()?.checked_sub(1).filter(|port| *port > 0)?;
    Some(Target {
        address: format!("{host}:{port}"),
        ha_address,
        known_from: "haMasterAddress, one port below it; no name server has named a master yet",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_replication_address_identifies_the_master() {
        let target = |address: &str, ha: Option<&str>| Target {
            address: address.to_owned(),
            ha_address: ha.map(str::to_owned),
            known_from: "",
        };
        for (one, other, want) in [
            (target("a:1", None), target("a:1", None), true),
            (target("a:1", None), target("b:1", None), false),
            (target("a:1", Some("pod:2")), target("service:1", Some("pod:2")), true),
            (target("a:1", Some("pod:2")), target("a:1", Some("pod:3")), false),
            (target("a:1", Some("pod:2")), target("a:1", None), false),
        ] {
            assert_eq!(one.is_same_master(&other), want, "{one:?} {other:?}");
        }
    }

    #[test]
    fn reported_address_takes_precedence_over_derived_one() {
        let state = |reported: Option<&str>| LinkState {
            master_address: reported.map(str::to_owned),
            master_ha_address: None,
            registered_master: false,
            connected: false,
            lost: false,
            not_ready: None,
        };
        for (configured, reported, want) in [
            (None, None, None),
            (None, Some("m:10911"), Some(("m:10911", None))),
            (Some("h:10912"), None, Some(("h:10911", Some("h:10912")))),
            (Some("[::1]:10912"), None, Some(("[::1]:10911", Some("[::1]:10912")))),
            (Some("h:10912"), Some("m:9"), Some(("m:9", Some("h:10912")))),
            (Some("h:1"), None, None),
            // A former master may be given its own address.
            (None, Some("me:1"), None),
            (Some("h:10912"), Some("me:1"), Some(("h:10911", Some("h:10912")))),
        ] {
            let got = decide_target(configured, &state(reported), "me:1");
            let got = got.as_ref().map(|t| (t.address.as_str(), t.ha_address.as_deref()));
            assert_eq!(got, want, "configured {configured:?}, reported {reported:?}");
        }
    }
}
