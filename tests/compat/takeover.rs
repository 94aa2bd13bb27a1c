//! Tests that a Gantry slave can replace a Java master that is killed while delivering. Delayed messages of all levels,
//! timers, transactions and popped messages are each delivered once.

use std::fs;
use std::io::Write;
use std::process::Command;

use protocol::codes::RequestCode;
use protocol::requests::NoFields;
use rustix::fs::{Mode, OFlags};
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::{Environment, member};
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::options::Options;
use tests::server::{Program, Server};
use tests::takeover::{CONFIG, JAVA_CONFIG, Pending, pop_once, send};

const POSITION: &str = "config/takeover.json";
const NAMES: &[(&str, &str)] = &[("brokerName", "broker-a"), ("brokerClusterName", "shop")];

#[test]
fn pending_messages_of_a_java_master_are_delivered_once_after_a_takeover() {
    let config = [CONFIG, NAMES].concat();
    let setup =
        Setup { master: Program::JavaBroker, config: &config, master_config: JAVA_CONFIG, ..Setup::pair() };
    let group = Group::without_slaves(&setup);
    let pending = Pending::create_on(&group.master().addr(), || group.slave().start_and_wait());
    let store = group.slave().store();
    let position = position_with(group.slave(), "Work@G");
    // Java writes every second, so on a busy machine the two ends are never found equal.
    let (_, sent) = until("the master's end", || tests::replica::bounds(&group.master().addr()).ok());
    until("the slave to have all that was sent", || (group.slave().end() >= sent).then_some(()));
    group.master().kill();
    let end = group.slave().end();
    assert!(group.slave().stop());

    std::thread::scope(|scope| {
        // The second run has only the log, as if the master had advanced far since its position was last fetched.
        for position in [&position, "{}"] {
            fs::write(store.join(POSITION), position).expect("a writable test directory");
            let (cluster, pending) = (promote(&group), &pending);
            let log = cluster.log(&cluster.broker_member(0));
            println!("{}", log.lines().find(|line| line.contains("took over")).expect("a takeover"));
            scope.spawn(move || verify(&cluster, pending));
        }
        // The third run is killed repeatedly, each time further into its writes.
        fs::write(store.join(POSITION), &position).expect("a writable test directory");
        let deaths = (7..20).map_while(|power| take_over(group.slave(), end + (1 << power)).err());
        let interrupted = deaths.filter(|log| log.contains("taking over")).count();
        println!("interrupted {interrupted} times");
        assert!(interrupted >= 2 && !store.join(POSITION).exists());
        verify(&promote(&group), &pending);
    });
}

#[test]
#[ignore = "one more Java broker; make chaos runs it"]
fn takeover_is_rejected_until_pops_have_moved_from_rocksdb_to_the_log() {
    let config = [CONFIG, NAMES].concat();
    let master_config = &[("popConsumerKVServiceInit", "true"), ("popConsumerKVServiceEnable", "true")];
    let group = Group::without_slaves(&Setup {
        master: Program::JavaBroker,
        config: &config,
        master_config,
        ..Setup::pair()
    });
    let (slave, mut java) =
        (group.slave(), Connection::connect(&group.master().addr()).expect("the master listens"));
    send(&mut java, "Work", 7, "");
    until("a message to pop", || pop_once(&mut java, 3_600_000).1.pop());
    // With pops in RocksDB, Java commits the consumer offset past a batch only at the next pop.
    assert!(pop_once(&mut java, 3_600_000).1.is_empty());
    let follow_until = |needle| {
        slave.start();
        position_with(slave, needle);
        assert!(slave.stop());
    };
    let rejection = || take_over(slave, 1 << 40).expect_err("a rejected takeover");

    group.link().cut();
    follow_until("settings");
    assert!(rejection().contains("had not caught up"));
    group.link().heal();
    follow_until(r#"Enable":"true"#);
    assert!(rejection().contains("has popConsumerKVServiceEnable=true"));
    java.call(RequestCode::UPDATE_BROKER_CONFIG, &NoFields, b"popConsumerKVServiceEnable=false")
        .expect("an answer");
    follow_until(r#"popConsumerKVServiceEnable":"false"#);
    // In production the slave saves further positions between the move of the pops and the takeover.
    let first = position_with(slave, "settings");
    slave.start();
    until("a newer position", || (position_with(slave, "settings") != first).then_some(()));
    assert!(slave.stop());
    group.master().kill();

    let cluster = promote(&group);
    let port = cluster.health_port(&cluster.broker_member(0));
    until("the message to be in flight", || {
        testkit::http::metric(port, "gantry_broker_pop_inflight_messages", "").filter(|count| *count == 1.0)
    });
}

fn position_with(slave: &Server, needle: &str) -> String {
    until(&format!("a position with {needle}"), || {
        fs::read_to_string(slave.store().join(POSITION)).ok().filter(|text| text.contains(needle))
    })
}

/// Runs a stopped slave as a master until the takeover completes, or returns its log if it exits earlier. The kernel
/// tears the write that crosses the offset `limit` and kills the process.
fn take_over(slave: &Server, limit: u64) -> Result<(), String> {
    let [old, config, log] = ["settings.properties", "master.properties", "master.log"]
        .map(|name| slave.store().with_file_name(name));
    let settings = fs::read_to_string(old).expect("a writable test directory")
        + "brokerId=0\nbrokerRole=ASYNC_MASTER\nhaMasterAddress=\n";
    fs::write(&config, settings).and_then(|()| fs::write(&log, "")).expect("a writable test directory");
    // A store cannot be opened under the file size limit. Replacing the position file with a FIFO blocks the broker
    // after it has opened the store, so that the limit can be set then.
    let (position, aside) = (slave.store().join(POSITION), log.with_extension("json"));
    fs::rename(&position, &aside).expect("a writable test directory");
    assert!(Command::new("mkfifo").arg(&position).status().expect("mkfifo").success());
    let mut master = member("broker", &config, Environment::Inherited, &log);
    let mut pipe = fs::File::from(until("the broker to read its position", || {
        rustix::fs::open(&position, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok()
    }));
    let limits = [format!("--pid={}", master.id()), format!("--fsize={limit}"), "--core=0".to_owned()];
    assert!(Command::new("prlimit").args(limits).status().expect("prlimit").success());
    fs::rename(aside, &position)
        .and_then(|()| pipe.write_all(&fs::read(&position)?))
        .expect("a writable test directory");
    drop(pipe);
    let is_done = || !position.exists();
    until("the takeover to end", || (is_done() || !matches!(master.try_wait(), Ok(None))).then_some(()));
    let _ = master.kill();
    let _ = master.wait();
    if is_done() { Ok(()) } else { Err(fs::read_to_string(log).expect("a writable test directory")) }
}

/// Starts a cluster, with a slave of its own, on a copy of the slave's store.
fn promote(group: &Group) -> Cluster {
    let store = group.slave().store();
    let (dir, archive) = (store.parent().expect("a parent directory"), store.with_extension("tgz"));
    let mut tar = Command::new("tar");
    tar.arg("czSf")
        .arg(&archive)
        .arg("-C")
        .arg(dir)
        .args(["--transform=s,^,data/shop-broker-0-0/,", "store"]);
    assert!(tar.status().expect("tar").success());
    let options = Options { replicas: 2, replication: "mode: Sync", config: CONFIG, ..Options::default() };
    Cluster::from_archive(
        &(options.manifest("shop") + "    groupNameTemplate: broker-{letter}\n"),
        &archive,
        None,
    )
}

fn verify(cluster: &Cluster, pending: &Pending) {
    let master = cluster.broker_member(0);
    pending.verify(&cluster.broker(0), |name| testkit::http::metric(cluster.health_port(&master), name, ""));
    cluster.assert_logs_identical();
}
