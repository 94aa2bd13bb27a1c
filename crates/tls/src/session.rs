//! Moves bytes between rustls, which does no I/O of its own, and a non-blocking socket.

use std::cell::RefCell;
use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::server::{Accepted, AcceptedAlert};
use rustls::{Connection, ServerConfig};
use tokio::net::TcpStream;

use crate::socket::try_drain;
use crate::{ClientTls, Kind};

/// The maximum number of bytes that one system call reads or writes.
const MAX_IO_BYTES: usize = 64 * 1024;
/// The minimum number of bytes that a read requests.
const MIN_READ_BYTES: usize = 4 * 1024;

thread_local! {
    /// A larger read buffer, because rustls reads only 4 KiB per system call. It is thread-local, so idle connections
    /// need no memory for it.
    static CIPHERTEXT: RefCell<Vec<u8>> = RefCell::new(vec![0; MAX_IO_BYTES]);
}

/// The TLS state of one connection.
pub(crate) struct Session {
    pub kind: Kind,
    connection: Connection,
    /// Ciphertext that did not fit into the caller's buffer yet.
    unread: Vec<u8>,
    /// Bytes that [`Session::try_write`] has encrypted and not yet reported as written.
    unreported: usize,
}

/// Bytes that a handshake may still read.
pub(crate) struct Budget(pub usize);

impl Budget {
    async fn read(
        &mut self,
        tcp: &TcpStream,
        mut read: impl FnMut(&mut dyn Read) -> io::Result<usize>,
    ) -> io::Result<()> {
        if self.0 == 0 {
            return Err(invalid("it is too long"));
        }
        tcp.readable().await?;
        match read(&mut NonBlocking(tcp).take(self.0 as u64)) {
            Ok(0) => return Err(io::Error::new(ErrorKind::UnexpectedEof, "closed by the peer")),
            Ok(bytes) => self.0 -= bytes,
            Err(e) if e.kind() == ErrorKind::WouldBlock => {}
            Err(e) => return Err(e),
        }
        Ok(())
    }
}

/// Reads the ClientHello.
pub(crate) async fn read_hello(tcp: &TcpStream, budget: &mut Budget) -> io::Result<Accepted> {
    let mut acceptor = rustls::server::Acceptor::default();
    loop {
        budget.read(tcp, |socket| acceptor.read_tls(socket)).await?;
        if let Some(hello) = acceptor.accept().map_err(|error| alert(tcp, error))? {
            return Ok(hello);
        }
    }
}

fn alert(tcp: &TcpStream, (error, mut alert): (rustls::Error, AcceptedAlert)) -> io::Error {
    let _ = alert.write_all(&mut NonBlocking(tcp));
    invalid(error)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error)
}

impl Session {
    pub async fn accept(
        tcp: &TcpStream,
        hello: Accepted,
        config: Arc<ServerConfig>,
        kind: Kind,
        budget: Budget,
    ) -> io::Result<Box<Session>> {
        let connection = hello.into_connection(config).map_err(|error| alert(tcp, error))?;
        Session::new(connection.into(), kind).handshake(tcp, budget).await
    }

    pub async fn connect(
        tcp: &TcpStream,
        side: &ClientTls,
        addr: &str,
        kind: Kind,
    ) -> io::Result<Box<Session>> {
        let connection = side.begin(addr).map_err(io::Error::other)?;
        Session::new(connection.into(), kind).handshake(tcp, Budget(2 * MAX_IO_BYTES)).await
    }

    fn new(mut connection: Connection, kind: Kind) -> Box<Session> {
        connection.set_buffer_limit(Some(MAX_IO_BYTES));
        Box::new(Session { kind, connection, unread: Vec::new(), unreported: 0 })
    }

    async fn handshake(mut self: Box<Self>, tcp: &TcpStream, mut budget: Budget) -> io::Result<Box<Session>> {
        loop {
            if let Err(e) = self.connection.process_new_packets() {
                // The alert tells the peer why.
                let _ = self.flush(tcp);
                return Err(invalid(e));
            }
            match self.flush(tcp) {
                Err(e) if e.kind() == ErrorKind::WouldBlock => tcp.writable().await?,
                Err(e) => return Err(e),
                Ok(()) if !self.connection.is_handshaking() => return Ok(self),
                Ok(()) => budget.read(tcp, |socket| self.connection.read_tls(socket)).await?,
            }
        }
    }

    pub fn peer_certificate(&self) -> Option<&CertificateDer<'static>> {
        self.connection.peer_certificates()?.first()
    }

    /// Returns whether buffered input may satisfy a read even if the socket has no data.
    pub fn has_input(&self) -> bool {
        !self.connection.wants_read() || !self.unread.is_empty()
    }

    /// Reads and decrypts without blocking. An EOF without `close_notify` counts as a normal EOF, because all protocols
    /// in use have their own length framing. Also returns whether no input is left, in the socket or in this session.
    #[inline(never)]
    pub fn try_drain(&mut self, tcp: &TcpStream, buffer: &mut [u8]) -> io::Result<(usize, bool)> {
        if self.has_input() {
            let unread = std::mem::take(&mut self.unread);
            return Ok((self.decrypt(&unread, buffer)?, false));
        }

        CIPHERTEXT.with_borrow_mut(|ciphertext| {
            let wanted = buffer.len().clamp(MIN_READ_BYTES, MAX_IO_BYTES);
            let (read, is_drained) = try_drain(tcp, &mut ciphertext[..wanted])?;
            if read == 0 {
                return Ok((0, false));
            }

            let decrypted = self.decrypt(&ciphertext[..read], buffer)?;
            Ok((decrypted, is_drained && !self.has_input()))
        })
    }

    fn decrypt(&mut self, mut ciphertext: &[u8], buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            if !self.connection.wants_read() {
                match self.connection.reader().read(&mut buffer[filled..])? {
                    0 => return Ok(filled),
                    bytes => filled += bytes,
                }
            } else if !ciphertext.is_empty() {
                self.connection.read_tls(&mut ciphertext)?;
                self.connection.process_new_packets().map_err(invalid)?;
            } else if filled == 0 {
                return Err(ErrorKind::WouldBlock.into());
            } else {
                break;
            }
        }
        self.unread = ciphertext.to_vec();
        Ok(filled)
    }

    /// Encrypts and writes without blocking. Bytes are reported as written only once the socket has taken them, so the
    /// caller needs no flush.
    #[inline(never)]
    pub fn try_write(&mut self, tcp: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
        if self.unreported == 0 {
            self.unreported = self.encrypt(bytes)?;
        }
        self.flush(tcp)?;
        Ok(std::mem::take(&mut self.unreported))
    }

    pub fn encrypt(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.connection.writer().write(bytes)
    }

    pub fn flush(&mut self, tcp: &TcpStream) -> io::Result<()> {
        while self.connection.wants_write() {
            if self.connection.write_tls(&mut NonBlocking(tcp))? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        Ok(())
    }

    /// Queues `close_notify`, once.
    pub fn close(&mut self) {
        self.connection.send_close_notify();
    }
}

struct NonBlocking<'a>(&'a TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, records: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(records)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
