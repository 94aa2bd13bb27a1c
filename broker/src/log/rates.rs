//! Message throughput: totals since startup, and rates over the last 10 s, 1 min and 10 min.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Windows of the rates in seconds, as in Java.
const WINDOWS: [u64; 3] = [10, 60, 600];

/// Counters since startup, and the periodic samples from which rates are computed.
#[derive(Default)]
pub struct Rates {
    /// Messages stored.
    pub put: AtomicU64,
    /// Messages delivered to consumers.
    pub got: AtomicU64,
    /// Pulls that returned messages.
    pub found: AtomicU64,
    /// Pulls that returned no messages.
    pub missed: AtomicU64,
    samples: Mutex<VecDeque<Sample>>,
    days: Mutex<Days>,
}

/// Totals of stored and delivered messages at the start of today and yesterday (UTC).
#[derive(Default)]
struct Days {
    /// Days since the Unix epoch; `None` before the first sample.
    day: Option<i64>,
    today: [u64; 2],
    yesterday: [u64; 2],
}

/// Totals at one time.
#[derive(Debug, Clone, Copy)]
pub struct Sample {
    at: Instant,
    totals: [u64; 4],
}

impl Rates {
    /// Records the current totals. Call it every 10 s. `now_ms` is the wall clock.
    pub fn sample(&self, now: Instant, now_ms: i64) {
        let [put, got, ..] = self.totals();
        let mut days = self.days.lock();
        let day = now_ms.div_euclid(86_400_000);
        // The broker already serves requests before the first sample, and those messages belong to today.
        if days.day.replace(day).is_some_and(|previous| previous != day) {
            days.yesterday = std::mem::replace(&mut days.today, [put, got]);
        }
        drop(days);

        let mut samples = self.samples.lock();
        samples.push_back(Sample { at: now, totals: self.totals() });
        let oldest = Duration::from_secs(WINDOWS[2] + WINDOWS[0]);
        while samples.front().is_some_and(|s| now.duration_since(s.at) > oldest) {
            samples.pop_front();
        }
    }

    fn totals(&self) -> [u64; 4] {
        [&self.put, &self.got, &self.found, &self.missed].map(|n| n.load(Ordering::Relaxed))
    }

    /// Returns the totals of stored and delivered messages at the start of today and of yesterday.
    pub fn day_start_totals(&self) -> [[u64; 2]; 2] {
        let days = self.days.lock();
        [days.today, days.yesterday]
    }

    /// Returns the rates of put, got, found and missed, each over the three windows, per second.
    pub fn per_second(&self, now: Instant) -> [[f64; 3]; 4] {
        let samples = self.samples.lock();
        let totals = self.totals();

        let mut rates = [[0.0; 3]; 4];
        for (s, window) in WINDOWS.into_iter().enumerate() {
            let since = now.checked_sub(Duration::from_secs(window));
            let Some(from) =
                samples.iter().rev().find(|x| since.is_some_and(|t| x.at <= t)).or(samples.front())
            else {
                continue;
            };

            let seconds = now.duration_since(from.at).as_secs_f64();
            for (k, rate) in rates.iter_mut().enumerate().filter(|_| seconds > 0.0) {
                rate[s] = (totals[k] - from.totals[k]) as f64 / seconds;
            }
        }
        rates
    }

    /// Returns the rate of all pulls over the three windows.
    pub fn pulls_per_second(&self, now: Instant) -> [f64; 3] {
        let [_, _, found, missed] = self.per_second(now);
        std::array::from_fn(|i| found[i] + missed[i])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_taken_over_their_span() {
        let (rates, start) = (Rates::default(), Instant::now());
        assert_eq!(rates.per_second(start), [[0.0; 3]; 4]);
        for i in 0..=6 {
            rates.sample(start + Duration::from_secs(10 * i), 0);
            rates.put.fetch_add(if i < 5 { 100 } else { 700 }, Ordering::Relaxed);
        }
        let now = start + Duration::from_secs(70);
        let [put, got, ..] = rates.per_second(now);
        assert_eq!(put, [70.0, (400.0 + 1400.0) / 60.0, 1900.0 / 70.0]);
        assert_eq!(got, [0.0; 3]);
    }

    #[test]
    fn messages_before_the_first_sample_count_for_today() {
        let rates = Rates::default();
        rates.put.store(1, Ordering::Relaxed);
        rates.sample(Instant::now(), 5 * 86_400_000);
        assert_eq!(rates.day_start_totals(), [[0, 0], [0, 0]]);
    }

    #[test]
    fn each_day_begins_with_the_totals_of_its_first_sample() {
        let (rates, now, day) = (Rates::default(), Instant::now(), 86_400_000);
        rates.sample(now, 5 * day + 7);
        rates.put.store(10, Ordering::Relaxed);
        rates.sample(now, 6 * day - 1);
        assert_eq!(rates.day_start_totals(), [[0, 0], [0, 0]]);
        rates.sample(now, 6 * day);
        rates.got.store(4, Ordering::Relaxed);
        rates.sample(now, 7 * day + 1);
        assert_eq!(rates.day_start_totals(), [[10, 4], [10, 0]]);
    }
}
