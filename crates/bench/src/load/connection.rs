//! One connection of the load generator. Keeps its window full, batches reads and writes, and times each request.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use protocol::frame::{self, CommandHead, Decoded, FrameView};
use protocol::signature::{self, Credentials};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::pace::Schedule;
use super::{Outcome, Phase, Shape, Stream, Target, Workload, Writes};

const READ_SIZE: usize = 256 * 1024;

/// The run fails if the server does not respond for this long.
const SILENCE_LIMIT: Duration = Duration::from_secs(30);

/// A slot in the window of in-flight requests. A request's opaque id encodes its slot, which is freed when the response
/// arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call(usize);

impl Call {
    /// Makes every opaque id ten digits long, so that a JSON header can be patched in place.
    const BASE: i32 = 1_000_000_000;

    /// Returns the slot with the given index.
    pub fn at(place: usize) -> Self {
        Self(place)
    }

    /// Returns its opaque id.
    pub fn opaque(self) -> i32 {
        Self::BASE + self.0 as i32
    }

    /// Returns its index in the window.
    pub fn place(self) -> usize {
        self.0
    }

    fn of(opaque: i32, window: usize) -> Option<Self> {
        let place = usize::try_from(opaque.checked_sub(Self::BASE)?).ok()?;
        (place < window).then_some(Self(place))
    }
}

/// An open connection with its workload and statistics.
pub struct Connection<W> {
    stream: Stream,
    user: Option<Credentials>,
    workload: W,
    writes: Writes,
    schedule: Schedule,
    free: Vec<Call>,
    sent_at: Vec<Option<Instant>>,
    /// Number of window slots that the workload still uses.
    places: usize,
    left: u64,
    outcome: Outcome,
}

impl<W: Workload> Connection<W> {
    /// Connects to `target`. The connection stops after `limit` requests.
    pub fn open(target: &Target, shape: Shape, limit: u64, workload: W) -> Result<Self> {
        Ok(Self {
            stream: target.connect(SILENCE_LIMIT)?,
            user: target.user.clone(),
            workload,
            writes: shape.writes,
            schedule: Schedule::new(shape.pace, Instant::now()),
            free: (0..shape.window).rev().map(Call).collect(),
            sent_at: vec![None; shape.window],
            places: shape.window,
            left: limit,
            outcome: Outcome::empty(),
        })
    }

    /// Sends requests until the phase ends or the limit is reached, then waits for the outstanding responses.
    pub(super) fn run(mut self, phase: &Phase) -> Result<Outcome> {
        let mut out = Vec::with_capacity(READ_SIZE);
        let mut input = vec![0; READ_SIZE];
        let mut filled = 0;
        loop {
            if phase.is_over() {
                self.left = 0;
            }
            self.send_what_may_go(&mut out)?;
            if self.places == 0 || (self.left == 0 && self.free.len() == self.places) {
                return Ok(self.outcome);
            }
            if self.is_next_due_before_an_answer()? {
                continue;
            }
            if filled == input.len() {
                input.resize(input.len() * 2, 0);
            }
            let read = self.stream.read(&mut input[filled..]).context("read answers")?;
            if read == 0 {
                bail!("the server closed the connection");
            }
            filled += read;
            let used = self.take_answers(&input[..filled], phase.is_measured())?;
            input.copy_within(used..filled, 0);
            filled -= used;
        }
    }

    fn send_what_may_go(&mut self, out: &mut Vec<u8>) -> Result<()> {
        let mut now = Instant::now();
        while self.left > 0
            && let Some(call) = self.free.last().copied()
            && let Some(due) = self.schedule.take(now)
        {
            self.free.pop();
            self.left -= 1;
            let start = out.len();
            self.workload.request(call, out);
            if let Some(user) = &self.user {
                sign(&out.split_off(start), user, out)?;
            }
            self.sent_at[call.0] = Some(due);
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
    fn is_next_due_before_an_answer(&self) -> Result<bool> {
        let Some(due) = self.schedule.next_due().filter(|_| self.left > 0 && !self.free.is_empty()) else {
            return Ok(false);
        };
        let left = due.saturating_duration_since(Instant::now());
        let left = Timespec::try_from(left).context("wait until a request is due")?;
        let mut readable = [PollFd::new(&self.stream.tcp, PollFlags::IN)];
        Ok(!self.stream.has_input() && poll(&mut readable, Some(&left)).context("wait for answers")? == 0)
    }

    fn take_answers(&mut self, input: &[u8], measured: bool) -> Result<usize> {
        let now = Instant::now();
        let mut used = 0;
        loop {
            match frame::decode(&input[used..]) {
                Decoded::Frame(answer, length) => {
                    used += length;
                    self.take_answer(&answer, now, measured)?;
                }
                Decoded::NeedMore(_) => return Ok(used),
                Decoded::Malformed(error) => return Err(anyhow!("malformed answer: {error}")),
            }
        }
    }

    fn take_answer(&mut self, answer: &FrameView<'_>, now: Instant, measured: bool) -> Result<()> {
        let opaque = answer.header.opaque;
        let call = Call::of(opaque, self.sent_at.len());
        let Some((call, sent_at)) = call.and_then(|call| Some((call, self.sent_at[call.0].take()?))) else {
            bail!("an answer to a request that was not made, opaque {opaque}");
        };
        match self.workload.answer(call, answer) {
            Ok(messages) if measured => {
                self.outcome.messages += messages;
                self.outcome.latency.saturating_record((now - sent_at).as_nanos() as u64);
            }
            Ok(_) => {}
            Err(refusal) => {
                self.outcome.errors += 1;
                self.outcome.first_error.get_or_insert(refusal);
            }
        }
        if self.workload.is_done(call) {
            self.places -= 1;
        } else {
            self.free.push(call);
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
    fn an_opaque_id_names_its_place_and_others_are_refused() {
        assert_eq!(Call::of(Call(3).opaque(), 4), Some(Call(3)));
        assert_eq!(Call::of(Call(4).opaque(), 4), None);
        for foreign in [0, -1, i32::MIN, i32::MAX] {
            assert_eq!(Call::of(foreign, 4), None);
        }
    }
}
