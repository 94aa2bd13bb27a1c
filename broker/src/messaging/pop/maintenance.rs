//! The background task of POP on a master.

use std::time::{Duration, Instant};

use remoting::ticks;
use tokio::sync::watch;
use tracing::warn;

use super::{PopContext, is_serving, revive};
use crate::base::clock::{blocking, now_ms};

/// Interval between scans for expired messages.
const REVIVE_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between checks for suspended pops on a stalled connection.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Revives expired messages and writes checkpoints until the role generation ends.
pub async fn run(context: &PopContext, mut ended: watch::Receiver<bool>) {
    let mut saved = Instant::now();
    let mut swept = Instant::now();
    let mut is_failing = false;
    while let Ok(state) = context.pop.state(context) {
        let has_more = state.in_flight() > 0
            && is_serving(context)
            && blocking(|| revive::round(context, &state, now_ms()));

        if !state.is_empty() && saved.elapsed() >= context.config.ha.offset_interval {
            saved = Instant::now();
            let failure = blocking(|| state.save(context)).err().filter(|_| context.role.is_master());
            if let Some(e) = failure.as_ref().filter(|_| !is_failing) {
                warn!("cannot write the POP checkpoint, a restart would redeliver more messages: {e}");
            }
            is_failing = failure.is_some();
        }

        if state.is_empty() || swept.elapsed() >= SWEEP_INTERVAL {
            swept = Instant::now();
            context.pop.polling.sweep();
        }

        let interval = if state.is_empty() { SWEEP_INTERVAL } else { REVIVE_INTERVAL };
        let pause = if has_more { tokio::time::sleep(Duration::ZERO) } else { ticks::next(interval) };
        tokio::select! {
            _ = ended.wait_for(|ended| *ended) => return,
            () = pause => {}
        }
    }
}
