//! A master or slave assembled from its components, so that tests can inspect its state. There is no name server: the
//! test gives the slave its master's address.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker::catalog::replay;
use broker::cluster::identity::Identity;
use broker::cluster::role;
use broker::log::role::link::{Addresses, SlaveLink};
use broker::server::connection::session::BrokerService;
use broker::{Broker, Config};
use protocol::header::Serialization;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC};
use remoting::{Limits, Stats};
use store::Store;
use store::disk::real::RealDisk;
use testkit::light;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::{DEADLINE, Wire, until, until_unlocked, with_deadline};

/// A running member of a broker group.
pub struct Member {
    pub broker: Arc<Broker>,
    pub addr: SocketAddr,
    /// The replication address. A slave rejects connections to it.
    pub ha: SocketAddr,
    pub dir: PathBuf,
    /// Client connection statistics.
    pub stats: Arc<Stats>,
    stop: watch::Sender<bool>,
    clients: JoinHandle<()>,
    role: (watch::Sender<bool>, JoinHandle<()>),
}

pub const SLAVE: [(&str, &str); 3] =
    [("brokerRole", "SLAVE"), ("brokerId", "1"), ("slaveReadEnable", "true")];

fn config(dir: &Path, settings: &[(&str, &str)]) -> Config {
    let mut all = vec![
        ("storePathRootDir".to_owned(), dir.display().to_string()),
        ("brokerClusterName".to_owned(), "C".to_owned()),
        ("brokerName".to_owned(), "b".to_owned()),
        ("mappedFileSizeCommitLog".to_owned(), "16MiB".to_owned()),
        // Disks of test machines are often nearly full.
        ("diskMaxUsedSpaceRatio".to_owned(), "99".to_owned()),
        ("diskSpaceCleanForciblyRatio".to_owned(), "99".to_owned()),
        ("diskSpaceWarningLevelRatio".to_owned(), "100".to_owned()),
    ];
    all.extend(light::broker(settings));
    Config::from_properties(&all).unwrap()
}

impl Member {
    pub async fn start(dir: &Path, settings: &[(&str, &str)]) -> Member {
        let mut config = config(dir, settings);
        let bind = || TcpListener::bind("127.0.0.1:0");
        let (clients, slaves) = (bind().await.unwrap(), bind().await.unwrap());
        let (addr, ha) = (clients.local_addr().unwrap(), slaves.local_addr().unwrap());
        config.ha.listen_port = ha.port();
        Identity::open(&config).unwrap();
        let store = Store::open(config.store(), Arc::new(RealDisk)).unwrap();
        let broker = Arc::new(
            Broker::new(config, store.clone(), addr, broker::server::metrics::requests(), Default::default())
                .unwrap(),
        );
        replay::recover(&broker).unwrap();
        store.start().unwrap();
        let (stop, stopped) = watch::channel(false);
        let (service, stats) = (Arc::new(BrokerService(broker.clone())), Arc::<Stats>::default());
        let limits =
            Limits { max_buffered_bytes: broker.config.limits().max_buffered_bytes, ..Limits::default() };
        let clients = remoting::serve(clients, service, limits, stats.clone(), stopped);
        let (stop_role, role_stopped) = watch::channel(false);
        let role = tokio::spawn(role::transition::run(
            broker.role_context.clone(),
            Some(slaves),
            None,
            role_stopped,
        ));
        Member {
            broker,
            addr,
            ha,
            dir: dir.to_owned(),
            stats,
            stop,
            clients: tokio::spawn(clients),
            role: (stop_role, role),
        }
    }

    /// Starts a slave and gives it its master's address.
    pub async fn start_slave(dir: &Path, settings: &[(&str, &str)], master: &Member) -> Member {
        let slave = Member::start(dir, &[&SLAVE, settings].concat()).await;
        slave.set_master(master.addr, master.ha);
        slave
    }

    /// Gives the slave its master's addresses.
    pub fn set_master(&self, addr: SocketAddr, ha: SocketAddr) {
        let ha_address = Some(ha.to_string());
        self.link().on_announced(Addresses { address: addr.to_string(), ha_address });
    }

    pub fn link(&self) -> &SlaveLink {
        self.broker.role.link()
    }

    pub async fn connect(&self) -> Wire {
        Wire::connect(self.addr, Serialization::Json).await
    }

    /// Waits until a condition on the slave's link to its master is true.
    pub async fn link_until(&self, what: &str, condition: impl Fn(&Member) -> bool) {
        let mut changes = self.link().changes();
        with_deadline(what, async {
            while !condition(self) {
                changes.changed().await.unwrap();
            }
        })
        .await
    }

    /// Waits until the slave has its master's whole log, is ready, and has applied all metadata records.
    pub async fn wait_caught_up(&self, master: &Member) {
        self.has_log_up_to(master.broker.store.written()).await;
        self.link_until("the slave is ready", |m| m.link().readiness().is_ok()).await;
        // The last record may be a metadata change, which is written to the log before it is applied.
        let queue = self.broker.store.queue(METADATA_TOPIC, 0).filter(|q| q.bounds().0 < q.bounds().1);
        let changes = queue.map_or(0, |q| q.bounds().1 as i64);
        let applied = || self.broker.offsets.get(METADATA_GROUP, METADATA_TOPIC, 0);
        until("the changes are applied", || applied() >= Some(changes)).await;
    }

    /// Waits until the log reaches an offset.
    pub async fn has_log_up_to(&self, end: u64) {
        let reaches = async {
            loop {
                let appended = self.broker.store.appended().notified();
                if self.broker.store.written() >= end {
                    return;
                }
                appended.await;
            }
        };
        let written = || self.broker.store.written();
        tokio::time::timeout(DEADLINE, reaches).await.unwrap_or_else(|_| {
            panic!("the log ends at {}, not at {end}: {:?}", written(), self.link().state())
        })
    }

    /// Stops the member cleanly.
    pub async fn stop(self) {
        self.broker.persist_offsets().unwrap();
        self.end(|broker| broker.store.close()).await;
    }

    /// Stops the member without persisting anything, like a crash.
    pub async fn kill(self) {
        self.role.1.abort();
        self.end(|_| {}).await;
    }

    async fn end(self, last: impl FnOnce(&Broker)) {
        self.stop.send_replace(true);
        with_deadline("clients are disconnected", self.clients).await.unwrap();
        self.role.0.send_replace(true);
        let _ = with_deadline("the role ends", self.role.1).await;
        last(&self.broker);
        let store = Arc::downgrade(&self.broker.store);
        drop(self.broker);
        until("the store is dropped", || store.strong_count() == 0).await;
        until_unlocked(&self.dir).await;
    }
}
