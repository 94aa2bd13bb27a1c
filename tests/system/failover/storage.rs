//! Injects random faults into one member's disk (bit flips, lost files, rollback to a snapshot), under load and during
//! full restarts. The group must repair itself.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::logs::{Log, compare};
use tests::server::Server;

use crate::failover::run::Run;
use crate::failover::traffic::Load;

/// Small segments, so that some are sealed, and a fast scrubber.
const CONFIG: &[(&str, &str)] =
    &[("mappedFileSizeCommitLog", "262144"), ("scrubBytesPerSecond", "268435456")];
/// Directories to damage. One that is listed several times is chosen more often.
const DIRECTORIES: &[&str] =
    &["commitlog", "commitlog", "commitlog", "commitlog", "index", "checksums", "config", "config", "."];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    FlippedBit,
    ZeroedPage,
    LostFile,
    TruncatedFile,
    EarlierState,
}

#[test]
fn random_faults_of_one_disk_in_a_group_of_three_lose_nothing() {
    campaign(&Setup { sync_flush: true, config: CONFIG, ..Setup::default() }, 0);
}

#[test]
fn random_faults_of_one_disk_in_a_group_of_two_lose_nothing() {
    campaign(&Setup { members: 2, config: CONFIG, ..Setup::default() }, 1);
}

fn campaign(setup: &Setup<'_>, stream: u64) {
    for (load, rounds) in size(vec![(Load::LIGHT, 4)], vec![(Load::LIGHT, 150), (Load::HEAVY, 4)]) {
        inject_faults(Run::with_load(setup, load), rounds, stream);
    }
}

fn inject_faults(run: Run, rounds: u64, stream: u64) {
    let group = &run.group;
    for round in 0..rounds {
        // How many numbers a round draws depends on timing, which must not change the faults of later rounds.
        let mut random = Random::nth(seed(), 2 * round + stream);
        let kind = *random.pick(&[
            Kind::FlippedBit,
            Kind::FlippedBit,
            Kind::ZeroedPage,
            Kind::LostFile,
            Kind::TruncatedFile,
            Kind::EarlierState,
        ]);
        let (victim, restarts_all) = (group.broker(random.below(group.members.len())), round % 2 == 0);
        let earlier = victim.store().with_file_name("earlier");
        if kind == Kind::EarlierState {
            let _ = fs::remove_dir_all(&earlier);
            victim.suspend();
            assert!(
                Command::new("cp")
                    .arg("-a")
                    .arg(victim.store())
                    .arg(&earlier)
                    .status()
                    .expect("cp runs")
                    .success()
            );
            victim.resume();
        }
        run.settle();
        // Under asynchronous flush, newer bytes have no checksums yet.
        let flushed =
            until("the flushed offset", || victim.metric("gantry_broker_log_flushed_bytes", "")) as u64;
        let stopped = stop(group, victim, restarts_all);
        // On a busy machine the other member of two may have left the set; a single copy survives no fault.
        let set = group.status().state.set;
        let what = match kind {
            _ if set.iter().all(|member| group.broker(*member as usize).name == victim.name) => {
                "(not inflicted)".to_owned()
            }
            Kind::EarlierState => {
                fs::remove_dir_all(victim.store())
                    .and_then(|()| fs::rename(earlier, victim.store()))
                    .expect("our own store");
                String::new()
            }
            _ => {
                // Even the shortest campaign damages the log.
                let directory = if round < 2 { "commitlog" } else { *random.pick(DIRECTORIES) };
                damage(&victim.store(), directory, kind, flushed, &mut random)
            }
        };
        println!("{round}: {kind:?} at {} {what}, all restart: {restarts_all}", victim.name);
        start_in_random_order(group, stopped, &mut random);
        run.settle();
        wait_until_repaired(group, victim);
    }
    run.verify();
}

/// Kills the victim, or everything. Returns the brokers that are down.
fn stop<'a>(group: &'a Group, victim: &'a Server, all: bool) -> Vec<&'a Server> {
    if !all {
        victim.kill();
        return vec![victim];
    }
    // Controllers first, so that all members stay in the set.
    group.quorum.servers.iter().chain(group.brokers()).for_each(Server::kill);
    group.quorum.servers.iter().for_each(Server::start);
    group.brokers().collect()
}

/// Starts brokers one by one, so that each has a chance to be elected before the next starts.
fn start_in_random_order(group: &Group, mut stopped: Vec<&Server>, random: &mut Random) {
    while !stopped.is_empty() {
        let broker = stopped.swap_remove(random.below(stopped.len()));
        broker.start();
        let running = group.members.len() - stopped.len();
        group.wait_for("a member to register", |status| {
            status.members.iter().filter(|member| member.alive).count() >= running
        });
    }
}

fn damage(store: &Path, directory: &str, kind: Kind, flushed: u64, random: &mut Random) -> String {
    let entries = fs::read_dir(store.join(directory))
        .expect("our own store")
        .map(|entry| entry.expect("our own store").path());
    // Without an expected store id, deleting store.json is the supported way to give a directory a new identity.
    let is_target =
        |path: &PathBuf| path.is_file() && !(kind == Kind::LostFile && path.ends_with("store.json"));
    let used = |path: &PathBuf| {
        let len = fs::metadata(path).expect("our own store").len();
        let base = path.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok());
        base.map_or(len, |base| len.min(flushed.saturating_sub(base)))
    };
    let mut files: Vec<_> = entries.filter(|path| is_target(path) && used(path) > 0).collect();
    files.sort();
    if files.is_empty() {
        return format!("(nothing in {directory})");
    }
    // The newest file is the one that recovery reads.
    let path = if random.one_in(3) { &files[files.len() - 1] } else { random.pick(&files) };
    let (at, file) = (
        random.below(used(path) as usize) as u64,
        File::options().read(true).write(true).open(path).expect("our own store"),
    );
    let done = match kind {
        Kind::FlippedBit => {
            let mut byte = [0];
            file.read_at(&mut byte, at).and_then(|_| file.write_all_at(&[byte[0] ^ 1 << random.below(8)], at))
        }
        Kind::ZeroedPage => {
            let page = at - at % 4096;
            file.write_all_at(&vec![0; (used(path) - page).min(4096) as usize], page)
        }
        Kind::TruncatedFile => file.set_len(at),
        _ => fs::remove_file(path),
    };
    done.expect("our own store");
    format!("{} byte {at}", path.strip_prefix(store).expect("a file of the store").display())
}

/// Waits until the damaged log is repaired, so that faults do not overlap.
fn wait_until_repaired(group: &Group, victim: &Server) {
    let end = group.brokers().map(Server::end).min().expect("members");
    let log = |broker: &Server| Log {
        name: broker.name.clone(),
        dir: broker.store().join("commitlog"),
        begin: 0,
        end,
    };
    until("the logs to be identical", || {
        group.brokers().try_for_each(|other| compare(&log(victim), &log(other)).map(drop))
    });
    until("the scrub to have read the log", || {
        victim.metric("gantry_broker_scrubbed_bytes_total", "").filter(|bytes| *bytes > 0.0)
    });
}
