//! A connection that is either encrypted or plain. The overhead for a plain one is one branch per read and write.
//! It ends with an error when its peer is dead; see [`crate::dead_peers`].

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use rustix::io::Errno;
use rustix::net::{Shutdown, shutdown};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

use crate::dead_peers::WatchedStream;
use crate::session::Session;
use crate::{Kind, buffers};

/// Both directions of a connection, for use by one task. Use either its non-blocking `try_` methods or [`AsyncRead`]
/// and [`AsyncWrite`], but not both.
pub struct Socket {
    tcp: Arc<WatchedStream>,
    session: Option<Box<Session>>,
    /// The gauge of open connections that counts this one.
    open: Option<Arc<AtomicU64>>,
}

impl Socket {
    pub(crate) fn new(tcp: TcpStream, session: Option<Box<Session>>, open: Option<Arc<AtomicU64>>) -> Socket {
        if let Some(open) = &open {
            open.fetch_add(1, Relaxed);
        }
        Socket { tcp: WatchedStream::new(tcp), session, open }
    }

    /// Returns the underlying TCP stream, for its addresses and options. Do not write to it: a dead peer would go
    /// unnoticed.
    pub fn tcp(&self) -> &TcpStream {
        &self.tcp
    }

    /// Notices a dead peer after two fifths of the usual time, but not before 4 s. This costs a probe per second.
    pub fn shorten_dead_peer_timeout(&self) {
        self.tcp.shorten_timeout();
    }

    /// Bounds the kernel's buffers of a connection to a broker whose reading may pause; see [`crate::buffers`].
    pub fn bound_buffers(&self) {
        buffers::bound(&self.tcp, |bounds| bounds.broker_receive_buffer);
    }

    /// Bounds the kernel's buffers of an accepted connection, and lets it be reset if its client does not read.
    pub fn bound_client(&self) {
        buffers::bound(&self.tcp, |bounds| bounds.client_receive_buffer);
        self.tcp.set_client(true);
    }

    /// Treats the peer as a server that pauses on purpose, so it is not reset for that.
    pub fn allow_pauses(&self) {
        self.tcp.set_client(false);
    }

    /// Returns whether [`Socket::bound_client`] was called, and [`Socket::allow_pauses`] was not.
    pub fn is_client(&self) -> bool {
        self.tcp.is_client()
    }

    /// Returns a function that tells whether the peer has accepted nothing for [`buffers::STALL_TIMEOUT`]. A blocked write
    /// does not prove that, because the kernel accepts more only when much of its buffer is free. Each call costs several
    /// system calls.
    pub fn stall_check(&self) -> impl Fn() -> bool + use<> {
        // The function must not keep the connection open.
        let tcp = Arc::downgrade(&self.tcp);
        move || tcp.upgrade().is_some_and(|tcp| tcp.has_stalled())
    }

    /// Returns a function that tells how many received bytes wait in the kernel, or `None` once the socket is closed.
    pub fn unread_check(&self) -> impl Fn() -> Option<u64> + use<> {
        let tcp = Arc::downgrade(&self.tcp);
        move || rustix::io::ioctl_fionread(&**tcp.upgrade()?).ok()
    }

    /// Returns how the connection is protected.
    pub fn kind(&self) -> Kind {
        self.session.as_ref().map_or(Kind::Plain, |session| session.kind)
    }

    /// Resolves when [`Socket::try_read`] may return data. Cancel safe.
    #[inline]
    pub async fn readable(&self) -> io::Result<()> {
        match &self.session {
            Some(session) if session.has_input() => Ok(()),
            _ => self.tcp.readable().await,
        }
    }

    /// Reads without blocking. Returns 0 at EOF, and [`ErrorKind::WouldBlock`] if no data is available.
    #[inline]
    pub fn try_read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.session {
            None => self.tcp.try_read(buffer),
            Some(session) => session.try_drain(&self.tcp, buffer).map(|(read, _)| read),
        }
    }

    /// Like [`Socket::try_read`], but also returns whether the read is known to have emptied the socket. The socket is then
    /// not readable until more data arrives, which saves the system call that would find it empty.
    #[inline]
    pub fn try_drain(&mut self, buffer: &mut [u8]) -> io::Result<(usize, bool)> {
        match &mut self.session {
            None => try_drain(&self.tcp, buffer),
            Some(session) => session.try_drain(&self.tcp, buffer),
        }
    }

    /// Resolves when [`Socket::try_write`] may accept data. Cancel safe.
    pub async fn writable(&self) -> io::Result<()> {
        self.tcp.writable().await
    }

    /// Writes without blocking. After [`ErrorKind::WouldBlock`], the next call must begin with the same bytes, because
    /// some of them may already be encrypted.
    #[inline]
    pub fn try_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match &mut self.session {
            None => self.tcp.try_write(bytes),
            Some(session) => session.try_write(&self.tcp, bytes),
        };
        self.tcp.on_written();
        written
    }
}

impl From<TcpStream> for Socket {
    fn from(tcp: TcpStream) -> Socket {
        Socket::new(tcp, None, None)
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        if let Some(session) = &mut self.session {
            session.close();
            let _ = session.flush(&self.tcp);
        }
        if let Some(open) = &self.open {
            open.fetch_sub(1, Relaxed);
        }
    }
}

/// Does what [`Socket::try_drain`] describes, below any encryption.
#[inline]
pub(crate) fn try_drain(tcp: &TcpStream, buffer: &mut [u8]) -> io::Result<(usize, bool)> {
    let mut short_read = None;
    // `WouldBlock` clears the readiness, unless data has arrived since before the read.
    let read = tcp.try_io(Interest::READABLE, || match tcp.try_read(buffer)? {
        read @ 1.. if read < buffer.len() => {
            short_read = Some(read);
            Err(ErrorKind::WouldBlock.into())
        }
        read => Ok(read),
    });
    short_read.map_or_else(|| read.map(|read| (read, false)), |read| Ok((read, true)))
}

/// Reads from a plain connection. Like [`Socket::try_drain`], it saves the system call that would find the socket empty.
fn poll_read_plain(tcp: &TcpStream, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
    let room = buffer.remaining();
    loop {
        ready!(tcp.poll_read_ready(cx))?;
        let read = tcp.try_io(Interest::READABLE, || match tcp.try_read_buf(buffer)? {
            read @ 1.. if read < room => Err(ErrorKind::WouldBlock.into()),
            _ => Ok(()),
        });
        match read {
            Err(e) if e.kind() != ErrorKind::WouldBlock => return Poll::Ready(Err(e)),
            Err(_) if buffer.remaining() == room => {}
            _ => return Poll::Ready(Ok(())),
        }
    }
}

fn poll_write_plain(tcp: &Arc<WatchedStream>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
    loop {
        ready!(tcp.poll_write_ready(cx))?;
        let written = tcp.try_write(bytes);
        tcp.on_written();
        match written {
            Err(e) if e.kind() == ErrorKind::WouldBlock => {}
            written => return Poll::Ready(written),
        }
    }
}

fn poll_sent(session: &mut Session, tcp: &Arc<WatchedStream>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
    loop {
        let sent = session.flush(tcp);
        tcp.on_written();
        match sent {
            Err(e) if e.kind() == ErrorKind::WouldBlock => ready!(tcp.poll_write_ready(cx))?,
            sent => return Poll::Ready(sent),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Socket { tcp, session, .. } = self.get_mut();
        let Some(session) = session else { return poll_read_plain(tcp, cx, buffer) };
        // Flush pending output, so that a caller can wait for a response without flushing first, as with TCP. An error
        // surfaces in the read or the next write.
        let _ = poll_sent(session, tcp, cx);
        loop {
            if !session.has_input() {
                ready!(tcp.poll_read_ready(cx))?;
            }
            match session.try_drain(tcp, buffer.initialize_unfilled()) {
                Err(e) if e.kind() == ErrorKind::WouldBlock => {}
                read => return Poll::Ready(read.map(|(bytes, _)| buffer.advance(bytes))),
            }
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Socket { tcp, session, .. } = self.get_mut();
        let Some(session) = session else { return poll_write_plain(tcp, cx, bytes) };
        ready!(poll_sent(session, tcp, cx))?;
        // This also makes a task that only writes yield periodically.
        ready!(tcp.poll_write_ready(cx))?;
        let taken = session.encrypt(bytes)?;
        let _pending = poll_sent(session, tcp, cx)?;
        Poll::Ready(Ok(taken))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Socket { tcp, session, .. } = self.get_mut();
        session.as_mut().map_or(Poll::Ready(Ok(())), |session| poll_sent(session, tcp, cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Socket { tcp, session, .. } = self.get_mut();
        if let Some(session) = session {
            session.close();
            ready!(poll_sent(session, tcp, cx))?;
        }
        let tcp_stream: &TcpStream = tcp;
        let result = shutdown(tcp_stream, Shutdown::Write);
        tcp.on_written();
        Poll::Ready(match result {
            Ok(()) | Err(Errno::NOTCONN) => Ok(()),
            Err(e) => Err(e.into()),
        })
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_drained_socket_is_readable_again_for_more_data_and_for_the_end() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut peer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut socket = Socket::from(listener.accept().await.unwrap().0);
        let mut next = async || {
            socket.readable().await.unwrap();
            socket.try_drain(&mut [0; 4]).unwrap()
        };
        peer.write_all(b"123456").await.unwrap();
        assert_eq!([next().await, next().await], [(4, false), (2, true)]);
        // The end arrives together with the last bytes, so no later event announces it.
        peer.write_all(b"7").await.unwrap();
        drop(peer);
        assert_eq!([next().await, next().await], [(1, true), (0, false)]);
    }
}
