//! Resolves a name server's host name periodically, because its address changes when its pod is recreated.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};

/// Interval between lookups while the name server is healthy.
pub(super) const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout of a lookup. A slower one continues in the background, and no second one is started meanwhile.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum addresses tried per name.
const MAX_ADDRESSES: usize = 8;

/// Resolves a `host:port` repeatedly.
pub(super) struct Resolver {
    name: String,
    pending: Option<JoinHandle<io::Result<Vec<SocketAddr>>>>,
    next: Instant,
}

impl Resolver {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), pending: None, next: Instant::now() }
    }

    /// Returns all addresses of the name, in the system's order. Cancel safe.
    pub(super) async fn resolve(&mut self) -> io::Result<Vec<SocketAddr>> {
        if let Ok(fixed) = self.name.parse() {
            return Ok(vec![fixed]);
        }

        let name = &self.name;
        let lookup = self.pending.get_or_insert_with(|| tokio::spawn(look_up(name.clone())));
        let looked_up = timeout(LOOKUP_TIMEOUT, lookup).await.map_err(|_| {
            io::Error::new(
                io::ErrorKind::TimedOut,
                format!("look up {name}: no response within {LOOKUP_TIMEOUT:?}"),
            )
        })?;

        self.pending = None;
        self.next = Instant::now() + LOOKUP_INTERVAL;
        let fail = |source: io::Error| io::Error::new(source.kind(), format!("look up {name}: {source}"));
        looked_up.map_err(io::Error::other).flatten().map_err(fail)
    }

    /// Completes when the name no longer resolves to `address`. A failed lookup does not count as a change. Cancel
    /// safe.
    pub(super) async fn moved_from(&mut self, address: SocketAddr) {
        loop {
            sleep_until(self.next).await;
            match self.resolve().await {
                Ok(now) if !now.contains(&address) => return,
                Ok(_) | Err(_) => self.next = Instant::now() + LOOKUP_INTERVAL,
            }
        }
    }
}

async fn look_up(name: String) -> io::Result<Vec<SocketAddr>> {
    let found: Vec<_> = lookup_host(name).await?.take(MAX_ADDRESSES).collect();
    if found.is_empty() {
        Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address"))
    } else {
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn ip_address_resolves_to_itself_and_name_to_all_its_addresses() {
        let fixed: SocketAddr = "10.1.2.3:9876".parse().unwrap();
        assert_eq!(Resolver::new("10.1.2.3:9876").resolve().await.unwrap(), [fixed]);
        let here = Resolver::new("localhost:9876").resolve().await.unwrap();
        assert!(
            !here.is_empty() && here.iter().all(|a| a.ip().is_loopback() && a.port() == 9876),
            "{here:?}"
        );
    }

    #[tokio::test]
    async fn lookup_error_contains_the_name() {
        let mut resolver = Resolver::new("no-such-name.invalid:9876");
        let error = resolver.resolve().await.unwrap_err().to_string();
        assert!(error.starts_with("look up no-such-name.invalid:9876: "), "{error}");
    }

    #[tokio::test]
    async fn address_change_is_detected() {
        let mut resolver = Resolver::new("localhost:9876");
        let elsewhere = "192.0.2.1:9876".parse().unwrap();
        timeout(Duration::from_secs(10), resolver.moved_from(elsewhere)).await.expect("it has moved");
        let here = resolver.resolve().await.unwrap()[0];
        let stays = timeout(Duration::from_millis(1), resolver.moved_from(here)).await;
        assert!(stays.is_err(), "it is looked up later, and is still there then");
    }
}
