//! Runs connections that become ready together one after another, on one worker.
//!
//! Tokio wakes a sleeping worker as soon as two tasks are ready, and that worker wakes a third. Each wake-up costs more
//! than a small request. So the tasks that one thread wakes form a chain: Tokio schedules only the first, and each task
//! schedules the next when its poll ends. This changes when a task runs, but never whether it runs.
//!
//! The other workers take over when a chain is full, has waited too long, or is ended with [`release`].

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::coop;
use tokio::time::Instant;

/// Maximum number of tasks that wait for one task.
const MAX_WAITING: usize = 7;
/// If a task has waited this long at the end of a poll, its whole chain is scheduled.
const MAX_WAIT: Duration = Duration::from_micros(500);
/// The budget that Tokio gives a poll.
const COOP_BUDGET: usize = 128;

/// Lets the future of a task take part in chains. It must block only through [`blocking`].
pub fn chained<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let has_other_workers = Handle::current().metrics().num_workers() > 1;
    let member = has_other_workers.then(Member::new);

    let mut future = Box::pin(future);
    poll_fn(move |cx| match &member {
        Some(member) => member.poll(cx.waker(), |cx| future.as_mut().poll(cx)),
        None => future.as_mut().poll(cx),
    })
}

/// Schedules the tasks that wait for the calling task, and lets no others wait for its current poll. Call it before
/// work that takes longer than waking a thread.
pub fn release() {
    if THREAD.with_borrow(|thread| matches!(thread, Thread::Polling(_))) {
        drop(THREAD.replace(Thread::Released));
    }
}

/// Runs blocking work without stalling the other tasks of the worker or of the chain.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    release();
    tokio::task::block_in_place(work)
}

thread_local! {
    static THREAD: RefCell<Thread> = const { RefCell::new(Thread::Outside(None)) };
}

/// Determines what a task that this thread wakes waits for.
enum Thread {
    /// The thread polls no chained task. It remembers the last one that it has scheduled.
    Outside(Option<Arc<Task>>),
    Polling(Chain),
    Released,
}

impl Thread {
    /// Adds a task to a chain. Returns false if it must be scheduled instead.
    fn defer(&mut self, task: &Arc<Task>) -> bool {
        match self {
            Thread::Outside(Some(first)) if first.add_waiter(task) => true,
            Thread::Outside(first) => {
                *first = Some(task.clone());
                false
            }
            Thread::Polling(chain) => chain.push(task),
            Thread::Released => false,
        }
    }
}

/// Woken tasks, with the time of their wake-up. Dropping it schedules them all, so a panic or a cancellation loses none.
#[derive(Default)]
struct Chain(VecDeque<(Arc<Task>, Instant)>);

impl Chain {
    fn push(&mut self, task: &Arc<Task>) -> bool {
        let has_room = self.0.len() < MAX_WAITING;
        if has_room {
            self.0.push_back((task.clone(), Instant::now()));
        }
        has_room
    }

    /// Schedules the first task. The others wait for it, unless the chain is late.
    fn advance(mut self) {
        let Some((next, woken_at)) = self.0.pop_front() else { return };
        if woken_at.elapsed() >= MAX_WAIT {
            return next.schedule(Chain::default());
        }

        spend_budget();
        next.schedule(self);
    }
}

impl Drop for Chain {
    fn drop(&mut self) {
        while let Some((task, _)) = self.0.pop_front() {
            task.schedule(Chain::default());
        }
    }
}

/// Makes Tokio append the next task to this worker's queue. With budget left, Tokio would run it ahead of that queue,
/// and wake another worker for the fourth such task.
fn spend_budget() {
    let mut cx = Context::from_waker(Waker::noop());
    for _ in (0..COOP_BUDGET).take_while(|_| coop::has_budget_remaining()) {
        if let Poll::Ready(unit) = coop::poll_proceed(&mut cx) {
            unit.made_progress();
        }
    }
}

/// The target of a chained future's waker.
struct Task(Mutex<State>);

struct State {
    phase: Phase,
    /// Tokio's waker.
    waker: Waker,
    /// Empty unless the phase is `Scheduled`.
    waiters: Chain,
}

#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Idle,
    /// The task is in a chain, and Tokio does not know yet that it is ready.
    Waiting,
    Scheduled,
    Running,
    Ended,
}

impl Task {
    /// Lets another task wait for this one, but not for a poll that has begun on another thread and may be long.
    fn add_waiter(&self, waiter: &Arc<Task>) -> bool {
        let mut state = self.0.lock();
        state.phase == Phase::Scheduled && state.waiters.push(waiter)
    }

    fn schedule(&self, waiters: Chain) {
        let mut state = self.0.lock();
        if state.phase != Phase::Waiting {
            // Since its wake-up, the task has ended or was scheduled for another reason.
            drop(state);
            return drop(waiters);
        }

        state.phase = Phase::Scheduled;
        state.waiters = waiters;
        let waker = state.waker.clone();
        drop(state);
        waker.wake();
    }

    /// Sets the phase and Tokio's waker, and returns the tasks that have waited for this one.
    fn enter(&self, phase: Phase, waker: &Waker) -> Chain {
        let mut state = self.0.lock();
        state.phase = phase;
        state.waker.clone_from(waker);
        std::mem::take(&mut state.waiters)
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        let mut state = self.0.lock();
        match state.phase {
            Phase::Idle => state.phase = Phase::Waiting,
            Phase::Running => return state.waker.wake_by_ref(),
            Phase::Waiting | Phase::Scheduled | Phase::Ended => return,
        }
        drop(state);

        // The variable is gone while its thread exits.
        let is_deferred = THREAD.try_with(|thread| thread.borrow_mut().defer(&self)).unwrap_or(false);
        if !is_deferred {
            self.schedule(Chain::default());
        }
    }
}

/// The future's own handle of its [`Task`].
struct Member {
    task: Arc<Task>,
    waker: Waker,
}

impl Member {
    fn new() -> Member {
        let state = State { phase: Phase::Idle, waker: Waker::noop().clone(), waiters: Chain::default() };
        let task = Arc::new(Task(Mutex::new(state)));
        Member { waker: task.clone().into(), task }
    }

    fn poll<T>(&self, waker: &Waker, poll: impl FnOnce(&mut Context<'_>) -> T) -> T {
        let waiters = self.task.enter(Phase::Running, waker);
        drop(THREAD.replace(Thread::Polling(waiters)));

        let _guard = PollGuard(&self.task);
        poll(&mut Context::from_waker(&self.waker))
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        drop(self.task.enter(Phase::Ended, Waker::noop()));
    }
}

/// Ends a poll, even one that panics.
struct PollGuard<'a>(&'a Task);

impl Drop for PollGuard<'_> {
    fn drop(&mut self) {
        self.0.0.lock().phase = Phase::Idle;
        if let Thread::Polling(chain) = THREAD.replace(Thread::Outside(None)) {
            chain.advance();
        }
    }
}

#[cfg(test)]
mod tests;
