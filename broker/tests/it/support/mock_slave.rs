//! A mock slave on the replication stream. It reports whatever offsets the test chooses.

use std::net::SocketAddr;

use broker::Broker;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{until, with_deadline};

/// A mock slave's connection to a master.
pub struct MockSlave {
    pub stream: TcpStream,
    /// The log was received up to here.
    pub received: u64,
}

impl MockSlave {
    /// Connects to a master's HA port and reports the offset to resume from.
    pub async fn connect(ha: SocketAddr, report: u64) -> MockSlave {
        let stream = with_deadline("connect", TcpStream::connect(ha)).await.unwrap();
        let mut slave = MockSlave { stream, received: report };
        slave.report(report).await;
        slave
    }

    /// Reports an offset.
    pub async fn report(&mut self, offset: u64) {
        with_deadline("report", self.stream.write_all(&offset.to_be_bytes())).await.unwrap();
    }

    /// Reports an offset and waits until the master has recorded it.
    pub async fn acknowledge(&mut self, broker: &Broker, offset: u64) {
        self.report(offset).await;
        let own = self.stream.local_addr().unwrap();
        let master = broker.role.master();
        let known = || master.slaves().iter().any(|f| f.addr == own && f.acked == offset);
        until("the master knows", known).await;
    }

    /// Receives the log up to an offset.
    pub async fn receive(&mut self, end: u64) {
        while self.received < end {
            let mut head = [0; 12];
            with_deadline("a frame", self.stream.read_exact(&mut head)).await.unwrap();
            let offset = u64::from_be_bytes(head[..8].try_into().unwrap());
            let size = u32::from_be_bytes(head[8..].try_into().unwrap());
            assert_eq!(offset, self.received, "the next bytes, or a heartbeat");
            with_deadline("a body", self.stream.read_exact(&mut vec![0; size as usize])).await.unwrap();
            self.received += u64::from(size);
        }
    }
}
