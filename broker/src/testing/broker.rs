//! A broker for unit tests, with its messages on a disk that the test provides and its tables in a directory.

use std::path::Path;
use std::sync::Arc;

use daemon::tls::Tls;
use store::disk::Disk;
use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};

use crate::base::settings::config::Config;
use crate::catalog::state::Catalog;
use crate::log::replica::Replica;
use crate::server::broker::Broker;

const ADDRESS: &str = "127.0.0.1:1";

/// Opens a broker, which is a master unless `settings` specify another role.
pub fn open(dir: &Path, disk: Arc<dyn Disk>, settings: &[(&str, &str)]) -> Arc<Broker> {
    open_with(dir, disk, settings, crate::base::clock::now_ms)
}

/// Opens a master whose store times come from `clock`.
pub fn open_with_clock(dir: &Path, clock: fn() -> i64) -> Arc<Broker> {
    open_with(dir, Arc::new(MemoryDisk::new(64 << 20)), &[], clock)
}

/// Opens a master that connects to other servers with `tls`.
pub fn open_with_tls(dir: &Path, settings: &[(&str, &str)], tls: Tls) -> Arc<Broker> {
    let (config, store) =
        open_store(dir, Arc::new(MemoryDisk::new(64 << 20)), settings, crate::base::clock::now_ms);
    build(config, store, tls)
}

/// Opens the catalog of a master without a broker around it, to test a subsystem alone.
pub fn open_catalog(dir: &Path) -> Catalog {
    std::fs::create_dir(dir.join("config")).unwrap();
    let (config, store) =
        open_store(dir, Arc::new(MemoryDisk::new(64 << 20)), &[], crate::base::clock::now_ms);
    Catalog::open(Replica::open(config, store, ADDRESS.parse().unwrap(), Tls::default()).unwrap()).unwrap()
}

fn open_with(dir: &Path, disk: Arc<dyn Disk>, settings: &[(&str, &str)], clock: fn() -> i64) -> Arc<Broker> {
    let (config, store) = open_store(dir, disk, settings, clock);
    build(config, store, Tls::default())
}

fn build(config: Config, store: Arc<Store>, tls: Tls) -> Arc<Broker> {
    Arc::new(
        Broker::new(config, store, ADDRESS.parse().unwrap(), crate::server::metrics::requests(), tls)
            .unwrap(),
    )
}

fn open_store(
    dir: &Path,
    disk: Arc<dyn Disk>,
    settings: &[(&str, &str)],
    clock: fn() -> i64,
) -> (Config, Arc<Store>) {
    let defaults = [("storePathRootDir", dir.to_str().unwrap()), ("mappedFileSizeCommitLog", "16MiB")];
    let settings = testkit::light::broker(defaults.iter().chain(settings));
    let config = Config::from_properties(&settings).unwrap();
    let store = Store::open(StoreConfig { clock, ..config.store() }, disk).unwrap();
    (config, store)
}
