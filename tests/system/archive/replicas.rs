//! Tests that replicas without a store start from the archive of their broker group.

use std::fs;
use std::time::{Duration, Instant};

use protocol::bodies::controller_status::ControllerCommand;
use testkit::timed::is_timed;
use testkit::wait::until;
use tests::group::{NAME, Setup};
use tests::ledger::Ledger;
use tests::replica::assert_identical;
use tests::server::Server;

use crate::archive::site::{SEGMENT_BYTES, Site};
use crate::archive::storage::Storage;
use crate::failover::fault::{replace_disk, switch_over};
use crate::failover::traffic::Traffic;

#[test]
fn a_new_replica_starts_from_the_archive_and_keeps_that_log() {
    let storage = Storage::directory();
    let site = Site::start("only", &storage, &Setup::default());
    let group = &site.group;
    // More than one epoch, so that the new replica needs the history of the log.
    site.wait_primary();
    switch_over(group, group.next(group.wait_healthy()));
    let mut traffic = Traffic::start(&site.addresses());
    site.fill(traffic.ledger(), 4);
    let needed = || {
        let state = storage.state();
        state.timeline.snapshots.last().map_or(0, |snapshot| snapshot.needed)
    };
    until("a snapshot that needs no old segment", || needed() >= SEGMENT_BYTES);

    let (new, began) = (group.next(group.wait_healthy()), Instant::now());
    replace_disk(group, new);
    site.wait_primary();
    let took = began.elapsed();
    println!("a new replica was in sync after {took:.1?}");
    assert!(!is_timed() || took <= Duration::from_secs(30));
    let replica = group.broker(new);
    // It copies the older segments from the master later, so only its log output says where it began.
    let output = replica.log();
    let started = output.lines().rfind(|line| line.contains("caught up with the archive")).unwrap();
    assert!(
        started.contains("begin=") && !started.contains("begin=0 "),
        "it has copied the whole log: {started}"
    );
    assert_eq!(replica.metric("gantry_broker_slave_start_overs_total", "").unwrap_or(0.0), 0.0);
    assert!(!replica.log().contains("discarding the local log"));

    switch_over(group, new);
    traffic.wait_for_more(30);
    traffic.stop();
    site.verify(traffic.ledger());
    assert_identical(&group.replicas());
}

#[test]
fn a_broker_group_that_lost_all_stores_comes_back_from_the_archive() {
    let storage = Storage::directory();
    let controller_config = &[("uncleanElection", "Manual")];
    let site = Site::start("only", &storage, &Setup { controller_config, ..Setup::default() });
    let ledger = Ledger::with_failover();
    let group = &site.group;
    site.wait_primary();
    switch_over(group, group.next(group.wait_healthy()));
    site.fill(&ledger, 3);
    let claim = site.wait_archived().claim;

    let mut lost = group.status().members;
    group.brokers().for_each(Server::kill);
    group.brokers().for_each(|broker| fs::remove_dir_all(broker.store()).unwrap());
    // The controllers keep the last replica with all acknowledged messages until an administrator accepts their loss.
    let mut replaced = Vec::new();
    until("all stores to be replaced", || {
        lost.retain(|known| {
            let (member, store_id) = (known.member, known.store_id.clone());
            let is_forgotten = group
                .quorum
                .order(&ControllerCommand::Forget { group: NAME.to_owned(), member, store_id })
                .is_ok();
            if is_forgotten {
                group.broker(member as usize).start();
                replaced.push(member);
            }
            !is_forgotten
        });
        if let ([_], Some(&member)) = (&lost[..], replaced.first()) {
            // Rejected until that replica has read the archive.
            let _ = group.quorum.order(&ControllerCommand::ElectUnclean { group: NAME.to_owned(), member });
        }
        lost.is_empty()
    });

    site.verify(&ledger);
    site.fill(&ledger, 1);
    let status = site.wait_archived();
    assert_eq!((status.claim, status.gaps), (claim, 0));
    site.verify(&ledger);
    assert_eq!(storage.state().abandoned, []);
    storage.verify();
}

#[test]
fn a_copy_on_a_larger_volume_takes_the_segment_size_of_the_archive() {
    let on_volume = |size| [("mappedFileSizeCommitLog", "0"), ("storeSpaceBytes", size)];
    let storage = Storage::directory();
    let site = Site::start("only", &storage, &Setup { config: &on_volume("1000MiB"), ..Setup::default() });
    let ledger = Ledger::with_failover();
    site.wait_primary();
    site.send(&ledger, 10, 100);
    site.wait_archived();

    let copy = Site::copy(&storage, None, &Setup { config: &on_volume("4GiB"), ..Setup::default() });
    copy.verify(&ledger);
}
