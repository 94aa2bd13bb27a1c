//! Selects the network proxy for a server, without I/O.

use std::fmt;

use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

use crate::no_proxy;

/// A proxy's URL is malformed or has an unsupported scheme.
#[derive(Debug, thiserror::Error)]
#[error(
    "{setting} is {redacted:?}; use SCHEME://[USER:PASSWORD@]HOST[:PORT] with http, https or socks5, and \
     percent-encode the user and the password"
)]
pub struct InvalidProxy {
    setting: String,
    redacted: String,
}

/// A proxy with its credentials. It is displayed without them.
#[derive(Debug, Clone)]
pub struct Proxy {
    /// The variable or field that names the proxy.
    setting: String,
    pub(crate) url: Intercept,
}

impl Proxy {
    /// Returns the proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` give a server, if any.
    ///
    /// # Errors
    /// The URL of that proxy is invalid.
    pub fn select(
        server: &Uri,
        environment: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Proxy>, InvalidProxy> {
        let variable = |name: &str| {
            [name.to_owned(), name.to_ascii_lowercase()].into_iter().find_map(|name| {
                environment(&name).filter(|value| !value.is_empty()).map(|value| (name, value))
            })
        };
        let (_, excluded) = variable("NO_PROXY").unwrap_or_default();
        if no_proxy::excludes(&excluded, server.host().unwrap_or_default(), port(server)) {
            return Ok(None);
        }

        let name = if server.scheme_str() == Some("http") { "HTTP_PROXY" } else { "HTTPS_PROXY" };
        variable(name).map(|(name, url)| Proxy::parse(&name, &url)).transpose()
    }

    pub(crate) fn is_socks(&self) -> bool {
        matches!(self.url.uri().scheme_str(), Some("socks5" | "socks5h"))
    }

    /// Parses a proxy's URL. `setting` says where it is from, for messages.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn parse(setting: &str, text: &str) -> Result<Proxy, InvalidProxy> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let scheme = scheme.to_ascii_lowercase();
        let (credentials, address) = rest.rsplit_once('@').unwrap_or(("", rest));
        let redacted = format!("{scheme}://{address}");

        // A delimiter would turn a part of the credentials into the host, which error messages show.
        let is_valid = ["http", "https", "socks5", "socks5h"].contains(&scheme.as_str())
            && !credentials.contains(['/', '?', '#'])
            && redacted.parse().is_ok_and(|uri| has_valid_address(&uri));

        // For kubectl the credentials end at the last `@`, and for `hyper-util` at the first.
        let escaped = rest.replacen('@', "%40", credentials.matches('@').count());
        // `hyper-util` offers its parser only through a matcher. This one matches every server.
        let matcher = Matcher::builder().all(format!("{scheme}://{escaped}")).build();
        match matcher.intercept(&Uri::from_static("https://any")) {
            Some(url) if is_valid => Ok(Proxy { setting: setting.to_owned(), url }),
            _ => Err(InvalidProxy { setting: setting.to_owned(), redacted }),
        }
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.url.uri(), self.setting)
    }
}

/// Returns a URL's port, or the default of its scheme.
pub(crate) fn port(uri: &Uri) -> u16 {
    uri.port_u16().unwrap_or(match uri.scheme_str() {
        Some("http") => 80,
        Some("socks5" | "socks5h") => 1080,
        _ => 443,
    })
}

/// `Uri` accepts an empty host, and treats a malformed port as absent.
fn has_valid_address(uri: &Uri) -> bool {
    uri.authority().is_some_and(|address| {
        !address.host().is_empty() && (address.port().is_some() || address.as_str() == address.host())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_apply_as_in_kubectl() {
        let cases = [
            ("https://api", "HTTPS_PROXY=a https_proxy=b", Some("http://a/ of HTTPS_PROXY")),
            ("https://api", "HTTPS_PROXY= https_proxy=b:3128/", Some("http://b:3128/ of https_proxy")),
            ("https://api", "HTTPS_PROXY=SOCKS5H://u:p@[::1]", Some("socks5h://[::1]/ of HTTPS_PROXY")),
            ("https://api", "HTTP_PROXY=a ALL_PROXY=b", None),
            ("http://api", "HTTPS_PROXY=a", None),
            ("http://api", "HTTPS_PROXY=a http_proxy=b", Some("http://b/ of http_proxy")),
            ("http://api", "HTTP_PROXY=a NO_PROXY=api:80", None),
            ("https://api", "HTTPS_PROXY=a NO_PROXY= no_proxy=api:443", None),
            ("https://api", "HTTPS_PROXY=a NO_PROXY=a no_proxy=api", Some("http://a/ of HTTPS_PROXY")),
            ("https://127.0.0.1:6443", "HTTPS_PROXY=a", None),
        ];
        for (server, variables, expected) in cases {
            let environment = |name: &str| {
                variables
                    .split(' ')
                    .find_map(|pair| pair.strip_prefix(&format!("{name}=")))
                    .map(str::to_owned)
            };

            let proxy = Proxy::select(&Uri::from_static(server), environment).unwrap();
            assert_eq!(
                proxy.map(|proxy| proxy.to_string()).as_deref(),
                expected,
                "{server} with {variables}"
            );
        }
    }

    #[test]
    fn an_invalid_url_is_reported_without_its_credentials() {
        let cases = [
            ("socks4://user:secret@host", "socks4://host"),
            ("http://user:sec/ret@host", "http://host"),
            ("user:secret@host:99999", "http://host:99999"),
            ("http://:3128", "http://:3128"),
            ("two words", "http://two words"),
        ];
        for (url, expected) in cases {
            assert_eq!(Proxy::parse("HTTPS_PROXY", url).unwrap_err().redacted, expected);
        }
    }
}
