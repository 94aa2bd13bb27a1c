//! Keeps the servers' background tasks supervised. The panic hook covers every task, but only `daemon::tasks` notices
//! one that returns early. So a file may start tasks or threads in another way only if it is listed here.

use std::collections::BTreeSet;
use std::fs;

use crate::layers::{root, rust_files, workspace};

/// Crates that contain no server.
const TOOLS: [&str; 6] = ["admin", "bench", "cli", "client", "testkit", "tests"];

const BARE_SPAWNS: [&str; 7] = [
    "tokio::spawn",
    "task::spawn(",
    "spawn_local",
    "runtime().spawn",
    "JoinSet",
    "thread::spawn",
    "thread::Builder",
];

/// Long-running tasks that do not fit a `Tasks` set. Each is wrapped in `tasks::until`, or has an owner that handles its
/// return, or is a thread that ends only with its owner or the process.
const CHECKED_IN_PLACE: &[&str] = &[
    "broker/src/cluster/archive/master.rs",
    "broker/src/cluster/archive/serving.rs",
    "broker/src/cluster/archive/standby.rs",
    "broker/src/cluster/disk_health.rs",
    "broker/src/cluster/name_servers.rs",
    "cli/local/src/cluster.rs",
    "cli/local/src/console.rs",
    "cli/local/src/control.rs",
    "cli/local/src/member.rs",
    "cli/local/src/runner.rs",
    "cli/local/src/runner/start.rs",
    "crates/daemon/src/signals.rs",
    "crates/daemon/src/tasks.rs",
    "crates/daemon/src/tls.rs",
    "crates/remoting/src/resolver.rs",
    "crates/store/src/threads.rs",
    "crates/tls/src/dead_peers.rs",
    "operator/src/watch.rs",
];

/// Tasks that end with a connection or a subscription.
const CONNECTIONS: &[&str] = &[
    "crates/console/src/run.rs",
    "crates/frontend/src/accept.rs",
    "crates/frontend/src/slots.rs",
    "crates/relay/src/connection.rs",
    "crates/relay/src/port.rs",
    "crates/remoting/src/client.rs",
    "crates/remoting/src/server.rs",
    "crates/replication/src/master.rs",
    "gateway/src/amqp/owner.rs",
    "gateway/src/mqtt/shared.rs",
    "gateway/src/state.rs",
    "proxy/src/grpc/client.rs",
    "proxy/src/large_response.rs",
    "proxy/src/remoting_port/session.rs",
    "proxy/src/server.rs",
    "proxy/src/service/telemetry.rs",
];

/// Tasks that do one piece of work, such as a request, and then return.
const FINITE_WORK: &[&str] = &[
    "broker/src/log/archive/fetches.rs",
    "broker/src/cluster/archive/topic.rs",
    "broker/src/cluster/archive/unsent.rs",
    "broker/src/server/connection/forward/replies.rs",
    "broker/src/server/connection/forward/upstream.rs",
    "broker/src/server/connection/subscription_wait.rs",
    "broker/src/messaging/lite/pop.rs",
    "broker/src/server/metrics/sampler.rs",
    "broker/src/messaging/pop/assignment.rs",
    "broker/src/log/disk_pool.rs",
    "broker/src/cluster/role/controller_mode/controllers.rs",
    "cli/local/src/kept_ports.rs",
    "controller/src/admin_commands.rs",
    "controller/src/leader.rs",
    "controller/src/raft/candidacy.rs",
    "controller/src/raft/network.rs",
    "controller/src/router.rs",
    "crates/archive/src/offload.rs",
    "crates/console/src/changes.rs",
    "crates/console/src/export.rs",
    "crates/console/src/reading/backlog.rs",
    "crates/daemon/src/tasks/panics.rs",
    "crates/frontend/src/cluster.rs",
    "crates/frontend/src/cluster/cache.rs",
    "gateway/src/amqp/reader.rs",
    "gateway/src/mqtt/lease.rs",
    "gateway/src/outages.rs",
    "namesrv/src/notify.rs",
    "namesrv/src/peers.rs",
    "operator/src/elections.rs",
    "operator/src/workers.rs",
    "proxy/src/presence.rs",
    "proxy/src/relay.rs",
    "proxy/src/renew.rs",
    "proxy/src/service/poll.rs",
    "proxy/src/service/pop.rs",
    "proxy/src/watches.rs",
];

#[test]
fn servers_spawn_bare_tasks_only_in_listed_files() {
    let listed = [CHECKED_IN_PLACE, CONNECTIONS, FINITE_WORK].concat();
    let listed = BTreeSet::from_iter(listed.into_iter().map(str::to_owned));
    let found = files_with(&BARE_SPAWNS);

    let unlisted = Vec::from_iter(found.difference(&listed));
    assert!(
        unlisted.is_empty(),
        "use daemon::tasks::Tasks, or list the file if its tasks are meant to end: {unlisted:?}"
    );

    let stale = Vec::from_iter(listed.difference(&found));
    assert!(stale.is_empty(), "these files start no tasks, remove them from the list: {stale:?}");
}

#[test]
fn servers_block_a_worker_only_through_the_wake_chain() {
    // The first file runs no connection.
    let allowed = ["broker/src/server/run.rs", "crates/remoting/src/wake_chain.rs"];
    assert_eq!(
        Vec::from_iter(files_with(&["block_in_place"])),
        allowed,
        "use remoting::wake_chain::blocking"
    );
}

fn files_with(calls: &[&str]) -> BTreeSet<String> {
    let servers = workspace().into_iter().filter(|member| !TOOLS.contains(&member.name.as_str()));
    servers
        .flat_map(|member| rust_files(&member.dir.join("src")))
        .filter(|path| has_call(&fs::read_to_string(path).unwrap(), calls))
        .map(|path| path.strip_prefix(root()).unwrap().display().to_string())
        .filter(|path| !path.contains("/tests") && !path.contains("/testing"))
        .collect()
}

fn has_call(source: &str, calls: &[&str]) -> bool {
    let product = source.lines().take_while(|line| !line.ends_with("mod tests {"));
    let mut code = product.filter_map(|line| line.split("//").next());
    code.any(|code| calls.iter().any(|call| code.contains(call)))
}
