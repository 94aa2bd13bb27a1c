//! A manifest with only a storage size loses, withholds, reorders and exposes nothing, whatever happens to its machines.
//!
//! One test has all events. The others have one each, and show whether it fails without the events before it.

mod deploys;
mod site;

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use testkit::campaign::size;
use tests::application_ledger::defaults::{INTERVAL, Run};
use tests::application_ledger::ordered::CLUSTER;
use tests::application_ledger::workload::local_command;
use tests::command::{faketime_library, isolate_network_and_mounts};

use site::{SEGMENT_MIB, STORE_MIB, Site};

/// Retention runs every 10 s.
const RETENTION_PASS: Duration = Duration::from_secs(11);

#[test]
fn nothing_is_lost_reordered_or_exposed() {
    run(|run| {
        no_credentials(run)?;
        for _ in 0..size(1, 3) {
            power_cut(run)?;
            lost_disk(run)?;
            partition(run)?;
        }
        // With the default times, it takes minutes.
        if size(false, true) {
            scaling(run)?;
        }

        // After this, a new certificate would not be valid yet for the `gantry` commands.
        four_days(run)?;
        full_disk(run)
    });
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_no_credentials() {
    run(no_credentials);
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_power_cut() {
    run(power_cut);
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_lost_disk() {
    run(lost_disk);
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_partition() {
    run(partition);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn only_scaling() {
    run(scaling);
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_four_days() {
    run(four_days);
}

#[test]
#[ignore = "repeats one event; make chaos runs it"]
fn only_full_disk() {
    run(full_disk);
}

fn no_credentials(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("no credentials", |run| run.try_without_credentials(&format!("{CLUSTER}-app")))
}

fn power_cut(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("power cut", |run| {
        run.build_backlog()?;
        run.platform.cut_power();
        Ok(())
    })
}

fn lost_disk(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("lost disk", |run| run.lose_masters_disk(|site, master| site.replace_disk(master)))
}

fn partition(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("partition", |run| run.partition_master(|site, master| site.partition(master)))
}

fn scaling(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("scaling from 2 to 3", Run::scale_out)?;
    run.event("scaling from 3 to 2", Run::scale_in)
}

/// One segment is consumed, and the next has unread messages. The deletion of the first shows that both have expired.
fn four_days(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("a consumed segment", |run| run.store_mib(SEGMENT_MIB))?;
    run.event("four days", |run| {
        run.build_backlog()?;
        run.store_mib(SEGMENT_MIB)?;

        let master = run.master().ok_or("a settled cluster has no master")?;
        let oldest = run.platform.oldest_segment(&master);
        // A running broker follows a jump of its clock only after 30 s.
        if size(false, true) {
            run.platform.advance_clock();
        } else {
            run.platform.advance_clock_while_stopped();
        }
        run.wait("retention has deleted the consumed segment", |_| !oldest.exists())
    })
}

/// Sends until the disks stay full through a pass of retention.
fn full_disk(run: &mut Run<'_, Site>) -> Result<(), String> {
    run.event("full disk", |run| {
        run.build_backlog()?;

        let mut stored_mib = 0;
        let mut acknowledged = Instant::now();
        run.wait("the disks stay full, or have taken more than they hold", |run| {
            while stored_mib <= STORE_MIB {
                match run.send_large() {
                    Ok(()) => stored_mib += 1,
                    Err(error) => {
                        return error.contains("disk is full") && acknowledged.elapsed() > RETENTION_PASS;
                    }
                }
                acknowledged = Instant::now();
            }
            true
        })
    })
}

fn run(schedule: impl FnOnce(&mut Run<'_, Site>) -> Result<(), String>) {
    run_on(Site::start, schedule);
}

fn run_on(start: fn(&Path) -> Site, schedule: impl FnOnce(&mut Run<'_, Site>) -> Result<(), String>) {
    if !isolate_network_and_mounts() {
        return;
    }

    let dir = super::create_dir();
    let mut site = start(&dir);
    let mut command = local_command(&site.cluster.addresses(), INTERVAL, &dir);
    command.envs(site.cluster.application_user().map(|user| ("LEDGER_USER", user)));
    let administrator = site.cluster.inner_user();
    command.env("LEDGER_ADMINISTRATOR", format!("{}:{}", administrator.user, administrator.secret.expose()));
    command.env("LEDGER_FAKETIME", faketime_library());

    let mut failures = Run::start(&mut site, command, &dir).execute(schedule);
    failures.extend(site.cluster.unexpected_exits());
    drop(site);

    assert!(failures.is_empty(), "{}\nthe record and the logs are in {}", failures.join("\n"), dir.display());
    fs::remove_dir_all(dir).unwrap();
}
