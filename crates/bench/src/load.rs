//! The load generator. Each connection has its own thread and a window of in-flight requests, and runs in a closed loop
//! or at a fixed rate. It works on Remoting frames and is independent of the server implementation.

mod connection;
mod lockstep;
mod pace;
mod pop;
mod pull;
mod read;
mod send;
mod target;

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use hdrhistogram::Histogram;
use protocol::codes::ResponseCode;
use protocol::frame::FrameView;

pub use connection::{Connection, Slot};
pub use lockstep::{Delivered, Lockstep};
pub use pace::Pace;
pub use pop::Popper;
pub use pull::{BATCH, Puller, pull_header};
pub use read::GroupConsumer;
pub use send::{Messages, Sender, send_header};
pub use target::{Stream, Target};

/// How the frames of a load reach the socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writes {
    /// All frames that are ready go in one write, as with a pipelining client.
    Coalesced,
    /// One write per frame, as Java's client does.
    PerFrame,
}

/// Concurrency and pacing of a load, independent of the request type.
#[derive(Clone, Copy, Debug)]
pub struct LoadProfile {
    /// Number of connections.
    pub connections: usize,
    /// Maximum number of in-flight requests per connection.
    pub window: usize,
    /// How frames are written.
    pub writes: Writes,
    /// Request rate of each connection.
    pub pace: Pace,
}

impl LoadProfile {
    /// Returns a closed loop with coalesced writes.
    pub const fn pipelined(connections: usize, window: usize) -> Self {
        Self { connections, window, writes: Writes::Coalesced, pace: Pace::Window }
    }
}

/// When a load ends.
#[derive(Clone, Copy, Debug)]
pub enum StopCondition {
    /// After a warm-up followed by a measured period.
    Time {
        /// Not counted.
        warm_up: Duration,
        /// Counted.
        measured: Duration,
    },
    /// After this many requests on every connection.
    Requests(u64),
}

/// Generates the requests and interprets the responses of one connection.
pub trait Workload: Send {
    /// Appends the next request. Its opaque id must be `slot`'s.
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>);

    /// Handles the response to a request and returns how many messages it represents.
    ///
    /// # Errors
    /// Fails on an error response or a malformed one. The error is counted and the load continues.
    fn on_response(&mut self, slot: Slot, response: &FrameView<'_>) -> Result<u64, String>;

    /// Returns whether this window slot has no more requests. Called after each response. A connection ends when all
    /// its slots are done.
    fn is_done(&self, _: Slot) -> bool {
        false
    }
}

/// Checks that a response is successful. The error contains its code and remark.
pub fn check_success(response: &FrameView<'_>) -> Result<(), String> {
    match ResponseCode(response.header.code) {
        ResponseCode::SUCCESS => Ok(()),
        code => Err(format!("{code}: {}", response.header.remark.as_deref().unwrap_or_default())),
    }
}

/// Results of a load.
pub struct LoadResult {
    /// Messages sent or received in the measured time.
    pub messages: u64,
    /// The measured time.
    pub elapsed: Duration,
    /// Time from request to response in nanoseconds.
    pub latency: Histogram<u64>,
    /// Number of rejected requests, including those outside the measured time.
    pub errors: u64,
    /// Description of the first error.
    pub first_error: Option<String>,
}

impl LoadResult {
    /// Fails if any request was rejected.
    pub fn ensure_no_errors(self) -> Result<Self> {
        match &self.first_error {
            None => Ok(self),
            Some(error) => bail!("{} requests were rejected, the first with {error}", self.errors),
        }
    }

    /// Returns the throughput.
    pub fn per_second(&self) -> f64 {
        self.messages as f64 / self.elapsed.as_secs_f64()
    }

    /// Returns a quantile of the latency in microseconds.
    pub fn latency_us(&self, quantile: f64) -> f64 {
        self.latency.value_at_quantile(quantile) as f64 / 1000.0
    }
}

const WARM_UP: u8 = 0;
const MEASURE: u8 = 1;
const STOP: u8 = 2;
/// No new requests are sent, but outstanding responses still count, because they may be the slowest.
const DRAIN: u8 = 3;

/// The current phase of a load, shared by all its threads.
pub(crate) struct Phase(AtomicU8);

impl Phase {
    fn is_measured(&self) -> bool {
        matches!(self.0.load(Ordering::Relaxed), MEASURE | DRAIN)
    }

    fn is_over(&self) -> bool {
        matches!(self.0.load(Ordering::Relaxed), STOP | DRAIN)
    }
}

/// Runs one load, with `workload(i)` on connection `i`. `at_boundary` is called at the start and end of the measured
/// time, to sample the server's resource usage.
///
/// # Errors
/// Fails if a connection fails before the load ends.
pub fn run<W: Workload>(
    target: impl Into<Target>,
    profile: LoadProfile,
    stop: StopCondition,
    workload: impl Fn(usize) -> W,
    mut at_boundary: impl FnMut() -> Result<()>,
) -> Result<LoadResult> {
    let (first_phase, limit) = match stop {
        StopCondition::Time { .. } => (WARM_UP, u64::MAX),
        StopCondition::Requests(count) => (MEASURE, count),
    };
    let target = target.into();
    let phase = Phase(AtomicU8::new(first_phase));
    let connections = (0..profile.connections)
        .map(|i| Connection::open(&target, profile, limit, workload(i)))
        .collect::<Result<Vec<_>>>()?;
    std::thread::scope(|scope| {
        let phase = &phase;
        let threads: Vec<_> =
            connections.into_iter().map(|connection| scope.spawn(move || connection.run(phase))).collect();
        let elapsed = run_phases(phase, stop, &mut at_boundary);
        if elapsed.is_err() {
            phase.0.store(STOP, Ordering::Relaxed);
        }
        let started = Instant::now();
        let mut total = LoadResult::empty();
        for thread in threads {
            match thread.join() {
                Ok(outcome) => total.add(outcome?),
                Err(_) => bail!("a load thread panicked"),
            }
        }
        total.elapsed = match elapsed? {
            Some(elapsed) => elapsed,
            None => {
                at_boundary()?;
                started.elapsed()
            }
        };
        Ok(total)
    })
}

/// Runs a load on one connection until the background workload `other` returns.
///
/// # Errors
/// The connection failed, or `other` did.
pub fn during(
    target: impl Into<Target>,
    profile: LoadProfile,
    workload: impl Workload,
    other: impl FnOnce() -> Result<()>,
) -> Result<LoadResult> {
    let (phase, started) = (Phase(AtomicU8::new(MEASURE)), Instant::now());
    let connection = Connection::open(&target.into(), profile, u64::MAX, workload)?;
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| connection.run(&phase));
        let worked = other();
        phase.0.store(DRAIN, Ordering::Relaxed);
        let outcome = thread.join().unwrap_or_else(|_| bail!("a load thread panicked"))?;
        worked.map(|()| LoadResult { elapsed: started.elapsed(), ..outcome })
    })
}

// Returns the measured time, or `None` when the requests are counted instead.
fn run_phases(
    phase: &Phase,
    stop: StopCondition,
    at_boundary: &mut impl FnMut() -> Result<()>,
) -> Result<Option<Duration>> {
    let StopCondition::Time { warm_up, measured } = stop else {
        at_boundary()?;
        return Ok(None);
    };
    std::thread::sleep(warm_up);
    at_boundary()?;
    let begin = Instant::now();
    phase.0.store(MEASURE, Ordering::Relaxed);
    std::thread::sleep(measured);
    phase.0.store(STOP, Ordering::Relaxed);
    let elapsed = begin.elapsed();
    at_boundary()?;
    Ok(Some(elapsed))
}

impl LoadResult {
    /// Returns the outcome of no load at all.
    pub fn empty() -> Self {
        Self { messages: 0, elapsed: Duration::ZERO, latency: new_histogram(), errors: 0, first_error: None }
    }

    /// Adds the counts of another load. Leaves `elapsed` unchanged, because only the caller knows whether the two ran
    /// concurrently.
    pub fn add(&mut self, other: LoadResult) {
        self.messages += other.messages;
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
        // Both have the same bounds, so every value fits.
        let _ = self.latency.add(&other.latency);
    }
}

pub(crate) fn new_histogram() -> Histogram<u64> {
    // 1 µs to 100 s with two digits: fits into the CPU's cache.
    Histogram::new_with_bounds(1_000, 100_000_000_000, 2).expect("the bounds are constants that fit")
}
