//! Moves bytes between two sockets.
//!
//! All connections of a thread read into one buffer and write from it at once. A connection holds memory only for the
//! rest of a read that its receiver could not take, and reads no more until that is written.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use remoting::tls::Socket;
use rustix::net::sockopt::set_socket_linger;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::timeout;

/// The most bytes of one read, and so the most that a connection holds per direction.
const READ_BYTES: usize = 64 * 1024;
/// How long one side may stay open after the other has closed. It covers the responses that are still due.
const HALF_CLOSED_TIMEOUT: Duration = Duration::from_secs(60);

thread_local! {
    static BUFFER: RefCell<Box<[u8]>> = RefCell::new(vec![0; READ_BYTES].into());
}

/// Copies in both directions until both sides have closed.
///
/// # Errors
/// A socket failed, or one side stayed open for too long. The caller should reset both.
pub(crate) async fn both_ways(client: &mut Socket, broker: &mut Socket) -> io::Result<()> {
    let mut responses = Direction::default();
    let mut requests = Direction::default();
    let mut poll = |cx: &mut Context<'_>, ends: usize| {
        // Responses first: those that a broker sent before it closed must reach the client even if a request fails.
        let down = responses.poll(cx, broker, client)?.is_ready();
        let up = requests.poll(cx, client, broker)?.is_ready();
        if usize::from(down) + usize::from(up) >= ends {
            Poll::Ready(io::Result::Ok(()))
        } else {
            Poll::Pending
        }
    };

    poll_fn(|cx| poll(cx, 1)).await?;
    timeout(HALF_CLOSED_TIMEOUT, poll_fn(|cx| poll(cx, 2))).await??;

    // A reset would discard what the kernel has yet to send.
    set_socket_linger(client.tcp(), None)?;
    Ok(set_socket_linger(broker.tcp(), None)?)
}

#[derive(Default)]
struct Direction {
    /// Bytes that were read, but not yet written.
    rest: VecDeque<u8>,
    is_closed: bool,
}

impl Direction {
    /// Copies what is available. Ready when `from` has closed, and `to` has been told.
    fn poll(&mut self, cx: &mut Context<'_>, from: &mut Socket, to: &mut Socket) -> Poll<io::Result<()>> {
        while !self.is_closed {
            if self.rest.is_empty() {
                ready!(BUFFER.with_borrow_mut(|buffer| self.poll_pass_on(cx, from, to, buffer)))?;
            } else {
                ready!(self.poll_write_rest(cx, to))?;
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_write_rest(&mut self, cx: &mut Context<'_>, to: &mut Socket) -> Poll<io::Result<()>> {
        let written = ready!(Pin::new(to).poll_write(cx, self.rest.make_contiguous()))?;
        self.rest.drain(..written);

        if self.rest.is_empty() {
            self.rest.shrink_to_fit();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_pass_on(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut Socket,
        to: &mut Socket,
        buffer: &mut [u8],
    ) -> Poll<io::Result<()>> {
        let mut read = ReadBuf::new(buffer);
        ready!(Pin::new(from).poll_read(cx, &mut read))?;
        let bytes = read.filled();

        if bytes.is_empty() {
            self.is_closed = true;
            return Pin::new(to).poll_shutdown(cx);
        }

        let written = match Pin::new(to).poll_write(cx, bytes)? {
            Poll::Ready(written) => written,
            Poll::Pending => 0,
        };
        self.rest.extend(&bytes[written..]);
        Poll::Ready(Ok(()))
    }
}
