//! Detects a corrupt `controller.redb`, as opposed to one that temporarily cannot be opened, and moves it aside. The
//! controller then starts empty with a new node id, and the leader adds it as a learner.

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use redb::{DatabaseError, StorageError};

/// Number of damaged files to retain, named `controller.redb.damaged-1` (the newest) and so on.
const MAX_SET_ASIDE: u32 = 3;
/// The version of redb's file format that this release writes.
const REDB_VERSION: u8 = 3;
/// Offsets of the version byte in the two commit slots of redb's header.
const REDB_VERSION_OFFSETS: [usize; 2] = [64, 192];

/// Returns whether an error from opening the file means that its content is damaged. Lock conflicts, missing
/// permissions, I/O failures and newer formats do not count: they can affect all controllers at once, and the content
/// is still intact.
pub(super) fn is_damage(error: &(dyn Error + 'static), file: &Path) -> bool {
    match error.downcast_ref() {
        Some(DatabaseError::Storage(StorageError::Corrupted(_))) => !has_later_redb_format(file),
        Some(DatabaseError::Storage(StorageError::Io(e))) => {
            matches!(e.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
        }
        // No release wrote an earlier format.
        Some(DatabaseError::UpgradeRequired(_)) => true,
        _ => error.downcast_ref::<serde_json::Error>().is_some_and(|e| e.is_syntax() || e.is_eof()),
    }
}

/// Returns whether the file was written by a newer redb, which redb itself reports as corruption. The next version
/// numbers differ from the current one in more than one bit, so a single flipped bit is not mistaken for them.
fn has_later_redb_format(file: &Path) -> bool {
    let mut header = [0; 256];
    let is_later = |version: u8| version > REDB_VERSION && (version ^ REDB_VERSION).count_ones() > 1;
    File::open(file).and_then(|mut file| file.read_exact(&mut header)).is_ok()
        && header.starts_with(b"redb")
        && REDB_VERSION_OFFSETS.iter().any(|at| is_later(header[*at]))
}

/// Renames the file, durably, and returns its new path.
pub(super) fn set_aside(file: &Path) -> io::Result<PathBuf> {
    let copy = |number: u32| file.with_extension(format!("redb.damaged-{number}"));
    for number in (1..MAX_SET_ASIDE).rev().filter(|number| copy(*number).exists()) {
        fs::rename(copy(number), copy(number + 1))?;
    }
    fs::rename(file, copy(1))?;
    File::open(file.parent().unwrap_or(Path::new(".")))?.sync_all()?;
    Ok(copy(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::disk::{Disk, META, put};

    fn files(dir: &Path) -> usize {
        fs::read_dir(dir).unwrap().count()
    }

    #[tokio::test]
    async fn damaged_database_is_replaced_and_copies_are_limited() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("controller.redb");
        let id = Disk::open(dir.path()).await.unwrap().node_id;
        let good = fs::read(&file).unwrap();
        let flipped = |at: usize, bit: u8| {
            let mut bytes = good.clone();
            bytes[at] ^= bit;
            bytes
        };
        let header = [0, 9, 12, 13, 16, 20, 24, 28, 64, 72, 192, 200].into_iter();
        let header = header.flat_map(|at| [flipped(at, 1), flipped(at, 4)]);
        let truncated = [0, 5, 300, 4096, good.len() / 2].map(|len| good[..len].to_vec());
        for (case, bytes) in header.chain(truncated).enumerate() {
            fs::write(&file, bytes).unwrap();
            // Damage that redb can repair preserves the node id.
            Disk::open(dir.path()).await.unwrap_or_else(|e| panic!("case {case}: {e}"));
        }
        assert_eq!(files(dir.path()), 1 + MAX_SET_ASIDE as usize);

        // redb does not verify pages at runtime, so a later commit can give damaged bytes a valid checksum.
        fs::write(&file, &good).unwrap();
        let disk = Disk::open(dir.path()).await.unwrap();
        disk.write(|write| Ok(write.open_table(META)?.insert("vote", &b"z"[..]).map(drop)?)).await.unwrap();
        drop(disk);
        assert_ne!(Disk::open(dir.path()).await.unwrap().node_id, id);
    }

    #[tokio::test]
    async fn locked_forbidden_or_newer_database_is_not_moved() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("controller.redb");
        let is_rejected = async || Disk::open(dir.path()).await.is_err() && files(dir.path()) == 1;
        let disk = Disk::open(dir.path()).await.unwrap();
        assert!(is_rejected().await, "locked");
        disk.write(|write| put(write, "format", &2)).await.unwrap();
        drop(disk);
        assert!(is_rejected().await, "a later format of ours");
        let mut bytes = fs::read(&file).unwrap();
        REDB_VERSION_OFFSETS
            .iter()
            .for_each(|at| assert_eq!(std::mem::replace(&mut bytes[*at], 4), REDB_VERSION));
        fs::write(&file, bytes).unwrap();
        assert!(is_rejected().await, "a later format of redb");
        // Constructs the error directly, because file permissions do not stop root.
        assert!(!is_damage(&DatabaseError::from(io::Error::from(ErrorKind::PermissionDenied)), &file));
    }
}
