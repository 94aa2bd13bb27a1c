//! Decides the next number of name servers, and how many are in the address list of brokers and clients. Scaling them
//! restarts no broker.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use super::scale_in::elapsed;
use crate::shape::NameServersShape;

/// How long clients may keep using a name server after it is unlisted. They refresh the list every two minutes, and try
/// the next name server when a connection is refused.
const CLIENTS_LEAVE: Duration = Duration::from_secs(60);

/// The input of the name server scaling decision.
pub(crate) struct NameServers {
    /// Replicas of the StatefulSet, if it exists.
    pub(crate) now: Option<u32>,
    pub(crate) wanted: u32,
    /// The highest pod ordinal plus one.
    pub(crate) pods: u32,
    /// Since when all brokers have confirmed the list of the remaining name servers.
    pub(crate) confirmed_since: Option<Timestamp>,
    /// Whether one of the remaining name servers is ready.
    pub(crate) one_stays_ready: bool,
    pub(crate) time: Timestamp,
}

/// Returns the next topology, and what a scale-in is waiting for.
pub(crate) fn decide(servers: &NameServers) -> (NameServersShape, Option<&'static str>) {
    let wanted = servers.wanted;
    let (replicas, waiting) = match servers.now {
        None => (wanted.max(servers.pods), None),
        Some(now) if now <= wanted => (wanted, None),
        Some(now) => match servers.confirmed_since {
            None => (now, Some("brokers take over the shorter list of name servers")),
            Some(since) if elapsed(since, servers.time) < CLIENTS_LEAVE => {
                (now, Some("clients leave the name servers that go"))
            }
            Some(_) if !servers.one_stays_ready => (now, Some("no name server that stays is ready")),
            Some(_) => (wanted, None),
        },
    };
    // A new name server is listed only after the StatefulSet includes it.
    let listed = servers.now.filter(|now| *now > 0).map_or(wanted, |now| now.min(wanted));
    (NameServersShape { replicas, listed, addressed: replicas.max(wanted).max(servers.pods) }, waiting)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_grow_after_name_servers_and_shrink_before_them() {
        let at = |second: i64| Timestamp::from_second(1_900_000_000 + second).unwrap();
        let usual = |now, wanted| NameServers {
            now,
            wanted,
            pods: now.unwrap_or(0),
            confirmed_since: Some(at(0)),
            one_stays_ready: true,
            time: at(60),
        };
        let cases = [
            ("made", usual(None, 3), (3, 3, 3)),
            ("as it should be", usual(Some(3), 3), (3, 3, 3)),
            ("more", usual(Some(1), 3), (3, 1, 3)),
            ("fewer", usual(Some(3), 1), (1, 1, 3)),
            ("not confirmed", NameServers { confirmed_since: None, ..usual(Some(3), 1) }, (3, 1, 3)),
            ("clients still ask", NameServers { time: at(59), ..usual(Some(3), 1) }, (3, 1, 3)),
            (
                "the one that stays is down",
                NameServers { one_stays_ready: false, ..usual(Some(3), 1) },
                (3, 1, 3),
            ),
        ];
        for (name, servers, (replicas, listed, addressed)) in cases {
            assert_eq!(decide(&servers).0, NameServersShape { replicas, listed, addressed }, "{name}");
        }
    }
}
