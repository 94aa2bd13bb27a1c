//! Decides which replica gets a new connection, and when an open connection must end. Does no I/O.

use std::net::SocketAddr;

use settings::relay_ports::MAX_REPLICAS;

use crate::member::State;

/// The state of each replica of a broker group, by ordinal.
pub(crate) type View = [State; MAX_REPLICAS];

/// A replica that a connection goes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) ordinal: usize,
    /// The address of its `listenPort`.
    pub(crate) address: SocketAddr,
    pub(crate) accepts_proxy_header: bool,
}

/// What to do with a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    Connect(Target),
    /// The first checks are in progress.
    Wait,
    /// No replica can serve it. The client then tries another broker group at once.
    Refuse,
}

/// What to do with an open connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Keep,
    /// Its replica is gone.
    Reset,
    /// It works, but the broker that the client asked for is back. Staying would cost each request a second hop.
    Release,
}

/// Routes a connection for the replica `wanted`. `failed` has the replicas that have already refused it.
pub(crate) fn decide_route(view: &View, wanted: usize, failed: &[usize]) -> Route {
    let target = |ordinal: usize| target_of(view, ordinal).filter(|_| !failed.contains(&ordinal));
    let own = target(wanted);

    match (view[wanted], own) {
        (State::Pending, _) => return Route::Wait,
        (State::Up(_, answer), Some(own)) if !answer.is_stopping => return Route::Connect(own),
        _ => {}
    }

    let substitutes = view.iter().enumerate().filter_map(|(ordinal, state)| match state {
        State::Up(_, answer) if answer.forwards => Some((answer, target(ordinal)?)),
        _ => None,
    });
    let best = substitutes
        .min_by_key(|(answer, target)| (answer.is_stopping, !answer.is_master, target.ordinal != wanted));

    match best.map(|(_, target)| target).or(own) {
        Some(target) => Route::Connect(target),
        None if view.contains(&State::Pending) => Route::Wait,
        None => Route::Refuse,
    }
}

/// Judges a connection for the replica `wanted` that goes to `target`.
pub(crate) fn decide_verdict(view: &View, wanted: usize, target: &Target) -> Verdict {
    match view[target.ordinal] {
        State::Down => Verdict::Reset,
        // Two pods of one name do not run at the same time.
        State::Up(address, _) if address != target.address => Verdict::Reset,
        _ if target.ordinal == wanted => Verdict::Keep,
        _ if matches!(view[wanted], State::Up(_, answer) if !answer.is_stopping) => Verdict::Release,
        _ => Verdict::Keep,
    }
}

fn target_of(view: &View, ordinal: usize) -> Option<Target> {
    match view[ordinal] {
        State::Up(address, answer) => {
            Some(Target { ordinal, address, accepts_proxy_header: answer.accepts_proxy_header })
        }
        State::Unknown(address) => Some(Target { ordinal, address, accepts_proxy_header: false }),
        State::Pending | State::Absent | State::Down => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Answer;

    fn address(ordinal: usize) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, ordinal as u8], 10_911))
    }

    /// Parses one word per replica. `fixed` is a broker without elections, and `moved` one at a new address.
    fn view(words: &str) -> View {
        let mut view = [State::Absent; MAX_REPLICAS];
        for (ordinal, word) in words.split(' ').enumerate() {
            let answer = Answer {
                is_expected_pod: true,
                is_stopping: word.contains("stopping"),
                is_master: word == "master",
                forwards: !word.contains("fixed"),
                accepts_proxy_header: true,
            };
            view[ordinal] = match word {
                "pending" => State::Pending,
                "absent" => State::Absent,
                "down" => State::Down,
                "unknown" => State::Unknown(address(ordinal)),
                "moved" => State::Up(address(9), answer),
                _ => State::Up(address(ordinal), answer),
            };
        }
        view
    }

    #[test]
    fn new_connection_goes_to_its_broker_or_to_a_replica_that_forwards() {
        let cases: [(&str, &[usize], &str); 17] = [
            ("slave master slave", &[], "0"),
            ("pending master slave", &[], "wait"),
            ("down slave master", &[], "2"),
            ("down slave slave", &[], "1"),
            ("absent slave", &[], "1"),
            ("unknown slave", &[], "1"),
            ("stopping slave", &[], "1"),
            ("stopping stopping", &[], "0"),
            ("down stopping slave", &[], "2"),
            ("master slave slave", &[0], "1"),
            ("master slave slave", &[0, 1, 2], "refuse"),
            ("down pending", &[], "wait"),
            ("down unknown", &[], "refuse"),
            ("down fixed", &[], "refuse"),
            ("unknown fixed", &[], "0"),
            ("fixed-stopping fixed", &[], "0"),
            ("unknown unknown unknown", &[], "0"),
        ];
        for (words, failed, expected) in cases {
            let route = match decide_route(&view(words), 0, failed) {
                Route::Connect(target) => target.ordinal.to_string(),
                Route::Wait => "wait".to_owned(),
                Route::Refuse => "refuse".to_owned(),
            };
            assert_eq!(route, expected, "{words}, failed {failed:?}");
        }
    }

    #[test]
    fn open_connection_follows_the_replica_that_it_reaches() {
        let cases = [
            ("master slave", 0, Verdict::Keep),
            ("master down", 0, Verdict::Keep),
            ("stopping master", 0, Verdict::Keep),
            ("unknown unknown", 0, Verdict::Keep),
            ("down slave", 0, Verdict::Reset),
            ("moved slave", 0, Verdict::Reset),
            ("down master", 1, Verdict::Keep),
            ("stopping master", 1, Verdict::Keep),
            ("slave master", 1, Verdict::Release),
            ("slave down", 1, Verdict::Reset),
            ("down down slave", 1, Verdict::Reset),
        ];
        for (words, ordinal, expected) in cases {
            let target = Target { ordinal, address: address(ordinal), accepts_proxy_header: true };
            assert_eq!(decide_verdict(&view(words), 0, &target), expected, "{words}, connected to {ordinal}");
        }
    }
}
