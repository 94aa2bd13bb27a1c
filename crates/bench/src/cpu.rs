//! CPU pinning. Results vary by a factor of 2.7 with thread placement, so every measured thread is pinned.

use anyhow::{Context, Result};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// Pins the calling thread, and every thread and process that it starts from now on.
pub fn pin(cpu: usize) -> Result<()> {
    restrict_to(&[cpu])
}

/// Runs `act` pinned to `cpus`, then restores the calling thread's affinity. Threads and processes started by `act` stay
/// pinned.
pub fn pinned_to<T>(cpus: &[usize], act: impl FnOnce() -> Result<T>) -> Result<T> {
    let before = sched_getaffinity(None).context("read the cpus of this thread")?;
    restrict_to(cpus)?;
    let result = act();
    sched_setaffinity(None, &before).context("restore the cpus of this thread")?;
    result
}

/// Returns how many CPUs this process may use.
pub fn count() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the CPUs on which the calling thread may run. There is at least one.
pub fn allowed() -> Result<Vec<usize>> {
    let set = sched_getaffinity(None).context("read the cpus of this thread")?;
    Ok((0..CpuSet::MAX_CPU).filter(|cpu| set.is_set(*cpu)).collect())
}

fn restrict_to(cpus: &[usize]) -> Result<()> {
    let mut set = CpuSet::new();
    cpus.iter().for_each(|cpu| set.set(*cpu));
    sched_setaffinity(None, &set)
        .with_context(|| format!("pin to the cpus {cpus:?}: does this machine have them?"))
}
