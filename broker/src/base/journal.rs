//! On-disk journal of a table: one JSON line per change, `{"k":key,"v":value,"c":crc}`, with a null value for a
//! removal. `c` is the CRC-32 of the line up to `,"c":`; older releases omit it. The last line for a key wins, and a
//! torn last line was never acknowledged. The file is rewritten when most lines are obsolete.
//!
//! `<table>.end`, a [`Marker`], holds the length and CRC-32 of the durable part, so that lost lines are detected.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use store::disk::marker::Marker;
use store::disk::real::RealDisk;
use store::disk::{self, Create, Disk, File};

/// The file is rewritten once it has this many lines more than twice the live entries.
const SLACK: usize = 1000;
const CHECKSUM: &[u8] = br#","c":"#;

/// Append-only file that persists a table.
pub struct Journal {
    path: PathBuf,
    file: Arc<dyn File>,
    /// The `<table>.end` marker. `None` if it could not be created, as on a full disk.
    end: Option<Marker>,
    lines: usize,
    /// Length of the complete lines. Anything beyond it is left over from a failed append.
    valid_len: u64,
    crc: crc32fast::Hasher,
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Line<K, V> {
    k: K,
    v: Option<V>,
    c: Option<u32>,
}

/// Reason why a table, or another file that a broker needs at startup, cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// Disk I/O failed.
    #[error("{path}: {source}")]
    Io {
        /// Path of the table's file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The access control files are invalid or unreadable.
    #[error("{0}")]
    Access(String),
    /// A line in the middle is damaged.
    #[error("{path}, line {line}: {error}; correct that line and remove its field c, or remove the line")]
    Damaged {
        /// Path of the table's file.
        path: PathBuf,
        /// Line number, starting at 1.
        line: usize,
        /// The parse or checksum error.
        error: String,
    },
}

impl Journal {
    /// Opens or creates a table's file and returns its entries.
    pub fn open<V: DeserializeOwned + Serialize>(
        path: &Path,
    ) -> Result<(Journal, BTreeMap<String, V>), LoadError> {
        let fail = |source| LoadError::Io { path: path.to_owned(), source };
        let text = disk::read_all(&RealDisk, path).map_err(fail)?.unwrap_or_default();
        // An unterminated last line was never acknowledged, and must be truncated before the next append.
        let valid_len = whole_lines(&text).len();
        if valid_len < text.len() {
            tracing::warn!(path = %path.display(), "last line was not complete");
        }

        let mut table = BTreeMap::new();
        let mut lines = 0;
        for line in text[..valid_len].split_inclusive(|b| *b == b'\n') {
            lines += 1;
            match decode::<String, V>(line) {
                Ok(Line { k, v: Some(v), .. }) => _ = table.insert(k, v),
                Ok(Line { k, v: None, .. }) => _ = table.remove(&k),
                Err(error) => return Err(LoadError::Damaged { path: path.to_owned(), line: lines, error }),
            }
        }

        let file = RealDisk.open(path, Create::IfMissing).map_err(fail)?;
        let end = Marker::open(&RealDisk, &end_path(path)).ok().map(|(marker, _)| marker);
        sync_directory(path).map_err(fail)?;
        // A killed process may have left lines that are not durable yet. If the disk fails, the next append reports it.
        let is_durable = file.sync().is_ok();
        let mut journal =
            Journal { path: path.to_owned(), file, end, lines, valid_len: 0, crc: Default::default() };
        journal.advance(&text[..valid_len]);
        if is_durable {
            journal.write_end();
        }
        journal.truncate_partial().map_err(fail)?;

        // A broker must start even on a full disk, so a failed rewrite is left for later.
        if lines > table.len()
            && let Err(e) = journal.rewrite(&table)
        {
            tracing::warn!(path = %path.display(), "not rewritten: {e}");
        }
        Ok((journal, table))
    }

    /// Appends changes. Durable on return. On error, none of them takes effect.
    pub fn append<'c, V: Serialize + 'c>(
        &mut self,
        changes: impl Iterator<Item = (&'c str, Option<&'c V>)>,
    ) -> io::Result<()> {
        let mut text = Vec::new();
        let mut lines = 0;
        for (k, v) in changes {
            encode(k, v, &mut text)?;
            lines += 1;
        }
        if text.is_empty() {
            return Ok(());
        }

        self.truncate_partial()?;
        if let Err(e) = self.file.write_at(&text, self.valid_len).and_then(|()| self.file.sync()) {
            // If this fails too, the next append tries again before it writes.
            let _ = self.truncate_partial();
            return Err(e);
        }

        self.advance(&text);
        self.write_end();
        self.lines += lines;
        Ok(())
    }

    fn advance(&mut self, lines: &[u8]) {
        self.valid_len += lines.len() as u64;
        self.crc.update(lines);
    }

    fn write_end(&self) {
        if let Some(end) = &self.end {
            // A failure is harmless: the previous marker still describes a valid prefix.
            let _ = end.write([self.valid_len, self.crc.clone().finalize().into()]);
        }
    }

    /// Truncates what a failed append left behind, because a partial line would corrupt the next one.
    fn truncate_partial(&self) -> io::Result<()> {
        if self.file.len()? > self.valid_len { self.file.set_len(self.valid_len) } else { Ok(()) }
    }

    /// Stores the entries of a table that were changed in memory, and compacts the file if that is due. `live` is the
    /// table's size and `all` its content. After a failure, `mark_unsaved` gets the keys that the next call must repeat.
    pub fn save_changed<V: Serialize>(
        &mut self,
        changed: Vec<(String, Option<V>)>,
        live: usize,
        all: impl FnOnce() -> BTreeMap<String, V>,
        mark_unsaved: impl FnOnce(Vec<String>),
    ) -> io::Result<()> {
        if let Err(e) = self.append(changed.iter().map(|(key, value)| (key.as_str(), value.as_ref()))) {
            mark_unsaved(changed.into_iter().map(|(key, _)| key).collect());
            return Err(e);
        }

        if self.is_stale(live) { self.rewrite(&all()) } else { Ok(()) }
    }

    /// Returns whether most lines are obsolete, so that [`Journal::rewrite`] is due.
    pub fn is_stale(&self, live: usize) -> bool {
        self.lines > 2 * live + SLACK
    }

    /// Atomically replaces the file with the live entries: write a temporary file, sync, rename, sync the directory.
    pub fn rewrite<V: Serialize>(&mut self, table: &BTreeMap<String, V>) -> io::Result<()> {
        let mut text = Vec::new();
        for (k, v) in table {
            encode(k, Some(v), &mut text)?;
        }

        self.end.as_ref().map_or(Ok(()), reset_end)?;
        let file = disk::replace_without_dir_sync(&RealDisk, &self.path, &text)?;

        // The old file is unlinked, so switch appends to the new one even if a later step fails.
        self.file = file;
        self.lines = table.len();
        self.valid_len = 0;
        self.crc = Default::default();
        let synced = sync_directory(&self.path);
        self.advance(&text);
        self.write_end();
        synced
    }
}

/// Kind of damage in a table's file.
#[derive(Debug, PartialEq, Eq)]
pub enum Damage {
    /// Lines fail their checksums.
    Lines,
    /// The lines are intact, but some that were durable are missing.
    Incomplete,
}

/// Checks a table's file for damage. Writes nothing, except to create a missing `<table>.end`.
pub fn check(path: &Path) -> io::Result<Option<Damage>> {
    let text = disk::read_all(&RealDisk, path)?.unwrap_or_default();
    let mut has_checksums = text.is_empty();
    for line in whole_lines(&text).split_inclusive(|b| *b == b'\n') {
        let Ok(line) = decode::<IgnoredAny, IgnoredAny>(line) else { return Ok(Some(Damage::Lines)) };
        has_checksums |= line.c.is_some();
    }

    // A file without any checksum was rewritten by an older release.
    let is_older = !has_checksums && text.contains(&b'\n');
    let [len, crc] =
        Marker::open(&RealDisk, &end_path(path)).ok().and_then(|(_, end)| end).unwrap_or_default();
    let is_whole = text.get(..len as usize).is_some_and(|durable| u64::from(crc32fast::hash(durable)) == crc);
    Ok((!is_whole && !is_older).then_some(Damage::Incomplete))
}

/// Copies a damaged table's file to `backup` and keeps only the intact lines in the original. Durable on return.
pub fn salvage(path: &Path, backup: &Path) -> io::Result<()> {
    let text = disk::read_all(&RealDisk, path)?.unwrap_or_default();
    disk::replace(&RealDisk, backup, &text)?;

    reset_end(&Marker::open(&RealDisk, &end_path(path))?.0)?;
    let lines = whole_lines(&text).split_inclusive(|b| *b == b'\n');
    let intact: Vec<_> = lines.filter(|line| decode::<IgnoredAny, IgnoredAny>(line).is_ok()).collect();
    disk::replace(&RealDisk, path, &intact.concat())
}

fn encode<V: Serialize>(key: &str, value: Option<&V>, out: &mut Vec<u8>) -> io::Result<()> {
    let begin = out.len();
    out.extend(br#"{"k":"#);
    serde_json::to_writer(&mut *out, key)?;
    out.extend(br#","v":"#);
    serde_json::to_writer(&mut *out, &value)?;

    let crc = crc32fast::hash(&out[begin..]);
    out.extend([CHECKSUM, format!("{crc}}}\n").as_bytes()].concat());
    Ok(())
}

fn decode<K: DeserializeOwned, V: DeserializeOwned>(text: &[u8]) -> Result<Line<K, V>, String> {
    let line: Line<K, V> = serde_json::from_slice(text).map_err(|e| e.to_string())?;
    let actual = || memchr::memmem::rfind(text, CHECKSUM).map(|end| crc32fast::hash(&text[..end]));
    if line.c.is_none() || line.c == actual() {
        Ok(line)
    } else {
        Err("the checksum does not match".to_owned())
    }
}

fn whole_lines(text: &[u8]) -> &[u8] {
    &text[..memchr::memrchr(b'\n', text).map_or(0, |at| at + 1)]
}

/// Resets the end marker. Must precede replacing the table's file, which would otherwise look like damage.
fn reset_end(end: &Marker) -> io::Result<()> {
    end.write([0, 0]).and_then(|()| end.sync())
}

fn end_path(table: &Path) -> PathBuf {
    table.with_extension("end")
}

fn sync_directory(table: &Path) -> io::Result<()> {
    RealDisk.sync_dir(table.parent().unwrap_or(Path::new(".")))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, OpenOptions};
    use std::io::Write;

    use super::*;

    #[test]
    fn last_line_of_a_key_wins_and_torn_line_is_truncated() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.jsonl");
        let (mut journal, table) = Journal::open::<i32>(&path).unwrap();
        assert!(table.is_empty());
        journal.append([("a", Some(&1)), ("b", Some(&2)), ("a", Some(&3)), ("b", None)].into_iter()).unwrap();
        drop(journal);
        OpenOptions::new().append(true).open(&path).unwrap().write_all(b"{\"k\":\"c\",\"v\":").unwrap();
        let (mut journal, table) = Journal::open::<i32>(&path).unwrap();
        assert_eq!(table, BTreeMap::from([("a".to_owned(), 3)]));
        journal.append([("d", Some(&4))].into_iter()).unwrap();
        drop(journal);
        let (_, table) = Journal::open::<i32>(&path).unwrap();
        assert_eq!(table.len(), 2);
        let lines = [r#"{"k":"a","v":3"#, r#"{"k":"d","v":4"#];
        let lines = lines.map(|line| format!("{line},\"c\":{}}}\n", crc32fast::hash(line.as_bytes())));
        assert_eq!(fs::read_to_string(&path).unwrap(), lines.concat());
    }

    #[test]
    fn every_flipped_bit_and_every_truncation_is_noticed_and_intact_lines_are_salvaged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.jsonl");
        let (mut journal, _) = Journal::open::<i32>(&path).unwrap();
        journal.append([("a", Some(&1)), ("b", Some(&2)), ("a", None)].into_iter()).unwrap();
        let text = fs::read(&path).unwrap();
        assert_eq!(check(&path).unwrap(), None);
        for at in 0..text.len() {
            fs::write(&path, &text[..at]).unwrap();
            assert_eq!(check(&path).unwrap(), Some(Damage::Incomplete), "truncated to {at}");
            for bit in 0..8 {
                let mut flipped = text.clone();
                flipped[at] ^= 1 << bit;
                fs::write(&path, flipped).unwrap();
                assert!(check(&path).unwrap().is_some(), "bit {bit} of byte {at}");
            }
        }
        fs::write(&path, String::from_utf8(text).unwrap().replacen(r#""v":1"#, r#""v":7"#, 1)).unwrap();
        salvage(&path, &dir.path().join("t.damaged")).unwrap();
        assert_eq!(check(&path).unwrap(), None);
        assert_eq!(Journal::open::<i32>(&path).unwrap().1, BTreeMap::from([("b".to_owned(), 2)]));
    }

    #[test]
    fn partial_line_of_failed_append_does_not_corrupt_later_lines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.jsonl");
        let (mut journal, _) = Journal::open::<i32>(&path).unwrap();
        journal.append([("a", Some(&1))].into_iter()).unwrap();
        // Simulate an append that failed on a full disk.
        OpenOptions::new().append(true).open(&path).unwrap().write_all(b"{\"k\":\"b\",\"v").unwrap();
        journal.append([("c", Some(&3))].into_iter()).unwrap();
        drop(journal);
        let (_, table) = Journal::open::<i32>(&path).unwrap();
        assert_eq!(table, BTreeMap::from([("a".to_owned(), 1), ("c".to_owned(), 3)]));
    }

    #[test]
    fn appends_after_a_rewrite_are_persisted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.jsonl");
        let (mut journal, _) = Journal::open::<i32>(&path).unwrap();
        journal.rewrite(&BTreeMap::from([("a".to_owned(), 1)])).unwrap();
        journal.append([("b", Some(&2))].into_iter()).unwrap();
        let (_, table) = Journal::open::<i32>(&path).unwrap();
        assert_eq!(table.len(), 2);
    }

    #[test]
    fn damaged_line_is_reported_with_its_number() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.jsonl");
        fs::write(&path, "{\"k\":\"a\",\"v\":1}\n#\n{\"k\":\"b\",\"v\":2}\n").unwrap();
        let Err(LoadError::Damaged { line, .. }) = Journal::open::<i32>(&path) else { panic!() };
        assert_eq!(line, 2);
    }
}
