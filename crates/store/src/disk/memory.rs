//! An in-memory disk that simulates power loss: each unsynced 4 KiB page and directory entry may or may not survive. A
//! seed decides which do, so failures are reproducible.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::{Create, Disk, File, Space};

const PAGE: usize = 4096;

/// An in-memory disk. Clones share the same files.
#[derive(Clone)]
pub struct MemoryDisk(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    capacity: u64,
    /// Space that files of other programs take.
    foreign: u64,
    names: BTreeMap<PathBuf, Arc<MemoryFile>>,
    durable_names: BTreeMap<PathBuf, Arc<MemoryFile>>,
    locks: BTreeSet<PathBuf>,
}

struct MemoryFile(Mutex<Content>);

#[derive(Default)]
struct Content {
    current: Vec<u8>,
    durable: Vec<u8>,
    /// The space that the file takes. The rest is a hole.
    allocated: usize,
    /// The position of a byte that cannot be read until it is written.
    unreadable: Option<usize>,
}

impl MemoryDisk {
    /// Creates an empty disk of `capacity` bytes.
    pub fn new(capacity: u64) -> MemoryDisk {
        MemoryDisk(Arc::new(Mutex::new(State { capacity, ..State::default() })))
    }

    /// Changes the capacity.
    pub fn set_capacity(&self, capacity: u64) {
        self.0.lock().capacity = capacity;
    }

    /// Sets how much space the files of other programs take.
    pub fn set_foreign_bytes(&self, bytes: u64) {
        self.0.lock().foreign = bytes;
    }

    /// Makes reads of a byte of a file fail until it is written again, as a bad sector does.
    pub fn break_sector(&self, path: &Path, at: u64) {
        self.0.lock().names.get(path).inspect(|file| file.0.lock().unreadable = Some(at as usize));
    }

    /// Simulates a power loss. `seed` decides which unsynced pages and directory entries survive. Handles opened
    /// earlier must not be used afterwards.
    pub fn lose_power(&self, mut seed: u64) {
        let mut state = self.0.lock();
        state.locks.clear();

        let names: BTreeSet<PathBuf> =
            state.names.keys().chain(state.durable_names.keys()).cloned().collect();
        let mut surviving = BTreeMap::new();
        for name in names {
            let current = state.names.get(&name);
            let durable = state.durable_names.get(&name);
            let same = matches!((current, durable), (Some(a), Some(b)) if Arc::ptr_eq(a, b));
            let file = if same || random(&mut seed) { current } else { durable };
            if let Some(file) = file {
                surviving.insert(name, file.clone());
            }
        }

        surviving.values().for_each(|file| file.lose_power(&mut seed));
        state.durable_names.clone_from(&surviving);
        state.names = surviving;
    }
}

impl Content {
    fn resize(&mut self, len: usize) {
        self.allocated = self.allocated.min(len);
        if self.current.is_empty() {
            // Unlike `resize`, this touches no page.
            self.current = vec![0; len];
        }
        self.current.resize(len, 0);
    }
}

impl MemoryFile {
    fn lose_power(&self, seed: &mut u64) {
        let mut content = self.0.lock();
        let mut surviving = content.durable.clone();
        if content.current.len() != surviving.len() && random(seed) {
            surviving.resize(content.current.len(), 0);
        }

        for at in (0..content.current.len().min(surviving.len())).step_by(PAGE) {
            let end = (at + PAGE).min(content.current.len()).min(surviving.len());
            if surviving[at..end] != content.current[at..end] && random(seed) {
                surviving[at..end].copy_from_slice(&content.current[at..end]);
            }
        }

        content.allocated = content.allocated.min(surviving.len());
        content.current.clone_from(&surviving);
        content.durable = surviving;
    }
}

fn random(seed: &mut u64) -> bool {
    *seed = seed.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
    (*seed >> 33) & 1 == 0
}

impl State {
    fn used(&self) -> u64 {
        self.foreign + self.names.values().map(|f| f.0.lock().allocated as u64).sum::<u64>()
    }
}

impl Disk for MemoryDisk {
    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        let mut state = self.0.lock();
        let file = match state.names.get(path) {
            Some(file) => file.clone(),
            None if create == Create::No => return Err(io::ErrorKind::NotFound.into()),
            None => {
                let file = Arc::new(MemoryFile(Mutex::default()));
                state.names.insert(path.to_owned(), file.clone());
                file
            }
        };

        if create == Create::Fresh {
            file.0.lock().resize(0);
        }
        Ok(Arc::new(Handle { disk: self.clone(), file }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let state = self.0.lock();
        let inside = state.names.keys().filter(|p| p.parent() == Some(dir));
        Ok(inside.filter_map(|p| Some(p.file_name()?.to_str()?.to_owned())).collect())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.lock().names.remove(path).map(|_| ()).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.0.lock();
        let file = state.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
        state.names.insert(to.to_owned(), file);
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.0.lock();
        state.durable_names.retain(|p, _| p.parent() != Some(dir));
        let inside: Vec<_> = state
            .names
            .iter()
            .filter(|(p, _)| p.parent() == Some(dir))
            .map(|(p, f)| (p.clone(), f.clone()))
            .collect();
        state.durable_names.extend(inside);
        Ok(())
    }

    fn space(&self, _: &Path) -> io::Result<Space> {
        let state = self.0.lock();
        Ok(Space { total: state.capacity, free: state.capacity.saturating_sub(state.used()) })
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        if !self.0.lock().locks.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(Guard(self.clone(), path.to_owned())))
    }
}

struct Guard(MemoryDisk, PathBuf);

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.0.lock().locks.remove(&self.1);
    }
}

struct Handle {
    disk: MemoryDisk,
    file: Arc<MemoryFile>,
}

impl Handle {
    fn extend(&self, len: usize) -> io::Result<()> {
        let state = self.disk.0.lock();
        let missing = len.saturating_sub(self.file.0.lock().allocated) as u64;
        if missing > 0 && state.used() + missing > state.capacity {
            return Err(io::ErrorKind::StorageFull.into());
        }

        let mut content = self.file.0.lock();
        content.allocated = content.allocated.max(len);
        if content.current.len() < len {
            content.resize(len);
        }
        Ok(())
    }
}

impl File for Handle {
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        let at = at as usize;
        self.extend(at + bytes.len())?;
        let mut content = self.file.0.lock();
        content.current[at..at + bytes.len()].copy_from_slice(bytes);
        content.unreadable.take_if(|byte| (at..at + bytes.len()).contains(byte));
        Ok(())
    }

    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let content = self.file.0.lock();
        let from = content.current.get(at as usize..).unwrap_or_default();
        let n = from.len().min(buffer.len());
        if content.unreadable.is_some_and(|byte| (at as usize..at as usize + n).contains(&byte)) {
            return Err(rustix::io::Errno::IO.into());
        }
        buffer[..n].copy_from_slice(&from[..n]);
        Ok(n)
    }

    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.read_at(buffer, at)
    }

    fn sync(&self) -> io::Result<()> {
        let mut content = self.file.0.lock();
        let current = content.current.clone();
        content.durable = current;
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.extend(len as usize)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.0.lock().resize(len as usize);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.0.lock().current.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn power_loss_keeps_synced_data_and_may_drop_the_rest() {
        let disk = MemoryDisk::new(1 << 20);
        let dir = Path::new("/d");
        let file = disk.open(&dir.join("kept"), Create::IfMissing).unwrap();
        file.write_at(&[1; 3 * PAGE], 0).unwrap();
        file.sync().unwrap();
        disk.sync_dir(dir).unwrap();
        file.write_at(&[2; PAGE], PAGE as u64).unwrap();
        let (mut outcomes, mut names) = (BTreeSet::new(), BTreeSet::new());
        for seed in 0..8 {
            let copy = disk.open(&dir.join("kept"), Create::No).unwrap();
            copy.write_at(&[2; PAGE], PAGE as u64).unwrap();
            disk.open(&dir.join("unsynced"), Create::IfMissing).unwrap().sync().unwrap();
            disk.lose_power(seed);
            names.insert(disk.list(dir).unwrap());
            disk.open(&dir.join("unsynced"), Create::IfMissing).unwrap();
            disk.remove(&dir.join("unsynced")).unwrap();
            disk.sync_dir(dir).unwrap();
            let mut page = [0; PAGE];
            let file = disk.open(&dir.join("kept"), Create::No).unwrap();
            file.read_at(&mut page, 0).unwrap();
            assert_eq!(page, [1; PAGE]);
            file.read_at(&mut page, PAGE as u64).unwrap();
            outcomes.insert(page[0]);
            file.write_at(&[1; PAGE], PAGE as u64).unwrap();
            file.sync().unwrap();
        }
        assert_eq!(outcomes, BTreeSet::from([1, 2]), "an unsynced page may be there or not");
        let both = [vec!["kept".to_owned()], vec!["kept".to_owned(), "unsynced".to_owned()]];
        assert_eq!(names, BTreeSet::from(both), "an unsynced name may be there or not");
    }
}
