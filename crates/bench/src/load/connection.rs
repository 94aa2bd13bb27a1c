//! One connection of the load generator. Keeps its window full, batches reads and writes, and times each request.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use protocol::frame::{self, CommandHead, Decoded, Decoder, FrameView};
use protocol::signature::{self, Credentials};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::pace::Schedule;
use super::{LoadProfile, LoadResult, Phase, Stream, Target, Workload, Writes};

const READ_SIZE: usize = 256 * 1024;

/// The run fails if the server does not respond for this long.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A slot in the window of in-flight requests. A request's opaque id encodes its slot, which is freed when the response
/// arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot(usize);

impl Slot {
    /// Makes every opaque id ten digits long, so that a JSON header can be patched in place.
    const BASE: i32 = 1_000_000_000;

    /// Returns the slot with the given index.
    pub fn at(index: usize) -> Self {
        Self(index)
    }

    /// Returns its opaque id.
    pub fn opaque(self) -> i32 {
        Self::BASE + self.0 as i32
    }

    /// Returns its index in the window.
    pub fn index(self) -> usize {
        self.0
    }

    fn of(opaque: i32, window: usize) -> Option<Self> {
        let index = usize::try_from(opaque.checked_sub(Self::BASE)?).ok()?;
        (index < window).then_some(Self(index))
    }
}

/// An open connection with its workload and statistics.
pub struct Connection<W> {
    stream: Stream,
    user: Option<Credentials>,
    workload: W,
    writes: Writes,
    schedule: Schedule,
    free: Vec<Slot>,
    sent_at: Vec<Option<Instant>>,
    /// Number of window slots that the workload still uses.
    active_slots: usize,
    left: u64,
    outcome: LoadResult,
}

impl<W: Workload> Connection<W> {
    /// Connects to `target`. The connection stops after `limit` requests.
    pub fn open(target: &Target, profile: LoadProfile, limit: u64, workload: W) -> Result<Self> {
        Ok(Self {
            stream: target.connect(RESPONSE_TIMEOUT)?,
            user: target.user.clone(),
            workload,
            writes: profile.writes,
            schedule: Schedule::new(profile.pace, Instant::now()),
            free: (0..profile.window).rev().map(Slot).collect(),
            sent_at: vec![None; profile.window],
            active_slots: profile.window,
            left: limit,
            outcome: LoadResult::empty(),
        })
    }

    /// Sends requests until the phase ends or the limit is reached, then waits for the outstanding responses.
    pub(super) fn run(mut self, phase: &Phase) -> Result<LoadResult> {
        let mut out = Vec::with_capacity(READ_SIZE);
        let mut input = vec![0; READ_SIZE];
        let mut filled = 0;
        let mut decoder = Decoder::default();
        loop {
            if phase.is_over() {
                self.left = 0;
            }
            self.send_due_requests(&mut out)?;
            if self.active_slots == 0 || (self.left == 0 && self.free.len() == self.active_slots) {
                return Ok(self.outcome);
            }
            if self.is_next_due_before_response()? {
                continue;
            }
            if filled == input.len() {
                input.resize(input.len() * 2, 0);
            }
            let read = self.stream.read(&mut input[filled..]).context("read responses")?;
            if read == 0 {
                bail!("the server closed the connection");
            }
            filled += read;
            let used = self.handle_responses(&mut decoder, &input[..filled], phase.is_measured())?;
            input.copy_within(used..filled, 0);
            filled -= used;
        }
    }

    fn send_due_requests(&mut self, out: &mut Vec<u8>) -> Result<()> {
        let mut now = Instant::now();
        while self.left > 0
            && let Some(slot) = self.free.last().copied()
            && let Some(due) = self.schedule.take(now)
        {
            self.free.pop();
            self.left -= 1;
            let start = out.len();
            self.workload.request(slot, out);
            if let Some(user) = &self.user {
                sign(&out.split_off(start), user, out)?;
            }
            self.sent_at[slot.0] = Some(due);
            if self.writes == Writes::PerFrame {
                self.stream.write_all(out).context("write a request")?;
                out.clear();
                now = Instant::now();
            }
        }
        self.stream.write_all(out).context("write requests")?;
        out.clear();
        Ok(())
    }

    // Waits until the next request is due or a response arrives. Returns `false` immediately in a closed loop or when
    // the window is full.
    fn is_next_due_before_response(&self) -> Result<bool> {
        let Some(due) = self.schedule.next_due().filter(|_| self.left > 0 && !self.free.is_empty()) else {
            return Ok(false);
        };
        let left = due.saturating_duration_since(Instant::now());
        let left = Timespec::try_from(left).context("wait until a request is due")?;
        let mut readable = [PollFd::new(&self.stream.tcp, PollFlags::IN)];
        Ok(!self.stream.has_input() && poll(&mut readable, Some(&left)).context("wait for responses")? == 0)
    }

    fn handle_responses(&mut self, decoder: &mut Decoder, input: &[u8], measured: bool) -> Result<usize> {
        let now = Instant::now();
        let mut used = 0;
        loop {
            match decoder.decode(&input[used..]) {
                Decoded::Frame(response, length) => {
                    used += length;
                    self.handle_response(&response, now, measured)?;
                }
                Decoded::NeedMore(_) => return Ok(used),
                Decoded::Malformed(error) => return Err(anyhow!("malformed response: {error}")),
            }
        }
    }

    fn handle_response(&mut self, response: &FrameView<'_>, now: Instant, measured: bool) -> Result<()> {
        let opaque = response.header.opaque;
        let slot = Slot::of(opaque, self.sent_at.len());
        let Some((slot, sent_at)) = slot.and_then(|slot| Some((slot, self.sent_at[slot.0].take()?))) else {
            bail!("response to an unknown request, opaque {opaque}");
        };
        match self.workload.on_response(slot, response) {
            Ok(messages) if measured => {
                self.outcome.messages += messages;
                self.outcome.latency.saturating_record((now - sent_at).as_nanos() as u64);
            }
            Ok(_) => {}
            Err(error) => {
                self.outcome.errors += 1;
                self.outcome.first_error.get_or_insert(error);
            }
        }
        if self.workload.is_done(slot) {
            self.active_slots -= 1;
        } else {
            self.free.push(slot);
        }
        Ok(())
    }
}

fn sign(request: &[u8], user: &Credentials, out: &mut Vec<u8>) -> Result<()> {
    let Decoded::Frame(FrameView { header, body, .. }, _) = frame::decode(request) else {
        bail!("the load made a malformed request")
    };
    let head = CommandHead::request(header.serialization, header.code, header.opaque);
    signature::encode(out, &head, &header.ext, body, user);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opaque_id_maps_to_slot_and_unknown_ids_are_rejected() {
        assert_eq!(Slot::of(Slot(3).opaque(), 4), Some(Slot(3)));
        assert_eq!(Slot::of(Slot(4).opaque(), 4), None);
        for unknown in [0, -1, i32::MIN, i32::MAX] {
            assert_eq!(Slot::of(unknown, 4), None);
        }
    }
}
