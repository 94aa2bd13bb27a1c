//! Decides from a client's presence how long a delivered message stays invisible. No I/O. All times are on the clock of
//! [`crate::clients::Clients::now_ms`].

use protocol::bodies::presence::Presence;

/// Upper bound for the time that a call or a response is in transit. Events closer than this have no known order.
pub const TRANSIT_MS: i64 = 1000;

/// Whether the response that carried a message has reached its client. The protocol has no confirmation, and a lost
/// message that was renewed would be invisible for hours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    Unknown,
    /// The client made a call at this later time, before any known disconnect.
    Confirmed(i64),
    /// The client was disconnected first.
    PossiblyLost,
}

pub fn decide_arrival(known: Arrival, delivered_ms: i64, client: &Presence) -> Arrival {
    let reconnected_ms = client.registered_ms.filter(|at_ms| *at_ms > delivered_ms + TRANSIT_MS);
    let was_interrupted = |until_ms| {
        [client.disconnected_ms, reconnected_ms]
            .iter()
            .flatten()
            .any(|at_ms| (delivered_ms..=until_ms).contains(at_ms))
    };
    match (known, client.seen_ms) {
        (Arrival::Unknown, _) if was_interrupted(i64::MAX) => Arrival::PossiblyLost,
        (Arrival::Unknown, Some(seen_ms)) if seen_ms > delivered_ms + TRANSIT_MS => {
            Arrival::Confirmed(seen_ms)
        }
        (Arrival::Confirmed(seen_ms), _) if was_interrupted(seen_ms + TRANSIT_MS) => Arrival::PossiblyLost,
        _ => known,
    }
}

/// Returns until when a client counts as alive without a further call, or `None` if it has left.
pub fn decide_alive_until(client: &Presence, timeout_ms: i64) -> Option<i64> {
    let (seen_ms, left_ms) = (client.seen_ms?, client.disconnected_ms.max(client.terminated_ms));
    let is_present = client.registered_ms.max(Some(seen_ms - TRANSIT_MS)) > left_ms;
    is_present.then_some(seen_ms + timeout_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(seen_ms: i64, registered_ms: Option<i64>, disconnected_ms: Option<i64>) -> Presence {
        Presence { seen_ms: Some(seen_ms), registered_ms, disconnected_ms, terminated_ms: None }
    }

    #[test]
    fn a_disconnect_matters_only_before_the_arrival_is_confirmed() {
        use Arrival::*;
        let cases = [
            (Unknown, client(5500, None, None), Unknown),
            (Unknown, client(7000, None, Some(4000)), Confirmed(7000)),
            (Unknown, client(7000, Some(7000), Some(5500)), PossiblyLost),
            (Confirmed(7000), client(9500, Some(9500), Some(9000)), Confirmed(7000)),
            // Another proxy reports the disconnect late.
            (Confirmed(7000), client(9000, Some(0), Some(5500)), PossiblyLost),
            // The client has a new stream, and the load balancer still holds the old one open.
            (Unknown, client(30_000, Some(30_000), None), PossiblyLost),
            (Unknown, client(7000, Some(5100), None), Confirmed(7000)),
            (PossiblyLost, client(9000, Some(9000), Some(5500)), PossiblyLost),
        ];
        for (known, client, want) in cases {
            assert_eq!(decide_arrival(known, 5000, &client), want, "{client:?}");
        }
    }

    #[test]
    fn a_client_is_alive_until_its_timeout_unless_it_has_left() {
        let cases = [
            (client(5000, None, None), Some(65_000)),
            (client(5000, Some(0), Some(6000)), None),
            // The call was in transit when the client died.
            (client(6100, Some(0), Some(6000)), None),
            (client(6100, Some(6100), Some(6000)), Some(66_100)),
            // The Rust SDK continues without a telemetry stream.
            (client(8000, Some(0), Some(6000)), Some(68_000)),
            (Presence { terminated_ms: Some(5000), ..client(5000, Some(0), None) }, None),
        ];
        for (client, want) in cases {
            assert_eq!(decide_alive_until(&client, 60_000), want, "{client:?}");
        }
    }
}
