//! Leader election among the operator's pods, using a Kubernetes Lease.
//!
//! A leader that cannot renew the lease stops before another pod can acquire it, provided that their clocks run at the
//! same rate. The clocks need not be synchronized: expiry is measured by how long a candidate has seen the lease
//! unchanged, not by its timestamps. Steps still carry preconditions, because a process that is paused and resumed may
//! write once more before it notices the loss.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::{ObjectMeta, PostParams};
use planner::labels::OPERATOR;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};
use tracing::{debug, info};

/// Timeout for one attempt to acquire, renew or release the lease.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Upper bound on the lease duration accepted from another holder.
const MAX_LEASE_DURATION: Duration = Duration::from_secs(60);

/// A participant in the leader election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The lease's name.
    pub lease: String,
    /// Unique for each process.
    pub identity: String,
    pub times: LeaseTiming,
}

/// Lease timing. `RunArguments::validate` checks that the values are consistent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseTiming {
    /// How long the lease is valid after its last renewal.
    pub lease: Duration,
    /// How long the holder keeps acting without a renewal. Less than `lease`, so that it stops before another pod
    /// starts. The holder renews at half this interval.
    pub renew_deadline: Duration,
    /// Delay between a candidate's attempts, and after a failed renewal.
    pub retry: Duration,
}

/// The lease was lost, and the process must exit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("lease {lease} is lost: {why}")]
pub struct LeaseLost {
    pub lease: String,
    pub why: String,
}

/// Reports whether this process is the leader. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Leadership(watch::Receiver<Option<Instant>>);

impl Leadership {
    /// Returns whether this process is the leader. Check before each write.
    pub fn is_leader(&self) -> bool {
        self.0.borrow().is_some_and(|until| Instant::now() < until)
    }

    /// Waits until this process is the leader. Never completes once [`run`] has returned.
    pub async fn elected(&self) {
        if self.0.clone().wait_for(Option::is_some).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Returns the sender to pass to [`run`], and the handle that reports leadership.
pub fn channel() -> (watch::Sender<Option<Instant>>, Leadership) {
    let (sender, receiver) = watch::channel(None);
    (sender, Leadership(receiver))
}

/// A lease as it was last read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct ObservedLease {
    resource_version: String,
    /// Empty if the lease is free.
    holder: String,
    length: Duration,
    acquired: Option<MicroTime>,
    transitions: i32,
}

/// State retained between attempts.
#[derive(Debug, Default)]
struct ElectionState {
    /// The latest resource version, and when it was first seen.
    seen: Option<(String, Instant)>,
    /// When the last successful renewal was sent.
    renewed: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Decision {
    Create,
    /// Acquire or renew the lease, with the resource version that was read as a precondition.
    Replace,
    /// Another process holds the lease.
    Wait,
    /// This process was the leader, but is not the holder any more.
    Lost,
}

/// Decides what to do with the lease that was just read.
fn decide(
    state: &mut ElectionState,
    identity: &str,
    lease: Option<&ObservedLease>,
    now: Instant,
) -> Decision {
    let Some(lease) = lease else { return Decision::Create };

    let first_seen = match &state.seen {
        Some((version, at)) if *version == lease.resource_version => *at,
        _ => now,
    };
    state.seen = Some((lease.resource_version.clone(), first_seen));

    if lease.holder == identity {
        return Decision::Replace;
    }
    if state.renewed.is_some() {
        return Decision::Lost;
    }

    let is_expired = now.duration_since(first_seen) >= lease.length.min(MAX_LEASE_DURATION);
    if lease.holder.is_empty() || is_expired { Decision::Replace } else { Decision::Wait }
}

/// Builds the lease that this candidate writes to acquire or renew it.
fn acquired_lease(old: Option<&ObservedLease>, candidate: &Candidate, now: Timestamp) -> Lease {
    let is_renewal = old.is_some_and(|old| old.holder == candidate.identity);
    let acquired = old.filter(|_| is_renewal).and_then(|old| old.acquired.clone()).unwrap_or(MicroTime(now));
    let before = old.map_or(0, |old| old.transitions);
    let is_transition = old.is_some() && !is_renewal;

    lease(
        candidate,
        old,
        LeaseSpec {
            holder_identity: Some(candidate.identity.clone()),
            lease_duration_seconds: Some(i32::try_from(candidate.times.lease.as_secs()).unwrap_or(i32::MAX)),
            acquire_time: Some(acquired),
            renew_time: Some(MicroTime(now)),
            lease_transitions: Some(if is_transition { before.saturating_add(1) } else { before }),
            ..LeaseSpec::default()
        },
    )
}

/// Builds a lease without a holder, which the next candidate can acquire immediately.
fn released_lease(old: &ObservedLease, candidate: &Candidate, now: Timestamp) -> Lease {
    lease(
        candidate,
        Some(old),
        LeaseSpec {
            renew_time: Some(MicroTime(now)),
            lease_transitions: Some(old.transitions),
            ..LeaseSpec::default()
        },
    )
}

fn lease(candidate: &Candidate, old: Option<&ObservedLease>, spec: LeaseSpec) -> Lease {
    let (label, value) = OPERATOR;
    let metadata = ObjectMeta {
        name: Some(candidate.lease.clone()),
        labels: Some([(label.to_owned(), value.to_owned())].into()),
        resource_version: old.map(|old| old.resource_version.clone()),
        ..ObjectMeta::default()
    };
    Lease { metadata, spec: Some(spec) }
}

impl From<Lease> for ObservedLease {
    fn from(lease: Lease) -> ObservedLease {
        let spec = lease.spec.unwrap_or_default();
        let seconds = spec.lease_duration_seconds.and_then(|seconds| u64::try_from(seconds).ok());
        ObservedLease {
            resource_version: lease.metadata.resource_version.unwrap_or_default(),
            holder: spec.holder_identity.unwrap_or_default(),
            // A lease without a duration was written by another tool. Assume the maximum.
            length: seconds.map_or(MAX_LEASE_DURATION, Duration::from_secs),
            acquired: spec.acquire_time,
            transitions: spec.lease_transitions.unwrap_or(0),
        }
    }
}

/// Acquires the lease and renews it until `stop` completes, then releases it. `stop` must complete only after all work
/// that needs the lease has ended.
///
/// # Errors
/// [`LeaseLost`]: the process must stop acting and exit.
pub async fn run(
    leases: Api<Lease>,
    candidate: Candidate,
    leadership: watch::Sender<Option<Instant>>,
    stop: impl Future<Output = ()>,
) -> Result<(), LeaseLost> {
    let times = candidate.times;
    let mut election = Election { leases, candidate, state: ElectionState::default(), held: None };
    let mut stop = std::pin::pin!(stop);

    loop {
        let wait = match election.attempt().await {
            Ok(Decision::Lost) => return Err(election.lost(&leadership, "another operator holds it")),
            Ok(Decision::Wait) => times.retry,
            Ok(Decision::Create | Decision::Replace) => {
                if leadership.send_replace(election.leader_until()).is_none() {
                    info!(lease = election.candidate.lease, "this operator is now the leader");
                }
                times.renew_deadline / 2
            }
            Err(error) => {
                debug!(lease = election.candidate.lease, "lease request failed, retrying: {error}");
                times.retry
            }
        };

        let now = Instant::now();
        let until = election.leader_until();
        if until.is_some_and(|until| now >= until) {
            return Err(election.lost(&leadership, "it could not be renewed in time"));
        }
        tokio::select! {
            () = &mut stop => break,
            () = sleep_until(until.map_or(now + wait, |until| until.min(now + wait))) => {}
        }
    }

    leadership.send_replace(None);
    election.release().await;
    Ok(())
}

struct Election {
    leases: Api<Lease>,
    candidate: Candidate,
    state: ElectionState,
    /// The lease as this process last wrote it. A renewal uses it instead of reading the lease, unless the previous
    /// renewal failed.
    held: Option<ObservedLease>,
}

impl Election {
    /// Makes one attempt to acquire or renew the lease. A holder's attempt times out no later than its renew deadline.
    async fn attempt(&mut self) -> Result<Decision, String> {
        let sent = Instant::now();
        let until =
            self.leader_until().map_or(sent + ATTEMPT_TIMEOUT, |until| until.min(sent + ATTEMPT_TIMEOUT));
        let outcome = timeout_at(until, self.acquire_or_renew(sent)).await;
        outcome.map_err(|_| "request timed out")?.map_err(|error| error.to_string())
    }

    async fn acquire_or_renew(&mut self, sent: Instant) -> Result<Decision, kube::Error> {
        let old = match self.held.take() {
            Some(held) => Some(held),
            None => self.leases.get_opt(&self.candidate.lease).await?.map(ObservedLease::from),
        };
        let decision = decide(&mut self.state, &self.candidate.identity, old.as_ref(), sent);
        let wanted = acquired_lease(old.as_ref(), &self.candidate, Timestamp::now());

        let written = match decision {
            Decision::Create => self.leases.create(&PostParams::default(), &wanted).await?,
            Decision::Replace => {
                self.leases.replace(&self.candidate.lease, &PostParams::default(), &wanted).await?
            }
            Decision::Wait | Decision::Lost => return Ok(decision),
        };

        self.state.renewed = Some(sent);
        self.held = Some(ObservedLease::from(written));
        Ok(decision)
    }

    /// Releases the lease. If that fails, the lease expires.
    async fn release(&mut self) {
        let Some(held) = &self.held else { return };
        let free = released_lease(held, &self.candidate, Timestamp::now());
        let params = PostParams::default();
        let replace = self.leases.replace(&self.candidate.lease, &params, &free);
        match timeout_at(Instant::now() + ATTEMPT_TIMEOUT, replace).await {
            Ok(Ok(_)) => info!(lease = self.candidate.lease, "lease released"),
            Ok(Err(error)) => debug!("lease not released, it will expire: {error}"),
            Err(_) => debug!("lease not released, it will expire: request timed out"),
        }
    }

    /// Returns when leadership ends unless the lease is renewed.
    fn leader_until(&self) -> Option<Instant> {
        self.state.renewed.map(|sent| sent + self.candidate.times.renew_deadline)
    }

    fn lost(&self, leadership: &watch::Sender<Option<Instant>>, why: &str) -> LeaseLost {
        leadership.send_replace(None);
        LeaseLost { lease: self.candidate.lease.clone(), why: why.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use http::{Method, Request, Response};
    use http_body_util::BodyExt;
    use kube::client::Body;
    use parking_lot::Mutex;
    use serde_json::{Value, json};
    use tokio::sync::oneshot;

    use super::*;

    const TIMES: LeaseTiming = LeaseTiming {
        lease: Duration::from_secs(15),
        renew_deadline: Duration::from_secs(10),
        retry: Duration::from_secs(2),
    };

    fn observed(version: &str, holder: &str) -> ObservedLease {
        ObservedLease {
            resource_version: version.to_owned(),
            holder: holder.to_owned(),
            length: TIMES.lease,
            ..ObservedLease::default()
        }
    }

    #[test]
    fn lease_is_acquired_when_free_already_held_or_unchanged_for_its_duration() {
        let start = Instant::now();
        let (held_by_other, free) = (observed("1", "b"), observed("1", ""));
        let very_long = ObservedLease { length: Duration::from_secs(1_000_000), ..held_by_other.clone() };
        let brief = ObservedLease { length: Duration::from_secs(1), ..held_by_other.clone() };
        let changed = observed("2", "b");
        // Columns: name, previously seen version and its age in seconds, is leader, current lease, expected decision.
        type Case<'a> = (&'a str, Option<(&'a str, u64)>, bool, Option<&'a ObservedLease>, Decision);
        let cases: [Case; 12] = [
            ("there is none", None, false, None, Decision::Create),
            ("it was deleted by hand", Some(("1", 3)), true, None, Decision::Create),
            ("no holder", None, false, Some(&free), Decision::Replace),
            ("another has it", None, false, Some(&held_by_other), Decision::Wait),
            ("another has had it for a while", Some(("1", 14)), false, Some(&held_by_other), Decision::Wait),
            ("another did not renew it", Some(("1", 15)), false, Some(&held_by_other), Decision::Replace),
            ("another renewed it", Some(("1", 15)), false, Some(&changed), Decision::Wait),
            ("another says it is its own for ever", Some(("1", 59)), false, Some(&very_long), Decision::Wait),
            ("an excessive duration is capped", Some(("1", 60)), false, Some(&very_long), Decision::Replace),
            ("another says it gives it back soon", Some(("1", 1)), false, Some(&brief), Decision::Replace),
            ("another took it from us", Some(("0", 5)), true, Some(&held_by_other), Decision::Lost),
            ("it is given back, but not by us", Some(("0", 5)), true, Some(&free), Decision::Lost),
        ];
        for (name, seen, leadership, lease, expected) in cases {
            let now = start + Duration::from_secs(100);
            let seen = seen.map(|(version, ago)| (version.to_owned(), now - Duration::from_secs(ago)));
            let mut state = ElectionState { seen, renewed: leadership.then_some(start) };
            assert_eq!(decide(&mut state, "a", lease, now), expected, "{name}");
        }
        // A process that restarted in its pod resumes its own lease.
        let decision = decide(&mut ElectionState::default(), "a", Some(&observed("1", "a")), start);
        assert_eq!(decision, Decision::Replace);
    }

    #[test]
    fn lease_counts_transitions_and_preserves_acquire_time_on_renewal() {
        let me = Candidate { lease: "l".to_owned(), identity: "a".to_owned(), times: TIMES };
        let (then, now) = (Timestamp::UNIX_EPOCH, Timestamp::from_second(9).unwrap());
        let old = |holder: &str| ObservedLease {
            acquired: Some(MicroTime(then)),
            transitions: 4,
            ..observed("7", holder)
        };
        let fields = |lease: Lease| {
            let spec = lease.spec.unwrap();
            (
                lease.metadata.resource_version,
                spec.holder_identity,
                spec.acquire_time.map(|time| time.0),
                spec.lease_transitions,
            )
        };
        let (version, a) = (Some("7".to_owned()), Some("a".to_owned()));
        assert_eq!(fields(acquired_lease(None, &me, now)), (None, a.clone(), Some(now), Some(0)));
        assert_eq!(
            fields(acquired_lease(Some(&old("a")), &me, now)),
            (version.clone(), a.clone(), Some(then), Some(4))
        );
        assert_eq!(
            fields(acquired_lease(Some(&old("b")), &me, now)),
            (version.clone(), a.clone(), Some(now), Some(5))
        );
        assert_eq!(
            fields(acquired_lease(Some(&old("")), &me, now)),
            (version.clone(), a, Some(now), Some(5))
        );
        assert_eq!(fields(released_lease(&old("a"), &me, now)), (version, None, None, Some(4)));
    }

    /// A fake API server that stores one lease.
    #[derive(Default)]
    struct Server {
        lease: Option<Value>,
        version: u64,
        requests: usize,
    }

    impl Server {
        fn respond(&mut self, method: &Method, sent: Value) -> (u16, Value) {
            self.requests += 1;
            let failure = |code: u16, reason: &str| {
                (code, json!({ "kind": "Status", "status": "Failure", "code": code, "reason": reason }))
            };
            let current = self.lease.as_ref().map(|lease| lease["metadata"]["resourceVersion"].clone());
            match (method, current) {
                (&Method::GET, Some(_)) => (200, self.lease.clone().unwrap()),
                (&Method::GET | &Method::PUT, None) => failure(404, "NotFound"),
                (&Method::POST, None) => (201, self.put(sent)),
                (&Method::PUT, Some(version)) if version == sent["metadata"]["resourceVersion"] => {
                    (200, self.put(sent))
                }
                _ => failure(409, "Conflict"),
            }
        }

        fn put(&mut self, mut lease: Value) -> Value {
            self.version += 1;
            lease["metadata"]["resourceVersion"] = json!(self.version.to_string());
            self.lease.insert(lease).clone()
        }
    }

    /// A candidate whose connection to the server can be partitioned.
    struct Operator {
        leadership: Leadership,
        is_partitioned: Arc<Mutex<bool>>,
        stop: Option<oneshot::Sender<()>>,
        ended: tokio::task::JoinHandle<Result<(), LeaseLost>>,
    }

    impl Operator {
        async fn elected(&self) {
            tokio::time::timeout(10 * TIMES.lease, self.leadership.elected()).await.unwrap();
        }
    }

    fn start(server: &Arc<Mutex<Server>>, identity: &str) -> Operator {
        let is_partitioned = Arc::new(Mutex::new(false));
        let (service, mut requests) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let (server, cut) = (server.clone(), is_partitioned.clone());
        tokio::spawn(async move {
            let mut pending = Vec::new();
            while let Some((request, reply)) = requests.next_request().await {
                if *cut.lock() {
                    pending.push(reply);
                    continue;
                }
                let (parts, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let sent = serde_json::from_slice(&body).unwrap_or_default();
                let (code, response) = server.lock().respond(&parts.method, sent);
                let body = Body::from(serde_json::to_vec(&response).unwrap());
                reply.send_response(Response::builder().status(code).body(body).unwrap());
            }
        });
        let (sender, leadership) = channel();
        let (stop, stopped) = oneshot::channel::<()>();
        let candidate =
            Candidate { lease: "gantry-operator".to_owned(), identity: identity.to_owned(), times: TIMES };
        let leases = Api::namespaced(kube::Client::new(service, "default"), "default");
        let ended = tokio::spawn(run(leases, candidate, sender, async move { drop(stopped.await) }));
        Operator { leadership, is_partitioned, stop: Some(stop), ended }
    }

    #[tokio::test(start_paused = true)]
    async fn partitioned_leader_stops_before_the_next_one_starts() {
        let server = Arc::new(Mutex::new(Server::default()));
        let first = start(&server, "a");
        first.elected().await;
        let second = start(&server, "b");
        tokio::time::sleep(Duration::from_secs(600)).await;
        assert_eq!(
            (first.leadership.is_leader(), second.leadership.is_leader()),
            (true, false),
            "it is renewed and respected"
        );

        *first.is_partitioned.lock() = true;
        let cut = Instant::now();
        let lost = first.ended.await.unwrap().unwrap_err();
        assert_eq!(lost.why, "it could not be renewed in time");
        assert!(cut.elapsed() <= TIMES.renew_deadline, "{:?}", cut.elapsed());
        assert_eq!((first.leadership.is_leader(), second.leadership.is_leader()), (false, false));
        second.elected().await;
        assert!(cut.elapsed() <= TIMES.lease + TIMES.retry, "{:?}", cut.elapsed());
        assert_eq!(server.lock().lease.as_ref().unwrap()["spec"]["leaseTransitions"], 1);
    }

    #[tokio::test(start_paused = true)]
    async fn released_lease_is_acquired_at_the_next_attempt() {
        let server = Arc::new(Mutex::new(Server::default()));
        let mut first = start(&server, "a");
        first.elected().await;
        let second = start(&server, "b");
        first.stop.take().unwrap().send(()).unwrap();
        assert_eq!(first.ended.await.unwrap(), Ok(()));
        assert!(!first.leadership.is_leader());
        let label = || server.lock().lease.as_ref().unwrap()["metadata"]["labels"][OPERATOR.0].clone();
        assert_eq!(label(), OPERATOR.1, "a released lease must still be found by its label");
        let stopped = Instant::now();
        second.elected().await;
        assert_eq!(label(), OPERATOR.1);
        assert!(stopped.elapsed() <= TIMES.retry, "{:?}", stopped.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn leader_exits_when_another_process_takes_its_lease() {
        let server = Arc::new(Mutex::new(Server::default()));
        let first = start(&server, "a");
        first.elected().await;
        let mut other = server.lock().lease.clone().unwrap();
        other["spec"]["holderIdentity"] = json!("b");
        server.lock().put(other);
        let lost = first.ended.await.unwrap().unwrap_err();
        assert_eq!(lost.why, "another operator holds it");
        assert!(!first.leadership.is_leader());
    }

    #[tokio::test(start_paused = true)]
    async fn leader_sends_one_request_every_five_seconds() {
        let server = Arc::new(Mutex::new(Server::default()));
        let first = start(&server, "a");
        first.elected().await;
        let before = server.lock().requests;
        tokio::time::sleep(Duration::from_secs(100)).await;
        let requests = server.lock().requests - before;
        assert!(requests <= 20, "{requests} requests in 100 s");
    }
}
