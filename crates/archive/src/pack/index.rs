//! The index of a pack: pages, each one block of the [`crate::codec`], and then the directory that lists them. The
//! journal has the directory's offset.
//!
//! | Page | Content |
//! |---|---|
//! | rows | JSON: a [`Row`] for each queue that has records in this pack or an earlier one, sorted by topic and queue |
//! | keys | sorted pairs of [`key_hash`] and block number, 4 bytes each, big-endian |
//! | positions | the same, with the position of a record in the pack instead of a hash |
//! | blocks | JSON: the [`Place`] of each block, by number |
//! | topics | JSON: the topics of each class |
//! | directory | JSON: [`Directory`] |

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::message::Record;
use protocol::properties;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::task::yield_now;

use crate::codec::unknown_content;
use crate::entry::Extent;
use crate::{Error, Group, Result};

/// The class of everything that consumers cannot read.
pub const INTERNAL: u8 = 0;
/// Rows and blocks on one page of rows, unless a single row has more.
const ROWS_PER_PAGE: usize = 256;
const PAIRS_PER_PAGE: usize = 4096;
pub const PLACES_PER_PAGE: usize = 1024;

/// A block within an object.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub at: u32,
    pub len: u32,
    /// Size of the content.
    pub bytes: u32,
}

/// A block of records within a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub class: u8,
    pub object: u32,
    #[serde(flatten)]
    pub span: Span,
}

/// The records of a queue with the offsets `first..end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Block {
    pub first: u64,
    pub end: u64,
    pub last_ms: i64,
    #[serde(flatten)]
    pub place: Place,
}

/// A queue at the end of a pack. An idle queue has a row too, so that a binary search can find an offset's pack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub topic: String,
    pub queue: u32,
    /// Physical offset of the queue's first record. Earlier records belong to a deleted topic with the same name.
    pub since: u64,
    /// Physical offset of its last record.
    pub last: u64,
    /// Its next queue offset.
    pub next: u64,
    /// The class of its last record.
    pub class: u8,
    /// Physical offset from which all of its records have that class.
    pub class_since: u64,
    pub blocks: Vec<Block>,
}

/// A range of the log whose records are in these objects, each given by its class and number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub from: u64,
    pub to: u64,
    pub crc: u32,
    pub objects: Vec<(u8, u32)>,
}

/// The parts of a pack, and the pages of its index, each with its first key.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Directory {
    /// CRC-32 of the pack's range.
    pub crc: u32,
    pub parts: Vec<Part>,
    pub rows: Vec<((String, u32), Span)>,
    pub keys: Vec<(u32, Span)>,
    pub positions: Vec<(u32, Span)>,
    pub blocks: Vec<Span>,
    pub topics: Span,
}

/// The rows by topic and queue.
pub type Rows = BTreeMap<(String, u32), Row>;
/// The topics by class.
pub type Topics = BTreeMap<u8, BTreeSet<String>>;

/// An index in memory.
#[derive(Default)]
pub struct Index {
    pub parts: Vec<Part>,
    pub rows: Rows,
    pub keys: Vec<(u32, u32)>,
    pub positions: Vec<(u32, u32)>,
    pub blocks: Vec<Place>,
    pub topics: Topics,
}

/// Returns the name of a pack's index.
pub fn name(pack: &str) -> String {
    format!("{pack}/index")
}

/// Returns the name of one of a pack's data objects.
pub fn data_name(pack: &str, class: u8, object: u32) -> String {
    format!("{pack}/{class}/{object}")
}

/// Returns the hash under which a key is indexed.
pub fn key_hash(topic: &str, key: &str) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    [topic, " ", key].iter().for_each(|text| crc.update(text.as_bytes()));
    crc.finalize()
}

/// Returns the unique key and the keys of a record.
pub fn keys_of<'r>(record: &Record<'r>) -> impl Iterator<Item = &'r str> + use<'r> {
    let reserved = properties::reserved(record.properties);
    let keys = reserved.keys.unwrap_or_default().split(' ');
    reserved.uniq_key.into_iter().chain(keys).filter(|key| !key.is_empty())
}

/// Returns the block numbers that a page of pairs has for a key.
pub fn blocks_of(page: &[u8], key: u32) -> Vec<u32> {
    let pairs = page.as_chunks::<8>().0;
    let pairs = &pairs[pairs.partition_point(|pair| pair[..4] < key.to_be_bytes()[..])..];
    let pairs = pairs.iter().map(|pair| u64::from_be_bytes(*pair));
    pairs.take_while(|pair| pair >> 32 == u64::from(key)).map(|pair| pair as u32).collect()
}

/// Parses a page of JSON from the object at `path`.
pub fn parse<T: DeserializeOwned>(path: &str, page: &[u8]) -> Result<T> {
    serde_json::from_slice(page).map_err(|e| unknown_content(path, e))
}

impl Span {
    /// Appends a block to the object at `path`, and returns where it is.
    pub fn push(group: &Group, path: &str, content: &[u8], object: &mut Vec<u8>) -> Span {
        let at = object.len();
        group.codec().push_block(path, content, object);
        Span { at: at as u32, len: (object.len() - at) as u32, bytes: content.len() as u32 }
    }

    pub fn range(self) -> Range<u64> {
        self.at.into()..u64::from(self.at) + u64::from(self.len)
    }
}

impl Directory {
    /// Returns where the directory of a pack is. The size of its content is an estimate.
    pub fn span(pack: &Extent) -> Span {
        let at = pack.pack.as_ref().map_or(0, |pack| pack.directory);
        let len = pack.bytes.saturating_sub(at) as u32;
        Span { at: at as u32, len, bytes: len.saturating_mul(4) }
    }

    /// Parses the directory of a pack, and checks that it is the one that the journal names.
    pub fn parse(pack: &Extent, path: &str, page: &[u8]) -> Result<Directory> {
        let directory: Directory = parse(path, page)?;
        let end = directory
            .parts
            .iter()
            .try_fold(pack.from, |at, part| (part.from == at && part.to > at).then_some(part.to));
        if directory.crc != pack.crc || end != Some(pack.to) {
            return Err(Error::damaged(path, "is not the index that the journal names"));
        }
        Ok(directory)
    }

    /// Downloads the directory of a pack.
    pub async fn read(group: &Group, pack: &Extent) -> Result<Directory> {
        let name = name(&pack.name);
        let page = group.read_block(&name, Some(Directory::span(pack).range())).await?;
        Directory::parse(pack, &group.path(&name), &page)
    }
}

/// Downloads all rows of a pack, without their blocks.
pub async fn read_rows(group: &Group, pack: &Extent) -> Result<Rows> {
    let (name, pages) = (name(&pack.name), Directory::read(group, pack).await?.rows);
    let (path, mut rows) = (group.path(&name), Rows::new());
    let Some((_, last)) = pages.last() else { return Ok(rows) };
    let object = group.read(&name, Some(0..last.range().end)).await?.unwrap_or_default();
    for (_, span) in pages {
        let block = object.get(span.at as usize..span.range().end as usize).unwrap_or_default();
        let page: Vec<Row> = parse(&path, &group.codec().open_block(&path, span.at.into(), block)?)?;
        for row in page {
            rows.insert((row.topic.clone(), row.queue), Row { blocks: Vec::new(), ..row });
        }
        yield_now().await;
    }
    Ok(rows)
}

/// Downloads the topics of a pack's classes.
pub async fn read_topics(group: &Group, pack: &Extent) -> Result<Topics> {
    let (name, span) = (name(&pack.name), Directory::read(group, pack).await?.topics);
    parse(&group.path(&name), &group.read_block(&name, Some(span.range())).await?)
}

impl Index {
    /// Returns the content of the index at `path`, and the offset of its directory. `crc` is that of the pack's range.
    pub async fn encode(self, group: &Group, path: &str, crc: u32) -> (Vec<u8>, u64) {
        let mut object = Vec::new();
        let mut push = |content: &[u8]| Span::push(group, path, content, &mut object);
        let mut directory = Directory { crc, parts: self.parts, ..Directory::default() };
        let (mut rows, mut page, mut weight) = (self.rows.into_values(), Vec::new(), 0);
        while let Some(row) = rows.next() {
            weight += 1 + row.blocks.len();
            page.push(row);
            if weight >= ROWS_PER_PAGE || rows.len() == 0 {
                directory.rows.push(((page[0].topic.clone(), page[0].queue), push(&json(&page))));
                (page, weight) = (Vec::new(), 0);
                yield_now().await;
            }
        }
        for (mut pairs, pages) in
            [(self.keys, &mut directory.keys), (self.positions, &mut directory.positions)]
        {
            pairs.sort_unstable();
            pairs.dedup();
            for page in pairs.chunks(PAIRS_PER_PAGE) {
                let content: Vec<_> = page
                    .iter()
                    .map(|(key, block)| (u64::from(*key) << 32 | u64::from(*block)).to_be_bytes())
                    .collect();
                pages.push((page[0].0, push(content.as_flattened())));
                yield_now().await;
            }
        }
        for page in self.blocks.chunks(PLACES_PER_PAGE) {
            directory.blocks.push(push(&json(&page)));
            yield_now().await;
        }
        directory.topics = push(&json(&self.topics));
        let at = push(&json(&directory)).at;
        (object, at.into())
    }
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("an index has only string and integer keys")
}
