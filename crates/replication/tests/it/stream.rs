//! Tests master and slave together on real sockets: the slave's files must equal the master's, whatever happens to the
//! connection.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use replication::{FollowError, Master, MasterConfig, SlaveConfig, SlaveProgress, follow};
use store::disk::faulty::Fault;
use store::{AppendLogError, StoreConfig};
use testkit::campaign::{Seeds, is_replay};
use testkit::random::Random;
use testkit::wait::DEADLINE;
use testkit::wait::asynchronous::until;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::support::{StoreLog, TestStore, append};

const SEGMENT: u64 = 64 << 10;

/// A store with a running replication server.
struct TestMaster {
    site: TestStore,
    server: Arc<Master>,
    addr: SocketAddr,
    _stop: watch::Sender<bool>,
}

impl TestMaster {
    async fn start(site: TestStore, config: MasterConfig) -> TestMaster {
        let server = Master::new(site.store.clone(), config);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let stop = watch::Sender::new(false);
        tokio::spawn(server.clone().serve(listener.into(), stop.subscribe()));
        TestMaster { site, server, addr, _stop: stop }
    }
}

/// A slave that replicates over one connection.
struct TestSlave {
    progress: Arc<SlaveProgress>,
    ended: JoinHandle<FollowError>,
    stop: watch::Sender<bool>,
}

async fn follow_at(site: &TestStore, addr: SocketAddr, flushed_acks: bool) -> TestSlave {
    follow_with(site, addr, flushed_acks, SlaveConfig::default()).await
}

async fn follow_with(
    site: &TestStore,
    addr: SocketAddr,
    flushed_acks: bool,
    config: SlaveConfig,
) -> TestSlave {
    let log = StoreLog::new(&site.store);
    log.flushed_acks.store(flushed_acks, Ordering::Relaxed);
    let progress = SlaveProgress::new();
    let stop = watch::Sender::new(false);
    let (shown, stopped) = (progress.clone(), stop.subscribe());
    let stream = TcpStream::connect(addr).await.unwrap();
    let ended = tokio::spawn(async move {
        let Err(ended) = follow(stream, &log, &config, &shown, stopped).await;
        ended
    });
    TestSlave { progress, ended, stop }
}

impl TestSlave {
    async fn end(self) -> FollowError {
        tokio::time::timeout(DEADLINE, self.ended).await.unwrap().unwrap()
    }
}

async fn until_equal(slave_site: &TestStore, server: &TestStore) {
    until("the slave to catch up", async || slave_site.store.written() == server.store.written()).await;
    assert!(slave_site.files() == server.files(), "the logs differ");
    for id in 0..3 {
        let bounds = |site: &TestStore| site.store.queue("T", id).map(|queue| queue.bounds());
        // Index entries are added after the log's end advances.
        until("the same queues", async || bounds(slave_site) == bounds(server)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_slave_gets_the_backlog_and_new_records() {
    let master = TestMaster::start(TestStore::new(SEGMENT), MasterConfig::default()).await;
    master.site.append((0..500).map(|n| n * 7 % 3000));
    let site = TestStore::new(SEGMENT);
    let slave = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;
    assert!(site.files().len() > 10);
    for n in 0..100 {
        master.site.append([n * 31 % 5000]);
        until_equal(&site, &master.site).await;
    }
    let status = || master.server.slaves().remove(0);
    until("the last report", async || status().lag_bytes == 0).await;
    assert!(status().in_sync);
    slave.stop.send_replace(true);
    assert!(matches!(slave.end().await, FollowError::Stopped));
    until("the slave to disconnect", async || master.server.slaves().is_empty()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slave_resumes_at_the_end_of_its_log() {
    let master = TestMaster::start(TestStore::new(SEGMENT), MasterConfig::default()).await;
    master.site.append((0..300).map(|n| n * 7 % 3000));
    let site = TestStore::new(SEGMENT);
    let first = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;
    first.stop.send_replace(true);
    first.end().await;
    let middle = site.store.written();
    let end = master.site.append((0..300).map(|n| n * 11 % 3000));
    let second = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;

    // A read is counted after its records are appended.
    let progress = second.progress.clone();
    second.stop.send_replace(true);
    second.end().await;
    let received = progress.state(Instant::now()).received_bytes;
    assert!((end - middle..end - middle + 1000).contains(&received), "{received} bytes for {}", end - middle);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_slave_copies_a_log_that_starts_after_0() {
    let site = TestStore::new(SEGMENT);
    site.store.reset(5 * SEGMENT).unwrap();
    let master = TestMaster::start(site, MasterConfig::default()).await;
    master.site.append([1000; 200]);
    let site = TestStore::new(SEGMENT);
    let slave = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;
    assert_eq!(site.store.begin(), 5 * SEGMENT);
    drop(slave);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uncached_data_is_read_from_disk() {
    let config = StoreConfig { segment_bytes: 16 << 20, cache_bytes: 1 << 20, ..StoreConfig::new("/s") };
    let master = TestMaster::start(TestStore::with(config.clone()), MasterConfig::default()).await;
    master.site.append([50_000; 100]);
    master.site.disk.begin(Fault::ColdReads);
    let site = TestStore::with(config);
    let _slave = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;
}

#[test]
fn logs_converge_despite_random_disconnects() {
    let disconnects: u32 = Seeds::new(0..20, 200).run(follow_through_disconnects).iter().sum();
    assert!(is_replay() || disconnects > 200, "{disconnects} disconnects");
}

/// Returns the number of disconnects.
#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn follow_through_disconnects(seed: u64) -> u32 {
    let mut disconnects = 0;
    let mut random = Random::new(seed);
    let max_transfer_bytes = 4096 << random.below(7);
    let config = MasterConfig { max_transfer_bytes, ..MasterConfig::default() };
    let master = TestMaster::start(TestStore::new(SEGMENT), config).await;
    let (store, done) = (master.site.store.clone(), Arc::new(AtomicBool::new(false)));
    let finished = done.clone();
    let sizes = std::thread::spawn(move || {
        let mut random = Random::new(seed.wrapping_add(1000));
        for _ in 0..1000 {
            append(&store, random.below(20) as usize * random.below(400) as usize);
            if random.below(10) == 0 {
                std::thread::yield_now();
            }
        }
        finished.store(true, Ordering::Release);
    });
    let site = TestStore::new(SEGMENT);
    while !done.load(Ordering::Acquire) || site.store.written() < master.site.store.written() {
        // Mostly short-lived connections, and some long enough to make progress.
        let bits = 6 + random.below(13);
        let relay = limited_relay(master.addr, random.below(1 << bits), random.below(1 << 13)).await;
        let slave = follow_at(&site, relay, false).await;
        until("a disconnect or the end of the log", async || {
            let written = master.site.store.written();
            let all = done.load(Ordering::Acquire) && site.store.written() == written;
            all || slave.ended.is_finished()
        })
        .await;
        slave.stop.send_replace(true);
        let ended = slave.end().await;
        assert!(
            matches!(ended, FollowError::Closed { .. } | FollowError::Io { .. } | FollowError::Stopped),
            "seed {seed}: a disconnect must not cause a protocol error: {ended}"
        );
        disconnects += matches!(ended, FollowError::Closed { .. } | FollowError::Io { .. }) as u32;
    }
    sizes.join().unwrap();
    until_equal(&site, &master.site).await;
    disconnects
}

/// Relays one connection to `to`, and closes it after `down` bytes from there or `up` bytes to there.
async fn limited_relay(to: SocketAddr, down: u64, up: u64) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut near, _) = listener.accept().await.unwrap();
        let mut far = TcpStream::connect(to).await.unwrap();
        let ((mut near_in, mut near_out), (mut far_in, mut far_out)) = (near.split(), far.split());
        tokio::select! {
            () = pass(&mut far_in, &mut near_out, down) => {}
            () = pass(&mut near_in, &mut far_out, up) => {}
        }
    });
    addr
}

async fn pass(from: &mut (impl AsyncRead + Unpin), to: &mut (impl AsyncWrite + Unpin), mut bytes: u64) {
    let mut buffer = vec![0; 4096];
    while bytes > 0 {
        let n = buffer.len().min(bytes as usize);
        let Ok(n @ 1..) = from.read(&mut buffer[..n]).await else { return };
        if to.write_all(&buffer[..n]).await.is_err() {
            return;
        }
        bytes -= n as u64;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn racing_appends_and_reports_lose_no_wakeup() {
    // The second record is appended while the master sends the first. A lost wakeup would stall until the next
    // heartbeat.
    let hour = Duration::from_secs(3600);
    let config =
        MasterConfig { required_acks: 2, heartbeat: hour, housekeeping: 2 * hour, ..MasterConfig::default() };
    let master = TestMaster::start(TestStore::new(1 << 20), config).await;
    let site = TestStore::new(1 << 20);
    let config = SlaveConfig { heartbeat: hour, housekeeping: 2 * hour, ..SlaveConfig::default() };
    let _slave = follow_with(&site, master.addr, false, config).await;
    let (replicated, store) = (master.server.replicated(), master.site.store.clone());
    let appender = std::thread::spawn(move || {
        for n in 0..10_000 {
            append(&store, 10);
            (0..n % 3000).for_each(|_| std::hint::spin_loop());
            let end = append(&store, 10);
            let begun = Instant::now();
            while *replicated.borrow() < end {
                assert!(begun.elapsed() < DEADLINE, "record {n} was never confirmed");
                std::thread::yield_now();
            }
        }
    });
    tokio::task::spawn_blocking(move || appender.join().unwrap()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flushed_acks_confirm_only_durable_data() {
    let config = MasterConfig { required_acks: 2, ..MasterConfig::default() };
    let master = TestMaster::start(TestStore::new(SEGMENT), config).await;
    let site = TestStore::new(SEGMENT);
    // The records are old, and would expire at 04:00 UTC.
    site.store
        .set_retention(store::retention::RetentionPolicy { reserved_ms: i64::MAX, ..Default::default() });
    site.store.start().unwrap();
    let _slave = follow_at(&site, master.addr, true).await;
    let mut replicated = master.server.replicated();
    for n in 0..200 {
        let end = append(&master.site.store, n * 13 % 2000);
        let confirmed = replicated.wait_for(|offset| *offset >= end);
        tokio::time::timeout(DEADLINE, confirmed).await.unwrap().unwrap();
        assert!(site.store.flushed_offset() >= end);
    }
    site.store.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_slaves_converge_under_load() {
    let config = MasterConfig { required_acks: 3, ..MasterConfig::default() };
    let master = TestMaster::start(TestStore::new(SEGMENT), config).await;
    let sites = [TestStore::new(SEGMENT), TestStore::new(SEGMENT)];
    let mut slave = Vec::new();
    for site in &sites {
        slave.push(follow_at(site, master.addr, false).await);
    }
    let count = Arc::new(AtomicU64::new(0));
    let appenders: Vec<_> = (0..3)
        .map(|seed| {
            let (store, count) = (master.site.store.clone(), count.clone());
            std::thread::spawn(move || {
                let mut random = Random::new(seed);
                for _ in 0..1000 {
                    append(&store, random.below(3000) as usize);
                    count.fetch_add(1, Ordering::Relaxed);
                }
            })
        })
        .collect();
    let mut replicated = master.server.replicated();
    let mut before = 0;
    while count.load(Ordering::Relaxed) < 3000 {
        let now = *replicated.borrow_and_update();
        let stored = sites.iter().map(|site| site.store.written()).min().unwrap();
        assert!(before <= now && now <= stored, "{before} {now} {stored}");
        before = now;
        tokio::task::yield_now().await;
    }
    appenders.into_iter().for_each(|thread| thread.join().unwrap());
    for site in &sites {
        until_equal(site, &master.site).await;
    }
    let end = master.site.store.written();
    tokio::time::timeout(DEADLINE, replicated.wait_for(|offset| *offset == end)).await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slave_with_a_full_disk_fails_and_resumes_when_space_is_freed() {
    let master = TestMaster::start(TestStore::new(SEGMENT), MasterConfig::default()).await;
    master.site.append([1000; 500]);
    let site = TestStore::new(SEGMENT);
    site.disk.begin(Fault::NoSpace);
    let ended = follow_at(&site, master.addr, false).await.end().await;
    assert!(matches!(ended, FollowError::Append(AppendLogError::Append(_))), "{ended}");
    site.disk.end(Fault::NoSpace);
    let _slave = follow_at(&site, master.addr, false).await;
    until_equal(&site, &master.site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn segment_size_mismatch_is_rejected_with_the_remedy() {
    let master = TestMaster::start(TestStore::new(SEGMENT), MasterConfig::default()).await;
    master.site.append([1000; 500]);
    let site = TestStore::new(SEGMENT / 2);
    let ended = follow_at(&site, master.addr, false).await.end().await;
    assert!(matches!(ended, FollowError::Append(AppendLogError::SegmentSize { .. })), "{ended}");
    assert!(
        ended.to_string().contains("32768 bytes here; give both the same mappedFileSizeCommitLog"),
        "{ended}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peer_with_another_protocol_is_rejected() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"SSH-2.0-OpenSSH_9.6\r\n").await.unwrap();
        let _ = stream.read(&mut [0; 100]).await;
    });
    let site = TestStore::new(SEGMENT);
    let ended = follow_at(&site, addr, false).await.end().await;
    assert!(matches!(ended, FollowError::Malformed(_)), "{ended}");
    assert_eq!(site.store.written(), 0);
}
