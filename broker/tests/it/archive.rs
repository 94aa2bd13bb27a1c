//! Tests backups, restores and two sites with single brokers and an archive in a directory.

mod damage;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use ::archive::target::format_time;
use ::archive::{Location, removal, verify};
use broker::RunError;
use protocol::bodies::archive::{ArchiveReason, ArchiveRole, ArchiveStatus};
use protocol::codes::{RequestCode, ResponseCode};

use crate::support::managed::{ManagedBroker, write_live};
use crate::support::*;
use crate::transactions::{HALF, PRODUCER, open};

/// The volume of a cluster with one broker, and its settings.
struct Site {
    dir: PathBuf,
    settings: String,
}

impl Site {
    /// Returns a site whose archive is in `root`.
    fn new(root: &Path, owner: &str, more: &str) -> Site {
        let url = url(root);
        Site::without_archive(root, owner, &format!("archiveUrl={url}\narchiveOwner={owner}\n{more}"))
    }

    fn without_archive(root: &Path, name: &str, more: &str) -> Site {
        let dir = root.join(name);
        std::fs::create_dir_all(&dir).unwrap();
        Site { dir, settings: format!("archiveIntervalMillis=100\n{more}\n") }
    }

    async fn start(&self, more: &str) -> ManagedBroker {
        write_live(&self.dir, &self.live(more));
        ManagedBroker::start(
            &self.dir,
            &[
                ("mappedFileSizeCommitLog", "1MiB"),
                ("maxMessageSize", "256KiB"),
                ("transactionTimeOut", "1"),
                ("transactionCheckInterval", "50"),
            ],
        )
        .await
    }

    async fn set(&self, broker: &ManagedBroker, more: &str) {
        let (code, body) = broker.push(&self.live(more)).await;
        assert_eq!(code, 200, "{body}");
    }

    fn live(&self, more: &str) -> String {
        static REVISION: AtomicU64 = AtomicU64::new(1);
        let revision = REVISION.fetch_add(1, Ordering::Relaxed);
        let limits =
            "diskMaxUsedSpaceRatio=99\ndiskSpaceCleanForciblyRatio=99\ndiskSpaceWarningLevelRatio=100";
        format!("{limits}\n{}{more}\nconfigRevision={revision}", self.settings)
    }
}

fn url(root: &Path) -> String {
    format!("file://{}/archive", root.display())
}

/// Puts the archive behind a link, which can be replaced in one step.
fn point_archive_to(root: &Path, target: &str) {
    std::os::unix::fs::symlink(target, root.join("next")).unwrap();
    std::fs::rename(root.join("next"), root.join("archive")).unwrap();
}

async fn until_archive(
    broker: &ManagedBroker,
    what: &str,
    condition: impl Fn(&ArchiveStatus) -> bool,
) -> ArchiveStatus {
    broker.status_until(what, |status| status.archive.as_ref().is_some_and(&condition)).await.archive.unwrap()
}

async fn until_reason(broker: &ManagedBroker, reason: ArchiveReason) -> ArchiveStatus {
    until_archive(broker, &format!("{reason:?}"), |status| status.reason == Some(reason)).await
}

async fn primary(broker: &ManagedBroker) -> Wire {
    let is_primary = |status: &ArchiveStatus| status.role == ArchiveRole::Primary && status.reason.is_none();
    broker
        .status_until("primary", |status| status.ready && status.archive.as_ref().is_none_or(is_primary))
        .await;
    broker.connect().await
}

/// Waits until the archive has everything, and returns a time at which it had no more.
async fn archived(broker: &ManagedBroker, wire: &mut Wire) -> i64 {
    let time_ms = broker::base::clock::now_ms();
    until("the next millisecond", || broker::base::clock::now_ms() > time_ms + 1).await;
    // An idle master would confirm that time only a minute later.
    assert_eq!(wire.put("Clock", "tick", "").await.code, ResponseCode::SUCCESS);
    let has_all =
        |status: &ArchiveStatus| status.lag_bytes == Some(0) && status.restorable_to_ms > Some(time_ms);
    until_archive(broker, "archived", has_all).await;
    time_ms
}

async fn send(wire: &mut Wire, bodies: &[&str]) {
    for body in bodies {
        let response = wire.put("T", body, "").await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
    }
}

async fn bodies(wire: &mut Wire) -> Vec<String> {
    let fields = with(pull_fields("T", "0", "*", "0"), "consumerGroup", "Reader");
    let pulled = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
    pulled.messages().into_iter().map(|(_, body)| body).collect()
}

async fn commit(wire: &mut Wire, offset: &str) {
    wire.pull("T", "0", "*", "0").await;
    let fields = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", offset)];
    assert_eq!(
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await.code,
        ResponseCode::SUCCESS
    );
}

async fn committed(wire: &mut Wire) -> String {
    let fields = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("setZeroIfNotFound", "false")];
    wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &fields, b"").await.field("offset").to_owned()
}

/// Returns the name and content of every object.
fn objects(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut paths: Vec<_> = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let read = |path: PathBuf| {
        if path.is_dir() { objects(&path) } else { vec![(path.clone(), std::fs::read(path).unwrap())] }
    };
    paths.into_iter().flat_map(read).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_has_the_topic_that_was_deleted_later_and_does_not_write_to_its_source() {
    let root = tempfile::tempdir().unwrap();
    let broker = Site::new(root.path(), "one", "").start("").await;
    let mut wire = primary(&broker).await;
    send(&mut wire, &["a", "b"]).await;
    // Three segments.
    for _ in 0..9 {
        assert_eq!(wire.put("Filler", &"x".repeat(250_000), "").await.code, ResponseCode::SUCCESS);
    }
    send(&mut wire, &["c"]).await;
    let before = archived(&broker, &mut wire).await;
    wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
    send(&mut wire, &["new"]).await;
    broker.stop().await;
    let source = objects(&root.path().join("archive"));

    let from = format!("restoreUrl={}", url(root.path()));
    let at = format!("{from}\nrestoreTime={}", format_time(before));
    for (name, settings, expected) in [("early", at, &["a", "b", "c"][..]), ("latest", from, &["new"])] {
        let site = Site::without_archive(root.path(), name, &settings);
        let copy = site.start("").await;
        let mut wire = primary(&copy).await;
        assert_eq!(bodies(&mut wire).await, expected);
        send(&mut wire, &["own"]).await;
        copy.stop().await;
        let copy = site.start("").await;
        assert_eq!(bodies(&mut primary(&copy).await).await, [expected, &["own"]].concat());
        copy.stop().await;
    }
    assert!(objects(&root.path().join("archive")) == source);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forced_promotion_strands_what_the_old_primary_had_not_archived() {
    let root = tempfile::tempdir().unwrap();
    let (old_site, new_site) = (Site::new(root.path(), "old", ""), Site::new(root.path(), "new", ""));
    let old = old_site.start("").await;
    let mut wire = primary(&old).await;
    send(&mut wire, &["a", "b"]).await;
    commit(&mut wire, "1").await;
    old.stop().await;
    // Without its archive, the old primary acknowledges a message that no one else learns of.
    let old = old_site.start("archiveUrl=").await;
    send(&mut primary(&old).await, &["stranded"]).await;
    old.stop().await;

    let new = new_site.start("").await;
    let claim = until_reason(&new, ArchiveReason::Standby).await.claim.unwrap();
    new.ready().await;
    assert!(new.connect().await.next().await.is_none(), "a standby closes the connections of clients");
    new_site.set(&new, &format!("archiveDisplace={claim}")).await;
    let mut wire = primary(&new).await;
    assert_eq!(committed(&mut wire).await, "1");
    send(&mut wire, &["c", "d"]).await;
    new.stop().await;
    let new = new_site.start("").await;
    let mut wire = primary(&new).await;
    assert_eq!(
        wire.pull("T", "3", "*", "0").await.field("nextBeginOffset"),
        "1",
        "a consumer that is ahead returns"
    );
    archived(&new, &mut wire).await;

    let old = old_site.start("").await;
    let claim = until_reason(&old, ArchiveReason::Diverged).await.claim.unwrap();
    old_site.set(&old, &format!("archiveRejoin={claim}")).await;
    until_reason(&old, ArchiveReason::Standby).await;
    let stranded = objects(&root.path().join("archive/b/stranded"));
    assert!(stranded.iter().any(|(_, bytes)| bytes.windows(8).any(|text| text == b"stranded")));

    old_site.set(&old, &format!("archiveDisplace={claim}")).await;
    assert_eq!(bodies(&mut primary(&old).await).await, ["a", "b", "c", "d"]);
    wire.put("T", "ends the term", "").await;
    assert!(matches!(new.ended().await, Err(RunError::Demoted(_))));
    old.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switchover_and_the_way_back_lose_nothing() {
    let root = tempfile::tempdir().unwrap();
    let sites = ["a", "b"].map(|name| Site::new(root.path(), name, &format!("archiveSite={name}")));
    let mut standby = sites[1].start("archivePrimary=a").await;
    let mut serving = sites[0].start("archivePrimary=a").await;
    let mut sent = Vec::new();
    for (from, to, name) in [(0, 1, "b"), (1, 0, "a")] {
        let mut wire = primary(&serving).await;
        assert_eq!(bodies(&mut wire).await, sent);
        send(&mut wire, &[name]).await;
        sent.push(name);
        commit(&mut wire, &sent.len().to_string()).await;
        let setting = format!("archivePrimary={name}");
        sites[to].set(&standby, &setting).await;
        sites[from].set(&serving, &setting).await;
        assert!(matches!(serving.ended().await, Err(RunError::Demoted(_))));
        (serving, standby) = (standby, sites[from].start(&setting).await);
        assert_eq!(committed(&mut primary(&serving).await).await, sent.len().to_string());
        until_reason(&standby, ArchiveReason::Standby).await;
    }
    assert_eq!(bodies(&mut primary(&serving).await).await, sent);
    tokio::join!(serving.stop(), standby.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_promotion_at_a_time_keeps_the_later_state_restorable() {
    let root = tempfile::tempdir().unwrap();
    let old = Site::new(root.path(), "old", "").start("").await;
    let mut wire = primary(&old).await;
    send(&mut wire, &["a"]).await;
    let early = archived(&old, &mut wire).await;
    send(&mut wire, &["mistake"]).await;
    let late = archived(&old, &mut wire).await;
    old.stop().await;

    let site = Site::new(root.path(), "new", "");
    let new = site.start("restoreTime=2020-01-01T00:00:00Z").await;
    assert!(until_reason(&new, ArchiveReason::NotRestorable).await.message.contains("choose a time from"));
    // The standby first reaches the later time, and so has to go back.
    for time_ms in [late, early] {
        site.set(&new, &format!("restoreTime={}", format_time(time_ms))).await;
        until_archive(&new, "restored", |status| {
            status.message.contains(&format!("to {};", format_time(time_ms)))
        })
        .await;
    }
    let claim = until_reason(&new, ArchiveReason::Standby).await.claim.unwrap();
    site.set(&new, &format!("restoreTime={}\narchiveDisplace={claim}", format_time(early))).await;
    send(&mut primary(&new).await, &["b"]).await;
    new.stop().await;

    let from = format!("restoreUrl={}", url(root.path()));
    let at = format!("{from}\nrestoreTime={}", format_time(late));
    for (name, settings, expected) in [("abandoned", at, ["a", "mistake"]), ("current", from, ["a", "b"])] {
        let copy = Site::without_archive(root.path(), name, &settings).start("").await;
        assert_eq!(bodies(&mut primary(&copy).await).await, expected);
        copy.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_key_or_cluster_is_reported_and_nothing_is_written() {
    let root = tempfile::tempdir().unwrap();
    let key = |name: &str| {
        std::fs::write(root.path().join(name), name.repeat(32)).unwrap();
        format!("archiveKeyFile={}", root.path().join(name).display())
    };
    let owner = Site::new(root.path(), "owner", &key("k")).start("").await;
    send(&mut primary(&owner).await, &["a"]).await;
    owner.stop().await;
    let before = objects(&root.path().join("archive"));

    let wrong_key = Site::new(root.path(), "owner", &key("w")).start("").await;
    assert!(until_reason(&wrong_key, ArchiveReason::ArchiveKeyMissing).await.message.contains("another key"));
    wrong_key.stop().await;

    let site = Site::new(root.path(), "other", &key("k"));
    let other = site.start("archiveUrl=").await;
    let mut wire = primary(&other).await;
    send(&mut wire, &["x"]).await;
    site.set(&other, "").await;
    until_reason(&other, ArchiveReason::ArchiveMismatch).await;
    send(&mut wire, &["still serving"]).await;
    assert!(wire.set("archiveUrl=file:///elsewhere").await.remark.contains("no request can change"));
    other.stop().await;
    assert!(objects(&root.path().join("archive")) == before);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_is_unmounted_or_deleted_is_reported_and_not_replaced() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir(root.path().join("objects")).unwrap();
    std::fs::create_dir(root.path().join("mount-point")).unwrap();
    point_archive_to(root.path(), "objects");
    let broker = Site::new(root.path(), "one", "").start("").await;
    let mut wire = primary(&broker).await;
    send(&mut wire, &["a"]).await;
    archived(&broker, &mut wire).await;
    let claim = until_archive(&broker, "a claim", |status| status.claim.is_some()).await.claim;
    let is_gone = |status: &ArchiveStatus| {
        status.reason == Some(ArchiveReason::ArchiveDamaged)
            && status.message.contains("is gone; mount it again")
    };

    point_archive_to(root.path(), "mount-point");
    send(&mut wire, &["b"]).await;
    until_archive(&broker, "the unmounted archive", is_gone).await;
    point_archive_to(root.path(), "objects");
    assert_eq!(until_archive(&broker, "a new term", |status| status.reason.is_none()).await.claim, claim);
    archived(&broker, &mut wire).await;
    let group = Location { url: url(root.path()), ..Location::default() }.open().unwrap().group("b");
    assert_eq!(verify::verify(&group, true, &mut |_, _| {}).await.unwrap().problems, [""; 0]);

    removal::remove(&group, &mut |_| {}).await.unwrap();
    until_archive(&broker, "the deleted archive", is_gone).await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_max_lag_sends_are_rejected_while_the_storage_is_unavailable() {
    let root = tempfile::tempdir().unwrap();
    let point_to = |target| point_archive_to(root.path(), target);
    std::fs::create_dir(root.path().join("objects")).unwrap();
    point_to("objects");
    let broker = Site::new(root.path(), "one", "archiveMaxLagMillis=1000").start("").await;
    let mut wire = primary(&broker).await;
    assert_eq!(wire.put("T", "paid", HALF).await.code, ResponseCode::SUCCESS);
    point_to("/dev/null");
    with_deadline("a rejection", async { while !wire.put("T", "a", "").await.remark.contains("maxLag") {} })
        .await;
    let mut producer = broker.connect().await;
    producer.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    let lag_ms = until_reason(&broker, ArchiveReason::ArchiveBehind).await.lag_ms.unwrap();
    until_archive(&broker, "many rounds of checks", |status| status.lag_ms > Some(lag_ms + 1_000)).await;
    let asked = open(&mut wire, &[("maxNum", "10")]).await.groups["P"].asked;
    assert_eq!(asked, 0, "checks count towards the limit, although no commit can be stored");
    point_to("objects");
    with_deadline("a send", async { while wire.put("T", "a", "").await.code != ResponseCode::SUCCESS {} })
        .await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_has_the_messages_that_the_master_served_only_from_packs() {
    let root = tempfile::tempdir().unwrap();
    let old_site = Site::new(root.path(), "old", "");
    let old = old_site.start("").await;
    let mut wire = primary(&old).await;
    send(&mut wire, &["deleted"]).await;
    wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
    send(&mut wire, &["a", "b"]).await;
    for _ in 0..9 {
        assert_eq!(wire.put("Filler", &"x".repeat(250_000), "").await.code, ResponseCode::SUCCESS);
    }
    until_archive(&old, "packed", |status| status.held_bytes < 1 << 20).await;
    old.stop().await;
    // A new term begins with a snapshot, which lets a new replica begin after the packs.
    let old = old_site.start("").await;
    archived(&old, &mut primary(&old).await).await;
    old.stop().await;

    let site = Site::new(root.path(), "new", "");
    let new = site.start("").await;
    let claim = until_reason(&new, ArchiveReason::Standby).await.claim.unwrap();
    site.set(&new, &format!("archiveDisplace={claim}")).await;
    let mut wire = primary(&new).await;
    assert_eq!(new.status().await.log_begin, Some(2 << 20));
    // The first deletion precedes the log, and must outlast a later one.
    wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "Filler")], b"").await;
    send(&mut wire, &["c"]).await;
    new.stop().await;
    let new = site.start("").await;
    archived(&new, &mut primary(&new).await).await;
    new.stop().await;

    let copy = Site::without_archive(root.path(), "copy", &format!("restoreUrl={}", url(root.path())))
        .start("")
        .await;
    assert_eq!(bodies(&mut primary(&copy).await).await, ["a", "b", "c"]);
    copy.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_reads_a_damaged_log_from_the_archive_again() {
    use std::os::unix::fs::FileExt;

    let root = tempfile::tempdir().unwrap();
    let old = Site::new(root.path(), "old", "").start("").await;
    let mut wire = primary(&old).await;
    send(&mut wire, &["intact"]).await;
    archived(&old, &mut wire).await;
    send(&mut wire, &["later"]).await;
    old.stop().await;
    let site = Site::new(root.path(), "new", "");
    let standby = site.start("").await;
    let claim = until_reason(&standby, ArchiveReason::Standby).await.claim.unwrap();
    standby.stop().await;

    let segment = site.dir.join("store/commitlog/00000000000000000000");
    let at = std::fs::read(&segment).unwrap().windows(6).position(|bytes| bytes == b"intact").unwrap();
    std::fs::OpenOptions::new()
        .write(true)
        .open(segment)
        .unwrap()
        .write_all_at(b"broken", at as u64)
        .unwrap();
    let new = site.start(&format!("archiveDisplace={claim}")).await;
    assert_eq!(bodies(&mut primary(&new).await).await, ["intact", "later"]);
    new.stop().await;
}
