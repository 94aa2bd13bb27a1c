//! A blocking remoting connection that sends typed requests or raw bytes. It deliberately avoids the `client` crate, so
//! that tests check servers against the protocol alone.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::{ExtFields, FLAG_RESPONSE, Serialization};
use protocol::requests::{EncodeExt, NoFields};
use protocol::signature::{self, Credentials};
use rustix::net::{self, AddressFamily, SocketFlags, SocketType};
use testkit::timed::bound;

/// Returns how long to wait for a response before treating the server as unavailable.
pub fn timeout() -> Duration {
    bound(Duration::from_secs(5))
}

/// The super user of tests with access control. Servers without it ignore signatures.
pub fn tester() -> Credentials {
    Credentials::new("tester", "tester-s3cr3t")
}

/// A connection to a server.
pub struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
    opaque: i32,
    user: Option<Credentials>,
    /// How headers are written.
    pub serialization: Serialization,
}

/// A server's response.
#[derive(Debug)]
pub struct Response {
    /// Response code.
    pub code: ResponseCode,
    /// Human-readable detail.
    pub remark: String,
    /// Custom fields in the order of the wire.
    pub fields: Vec<(String, String)>,
    /// Body, possibly empty.
    pub body: Vec<u8>,
}

impl Response {
    /// Returns a custom field, empty when there is none.
    pub fn field(&self, name: &str) -> &str {
        self.fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value)
    }

    /// Returns a numeric custom field.
    ///
    /// # Panics
    /// When the field is absent or not a number.
    pub fn number(&self, name: &str) -> i64 {
        self.field(name).parse().unwrap_or_else(|_| panic!("no number {name} in {self:?}"))
    }
}

impl Connection {
    /// Connects to `host:port`.
    pub fn connect(addr: &str) -> io::Result<Connection> {
        let addr = addr.parse().map_err(|_| io::Error::new(ErrorKind::InvalidInput, addr.to_string()))?;
        Connection::from_stream(TcpStream::connect_timeout(&addr, timeout())?)
    }

    /// Connects from another loopback address than 127.0.0.1.
    pub fn connect_from(source: [u8; 4], addr: &str) -> io::Result<Connection> {
        let socket = net::socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
        net::bind(&socket, &SocketAddr::from((source, 0)))?;
        net::connect(&socket, &addr.parse::<SocketAddr>().map_err(io::Error::other)?)?;
        Connection::from_stream(socket.into())
    }

    /// Signs its requests as this user.
    pub fn signing(self, user: Option<Credentials>) -> Connection {
        Connection { user, ..self }
    }

    /// Sets the timeout for each response.
    pub fn with_timeout(self, timeout: Duration) -> io::Result<Connection> {
        self.stream.set_read_timeout(Some(timeout)).map(|()| self)
    }

    fn from_stream(stream: TcpStream) -> io::Result<Connection> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeout()))?;
        stream.set_write_timeout(Some(timeout()))?;
        Ok(Connection {
            stream,
            buffer: Vec::new(),
            opaque: 0,
            user: None,
            serialization: Serialization::Json,
        })
    }

    /// Returns this end's address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    /// Sends a request and waits for its response, skipping other responses.
    pub fn call(&mut self, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> io::Result<Response> {
        let opaque = self.send(code, ext, body)?;
        loop {
            match self.receive()? {
                (got, response) if got == opaque => return Ok(response),
                _ => {}
            }
        }
    }

    /// Sends a request without waiting; returns its opaque id.
    pub fn send(&mut self, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> io::Result<i32> {
        self.opaque += 1;
        let mut out = Vec::with_capacity(body.len() + 512);
        self.encode(&mut out, &CommandHead::request(self.serialization, code.0, self.opaque), ext, body);
        self.stream.write_all(&out)?;
        Ok(self.opaque)
    }

    /// Sends a one-way request.
    pub fn send_oneway(&mut self, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> io::Result<()> {
        self.opaque += 1;
        let mut out = Vec::new();
        let head = CommandHead::request(self.serialization, code.0, self.opaque).oneway();
        self.encode(&mut out, &head, ext, body);
        self.stream.write_all(&out)
    }

    /// Writes bytes as they are.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }

    /// Waits for the next response and returns it with its opaque id. Skips requests from the server.
    pub fn receive(&mut self) -> io::Result<(i32, Response)> {
        self.next(true)
    }

    /// Waits for the next request from the server and returns its code and custom fields. Skips responses.
    pub fn receive_request(&mut self) -> io::Result<(RequestCode, Vec<(String, String)>)> {
        self.next(false).map(|(_, request)| (RequestCode(request.code.0), request.fields))
    }

    /// Waits for the next request from the server, responds with `code`, and returns the request as an [`Response`].
    pub fn serve(&mut self, code: ResponseCode) -> io::Result<Response> {
        self.serve_with(code, b"")
    }

    /// As [`Connection::serve`], with a body in the response.
    pub fn serve_with(&mut self, code: ResponseCode, body: &[u8]) -> io::Result<Response> {
        let (opaque, request) = self.next(false)?;
        let head =
            CommandHead { flag: FLAG_RESPONSE, ..CommandHead::request(self.serialization, code.0, opaque) };
        let mut out = Vec::new();
        frame::encode(&mut out, &head, &NoFields, body);
        self.write(&out).map(|()| request)
    }

    fn encode(&self, out: &mut Vec<u8>, head: &CommandHead<'_>, ext: &impl EncodeExt, body: &[u8]) {
        match &self.user {
            Some(user) => signature::encode(out, head, ext, body, user),
            None => frame::encode(out, head, ext, body),
        }
    }

    fn next(&mut self, responses: bool) -> io::Result<(i32, Response)> {
        loop {
            if let Some(found) = self.take(responses)? {
                return Ok(found);
            }
            self.read_once()?;
        }
    }

    /// Reads up to 64 KiB, which a later [`Connection::receive`] decodes.
    pub fn read_once(&mut self) -> io::Result<()> {
        let mut chunk = [0; 64 * 1024];
        match self.stream.read(&mut chunk)? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            n => self.buffer.extend_from_slice(&chunk[..n]),
        }
        Ok(())
    }

    /// Reads and drops what the server sends until it closes the connection or is silent for `silence`. Returns
    /// whether it closed.
    pub fn drain(&mut self, silence: Duration) -> io::Result<bool> {
        self.stream.set_read_timeout(Some(silence))?;
        let mut chunk = [0; 64 * 1024];
        let closed = loop {
            match self.stream.read(&mut chunk) {
                Ok(0) => break true,
                Ok(_) => {}
                Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => break false,
                Err(_) => break true,
            }
        };
        self.stream.set_read_timeout(Some(timeout()))?;
        Ok(closed)
    }

    /// Takes the next buffered response or, if the flag is false, the next request. Discards frames of the other kind.
    fn take(&mut self, responses: bool) -> io::Result<Option<(i32, Response)>> {
        loop {
            let (found, used) = match frame::decode(&self.buffer) {
                Decoded::NeedMore(_) => return Ok(None),
                Decoded::Malformed(reason) => return Err(io::Error::new(ErrorKind::InvalidData, reason)),
                Decoded::Frame(view, used) => {
                    let header = &view.header;
                    let response = (header.is_response() == responses).then(|| Response {
                        code: ResponseCode(header.code),
                        remark: header.remark.as_deref().unwrap_or_default().to_string(),
                        fields: fields(&header.ext),
                        body: view.body.to_vec(),
                    });
                    (response.map(|response| (header.opaque, response)), used)
                }
            };
            self.buffer.drain(..used);
            if found.is_some() {
                return Ok(found);
            }
        }
    }
}

fn fields(ext: &ExtFields<'_>) -> Vec<(String, String)> {
    let mut all = Vec::new();
    ext.visit(|key, value| all.push((key.to_string(), value.into_owned())));
    all
}
