//! Tests which tasks a chain schedules, and that it loses no wake-up.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use testkit::wait::asynchronous::within;
use tokio::sync::Barrier;

use super::*;

/// Takes the place of Tokio's waker.
#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

/// Tasks that the test polls.
struct Tasks {
    members: Vec<Member>,
    flags: Vec<Arc<Flag>>,
}

impl Tasks {
    fn idle(count: usize) -> Tasks {
        let tasks = Tasks {
            members: (0..count).map(|_| Member::new()).collect(),
            flags: (0..count).map(|_| Arc::default()).collect(),
        };
        (0..count).for_each(|number| tasks.poll(number, || ()));
        tasks
    }

    /// Returns tasks that this thread has woken in order.
    fn woken(count: usize) -> Tasks {
        let tasks = Tasks::idle(count);
        (0..count).for_each(|number| tasks.wake(number));
        tasks
    }

    fn wake(&self, number: usize) {
        self.members[number].waker.wake_by_ref();
    }

    fn poll(&self, number: usize, work: impl FnOnce()) {
        self.flags[number].0.store(false, SeqCst);
        self.members[number].poll(&self.flags[number].clone().into(), |_| work());
    }

    fn scheduled(&self) -> Vec<usize> {
        (0..self.flags.len()).filter(|number| self.flags[*number].0.load(SeqCst)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn tasks_are_scheduled_one_at_a_time_in_the_order_of_their_wake_ups() {
    let tasks = Tasks::idle(5);
    [0, 3, 1, 3].into_iter().for_each(|number| tasks.wake(number));
    assert_eq!(tasks.scheduled(), [0]);

    tasks.poll(0, || [4, 2].into_iter().for_each(|number| tasks.wake(number)));
    assert!(!coop::has_budget_remaining());
    for number in [3, 1, 4, 2] {
        assert_eq!(tasks.scheduled(), [number]);
        tasks.poll(number, || ());
    }
    assert!(tasks.scheduled().is_empty());
}

#[tokio::test(start_paused = true)]
async fn many_tasks_form_several_chains() {
    assert_eq!(Tasks::woken(17).scheduled(), [0, 8, 16]);
}

#[tokio::test(start_paused = true)]
async fn late_chain_is_scheduled_at_once() {
    let tasks = Tasks::woken(4);
    tokio::time::advance(MAX_WAIT).await;
    tasks.poll(0, || ());
    assert_eq!(tasks.scheduled(), [1, 2, 3]);
}

#[test]
fn no_task_waits_for_blocking_work() {
    let tasks = Tasks::idle(5);
    (0..3).for_each(|number| tasks.wake(number));

    tasks.poll(0, || {
        blocking(|| {
            (3..5).for_each(|number| tasks.wake(number));
            assert_eq!(tasks.scheduled(), [1, 2, 3, 4]);
        })
    });
}

#[test]
fn no_task_waits_for_a_poll_that_has_begun_on_another_thread() {
    let tasks = Tasks::idle(2);
    let step = std::sync::Barrier::new(2);
    tasks.wake(0);

    let scheduled = std::thread::scope(|scope| {
        scope.spawn(|| tasks.poll(0, || _ = [step.wait(), step.wait()]));
        step.wait();
        tasks.wake(1);
        let scheduled = tasks.scheduled();
        step.wait();
        scheduled
    });
    assert_eq!(scheduled, [1]);
}

#[test]
fn task_that_is_woken_during_its_poll_is_polled_again() {
    let tasks = Tasks::idle(1);
    tasks.poll(0, || tasks.wake(0));
    assert_eq!(tasks.scheduled(), [0]);
}

#[tokio::test(start_paused = true)]
async fn chain_continues_after_a_panic() {
    let tasks = Tasks::woken(3);
    catch_unwind(AssertUnwindSafe(|| tasks.poll(0, || panic!("requested by the test")))).unwrap_err();
    assert_eq!(tasks.scheduled(), [1]);
}

#[tokio::test(start_paused = true)]
async fn chain_continues_after_a_cancellation() {
    for (cancelled, scheduled) in [(0, vec![1, 2, 3]), (1, vec![2, 3])] {
        let mut tasks = Tasks::woken(4);
        tasks.members[cancelled] = Member::new();
        tasks.poll(0, || ());
        assert_eq!(tasks.scheduled(), scheduled);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_wake_up_is_lost_between_workers() {
    const TASKS: usize = 20;
    const ROUNDS: usize = 500;

    let barrier = Arc::new(Barrier::new(TASKS));
    let mut tasks = tokio::task::JoinSet::new();
    for number in 0..TASKS {
        let barrier = barrier.clone();
        tasks.spawn(chained(async move {
            let mut led = 0;
            for round in 0..ROUNDS {
                led += usize::from(barrier.wait().await.is_leader());
                match (round + number) % 50 {
                    0 => blocking(|| ()),
                    1 => tokio::task::yield_now().await,
                    _ => {}
                }
            }
            led
        }));
    }

    let led = within("all rounds", Duration::from_secs(60), tasks.join_all()).await;
    assert_eq!(led.iter().sum::<usize>(), ROUNDS);
}
