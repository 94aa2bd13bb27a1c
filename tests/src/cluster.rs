//! Test fixture that runs `gantry up` with its own ports and temporary directory. Members can be inspected and killed.
//! Dropping the fixture stops all processes. The methods that follow its JSON events are in `events`.

mod events;

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::MASTER_ID;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use protocol::signature::Credentials;
use rustix::process::Signal;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::DEADLINE;
use testkit::wait::until;
use testkit::{http, light};

use crate::command::{self, Environment};
use crate::connection::Connection;
use crate::options::Options;
use crate::pending_messages::now_ms;
use crate::process::Process;
use crate::replica::{Replica, assert_identical};

use events::Reported;

/// A running `gantry up`.
pub struct Cluster {
    /// Name in the manifest; members are `<name>-namesrv-<n>` and `<name>-broker-<group>-<n>`.
    name: String,
    gantry: Child,
    arguments: Vec<String>,
    dir: Dir,
    slot: Slot,
    small_disk: bool,
    /// Whether edits get the light configuration too.
    is_light: bool,
    /// Members of each broker group.
    replicas: u32,
    members: Vec<String>,
    printed: Arc<Mutex<Vec<String>>>,
    reported: Arc<Mutex<Reported>>,
}

/// The directory of the manifest and the data.
enum Dir {
    Temporary(TempDir),
    /// It belongs to the caller.
    Kept(PathBuf),
}

impl Dir {
    fn path(&self) -> &Path {
        match self {
            Dir::Temporary(dir) => dir.path(),
            Dir::Kept(path) => path,
        }
    }
}

impl Cluster {
    /// Starts a cluster and waits until every member serves.
    ///
    /// # Panics
    /// When it does not; with what it printed.
    pub fn start(name: &str, options: &Options<'_>) -> Cluster {
        Cluster::launch(&options.manifest(name), options.small_disk, None, &[])
    }

    /// Starts the cluster of a manifest and waits until every member serves. Omitted fields get [`light`] values, also
    /// in later edits.
    ///
    /// # Panics
    /// When it does not; with what it printed.
    pub fn from_manifest(manifest: &str) -> Cluster {
        Cluster::launch(manifest, None, None, &[])
    }

    /// As [`Cluster::from_manifest`], with further arguments for `gantry up`.
    pub fn with_arguments(manifest: &str, arguments: &[String]) -> Cluster {
        Cluster::launch(manifest, None, None, arguments)
    }

    /// Starts the cluster of a manifest on an archive of its data directory. `clock_s` sets its wall clock, in
    /// seconds after 1970.
    ///
    /// # Panics
    /// When it does not start; with what it printed.
    pub fn from_archive(manifest: &str, archive: &Path, clock_s: Option<i64>) -> Cluster {
        Cluster::launch(manifest, None, Some((archive, clock_s)), &[])
    }

    fn launch(
        text: &str,
        small_disk: Option<u32>,
        archive: Option<(&Path, Option<i64>)>,
        arguments: &[String],
    ) -> Cluster {
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let data = dir.path().join("data");
        fs::create_dir(&data).expect("the test directory is writable");
        let clock = dir.path().join("clock");
        let mut environment =
            small_disk.map_or(Environment::Inherited, |size| Environment::SmallDisk(&data, size));
        if let Some((archive, _)) = archive {
            let mut tar = Command::new("tar");
            let unpacked =
                tar.arg("xzf").arg(archive).arg("--strip-components=1").arg("-C").arg(&data).status();
            assert!(unpacked.is_ok_and(|status| status.success()), "tar unpacks {}", archive.display());
        }
        if let Some((_, Some(clock_s))) = archive {
            fs::write(&clock, format!("{:+}", clock_s - now_ms() / 1_000))
                .expect("the test directory is writable");
            environment = Environment::FakeClock(&clock);
        }

        let mut cluster = Cluster::spawn(&light::manifest(text), Dir::Temporary(dir), environment, arguments);
        cluster.is_light = true;
        cluster.small_disk = small_disk.is_some();
        cluster.wait_all_ready();
        cluster
    }

    fn spawn(text: &str, dir: Dir, environment: Environment<'_>, arguments: &[String]) -> Cluster {
        let effective = manifest::resolve(&manifest::load(text).expect("a valid manifest"));
        fs::write(dir.path().join("cluster.yaml"), text).expect("the test directory is writable");
        let slot = Slot::take();

        let mut cluster = Cluster {
            gantry: up(&dir, &slot, environment, arguments),
            arguments: arguments.to_vec(),
            dir,
            slot,
            small_disk: false,
            is_light: false,
            replicas: effective.brokers.replicas_per_group,
            members: planner::names::members(&effective),
            name: effective.name,
            printed: Arc::default(),
            reported: Arc::default(),
        };
        cluster.capture_output();
        cluster
    }

    fn respawn(&mut self, environment: Environment<'_>) {
        self.gantry = up(&self.dir, &self.slot, environment, &self.arguments);
        self.capture_output();
    }

    /// Starts a stopped cluster again on its data.
    ///
    /// # Panics
    /// When it does not become ready.
    pub fn restart(&mut self) {
        self.respawn(Environment::Inherited);
        self.wait_all_ready();
    }

    /// Replaces the manifest, which `gantry up` then applies. Does not wait for that.
    pub fn edit(&mut self, text: &str) {
        let text = &if self.is_light { light::manifest(text) } else { text.to_owned() };
        let effective = manifest::resolve(&manifest::load(text).expect("a valid manifest"));
        self.members = planner::names::members(&effective);
        self.replicas = effective.brokers.replicas_per_group;
        self.reported().on_edit_written();

        let new = self.dir.path().join("cluster.new");
        let written =
            fs::write(&new, text).and_then(|()| fs::rename(&new, self.dir.path().join("cluster.yaml")));
        written.expect("the test directory is writable");
    }

    fn wait_all_ready(&self) {
        self.members.iter().for_each(|member| self.wait_ready(member));
    }

    /// Returns the address of a name server.
    pub fn name_server(&self, index: u32) -> String {
        format!("127.0.0.1:{}", 9876 + index as u16 + self.slot.offset)
    }

    /// Returns the endpoints for gRPC clients. The manifest must enable the proxy.
    pub fn proxy(&self) -> String {
        let address = |line: &String| line.strip_prefix("Proxy for gRPC clients: ").map(str::to_owned);
        until("the proxy's address", || self.printed().iter().find_map(address))
    }

    /// Returns the proxies' addresses for remoting clients. The manifest must enable the proxy.
    pub fn proxy_remoting(&self) -> String {
        let address =
            |line: &String| line.strip_prefix("Proxy for Java remoting clients: ").map(str::to_owned);
        until("the proxy's address", || self.printed().iter().find_map(address))
    }

    /// Returns the address of a group's master.
    pub fn broker(&self, group: u32) -> String {
        self.member_addr(group, 0)
    }

    /// Returns the address of a member of a group; the master is 0.
    pub fn member_addr(&self, group: u32, ordinal: u32) -> String {
        self.addr(&self.member(group, ordinal))
    }

    /// Returns the address at which a member of any kind serves clients.
    pub fn addr(&self, member: &str) -> String {
        format!("127.0.0.1:{}", self.ports(member).0)
    }

    /// Returns the process of the member that the first name server has as a group's master now.
    pub fn routed_master(&self, group: u32) -> Option<Process> {
        let groups = self.cluster_info(0)?.broker_addr_table;
        let masters: Vec<&String> =
            groups.values().filter_map(|group| group.broker_addrs.get(&MASTER_ID)).collect();
        let ordinal =
            (0..self.replicas).find(|ordinal| masters.contains(&&self.member_addr(group, *ordinal)))?;
        self.process(&self.member(group, ordinal))
    }

    /// Waits until every name server lists every broker. One that has just started serves the routes of the brokers
    /// that have registered so far.
    pub fn wait_registered(&self) {
        let (groups, replicas) = self.topology();
        let name_servers = self.members.iter().filter(|member| member.contains("-namesrv-")).count();

        for index in 0..name_servers as u32 {
            until(&format!("name server {index} to list all brokers"), || {
                let listed = self.cluster_info(index)?.broker_addr_table;
                let brokers: usize = listed.values().map(|group| group.broker_addrs.len()).sum();
                (brokers as u32 == groups * replicas).then_some(())
            });
        }
    }

    fn cluster_info(&self, name_server: u32) -> Option<ClusterInfo> {
        let mut connection = Connection::connect(&self.name_server(name_server)).ok()?;
        let response = connection.call(RequestCode::GET_BROKER_CLUSTER_INFO, &Fields(&[]), b"").ok()?;
        ClusterInfo::decode(&response.body).ok()
    }

    /// Returns how many broker groups there are, and how many members each has.
    pub fn topology(&self) -> (u32, u32) {
        let brokers = self.members.iter().filter(|member| member.contains("-broker-")).count() as u32;
        (brokers / self.replicas, self.replicas)
    }

    /// Returns what is added to every port.
    pub fn port_offset(&self) -> u16 {
        self.slot.offset
    }

    /// Returns the name of a name server's process.
    pub fn name_server_member(&self, index: u32) -> String {
        format!("{}-namesrv-{index}", self.name)
    }

    /// Returns the name of a master's process.
    pub fn broker_member(&self, group: u32) -> String {
        self.member(group, 0)
    }

    /// Returns the name of the process of a member of a group; the master is 0.
    pub fn member(&self, group: u32, ordinal: u32) -> String {
        format!("{}-broker-{group}-{ordinal}", self.name)
    }

    /// Returns the parent of the members' data directories. A private tmpfs is accessed through `/proc/<pid>/root`.
    pub fn data(&self) -> PathBuf {
        let inside = self.dir.path().join("data");
        if !self.small_disk {
            return inside;
        }
        let root = PathBuf::from(format!("/proc/{}/root", self.gantry.id()));
        root.join(inside.strip_prefix("/").unwrap_or(&inside))
    }

    /// Returns the path of a file for TLS or access control that all members read.
    pub fn access_file(&self, name: &str) -> PathBuf {
        self.data().join(format!("{}-access", self.name)).join(name)
    }

    /// Returns the credentials with which members call each other.
    pub fn inner_user(&self) -> Credentials {
        let lines =
            fs::read_to_string(self.access_file("inner-users")).expect("every cluster has an inner user");
        Credentials::parse_lines(&lines).expect("lines of name:secret").remove(0)
    }

    /// Returns the `gantry up` process itself.
    pub fn gantry(&self) -> Process {
        Process(self.gantry.id())
    }

    /// Returns a member's process, if it runs.
    pub fn process(&self, member: &str) -> Option<Process> {
        let dir = format!("/{member}/");
        let children = self.gantry().children();
        children.into_iter().find(|(_, command)| command.contains(&dir)).map(|(process, _)| process)
    }

    /// Kills a member as a crash would; `gantry up` starts it again by itself.
    ///
    /// # Panics
    /// When it does not run.
    pub fn kill(&self, member: &str) {
        let process = self.process(member).unwrap_or_else(|| panic!("{member} does not run"));
        process.signal(Signal::KILL);
        until("a killed process to end", || (!process.is_running()).then_some(()));
    }

    /// Returns the members of a group.
    pub fn replicas(&self, group: u32) -> Vec<Replica> {
        let replica = |ordinal| {
            let (name, addr) = (self.member(group, ordinal), self.member_addr(group, ordinal));
            Replica { dir: self.data().join(&name).join("store/commitlog"), name, addr }
        };
        (0..self.replicas).map(replica).collect()
    }

    /// Waits for replication to catch up, compares the commit logs within each group byte by byte, and returns the
    /// number of bytes compared.
    ///
    /// # Panics
    /// When they differ.
    pub fn assert_logs_identical(&self) -> u64 {
        (0..self.topology().0).map(|group| assert_identical(&self.replicas(group))).sum()
    }

    /// Waits until a member passes its readiness probe and accepts connections.
    pub fn wait_ready(&self, member: &str) {
        let (remoting, health) = self.ports(member);
        until(&format!("{member} to be ready"), || {
            assert!(self.gantry().is_running(), "gantry up ended:\n{}", self.printed().join("\n"));
            (http::is_ready(health) && Connection::connect(&format!("127.0.0.1:{remoting}")).is_ok())
                .then_some(())
        });
    }

    /// Returns the value of a metric of a member: the sum over all labels that contain `labels`.
    pub fn metric(&self, member: &str, name: &str, labels: &str) -> f64 {
        http::metric(self.ports(member).1, name, labels).unwrap_or(0.0)
    }

    /// Returns the port of a member's probes and metrics.
    pub fn health_port(&self, member: &str) -> u16 {
        self.ports(member).1
    }

    /// Returns what `gantry up` printed so far.
    pub fn printed(&self) -> Vec<String> {
        self.printed.lock().unwrap_or_else(|e| e.into_inner()).clone()
    }

    /// Returns a member's log.
    pub fn log(&self, member: &str) -> String {
        fs::read_to_string(self.data().join(member).join("log")).unwrap_or_default()
    }

    /// Returns every warning and error in the logs of all members; a healthy cluster has none.
    pub fn logged_warnings(&self) -> Vec<String> {
        let members = fs::read_dir(self.data()).into_iter().flatten().flatten();
        let names = members.filter_map(|entry| entry.file_name().into_string().ok());
        let lines = names.flat_map(|name| {
            let log = self.log(&name);
            log.lines().map(|line| format!("{name}: {line}")).collect::<Vec<_>>()
        });
        lines.filter(|line| crate::server::is_warning_or_error(line)).collect()
    }

    /// Stops the cluster as a user does, and returns whether it ended by itself with success.
    pub fn stop(&mut self) -> bool {
        self.gantry().signal(Signal::TERM);
        until("gantry up to stop", || self.gantry.try_wait().ok().flatten()).success()
    }

    fn ports(&self, member: &str) -> (u16, u16) {
        let mut numbers = member[self.name.len()..].split('-').filter_map(|part| part.parse::<u16>().ok());
        let first = numbers.next().unwrap_or(0);
        if member.contains("-namesrv-") {
            return (9876 + first + self.slot.offset, 9776 + first + self.slot.offset);
        }
        if member[self.name.len()..].starts_with("-proxy-") {
            return (8081 + first + self.slot.offset, 7981 + first + self.slot.offset);
        }
        if member[self.name.len()..].starts_with("-gateway-") {
            return (1883 + first + self.slot.offset, 1783 + first + self.slot.offset);
        }
        if member.contains("-controller-") {
            return (9678 + 10 * first + self.slot.offset, 9676 + 10 * first + self.slot.offset);
        }
        let place = 20 * (first * self.replicas as u16 + numbers.next().unwrap_or(0));
        (10911 + place + self.slot.offset, 10914 + place + self.slot.offset)
    }

    fn capture_output(&mut self) {
        let stdout = self.gantry.stdout.take().expect("a pipe");
        let stderr = self.gantry.stderr.take().expect("a pipe");
        self.follow(stdout);
        self.follow(stderr);
    }

    /// A kept directory also gets the output, with the same kind of times as a ledger's record.
    fn follow(&self, output: impl Read + Send + 'static) {
        let mut log = matches!(self.dir, Dir::Kept(_)).then(|| {
            let file = File::options().create(true).append(true).open(self.dir.path().join("up.log"));
            file.expect("the test directory is writable")
        });
        let printed = self.printed.clone();
        let reported = self.reported.clone();

        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if let Some(log) = &mut log {
                    log.write_all(format!("{} {line}\n", now_ms()).as_bytes()).expect("up.log is writable");
                }
                if let Ok(event) = serde_json::from_str(&line) {
                    reported.lock().unwrap_or_else(|e| e.into_inner()).on_event(&event);
                }
                printed.lock().unwrap_or_else(|e| e.into_inner()).push(line);
            }
        });
    }
}

fn up(dir: &Dir, slot: &Slot, environment: Environment<'_>, arguments: &[String]) -> Child {
    command::up(
        &dir.path().join("cluster.yaml"),
        &dir.path().join("data"),
        slot.offset,
        environment,
        arguments,
    )
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if matches!(self.dir, Dir::Kept(_)) {
            self.crash();
            return;
        }

        let members = self.gantry().children();
        self.gantry().signal(if std::thread::panicking() { Signal::KILL } else { Signal::TERM });
        let end = std::time::Instant::now() + DEADLINE;
        while matches!(self.gantry.try_wait(), Ok(None)) && std::time::Instant::now() < end {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.gantry().signal(Signal::KILL);
        let _ = self.gantry.wait();
        members
            .iter()
            .filter(|(process, _)| process.is_running())
            .for_each(|(process, _)| process.signal(Signal::KILL));
        if std::thread::panicking() {
            self.print_log_tails();
        }
    }
}

impl Cluster {
    fn print_log_tails(&self) {
        eprintln!("--- gantry up printed:\n{}", self.printed().join("\n"));
        for entry in fs::read_dir(self.data()).into_iter().flatten().flatten() {
            let Ok(member) = entry.file_name().into_string() else { continue };
            let log = self.log(&member);
            let lines: Vec<&str> = log.lines().collect();
            eprintln!(
                "--- end of the log of {member}:\n{}",
                lines[lines.len().saturating_sub(30)..].join("\n")
            );
        }
    }
}
