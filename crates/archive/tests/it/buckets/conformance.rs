//! The behaviour that every bucket must have.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use archive::bucket::memory::Memory;
use archive::bucket::{Bucket, BucketError};
use archive::codec::Codec;
use archive::{Archive, Error, Location};
use bytes::Bytes;
use futures_util::future::join_all;
use settings::archive_url::{Provider, of_directory};
use testkit::s3;

use super::server::{Server, error};
use super::storage::Storage;
use super::{credentials, location};

const HOUR_MS: i64 = 3_600_000;

#[tokio::test]
async fn memory_conforms() {
    let memory = Memory::default();
    memory.now_ms.store(jiff::Timestamp::now().as_millisecond(), Relaxed);
    check(Arc::new(memory)).await;
}

#[tokio::test]
async fn a_directory_conforms() {
    let directory = tempfile::tempdir().unwrap();
    let url = of_directory(&directory.path().join("100%20 备份"));
    check(Location { url, ..Location::default() }.bucket().unwrap()).await;
    assert!(directory.path().join("100%20 备份/g/object").is_file());
}

/// `CONFORMANCE_URL` and `CONFORMANCE_ENDPOINT` select an empty prefix on another server. Its credentials come from the
/// environment.
#[tokio::test]
async fn a_real_server_conforms() {
    if let Ok(url) = std::env::var("CONFORMANCE_URL") {
        let endpoint = Some(std::env::var("CONFORMANCE_ENDPOINT").expect("CONFORMANCE_ENDPOINT is set"));
        return check(Location { url, endpoint, ..Location::default() }.bucket().unwrap()).await;
    }
    let server = s3::Server::start();
    let open = |url: &str| location(url, &server.endpoint(), &server.credentials_dir()).bucket().unwrap();
    // Each prefix begins with the next, whose listing must not include it.
    for prefix in ["eu/订单%20+a2", "eu/订单%20+a/"] {
        check(open(&server.url(prefix))).await;
    }
    assert_eq!(open(&server.url("")).read("eu/订单%20+a/g/object", None).await.unwrap(), "0123456789");
    check_missing(open("s3://absent/orders")).await;
}

#[tokio::test]
async fn mocks_of_the_other_services_conform() {
    let credentials = credentials();
    for (scheme, provider, condition) in [
        ("gs", Provider::Google, ("x-goog-if-generation-match", "0")),
        ("az", Provider::Azure, ("if-none-match", "*")),
        ("s3", Provider::S3, ("x-oss-forbid-overwrite", "true")),
        ("s3", Provider::S3, ("x-cos-forbid-overwrite", "true")),
    ] {
        println!("{scheme} with {condition:?}");
        let storage = Storage::new(provider, condition);
        // What a console's "create directory" leaves.
        storage.objects.lock().insert("orders/".to_owned(), Bytes::new());
        let server = Server::start(move |request| storage.respond(request)).await;
        let open =
            |path| location(&format!("{scheme}://{path}"), &server.endpoint, credentials.path()).bucket();
        check(open("archive/orders").unwrap()).await;
        check_missing(open("absent/orders").unwrap()).await;
    }
}

#[tokio::test]
async fn storage_without_conditional_writes_is_rejected_and_nothing_is_overwritten() {
    let storage = Arc::new(Storage::new(Provider::S3, ("x-never-sent", "true")));
    storage.objects.lock().insert("g/journal/1".to_owned(), "entry".into());
    let before = storage.objects.lock().clone();
    let (ignoring, rejecting) = (storage.clone(), storage.clone());
    let ignoring = Server::start(move |request| ignoring.respond(request)).await;
    let rejecting = Server::start(move |request| {
        if request.headers().contains_key("if-none-match") {
            error(501, "NotImplemented")
        } else {
            rejecting.respond(request)
        }
    });
    let credentials = credentials();
    for (server, evidence) in
        [(ignoring, "it overwrote a test object"), (rejecting.await, "501 NotImplemented")]
    {
        let archive = location("s3://archive", &server.endpoint, credentials.path()).open().unwrap();
        let Err(Error::Unsupported(why)) = archive.group("g").probe(1).await else { panic!("{evidence}") };
        assert!(why.contains("does not support conditional writes") && why.contains(evidence), "{why}");
        assert_eq!(*storage.objects.lock(), before);
    }
}

/// Checks an empty bucket, and leaves `g/object` in it.
async fn check(bucket: Arc<dyn Bucket>) {
    assert_eq!(Archive::new("url", bucket.clone(), Codec::default()).group("g").probe(7).await, Ok(()));
    assert_eq!(bucket.list("").await, Ok(vec![]));
    check_reads(bucket.as_ref()).await;
    check_creates(bucket.as_ref()).await;
    check_lists_and_deletes(bucket.as_ref()).await;
}

async fn check_reads(bucket: &dyn Bucket) {
    bucket.create("g/object", "0123456789".into()).await.unwrap();
    for (range, expected) in [
        (None, "0123456789"),
        (Some(2..5), "234"),
        (Some(9..10), "9"),
        (Some(7..100), "789"),
        (Some(7..u64::MAX), "789"),
        (Some(4..4), ""),
        (Some(10..20), ""),
        (Some(50..60), ""),
    ] {
        assert_eq!(bucket.read("g/object", range.clone()).await, Ok(expected.into()), "{range:?}");
        assert_eq!(bucket.read("g/absent", range.clone()).await, Err(BucketError::NotFound), "{range:?}");
    }
    let large: Bytes = (0..1_000_003_u32).map(|at| (at % 251) as u8).collect();
    bucket.create("g/large", large.clone()).await.unwrap();
    assert!(bucket.read("g/large", None).await.unwrap() == large);
    bucket.delete("g/large").await.unwrap();
}

async fn check_creates(bucket: &dyn Bucket) {
    assert_eq!(bucket.create("g/object", "other".into()).await, Err(BucketError::Exists));
    assert_eq!(bucket.read("g/object", None).await.unwrap(), "0123456789");
    let results = join_all((0..4_u8).map(|writer| bucket.create("g/race", vec![writer].into()))).await;
    let winner = bucket.read("g/race", None).await.unwrap()[0];
    let expected = (0..4).map(|writer| if writer == winner { Ok(()) } else { Err(BucketError::Exists) });
    assert_eq!(results, Vec::from_iter(expected));
    bucket.delete("g/race").await.unwrap();
}

async fn check_lists_and_deletes(bucket: &dyn Bucket) {
    let names = ["h/a/%x|y z", "h/a/1", "h/a/deep/er/2", "h/ab/3", "h2/4"];
    for name in names {
        bucket.create(name, name.into()).await.unwrap();
    }
    for (directory, expected) in [("h", &names[..4]), ("h/a", &names[..3]), ("h/none", &[])] {
        let mut listed = bucket.list(directory).await.unwrap();
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        let found: Vec<_> =
            listed.iter().map(|object| (object.name.as_str(), object.bytes as usize)).collect();
        assert_eq!(found, Vec::from_iter(expected.iter().map(|name| (*name, name.len()))));
        let now_ms = jiff::Timestamp::now().as_millisecond();
        assert!(listed.iter().all(|object| (object.modified_ms - now_ms).abs() < HOUR_MS), "{listed:?}");
    }
    for name in names.into_iter().chain(names) {
        assert_eq!(bucket.delete(name).await, Ok(()), "{name}");
    }
    assert_eq!(bucket.read(names[0], None).await, Err(BucketError::NotFound));
    let left: Vec<_> = bucket.list("").await.unwrap().into_iter().map(|object| object.name).collect();
    assert_eq!(left, ["g/object"]);
}

/// A missing bucket must not look like an empty archive.
async fn check_missing(bucket: Arc<dyn Bucket>) {
    let results = [
        bucket.create("g/a", "a".into()).await,
        bucket.read("g/a", None).await.map(drop),
        bucket.read("g/a", Some(0..0)).await.map(drop),
        bucket.list("g").await.map(drop),
        bucket.delete("g/a").await,
    ];
    for result in results {
        let Err(BucketError::Failed(why)) = result else { panic!("{result:?}") };
        assert!(why.ends_with("; create the bucket absent, or correct the URL"), "{why}");
    }
}
