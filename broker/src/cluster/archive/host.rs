//! A broker's settings, store and process, as [`archive::roles`] uses them.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use archive::claim::Identity;
use archive::entry::Term;
use archive::roles::activity::Activity;
use archive::roles::demotion::Cause;
use archive::roles::{Host, Saved, Settings, View, Work};
use archive::{Archive, Location, Result};
use store::Epoch;

use super::{ArchiveContext, ended_claims};
use crate::base::clock::{blocking, now_ms};

impl Host for ArchiveContext {
    fn settings(&self) -> Settings {
        let live = self.live.load();
        let archive = &live.archive;
        let (displace, accepted_until) = archive.displace.split_once('@').unwrap_or((&archive.displace, ""));
        let identity = Identity {
            owner: archive.owner.clone(),
            cluster: self.config.cluster.clone(),
            segment_bytes: self.store.segment_bytes(),
            site: archive.site.clone(),
            primary: archive.primary.clone(),
            displace: displace.to_owned(),
            accepted_until_ms: accepted_until.parse().ok(),
            restore_ms: archive.restore_ms,
        };

        Settings {
            name: self.config.name.clone(),
            is_first_replica: self.config.id == 0,
            location: archive.location.clone(),
            source: archive.source.clone(),
            allows_missing_messages: archive.allows_missing_messages,
            identity,
            interval: archive.interval,
            max_lag: archive.max_lag(),
            rejoin: archive.rejoin.clone(),
            handover: archive.handover.clone(),
            roster: archive.roster(),
            reserved_ms: i64::from(live.file_reserved_hours) * 3_600_000,
        }
    }

    fn work(&self) -> &Work {
        &self.archive_work.roles
    }

    fn open(&self, location: &Location) -> Result<Archive> {
        location.open()
    }

    fn nonce(&self) -> u64 {
        rand::random()
    }

    fn now_ms(&self) -> i64 {
        now_ms()
    }

    async fn until_configured(&self) {
        let mut settings = self.live.changes();
        while !self.live.load().archive.location.is_set() {
            *self.activity() = Activity::default();
            // Cannot fail: the broker owns the sender.
            let _ = settings.changed().await;
        }
    }

    fn saved(&self) -> Saved {
        self.archive.record.get()
    }

    fn save(&self, edit: impl FnOnce(&mut Saved)) -> io::Result<()> {
        self.archive.record.update(edit)
    }

    fn flush(&self) -> io::Result<()> {
        blocking(|| {
            self.store.flush_now();
            self.persist_offsets()
        })?;

        if self.store.flushed_offset() < self.store.written() {
            return Err(io::Error::other("the commit log cannot be flushed"));
        }
        Ok(())
    }

    fn first_damage(&self) -> Option<u64> {
        let damaged = self.store.damaged().first().map(|range| range.start);
        damaged.into_iter().chain(self.store.first_hole()).min()
    }

    fn view(&self) -> View {
        self.archive.view()
    }

    fn publish(&self, view: View) {
        self.archive.has_lite_topics.store(self.topics.has_lite(), Relaxed);
        self.archive.publish(view);
    }

    fn set_packed_end(&self, end: u64) {
        self.archive.record.set_packed_end(end);
        self.archive.apply(&self.live.load().archive, &self.store);
    }

    fn promised_epoch(&self) -> Option<u64> {
        self.failover.is_some().then(|| self.store.epochs().promised)
    }

    fn last_epoch(&self) -> u64 {
        let end = self.store.written();
        self.store.epochs().epochs.iter().rfind(|epoch| epoch.begin < end).map_or(0, |last| last.epoch)
    }

    fn adopt_segment_bytes(&self, bytes: u64) -> io::Result<()> {
        blocking(|| self.store.adopt_segment_bytes(bytes))
    }

    fn adopt_epochs(&self, term: &Term) -> io::Result<()> {
        if self.failover.is_none() {
            return Ok(());
        }

        let store = &self.store;
        blocking(|| {
            // The master has acknowledged messages that are not archived yet.
            store.mark_unclean()?;
            // Without epochs, the join would discard the whole log. Epochs from an earlier claim stay valid.
            if store.epochs().epochs.is_empty() {
                for &(epoch, begin) in term.epochs.iter().filter(|(_, begin)| *begin < store.written()) {
                    store.record_epoch(Epoch { epoch, begin }).map_err(io::Error::other)?;
                }
            }

            store.promise_epoch(term.epoch.max(store.epochs().promised)).map_err(io::Error::other)
        })
    }

    fn renew_lease(&self, at: tokio::time::Instant) {
        self.archive.lease.renew(at.into_std());
    }

    fn reject_sends(&self) {
        self.stop();
    }

    fn restart(&self, cause: &Cause) {
        self.archive.demoted.send_replace(Some(cause.to_string()));
    }

    async fn ended_claims(&self) -> Vec<Option<String>> {
        ended_claims::read(self).await
    }

    async fn announce_ended_claim(&self, token: &str) {
        ended_claims::announce(self, token).await;
    }
}
