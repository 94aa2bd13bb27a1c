//! The AMQP handshake: protocol headers, SASL, the open frame and the client id.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use daemon::tls::Socket;
use frontend::error::{Code, ResponseError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::client_id::{self, ClientIdGuard};
use super::encode::OutValue::{Bool, Composite, Map, Null, Raw, Str, Symbol, Symbols, UByte, UInt, UShort};
use super::error::{self, Condition, Error, ensure};
use super::frame::{self, MAX_SIZE, MIN_SIZE};
use super::links::record_rejection;
use super::value::Value;
use super::{Amqp, code};
use crate::login::Login;
use crate::peer::Peer;

const AMQP: &[u8] = b"AMQP\0\x01\0\0";
const SASL: &[u8] = b"AMQP\x03\x01\0\0";
const SOLE_CONNECTION: &str = "sole-connection-for-container";
const CAPABILITIES: [&str; 4] = ["ANONYMOUS-RELAY", "DELAYED_DELIVERY", "SHARED-SUBS", SOLE_CONNECTION];
const MIN_IDLE_MS: u32 = 100;
const MAX_CLIENT_ID: usize = 1024;
/// Maximum input buffered for a peer before its connection is open.
const MAX_INPUT: usize = 8 << 10;

pub struct Opened {
    pub login: Login,
    pub client_id: String,
    pub client_id_guard: Option<ClientIdGuard>,
    pub is_qpid_jms: bool,
    pub frame_size: u32,
    /// The heartbeat interval that the peer requires.
    pub heartbeat: Option<Duration>,
}

pub struct Handshake<'a> {
    pub amqp: &'a Arc<Amqp>,
    pub socket: &'a mut Socket,
    pub peer: &'a Peer,
    pub input: &'a mut BytesMut,
    /// Pending output. The caller writes what remains, even after an error.
    pub output: &'a mut Vec<u8>,
}

impl Handshake<'_> {
    pub async fn run(mut self) -> io::Result<Opened> {
        let config = &self.peer.gateway.config;
        let login = timeout(config.handshake_timeout, self.sasl()).await??;
        // After its login, Qpid JMS waits until the application sets a client id or uses the connection.
        let open_timeout = if login.is_some() { config.amqp_idle_timeout } else { config.handshake_timeout };
        timeout(open_timeout, self.open(login)).await?
    }

    async fn open(&mut self, login: Option<Login>) -> io::Result<Opened> {
        if !self.header(AMQP).await? {
            self.output.extend(if login.is_some() { AMQP } else { SASL });
            return Err(self.reject(Condition::NotImplemented.error("this port serves only AMQP 1.0")));
        }
        let login = match login {
            Some(login) => Ok(login),
            None => log_in(self.peer, None).await.map_err(Error::from),
        };
        let open = self.frame(code::OPEN).await?;
        let opened = async { on_open(self.amqp, Value::read(&mut &open[..])?, login?).await }.await;
        self.respond_to_open(opened.as_ref().err());
        opened.map_err(|error| self.reject(error))
    }

    /// Returns `None` if the peer has not logged in yet.
    async fn sasl(&mut self) -> io::Result<Option<Login>> {
        if !self.header(SASL).await? {
            return Ok(None);
        }
        frame::encode(self.output, 0, code::SASL_MECHANISMS, &[Symbols(&["PLAIN", "ANONYMOUS"])], &[]);
        let init = self.frame(code::SASL_INIT).await?;
        let [mechanism, response] = Value::read(&mut &init[..]).unwrap_or_default().fields();
        let parts = Vec::from_iter(response.binary().unwrap_or_default().splitn(3, |byte| *byte == 0));
        let login = match (mechanism.text(), &parts[..]) {
            // A SASL outcome has no room for text. The peer is rejected after its open frame instead, with the hint.
            (Some("ANONYMOUS"), _) if has_credentials_hint(self.peer) => {
                frame::encode(self.output, 0, code::SASL_OUTCOME, &[UByte(0)], &[]);
                return Ok(None);
            }
            (Some("ANONYMOUS"), _) => log_in(self.peer, None).await,
            (Some("PLAIN"), [acting_as, user, password]) if acting_as.is_empty() || acting_as == user => {
                log_in(self.peer, Some((&String::from_utf8_lossy(user), password))).await
            }
            _ => Err(ResponseError::new(
                Code::Unauthorized,
                "use SASL ANONYMOUS, or PLAIN with an initial response",
            )),
        };
        // Clients stop after "auth" (1) and retry after "sys-temp" (4).
        let outcome = match login.as_ref().map_err(|error| error.code) {
            Ok(_) => 0,
            Err(Code::Unauthorized | Code::Forbidden) => 1,
            Err(_) => 4,
        };
        frame::encode(self.output, 0, code::SASL_OUTCOME, &[UByte(outcome)], &[]);
        login.map(Some).map_err(|error| self.reject(error.into()))
    }

    fn respond_to_open(&mut self, error: Option<&Error>) {
        let config = &self.peer.gateway.config;
        let mut properties =
            vec![Symbol("product"), Str("Gantry"), Symbol("version"), Str(env!("CARGO_PKG_VERSION"))];
        if error.is_some() {
            properties.extend([Symbol("amqp:connection-establishment-failed"), Bool(true)]);
        }
        let (channels, idle) = (
            UShort((config.amqp_max_links - 1) as u16),
            UInt(config.amqp_idle_timeout.as_millis() as u32 / 2),
        );
        let fields = [
            Str(&self.amqp.id),
            Null,
            UInt(MAX_SIZE),
            channels,
            idle,
            Null,
            Null,
            Symbols(&CAPABILITIES),
            Null,
            Map(&properties),
        ];
        frame::encode(self.output, 0, code::OPEN, &fields, &[]);
        let error = match error {
            None => return,
            // This form becomes an InvalidClientIDException.
            Some(Error { condition: Condition::Locked, description }) => {
                let field = Map(&[Symbol("invalid-field"), Symbol("container-id")]);
                Composite(code::ERROR, &[Symbol(Condition::InvalidField.symbol()), Str(description), field])
                    .to_vec()
            }
            other => error::encode(other),
        };
        frame::encode(self.output, 0, code::CLOSE, &[Raw(&error)], &[]);
    }

    /// Consumes and echoes `header` if the input starts with it. Returns whether it did.
    async fn header(&mut self, header: &[u8]) -> io::Result<bool> {
        while self.input.len() < header.len() {
            self.exchange().await?;
        }
        let is_next = self.input.starts_with(header);
        if is_next {
            self.input.advance(header.len());
            self.output.extend(header);
        }
        Ok(is_next)
    }

    async fn frame(&mut self, expected: u64) -> io::Result<Vec<u8>> {
        loop {
            match frame::decode(self.input).map_err(|error| self.reject(error))? {
                None if self.input.len() < MAX_INPUT => self.exchange().await?,
                Some(frame::Frame { size, performative: Some(body), .. })
                    if body.descriptor == Some(expected) =>
                {
                    let body = body.raw.to_vec();
                    self.input.advance(size);
                    return Ok(body);
                }
                _ => {
                    return Err(self
                        .reject(Condition::Framing.error(format!(
                            "expected performative {expected:#x} within {MAX_INPUT} bytes"
                        ))));
                }
            }
        }
    }

    async fn exchange(&mut self) -> io::Result<()> {
        self.socket.write_all(&std::mem::take(self.output)).await?;
        self.socket.flush().await?;
        self.input.reserve(MIN_SIZE as usize);
        if self.socket.read_buf(self.input).await? == 0 {
            Err(io::ErrorKind::UnexpectedEof.into())
        } else {
            Ok(())
        }
    }

    fn reject(&self, error: Error) -> io::Error {
        record_rejection(self.peer, &error);
        io::ErrorKind::InvalidData.into()
    }
}

async fn on_open(amqp: &Arc<Amqp>, open: Value<'_>, login: Login) -> Result<Opened, Error> {
    let [id, _, frame_size, _, idle_ms, _, _, _, desired, properties] = open.fields();
    let (client_id, idle_ms) = (id.text().unwrap_or("").to_owned(), idle_ms.uint().filter(|ms| *ms > 0));
    let frame_size = frame_size.uint().unwrap_or(MAX_SIZE).min(MAX_SIZE);
    ensure!(frame_size >= MIN_SIZE, InvalidField, "max-frame-size {frame_size} is below {MIN_SIZE}");
    ensure!(
        idle_ms.is_none_or(|ms| ms >= MIN_IDLE_MS),
        InvalidField,
        "idle-time-out is below {MIN_IDLE_MS} ms"
    );
    ensure!(
        client_id.len() <= MAX_CLIENT_ID,
        InvalidField,
        "the client id has more than {MAX_CLIENT_ID} bytes"
    );
    let client_id_guard = if desired.has(SOLE_CONNECTION) {
        Some(client_id::claim(amqp, login.user().unwrap_or(""), &client_id).await?)
    } else {
        None
    };
    Ok(Opened {
        login,
        client_id,
        client_id_guard,
        is_qpid_jms: properties.get("product").text() == Some("QpidJMS"),
        frame_size,
        heartbeat: idle_ms.map(|ms| Duration::from_millis(ms.into()) / 2),
    })
}

/// Returns whether an anonymous client is rejected with an error that says where the credentials are.
fn has_credentials_hint(peer: &Peer) -> bool {
    let permissions = &peer.gateway.permissions;
    permissions.are_enforced() && permissions.access.authorizer.credentials_hint().is_some()
}

async fn log_in(peer: &Peer, credentials: Option<(&str, &[u8])>) -> Result<Login, ResponseError> {
    let login = Login::new(peer, credentials).await?;
    login.admit().map(|_| login)
}
