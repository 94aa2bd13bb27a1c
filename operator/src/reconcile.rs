//! Reconciles one cluster: observe, validate, plan, execute the steps, report. The `planner` crate decides what to do.
//! This module controls the order of execution and the time of the next reconcile.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use planner::last_accepted;
use planner::observed::ObservedCluster;
use planner::step::{Action, Disruption, FAILOVER_EVENT, Plan, Step, Waiting};
use tokio::time::Instant;

use crate::apply::{Executor, StepOutcome};
use crate::caches::ClusterKey;
use crate::decide::{Decision, decide};
use crate::events::{EventMessage, EventRecorder, pod_of};
use crate::failure::Failure;
use crate::members::ProbeResults;
use crate::metrics::{self, Counters};
use crate::observe::{ClusterView, Observer};
use crate::owner::{OWNER_CHECK_INTERVAL, OtherOwnerState, Owner, Ownership};
use crate::queue::{Queue, ReconcileResult};
use crate::rollout_limit::{self, RolloutSlots};
use crate::state::ClusterState;
use crate::workers::{Worker, Workers};

/// Requeue intervals: for a cluster that is ready, one that is progressing, and one whose members are applying an
/// update.
const READY_INTERVAL: Duration = Duration::from_secs(10);
const PROGRESSING_INTERVAL: Duration = Duration::from_secs(2);
const MEMBER_UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// Reconciles `RocketMQCluster` objects.
pub struct Reconciler {
    pub observer: Observer,
    pub executor: Executor,
    pub owner: Owner,
    pub events: EventRecorder,
    pub slots: RolloutSlots,
    pub queue: Arc<Queue>,
    pub counters: Counters,
    pub states: Mutex<HashMap<ClusterKey, ClusterState>>,
    /// Limits how many reconciles plan and execute concurrently, because each holds its cluster's whole state in
    /// memory.
    pub planners: Workers,
}

/// What the steps of one plan share.
struct Execution<'a> {
    key: &'a ClusterKey,
    view: &'a ClusterView,
    /// The time of the plan.
    now: Timestamp,
    worker: &'a mut Worker,
    /// The view and plan from a direct API server read. Reused only for non-disruptive steps.
    live: Option<(ClusterView, Plan)>,
}

/// The result of executing a plan's steps.
#[derive(Default)]
struct Outcome {
    done: Vec<Step>,
    /// Whether the `RocketMQCluster` object was modified. If so, its status must be planned again before it is written.
    cluster_was_written: bool,
    retry_later: bool,
    failure: Option<Failure>,
    /// The first failed request to a member. It does not block disruptive steps, because a restart may fix the member.
    member_failure: Option<Failure>,
}

impl Reconciler {
    /// Reconciles a cluster, records metrics, and returns when to reconcile it again. Must not run concurrently for the
    /// same cluster.
    pub async fn run_once(&self, key: &ClusterKey, worker: Worker) -> ReconcileResult {
        let started = Instant::now();
        let mut state = self.states.lock().remove(key).unwrap_or_default();
        let ended = self.reconcile(key, &mut state, worker).await;
        state.reconcile_ended(ended.as_ref().err());

        let (result, ended) = match ended {
            Ok(ReconcileResult::Done) => {
                self.counters.forget(key);
                self.slots.release(key);
                ("gone", ReconcileResult::Done)
            }
            Ok(ended) => ("ok", ended),
            Err(failure) => {
                self.counters.failed(failure.reason());
                if failure.is_expected() {
                    tracing::debug!(cluster = %key, "{failure}")
                } else {
                    tracing::warn!(cluster = %key, "{failure}; retrying")
                }
                ("error", ReconcileResult::Failed)
            }
        };

        if ended != ReconcileResult::Done {
            self.states.lock().insert(key.clone(), state);
        }
        self.counters.reconciled(result, started.elapsed());
        ended
    }

    async fn reconcile(
        &self,
        key: &ClusterKey,
        state: &mut ClusterState,
        mut worker: Worker,
    ) -> Result<ReconcileResult, Failure> {
        // Members may be slow to respond, so hold only the queries in memory while waiting, and drop them afterwards.
        let Some(addresses) = self.observer.addresses(key)? else { return Ok(ReconcileResult::Done) };
        if let Some(after) = self.check_ownership(key, &addresses.cluster, state).await? {
            return Ok(ReconcileResult::RequeueAfter(after));
        }

        let queries = addresses.queries();
        drop(addresses);
        let responses = worker.wait_for(queries.run(&*self.observer.members)).await;
        drop(queries);

        let mut planner = self.planners.acquire().await;
        drop(worker);
        let Some(mut view) = self.observer.cached(key)? else { return Ok(ReconcileResult::Done) };
        self.add_uncached_objects(&mut view, state).await?;
        state.admitted.retain(|reference, _| view.has(reference));

        let now = Timestamp::now();
        let Decision { plan, accepted } = self.plan(key, &mut view, state, responses, now);
        for step in &plan.steps {
            self.counters.planned(&step.action);
        }

        let execution = Execution { key, view: &view, now, worker: &mut planner, live: None };
        let mut outcome = self.execute_steps(execution, state, &plan).await;
        if accepted && outcome.failure.is_none() {
            outcome.failure = self.store_accepted(&view, state, now).await.err();
        }

        self.publish_events(&view, &outcome.done, &state.unreported(&plan.waiting)).await;
        let delay = if outcome.cluster_was_written {
            Duration::ZERO
        } else {
            self.update_status(key, &view, state, &plan.status).await?
        };

        next_reconcile(outcome, state, delay)
    }

    /// Returns `None` if this operator manages the cluster, and otherwise the delay until the next check. Claims a
    /// cluster that has no operator or whose operator was uninstalled.
    async fn check_ownership(
        &self,
        key: &ClusterKey,
        cluster: &ObservedCluster,
        state: &mut ClusterState,
    ) -> Result<Option<Duration>, Failure> {
        let other = match self.owner.ownership(&cluster.annotations) {
            Ownership::Ours => {
                state.other_owner = OtherOwnerState::default();
                return Ok(None);
            }
            Ownership::Unowned => None,
            Ownership::Other(other) => Some(other),
        };

        if let Some(other) = &other {
            if let Some(notice) = state.other_owner.notice_once(other, &self.owner.identity) {
                tracing::info!(cluster = %key, "{notice}");
                let message =
                    EventMessage { warning: true, reason: "OtherOperator", note: &notice, action: "Rest" };
                self.events.publish(cluster, &message).await;
                self.slots.release(key);
                self.counters.forget(key);
            }
            if !self.owner.is_uninstalled(other, &mut state.other_owner).await {
                return Ok(Some(OWNER_CHECK_INTERVAL));
            }
            tracing::info!(cluster = %key, "operator {other} is gone; {} takes over", self.owner.identity);
        }

        self.executor.claim_cluster(cluster, &self.owner.identity).await?;
        Ok(Some(Duration::ZERO))
    }

    /// Adds what the caches lack: unlabeled objects with the name of a child resource, referenced Secrets and volumes.
    async fn add_uncached_objects(
        &self,
        view: &mut ClusterView,
        state: &mut ClusterState,
    ) -> Result<(), Failure> {
        state.uncached_objects.retain(|reference, _| !view.has(reference));
        for (reference, known) in &mut state.uncached_objects {
            *known = self.observer.child(&view.addresses.cluster.namespace, reference).await?;
            if let Some(json) = known {
                view.add_child(reference.kind, reference.name.clone(), json.clone());
            }
        }

        state.uncached_objects.retain(|_, known| known.is_some());
        self.observer.add_volumes(view).await;
        self.observer.add_referenced_secrets(view).await
    }

    /// Plans the next steps, and acquires or releases a rollout slot as needed.
    fn plan(
        &self,
        key: &ClusterKey,
        view: &mut ClusterView,
        state: &ClusterState,
        responses: ProbeResults,
        now: Timestamp,
    ) -> Decision {
        let mut observed = self.observer.observed_state(view, responses, self.slots.blockers(key), state);
        let last_spec = view.accepted();
        let decision = decide(&view.json, last_spec.as_ref(), &observed, now);

        self.slots.record_progress(key, &decision.plan);
        if !rollout_limit::is_needed(&decision.plan) {
            if rollout_limit::can_release(&decision.plan) {
                self.slots.release(key);
            }
        } else if observed.operator.blocking_clusters.is_empty()
            && let Err(others) = self.slots.acquire(key)
        {
            observed.operator.blocking_clusters = others;
            return decide(&view.json, last_spec.as_ref(), &observed, now);
        }

        decision
    }

    /// Stores the accepted manifest, as the fallback for when a later edit is rejected.
    async fn store_accepted(
        &self,
        view: &ClusterView,
        state: &mut ClusterState,
        now: Timestamp,
    ) -> Result<(), Failure> {
        let spec = &view.json["spec"];
        if view.addresses.cluster.deleting || spec["paused"] == true {
            return Ok(());
        }

        let wanted = last_accepted::object(&view.addresses.cluster, spec);
        let action = match &view.accepted_config_map {
            None => Action::Create(wanted),
            Some(observed) if observed.foreign || observed.deleting => return Ok(()),
            Some(observed) => {
                let baseline = state.admitted.get(&wanted.reference).map(|admitted| &admitted.hash);
                if planner::difference_hash(&wanted, &observed.json)
                    .is_none_or(|hash| Some(&hash) == baseline)
                {
                    return Ok(());
                }
                let resource_version = observed.orphan.then(|| observed.resource_version.clone());
                Action::Apply { object: wanted, uid: observed.uid.clone(), resource_version }
            }
        };

        if let StepOutcome::Written(stored) = self.executor.execute(view, &action).await? {
            state.child_was_written(&action, &stored, now);
        }
        Ok(())
    }

    async fn execute_steps(
        &self,
        mut execution: Execution<'_>,
        state: &mut ClusterState,
        plan: &Plan,
    ) -> Outcome {
        let Execution { key, now, .. } = execution;
        let mut outcome = Outcome::default();

        for step in &plan.steps {
            if step.disruption != Disruption::None && outcome.failure.is_some() {
                break;
            }
            if step.disruption != Disruption::None {
                execution.live = None;
            }

            match self.execute_step(&mut execution, state, step).await {
                Ok(done @ (StepOutcome::Done | StepOutcome::Written(_))) => {
                    if let StepOutcome::Written(stored) = &done {
                        state.child_was_written(&step.action, stored, now);
                    }
                    tracing::info!(cluster = %key, step = metrics::name(&step.action), "{}", step.reason);
                    outcome.cluster_was_written |= matches!(
                        step.action,
                        Action::AddFinalizer | Action::RemoveFinalizer | Action::RecordStatus(_)
                    );
                    outcome.done.push(step.clone());
                }
                Ok(StepOutcome::Exists(reference)) => {
                    state.uncached_objects.insert(reference, None);
                    outcome.done.push(step.clone());
                }
                Ok(StepOutcome::RetryLater(why)) => {
                    tracing::debug!(cluster = %key, step = metrics::name(&step.action), "not yet: {why}");
                    outcome.retry_later = true;
                }
                Err(failure) => {
                    let first = match &failure {
                        Failure::Member(_) => &mut outcome.member_failure,
                        _ => &mut outcome.failure,
                    };
                    match first {
                        None => *first = Some(failure),
                        Some(_) => tracing::debug!(cluster = %key, "{failure}"),
                    }
                }
            }
        }

        outcome
    }

    async fn execute_step(
        &self,
        execution: &mut Execution<'_>,
        state: &mut ClusterState,
        step: &Step,
    ) -> Result<StepOutcome, Failure> {
        if step.needs_fresh_read() && execution.live.is_none() {
            execution.live = self.replan_live(execution, state).await?;
        }

        let view = match &execution.live {
            _ if !step.needs_fresh_read() => execution.view,
            Some((live, plan)) if plan.steps.iter().any(|planned| planned.action == step.action) => live,
            _ => {
                return Ok(StepOutcome::RetryLater(
                    "the step is not in the plan for the live state".to_owned(),
                ));
            }
        };

        // Boxed, because every reconcile that waits for its probes would otherwise hold the memory of this future.
        let executed = Box::pin(self.executor.execute(view, &step.action));
        if step.action.is_member_call() { execution.worker.wait_for(executed).await } else { executed.await }
    }

    /// Reads the state directly from the API server and plans again with the same timestamp.
    async fn replan_live(
        &self,
        execution: &mut Execution<'_>,
        state: &mut ClusterState,
    ) -> Result<Option<(ClusterView, Plan)>, Failure> {
        let Execution { key, now, .. } = *execution;
        let Some(mut view) = self.observer.live(key).await? else { return Ok(None) };
        if self.owner.ownership(&view.addresses.cluster.annotations) != Ownership::Ours {
            return Ok(None);
        }

        self.add_uncached_objects(&mut view, state).await?;
        let queries = view.addresses.queries();
        let responses = execution.worker.wait_for(queries.run(&*self.observer.members)).await;
        let observed = self.observer.observed_state(&mut view, responses, self.slots.blockers(key), state);
        let plan = decide(&view.json, view.accepted().as_ref(), &observed, now).plan;
        Ok(Some((view, plan)))
    }

    /// Publishes events: one per reason on the cluster, one on each disrupted pod, and one for each entry of `waiting`.
    async fn publish_events(&self, view: &ClusterView, done: &[Step], waiting: &[&Waiting]) {
        let mut notes: BTreeMap<&str, (&Step, Vec<&str>)> = BTreeMap::new();
        for step in done {
            let Some(reason) = step.event else { continue };
            notes.entry(reason).or_insert_with(|| (step, Vec::new())).1.push(&step.reason);
            let pod = pod_of(step).filter(|_| step.disruption != Disruption::None);
            if let Some((pod, uid)) = pod.and_then(|pod| Some((pod, view.addresses.pod_uid(pod)?))) {
                let action = metrics::name(&step.action);
                let message = EventMessage { warning: false, reason, note: &step.reason, action };
                self.events.publish_for_pod(&view.addresses.cluster, pod, &uid, &message).await;
            }
        }

        for (reason, (step, notes)) in notes {
            let note = notes.join("; ");
            let action = metrics::name(&step.action);
            let message = EventMessage { warning: reason == FAILOVER_EVENT, reason, note: &note, action };
            self.events.publish(&view.addresses.cluster, &message).await;
        }

        for waiting in waiting {
            let warning = waiting.blocked;
            let note = &waiting.message;
            let message = EventMessage { warning, reason: waiting.reason.as_str(), note, action: "Wait" };
            self.events.publish(&view.addresses.cluster, &message).await;
        }
    }

    /// Writes the status if it has changed and the rate limit allows it. Returns the delay until the next reconcile.
    async fn update_status(
        &self,
        key: &ClusterKey,
        view: &ClusterView,
        state: &mut ClusterState,
        status: &manifest::cluster::ClusterStatus,
    ) -> Result<Duration, Failure> {
        self.counters.record_status(key, status);

        let is = |kind: &str, value: &str| {
            status.conditions.iter().any(|condition| condition.kind == kind && condition.status == value)
        };
        // A drain or a move of keys makes progress without any watch event.
        let settled = status.is_in_sync() && !is("ScaleIn", "False") && status.topics.moves.is_empty();
        let interval = if settled { READY_INTERVAL } else { PROGRESSING_INTERVAL };

        match state.status_write_delay(&view.addresses.cluster.status, status, Instant::now()) {
            None => Ok(interval),
            Some(delay) if !delay.is_zero() => Ok(interval.min(delay)),
            Some(_) => {
                self.executor.replace_status(view, status).await?;
                state.status_was_written(Instant::now());
                Ok(interval)
            }
        }
    }
}

/// Returns when to reconcile again, at the latest after `delay`. Fails if a step failed, or if the same steps keep
/// repeating without effect.
fn next_reconcile(
    outcome: Outcome,
    state: &mut ClusterState,
    delay: Duration,
) -> Result<ReconcileResult, Failure> {
    if let Some(failure) = outcome.failure.or(outcome.member_failure) {
        return Err(failure);
    }

    let steps = Vec::from_iter(outcome.done.iter().map(|step| step.reason.as_str())).join("; ");
    let done: Vec<Action> = outcome.done.into_iter().map(|step| step.action).collect();
    let delay = if done.is_empty() && outcome.retry_later {
        delay.min(PROGRESSING_INTERVAL)
    } else if done.is_empty() {
        delay
    } else if done.iter().all(Action::is_member_call) {
        delay.min(MEMBER_UPDATE_INTERVAL)
    } else {
        Duration::ZERO
    };

    if let Some(times) = state.repeated(done) {
        return Err(Failure::NoEffect { times, steps });
    }
    Ok(ReconcileResult::RequeueAfter(delay))
}

#[cfg(test)]
mod tests;
