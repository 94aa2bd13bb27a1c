//! Tests a broker group against a real S3 server: what the server stores, and what happens while it is unavailable.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use protocol::bodies::archive::ArchiveReason;
use protocol::codes::ResponseCode;
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::Setup;
use tests::ledger::{self, Ledger};
use tests::replica::bounds;
use tests::server::Server;

use crate::archive::site::{LARGE_BODY, SEGMENT_BYTES, Site};
use crate::archive::storage::Storage;
use crate::failover::TOPIC;
use crate::failover::traffic::Traffic;

#[test]
fn while_the_storage_is_unavailable_no_send_fails_and_the_archive_gets_no_gap() {
    let storage = Storage::s3();
    let site = Site::start("only", &storage, &Setup::with_long_timeouts());
    site.wait_archived();
    let mut traffic = Traffic::start(&site.addresses());
    traffic.wait_served_by(0..3);
    traffic.take_stats();

    // First requests get no response, then connections are rejected.
    let outage = Duration::from_secs(size(2, 600));
    let began = Instant::now();
    let send_until = |elapsed| {
        while began.elapsed() < elapsed {
            traffic.wait_for_more(30);
        }
    };
    site.link().stall_both();
    send_until(outage / 2);
    site.link().cut();
    site.wait_reason(ArchiveReason::ArchiveBehind);
    assert_eq!(site.wait_primary().metric("gantry_broker_archive_problem", "ArchiveBehind"), Some(1.0));
    send_until(outage);
    site.link().heal();
    let healed = Instant::now();
    site.wait_archived();
    println!("after an outage of {:.1?}, the archive caught up in {:.1?}", healed - began, healed.elapsed());
    traffic.stop();
    assert_eq!(traffic.take_stats().failed, BTreeMap::new());
    assert_eq!(site.wait_archived().gaps, 0);
    drop(site);
    storage.verify();
    Site::copy(&storage, None, &Setup::default()).verify(traffic.ledger());
}

#[test]
fn full_disks_reject_sends_and_keep_what_is_not_archived_even_after_a_restart() {
    let (storage, space) = (Storage::s3(), (12 * SEGMENT_BYTES).to_string());
    let site =
        Site::start("only", &storage, &Setup { config: &[("storeSpaceBytes", &space)], ..Setup::default() });
    let (group, ledger) = (&site.group, Ledger::with_failover());
    site.fill(&ledger, 1);
    site.wait("the first pack", |all| all.iter().all(|status| status.held_bytes < SEGMENT_BYTES));
    site.link().cut();
    let is_full = |broker: &Server| broker.metric("gantry_broker_writes_refused", "") == Some(1.0);
    let send = |broker: &Server| {
        ledger.send_for_code(&mut Connection::connect(&broker.addr()).ok()?, TOPIC, 0, LARGE_BODY).ok()
    };
    let assert_rejected_and_kept = || {
        until("full disks that have only unpacked segments", || {
            let is_accepted = |broker: &Server| send(broker) == Some(ResponseCode::SUCCESS);
            while group.brokers().any(is_accepted) {}
            let has_freed = |broker: &Server| bounds(&broker.addr()).is_ok_and(|(begin, _)| begin > 0);
            group.brokers().all(|broker| has_freed(broker) && is_full(broker))
                && !group.brokers().any(is_accepted)
        });
        for broker in group.brokers() {
            let (begin, _) = until("a broker to serve", || bounds(&broker.addr()).ok());
            assert!(begin <= SEGMENT_BYTES, "{} has deleted its log up to {begin}", broker.name);
        }
    };
    assert_rejected_and_kept();
    // Retention runs at every start.
    group.brokers().for_each(Server::kill);
    group.brokers().for_each(Server::start);
    group.wait_for("a master", |status| status.writable);
    assert_rejected_and_kept();

    site.link().heal();
    site.send(&ledger, 1, LARGE_BODY);
    assert_eq!(site.wait_archived().gaps, 0);
    site.verify(&ledger);
    storage.verify();
}

#[test]
fn only_a_bucket_without_encryption_shows_bodies_and_topic_names() {
    for (storage, is_visible) in [(Storage::s3().encrypted(), false), (Storage::directory(), true)] {
        let site = Site::start("only", &storage, &Setup { members: 2, ..Setup::default() });
        site.fill(&Ledger::with_failover(), 2);
        site.wait_archived();
        until("a snapshot after a pack", || {
            storage.state().timeline.snapshots.last().is_some_and(|it| it.needed > 0)
        });
        drop(site);
        let objects = storage.objects();
        for kind in ["/chunks/", "/packs/", "/snapshots/"] {
            assert!(objects.iter().any(|(name, _)| name.contains(kind)), "no {kind}");
        }
        // Compression keeps the first occurrence of each as it is.
        for secret in [TOPIC.as_bytes(), &ledger::body(1, 100)[40..56]] {
            let contains = |bytes: &[u8]| bytes.windows(secret.len()).any(|window| window == secret);
            let found = objects.iter().find(|(name, bytes)| contains(name.as_bytes()) || contains(bytes));
            assert_eq!(found.is_some(), is_visible, "{secret:?} in {:?}", found.map(|(name, _)| name));
        }
    }
}
