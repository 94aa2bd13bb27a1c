//! Decodes the PROXY protocol header, version 1 (text) and 2 (binary), with which load balancers pass on the client's
//! address. The caller decides whether to trust it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

/// Signature of a version 1 header.
const TEXT: &[u8] = b"PROXY ";
/// Signature of a version 2 header.
const BINARY: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// Maximum length of a version 1 header, including CRLF.
const MAX_TEXT_LEN: usize = 107;
/// Version 2: signature, version and command, family, length of what follows.
const FIXED: usize = 16;

/// Result of decoding the start of a byte stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProxyHeader {
    /// A whole header.
    Complete {
        /// The client's address. `None` for the proxy's own connections and for unknown addresses.
        client: Option<SocketAddr>,
        /// How many bytes it took.
        used: usize,
    },
    /// An incomplete header. At least this many bytes are needed.
    NeedMore(usize),
    /// No header, or an invalid one.
    None,
}

/// Looks for a header at the front of `buf`.
pub fn decode(buf: &[u8]) -> ProxyHeader {
    let begins = |signature: &[u8]| buf.iter().zip(signature).all(|(a, b)| a == b);
    if begins(TEXT) {
        decode_text(buf)
    } else if begins(BINARY) {
        decode_binary(buf).unwrap_or(ProxyHeader::None)
    } else {
        ProxyHeader::None
    }
}

fn decode_text(buf: &[u8]) -> ProxyHeader {
    let window = &buf[..buf.len().min(MAX_TEXT_LEN)];
    let Some(end) = window.windows(2).position(|pair| pair == b"\r\n") else {
        return if buf.len() < MAX_TEXT_LEN {
            ProxyHeader::NeedMore(buf.len() + 1)
        } else {
            ProxyHeader::None
        };
    };
    let words: Vec<&str> = match std::str::from_utf8(&buf[..end]) {
        Ok(line) => line.split(' ').collect(),
        Err(_) => return ProxyHeader::None,
    };
    let client = match words[..] {
        ["PROXY", "UNKNOWN", ..] => Some(None),
        ["PROXY", "TCP4", from, to, from_port, to_port] => {
            parse_client_addr::<Ipv4Addr>(from, to, from_port, to_port).map(Some)
        }
        ["PROXY", "TCP6", from, to, from_port, to_port] => {
            parse_client_addr::<Ipv6Addr>(from, to, from_port, to_port).map(Some)
        }
        _ => None,
    };
    client.map_or(ProxyHeader::None, |client| ProxyHeader::Complete { client, used: end + 2 })
}

/// Returns the client's address. Both addresses must be of family `A`.
fn parse_client_addr<A: FromStr + Into<IpAddr>>(
    from: &str,
    to: &str,
    from_port: &str,
    to_port: &str,
) -> Option<SocketAddr> {
    let (client, _): (A, A) = (from.parse().ok()?, to.parse().ok()?);
    let (port, _): (u16, u16) = (from_port.parse().ok()?, to_port.parse().ok()?);
    Some(SocketAddr::new(client.into(), port))
}

/// Decodes a version 2 header. Returns `None` if it is invalid.
fn decode_binary(buf: &[u8]) -> Option<ProxyHeader> {
    let Some(fixed) = buf.first_chunk::<FIXED>() else { return Some(ProxyHeader::NeedMore(FIXED)) };
    let [.., command, family, high, low] = *fixed;
    let used = FIXED + usize::from(u16::from_be_bytes([high, low]));
    let Some(content) = buf.get(FIXED..used) else { return Some(ProxyHeader::NeedMore(used)) };
    let client = match (command, family) {
        // LOCAL command: the proxy's own connection, such as a health check.
        (0x20, _) => None,
        (0x21, 0x11) => {
            let ends = content.first_chunk::<12>()?;
            let ip: [u8; 4] = ends[..4].try_into().ok()?;
            Some(SocketAddr::new(ip.into(), u16::from_be_bytes([ends[8], ends[9]])))
        }
        (0x21, 0x21) => {
            let ends = content.first_chunk::<36>()?;
            let ip: [u8; 16] = ends[..16].try_into().ok()?;
            Some(SocketAddr::new(ip.into(), u16::from_be_bytes([ends[32], ends[33]])))
        }
        // Other address families have no usable client address.
        (0x21, _) => None,
        _ => return None,
    };
    Some(ProxyHeader::Complete { client, used })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(client: Option<&str>, used: usize) -> ProxyHeader {
        ProxyHeader::Complete { client: client.map(|text| text.parse().unwrap()), used }
    }

    fn binary(command: u8, family: u8, content: &[u8]) -> Vec<u8> {
        [BINARY, &[command, family], &(content.len() as u16).to_be_bytes(), content].concat()
    }

    #[test]
    fn a_line_of_text_names_the_client() {
        for (line, client) in [
            ("PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n", Some("10.0.0.1:1")),
            ("PROXY TCP6 fd00::1 fd00::2 56324 443\r\n", Some("[fd00::1]:56324")),
            ("PROXY UNKNOWN\r\n", None),
            ("PROXY UNKNOWN ffff::1 ffff::2 1 2\r\n", None),
        ] {
            let wire = [line.as_bytes(), b"\0\0\0"].concat();
            assert_eq!(decode(&wire), of(client, line.len()), "{line}");
            for cut in 0..line.len() {
                assert!(
                    matches!(decode(&wire[..cut]), ProxyHeader::NeedMore(n) if n > cut),
                    "{line} at {cut}"
                );
            }
        }
    }

    #[test]
    fn binary_header_gives_client_address_and_ignores_extensions() {
        let v4 = [10, 0, 0, 1, 10, 0, 0, 2, 0xdc, 4, 0x2a, 0x9f, 3, 0, 1, 9];
        let mut v6 = [0; 36];
        (v6[0], v6[15], v6[33]) = (0xfd, 1, 7);
        for (wire, client) in [
            (binary(0x21, 0x11, &v4), Some("10.0.0.1:56324")),
            (binary(0x21, 0x21, &v6), Some("[fd00::1]:7")),
            (binary(0x20, 0, &[]), None),
            (binary(0x21, 0x31, &[1; 216]), None),
        ] {
            assert_eq!(decode(&[&wire[..], b"more"].concat()), of(client, wire.len()));
            for cut in 0..wire.len() {
                assert!(
                    matches!(decode(&wire[..cut]), ProxyHeader::NeedMore(n) if n > cut && n <= wire.len())
                );
            }
        }
    }

    #[test]
    fn invalid_headers_are_rejected() {
        let long = format!("PROXY UNKNOWN {}\r\n", "x".repeat(100));
        for wire in [
            &b"PROXY TCP4 10.0.0.1 10.0.0.2 1\r\n"[..],
            b"PROXY TCP4 fd00::1 fd00::2 1 2\r\n",
            b"PROXY TCP4 10.0.0.1 10.0.0.2 1 65536\r\n",
            b"PROXY UDP4 10.0.0.1 10.0.0.2 1 2\r\n",
            b"PROXY \xff\r\n",
            b"PROXIES",
            long.as_bytes(),
            &binary(0x11, 0x11, &[0; 12]),
            &binary(0x22, 0x11, &[0; 12]),
            &binary(0x21, 0x11, &[0; 11]),
            b"GET / HTTP/1.1\r\n\r\n",
            &[0, 0, 0, 8],
        ] {
            assert_eq!(decode(wire), ProxyHeader::None, "{}", String::from_utf8_lossy(wire));
        }
    }

    #[test]
    fn no_frame_begins_like_a_header() {
        for wire in [TEXT, BINARY] {
            assert!(matches!(crate::frame::decode(wire), crate::frame::Decoded::Malformed(_)));
        }
    }
}
