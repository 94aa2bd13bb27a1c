//! Listings of many pages, and finding broker groups.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Instant;

use archive::codec::Codec;
use archive::entry::{Class, Extent, Pack};
use archive::journal::{self, CHECKPOINTS, ENTRIES};
use archive::maintenance::{self, Outcome};
use archive::{Location, State, removal, verify};
use bytes::Bytes;
use percent_encoding::percent_decode_str;
use testkit::campaign;
use testkit::s3::mock::{Behaviour, Mock};

use super::server::{Request, Response, Server, error, response};
use super::{credentials, location};
use crate::packs::master::{Fake, START_MS};

/// That of a segment of 1 GiB: 32 data objects and the index.
const OBJECTS_PER_PACK: u64 = 33;
const PAGE: u64 = 1000;

/// An S3 bucket that stores only small objects. It computes the listing and the content of its packs.
struct Synthetic {
    stored: BTreeMap<String, Bytes>,
    packs: u64,
    objects_per_pack: u64,
    /// The content of every object of a pack.
    block: Bytes,
}

fn pack_name(number: u64) -> String {
    format!("packs/0000000001-{number:010}-0000000000000001")
}

impl Synthetic {
    fn respond(&mut self, request: &Request) -> Response {
        let name = request.uri().path().trim_start_matches("/bucket").trim_start_matches('/');
        match (request.method().as_str(), self.stored.get(name)) {
            ("GET", _) if name.is_empty() => response(200, &[], self.page(request.uri().query().unwrap())),
            ("GET", Some(content)) => {
                let range = format!("bytes 0-{}/{}", content.len() - 1, content.len());
                let status = if request.headers().contains_key("range") { 206 } else { 200 };
                response(status, &[("content-range", &range)], content.clone())
            }
            ("GET", None) if name.starts_with("b/packs/") => response(200, &[], self.block.clone()),
            ("GET", None) => error(404, "NoSuchKey"),
            ("PUT", Some(_)) => error(412, "PreconditionFailed"),
            ("PUT", None) => {
                self.stored.insert(name.to_owned(), request.body().clone());
                response(200, &[], "")
            }
            _ => {
                self.stored.remove(name);
                response(204, &[], "")
            }
        }
    }

    fn page(&self, query: &str) -> String {
        let parameter = |name: &str| {
            let value = query.split('&').find_map(|pair| pair.strip_prefix(name))?;
            Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
        };
        let prefix = parameter("prefix=").unwrap_or_default();
        let first = parameter("continuation-token=").map_or(0, |token| token.parse().unwrap());
        let total = if prefix == "b/" { self.packs * self.objects_per_pack } else { 0 };

        let stored = self.stored.iter().filter(|(name, _)| first == 0 && name.starts_with(&prefix));
        let computed = (first..total.min(first + PAGE)).map(|number| {
            let rest = (number % self.objects_per_pack)
                .checked_sub(1)
                .map_or("index".to_owned(), |n| format!("9/{n}"));
            (format!("b/{}/{rest}", pack_name(number / self.objects_per_pack)), self.block.len())
        });

        let mut xml = "<ListBucketResult>".to_owned();
        for (name, size) in stored.map(|(name, content)| (name.clone(), content.len())).chain(computed) {
            let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
            write!(xml, "<Contents><Key>{name}</Key><Size>{size}</Size>{time}</Contents>").unwrap();
        }
        if first + PAGE < total {
            write!(xml, "<NextContinuationToken>{}</NextContinuationToken>", first + PAGE).unwrap();
        }
        xml + "</ListBucketResult>"
    }

    /// Adds a checkpoint that has all packs, each with one byte of the log.
    fn name_packs(&mut self, mut state: State) {
        let bytes = self.block.len() as u64;
        let objects = self.objects_per_pack - 1;
        let class = Class { class: 9, objects: objects as u32, bytes: bytes * objects };
        let pack = Some(Pack { classes: vec![class], partial: true, directory: 0 });
        let extent = Extent { first_ms: START_MS, last_ms: START_MS, bytes, pack, ..Extent::default() };
        let extents =
            (0..self.packs).map(|n| Extent { name: pack_name(n), from: n, to: n + 1, ..extent.clone() });
        state.timeline.extents = extents.map(Arc::new).collect();

        let path = format!("b/{}", journal::name(CHECKPOINTS, state.next - 1));
        let (text, _) = Codec::default().sign(&path, &state);
        println!("{} packs: a checkpoint of {} KiB", self.packs, text.len() >> 10);
        self.stored.insert(path, text.into());
    }
}

fn memory_kib(field: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    status.split_once(field).unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
}

/// Checks by how much the resident memory of this process grows during `work`. Each test has a process of its own.
async fn within_kib<T>(what: &str, limit: u64, work: impl Future<Output = T>) -> T {
    let before = memory_kib("VmRSS:");
    let began = Instant::now();
    let mut peak = before;
    let mut work = std::pin::pin!(work);
    let sampled = std::future::poll_fn(|context| {
        let polled = work.as_mut().poll(context);
        peak = peak.max(memory_kib("VmRSS:"));
        polled
    });
    let result = sampled.await;

    println!("{what}: from {before} to {peak} KiB, in {:?}", began.elapsed());
    assert!(peak - before < limit, "{what}");
    result
}

async fn check_and_verify(packs: u64, objects_per_pack: u64) {
    let master = Fake::new(1 << 20, Codec::default());
    master.end_segment();
    master.remove_before(1 << 20);
    let writer = master.begin().await;
    writer.ship().await.unwrap();

    let stored =
        master.bucket.memory.objects.lock().clone().into_iter().map(|(name, (content, _))| (name, content));
    let mut bucket =
        Synthetic { stored: stored.collect(), packs, objects_per_pack, block: writer.group.encode("", b"x") };
    bucket.name_packs(State::clone(&writer.state()));
    let bucket = parking_lot::Mutex::new(bucket);
    let server = Server::without_recording(move |request| bucket.lock().respond(request)).await;

    let credentials = credentials();
    let group = location("s3://bucket", &server.endpoint, credentials.path()).open().unwrap().group("b");
    // Holding the listing takes about 300 bytes per object.
    let limit = (12 << 10) + packs * 2;

    let contents = within_kib("delete", 12 << 10, removal::contents(&group)).await.unwrap();
    assert_eq!(contents.objects, packs * objects_per_pack + 6);

    let writer = within_kib("term", limit, master.begin_in(&group)).await;
    assert_eq!(within_kib("pass", limit, maintenance::pass(&writer)).await, Ok(Outcome::default()));
    assert_eq!(archive::assessment::assess(&group, &writer.state()).problem, None);

    let report = within_kib("verify", limit, verify::verify(&group, false, &mut |_, _| {})).await.unwrap();
    assert_eq!((report.objects, report.problems), (2 * packs + 1, vec![]));
    println!("peak of the process, with the server: {} KiB", memory_kib("VmHWM:"));
}

#[tokio::test]
async fn memory_does_not_grow_with_the_objects_listed() {
    check_and_verify(1000, campaign::size(100, 10_000)).await;
}

#[tokio::test]
async fn memory_grows_only_slowly_with_the_packs() {
    check_and_verify(campaign::size(3_000, 10_000_000) / OBJECTS_PER_PACK, OBJECTS_PER_PACK).await;
}

#[tokio::test]
async fn a_directory_of_many_pages_is_listed_once_and_deleted_while_it_is_listed() {
    let root = tempfile::tempdir().unwrap();
    let mut names = Vec::from_iter((0..2500).map(|n| format!("{}/9/{n}", pack_name(n / 250))));
    for path in names.iter().map(|name| root.path().join("b").join(name)) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, "").unwrap();
    }

    let location = Location { url: settings::archive_url::of_directory(root.path()), ..Location::default() };
    let group = location.open().unwrap().group("b");
    names.sort();
    assert!(group.list("").await.unwrap().iter().map(|object| &object.name).eq(&names));

    let mut deleted = 0;
    removal::remove(&group, &mut |count| deleted += count).await.unwrap();
    assert_eq!((deleted, group.list("").await), (2500, Ok(vec![])));
}

#[tokio::test]
async fn broker_groups_are_found_by_a_marker_or_a_journal() {
    let root = tempfile::tempdir().unwrap();
    let mock = Mock::start(Behaviour::default());
    let directory = Location { url: settings::archive_url::of_directory(root.path()), ..Location::default() };
    for location in [directory, location(&mock.url("a/b"), &mock.endpoint(), &mock.credentials_dir())] {
        let archive = location.open().unwrap();
        archive.group("marked").mark().await.unwrap();
        archive.group("unmarked").put(&journal::name(ENTRIES, 7), "x".into()).await.unwrap();
        archive.group("foreign").put("journal/notes.txt", "x".into()).await.unwrap();
        assert_eq!(archive.groups().await.unwrap(), ["marked", "unmarked"]);
    }
}
