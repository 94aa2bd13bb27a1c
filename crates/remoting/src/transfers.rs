//! Memory for large messages in transit. It is claimed before a response is built or a frame is read, and a claim that
//! does not fit waits. So a burst delays clients instead of disconnecting them. Does no I/O.
//!
//! - Callers take turns, and each leaves room for the others; see [`crate::shares`].
//! - While any claim waits, a connection gets one claim at a time, so that a slow one cannot collect them.
//! - A claim of any size is granted if no other is held.
//!
//! Nothing here takes memory back. A connection must close itself if its peer has made no progress for
//! [`STALL_TIMEOUT`] and it [blocks others](Claimant::blocks_others).

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::{Poll, Waker};

use parking_lot::Mutex;
pub use tls::buffers::STALL_TIMEOUT;

use crate::holders::Caller;
use crate::shares::{self, Shares};

/// A frame or a response of up to this size needs no claim, and never waits.
pub const MAX_SMALL_BYTES: usize = 64 << 10;
/// How much of a large frame must have arrived before it gets a claim, and how much a peer must send within
/// [`STALL_TIMEOUT`] to keep that claim. Otherwise announcing a length would cost the peer nothing.
pub const MIN_PROGRESS_BYTES: usize = 16 << 10;
/// The least to claim for a response. It is the usual limit of a pull, whose response may grow while it waits.
pub const MIN_ALLOWANCE_BYTES: usize = 256 << 10;

/// The memory of one server or port.
pub struct Transfers {
    limit: usize,
    /// Also counts the granted bytes, among whatever else its owner counts there.
    gauge: Arc<AtomicUsize>,
    is_contended: AtomicBool,
    state: Mutex<State>,
}

/// One connection's access to the memory.
pub struct Claimant {
    transfers: Arc<Transfers>,
    caller: Mutex<Caller>,
    /// Changes only under the lock of the state.
    held: AtomicUsize,
}

/// Memory, or a place in the line for it. Dropping it releases either.
pub struct Claim {
    claimant: Arc<Claimant>,
    caller: Caller,
    bytes: usize,
    /// The key in the caller's line, until the claim is known to be granted.
    place: Option<u64>,
    /// Whether it counts as held by its connection.
    is_attached: bool,
    /// Whether a check has found it waiting.
    has_waited: bool,
}

/// The claim of one response, which may take several attempts. The default has no limit.
#[derive(Default)]
pub struct Allowance {
    claimant: Option<Arc<Claimant>>,
    claim: Mutex<Option<Claim>>,
}

#[derive(Default)]
struct State {
    granted: Shares<Caller>,
    /// The waiting claims of each caller, the oldest first. No line is empty.
    lines: HashMap<Caller, BTreeMap<u64, Waiting>>,
    /// The callers that have a line, in the order in which they are served.
    turns: VecDeque<Caller>,
    last_place: u64,
}

struct Waiting {
    claimant: Arc<Claimant>,
    bytes: usize,
    waker: Option<Waker>,
}

/// What happens to the claim whose turn it is.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    Grant,
    /// Its caller already has memory, so the next caller may try.
    Pass,
    /// All others wait behind it. Otherwise small claims could starve a large one.
    Block,
}

fn decide_turn(limit: usize, granted: &Shares<Caller>, caller: &Caller, bytes: usize) -> Turn {
    let held = granted.held(caller);
    let share = || (held > 0).then_some(held);

    if granted.used() == 0 || shares::decide(limit, granted.used(), share, bytes).is_ok() {
        Turn::Grant
    } else if held > 0 {
        Turn::Pass
    } else {
        Turn::Block
    }
}

impl Transfers {
    /// Creates memory of `limit` bytes. What is granted is also added to `gauge`.
    pub fn new(limit: usize, gauge: Arc<AtomicUsize>) -> Arc<Transfers> {
        Arc::new(Transfers { limit, gauge, is_contended: AtomicBool::new(false), state: Mutex::default() })
    }

    /// Returns the access of a new connection.
    pub fn claimant(self: &Arc<Self>, caller: Caller) -> Arc<Claimant> {
        Arc::new(Claimant { transfers: self.clone(), caller: Mutex::new(caller), held: AtomicUsize::new(0) })
    }

    fn grant(&self, state: &mut State, caller: Caller, claimant: &Claimant, bytes: usize) {
        state.granted.add(caller, bytes);
        claimant.held.fetch_add(bytes, Relaxed);
        self.gauge.fetch_add(bytes, Relaxed);
    }

    /// Applies a change, and then grants the waiting claims that it has made room for.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);

        let mut wakers = Vec::new();
        let mut passed = 0;
        while let Some(caller) = state.turns.get(passed).cloned() {
            let next = state.lines[&caller].iter().find(|(_, next)| next.claimant.held.load(Relaxed) == 0);
            match next
                .map(|(place, next)| (*place, decide_turn(self.limit, &state.granted, &caller, next.bytes)))
            {
                None | Some((_, Turn::Pass)) => passed += 1,
                Some((_, Turn::Block)) => break,
                Some((place, Turn::Grant)) => {
                    state.turns.remove(passed);
                    state.turns.push_back(caller.clone());
                    let next = state.leave(&caller, place).expect("it was just found");
                    self.grant(&mut state, caller, &next.claimant, next.bytes);
                    wakers.extend(next.waker);
                }
            }
        }
        self.is_contended.store(!state.turns.is_empty(), Relaxed);

        // A waker may take the lock of a mailbox, under which claims are dropped.
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        result
    }
}

impl State {
    fn join(&mut self, caller: &Caller, waiting: Waiting) -> u64 {
        if !self.lines.contains_key(caller) {
            self.turns.push_back(caller.clone());
        }
        self.last_place += 1;
        self.lines.entry(caller.clone()).or_default().insert(self.last_place, waiting);
        self.last_place
    }

    fn leave(&mut self, caller: &Caller, place: u64) -> Option<Waiting> {
        let line = self.lines.get_mut(caller)?;
        let waiting = line.remove(&place)?;

        if line.is_empty() {
            self.lines.remove(caller);
            let turn = self.turns.iter().rposition(|other| other == caller);
            self.turns.remove(turn.expect("every line has a turn"));
        }
        Some(waiting)
    }
}

impl Claimant {
    /// Claims memory. The claim may have to wait; see [`Claim::is_granted`].
    pub fn claim(self: &Arc<Self>, bytes: usize) -> Claim {
        let transfers = &*self.transfers;
        let caller = self.caller.lock().clone();

        let place = transfers.update(|state| {
            if state.turns.is_empty()
                && decide_turn(transfers.limit, &state.granted, &caller, bytes) == Turn::Grant
            {
                transfers.grant(state, caller.clone(), self, bytes);
                return None;
            }
            Some(state.join(&caller, Waiting { claimant: self.clone(), bytes, waker: None }))
        });
        Claim { claimant: self.clone(), caller, bytes, place, is_attached: true, has_waited: false }
    }

    /// Returns an allowance that has claimed nothing yet.
    #[inline]
    pub fn allowance(self: &Arc<Self>) -> Allowance {
        Allowance { claimant: Some(self.clone()), claim: Mutex::default() }
    }

    /// Returns whether a claim of any connection waits.
    #[inline]
    pub fn is_contended(&self) -> bool {
        self.transfers.is_contended.load(Relaxed)
    }

    /// Returns whether this connection holds memory while claims wait.
    pub fn blocks_others(&self) -> bool {
        self.is_contended() && self.held.load(Relaxed) > 0
    }

    /// Sets the caller that further claims belong to.
    pub fn set_caller(&self, caller: &Caller) {
        self.caller.lock().clone_from(caller);
    }
}

impl Claim {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether the memory may be used.
    pub fn is_granted(&mut self) -> bool {
        self.check(None)
    }

    /// Like [`Claim::is_granted`]. If it is not, the grant wakes `waker`.
    pub fn poll(&mut self, waker: &Waker) -> Poll<()> {
        if self.check(Some(waker)) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Resolves when the claim is granted. Cancel safe.
    pub async fn granted(&mut self) {
        poll_fn(|cx| self.poll(cx.waker())).await;
    }

    /// Keeps a granted claim, but no longer counts it as held by its connection. It is for a message that now waits for
    /// another server, which is not the fault of the connection's peer.
    pub fn detach(mut self) -> Claim {
        assert!(self.place.is_none(), "only a granted claim is detached");
        if std::mem::take(&mut self.is_attached) {
            self.claimant.transfers.update(|_| self.claimant.held.fetch_sub(self.bytes, Relaxed));
        }
        self
    }

    /// Releases what a granted claim has above `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes && self.is_granted() {
            self.claimant.transfers.update(|state| self.release(state, self.bytes - bytes));
            self.bytes = bytes;
        }
    }

    fn release(&self, state: &mut State, bytes: usize) {
        state.granted.remove(&self.caller, bytes);
        self.claimant.held.fetch_sub(if self.is_attached { bytes } else { 0 }, Relaxed);
        self.claimant.transfers.gauge.fetch_sub(bytes, Relaxed);
    }

    fn check(&mut self, waker: Option<&Waker>) -> bool {
        let Some(place) = self.place else { return true };
        let mut state = self.claimant.transfers.state.lock();

        let Some(waiting) = state.lines.get_mut(&self.caller).and_then(|line| line.get_mut(&place)) else {
            self.place = None;
            return true;
        };
        // Dropping a waker can drop a mailbox with its claims, so that happens after the lock is released.
        let _replaced = waker.map(|waker| waiting.waker.replace(waker.clone()));
        drop(state);
        self.has_waited = true;
        false
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.claimant.transfers.update(|state| {
            let waiting = self.place.and_then(|place| state.leave(&self.caller, place));
            if waiting.is_none() {
                self.release(state, self.bytes);
            }
            waiting
        });
    }
}

impl Allowance {
    /// Returns whether the response may have `bytes` in all. If not, a claim waits for them.
    #[inline]
    pub fn reserve(&self, bytes: usize) -> bool {
        bytes <= MAX_SMALL_BYTES || self.reserve_large(bytes)
    }

    #[cold]
    fn reserve_large(&self, bytes: usize) -> bool {
        let Some(claimant) = &self.claimant else { return true };
        let mut claim = self.claim.lock();

        claim.take_if(|claim| claim.bytes < bytes && claim.is_granted());
        claim.get_or_insert_with(|| claimant.claim(bytes.max(MIN_ALLOWANCE_BYTES))).is_granted()
    }

    /// Returns the claim, if it was still waiting when it was last checked.
    #[inline]
    pub fn waiting(&mut self) -> Option<&mut Claim> {
        self.claim.get_mut().as_mut().filter(|claim| claim.place.is_some())
    }

    /// Removes the claim if it is known to be granted. A waiting one keeps its place.
    #[inline]
    pub fn take_granted(&mut self) -> Option<Claim> {
        self.claim.get_mut().take_if(|claim| claim.place.is_none())
    }

    /// Releases a claim that was granted at once. One that had to wait stays, or its request might never finish.
    pub fn release_unless_awaited(&mut self) {
        self.claim.get_mut().take_if(|claim| !claim.has_waited);
    }

    /// Releases the memory, or the place in the line.
    pub fn clear(&mut self) {
        *self.claim.get_mut() = None;
    }
}

impl fmt::Debug for Transfers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transfers").field("limit", &self.limit).finish_non_exhaustive()
    }
}

impl fmt::Debug for Claimant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Claimant").field("held", &self.held).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn memory(limit: usize) -> Arc<Transfers> {
        Transfers::new(limit, Arc::default())
    }

    /// Claims on a new connection of a user.
    fn claim(memory: &Arc<Transfers>, user: &str, bytes: usize) -> Claim {
        memory.claimant(Caller::User(user.into())).claim(bytes)
    }

    fn granted<const N: usize>(claims: [&mut Claim; N]) -> [bool; N] {
        claims.map(Claim::is_granted)
    }

    #[test]
    fn a_caller_leaves_room_for_another() {
        let memory = memory(100);
        let mut own = [(); 5].map(|()| claim(&memory, "a", 20));

        assert_eq!(granted(own.each_mut()), [true, true, true, true, false]);
        assert!(claim(&memory, "b", 20).is_granted());
    }

    #[test]
    fn the_servers_of_the_cluster_leave_room_too() {
        let memory = memory(100);
        let mut own = [(); 5].map(|()| memory.claimant(Caller::Member).claim(20));

        assert_eq!(granted(own.each_mut()), [true, true, true, true, false]);
        assert!(claim(&memory, "a", 20).is_granted());
    }

    #[test]
    fn a_claim_that_shrinks_makes_room() {
        let memory = memory(100);
        let mut first = claim(&memory, "a", 100);
        let mut second = claim(&memory, "b", 90);
        assert!(!second.is_granted());

        first.shrink_to(10);
        assert!(second.is_granted());
        drop(first);
        assert_eq!(memory.gauge.load(Relaxed), 90);
    }

    #[test]
    fn callers_take_turns() {
        let memory = memory(10);
        let first = claim(&memory, "a", 10);
        let [mut second, mut third, mut other] = ["a", "a", "b"].map(|user| claim(&memory, user, 10));

        drop(first);
        assert_eq!(granted([&mut second, &mut third, &mut other]), [true, false, false]);
        drop(second);
        assert_eq!(granted([&mut third, &mut other]), [false, true]);
    }

    #[test]
    fn a_claim_above_the_limit_is_not_starved_and_is_granted_alone() {
        let memory = memory(100);
        let first = claim(&memory, "a", 10);
        let mut large = claim(&memory, "b", 500);
        let mut small = claim(&memory, "c", 10);
        assert_eq!(granted([&mut large, &mut small]), [false, false]);

        drop(first);
        assert_eq!(granted([&mut large, &mut small]), [true, false]);
    }

    #[test]
    fn under_contention_a_connection_gets_one_claim_at_a_time() {
        let memory = memory(100);
        let all = claim(&memory, "a", 100);
        let connection = memory.claimant(Caller::Member);
        let [mut first, mut second] = [(); 2].map(|()| connection.claim(10));
        assert!(all.claimant.blocks_others() && !connection.blocks_others());

        drop(all);
        assert_eq!(granted([&mut first, &mut second]), [true, false]);
        let _passed_on = first.detach();
        assert!(second.is_granted());
    }

    #[test]
    fn dropped_claims_leave_nothing_behind() {
        let memory = memory(10);
        let [first, unnoticed, cancelled] = ["a", "b", "c"].map(|user| claim(&memory, user, 10));
        drop(cancelled);
        drop(first);
        drop(unnoticed);

        let state = memory.state.lock();
        assert_eq!(
            [state.granted.used(), state.lines.len(), state.turns.len(), memory.gauge.load(Relaxed)],
            [0; 4]
        );
        assert!(!memory.is_contended.load(Relaxed));
    }

    #[test]
    fn a_small_response_never_waits_and_a_large_one_keeps_its_place() {
        let memory = memory(1 << 20);
        let all = claim(&memory, "a", 1 << 20);
        let mut allowance = memory.claimant(Caller::Member).allowance();

        assert!(allowance.reserve(MAX_SMALL_BYTES) && !allowance.reserve(1 << 20));
        assert!(allowance.take_granted().is_none());
        let mut later = claim(&memory, "b", 1 << 20);
        drop(all);
        assert!(allowance.reserve(1 << 20) && !later.is_granted());
    }
}
