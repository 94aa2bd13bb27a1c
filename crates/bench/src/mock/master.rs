//! The master side of the mock broker's replication. Streams the log to one replica with RocketMQ's classic HA
//! protocol, and sends responses once the replica's reported offset covers their records. The appending thread also
//! streams all unsent data, because a separate thread would add a wake-up to every send. One other thread reads the
//! reports and sends the responses.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use anyhow::{Context, Result};
use parking_lot::Mutex;

use super::Log;
use super::deferred::{AckPolicy, DeferredResponses, send};

/// Maximum number of log bytes in one frame.
pub const MAX_BODY: usize = 256 * 1024;
/// Size of a frame header: an offset and the body size.
pub const HEAD_SIZE: usize = 12;
/// Size of a replica's report: one offset.
const REPORT_SIZE: usize = 8;

/// Defers responses until the replica has their records.
pub struct Master {
    log: Arc<Log>,
    link: Mutex<Option<Link>>,
    pending: Mutex<PendingAcks>,
}

/// Deferred responses with the end offset of their records, and the replica's last reported offset.
#[derive(Default)]
struct PendingAcks {
    deferred: Vec<(u64, DeferredResponses)>,
    reported: u64,
}

struct Link {
    replica: Arc<TcpStream>,
    sent: u64,
    frame: Vec<u8>,
}

impl Master {
    /// Starts the thread that serves one replica at a time. It runs until the process exits.
    pub fn start(log: Arc<Log>, listener: TcpListener) -> Arc<Self> {
        let master = Arc::new(Self { log, link: Mutex::new(None), pending: Mutex::default() });
        let handle = master.clone();
        std::thread::spawn(move || {
            for replica in listener.incoming().flatten() {
                if let Err(error) = handle.serve(Arc::new(replica)) {
                    eprintln!("mock: {error:#}");
                }
                *handle.link.lock() = None;
            }
        });
        master
    }

    fn serve(&self, replica: Arc<TcpStream>) -> Result<()> {
        replica.set_nodelay(true)?;
        let mut input = [0; 4096];
        let (mut filled, mut linked) = (0, false);
        loop {
            let read = (&*replica).read(&mut input[filled..]).context("read a replica's report")?;
            if read == 0 {
                return Ok(());
            }
            filled += read;
            let whole = filled / REPORT_SIZE * REPORT_SIZE;
            if let Some(report) = input[..whole].last_chunk::<REPORT_SIZE>() {
                let stored = u64::from_be_bytes(*report);
                let covered = self.pending.lock().on_report(stored);
                send(covered);
                // The first report also gives the offset to start streaming from.
                if !linked {
                    linked = true;
                    let link = Link { replica: replica.clone(), sent: stored, frame: Vec::new() };
                    self.link.lock().insert(link).stream(&self.log)?;
                }
            }
            input.copy_within(whole..filled, 0);
            filled -= whole;
        }
    }
}

impl AckPolicy for Master {
    fn defer(&self, stream: &Arc<TcpStream>, responses: Vec<u8>) {
        let deferred = DeferredResponses { stream: stream.clone(), responses };
        let covered = self.pending.lock().on_deferred(self.log.end(), deferred);
        send(covered);
        let mut link = self.link.lock();
        if let Some(Err(error)) = link.as_mut().map(|link| link.stream(&self.log)) {
            eprintln!("mock: {error:#}");
            *link = None;
        }
    }
}

impl PendingAcks {
    // Another connection's thread may already have streamed these records, and the replica may already have reported
    // them.
    fn on_deferred(&mut self, end: u64, deferred: DeferredResponses) -> Vec<DeferredResponses> {
        if end <= self.reported {
            return vec![deferred];
        }
        self.deferred.push((end, deferred));
        Vec::new()
    }

    fn on_report(&mut self, stored: u64) -> Vec<DeferredResponses> {
        self.reported = stored;
        self.deferred.extract_if(.., |(end, _)| *end <= stored).map(|(_, deferred)| deferred).collect()
    }
}

impl Link {
    fn stream(&mut self, log: &Log) -> Result<()> {
        loop {
            self.frame.clear();
            self.frame.extend_from_slice(&self.sent.to_be_bytes());
            self.frame.extend_from_slice(&[0; HEAD_SIZE - 8]);
            let count = log.read_bytes(self.sent, MAX_BODY, &mut self.frame)?;
            if count == 0 {
                return Ok(());
            }
            self.frame[8..HEAD_SIZE].copy_from_slice(&(count as u32).to_be_bytes());
            (&*self.replica).write_all(&self.frame).context("write to the replica")?;
            self.sent += count as u64;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::Growth;
    use std::net::Ipv4Addr;

    struct Pair {
        near: Arc<TcpStream>,
        far: TcpStream,
    }

    fn pair() -> Pair {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let far = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        far.set_read_timeout(Some(std::time::Duration::from_secs(20))).unwrap();
        Pair { near: Arc::new(listener.accept().unwrap().0), far }
    }

    fn read(stream: &mut TcpStream, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        stream.read_exact(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn responses_for_already_reported_records_are_released_immediately() {
        let client = pair();
        let deferred = || DeferredResponses { stream: client.near.clone(), responses: Vec::new() };
        let mut pending = PendingAcks::default();
        assert_eq!(pending.on_deferred(10, deferred()).len(), 0);
        assert_eq!(pending.on_report(20).len(), 1);
        assert_eq!(pending.on_deferred(20, deferred()).len(), 1);
        assert_eq!(pending.on_deferred(21, deferred()).len(), 0);
    }

    #[test]
    fn responses_wait_until_a_report_covers_their_records() {
        let directory = tempfile::tempdir().unwrap();
        let log = Log::create(&directory.path().join("log"), Growth::Allocate).unwrap();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let master = Master::start(log.clone(), listener);
        let mut client = pair();
        for (record, response) in [(b"first record", b"one"), (b"other record", b"two")] {
            log.append_bytes(log.end(), record).unwrap();
            master.defer(&client.near, response.to_vec());
        }
        let mut replica = TcpStream::connect(address).unwrap();
        replica.write_all(&0_u64.to_be_bytes()).unwrap();
        let head = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 24];
        assert_eq!(read(&mut replica, 36), [&head[..], b"first recordother record"].concat());

        // One byte short of the second record, so only the first is acknowledged. If both were, they would arrive in
        // one write.
        replica.write_all(&23_u64.to_be_bytes()).unwrap();
        let mut some = [0; 16];
        assert_eq!(client.far.read(&mut some).unwrap(), 3);
        assert_eq!(&some[..3], b"one");
        // A report that comes in two pieces.
        let report = 24_u64.to_be_bytes();
        replica.write_all(&report[..5]).unwrap();
        replica.write_all(&report[5..]).unwrap();
        assert_eq!(read(&mut client.far, 3), b"two");
    }
}
