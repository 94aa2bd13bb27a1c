//! Resolves the host names of peers in the background, so that no connection waits for DNS once a name has had an
//! answer. A lost node often takes a DNS server with it, just when its peers must reconnect.
//!
//! [`watch`] returns an [`Endpoint`]. Hold one, or call [`keep`], for every peer that may be needed later, also before
//! the first contact. A failed or empty lookup keeps the last answer. All ports of a host share its answer.
//!
//! Each host has a thread of its own. A lookup that hangs therefore delays no other host, and takes nothing from the
//! runtime's blocking pool. This module does not depend on the remoting protocol.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use parking_lot::{Condvar, Mutex};
use tokio::net::TcpStream;
use tokio::sync::watch::{Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::info;

/// Maximum hosts that one resolver watches, and so its maximum number of threads.
const MAX_HOSTS: usize = 4096;
/// Maximum addresses kept per host, and tried per connect.
const MAX_ADDRESSES: usize = 16;
/// How long a connect waits for one address before it also tries the next, as in RFC 8305.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

static SHARED: LazyLock<Resolver> = LazyLock::new(|| Resolver::new(system_lookup, Intervals::default()));

/// Starts watching `host:port` with the resolver of this process. See [`Resolver::watch`].
pub fn watch(address: &str) -> Endpoint {
    Resolver::shared().watch(address)
}

/// Has the resolver of this process look up `host:port` for the next [`Intervals::unused`]. For a caller that sees the
/// addresses of its possible peers regularly, and so needs no [`Endpoint`] for them.
pub fn keep(address: &str) {
    drop(watch(address));
}

/// Asks the operating system for the addresses of a host. Blocks.
///
/// # Errors
/// The name does not exist, or no DNS server responds.
pub fn system_lookup(host: &str) -> io::Result<Vec<IpAddr>> {
    Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
}

/// When a host is looked up.
#[derive(Debug, Clone, Copy)]
pub struct Intervals {
    /// The time between lookups.
    pub regular: Duration,
    /// The time between lookups if [`Endpoint::refresh`] was called.
    pub prompt: Duration,
    /// How long a host is still looked up after its last [`Endpoint`] was dropped.
    pub unused: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Intervals {
            regular: Duration::from_secs(5),
            prompt: Duration::from_millis(250),
            unused: Duration::from_secs(600),
        }
    }
}

/// A table of hosts with their last known addresses; clones share it.
#[derive(Clone)]
pub struct Resolver(Arc<Table>);

type Lookup = Arc<dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync>;

struct Table {
    lookup: Mutex<Lookup>,
    intervals: Intervals,
    hosts: Mutex<HashMap<String, Arc<Host>>>,
}

impl Resolver {
    /// Creates a resolver. `lookup` gets a host name without a port, and may block for any time.
    pub fn new(
        lookup: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static,
        intervals: Intervals,
    ) -> Resolver {
        Resolver(Arc::new(Table { lookup: Mutex::new(Arc::new(lookup)), intervals, hosts: Mutex::default() }))
    }

    /// Returns the resolver of this process, which all its remoting clients use.
    pub fn shared() -> &'static Resolver {
        &SHARED
    }

    /// Replaces the function for later lookups, so that a test can act as the DNS of servers in its process.
    pub fn set_lookup(&self, lookup: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static) {
        *self.0.lookup.lock() = Arc::new(lookup);
    }

    /// Starts watching `host:port`, and returns at once. An IP address is never looked up. If the address is invalid,
    /// the endpoint has no addresses, and connecting to it returns the reason.
    pub fn watch(&self, address: &str) -> Endpoint {
        let target = match address.parse() {
            Ok(fixed) => Target::Fixed(fixed),
            Err(_) => self.watch_name(address).unwrap_or_else(|e| Target::Unusable(Failure::from(&e))),
        };
        Endpoint { address: address.to_owned(), target }
    }

    fn watch_name(&self, address: &str) -> io::Result<Target> {
        let parts = address.rsplit_once(':').and_then(|(name, port)| Some((name, port.parse().ok()?)));
        let Some((name, port)) = parts else {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "invalid socket address; use host:port"));
        };

        let mut hosts = self.0.hosts.lock();
        let host = match hosts.get(name) {
            Some(host) => host.clone(),
            None if hosts.len() >= MAX_HOSTS => {
                return Err(io::Error::other(format!("look up {name}: {MAX_HOSTS} other hosts are in use")));
            }
            None => {
                let host = self.start_thread(name)?;
                hosts.insert(name.to_owned(), host.clone());
                host
            }
        };

        // The table is still locked, so the thread cannot find the host unused in between.
        host.demand.lock().used_at = Instant::now();
        Ok(Target::Named { answer: host.answer.subscribe(), host, port })
    }

    fn start_thread(&self, name: &str) -> io::Result<Arc<Host>> {
        let host = Arc::new(Host {
            name: name.to_owned(),
            answer: Sender::default(),
            demand: Mutex::new(Demand { is_refresh_wanted: false, used_at: Instant::now() }),
            refresh_wanted: Condvar::new(),
        });

        let table = self.0.clone();
        let watched = host.clone();
        thread::Builder::new().name("resolver".to_owned()).spawn(move || table.keep_resolved(&watched))?;
        Ok(host)
    }
}

/// A peer's `host:port`. Its host is looked up regularly for as long as the value or a clone exists.
#[derive(Clone)]
pub struct Endpoint {
    address: String,
    target: Target,
}

#[derive(Clone)]
enum Target {
    Fixed(SocketAddr),
    Named { host: Arc<Host>, port: u16, answer: Receiver<Answer> },
    Unusable(Failure),
}

impl Endpoint {
    /// Returns `host:port` as it was given.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the last known addresses without waiting. There are none until the first lookup succeeds.
    pub fn known(&self) -> Vec<SocketAddr> {
        match &self.target {
            Target::Fixed(fixed) => vec![*fixed],
            Target::Named { port, answer, .. } => {
                answer.borrow().addresses.iter().map(|ip| SocketAddr::new(*ip, *port)).collect()
            }
            Target::Unusable(_) => Vec::new(),
        }
    }

    /// Asks for a prompt lookup, without waiting for it. Call it when a known address does not respond.
    pub fn refresh(&self) {
        if let Target::Named { host, .. } = &self.target {
            host.demand.lock().is_refresh_wanted = true;
            host.refresh_wanted.notify_one();
        }
    }

    /// Returns the last known addresses, of which there is at least one. Waits for a lookup only if the name has never
    /// had an answer. The caller applies the timeout. Cancel safe.
    ///
    /// # Errors
    /// The address is invalid, or that lookup failed.
    pub async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        let mut answer = match &self.target {
            Target::Fixed(fixed) => return Ok(vec![*fixed]),
            Target::Unusable(failure) => return Err(failure.into()),
            Target::Named { answer, .. } => answer.clone(),
        };

        let last = answer.borrow_and_update().clone();
        if last.addresses.is_empty() {
            if last.failure.is_some() {
                self.refresh();
            }
            answer.changed().await.map_err(io::Error::other)?;
        }

        let failure = answer.borrow().failure.clone();
        let known = self.known();
        match failure {
            Some(failure) if known.is_empty() => Err((&failure).into()),
            _ => Ok(known),
        }
    }

    /// Completes when the next lookup has ended, whatever its result; never for an IP address. Cancel safe.
    pub async fn looked_up(&self) {
        if let Target::Named { host, .. } = &self.target
            && host.answer.subscribe().changed().await.is_ok()
        {
            return;
        }
        std::future::pending().await
    }

    /// Connects to the first of the last known addresses that accepts. An attempt that fails or is slow causes a
    /// prompt lookup, and a slow one is overtaken by the addresses that the lookup finds. The caller applies the
    /// timeout. Cancel safe.
    ///
    /// # Errors
    /// As [`Endpoint::resolve`], or the error of the last address.
    pub async fn connect(&self) -> io::Result<TcpStream> {
        if let Target::Fixed(fixed) = self.target {
            return TcpStream::connect(fixed).await;
        }
        self.connect_with(TcpStream::connect).await
    }

    async fn connect_with<T, F>(&self, connect: impl Fn(SocketAddr) -> F) -> io::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        self.resolve().await?;

        let mut attempts = JoinSet::new();
        let mut tried = Vec::new();
        let mut error = io::Error::from(io::ErrorKind::NotFound);
        loop {
            let next = self.known().into_iter().find(|address| !tried.contains(address));
            if let Some(next) = next.filter(|_| tried.len() < MAX_ADDRESSES) {
                tried.push(next);
                attempts.spawn(connect(next));
            }

            tokio::select! {
                biased;
                ended = attempts.join_next() => match ended.map(|ended| ended.map_err(io::Error::other).flatten()) {
                    Some(Ok(connected)) => return Ok(connected),
                    Some(Err(e)) => error = e,
                    None => return Err(error),
                },
                () = sleep(ATTEMPT_DELAY) => {}
            }
            self.refresh();
        }
    }
}

impl tls::Remote for Endpoint {
    fn address(&self) -> &str {
        &self.address
    }

    async fn open(&self) -> io::Result<TcpStream> {
        self.connect().await
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}

struct Host {
    name: String,
    /// Changes at the end of every lookup. Each [`Endpoint`] holds a receiver.
    answer: Sender<Answer>,
    demand: Mutex<Demand>,
    refresh_wanted: Condvar,
}

struct Demand {
    is_refresh_wanted: bool,
    used_at: Instant,
}

#[derive(Clone, Default)]
struct Answer {
    /// From the last lookup that found any.
    addresses: Vec<IpAddr>,
    /// Why the last lookup found none.
    failure: Option<Failure>,
}

/// An [`io::Error`] that can be cloned.
#[derive(Clone)]
struct Failure {
    kind: io::ErrorKind,
    text: String,
}

impl From<&io::Error> for Failure {
    fn from(error: &io::Error) -> Failure {
        Failure { kind: error.kind(), text: error.to_string() }
    }
}

impl From<&Failure> for io::Error {
    fn from(failure: &Failure) -> io::Error {
        io::Error::new(failure.kind, failure.text.clone())
    }
}

impl Table {
    fn keep_resolved(&self, host: &Host) {
        loop {
            let lookup = self.lookup.lock().clone();
            host.record(lookup(&host.name));

            host.wait_until_due(&self.intervals);
            if self.remove_if_unused(host) {
                return;
            }
        }
    }

    fn remove_if_unused(&self, host: &Host) -> bool {
        let mut hosts = self.hosts.lock();
        let mut demand = host.demand.lock();
        if host.answer.receiver_count() > 0 {
            demand.used_at = Instant::now();
            return false;
        }

        demand.used_at.elapsed() >= self.intervals.unused && hosts.remove(&host.name).is_some()
    }
}

impl Host {
    fn record(&self, found: io::Result<Vec<IpAddr>>) {
        let host = &self.name;
        let last = self.answer.borrow().clone();
        let next = match found {
            Ok(mut addresses) if !addresses.is_empty() => {
                addresses.truncate(MAX_ADDRESSES);
                Answer { addresses, failure: None }
            }
            failed => {
                let e = failed.err().unwrap_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no address"));
                let failure = Failure { kind: e.kind(), text: format!("look up {host}: {e}") };
                Answer { addresses: last.addresses.clone(), failure: Some(failure) }
            }
        };
        self.answer.send_replace(next.clone());

        let addresses = &next.addresses;
        match (last.failure, next.failure) {
            _ if last.addresses.is_empty() => {}
            (None, Some(failure)) => info!(?addresses, "keeping the last known addresses: {}", failure.text),
            (Some(_), None) => info!(host, ?addresses, "the host name resolves again"),
            _ => {}
        }
    }

    fn wait_until_due(&self, intervals: &Intervals) {
        let due = Instant::now() + intervals.regular;
        thread::sleep(intervals.prompt);

        let mut demand = self.demand.lock();
        self.refresh_wanted.wait_while_until(&mut demand, |demand| !demand.is_refresh_wanted, due);
        demand.is_refresh_wanted = false;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;

    use tokio::net::TcpListener;

    use super::*;

    const OLD: [u8; 4] = [127, 0, 0, 2];
    const NEW: [u8; 4] = [127, 0, 0, 1];
    const NEVER: Duration = Duration::from_secs(3600);
    const ON_DEMAND: Intervals = Intervals { regular: NEVER, prompt: Duration::ZERO, unused: NEVER };

    /// Returns a resolver whose lookups hang until the test sends their result.
    fn scripted(intervals: Intervals) -> (Resolver, mpsc::Sender<io::Result<Vec<IpAddr>>>) {
        let (results, script) = mpsc::channel();
        let script = Mutex::new(script);
        let lookup = move |_: &str| {
            script.lock().recv().unwrap_or_else(|_| {
                loop {
                    thread::park();
                }
            })
        };
        (Resolver::new(lookup, intervals), results)
    }

    /// Completes one lookup of the endpoint's host.
    async fn answer(
        endpoint: &Endpoint,
        results: &mpsc::Sender<io::Result<Vec<IpAddr>>>,
        result: io::Result<Vec<IpAddr>>,
    ) {
        tokio::join!(biased; endpoint.looked_up(), async { results.send(result).unwrap() });
    }

    #[tokio::test]
    async fn peer_that_was_never_contacted_is_reached_on_any_port_while_lookups_hang() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (resolver, results) = scripted(ON_DEMAND);
        let watched = resolver.watch("peer:1");
        answer(&watched, &results, Ok(vec![NEW.into()])).await;
        watched.refresh();

        let other_port = resolver.watch(&format!("peer:{}", listener.local_addr().unwrap().port()));
        let stream = other_port.connect().await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), listener.local_addr().unwrap());
    }

    #[tokio::test]
    async fn failed_or_empty_lookup_keeps_the_last_answer_and_a_new_answer_replaces_it() {
        let (resolver, results) = scripted(Intervals { regular: Duration::ZERO, ..ON_DEMAND });
        let endpoint = resolver.watch("peer:1");
        assert_eq!(endpoint.known(), []);

        for (result, known) in [
            (Ok(vec![OLD.into()]), OLD),
            (Err(io::ErrorKind::TimedOut.into()), OLD),
            (Ok(Vec::new()), OLD),
            (Ok(vec![NEW.into()]), NEW),
        ] {
            answer(&endpoint, &results, result).await;
            assert_eq!(endpoint.resolve().await.unwrap(), [SocketAddr::from((known, 1))]);
        }
    }

    #[tokio::test]
    async fn name_without_an_answer_fails_with_the_reason_and_is_looked_up_again() {
        let (resolver, results) = scripted(ON_DEMAND);
        let endpoint = resolver.watch("peer:1");
        let results = &results;
        let send = |result| async move { results.send(result).unwrap() };

        let (first, ()) = tokio::join!(biased; endpoint.resolve(), send(Err(io::Error::other("unknown"))));
        assert_eq!(first.unwrap_err().to_string(), "look up peer: unknown");

        let (second, ()) = tokio::join!(biased; endpoint.resolve(), send(Ok(vec![NEW.into()])));
        assert_eq!(second.unwrap(), [SocketAddr::from((NEW, 1))]);
    }

    #[tokio::test]
    async fn refused_connect_fails_at_once_and_causes_a_lookup() {
        let (resolver, results) = scripted(ON_DEMAND);
        let endpoint = resolver.watch("peer:1");
        answer(&endpoint, &results, Ok(vec![OLD.into(), NEW.into()])).await;

        let attempts = AtomicUsize::new(0);
        let refuse = |_| {
            attempts.fetch_add(1, Ordering::Relaxed);
            async { io::Result::<()>::Err(io::ErrorKind::ConnectionRefused.into()) }
        };
        assert_eq!(endpoint.connect_with(refuse).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(attempts.into_inner(), 2);

        answer(&endpoint, &results, Ok(vec![NEW.into()])).await;
    }

    #[tokio::test]
    async fn connect_to_a_silent_address_is_overtaken_by_the_new_answer() {
        let (resolver, results) = scripted(ON_DEMAND);
        let endpoint = resolver.watch("peer:1");
        answer(&endpoint, &results, Ok(vec![OLD.into()])).await;
        results.send(Ok(vec![NEW.into()])).unwrap();

        let only_new_responds = |address: SocketAddr| async move {
            if address.ip() == IpAddr::from(OLD) {
                std::future::pending::<()>().await;
            }
            Ok(address)
        };
        assert_eq!(endpoint.connect_with(only_new_responds).await.unwrap(), SocketAddr::from((NEW, 1)));
    }

    #[test]
    fn hanging_lookups_hold_one_thread_per_host_and_none_of_the_blocking_pool() {
        let (started, hanging) = mpsc::channel();
        let lookup = move |host: &str| {
            if host == "healthy" {
                return Ok(vec![NEW.into()]);
            }
            started.send(()).unwrap();
            loop {
                thread::park();
            }
        };
        let resolver = Resolver::new(lookup, ON_DEMAND);
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build();

        runtime.unwrap().block_on(async {
            for attempt in 0..30 {
                let endpoint = resolver.watch(&format!("host-{}:1", attempt % 3));
                endpoint.refresh();
                assert!(tokio::time::timeout(Duration::ZERO, endpoint.connect()).await.is_err());
            }
            tokio::task::spawn_blocking(|| ()).await.unwrap();
            resolver.watch("healthy:1").resolve().await.unwrap();
        });
        assert_eq!(hanging.iter().take(3).count(), 3);
        assert_eq!(hanging.try_iter().count(), 0);
    }

    #[tokio::test]
    async fn host_is_forgotten_only_after_its_last_endpoint_is_dropped() {
        let tick = Duration::from_millis(1);
        let intervals = Intervals { regular: tick, prompt: tick, unused: Duration::ZERO };
        let resolver = Resolver::new(|_| Ok(vec![NEW.into()]), intervals);
        let endpoint = resolver.watch("peer:1");
        for _ in 0..3 {
            endpoint.looked_up().await;
        }

        drop(endpoint);
        while !resolver.0.hosts.lock().is_empty() {
            sleep(tick).await;
        }
        resolver.watch("peer:1").resolve().await.unwrap();
    }

    #[tokio::test]
    async fn ip_addresses_and_invalid_addresses_are_not_looked_up() {
        let (resolver, _results) = scripted(ON_DEMAND);
        for fixed in ["127.0.0.1:9876", "[::1]:9876"] {
            assert_eq!(resolver.watch(fixed).known(), [fixed.parse().unwrap()]);
        }
        for invalid in ["", "peer", "peer:", "peer:65536"] {
            let error = resolver.watch(invalid).connect().await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput, "{invalid}");
        }
        assert!(resolver.0.hosts.lock().is_empty());
    }

    #[tokio::test]
    async fn shared_resolver_asks_the_operating_system() {
        let found = watch("localhost:9876").resolve().await.unwrap();
        assert!(
            found.iter().all(|address| address.ip().is_loopback() && address.port() == 9876),
            "{found:?}"
        );
    }
}
