//! `gantry up` with disks, a network and a clock that can fail.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::wait::until;
use tests::application_ledger::ordered::{CLUSTER, Platform, broker_name};
use tests::application_ledger::record::now;
use tests::cluster::Cluster;
use tests::command::{Environment, gantry};
use tests::disk::Disk;
use tests::partition::Partition;

/// The size of the disk of each replica of the first two broker groups.
pub const STORE_MIB: u64 = 96;
/// The segment size that a broker chooses for such a disk.
pub const SEGMENT_MIB: u64 = 16;

const DATA_MIB: u64 = 4096;
const GROUPS: u32 = 2;
const REPLICAS: u32 = 3;
const HOUR_S: u64 = 3600;
const DAY_S: u64 = 24 * HOUR_S;
/// The time of day in UTC from which brokers delete expired segments for an hour.
const DELETION_TIME_S: u64 = 4 * HOUR_S;

/// A running cluster. The order of the fields is that of their removal.
pub struct Site {
    pub cluster: Cluster,
    /// By member.
    stores: BTreeMap<String, Disk>,
    /// Has all other files of the cluster, and the mount points of the stores.
    data: Disk,
    dir: PathBuf,
}

impl Site {
    /// Starts the cluster in `dir`. Call it only in a network and mount namespace of the test's own.
    pub fn start(dir: &Path) -> Site {
        Site::start_with(dir, &manifest(json!({})))
    }

    /// Like [`Site::start`], for gRPC clients too. It cannot be scaled.
    pub fn start_with_proxy(dir: &Path) -> Site {
        let mut manifest: Value = serde_json::from_str(&manifest(json!({}))).unwrap();
        manifest["spec"]["proxy"] = json!({ "enabled": true });
        Site::start_with(dir, &manifest.to_string())
    }

    fn start_with(dir: &Path, manifest: &str) -> Site {
        let data = Disk::create(&dir.join("data.ext4"), &dir.join("data"), DATA_MIB);
        let store = |index| {
            let member = format!("{}-{}", broker_name(index / REPLICAS), index % REPLICAS);
            let mount_point = dir.join("data").join(&member).join("store");
            let disk = Disk::create(&dir.join(format!("{member}.ext4")), &mount_point, STORE_MIB);
            (member, disk)
        };
        let stores = (0..GROUPS * REPLICAS).map(store).collect();

        set_clock(dir, 0);
        let cluster = Cluster::with_events(manifest, dir, Environment::FakeClock(&clock_file(dir)));
        Site { cluster, stores, data, dir: dir.to_owned() }
    }

    /// Kills all processes, discards what they have not synced, and starts the cluster again.
    pub fn cut_power(&mut self) {
        self.cluster.restart_after(false, Environment::FakeClock(&clock_file(&self.dir)), || {
            self.stores.values().for_each(Disk::power_off);
            self.data.power_off();

            self.data.power_on();
            self.stores.values().for_each(Disk::power_on);
        });
    }

    /// Kills a broker, which then starts on an empty disk.
    pub fn replace_disk(&self, member: &str) {
        let broker = self.cluster.members()[member];

        // Otherwise it would start the broker again at once.
        self.cluster.gantry().signal(Signal::STOP);
        broker.signal(Signal::KILL);
        until("the broker to close its files", || broker.is_stopped() && broker.threads() <= 1);
        self.stores[member].replace();
        self.cluster.gantry().signal(Signal::CONT);
    }

    pub fn partition(&self, member: &str) -> Partition {
        let address = self.cluster.addr(member);
        let client_port: u16 = address.rsplit(':').next().unwrap().parse().unwrap();
        Partition::begin(self.cluster.members()[member], client_port + 1)
    }

    pub fn oldest_segment(&self, member: &str) -> PathBuf {
        let files = fs::read_dir(self.cluster.data().join(member).join("store/commitlog")).unwrap();
        files.map(|file| file.unwrap().path()).filter(|path| path.extension().is_none()).min().unwrap()
    }

    /// Sets the servers' clock to the first time of deletion that is at least four days away.
    pub fn advance_clock(&self) {
        advance_clock(&self.dir);
    }

    pub fn advance_clock_while_stopped(&mut self) {
        let clock = clock_file(&self.dir);
        self.cluster.restart_after(true, Environment::FakeClock(&clock), || advance_clock(&self.dir));
    }
}

impl Platform for Site {
    fn cluster(&self) -> Value {
        self.cluster.latest().unwrap_or_default()
    }

    fn scale(&mut self, groups: u32) {
        self.cluster.edit(&manifest(json!({ "groups": groups })));
    }

    /// The command has to find its credentials.
    fn gantry(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(gantry());
        command.args(arguments).args(["-n", &self.cluster.addresses().name_servers]);
        command
    }

    fn kill_member(&self, member: &str) -> bool {
        self.cluster.members().get(member).inspect(|process| process.signal(Signal::KILL)).is_some()
    }

    fn kill_operator(&mut self) {
        self.cluster.restart_all(false, Environment::FakeClock(&clock_file(&self.dir)));
    }
}

impl Drop for Site {
    /// Saves the members' logs before their disk is unmounted.
    fn drop(&mut self) {
        for member in fs::read_dir(self.cluster.data()).into_iter().flatten().flatten() {
            // Not every entry is a member.
            let _ =
                fs::copy(member.path().join("log"), self.dir.join(member.file_name()).with_extension("log"));
        }
    }
}

/// Returns a manifest with only a storage size, and with these further fields of `brokers`.
fn manifest(mut brokers: Value) -> String {
    brokers["storage"] = json!({ "size": "10Gi" });
    let manifest = json!({
        "apiVersion": manifest::API_VERSION,
        "kind": manifest::KIND,
        "metadata": { "name": CLUSTER },
        "spec": { "brokers": brokers },
    });
    format!("{manifest:#}\n")
}

fn advance_clock(dir: &Path) {
    let until_deletion_s = (DAY_S + DELETION_TIME_S - now().as_secs() % DAY_S) % DAY_S;
    set_clock(dir, 4 * DAY_S + until_deletion_s);
}

/// A server must never read a half-written file.
fn set_clock(dir: &Path, ahead_s: u64) {
    let new = dir.join("clock.new");
    fs::write(&new, format!("+{ahead_s}")).unwrap();
    fs::rename(new, clock_file(dir)).unwrap();
}

fn clock_file(dir: &Path) -> PathBuf {
    dir.join("clock")
}
