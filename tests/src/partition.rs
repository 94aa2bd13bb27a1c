//! Cuts a broker off from the other servers on the loopback address, while its clients still reach it. It needs root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::output;
use crate::process::Process;

/// Packets are dropped silently until this is dropped.
pub struct Partition {
    broker: Process,
    /// All servers have one address, so only a cgroup identifies the connections that the broker opens from now on.
    cgroup: PathBuf,
}

impl Partition {
    /// Drops the packets of the broker's replication port, and of every connection that it has opened or will open. Call
    /// it only in a network namespace of the test's own.
    pub fn begin(broker: Process, replication_port: u16) -> Partition {
        let network =
            |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).expect("the process runs");
        let parent = std::os::unix::process::parent_id().to_string();
        assert_ne!(network("self"), network(&parent), "the test must not change the firewall of the host");

        let path = own_cgroup().join(format!("gantry-test-partition-{}", broker.0));
        let partition = Partition { broker, cgroup: cgroup_root().join(&path) };
        fs::create_dir(&partition.cgroup).expect("root may create a cgroup");
        fs::write(partition.cgroup.join("cgroup.procs"), broker.0.to_string()).expect("the broker runs");
        drop_packets(&["-m", "cgroup", "--path", &path.to_string_lossy()]);

        // An open socket stays in the cgroup in which it was created.
        let listening = local_ports(broker, "listening");
        let opened = local_ports(broker, "established").into_iter().filter(|port| !listening.contains(port));
        for port in opened.chain([replication_port]) {
            drop_packets(&["--sport", &port.to_string()]);
            drop_packets(&["--dport", &port.to_string()]);
        }
        partition
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        let flushed = Command::new("iptables").args(["--wait", "-F", "OUTPUT"]).status();
        // The broker may have ended.
        let _ = fs::write(self.cgroup.with_file_name("cgroup.procs"), self.broker.0.to_string());
        let removed = fs::remove_dir(&self.cgroup);

        let has_ended = flushed.as_ref().is_ok_and(|status| status.success()) && removed.is_ok();
        assert!(has_ended || std::thread::panicking(), "end the partition: {flushed:?}, {removed:?}");
    }
}

fn drop_packets(matching: &[&str]) {
    output(
        Command::new("iptables")
            .args(["--wait", "-A", "OUTPUT", "-p", "tcp"])
            .args(matching)
            .args(["-j", "DROP"]),
    );
}

/// Returns the local ports of a process's TCP sockets in a state.
fn local_ports(process: Process, state: &str) -> Vec<u16> {
    let sockets = output(Command::new("ss").args(["-Htnp", "state", state]));
    let owner = format!("pid={},", process.0);
    let port = |line: &str| line.split_whitespace().nth(2)?.rsplit(':').next()?.parse().ok();

    let owned = sockets.lines().filter(|line| line.contains(&owner));
    owned.map(|line| port(line).unwrap_or_else(|| panic!("ss printed no local port in {line:?}"))).collect()
}

/// Returns where version 2 of the cgroups is mounted. Hosts with version 1 have it too.
fn cgroup_root() -> PathBuf {
    let mounts = output(Command::new("findmnt").args(["--noheadings", "--types=cgroup2", "--output=TARGET"]));
    PathBuf::from(mounts.lines().next().expect("findmnt fails without a result"))
}

/// Returns the cgroup of this process, relative to the root.
fn own_cgroup() -> PathBuf {
    let cgroups = fs::read_to_string("/proc/self/cgroup").expect("Linux has this file");
    let path = cgroups.lines().find_map(|line| line.strip_prefix("0::/"));
    Path::new(path.expect("every process has a cgroup")).to_owned()
}
