//! The server that a load connects to, with optional TLS and request signing.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};
use protocol::signature::Credentials;
use rustls::ClientConnection;
use tls::ClientTls;

/// A server's address and the settings for connecting to it.
#[derive(Clone)]
pub struct Target {
    /// Address of the client listener.
    pub address: SocketAddr,
    /// TLS configuration, or `None` for plaintext.
    pub tls: Option<ClientTls>,
    /// Credentials for signing requests.
    pub user: Option<Credentials>,
}

impl From<SocketAddr> for Target {
    fn from(address: SocketAddr) -> Target {
        Target { address, tls: None, user: None }
    }
}

impl Target {
    /// Connects and completes the TLS handshake, if any. `timeout` applies to each read and write.
    pub fn connect(&self, timeout: Duration) -> Result<Stream> {
        let address = self.address;
        let mut tcp = TcpStream::connect(address).with_context(|| format!("connect to {address}"))?;
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(timeout))?;
        tcp.set_write_timeout(Some(timeout))?;
        let mut tls = self.tls.as_ref().map(|side| side.begin(&address.to_string())).transpose()?;
        if let Some(tls) = &mut tls {
            // Send a whole window in one write, as without TLS.
            tls.set_buffer_limit(None);
            tls.complete_io(&mut tcp).with_context(|| format!("TLS handshake with {address}"))?;
        }
        Ok(Stream { tcp, tls })
    }
}

/// A blocking TCP or TLS connection.
pub struct Stream {
    pub(super) tcp: TcpStream,
    tls: Option<ClientConnection>,
}

impl Stream {
    /// Returns whether TLS has buffered data, which polling the socket would not detect.
    pub(super) fn has_input(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.wants_read())
    }

    /// Blocks until data is available. Returns 0 at the end of the stream.
    pub fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.tcp).read(buffer),
            None => self.tcp.read(buffer),
        }
    }

    /// Writes all bytes and flushes them to the socket.
    pub fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some(tls) = &mut self.tls else { return self.tcp.write_all(bytes) };
        let mut stream = rustls::Stream::new(tls, &mut self.tcp);
        stream.write_all(bytes)?;
        stream.flush()
    }
}
