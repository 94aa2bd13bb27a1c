//! Slave side of replication: appends the records received from the master and reports the log's end back.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::time::{Duration, Instant};

use remoting::pauses::Wait;
use store::AppendLogError;
use tls::Socket;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{Sleep, sleep_until};

use crate::assembly::Assembler;
use crate::clock::now;
use crate::progress::SlaveProgress;
use crate::reports::Reports;
use crate::wire;

/// Replication settings of a slave. Names in parentheses are broker configuration keys.
#[derive(Debug, Clone)]
pub struct SlaveConfig {
    /// Maximum interval between offset reports (`haSendHeartbeatInterval`).
    pub heartbeat: Duration,
    /// The connection is closed if the master sends nothing for this long (`haHousekeepingInterval`).
    pub housekeeping: Duration,
    /// Maximum size of a record or of an end-of-segment blank.
    pub max_record_bytes: usize,
    /// Handshake to send in controller mode.
    pub hello: Option<wire::Hello>,
}

impl Default for SlaveConfig {
    fn default() -> SlaveConfig {
        SlaveConfig {
            heartbeat: Duration::from_secs(5),
            housekeeping: Duration::from_secs(20),
            max_record_bytes: 16 * 1024 * 1024 + 64 * 1024,
            hello: None,
        }
    }
}

/// The slave's local log. Only the task that runs [`follow`] calls it, one call at a time.
pub trait FollowedLog: Sync {
    /// Returns the end of the log.
    fn end(&self) -> u64;

    /// Returns whether to request the master's entire log, by reporting 0, instead of continuing at the end. An empty
    /// log may start at any offset. Called once per connection.
    ///
    /// A Java master responds to 0 with its last segment only. To follow one, make the log end at an offset other than
    /// 0 and return `false`.
    fn needs_full_sync(&self) -> bool;

    /// Moves the start of an empty log to `begin`, the offset of the first bytes from the master.
    ///
    /// # Errors
    /// Disk errors. They end the connection.
    fn start_at(&self, begin: u64) -> io::Result<()>;

    /// Appends whole records and blanks at `at`, the log's end, and returns the new end. Runs on the connection's task,
    /// so an implementation that blocks longer than a page cache write must notify the runtime.
    ///
    /// # Errors
    /// Those of `Store::append_log`. The connection ends, and earlier appends are retained.
    fn append(&self, at: u64, bytes: &[u8]) -> Result<u64, AppendLogError>;

    /// Returns whether to report the flushed offset instead of the written offset. Called before every report.
    fn flushed_acks(&self) -> bool;

    /// Subscribes to the flushed offset.
    fn flushed(&self) -> watch::Receiver<u64>;

    /// Requests a flush up to `end` without waiting for it. Called after appends if [`FollowedLog::flushed_acks`] is
    /// true.
    fn request_flush(&self, end: u64);

    /// Receives the master's confirm offset in controller mode. It may be past the end of this log.
    fn confirm(&self, _to: u64) {}
}

/// Why replication from the master ended. The log is always left consistent, so the caller can reconnect.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    /// The connection failed.
    #[error("follow: {operation}: {source}")]
    Io {
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        source: io::Error,
    },
    /// The master closed the connection.
    #[error("follow: the master closed the connection at {end}; see the master's log output for the reason")]
    Closed {
        /// End of the local log.
        end: u64,
    },
    /// The master sent nothing for too long.
    #[error("follow: the master sent nothing for {0:?} (haHousekeepingInterval)")]
    TimedOut(Duration),
    /// A frame does not start at the expected offset.
    #[error("follow: the master sent {size} bytes at offset {frame}, expected offset {end}")]
    Misplaced {
        /// Physical offset of the frame.
        frame: u64,
        /// Size of the frame's body.
        size: usize,
        /// The expected offset.
        end: u64,
    },
    /// The peer does not speak the HA protocol.
    #[error("follow: {0}; is the address that of a master's HA port?")]
    Malformed(#[from] wire::Malformed),
    /// The log rejected the received data.
    #[error(transparent)]
    Append(#[from] AppendLogError),
    /// The stop signal was set.
    #[error("follow: stopped")]
    Stopped,
}

/// Replicates from a master over `stream` until an error occurs. Reports the log's end first, after every append, and
/// at least every [`SlaveConfig::heartbeat`]. Cancel safe.
///
/// # Errors
/// Returns only with an error; see [`FollowError`].
pub async fn follow(
    stream: impl Into<Socket>,
    log: &impl FollowedLog,
    config: &SlaveConfig,
    progress: &SlaveProgress,
    stop: watch::Receiver<bool>,
) -> Result<Infallible, FollowError> {
    let stream = stream.into();
    stream
        .tcp()
        .set_nodelay(true)
        .map_err(|source| FollowError::Io { operation: "set TCP_NODELAY", source })?;

    progress.on_local_addr(stream.tcp().local_addr().ok());
    let (reader, writer) = tokio::io::split(stream);
    Connection::new(reader, writer, log, config, progress).drive(stop).await
}

enum Event {
    Read(io::Result<usize>),
    Written(io::Result<usize>),
    Flushed,
    Timer,
    Stop,
}

struct Connection<'a, R, W, L> {
    reader: R,
    writer: W,
    log: &'a L,
    config: &'a SlaveConfig,
    progress: &'a SlaveProgress,
    flushed: watch::Receiver<u64>,
    /// The entire log was requested, and no record has arrived yet.
    needs_full_sync: bool,
    assembler: Assembler,
    reports: Reports,
    last_contact: Instant,
}

/// Marks the slave as disconnected on drop, which covers cancellation.
struct DisconnectGuard<'a>(&'a SlaveProgress);

impl Drop for DisconnectGuard<'_> {
    fn drop(&mut self) {
        self.0.on_close();
    }
}

impl<'a, R: AsyncRead + Unpin, W: AsyncWrite + Unpin, L: FollowedLog> Connection<'a, R, W, L> {
    fn new(
        reader: R,
        writer: W,
        log: &'a L,
        config: &'a SlaveConfig,
        progress: &'a SlaveProgress,
    ) -> Connection<'a, R, W, L> {
        // Query only once: retention may delete the log's last record at any time.
        let needs_full_sync = log.needs_full_sync();
        Connection {
            reader,
            writer,
            log,
            config,
            progress,
            flushed: log.flushed(),
            needs_full_sync,
            assembler: Assembler::new(log.end(), needs_full_sync, config.max_record_bytes),
            reports: Reports::new(),
            last_contact: now(),
        }
    }

    async fn drive(mut self, mut stop: watch::Receiver<bool>) -> Result<Infallible, FollowError> {
        let _closing = DisconnectGuard(self.progress);
        if let Some(hello) = self.config.hello {
            let operation = "send the handshake";
            self.writer
                .write_all(&hello.encode())
                .await
                .map_err(|source| FollowError::Io { operation, source })?;
            self.assembler.confirmed = Some(0);
        }

        self.progress.on_connect(self.log.end(), now());
        if self.log.flushed_acks() {
            self.log.request_flush(self.log.end());
        }

        let mut wait = self.next_wait();
        let timer = sleep_until(wait.due().into());
        tokio::pin!(timer);
        loop {
            let report = self.report();
            self.reports.offer(report, self.config.heartbeat, now());

            match self.next_event(timer.as_mut(), &mut stop).await {
                Event::Stop => return Err(FollowError::Stopped),
                Event::Written(written) => self.on_written(written)?,
                Event::Read(read) => {
                    let end = self.log.end();
                    self.on_read(read)?;

                    // A report that follows the master's heartbeat needs no wake-up of its own.
                    if self.log.end() == end
                        && self.reports.repeat_early(self.config.heartbeat, self.last_contact)
                    {
                        wait = self.next_wait();
                        // `reset` would leave the old deadline in Tokio's timer, which would still wake the thread.
                        timer.set(sleep_until(wait.due().into()));
                    }
                }
                Event::Flushed => {}
                Event::Timer => {
                    self.last_contact = wait.discount(self.last_contact, now());
                    if now() >= self.last_contact + self.config.housekeeping {
                        return Err(FollowError::TimedOut(self.config.housekeeping));
                    }
                    // Reset only here, not on every read. Waking up too early is harmless.
                    wait = self.next_wait();
                    timer.as_mut().reset(wait.due().into());
                }
            }
        }
    }

    async fn next_event(&mut self, timer: Pin<&mut Sleep>, stop: &mut watch::Receiver<bool>) -> Event {
        let reports = self.reports.unwritten();
        let flushed_acks = self.log.flushed_acks();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => Event::Stop,
            written = self.writer.write(reports), if !reports.is_empty() => Event::Written(written),
            read = self.reader.read(self.assembler.space()) => Event::Read(read),
            Ok(()) = self.flushed.changed(), if flushed_acks => Event::Flushed,
            () = timer => Event::Timer,
        }
    }

    fn on_read(&mut self, read: io::Result<usize>) -> Result<(), FollowError> {
        let n = read.map_err(|source| FollowError::Io { operation: "read from the master", source })?;
        if n == 0 {
            return Err(FollowError::Closed { end: self.log.end() });
        }

        self.assembler.on_read(n)?;
        if let Some((at, bytes)) = self.assembler.peek_records()? {
            if std::mem::take(&mut self.needs_full_sync) && at != self.log.end() {
                let operation = "move the log's start to the master's";
                self.log.start_at(at).map_err(|source| FollowError::Io { operation, source })?;
            }
            let end = self.log.append(at, bytes)?;
            self.assembler.on_appended(end);
            if self.log.flushed_acks() {
                self.log.request_flush(end);
            }
        }
        if let Some(confirmed) = self.assembler.confirmed {
            self.log.confirm(confirmed);
        }

        // Taken after the append, so that a slow append does not count towards the master's timeout.
        self.last_contact = now();
        self.progress.on_read(n, self.assembler.master_end(), self.log.end(), self.last_contact);
        Ok(())
    }

    fn on_written(&mut self, written: io::Result<usize>) -> Result<(), FollowError> {
        let n = written.map_err(|source| FollowError::Io { operation: "report to the master", source })?;
        if self.reports.on_written(n) {
            self.progress.on_reported(now());
        }
        Ok(())
    }

    /// Returns the offset to report, or `None` if the report has to wait for a flush.
    fn report(&mut self) -> Option<u64> {
        if self.needs_full_sync {
            return Some(0);
        }

        let end = self.log.end();
        if !self.log.flushed_acks() {
            return Some(end);
        }

        let flushed = *self.flushed.borrow_and_update();
        // The first report is both the resume offset and an acknowledgement, so the whole log must be flushed first.
        (flushed >= end || !self.reports.is_first()).then(|| flushed.min(end))
    }

    fn next_wait(&self) -> Wait {
        let idle_deadline = self.last_contact + self.config.housekeeping;
        Wait::new(now(), idle_deadline.min(self.reports.next(self.config.heartbeat, now())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::Ordering;

    use store::StoreConfig;
    use store::retention::RetentionPolicy;
    use tokio::io::{DuplexStream, duplex};
    use tokio::task::JoinHandle;

    use crate::support::{StoreLog, TestStore};
    use crate::wire::{FrameHeader, REPORT_LEN, encode_header};
    use testkit::wait::asynchronous::until;

    /// A slave with one connection. The test acts as the master.
    struct Fixture {
        site: TestStore,
        log: Arc<StoreLog>,
        progress: Arc<SlaveProgress>,
        master: DuplexStream,
        connection: JoinHandle<FollowError>,
        stop: watch::Sender<bool>,
    }

    fn fixture(site: TestStore, flushed_acks: bool, pipe: usize) -> Fixture {
        let log = Arc::new(StoreLog::new(&site.store));
        log.flushed_acks.store(flushed_acks, Ordering::Relaxed);
        let progress = SlaveProgress::new();
        let (near, master) = duplex(pipe);
        let stop = watch::Sender::new(false);
        let (own, shown, stopped) = (log.clone(), progress.clone(), stop.subscribe());
        let connection = tokio::spawn(async move {
            let (reader, writer) = tokio::io::split(near);
            let config = SlaveConfig::default();
            let Err(ended) = Connection::new(reader, writer, &*own, &config, &shown).drive(stopped).await;
            ended
        });
        Fixture { site, log, progress, master, connection, stop }
    }

    impl Fixture {
        async fn report(&mut self) -> u64 {
            let mut bytes = [0; REPORT_LEN];
            self.master.read_exact(&mut bytes).await.unwrap();
            u64::from_be_bytes(bytes)
        }

        async fn send(&mut self, offset: u64, body: &[u8]) {
            let head = encode_header(FrameHeader { offset, size: body.len() });
            self.master.write_all(&[&head[..], body].concat()).await.unwrap();
        }
    }

    /// Builds a master's log with one record per body size.
    fn log(bodies: impl IntoIterator<Item = usize>) -> Vec<u8> {
        let site = TestStore::new(4096);
        site.append(bodies);
        site.log()
    }

    const PIPE_BYTES: usize = 4 << 20;

    #[tokio::test(start_paused = true)]
    async fn wire_format_matches_the_protocol() {
        let bytes = log([3]);
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        let mut report = [9; 8];
        rig.master.read_exact(&mut report).await.unwrap();
        assert_eq!(report, [0; 8]);
        rig.master.write_all(&[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, bytes.len() as u8]).await.unwrap();
        rig.master.write_all(&bytes).await.unwrap();
        rig.master.read_exact(&mut report).await.unwrap();
        assert_eq!(report, [0, 0, 0, 0, 0, 0, 0, bytes.len() as u8]);
        assert_eq!(rig.site.log(), bytes);
    }

    #[tokio::test(start_paused = true)]
    async fn reports_after_appends_and_every_five_seconds() {
        let bytes = log([10, 20]);
        let site = TestStore::new(4096);
        site.append([10]);
        let first = site.store.written();
        let mut rig = fixture(site, false, PIPE_BYTES);
        let begun = now();
        assert_eq!(rig.report().await, first);
        assert_eq!(rig.report().await, first);
        assert_eq!(now() - begun, Duration::from_secs(5));
        rig.send(first, &bytes[first as usize..]).await;
        assert_eq!(rig.report().await, bytes.len() as u64);
        assert_eq!(now() - begun, Duration::from_secs(5));
        rig.send(bytes.len() as u64, &[]).await;
        assert_eq!(rig.report().await, bytes.len() as u64);
        assert_eq!(now() - begun, Duration::from_secs(10), "a heartbeat triggers no report");
        let state = rig.progress.state(now());
        assert!(state.connected);
        assert_eq!((state.end, state.master_end), (bytes.len() as u64, bytes.len() as u64));
        assert_eq!(state.received_bytes, 24 + bytes.len() as u64 - first);
        assert_eq!(state.last_contact, Some(begun + Duration::from_secs(5)));
        assert_eq!(state.last_report, Some(now()));
    }

    #[tokio::test(start_paused = true)]
    async fn incomplete_record_is_not_reported() {
        let bytes = log([10, 20]);
        let first = 102;
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        assert_eq!(rig.report().await, 0);
        rig.send(0, &bytes[..150]).await;
        assert_eq!(rig.report().await, first);
        rig.send(150, &bytes[150..151]).await;
        let begun = now();
        assert_eq!(rig.report().await, first);
        assert_eq!(now() - begun, Duration::from_secs(5));
        rig.send(151, &bytes[151..]).await;
        assert_eq!(rig.report().await, bytes.len() as u64);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_master_times_out() {
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        let begun = now();
        rig.report().await;
        tokio::time::sleep(Duration::from_secs(7)).await;
        rig.send(0, &[]).await;
        let ended = rig.connection.await.unwrap();
        assert_eq!(ended.to_string(), "follow: the master sent nothing for 20s (haHousekeepingInterval)");
        assert_eq!(now() - begun, Duration::from_secs(27));
        assert!(!rig.progress.state(now()).connected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_slave_does_not_count_as_silence_of_the_master() {
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        rig.report().await;

        tokio::time::advance(Duration::from_secs(60)).await;
        let resumed = now();

        assert!(matches!(rig.connection.await.unwrap(), FollowError::TimedOut(_)));
        assert_eq!((now() - resumed).as_secs(), 19);
    }

    #[tokio::test(start_paused = true)]
    async fn stop_and_close_end_the_connection() {
        let stopped_slave = fixture(TestStore::new(4096), false, PIPE_BYTES);
        stopped_slave.stop.send_replace(true);
        assert!(matches!(stopped_slave.connection.await.unwrap(), FollowError::Stopped));
        let mut closed_slave = fixture(TestStore::new(4096), false, PIPE_BYTES);
        closed_slave.report().await;
        drop(closed_slave.master);
        assert!(matches!(closed_slave.connection.await.unwrap(), FollowError::Closed { end: 0 }));
    }

    #[tokio::test(start_paused = true)]
    async fn invalid_frame_ends_the_connection_and_leaves_the_log_unchanged() {
        let bytes = log([10, 20]);
        let mut flipped = bytes.clone();
        flipped[bytes.len() - 10] ^= 1;
        for (offset, body, want) in [
            (103, &bytes[102..], "follow: the master sent 112 bytes at offset 103, expected offset 102"),
            (0, &bytes[..], "follow: the master sent 214 bytes at offset 0, expected offset 102"),
            (5000, &[], "follow: the master sent 0 bytes at offset 5000, expected offset 102"),
            (102, &[1; 40], "append log: invalid record at offset 102: magic"),
            (102, &flipped[102..], "append log: invalid record at offset 102: body checksum"),
            (102, &bytes[..102], "append log: invalid record at offset 102: record of another position"),
        ] {
            let site = TestStore::new(4096);
            site.append([10]);
            let mut rig = fixture(site, false, PIPE_BYTES);
            assert_eq!(rig.report().await, 102);
            rig.send(offset, body).await;
            assert_eq!(rig.connection.await.unwrap().to_string(), want);
            assert_eq!(rig.site.log(), bytes[..102]);
        }
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        rig.master.write_all(b"HTTP/1.1 400 Bad Request\r\n").await.unwrap();
        assert_eq!(
            rig.connection.await.unwrap().to_string(),
            "follow: frame at 5211883372140375601 of 540291120 bytes, at most 4194304 are possible; is the address that of a master's HA port?"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn empty_log_starts_at_the_masters_first_offset() {
        let master = TestStore::new(4096);
        master.store.reset(8192).unwrap();
        master.append([10, 20]);
        let mut rig = fixture(TestStore::new(4096), false, PIPE_BYTES);
        assert_eq!(rig.report().await, 0);
        rig.send(8192, &[]).await;
        rig.send(8192, &master.log()).await;
        assert_eq!(rig.report().await, master.store.written());
        assert_eq!(rig.site.files(), master.files());
    }

    #[tokio::test(start_paused = true)]
    async fn log_emptied_by_retention_continues_at_its_end() {
        let master = TestStore::new(4096);
        master.append([1000; 5]);
        let bytes = master.log();
        let (first, second) = bytes.split_at(4096);
        let site = TestStore::with(StoreConfig {
            segment_bytes: 4096,
            retention: RetentionPolicy { delete_hours: (0..24).collect(), ..Default::default() },
            ..StoreConfig::new("/s")
        });
        site.store.append_log(0, first, &mut |_, _| {}).unwrap();
        // The first report waits for the flush.
        let mut rig = fixture(site, true, PIPE_BYTES);
        until("the slave to connect", async || rig.progress.state(now()).end == 4096).await;
        rig.site.store.enforce_retention(i64::MAX / 2);
        assert!(rig.site.store.is_empty_log());
        rig.site.store.flush_now();
        assert_eq!(rig.report().await, 4096);
        rig.send(4096, second).await;
        until("the append", async || rig.log.end() == bytes.len() as u64).await;
        assert_eq!(rig.site.store.begin(), 4096);
    }

    #[tokio::test(start_paused = true)]
    async fn appends_continue_when_the_master_reads_no_reports() {
        let master = TestStore::new(64 << 10);
        // Each 102-byte record has its own frame, which causes more reports than the pipe holds.
        let end = master.append([10; 400]);
        let bytes = master.log();
        let mut rig = fixture(TestStore::new(64 << 10), false, 1000);
        for (i, record) in bytes.chunks(102).enumerate() {
            rig.send(i as u64 * 102, record).await;
            until("the record", async || rig.site.store.written() == (i as u64 + 1) * 102).await;
        }
        let mut reports = vec![rig.report().await];
        while *reports.last().unwrap() < end {
            reports.push(rig.report().await);
        }
        assert!(reports.is_sorted());
        assert!(
            (100..130).contains(&reports.len()),
            "expected one pipe of reports plus the latest: {}",
            reports.len()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn flushed_acks_report_only_flushed_data() {
        let bytes = log([10, 20, 30]);
        let site = TestStore::new(4096);
        site.append([10]);
        let mut rig = fixture(site, true, PIPE_BYTES);
        let early = tokio::time::timeout(Duration::from_secs(15), rig.report()).await;
        assert!(early.is_err(), "the resume offset is not durable yet");
        rig.site.store.flush_now();
        assert_eq!(rig.report().await, 102);
        rig.send(102, &bytes[102..214]).await;
        until("the append", async || rig.log.end() == 214).await;
        assert_eq!(rig.report().await, 102, "five seconds later");
        rig.site.store.flush_now();
        let begun = now();
        assert_eq!(rig.report().await, 214);
        assert_eq!(now(), begun, "at once");
        rig.log.flushed_acks.store(false, Ordering::Relaxed);
        rig.send(214, &bytes[214..]).await;
        assert_eq!(rig.report().await, bytes.len() as u64);
        assert_eq!(rig.site.store.flushed_offset(), 214);
    }
}
