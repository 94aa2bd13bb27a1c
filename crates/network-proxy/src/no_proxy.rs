//! Matches a server against `NO_PROXY`, by the rules of Go's `httpproxy` package, which kubectl uses.
//!
//! The matcher of `hyper-util` has other rules: it knows neither ports nor `*.domain`, its `*` matches no IP address,
//! and its `.domain` matches the domain itself.

use std::net::IpAddr;

use ipnet::IpNet;

/// Returns whether a server is reached directly. Loopback always is. Malformed entries of `list` match nothing.
pub(crate) fn excludes(list: &str, host: &str, port: u16) -> bool {
    let host = host.to_ascii_lowercase();
    if host == "localhost" || address(&host).is_some_and(|address| address.is_loopback()) {
        return true;
    }

    list.to_ascii_lowercase().split(',').any(|entry| matches_entry(entry.trim(), &host, port))
}

fn matches_entry(entry: &str, host: &str, port: u16) -> bool {
    if entry == "*" {
        return true;
    }
    if let Ok(network) = entry.parse::<IpNet>() {
        return address(host).is_some_and(|address| network.contains(&address));
    }

    // The last group of an IPv6 address is not a port.
    match entry.rsplit_once(':').filter(|_| address(entry).is_none()) {
        Some((pattern, only)) => (only.is_empty() || only.parse() == Ok(port)) && matches_host(pattern, host),
        None => matches_host(entry, host),
    }
}

fn matches_host(pattern: &str, host: &str) -> bool {
    if let Some(host) = address(host) {
        return address(pattern) == Some(host);
    }

    let is_below = |domain: &str| host.strip_suffix(domain).is_some_and(|labels| labels.ends_with('.'));
    match pattern.strip_prefix("*.").or(pattern.strip_prefix('.')) {
        Some(domain) => is_below(domain),
        None => !pattern.is_empty() && (host == pattern || is_below(pattern)),
    }
}

fn address(host: &str) -> Option<IpAddr> {
    let address: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_match_as_in_kubectl() {
        let cases = [
            ("", "api.corp.test", false),
            ("", "api.corp.test.", false),
            ("", "localhost", true),
            ("", "127.8.0.1", true),
            ("", "[::1]", true),
            ("*", "10.0.0.1", true),
            ("other,*", "api.corp.test", true),
            ("corp.test", "corp.test", true),
            ("corp.test", "api.corp.test", true),
            ("corp.test", "mycorp.test", false),
            (".corp.test", "api.corp.test", true),
            (".corp.test", "corp.test", false),
            ("*.corp.test", "api.corp.test", true),
            ("*.corp.test", "corp.test", false),
            ("*corp.test", "api.corp.test", false),
            ("<local>,, CORP.test ,", "api.corp.TEST", true),
            ("corp.test:6443", "api.corp.test", true),
            ("corp.test:443", "api.corp.test", false),
            ("corp.test:", "api.corp.test", true),
            (":6443", "api.corp.test", false),
            ("https://corp.test", "corp.test", false),
            ("10.0.0.1", "10.0.0.1", true),
            ("10.0.0.1", "[::ffff:10.0.0.1]", true),
            ("10.0.0.1:6443", "10.0.0.1", true),
            ("10.0.0.1:443", "10.0.0.1", false),
            ("0.1,10.*", "10.0.0.1", false),
            ("10.9.9.9/8", "10.0.0.1", true),
            ("10.1.0.0/16", "10.0.0.1", false),
            ("0.0.0.0/0", "api.corp.test", false),
            ("fd00:0::1", "[fd00::1]", true),
            ("fd00::1:6443", "[fd00::1]", false),
            ("[fd00::1]:6443", "[fd00::1]", true),
            ("[fd00::1]:443", "[fd00::1]", false),
            ("fd00::/8", "[fd00::1]", true),
        ];
        for (list, host, expected) in cases {
            assert_eq!(excludes(list, host, 6443), expected, "{host} in {list:?}");
        }
    }
}
