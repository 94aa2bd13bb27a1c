//! Runs a measurement that may block on the disk on its own thread. A scrape must succeed while the disk hangs, because
//! other metrics report that fault.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use tracing::warn;

/// The latest result of a measurement, of which at most one runs at a time.
#[derive(Default)]
pub(super) struct Sampler<T> {
    latest: Arc<T>,
    /// The start of the running measurement, and the channel for its result.
    running: Option<(Instant, Receiver<T>)>,
}

impl<T: Send + Sync + 'static> Sampler<T> {
    /// Starts `measure` with the previous result unless a measurement is running, waits for up to `timeout`, and returns
    /// the latest result.
    pub fn sample(&mut self, timeout: Duration, measure: impl FnOnce(&T) -> T + Send + 'static) -> Arc<T> {
        self.wait(Duration::ZERO);
        if self.running.is_none() {
            let (sender, receiver) = mpsc::sync_channel(1);
            let previous = self.latest.clone();
            let thread = std::thread::Builder::new().name("metrics".to_owned());
            match thread.spawn(move || drop(sender.send(measure(&previous)))) {
                Ok(_) => self.running = Some((Instant::now(), receiver)),
                Err(e) => warn!("cannot start a thread, the consumer lag metrics keep their values: {e}"),
            }
        }

        self.wait(timeout);
        self.latest.clone()
    }

    /// Returns for how long the unfinished measurement has run, or zero without one.
    pub fn running_for(&self) -> Duration {
        self.running.as_ref().map_or(Duration::ZERO, |(started, _)| started.elapsed())
    }

    fn wait(&mut self, timeout: Duration) {
        match self.running.as_ref().map(|(_, receiver)| receiver.recv_timeout(timeout)) {
            Some(Ok(result)) => {
                self.latest = Arc::new(result);
                self.running = None;
            }
            Some(Err(RecvTimeoutError::Disconnected)) => self.running = None,
            Some(Err(RecvTimeoutError::Timeout)) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use testkit::wait::DEADLINE;

    use super::*;

    #[test]
    fn blocked_measurement_yields_the_previous_result_and_is_not_started_twice() {
        let (mut sampler, short) = (Sampler::<u32>::default(), Duration::from_millis(1));
        assert_eq!(*sampler.sample(DEADLINE, |previous| previous + 1), 1);
        let (unblock, blocked) = mpsc::channel();
        assert_eq!(*sampler.sample(short, move |_| blocked.recv().unwrap()), 1);
        assert_eq!(*sampler.sample(short, |_| 99), 1);
        assert!(sampler.running_for() >= 2 * short);
        unblock.send(7).unwrap();
        assert_eq!(*sampler.sample(DEADLINE, |previous| *previous), 7);
        assert_eq!(sampler.running_for(), Duration::ZERO);
    }
}
