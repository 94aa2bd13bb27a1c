//! The master's connection to one slave. A single task sends the log and reads offset reports, and neither direction
//! blocks the other.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::{Duration, Instant};

use remoting::pauses::Wait;
use remoting::{ticks, wake_chain};
use store::ReadError;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{Sleep, sleep_until, timeout};
use tracing::info;

use crate::clock::now;
use crate::master::Master;
use crate::members::Sent;
use crate::outgoing::Outgoing;
use crate::wire::{self, Decoded, HELLO_LEN, Hello};

/// Size of the read buffer for reports.
const READ_BUFFER_BYTES: usize = 1024;
/// Sending more than this takes longer than waking a worker, so other connections do not wait for it.
const MAX_CHAINED_BYTES: u64 = 32 * 1024;

/// Why the connection to a slave ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DisconnectReason {
    #[error("it closed the connection")]
    Closed,
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("replication is stopping")]
    Stopping,
    #[error("it reported nothing for {0:?} (haHousekeepingInterval)")]
    TimedOut(Duration),
    #[error("it reported nothing for {0:?}, while this master cannot acknowledge")]
    TimedOutWhileStalled(Duration),
    #[error("invalid offset report: {0}")]
    Malformed(#[from] wire::Malformed),
    #[error(
        "it reports {report}, but this log ends at {written}: the slave has data that this master has lost or never had and must not continue; see the slave's log output"
    )]
    Ahead { report: u64, written: u64 },
    #[error(
        "it reports {report}, but was sent the log up to {sent} only: the slave has data from another source"
    )]
    NotSent { report: u64, sent: u64 },
    #[error(
        "it reports {report}, but this log begins at {begin}: the data it needs was deleted; the slave must reset its log"
    )]
    Removed { report: u64, begin: u64 },
    #[error("{0}: the data it needs was deleted during the transfer; the slave must reset its log")]
    RemovedWhileSending(ReadError),
    #[error("{0}")]
    Unreadable(ReadError),
    #[error("its handshake is invalid or for another epoch")]
    OtherEpoch,
}

enum Event {
    Read(io::Result<usize>),
    Written(io::Result<usize>),
    Appended,
    /// The throttled frame may be sent.
    Released,
    Timer,
    Stop,
}

/// State of the connection to one slave.
pub(crate) struct SlaveConnection<'a, R, W> {
    master: &'a Master,
    id: u64,
    addr: SocketAddr,
    /// The slave's handshake, in controller mode.
    hello: Option<Hello>,
    reader: R,
    writer: W,
    reports: [u8; READ_BUFFER_BYTES],
    /// Bytes of an incomplete report.
    reports_len: usize,
    out: Outgoing,
    /// Physical offset of the next frame; `None` before the first report.
    next: Option<u64>,
    /// The last frame had to be read from the disk.
    from_disk: bool,
    catch_up: watch::Receiver<Option<u64>>,
    last_report: Instant,
    last_written: Instant,
    /// The value of `next` at the last heartbeat. While they are equal, the log is idle.
    last_heartbeat: Option<u64>,
}

impl<'a, R: AsyncRead + Unpin, W: AsyncWrite + Unpin> SlaveConnection<'a, R, W> {
    pub fn new(
        master: &'a Master,
        id: u64,
        addr: SocketAddr,
        reader: R,
        writer: W,
    ) -> SlaveConnection<'a, R, W> {
        SlaveConnection {
            master,
            id,
            addr,
            hello: None,
            reader,
            writer,
            reports: [0; READ_BUFFER_BYTES],
            reports_len: 0,
            out: Outgoing::default(),
            next: None,
            from_disk: false,
            catch_up: master.catch_up.subscribe(),
            last_report: now(),
            last_written: now(),
            last_heartbeat: None,
        }
    }

    /// Returns whether the peer has sent at least one report.
    pub fn has_reported(&self) -> bool {
        self.next.is_some()
    }

    /// Runs the connection until it ends.
    pub async fn drive(&mut self, mut stop: watch::Receiver<bool>) -> Result<Infallible, DisconnectReason> {
        let master = self.master;
        if let Some(confirmer) = master.confirmer() {
            let epoch = confirmer.with(|set, _| set.epoch());
            let hello = self.read_hello(&mut stop).await?.filter(|hello| Some(hello.epoch) == epoch);
            self.hello = Some(hello.ok_or(DisconnectReason::OtherEpoch)?);
        }

        let mut wait = self.next_wait();
        let timer = sleep_until(wait.due().into());
        tokio::pin!(timer);
        loop {
            // Subscribe before reading the log's end, or an append in between would be missed.
            let appended = master.store.appended().notified();
            self.refresh_confirmed();
            self.fill()?;

            match self.next_event(appended, timer.as_mut(), &mut stop).await {
                Event::Stop => return Err(DisconnectReason::Stopping),
                Event::Read(n) => self.on_read(n?)?,
                Event::Written(n) => self.on_written(n?)?,
                Event::Released => self.out.throttled_until = None,
                Event::Appended => {}
                Event::Timer => {
                    self.last_report = wait.discount(self.last_report, now());
                    let idle_timeout = master.config.housekeeping;
                    if now() >= self.last_report + idle_timeout {
                        return Err(DisconnectReason::TimedOut(idle_timeout));
                    }

                    let stall_timeout =
                        master.confirmer().and_then(|c| c.with(|set, now| set.stall_timeout(now))?);
                    if let Some(stall_timeout) =
                        stall_timeout.filter(|stall_timeout| now() >= self.last_report + *stall_timeout)
                    {
                        return Err(DisconnectReason::TimedOutWhileStalled(stall_timeout));
                    }

                    self.refresh_confirmed();
                    self.heartbeat_if_due();
                    // Reset only here, not on every frame. Waking up too early is harmless.
                    wait = self.next_wait();
                    timer.as_mut().reset(wait.due().into());
                }
            }
        }
    }

    async fn read_hello(
        &mut self,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Hello>, DisconnectReason> {
        let mut bytes = [0; HELLO_LEN];
        let idle_timeout = self.master.config.housekeeping;
        let read = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return Err(DisconnectReason::Stopping),
            read = timeout(idle_timeout, self.reader.read_exact(&mut bytes)) => read,
        };
        read.map_err(|_| DisconnectReason::TimedOut(idle_timeout))??;
        Ok(Hello::decode(&bytes))
    }

    fn refresh_confirmed(&mut self) {
        self.out.confirmed = self.master.confirmer().map(|confirmer| confirmer.confirmed());
    }

    async fn next_event(
        &mut self,
        appended: impl Future<Output = ()>,
        timer: Pin<&mut Sleep>,
        stop: &mut watch::Receiver<bool>,
    ) -> Event {
        let throttled_until = self.out.throttled_until;
        let released = async {
            match throttled_until {
                Some(at) => sleep_until(at.into()).await,
                None => std::future::pending().await,
            }
        };
        let idle = self.next.is_some() && self.out.is_empty();
        let out = self.out.unwritten();

        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => Event::Stop,
            n = self.reader.read(&mut self.reports[self.reports_len..]) => Event::Read(n),
            n = self.writer.write(out), if !out.is_empty() => Event::Written(n),
            () = appended, if idle => Event::Appended,
            () = released, if throttled_until.is_some() => Event::Released,
            _ = self.catch_up.changed(), if throttled_until.is_some() => Event::Released,
            () = timer => Event::Timer,
        }
    }

    // ---- reports ----

    fn on_read(&mut self, n: usize) -> Result<(), DisconnectReason> {
        if n == 0 {
            return Err(DisconnectReason::Closed);
        }

        self.reports_len += n;
        match wire::decode_last_report(&self.reports[..self.reports_len]) {
            Decoded::NeedMore => Ok(()),
            Decoded::Malformed(why) => Err(why.into()),
            Decoded::Value((report, used)) => {
                self.reports.copy_within(used..self.reports_len, 0);
                self.reports_len -= used;
                self.last_report = now();
                self.on_report(report)
            }
        }
    }

    fn on_report(&mut self, report: u64) -> Result<(), DisconnectReason> {
        match self.next {
            None => self.start(report),
            Some(sent) if report > sent => Err(DisconnectReason::NotSent { report, sent }),
            Some(_) => {
                self.master.on_report(self.id, report);
                Ok(())
            }
        }
    }

    fn start(&mut self, report: u64) -> Result<(), DisconnectReason> {
        let begin = self.master.store.begin();
        let written = self.master.store.written();
        // A report of 0 means an empty log, so send everything.
        let start = if report == 0 { begin } else { report };
        if start > written {
            return Err(DisconnectReason::Ahead { report, written });
        }
        if start < begin {
            return Err(DisconnectReason::Removed { report, begin });
        }

        info!(follower = %self.addr, report, begin, written, "slave connected");
        self.next = Some(start);
        self.master.on_connect(self.id, self.addr, self.hello, start);
        if start == written {
            // Let the slave know immediately that it is caught up.
            self.out.queue_heartbeat(start);
        }
        Ok(())
    }

    // ---- frames ----

    /// Reads the next frame from the log, unless a frame is still buffered.
    fn fill(&mut self) -> Result<(), DisconnectReason> {
        let Some(next) = self.next.filter(|_| self.out.is_empty()) else { return Ok(()) };
        let store = &self.master.store;
        let written = store.written();
        if next == written {
            return Ok(());
        }

        if written.saturating_sub(next) > MAX_CHAINED_BYTES {
            wake_chain::release();
        }

        let max = self.master.config.max_transfer_bytes;
        let read = self.out.fill(next, |out| match store.read_log(next, max, false, out) {
            // Do not block the other tasks of this worker thread on disk I/O.
            Err(ReadError::WouldBlock) => wake_chain::blocking(|| store.read_log(next, max, true, out)),
            read => read,
        });
        let read = read.map_err(|e| match e {
            ReadError::Outside { .. } => DisconnectReason::RemovedWhileSending(e),
            _ => DisconnectReason::Unreadable(e),
        })?;

        let end = next + read.bytes as u64;
        self.next = Some(end);

        // End-of-segment blanks are never cached, even for a slave that is caught up, so throttle only from the second
        // consecutive disk read.
        let behind = std::mem::replace(&mut self.from_disk, !read.from_memory);
        if behind && self.from_disk {
            self.catch_up.mark_unchanged();
            self.out.throttled_until = self.master.reserve(read.bytes);
        }

        let sent = Sent { end, bytes: read.bytes, from_memory: read.from_memory };
        self.master.on_sent(self.id, sent, written);
        Ok(())
    }

    fn on_written(&mut self, n: usize) -> Result<(), DisconnectReason> {
        if n == 0 {
            return Err(io::Error::from(io::ErrorKind::WriteZero).into());
        }
        self.out.on_written(n);
        self.last_written = now();
        Ok(())
    }

    /// Queues a heartbeat if nothing was written recently. A frame being written serves as a heartbeat; a throttled one
    /// does not.
    fn heartbeat_if_due(&mut self) {
        if self.out.is_idle()
            && let Some(next) = self.next
            && now() >= self.heartbeat_after(self.last_written)
        {
            self.out.queue_heartbeat(next);
            self.last_heartbeat = Some(next);
        }
    }

    /// Returns when a heartbeat is due if nothing is written after `written`. Those of an idle log go to all slaves in
    /// one wake-up.
    fn heartbeat_after(&self, written: Instant) -> Instant {
        let interval = self.master.config.heartbeat;
        if self.next.is_some() && self.next == self.last_heartbeat {
            ticks::after(written.into(), interval).into_std()
        } else {
            written + interval
        }
    }

    fn next_wait(&self) -> Wait {
        let housekeeping = self.master.config.housekeeping;
        let idle_since = if self.out.is_idle() && self.next.is_some() { self.last_written } else { now() };
        Wait::new(now(), self.heartbeat_after(idle_since).min(self.last_report + housekeeping))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use store::StoreConfig;
    use tokio::io::{DuplexStream, duplex};
    use tokio::task::JoinHandle;

    use crate::master::MasterConfig;
    use crate::support::TestStore;
    use crate::wire::{HEADER_LEN, encode_report};
    use testkit::wait::asynchronous::until;

    /// A master with one connection. The test acts as the slave.
    struct Fixture {
        site: TestStore,
        master: Arc<Master>,
        peer: DuplexStream,
        connection: JoinHandle<DisconnectReason>,
        stop: watch::Sender<bool>,
    }

    fn fixture(site: TestStore, config: MasterConfig, pipe: usize) -> Fixture {
        let master = Master::new(site.store.clone(), config);
        let (near, peer) = duplex(pipe);
        let stop = watch::Sender::new(false);
        let (serving, stopped) = (master.clone(), stop.subscribe());
        let connection = tokio::spawn(async move {
            let (reader, writer) = tokio::io::split(near);
            let mut sending = SlaveConnection::new(&serving, 1, addr(), reader, writer);
            let Err(ended) = sending.drive(stopped).await;
            ended
        });
        Fixture { site, master, peer, connection, stop }
    }

    fn addr() -> SocketAddr {
        "127.0.0.1:9".parse().unwrap()
    }

    impl Fixture {
        async fn report(&mut self, offset: u64) {
            self.peer.write_all(&encode_report(offset)).await.unwrap();
        }

        async fn frame(&mut self) -> (u64, Vec<u8>) {
            let mut head = [0; HEADER_LEN];
            self.peer.read_exact(&mut head).await.unwrap();
            let Decoded::Value(head) = wire::decode_header(&head) else {
                panic!("{head:?} is not a frame header")
            };
            let mut body = vec![0; head.size];
            self.peer.read_exact(&mut body).await.unwrap();
            (head.offset, body)
        }
    }

    const PIPE_BYTES: usize = 4 << 20;

    #[tokio::test(start_paused = true)]
    async fn wire_format_matches_the_protocol() {
        let site = TestStore::new(4096);
        let end = site.append([3]);
        let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
        let begun = now();
        rig.peer.write_all(&[0, 0, 0, 0, 0, 0, 0, 0]).await.unwrap();
        let mut got = vec![0; 12 + end as usize];
        rig.peer.read_exact(&mut got).await.unwrap();
        assert_eq!(got[..12], [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, end as u8]);
        assert_eq!(got[12..], rig.site.log());
        let mut heartbeat = [9; 12];
        rig.peer.read_exact(&mut heartbeat).await.unwrap();
        assert_eq!(heartbeat, [0, 0, 0, 0, 0, 0, 0, end as u8, 0, 0, 0, 0]);
        assert_eq!(now() - begun, Duration::from_secs(5));
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_sent_before_the_first_report() {
        let site = TestStore::new(4096);
        let end = site.append([10]);
        let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
        let early = tokio::time::timeout(Duration::from_secs(15), rig.frame()).await;
        assert!(early.is_err() && rig.master.slaves().is_empty());
        rig.report(end).await;
        assert_eq!(rig.frame().await, (end, vec![]), "a caught-up slave gets a heartbeat at once");
    }

    #[tokio::test(start_paused = true)]
    async fn idle_slave_gets_a_heartbeat_every_five_seconds() {
        let site = TestStore::new(4096);
        let end = site.append([10]);
        let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
        let interval = Duration::from_secs(5);
        let mut last = now();
        rig.report(end).await;
        for beat in 0..10 {
            assert_eq!(rig.frame().await, (end, vec![]));
            let gap = now() - std::mem::replace(&mut last, now());
            // The second heartbeat joins the schedule of the process, which Tokio follows to a millisecond.
            match beat {
                0 => assert_eq!(gap, Duration::ZERO),
                1 => assert!(gap <= interval + Duration::from_millis(1), "{gap:?}"),
                _ => assert_eq!(gap, interval),
            }
            rig.report(end).await;
        }
        let end = rig.site.append([20]);
        let (at, body) = rig.frame().await;
        assert_eq!(at + body.len() as u64, end, "appends are sent immediately");
        assert_eq!(now(), last);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_slave_times_out() {
        let site = TestStore::new(4096);
        let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
        let begun = now();
        rig.report(0).await;
        tokio::time::sleep(Duration::from_secs(15)).await;
        rig.report(0).await;
        let ended = rig.connection.await.unwrap();
        assert!(matches!(ended, DisconnectReason::TimedOut(_)), "{ended}");
        assert_eq!(now() - begun, Duration::from_secs(35));
    }

    #[tokio::test(start_paused = true)]
    async fn peer_that_never_reports_times_out() {
        let rig = fixture(TestStore::new(4096), MasterConfig::default(), PIPE_BYTES);
        let begun = now();
        let ended = rig.connection.await.unwrap();
        assert!(matches!(ended, DisconnectReason::TimedOut(_)), "{ended}");
        assert_eq!(now() - begun, Duration::from_secs(20));
    }

    #[tokio::test(start_paused = true)]
    async fn invalid_report_ends_the_connection_with_a_reason() {
        for (reports, want) in [
            (
                &[501][..],
                "it reports 501, but this log ends at 500: the slave has data that this master has lost or never had and must not continue; see the slave's log output",
            ),
            (
                &[399],
                "it reports 399, but this log begins at 400: the data it needs was deleted; the slave must reset its log",
            ),
            (
                &[1],
                "it reports 1, but this log begins at 400: the data it needs was deleted; the slave must reset its log",
            ),
            (
                &[500, 501],
                "it reports 501, but was sent the log up to 500 only: the slave has data from another source",
            ),
            (
                &[0, 450, 501],
                "it reports 501, but was sent the log up to 500 only: the slave has data from another source",
            ),
            (&[1 << 63], "invalid offset report: offset -9223372036854775808 is negative"),
            (
                &[0, u64::from_be_bytes(*b"GET / HT")],
                "it reports 5135603447292250196, but was sent the log up to 500 only: the slave has data from another source",
            ),
        ] {
            let site = TestStore::new(4096);
            site.store.reset(400).unwrap();
            // A record without a body and with a topic of one byte has 92 bytes.
            assert_eq!(site.append([8]), 500);
            let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
            let (last, first) = reports.split_last().unwrap();
            for report in first {
                rig.report(*report).await;
                // Wait until it is processed: of several buffered reports only the last one counts.
                let acked = (*report).max(400);
                until("the report", async || rig.master.slaves().first().is_some_and(|f| f.acked == acked))
                    .await;
            }
            rig.report(*last).await;
            assert_eq!(rig.connection.await.unwrap().to_string(), want);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reports_split_across_reads_are_decoded() {
        let site = TestStore::new(4096);
        let end = site.append([1, 2, 3]);
        let mut rig = fixture(site, MasterConfig::default(), PIPE_BYTES);
        rig.peer.write_all(&[0; 5]).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(rig.master.slaves().is_empty());
        rig.peer.write_all(&[&[0; 3][..], &encode_report(93)[..7]].concat()).await.unwrap();
        assert_eq!(rig.frame().await, (0, rig.site.log()));
        assert_eq!(rig.master.slaves()[0].acked, 0);
        rig.peer.write_all(&[&encode_report(93)[7..], &encode_report(end)].concat()).await.unwrap();
        until("the last report", async || rig.master.slaves()[0].acked == end).await;
    }

    #[tokio::test(start_paused = true)]
    async fn reports_are_read_while_a_frame_is_blocked() {
        let site = TestStore::new(1 << 20);
        let end = site.append([1000; 100]);
        let mut rig = fixture(site, MasterConfig::default(), 100);
        rig.report(0).await;
        // The pipe holds 100 bytes, and the test does not read them.
        until("a frame to be stuck", async || rig.master.slaves().first().is_some_and(|f| f.sent == end))
            .await;
        for acked in [1, 500, 70_000] {
            tokio::time::sleep(Duration::from_secs(15)).await;
            rig.report(acked).await;
            until("the report", async || rig.master.slaves()[0].acked == acked).await;
        }
        let status = rig.master.slaves().remove(0);
        assert_eq!(
            (status.lag_bytes, status.lag_time, status.in_sync),
            (end - 70_000, Duration::from_secs(45), false)
        );
        assert_eq!(rig.frame().await.1.len() as u64, end);
    }

    #[tokio::test(start_paused = true)]
    async fn frames_are_bounded_by_max_size_and_segment_end() {
        let site = TestStore::new(64 << 10);
        let end = site.append((0..200).map(|n| 1000 + n));
        let config = MasterConfig { max_transfer_bytes: 24 << 10, ..MasterConfig::default() };
        let mut rig = fixture(site, config, PIPE_BYTES);
        rig.report(0).await;
        let (mut next, mut got, mut sizes) = (0, Vec::new(), Vec::new());
        while next < end {
            let (at, body) = rig.frame().await;
            assert_eq!(at, next);
            assert_eq!(at >> 16, (at + body.len() as u64 - 1) >> 16, "within one segment");
            next += body.len() as u64;
            got.extend_from_slice(&body);
            sizes.push(body.len());
        }
        assert_eq!(sizes[..2], [24 << 10, 24 << 10]);
        assert_eq!(sizes.iter().max(), Some(&(24 << 10)));
        assert!(got == rig.site.log());
    }

    #[tokio::test(start_paused = true)]
    async fn deleting_the_log_during_a_transfer_ends_the_connection() {
        let site = TestStore::new(4096);
        site.append([100; 100]);
        let mut rig = fixture(site, MasterConfig::default(), 100);
        rig.report(0).await;
        until("a frame to be stuck", async || !rig.master.slaves().is_empty()).await;
        rig.site.store.reset(1 << 20).unwrap();
        rig.frame().await;
        let ended = rig.connection.await.unwrap();
        assert!(matches!(ended, DisconnectReason::RemovedWhileSending(ReadError::Outside { .. })), "{ended}");
    }

    #[tokio::test(start_paused = true)]
    async fn stop_and_close_end_the_connection() {
        let mut stopped = fixture(TestStore::new(4096), MasterConfig::default(), PIPE_BYTES);
        stopped.report(0).await;
        stopped.stop.send_replace(true);
        assert!(matches!(stopped.connection.await.unwrap(), DisconnectReason::Stopping));
        let mut closed = fixture(TestStore::new(4096), MasterConfig::default(), PIPE_BYTES);
        closed.report(0).await;
        drop(closed.peer);
        assert!(matches!(
            closed.connection.await.unwrap(),
            DisconnectReason::Closed | DisconnectReason::Io(_)
        ));
    }

    /// Creates a log of which at most the last MiB is cached.
    fn cold() -> TestStore {
        let site = TestStore::with(StoreConfig {
            segment_bytes: 16 << 20,
            cache_bytes: 1 << 20,
            ..StoreConfig::new("/s")
        });
        site.append([10_000; 580]);
        site
    }

    fn throttled(bytes_per_second: u64) -> MasterConfig {
        MasterConfig {
            catch_up_bytes_per_second: Some(bytes_per_second),
            max_transfer_bytes: 64 << 10,
            ..MasterConfig::default()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn disk_reads_are_throttled_and_cached_reads_are_not() {
        let mut rig = fixture(cold(), throttled(256 << 10), PIPE_BYTES);
        let store = rig.site.store.clone();
        let in_memory = |at: u64| store.read_log(at, 1, false, &mut Vec::new()).unwrap().from_memory;
        let begun = now();
        rig.report(0).await;
        let (mut next, mut slow, mut slow_until) = (0, 0, begun);
        while next < store.written() {
            let (at, body) = rig.frame().await;
            next = at + body.len() as u64;
            if !in_memory(at) {
                (slow, slow_until) = (slow + body.len(), now());
            }
        }
        assert!(slow > 4 << 20 && store.written() - slow as u64 > 64 << 10, "{slow} bytes are on the disk");
        // The first frame is not charged, the second is sent at once, and the burst allowance is 100 ms.
        let want = (slow - (128 << 10)) as f64 / (256 << 10) as f64 - 0.1;
        let took = (slow_until - begun).as_secs_f64();
        assert!((want..want + 0.3).contains(&took), "{slow} bytes took {took} s, not {want}");
        assert_eq!(now(), slow_until, "cached data is not throttled");
    }

    #[tokio::test(start_paused = true)]
    async fn heartbeats_and_reports_continue_while_a_frame_is_throttled() {
        // A frame takes 64 seconds.
        let mut rig = fixture(cold(), throttled(1 << 10), PIPE_BYTES);
        rig.report(0).await;
        rig.frame().await;
        let (at, body) = rig.frame().await;
        let (begun, next) = (now(), at + body.len() as u64);
        for beat in 1..=12 {
            assert_eq!(rig.frame().await, (next, vec![]));
            assert_eq!((now() - begun).as_secs(), 5 * beat);
            rig.report(beat).await;
            until("the report", async || rig.master.slaves()[0].acked == beat).await;
        }
        let (at, body) = rig.frame().await;
        assert_eq!((at, body.len()), (next, 64 << 10));
        assert_eq!((now() - begun).as_secs(), 63, "64 s minus the 100 ms burst");
    }

    #[tokio::test(start_paused = true)]
    async fn rate_change_releases_a_throttled_frame() {
        let mut rig = fixture(cold(), throttled(1), PIPE_BYTES);
        let begun = now();
        rig.report(0).await;
        rig.frame().await;
        rig.frame().await;
        until("the next frame to be throttled", async || rig.master.slaves()[0].sent > 128 << 10).await;
        rig.master.set_catch_up_bytes_per_second(None);
        let mut next = 0;
        while next < rig.site.store.written() {
            let (at, body) = rig.frame().await;
            next = at + body.len() as u64;
        }
        assert_eq!(now(), begun);
    }

    #[tokio::test(start_paused = true)]
    async fn end_of_segment_blank_is_not_throttled() {
        let site = TestStore::new(8192);
        let mut rig = fixture(site, throttled(1), PIPE_BYTES);
        let begun = now();
        rig.report(0).await;
        rig.frame().await;
        let mut next = 0;
        for _ in 0..10 {
            rig.site.append([3000]);
            while next < rig.site.store.written() {
                let (at, body) = rig.frame().await;
                next = at + body.len() as u64;
            }
        }
        assert_eq!(now(), begun);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_master_does_not_count_as_silence_of_the_slave() {
        let mut rig = fixture(TestStore::new(4096), MasterConfig::default(), 4096);
        rig.report(0).await;
        rig.peer.read_exact(&mut [0; HEADER_LEN]).await.unwrap();

        tokio::time::advance(Duration::from_secs(60)).await;
        let resumed = now();

        assert!(matches!(rig.connection.await.unwrap(), DisconnectReason::TimedOut(_)));
        assert_eq!((now() - resumed).as_secs(), 19);
    }
}
