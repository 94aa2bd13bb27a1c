//! Whom a load talks to, and whether it encrypts and signs.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};
use protocol::signature::Credentials;
use rustls::ClientConnection;
use tls::ClientSide;

/// A server, and how it is spoken to.
#[derive(Clone)]
pub struct Target {
    /// Where it serves clients.
    pub address: SocketAddr,
    /// How connections are encrypted.
    pub tls: Option<ClientSide>,
    /// Who signs the requests.
    pub user: Option<Credentials>,
}

impl From<SocketAddr> for Target {
    fn from(address: SocketAddr) -> Target {
        Target { address, tls: None, user: None }
    }
}

impl Target {
    /// Connects, handshake included. Reads and writes fail after `silence`.
    pub fn connect(&self, silence: Duration) -> Result<Stream> {
        let address = self.address;
        let mut tcp = TcpStream::connect(address).with_context(|| format!("connect to {address}"))?;
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(silence))?;
        tcp.set_write_timeout(Some(silence))?;
        let mut tls = self.tls.as_ref().map(|side| side.begin(&address.to_string())).transpose()?;
        if let Some(tls) = &mut tls {
            // A whole window leaves in one write, as without TLS.
            tls.set_buffer_limit(None);
            tls.complete_io(&mut tcp).with_context(|| format!("TLS handshake with {address}"))?;
        }
        Ok(Stream { tcp, tls })
    }
}

/// A connection that blocks.
pub struct Stream {
    pub(super) tcp: TcpStream,
    tls: Option<ClientConnection>,
}

impl Stream {
    /// Says whether a read has something though the socket has not.
    pub(super) fn has_input(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.wants_read())
    }

    /// Waits for bytes; 0 is the end.
    pub fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.tcp).read(buffer),
            None => self.tcp.read(buffer),
        }
    }

    /// Returns when the socket has all bytes.
    pub fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some(tls) = &mut self.tls else { return self.tcp.write_all(bytes) };
        let mut stream = rustls::Stream::new(tls, &mut self.tcp);
        stream.write_all(bytes)?;
        stream.flush()
    }
}
