//! A relay with 64 MiB.

use testkit::wait::until;
use tests::cgroup::{self, Cgroup};
use tests::command::{program, spawn_with_log};
use tests::lone_broker::LoneBroker;

use super::*;

#[test]
fn consumers_that_do_not_read_fill_no_socket_buffers() {
    let settings = [("mappedFileSizeCommitLog", "64MiB"), ("podName", "shop/mq-0-0")];
    let broker = LoneBroker::start(&settings, 4096);
    store(&broker.server.addr(), "T", 250_000);
    store(&broker.server.addr(), "T", LARGE);

    // The relay has a loopback address of its own, so its ports are free.
    let [high, low] = broker.server.port().to_be_bytes();
    let ip = format!("127.54.{high}.{low}");
    let destination = settings::relay_ports::Destination { group: 0, ordinal: 0, is_tls_only: false };
    let addr = format!("{ip}:{}", destination.port(4_000));

    let cgroup = Cgroup::with_limit(settings::memory::MIN_SERVER_BYTES);
    let mut command = cgroup::command(cgroup.dir(), &program("gantry-broker"));
    command.args(["relay", "--groups=1", "--first-port=4000", "--health-port=0"]);
    command.args(["--bind-address", &ip, "--broker-pod=shop/mq-{group}-{ordinal}"]);
    command.arg(format!("--broker-address=127.{{group}}.{{ordinal}}.1:{}", broker.server.port()));
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut relay = spawn_with_log(&mut command, log.path());

    let queue = Queue { addr: &addr, broker: "", topic: "T" };
    until("the relay to reach the broker", || {
        let mut connection = Connection::connect(&addr).ok()?;
        queue.pull(&mut connection, 0).and_then(|_| connection.receive()).ok()
    });

    let stalled = queue.stalled(160, 0, 32);
    let unserved = count_unserved(queue.pulling(40, 1), LARGE);
    cgroup.assert_within_limit("160 stalled consumers, and 40 that read");
    assert_eq!(unserved, 0);

    // Together, their send queues exceed the relay's share for them.
    until("the relay to reset a stalled consumer", || {
        std::fs::read_to_string(log.path()).unwrap().contains("their clients do not read")
    });
    drop(stalled);

    relay.kill().unwrap();
    relay.wait().unwrap();
}
