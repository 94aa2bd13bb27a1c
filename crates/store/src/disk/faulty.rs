//! A disk wrapper that injects faults, for tests.

use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};

use super::{Create, Disk, File, Space};

/// A fault to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// Writes and allocations fail because the disk is full.
    NoSpace,
    /// A write writes its first half and fails.
    ShortWrite,
    /// A sync fails.
    FailedSync,
    /// Reads fail.
    FailedRead,
    /// A rename fails.
    FailedRename,
    /// Removing a file fails.
    FailedRemove,
    /// Non-blocking reads fail with `WouldBlock`.
    ColdReads,
}

/// Wraps another disk and injects faults into its operations.
#[derive(Clone)]
pub struct FaultyDisk {
    inner: Arc<dyn Disk>,
    state: Arc<Mutex<FaultState>>,
    gate: Arc<ReadGate>,
}

/// Makes the blocking reads of a disk wait until it is dropped.
#[must_use]
pub struct ReadHold(Arc<ReadGate>);

#[derive(Default)]
struct ReadGate {
    counts: Mutex<GateCounts>,
    opened: Condvar,
}

#[derive(Default)]
struct GateCounts {
    holds: usize,
    held_reads: usize,
}

impl ReadGate {
    fn pass(&self) {
        let mut counts = self.counts.lock();
        counts.held_reads += 1;
        self.opened.wait_while(&mut counts, |counts| counts.holds > 0);
        counts.held_reads -= 1;
    }
}

impl Drop for ReadHold {
    fn drop(&mut self) {
        self.0.counts.lock().holds -= 1;
        self.0.opened.notify_all();
    }
}

#[derive(Default)]
struct FaultState {
    faults: Vec<Fault>,
    /// Mutating operations left before the simulated crash.
    changes_left: Option<u64>,
}

fn dead() -> io::Error {
    io::Error::other("the process is dead")
}

impl FaultyDisk {
    /// Wraps a disk; it has no faults yet.
    pub fn new(inner: Arc<dyn Disk>) -> FaultyDisk {
        FaultyDisk { inner, state: Arc::default(), gate: Arc::default() }
    }

    /// Simulates a slow disk. Reads that do not block are unaffected; see [`Fault::ColdReads`].
    pub fn hold_reads(&self) -> ReadHold {
        self.gate.counts.lock().holds += 1;
        ReadHold(self.gate.clone())
    }

    /// Returns how many threads wait in a read.
    pub fn held_reads(&self) -> usize {
        self.gate.counts.lock().held_reads
    }

    /// Enables a fault.
    pub fn begin(&self, fault: Fault) {
        self.state.lock().faults.push(fault);
    }

    /// Disables a fault.
    pub fn end(&self, fault: Fault) {
        self.state.lock().faults.retain(|f| *f != fault);
    }

    /// Disables all faults, including the simulated crash.
    pub fn heal(&self) {
        *self.state.lock() = FaultState::default();
    }

    /// Simulates a process kill after `changes` more mutating operations. If the last one is a write, only half of it
    /// is written.
    pub fn die_after(&self, changes: u64) {
        self.state.lock().changes_left = Some(changes);
    }

    fn check(&self, fault: Fault, error: io::ErrorKind) -> io::Result<()> {
        if self.state.lock().faults.contains(&fault) { Err(error.into()) } else { Ok(()) }
    }

    /// Counts a mutating operation. Fails if `fault` is enabled, and after the simulated crash.
    fn change(&self, fault: Option<Fault>) -> io::Result<()> {
        fault.map_or(Ok(()), |fault| self.check(fault, io::ErrorKind::Other))?;
        if let Some(left) = &mut self.state.lock().changes_left {
            *left = left.checked_sub(1).ok_or_else(dead)?;
        }
        Ok(())
    }
}

impl Disk for FaultyDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.inner.create_dir_all(dir)
    }

    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        if create != Create::No {
            self.change(None)?;
        }
        Ok(Arc::new(FaultyFile { inner: self.inner.open(path, create)?, disk: self.clone() }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.inner.list(dir)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.change(Some(Fault::FailedRemove))?;
        self.inner.remove(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(Some(Fault::FailedRename))?;
        self.inner.rename(from, to)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.change(Some(Fault::FailedSync))?;
        self.inner.sync_dir(dir)
    }

    fn space(&self, dir: &Path) -> io::Result<Space> {
        self.inner.space(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.inner.lock(path)
    }
}

struct FaultyFile {
    inner: Arc<dyn File>,
    disk: FaultyDisk,
}

impl File for FaultyFile {
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.disk.check(Fault::NoSpace, io::ErrorKind::StorageFull)?;
        if let Err(e) = self.disk.check(Fault::ShortWrite, io::ErrorKind::WriteZero) {
            self.inner.write_at(&bytes[..bytes.len() / 2], at)?;
            return Err(e);
        }

        let last = self.disk.state.lock().changes_left == Some(1);
        self.disk.change(None)?;
        if last {
            self.inner.write_at(&bytes[..bytes.len() / 2], at)?;
            return Err(dead());
        }
        self.inner.write_at(bytes, at)
    }

    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.disk.gate.pass();
        self.disk.check(Fault::FailedRead, io::ErrorKind::Other)?;
        self.inner.read_at(buffer, at)
    }

    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.disk.check(Fault::ColdReads, io::ErrorKind::WouldBlock)?;
        self.disk.check(Fault::FailedRead, io::ErrorKind::Other)?;
        self.inner.try_read_at(buffer, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.change(Some(Fault::FailedSync))?;
        self.inner.sync()
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.disk.check(Fault::NoSpace, io::ErrorKind::StorageFull)?;
        self.disk.change(None)?;
        self.inner.allocate(len)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.disk.change(None)?;
        self.inner.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }
}
