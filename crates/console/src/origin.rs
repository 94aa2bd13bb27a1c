//! Validates the `Host` and `Origin` headers, to prevent DNS rebinding and cross-site request forgery.

use std::net::IpAddr;

use hyper::http::uri::Authority;

use crate::problem::{Problem, Result};
use crate::text::t;

/// Rejects unknown host names, because another site can point its own name at the console's address (DNS rebinding).
pub fn check_host(host: &str, allowed: &[String]) -> Result<()> {
    let authority = host.parse::<Authority>().ok().filter(|_| !host.contains('@'));
    let name = authority.as_ref().map_or("", Authority::host);
    let mut names = allowed.iter().map(String::as_str).chain(["localhost"]);
    if name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || names.any(|known| known.eq_ignore_ascii_case(name))
    {
        return Ok(());
    }
    Err(Problem::forbidden(t!(
        "this console is not served as {host:?}; allow the name with --host or spec.console.hosts",
        "此控制台不接受主机名 {host:?}；请通过 --host 或 spec.console.hosts 允许该名称"
    )))
}

/// Rejects forms from another origin. `SameSite` is not enough, because it treats other ports of the same host as the
/// same site. Browsers send `Origin` with every POST, so a request without it comes from a script.
pub fn check_origin(host: &str, origin: Option<&str>) -> Result<()> {
    match origin {
        Some(origin) if origin.split_once("://").is_none_or(|(_, site)| !site.eq_ignore_ascii_case(host)) => {
            Err(Problem::forbidden(t!(
                "the form was sent from {origin}, not from {host}; use the console's own pages",
                "表单来自 {origin} 而不是 {host}；请使用控制台自己的页面"
            )))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ip_addresses_and_listed_hosts_are_allowed() {
        let is_allowed = |host| check_host(host, &["mq.example".to_owned()]).is_ok();
        assert_eq!(["localhost:1", "127.0.0.1", "[::1]:9875", "MQ.example:443"].map(is_allowed), [true; 4]);
        assert_eq!(["", "localhost.example", "a.mq.example", "a@localhost"].map(is_allowed), [false; 4]);
    }

    #[test]
    fn a_form_must_come_from_the_same_host_and_port() {
        let passes = |origin| check_origin("localhost:1", Some(origin)).is_ok();
        assert_eq!(["http://localhost:1", "https://localhost:1"].map(passes), [true; 2]);
        assert_eq!(["http://localhost:10", "http://localhost", "null", ""].map(passes), [false; 4]);
    }
}
