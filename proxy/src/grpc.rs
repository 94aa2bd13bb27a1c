//! gRPC over HTTP/2: length-prefixed messages, the status in trailers, the timeout header. Independent of specific
//! RPCs.
//! See <https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md>.

#[cfg(feature = "testing")]
pub mod client;

use std::convert::Infallible;
use std::future::poll_fn;
use std::io::Read;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use flate2::bufread::MultiGzDecoder;
use hyper::HeaderMap;
use hyper::body::{Body as _, Frame, Incoming};
use hyper::header::HeaderValue;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use prost::Message;
use tokio::sync::mpsc;

use crate::budget::Permit;

/// The path prefix of every RPC.
pub(crate) const SERVICE: &str = "/apache.rocketmq.v2.MessagingService/";
pub(crate) const CONTENT_TYPE: HeaderValue = HeaderValue::from_static("application/grpc");
/// Size of a message prefix: the compression flag and the length.
const PREFIX: usize = 5;

/// The gRPC status codes that the proxy fails calls with.
#[derive(Clone, Copy)]
pub(crate) enum Error {
    InvalidArgument = 3,
    ResourceExhausted = 8,
    Unimplemented = 12,
    Internal = 13,
}

/// An error while reading a message.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The stream or its connection failed.
    #[error(transparent)]
    Broken(#[from] hyper::Error),
    /// The stream ended too early.
    #[error("the stream ended before a whole message")]
    Truncated,
    /// The compression flag is invalid, or set without an encoding.
    #[error("the message has the compression flag {0}; send 0, or 1 with grpc-encoding: gzip")]
    Flag(u8),
    /// A compressed message cannot be decompressed.
    #[error("the message is not valid gzip: {0}")]
    Gzip(std::io::Error),
}

/// Reads the messages of one stream. Not cancel safe.
pub(crate) struct Reader {
    body: Incoming,
    rest: Bytes,
    trailers: Option<Box<HeaderMap>>,
    /// Whether the call has `grpc-encoding: gzip`. Each of its messages may still be uncompressed.
    accepts_gzip: bool,
    /// The compression flag of the current message.
    is_compressed: bool,
}

impl Reader {
    pub fn new(body: Incoming, accepts_gzip: bool) -> Reader {
        Reader { body, rest: Bytes::new(), trailers: None, accepts_gzip, is_compressed: false }
    }

    /// Returns the length of the next message, for the caller to check; `None` at the end.
    pub async fn length(&mut self) -> Result<Option<usize>, ReadError> {
        if !self.fill().await? {
            return Ok(None);
        }
        let mut prefix = self.take(PREFIX).await?;
        self.is_compressed = match prefix.get_u8() {
            0 => false,
            1 if self.accepts_gzip => true,
            flag => return Err(ReadError::Flag(flag)),
        };
        Ok(Some(prefix.get_u32() as usize))
    }

    /// Decompresses the current message, or returns `None` if it is not compressed. Stops one byte after `limit`, so
    /// the caller must check the length.
    pub fn decompress(&self, message: &[u8], limit: usize) -> Result<Option<Bytes>, ReadError> {
        if !self.is_compressed {
            return Ok(None);
        }
        let mut plain = Vec::new();
        MultiGzDecoder::new(message)
            .take(limit as u64 + 1)
            .read_to_end(&mut plain)
            .map_err(ReadError::Gzip)?;
        // Spare capacity would not count towards the budget.
        Ok(Some(plain.into_boxed_slice().into()))
    }

    pub async fn take(&mut self, length: usize) -> Result<Bytes, ReadError> {
        self.take_counted(length, |_| Ok(())).await
    }

    /// Reads `length` bytes into a buffer that grows as they arrive. Calls `reserve` with each new size of that buffer.
    pub async fn take_counted<E: From<ReadError>>(
        &mut self,
        length: usize,
        mut reserve: impl FnMut(usize) -> Result<(), E>,
    ) -> Result<Bytes, E> {
        if self.rest.len() >= length {
            return Ok(self.rest.split_to(length));
        }
        let mut whole = Vec::new();
        while whole.len() < length {
            if !self.fill().await? {
                return Err(ReadError::Truncated.into());
            }
            let part = self.rest.split_to(self.rest.len().min(length - whole.len()));
            if whole.len() + part.len() > whole.capacity() {
                let capacity = length.min(2 * (whole.len() + part.len()));
                reserve(capacity)?;
                whole.reserve_exact(capacity - whole.len());
            }
            whole.extend_from_slice(&part);
        }
        Ok(whole.into())
    }

    async fn fill(&mut self) -> Result<bool, ReadError> {
        while self.rest.is_empty() {
            let Some(frame) = poll_fn(|cx| Pin::new(&mut self.body).poll_frame(cx)).await else {
                return Ok(false);
            };
            match frame?.into_data() {
                Ok(data) => self.rest = data,
                Err(other) => self.trailers = other.into_trailers().ok().map(Box::new),
            }
        }
        Ok(true)
    }
}

/// Encodes messages, each after its length prefix.
pub(crate) fn encode<M: Message>(messages: &[M]) -> Vec<u8> {
    let mut out = Vec::with_capacity(messages.iter().map(|message| PREFIX + message.encoded_len()).sum());
    for message in messages {
        out.extend([0; PREFIX]);
        let start = out.len();
        // `encode` would compute the length again, only to check the capacity.
        message.encode_raw(&mut out);
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
    out
}

/// Ties a permit to bytes until they are written to the socket.
pub(crate) fn counted(bytes: Vec<u8>, permit: Permit) -> Bytes {
    struct Counted {
        bytes: Vec<u8>,
        _permit: Permit,
    }
    impl AsRef<[u8]> for Counted {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    Bytes::from_owner(Counted { bytes, _permit: permit })
}

/// The body of a request or response. Its fields are sent in declaration order.
#[derive(Default)]
pub(crate) struct Body {
    pub first: Option<Bytes>,
    /// Further frames. A trailers frame ends the stream.
    pub more: Option<mpsc::Receiver<Frame<Bytes>>>,
    /// Whether it ends with the status OK, as responses do.
    pub ends_ok: bool,
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let mut next = self.first.take().map(Frame::data);
        if let (None, Some(more)) = (&next, &mut self.more) {
            next = ready!(more.poll_recv(cx));
        }
        if next.is_none() && std::mem::take(&mut self.ends_ok) {
            let mut trailers = HeaderMap::with_capacity(1);
            trailers.insert(
                const { hyper::header::HeaderName::from_static("grpc-status") },
                HeaderValue::from_static("0"),
            );
            next = Some(Frame::trailers(trailers));
        }
        Poll::Ready(next.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.more.is_none() && !self.ends_ok
    }
}

/// Returns the trailers of a call that failed.
pub(crate) fn failure(error: Error, message: &str) -> HeaderMap {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
    let message = percent_encode(&message.as_bytes()[..message.len().min(1024)], ESCAPED).to_string();
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", (error as u16).into());
    trailers.insert("grpc-message", message.trim().parse().expect("escaped to printable ASCII"));
    trailers
}

/// Returns whether a content type means gRPC with Protocol Buffers.
pub(crate) fn is_content_type(value: &HeaderValue) -> bool {
    let media_type = value.as_bytes().split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
    media_type.eq_ignore_ascii_case(b"application/grpc")
        || media_type.eq_ignore_ascii_case(b"application/grpc+proto")
}

/// Reads the header `grpc-timeout`.
pub(crate) fn timeout(text: &str) -> Option<Duration> {
    let (count, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit_ns: u64 = match unit {
        "H" => 3_600_000_000_000,
        "M" => 60_000_000_000,
        "S" => 1_000_000_000,
        "m" => 1_000_000,
        "u" => 1_000,
        "n" => 1,
        _ => return None,
    };
    Some(Duration::from_nanos(unit_ns.saturating_mul(count.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_are_read_in_every_unit() {
        let ms = |text| timeout(text).map(|time| time.as_millis());
        assert_eq!(
            ["1H", "2M", "3S", "4m", "5000u", "6000000n"].map(ms),
            [3_600_000, 120_000, 3000, 4, 5, 6].map(Some)
        );
        assert_eq!(["", "S", "-1S", "1s", "1é"].map(ms), [None; 5]);
    }

    #[test]
    fn a_failure_is_percent_encoded() {
        assert_eq!(failure(Error::Internal, "5% é\n")["grpc-message"], "5%25 %C3%A9%0A");
    }
}
