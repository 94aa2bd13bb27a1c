//! Randomized test of a master and two slaves, with disconnects, clean shutdowns, kills, power losses and retention on
//! both sides. Checks that the replicated offset never exceeds what the required members have, that data reported as
//! durable survives, and that all logs end up identical.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use replication::wire::encode_report;
use replication::{
    FollowError, FollowedLog, Join, LocalLog, Master, MasterConfig, MasterLog, SlaveConfig, SlaveProgress,
    decide_join, follow,
};
use store::disk::Disk;
use store::disk::memory::MemoryDisk;
use store::retention::RetentionPolicy;
use store::{Store, StoreConfig};
use testkit::campaign::Seeds;
use testkit::random::Random;
use testkit::wait::DEADLINE;
use testkit::wait::asynchronous::until;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::support::{StoreLog, append};

const STEPS: usize = 150;
const SEGMENT: u64 = 16 << 10;
/// Long enough that the background threads, which use the real clock, delete nothing.
const RESERVED_MS: i64 = 1 << 50;
const EXPIRED: i64 = 1 << 51;

fn open(disk: &MemoryDisk, random: &mut Random) -> Arc<Store> {
    let config = StoreConfig {
        segment_bytes: SEGMENT,
        cache_bytes: (random.below(2) << 20) as usize,
        flush_interval: Duration::from_millis(5),
        retention: RetentionPolicy {
            reserved_ms: RESERVED_MS,
            delete_hours: (0..24).collect(),
            ..Default::default()
        },
        ..StoreConfig::new("/s")
    };
    let store = Store::open(config, Arc::new(disk.clone())).unwrap();
    store.start().unwrap();
    store
}

struct Slave {
    disk: MemoryDisk,
    store: Option<Arc<Store>>,
    connection: Option<(SocketAddr, JoinHandle<FollowError>)>,
    /// An earlier connection that the master still considers open.
    lingering: Option<TcpStream>,
    flushed_acks: bool,
    /// The highest offset that the slave could ever have reported.
    max_acked: u64,
    /// Offset up to which the log must survive a power loss.
    durable: u64,
}

impl Slave {
    fn new(random: &mut Random) -> Slave {
        let disk = MemoryDisk::new(1 << 30);
        let store = Some(open(&disk, random));
        let flushed_acks = random.below(2) == 0;
        Slave { disk, store, connection: None, lingering: None, flushed_acks, max_acked: 0, durable: 0 }
    }

    fn store(&self) -> &Arc<Store> {
        self.store.as_ref().unwrap()
    }

    fn is_connected(&self) -> bool {
        self.connection.as_ref().is_some_and(|(_, task)| !task.is_finished())
    }

    /// Records the current offsets. Call before anything that may lower them.
    fn record_offsets(&mut self) {
        let flushed = self.store().flushed_offset();
        self.durable = self.durable.max(flushed);
        self.max_acked = self.max_acked.max(if self.flushed_acks { flushed } else { self.store().written() });
    }

    async fn connect(&mut self, server: SocketAddr, master: &Store) {
        self.disconnect().await;
        let master_log = MasterLog { begin: master.begin(), end: master.written() };
        let (begin, end, empty) = (self.store().begin(), self.store().written(), self.store().is_empty_log());
        match decide_join(LocalLog { begin, end, empty, tail_matches: None }, master_log) {
            Join::Continue => {}
            Join::Reset { .. } => self.store().reset(master_log.begin).unwrap(),
            Join::Reject { why } => panic!("{why}"),
        }
        let log = StoreLog::new(self.store());
        log.flushed_acks.store(self.flushed_acks, Ordering::Relaxed);
        if log.needs_full_sync() {
            self.durable = 0;
        }
        let stream = TcpStream::connect(server).await.unwrap();
        let addr = stream.local_addr().unwrap();
        let task = tokio::spawn(async move {
            let (_keep, stop) = watch::channel(false);
            let (config, progress) = (SlaveConfig::default(), SlaveProgress::new());
            let Err(ended) = follow(stream, &log, &config, &progress, stop).await;
            ended
        });
        self.connection = Some((addr, task));
    }

    /// Leaves behind a connection that reports once and then stays silent.
    async fn linger(&mut self, addr: SocketAddr, server: &Master, master: &Store) {
        self.disconnect().await;
        let end = if self.flushed_acks { self.store().flushed_offset() } else { self.store().written() };
        if master.begin() <= end && !self.store().is_empty_log() {
            let mut stream = TcpStream::connect(addr).await.unwrap();
            stream.write_all(&encode_report(end)).await.unwrap();
            let own = stream.local_addr().unwrap();
            until("the master to register it", async || server.slaves().iter().any(|f| f.addr == own)).await;
            self.lingering = Some(stream);
        }
    }

    async fn disconnect(&mut self) {
        let Some((_, task)) = self.connection.take() else { return };
        task.abort();
        if let Ok(ended) = task.await {
            assert!(matches!(ended, FollowError::Closed { .. } | FollowError::Io { .. }), "{ended}");
        }
        self.record_offsets();
    }

    /// Restarts the store after a clean shutdown, a power loss or a kill.
    async fn restart(&mut self, random: &mut Random) {
        self.disconnect().await;
        let shutdown_kind = random.below(3);
        if shutdown_kind == 0 {
            self.store().close();
        }
        self.store = None;
        let lock = Path::new("/s/lock");
        until("its threads to release the store", async || self.disk.lock(lock).is_ok()).await;
        if shutdown_kind == 1 {
            self.disk.lose_power(random.below(1 << 30));
        }
        self.store = Some(open(&self.disk, random));
        assert!(self.store().written() >= self.durable, "{} of {}", self.store().written(), self.durable);
    }
}

/// Checks that the required number of members have had the log up to the replicated offset.
fn check(server: &Master, required: usize, slaves: &mut [Slave], master: &Store) {
    let replicated = *server.replicated().borrow();
    slaves.iter_mut().for_each(Slave::record_offsets);
    let mut max_acked: Vec<_> = slaves.iter().map(|slave| slave.max_acked).collect();
    max_acked.sort_by(|a, b| b.cmp(a));
    // Slaves need not have data that the master has deleted.
    let max_allowed = max_acked[required - 2].max(master.begin());
    assert!(replicated <= max_allowed, "{replicated} of {max_acked:?}, {required} members required");
}

fn log_from(store: &Store, begin: u64) -> Vec<u8> {
    let mut log = Vec::new();
    while begin + (log.len() as u64) < store.written() {
        store.read_log(begin + log.len() as u64, 1 << 20, true, &mut log).unwrap();
    }
    log
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn run_seed(seed: u64) {
    let mut random = Random::new(seed);
    let required = 2 + random.below(2) as usize;
    let master = open(&MemoryDisk::new(1 << 30), &mut random);
    let config = MasterConfig {
        required_acks: required,
        max_transfer_bytes: 4096 << random.below(5),
        ..MasterConfig::default()
    };
    let server = Master::new(master.clone(), config);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let stop = watch::Sender::new(false);
    let serving = tokio::spawn(server.clone().serve(listener.into(), stop.subscribe()));
    let mut slaves = [Slave::new(&mut random), Slave::new(&mut random)];
    for _ in 0..STEPS {
        for _ in 0..random.below(20) {
            append(&master, random.below(2000) as usize);
        }
        let slave = &mut slaves[random.below(2) as usize];
        match random.below(20) {
            0..3 => slave.disconnect().await,
            3..5 => slave.restart(&mut random).await,
            7 => slave.linger(addr, &server, &master).await,
            5 => slave.store().enforce_retention(EXPIRED),
            6 => master.enforce_retention(EXPIRED),
            _ if !slave.is_connected() => slave.connect(addr, &master).await,
            _ => {
                let (own, end) = (slave.store().written(), master.written());
                let some = own + random.below(end.saturating_sub(own) + 1);
                let came = || !slave.is_connected() || slave.store().written() >= some;
                until("some of the log", async || came()).await;
            }
        }
        check(&server, required, &mut slaves, &master);
    }
    for slave in &mut slaves {
        slave.lingering = None;
        slave.connect(addr, &master).await;
    }
    for slave in &slaves {
        let own = slave.connection.as_ref().map(|(addr, _)| *addr);
        until("both slaves to connect", async || server.slaves().iter().any(|f| Some(f.addr) == own)).await;
    }
    let end = append(&master, 1);
    for slave in &slaves {
        until("the whole log", async || slave.store().written() == end).await;
        let begin = master.begin().max(slave.store().begin());
        assert!(log_from(slave.store(), begin) == log_from(&master, begin), "the logs differ");
    }
    let mut replicated = server.replicated();
    let all = tokio::time::timeout(DEADLINE, replicated.wait_for(|offset| *offset == end)).await;
    all.unwrap().unwrap();
    check(&server, required, &mut slaves, &master);
    stop.send_replace(true);
    serving.await.unwrap();
}

#[test]
fn slaves_converge_under_random_failures() {
    Seeds::new(0..12, 120).run(run_seed);
}
