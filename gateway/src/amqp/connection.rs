//! The I/O loop of one AMQP connection: reading, writing, heartbeats and closing.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use daemon::tls::Socket;
use remoting::transfers::{MAX_SMALL_BYTES, STALL_TIMEOUT};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until, timeout};

use super::endpoint::{Endpoint, Limits};
use super::error::{Condition, Error};
use super::handshake::{Handshake, Opened};
use super::links::Links;
use super::sender::Sender;
use super::{Amqp, frame};
use crate::peer::Peer;
use crate::upload;

const READ_SIZE: usize = 8 << 10;
/// Backpressure threshold: reading pauses while more than this many bytes wait to be written.
const MAX_UNWRITTEN: usize = 1 << 20;
/// How long a peer has to read the final frames.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves a connection until it ends.
pub async fn serve(mut socket: Socket, peer: Peer, amqp: &Arc<Amqp>) {
    let (mut input, mut output) = (BytesMut::new(), Vec::new());
    let handshake =
        Handshake { amqp, socket: &mut socket, peer: &peer, input: &mut input, output: &mut output };
    let opened = tokio::select! {
        opened = Box::pin(handshake.run()) => opened,
        () = peer.close_requested() => return,
    };
    if let Ok(opened) = opened {
        let peer = opened.login.peer.clone();
        output = run_connection(amqp, &mut socket, &peer, opened, input, output).await;
    }
    peer.slot.release_quotas();
    let close = async {
        socket.write_all(&output).await?;
        socket.shutdown().await?;
        // Closing with unread input would reset the connection, and could discard what was just written.
        tokio::io::copy(&mut socket, &mut tokio::io::sink()).await
    };
    let _ = timeout(CLOSE_TIMEOUT, close).await;
}

/// Runs an opened connection until it closes. Returns the bytes that remain to be written.
async fn run_connection(
    amqp: &Arc<Amqp>,
    socket: &mut Socket,
    peer: &Peer,
    opened: Opened,
    mut input: BytesMut,
    output: Vec<u8>,
) -> Vec<u8> {
    let (Opened { login, client_id, client_id_guard: _guard, is_qpid_jms, frame_size, heartbeat }, config) =
        (opened, &peer.gateway.config);
    let every = |period| {
        let mut ticks = interval_at(Instant::now() + period, period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks
    };
    let idle_timeout = config.amqp_idle_timeout;
    let (mut rechecks, mut heartbeats) =
        (every(login.recheck_interval()), every(heartbeat.unwrap_or(idle_timeout).min(idle_timeout / 4)));
    let limits = Limits { links: config.amqp_max_links, message_size: config.max_message_size, frame_size };
    let (sender, (done, mut reports)) = (Sender::new(peer.clone(), &client_id), unbounded_channel());
    let endpoint = Endpoint::new(client_id, limits, peer.share(&amqp.link_bytes));
    let mut links = Links::new(amqp.clone(), endpoint, peer.clone(), login, sender, done);
    links.endpoint.is_qpid_jms = is_qpid_jms;
    let has_stalled = socket.stall_check();
    let ((mut reader, mut writer), wake) = (tokio::io::split(socket), links.wake.clone());
    let (mut writing, mut is_flushed) = (Bytes::from(output), false);
    let (mut close_requested, mut is_closing, mut last_activity) =
        (pin!(peer.close_requested()), false, Instant::now());
    let mut written_at = Instant::now();
    loop {
        links.handle_events();
        if !is_closing {
            take_frames(&mut links, peer, &mut input).unwrap_or_else(|error| links.fail(&error));
        } else if links.is_idle() {
            links
                .endpoint
                .close(Some(&Condition::Forced.error("the gateway is stopping or now requires TLS")));
        }
        if links.endpoint.is_closed() {
            links.handle_events();
            return [&writing[..], &links.endpoint.output].concat();
        }
        let due = if is_closing { None } else { links.pump(Instant::now()) };
        if writing.is_empty() && !links.endpoint.output.is_empty() {
            (writing, is_flushed) = (std::mem::take(&mut links.endpoint.output).into(), false);
            written_at = Instant::now();
        }
        let _buffered = peer.bytes.force_acquire(
            input.len() + writing.len() + links.endpoint.output.len() + links.endpoint.partial_bytes(),
        );
        let (is_read_paused, is_congested) =
            (is_closing || !links.has_capacity(), links.endpoint.output.len() > MAX_UNWRITTEN);
        let holds_memory = writing.len() + links.endpoint.output.len() > MAX_SMALL_BYTES;
        input.reserve(READ_SIZE);
        tokio::select! {
            read = reader.read_buf(&mut input), if !is_read_paused && !is_congested => match read {
                Ok(1..) => last_activity = Instant::now(),
                _ => links.endpoint.close(None),
            },
            written = write_some(&mut writer, &mut writing), if !is_flushed => match written {
                Ok(is_all) => {
                    is_flushed = is_all;
                    written_at = Instant::now();
                    last_activity = if is_congested { written_at } else { last_activity };
                }
                Err(_) => links.endpoint.close(None),
            },
            Some(done) = reports.recv() => links.on_done(done),
            () = wake.notified() => {}
            () = upload::changed(&mut links.upload) => {
                let is_reading = !is_read_paused && !is_congested;
                if let Some(Err(error)) = links.upload.as_mut().map(|upload| upload.check(is_reading)) {
                    links.fail(&error.into());
                }
            }
            () = sleep_until(written_at + STALL_TIMEOUT), if holds_memory => {
                written_at = Instant::now();
                if peer.gateway.is_half_full() && has_stalled() {
                    links.fail(&Condition::Limit.error(format_args!("nothing was read for {STALL_TIMEOUT:?} while others wait for maxBufferedBytes")));
                    links.handle_events();
                    return Vec::new();
                }
            }
            () = sleep_until(due.unwrap_or(last_activity)), if due.is_some() => {}
            _ = rechecks.tick(), if !is_closing => links.recheck(),
            _ = heartbeats.tick() => {
                if !is_read_paused && last_activity.elapsed() > idle_timeout {
                    links.fail(&Condition::Limit.error(format_args!("silent for {idle_timeout:?} (amqpIdleTimeoutMillis)")));
                } else if heartbeat.is_some() {
                    links.endpoint.output.extend(frame::HEARTBEAT);
                }
            }
            () = &mut close_requested, if !is_closing => is_closing = true,
        }
        if is_read_paused {
            last_activity = Instant::now();
        }
    }
}

fn take_frames(links: &mut Links, peer: &Peer, input: &mut BytesMut) -> Result<(), Error> {
    let (partial, unwritten) = (links.endpoint.partial_bytes(), links.endpoint.output.len());
    while !links.endpoint.is_closed()
        && links.has_capacity()
        && let Some(frame) = frame::decode(input)?
    {
        let size = frame.size;
        links.endpoint.on_frame(&frame)?;
        links.handle_events();
        links.on_frame_handled();
        input.advance(size);
    }
    // A peer needs no permission to leave a frame incomplete, or responses unread.
    let is_accumulating = (input.len() > READ_SIZE && links.has_capacity())
        || links.endpoint.output.len() > unwritten.max(READ_SIZE);
    let claimed = if links.upload.is_some() { peer.gateway.config.max_message_size } else { 0 };
    if links.endpoint.partial_bytes() > partial.max(claimed)
        || (is_accumulating && peer.bytes.is_share_exhausted())
    {
        peer.bytes.try_acquire(0)?;
    }
    Ok(())
}

/// Writes once and returns whether everything is written and flushed. Cancel safe.
async fn write_some(writer: &mut (impl AsyncWrite + Unpin), bytes: &mut Bytes) -> io::Result<bool> {
    if !bytes.is_empty() && writer.write_buf(bytes).await? == 0 {
        return Err(io::ErrorKind::WriteZero.into());
    }
    if bytes.is_empty() {
        *bytes = Bytes::new();
        writer.flush().await?;
    }
    Ok(bytes.is_empty())
}
