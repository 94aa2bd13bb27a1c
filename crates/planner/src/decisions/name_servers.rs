//! Decides the next number of name servers, and how many are in the address list of brokers and clients. Scaling them
//! restarts no broker.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use crate::time::elapsed;
use crate::topology::NameServerTopology;

/// How long clients may keep using a name server after it is unlisted. They refresh the list every two minutes, and try
/// the next name server when a connection is refused.
const CLIENT_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The input of the name server scaling decision.
pub(crate) struct NameServers {
    /// Replicas of the StatefulSet, if it exists.
    pub(crate) current: Option<u32>,
    pub(crate) wanted: u32,
    /// The highest pod ordinal plus one.
    pub(crate) pods: u32,
    /// Since when all brokers have confirmed the list of the remaining name servers.
    pub(crate) confirmed_since: Option<Timestamp>,
    /// Whether one of the remaining name servers is ready.
    pub(crate) one_stays_ready: bool,
    pub(crate) now: Timestamp,
}

/// Returns the next topology, and what a scale-in is waiting for.
pub(crate) fn decide(servers: &NameServers) -> (NameServerTopology, Option<&'static str>) {
    let wanted = servers.wanted;
    let (replicas, waiting) = match servers.current {
        None => (wanted.max(servers.pods), None),
        Some(current) if current <= wanted => (wanted, None),
        Some(current) => match servers.confirmed_since {
            None => (current, Some("brokers apply the shorter list of name servers")),
            Some(since) if elapsed(since, servers.now) < CLIENT_GRACE_PERIOD => {
                (current, Some("clients leave the name servers that are being removed"))
            }
            Some(_) if !servers.one_stays_ready => (current, Some("no name server that stays is ready")),
            Some(_) => (wanted, None),
        },
    };

    // A new name server is listed only after the StatefulSet includes it.
    let listed = servers.current.filter(|current| *current > 0).map_or(wanted, |current| current.min(wanted));
    (NameServerTopology { replicas, listed, addressed: replicas.max(wanted).max(servers.pods) }, waiting)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_list_grows_after_scale_out_and_shrinks_before_scale_in() {
        let at = |second: i64| Timestamp::from_second(1_900_000_000 + second).unwrap();
        let input = |current, wanted| NameServers {
            current,
            wanted,
            pods: current.unwrap_or(0),
            confirmed_since: Some(at(0)),
            one_stays_ready: true,
            now: at(60),
        };
        let cases = [
            ("new", input(None, 3), (3, 3, 3)),
            ("as it should be", input(Some(3), 3), (3, 3, 3)),
            ("more", input(Some(1), 3), (3, 1, 3)),
            ("fewer", input(Some(3), 1), (1, 1, 3)),
            ("not confirmed", NameServers { confirmed_since: None, ..input(Some(3), 1) }, (3, 1, 3)),
            ("clients still ask", NameServers { now: at(59), ..input(Some(3), 1) }, (3, 1, 3)),
            (
                "the one that stays is down",
                NameServers { one_stays_ready: false, ..input(Some(3), 1) },
                (3, 1, 3),
            ),
        ];
        for (name, servers, (replicas, listed, addressed)) in cases {
            assert_eq!(decide(&servers).0, NameServerTopology { replicas, listed, addressed }, "{name}");
        }
    }
}
