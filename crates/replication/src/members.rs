//! Tracks the connected slaves and derives from their reports the confirmed offset and whether too few are connected.
//! Does no I/O.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::confirm::confirmed;
use crate::master::SlaveStatus;
use crate::rate::Rate;
use crate::sync_state::SyncState;

/// The slaves of a master, in connection order.
#[derive(Default)]
pub(crate) struct Members {
    slaves: BTreeMap<u64, Member>,
    required: usize,
    confirmed: u64,
    missing_since: Option<Instant>,
    /// Scratch buffer, reused to avoid allocations.
    acks: Vec<u64>,
}

struct Member {
    addr: SocketAddr,
    state: SyncState,
    sent: u64,
    /// The offset sent when another connection arrived from the same host. That may be the same slave after a
    /// reconnect, so this connection is suspect until it acknowledges a higher offset.
    maybe_stale_at: Option<u64>,
    from_memory: bool,
    rate: Rate,
}

/// A frame queued for a slave.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sent {
    pub end: u64,
    pub bytes: usize,
    pub from_memory: bool,
}

impl Members {
    pub fn new(required: usize, now: Instant) -> Members {
        let mut members = Members { required, ..Members::default() };
        members.update_missing(now);
        members
    }

    /// Discards all reports and restarts the time for which slaves have been missing.
    pub fn reset(&mut self, now: Instant) {
        *self = Members::new(self.required, now);
    }

    /// Registers a slave after its first report. Streaming begins at `start`.
    pub fn on_connect(&mut self, id: u64, addr: SocketAddr, start: u64, written: u64, now: Instant) {
        let state = SyncState::on_connect(start, written, now);
        let rate = Rate::new(now);
        let same_host = self.slaves.values_mut().filter(|member| member.addr.ip() == addr.ip());
        same_host.for_each(|member| member.maybe_stale_at = Some(member.sent));
        let member = Member { addr, state, sent: start, maybe_stale_at: None, from_memory: true, rate };
        self.slaves.insert(id, member);

        self.update_missing(now);
        self.confirm(written);
    }

    pub fn on_sent(&mut self, id: u64, sent: Sent, written: u64, now: Instant) {
        if let Some(member) = self.slaves.get_mut(&id) {
            member.state.on_written(written, now);
            member.sent = sent.end;
            member.from_memory = sent.from_memory;
            member.rate.on_bytes(sent.bytes, now);
        }
    }

    pub fn on_report(&mut self, id: u64, acked: u64, written: u64) {
        if let Some(member) = self.slaves.get_mut(&id) {
            member.maybe_stale_at.take_if(|sent| acked > *sent);
            member.state.on_report(acked);
            self.confirm(written);
        }
    }

    /// Unregisters a slave. Has no effect if it never reported.
    pub fn on_close(&mut self, id: u64, now: Instant) {
        self.slaves.remove(&id);
        self.update_missing(now);
    }

    pub fn set_required(&mut self, required: usize, written: u64, now: Instant) {
        // An offset confirmed by more members remains valid for fewer, but not the reverse.
        if required > self.required {
            self.confirmed = 0;
        }
        self.required = required;
        self.update_missing(now);
        self.confirm(written);
    }

    /// Returns the offset up to which the required number of members have the log. Never decreases while that number is
    /// unchanged.
    pub fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// Returns since when there are fewer members than required.
    pub fn missing_since(&self) -> Option<Instant> {
        self.missing_since
    }

    pub fn statuses(&self, written: u64, max_lag: Duration, now: Instant) -> Vec<SlaveStatus> {
        let status = |member: &Member| {
            let lag = member.state.lag(written, max_lag, now);
            SlaveStatus {
                addr: member.addr,
                acked: member.state.acked(),
                sent: member.sent,
                lag_bytes: lag.bytes,
                lag_time: lag.time,
                in_sync: lag.in_sync,
                catching_up: !member.from_memory && lag.bytes > 0,
                bytes_per_second: member.rate.bytes_per_second(now),
            }
        };
        self.slaves.values().map(status).collect()
    }

    /// Returns the offset up to which `required` members currently have the log.
    pub fn confirmed_by(&mut self, required: usize, written: u64) -> u64 {
        // A duplicate connection cannot inflate the count if one slave is enough.
        let counted = self.slaves.values().filter(|member| required <= 2 || member.maybe_stale_at.is_none());
        self.acks.clear();
        self.acks.extend(counted.map(|member| member.state.acked()));
        confirmed(written, &mut self.acks, required)
    }

    fn confirm(&mut self, written: u64) {
        self.confirmed = self.confirmed.max(self.confirmed_by(self.required, written));
    }

    fn update_missing(&mut self, now: Instant) {
        if self.slaves.len() + 1 >= self.required {
            self.missing_since = None;
        } else {
            self.missing_since.get_or_insert(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a distinct address for each slave.
    fn addr(id: u8) -> SocketAddr {
        ([10, 0, 0, id], 1000).into()
    }

    enum Event {
        Connect(u64, u64),
        /// Connects from the address of slave 1.
        Reconnect(u64, u64),
        SentTo(u64, u64),
        Report(u64, u64),
        Close(u64),
        Required(usize),
        Reset,
    }
    use Event::{Close, Connect, Reconnect, Report, Required, Reset, SentTo};

    /// Applies events one second apart to a log that ends at 1000. Returns, after each event, the confirmed offset and
    /// the second since which slaves have been missing.
    fn play(required: usize, events: &[Event]) -> Vec<(u64, Option<u64>)> {
        let begin = Instant::now();
        let mut members = Members::new(required, begin);
        let mut after = Vec::new();
        for (second, event) in events.iter().enumerate() {
            let now = begin + Duration::from_secs(second as u64 + 1);
            match event {
                Connect(id, report) => members.on_connect(*id, addr(*id as u8), *report, 1000, now),
                Reconnect(id, report) => members.on_connect(*id, addr(1), *report, 1000, now),
                SentTo(id, end) => {
                    let sent = Sent { end: *end, bytes: 0, from_memory: true };
                    members.on_sent(*id, sent, 1000, now);
                }
                Report(id, acked) => members.on_report(*id, *acked, 1000),
                Close(id) => members.on_close(*id, now),
                Required(n) => members.set_required(*n, 1000, now),
                Reset => members.reset(now),
            }
            let missing = members.missing_since().map(|at| at.duration_since(begin).as_secs());
            after.push((members.confirmed(), missing));
        }
        after
    }

    #[test]
    fn no_slave_is_missing_if_the_master_is_enough() {
        assert_eq!(play(1, &[Connect(1, 10), Close(1)]), [(1000, None), (1000, None)]);
        assert_eq!(play(0, &[Close(1)]), [(0, None)]);
    }

    #[test]
    fn two_of_three_confirm_with_the_faster_slave() {
        let events = [
            Connect(1, 10),
            Report(1, 100),
            Connect(2, 50),
            Report(2, 300),
            Report(1, 200),
            Close(2),
            Report(1, 250),
            Report(1, 350),
            Close(1),
            Connect(3, 20),
            Close(9),
        ];
        let want = [
            (10, None),
            (100, None),
            (100, None),
            (300, None),
            (300, None),
            (300, None),
            (300, None),
            (350, None),
            (350, Some(9)),
            (350, None),
            (350, None),
        ];
        assert_eq!(play(2, &events), want);
    }

    #[test]
    fn ack_of_a_disconnected_slave_does_not_count() {
        let events =
            [Connect(1, 900), Close(1), Connect(2, 10), Connect(3, 20), Report(2, 500), Report(3, 400)];
        let want = [(0, Some(0)), (0, Some(0)), (0, Some(0)), (10, None), (20, None), (400, None)];
        assert_eq!(play(3, &events), want);
    }

    #[test]
    fn slave_that_reconnects_before_its_old_connection_closes_counts_once() {
        let confirmed = |required, events: &[Event]| {
            play(required, events).into_iter().map(|(end, _)| end).collect::<Vec<_>>()
        };
        // Slave 1 has 900 and reconnects; slave 2 has 200. The last report on the old connection may arrive late.
        let events = [
            Connect(1, 100),
            SentTo(1, 920),
            Connect(2, 200),
            Report(1, 900),
            Reconnect(3, 920),
            Report(1, 920),
            Report(3, 950),
            Close(1),
        ];
        assert_eq!(confirmed(3, &events), [0, 0, 100, 200, 200, 200, 200, 200]);
        // Two connections from one host both count once the older one acknowledges newly sent data.
        let events = [
            Connect(1, 500),
            Reconnect(2, 100),
            Report(2, 300),
            Report(1, 500),
            SentTo(1, 600),
            Report(1, 550),
            Report(2, 600),
        ];
        assert_eq!(confirmed(3, &events), [0, 0, 0, 0, 0, 300, 550]);
        // Duplicates do not matter if one slave is enough.
        assert_eq!(confirmed(2, &events), [500, 500, 500, 500, 500, 550, 600]);
    }

    #[test]
    fn change_of_required_members_applies_immediately() {
        let events =
            [Connect(1, 500), Required(3), Connect(2, 300), Required(4), Required(2), Close(1), Required(1)];
        let want =
            [(500, None), (0, Some(2)), (300, None), (0, Some(4)), (500, None), (500, None), (1000, None)];
        assert_eq!(play(2, &events), want);
        // An offset confirmed by three members remains valid for two.
        let events = [Connect(1, 500), Connect(2, 400), Close(1), Close(2), Required(2)];
        assert_eq!(play(3, &events).last(), Some(&(400, Some(3))));
    }

    #[test]
    fn reset_clears_the_confirmed_offset() {
        let events = [Connect(1, 500), Close(1), Reset, Connect(2, 300)];
        assert_eq!(play(2, &events), [(500, None), (500, Some(2)), (0, Some(3)), (300, None)]);
    }

    #[test]
    fn status_reports_offsets_and_lag() {
        let begin = Instant::now();
        let at = |s| begin + Duration::from_secs(s);
        let mut members = Members::new(1, begin);
        members.on_connect(1, addr(1), 100, 1000, at(0));
        members.on_connect(2, addr(2), 1000, 1000, at(0));
        members.on_sent(1, Sent { end: 600, bytes: 500, from_memory: false }, 1000, at(1));
        members.on_report(1, 400, 1000);
        let want = [
            SlaveStatus {
                addr: addr(1),
                acked: 400,
                sent: 600,
                lag_bytes: 600,
                lag_time: Duration::from_secs(2),
                in_sync: false,
                catching_up: true,
                bytes_per_second: 500,
            },
            SlaveStatus {
                addr: addr(2),
                acked: 1000,
                sent: 1000,
                lag_bytes: 0,
                lag_time: Duration::ZERO,
                in_sync: true,
                catching_up: false,
                bytes_per_second: 0,
            },
        ];
        assert_eq!(members.statuses(1000, Duration::from_secs(15), at(2)), want);
    }
}
