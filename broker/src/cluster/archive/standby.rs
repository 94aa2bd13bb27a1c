//! Runs the phase before a broker serves clients, in which it may follow an archive. It registers with no name server or
//! controller meanwhile.

use std::sync::Arc;

use archive::roles::{Host, standby, start};
use daemon::health::Health;
use daemon::tasks;
use protocol::bodies::archive::{ArchiveReason, ArchiveRole};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{ArchiveContext, status};

/// Returns whether the broker must call [`follow`] before it serves.
pub async fn is_needed(context: &Arc<ArchiveContext>) -> bool {
    // Without an archive there is no request to make, and its threads need not start.
    if !context.live.load().archive.location.is_set() {
        return start::must_follow(&**context).await;
    }

    let host = context.clone();
    let mut task = JoinSet::new();
    task.spawn_on(async move { start::must_follow(&*host).await }, context.archive.runtime());
    !matches!(task.join_next().await, Some(Ok(false)))
}

/// Makes the broker report that it follows. Call it before its status can be read.
pub fn begin(context: &ArchiveContext, health: &Health) {
    const MESSAGE: &str = "reading the archive";
    context.role.step_down();
    context.activity().on_following(ArchiveRole::Restoring, ArchiveReason::Restoring, MESSAGE);
    health.set_not_ready(MESSAGE);
}

/// Follows the archive until the broker may serve, or until `stop` resolves. Returns whether it may. Connections to
/// `ports` are closed, so that clients and slaves try elsewhere.
pub async fn follow(
    context: &Arc<ArchiveContext>,
    health: &Health,
    ports: &[&TcpListener],
    stop: impl Future,
) -> bool {
    let mut task = JoinSet::new();
    let host = context.clone();
    let readiness = health.clone();
    let following = async move { standby::run(&*host, || update_readiness(&host, &readiness)).await };
    task.spawn_on(tasks::named("archive-standby", following), context.archive.runtime());

    let reject = async {
        loop {
            let accept = |context: &mut std::task::Context<'_>| {
                let mut ready = ports.iter().map(|port| port.poll_accept(context));
                ready.find(|accepted| accepted.is_ready()).unwrap_or(std::task::Poll::Pending)
            };
            if std::future::poll_fn(accept).await.is_err() {
                sleep(ArchiveContext::TICK).await;
            }
        }
    };

    let may_serve = tokio::select! {
        done = task.join_next() => matches!(done, Some(Ok(()))),
        _ = stop => false,
        () = reject => false,
    };
    task.shutdown().await;

    if may_serve {
        health.set_not_ready("starting");
        standby::end(&**context);
        // Both have positions of the log as it was before.
        context.metadata.begin_generation(&context.store);
        context.role.master().reset();
        context.role.resume();
    }
    may_serve
}

fn update_readiness(context: &ArchiveContext, health: &Health) {
    let is_ready = health.ready().is_ok();
    let status = status::build(context).unwrap_or_default();
    match status.reason {
        Some(ArchiveReason::Standby | ArchiveReason::Diverged) => health.set_ready(),
        Some(ArchiveReason::ArchiveEmpty) => health.set_not_ready(&status.message),
        // A restart would not help a standby that cannot reach the storage, and it serves no one.
        _ if is_ready && status.role == ArchiveRole::Standby => {}
        _ => health.set_not_ready(&status.message),
    }
}
