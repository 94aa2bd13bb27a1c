//! Simulated slave: promises the master's epoch, truncates its log as the production code decides, replicates and
//! reports its offset.

use broker::cluster::role::controller_mode::history;
use broker::log::role::RoleGrant;
use protocol::bodies::failover::MemberId;
use replication::epochs::{History, Rejoin, decide_rejoin};
use replication::wire::Hello;

use crate::faults::Fault;
use crate::ledger::{Checked, Failure};
use crate::log::Log;
use crate::mutants::Mutant;
use crate::network::{Message, ToMaster, ToSlave};
use crate::world::Env;

/// Either side closes a stream that has been idle this long.
pub const IDLE_TIMEOUT_MS: u64 = 2_500;

pub struct Slave {
    id: MemberId,
    /// `None` for a mutant that does not wait for an assignment, and follows a random member.
    master: Option<MemberId>,
    grant: RoleGrant,
    stream: Option<Stream>,
    pub lost: bool,
}

struct Stream {
    connection: u64,
    to: MemberId,
    heard_at: u64,
    /// The master's epoch and history, once it has joined.
    joined: Option<(u64, History)>,
}

impl Slave {
    pub fn new(id: MemberId, master: Option<MemberId>, grant: RoleGrant) -> Slave {
        Slave { id, master, grant, stream: None, lost: false }
    }

    /// Returns the epoch of the master that it has joined.
    pub fn epoch(&self) -> Option<u64> {
        Some(self.stream.as_ref()?.joined.as_ref()?.0)
    }

    /// Returns whether a message is a frame of its current replication stream.
    pub fn is_data(&self, connection: u64, message: &ToSlave) -> bool {
        let is_current = self.stream.as_ref().is_some_and(|stream| stream.connection == connection);
        is_current && matches!(message, ToSlave::Frame { .. })
    }

    pub fn on_tick(&mut self, log: &Log, env: &mut Env) {
        match &self.stream {
            Some(stream) if env.now > stream.heard_at + IDLE_TIMEOUT_MS => self.close(env),
            Some(_) => {}
            None => {
                let to = self.master.unwrap_or_else(|| env.random_member());
                self.stream = Some(Stream { connection: env.unique(), to, heard_at: env.now, joined: None });
                self.send(ToMaster::Join { end: log.end() }, env);
            }
        }
    }

    pub fn on_message(
        &mut self,
        connection: u64,
        message: ToSlave,
        log: &mut Log,
        caught_up: &mut bool,
        env: &mut Env,
    ) -> Checked {
        let Some(stream) = self.stream.as_mut().filter(|stream| stream.connection == connection) else {
            return Ok(());
        };
        stream.heard_at = env.now;
        match (message, &stream.joined) {
            (ToSlave::Joined { epoch, history }, None)
                if epoch >= self.grant.epoch && log.store.promise_epoch(epoch).is_ok()
                    || env.breaks(Mutant::FollowsAnOlderEpoch) =>
            {
                if rejoin(self.id, &history, log, env)? {
                    *caught_up = false;
                    // A former master may have kept a hole long after its blocks were repaired.
                    env.faulty_disk.get_or_insert((self.id, Fault::FlippedBit));
                }
                (stream.joined, self.lost) = (Some((epoch, history)), false);
                self.send(
                    ToMaster::Hello(
                        Hello { member: self.id, incarnation: self.grant.incarnation, epoch },
                        log.end(),
                    ),
                    env,
                );
            }
            // A frame at another offset means that one was lost, so the connection is closed.
            (ToSlave::Frame { at, bytes, confirmed }, Some((_, history))) if at == log.end() => {
                copy(history, &bytes, log)?;
                log.confirm(confirmed);
                self.report(log, env);
            }
            _ => self.close(env),
        }
        if let Some((_, history)) = self.stream.as_ref().and_then(|stream| stream.joined.as_ref()) {
            *caught_up |= self.grant.incarnation > 0
                && (log.stored(env) >= history.end || env.breaks(Mutant::CaughtUpWhenItJoins));
        }
        Ok(())
    }

    pub fn report(&self, log: &Log, env: &mut Env) {
        if self.epoch().is_some() {
            self.send(ToMaster::Report(log.stored(env)), env);
        }
    }

    pub fn close(&mut self, env: &mut Env) {
        self.send(ToMaster::Close, env);
        (self.stream, self.lost) = (None, true);
    }

    fn send(&self, message: ToMaster, env: &mut Env) {
        if let Some(stream) = &self.stream {
            env.send(self.id, stream.to, Message::ToMaster(stream.connection, message));
        }
    }
}

/// Truncates the log to its common prefix with the master. Returns whether damaged records that the master has were
/// discarded too.
fn rejoin(id: MemberId, master: &History, log: &mut Log, env: &mut Env) -> Result<bool, Failure> {
    let common = match decide_rejoin(&history(&log.store), master) {
        _ if env.breaks(Mutant::RejoinsByLength) => log.end().min(master.end),
        Rejoin::Truncate(to) => to,
        Rejoin::Reset => {
            return Err(Failure::Stuck(format!("member {id} resets its log, although no log was trimmed")));
        }
    };
    let hole = log.store.first_hole().filter(|_| !env.breaks(Mutant::KeepsItsHoles));
    let to = log.store.intact_end(hole.unwrap_or(common).min(common))?;
    env.trace(format_args!(
        "member {id} keeps {to} of {} bytes and joins {:?}",
        log.end(),
        master.epochs.last()
    ));
    log.truncate(to, env)?;
    // The first report determines where the stream starts, so it waits for the flush.
    if env.setup.sync_flush {
        log.store.flush_now();
    }
    Ok(to < common)
}

fn copy(history: &History, mut bytes: &[u8], log: &mut Log) -> Checked {
    while !bytes.is_empty() {
        let (epoch, next) = history.epoch_at(log.end());
        epoch.map(|epoch| log.store.record_epoch(epoch)).transpose()?;
        let (of_epoch, later) =
            bytes.split_at(next.map_or(bytes.len(), |next| bytes.len().min((next - log.end()) as usize)));
        log.append_copy(of_epoch)?;
        bytes = later;
    }
    Ok(())
}
