//! The UDP datagrams between a relay and a broker's `listenPort`.
//!
//! Every relay checks each broker five times per second. Over UDP, that needs no connection slot, no TLS session and no
//! credentials. The broker's runtime answers, because the kernel of a frozen process still accepts connections.
//!
//! | Bytes | Check | Release | Answer |
//! |---|---|---|---|
//! | 0 to 3 | `GRC1` | `GRC1` | `GRC1` |
//! | 4 | 1 | 2 | 3 |
//! | 5 | a token | | the check's token |
//! | the rest | the expected `podName` | from byte 5, the client's `ip:port` | one byte of flags |
//!
//! An answer is never longer than its check, so the port cannot amplify traffic. Readers ignore unknown kinds, unknown
//! flags, and bytes after the flags.

use std::net::SocketAddr;

/// The maximum size of a datagram. A namespace and a pod's name have 63 bytes each.
pub const MAX_DATAGRAM: usize = 256;

const MAGIC: &[u8] = b"GRC1";
const CHECK: u8 = 1;
const RELEASE: u8 = 2;
const ANSWER: u8 = 3;

const IS_EXPECTED_POD: u8 = 1;
const IS_STOPPING: u8 = 1 << 1;
const IS_MASTER: u8 = 1 << 2;
const FORWARDS: u8 = 1 << 3;
const ACCEPTS_PROXY_HEADER: u8 = 1 << 4;

/// A datagram from a relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request<'a> {
    /// Asks for an [`Answer`].
    Check { token: u8, pod: &'a str },
    /// Asks the broker to close a connection of this relay gracefully, so that its client reconnects. Only the broker
    /// knows when no request is in flight. `client` is the address that the broker has for the connection.
    Release { client: SocketAddr },
}

/// A broker's answer to a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Answer {
    /// False if another pod has the address now, which a stale DNS answer does not show.
    pub is_expected_pod: bool,
    pub is_stopping: bool,
    pub is_master: bool,
    /// Whether it forwards requests to the master, and so can stand in for another replica.
    pub forwards: bool,
    /// Whether the relay's address is in its `proxyProtocolFrom`.
    pub accepts_proxy_header: bool,
}

impl Request<'_> {
    /// Returns the datagram.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Request::Check { token, pod } => [MAGIC, &[CHECK, *token], pod.as_bytes()].concat(),
            Request::Release { client } => [MAGIC, &[RELEASE], client.to_string().as_bytes()].concat(),
        }
    }

    /// Returns the request in a datagram, if it is one.
    pub fn decode(datagram: &[u8]) -> Option<Request<'_>> {
        match datagram.strip_prefix(MAGIC)? {
            [CHECK, token, pod @ ..] if !pod.is_empty() => {
                Some(Request::Check { token: *token, pod: str::from_utf8(pod).ok()? })
            }
            [RELEASE, client @ ..] => {
                Some(Request::Release { client: str::from_utf8(client).ok()?.parse().ok()? })
            }
            _ => None,
        }
    }
}

impl Answer {
    /// Returns the datagram that answers the check with `token`.
    pub fn encode(&self, token: u8) -> Vec<u8> {
        let flags = [
            (self.is_expected_pod, IS_EXPECTED_POD),
            (self.is_stopping, IS_STOPPING),
            (self.is_master, IS_MASTER),
            (self.forwards, FORWARDS),
            (self.accepts_proxy_header, ACCEPTS_PROXY_HEADER),
        ];
        let flags = flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag)).sum();
        [MAGIC, &[ANSWER, token, flags]].concat()
    }

    /// Returns the token and the answer in a datagram, if it is one.
    pub fn decode(datagram: &[u8]) -> Option<(u8, Answer)> {
        let [ANSWER, token, flags, ..] = *datagram.strip_prefix(MAGIC)? else { return None };
        let answer = Answer {
            is_expected_pod: flags & IS_EXPECTED_POD != 0,
            is_stopping: flags & IS_STOPPING != 0,
            is_master: flags & IS_MASTER != 0,
            forwards: flags & FORWARDS != 0,
            accepts_proxy_header: flags & ACCEPTS_PROXY_HEADER != 0,
        };
        Some((token, answer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_have_exact_bytes() {
        let cases: [(Request, &[u8]); 3] = [
            (Request::Check { token: 2, pod: "shop/mq-broker-0-2" }, b"GRC1\x01\x02shop/mq-broker-0-2"),
            (Request::Release { client: "10.0.0.7:4000".parse().unwrap() }, b"GRC1\x0210.0.0.7:4000"),
            (Request::Release { client: "[fd00::7]:4000".parse().unwrap() }, b"GRC1\x02[fd00::7]:4000"),
        ];
        for (request, bytes) in cases {
            assert_eq!(request.encode(), bytes);
            assert_eq!(Request::decode(bytes), Some(request));
        }
    }

    #[test]
    fn answers_have_exact_bytes_and_may_be_extended() {
        let answer = Answer { is_expected_pod: true, forwards: true, ..Answer::default() };
        assert_eq!(answer.encode(4), b"GRC1\x03\x04\x09");
        assert_eq!(Answer::decode(b"GRC1\x03\x04\x89later"), Some((4, answer)));

        for flags in 0..32 {
            let bytes = [b"GRC1\x03\x00".as_slice(), &[flags]].concat();
            assert_eq!(Answer::decode(&bytes).unwrap().1.encode(0), bytes);
        }
    }

    #[test]
    fn no_answer_is_longer_than_its_check() {
        let shortest = Request::Check { token: 0, pod: "p" }.encode();
        assert_eq!(Answer::default().encode(0).len(), shortest.len());
        assert_eq!(Request::decode(&shortest[..shortest.len() - 1]), None);
    }

    #[test]
    fn other_datagrams_are_ignored() {
        let others: [&[u8]; 7] = [
            b"",
            b"GRC1",
            b"GRC2\x01\x00p",
            b"GRC1\x09\x00p",
            b"GRC1\x01\x00\xff",
            b"GRC1\x02host:1",
            b"GRC1\x03\x00",
        ];
        for datagram in others {
            assert_eq!(Request::decode(datagram), None, "{datagram:?}");
            assert_eq!(Answer::decode(datagram), None, "{datagram:?}");
        }
        assert_eq!(
            Request::decode(&Answer::default().encode(0)),
            None,
            "two brokers must not answer each other"
        );
    }
}
