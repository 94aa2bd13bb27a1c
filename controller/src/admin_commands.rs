//! Admin commands from the operator or an administrator. Each command is idempotent, and the response is sent when it
//! has completed.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::controller_status::ControllerCommand;
use protocol::bodies::failover::MemberId;
use tracing::info;

use crate::controller::Controller;
use crate::election;
use crate::error::ResponseError;
use crate::liveness::SWITCHOVER_MS;
use crate::state::Command;

/// How long to wait for a new leader or a new master to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(3);
/// Includes a margin for a master that receives the switchover request just before it expires.
const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(SWITCHOVER_MS + 500);
const MAX_IDENTITY_LEN: usize = 128;

/// Executes a command to completion, even if the caller stops waiting.
pub async fn execute(controller: Arc<Controller>, command: ControllerCommand) -> Result<(), ResponseError> {
    let work = tokio::spawn(async move {
        match command {
            ControllerCommand::Initialize { identity } => initialize(&controller, &identity).await,
            ControllerCommand::Switchover { group, from, to } => {
                switch_over(&controller, &group, from, to).await
            }
            ControllerCommand::ElectUnclean { group, member } => {
                elect_unclean(&controller, &group, member).await
            }
            ControllerCommand::Forget { group, member, store_id } => {
                forget(&controller, group, member, store_id).await
            }
            ControllerCommand::ForgetGroup { group } => forget_group(&controller, group).await,
        }
    });
    work.await.map_err(|e| ResponseError::Invalid(format!("the command failed: {e}")))?
}

async fn initialize(controller: &Controller, identity: &str) -> Result<(), ResponseError> {
    if !(1..=MAX_IDENTITY_LEN).contains(&identity.len()) {
        return Err(ResponseError::Invalid(format!(
            "the identity has {} bytes; it must have 1 to {MAX_IDENTITY_LEN}",
            identity.len()
        )));
    }
    if controller.settings.awaits_live() {
        return Err(ResponseError::Invalid(
            "the live settings have not been received yet; try again".to_owned(),
        ));
    }

    let was_empty = controller.node.identity().is_none();
    controller.node.initialize(identity).await.map_err(ResponseError::Invalid)?;
    if was_empty {
        controller.wait_for(READY_TIMEOUT, || controller.check_leader().ok()).await;
    }
    Ok(())
}

async fn switch_over(
    controller: &Controller,
    group: &str,
    from: Option<MemberId>,
    to: Option<MemberId>,
) -> Result<(), ResponseError> {
    let requested = controller.with_group(group, |liveness, view| {
        let Some(master) = view.group.master().filter(|master| liveness.alive(view, *master).is_some())
        else {
            return Err(format!("{group} has no master that could hand over; wait until one is elected"));
        };
        if from.is_some_and(|from| from != master) || to == Some(master) {
            return Ok(None);
        }

        let target = election::switchover_target(liveness, view, to)?;
        election::check_room(liveness, view, target)?;
        liveness.request_switchover(view, target);
        controller.notify(liveness, view.group);
        Ok(Some((view.group.state.epoch, master, target)))
    });
    let Some((epoch, old, target)) = requested?.map_err(ResponseError::NotElected)? else { return Ok(()) };
    info!(group, from = old, to = target, "switchover requested");

    let successor =
        || controller.node.state().groups.get(group).filter(|it| it.state.epoch > epoch)?.master();
    let writable =
        || controller.with_group(group, |liveness, view| liveness.is_writable(view).then_some(())).ok()?;
    let why = match controller.wait_for(HAND_OVER_TIMEOUT, successor).await {
        None => format!(
            "member {old} has not handed over to member {target} within {HAND_OVER_TIMEOUT:?}; try again"
        ),
        Some(new) if new == old || to.is_some_and(|to| to != new) => {
            format!("member {new} was elected instead of member {target}; try again")
        }
        Some(new) => match controller.wait_for(READY_TIMEOUT, writable).await {
            Some(()) => return Ok(()),
            None => {
                format!(
                    "member {new} is elected, but cannot acknowledge after {READY_TIMEOUT:?}; see its log"
                )
            }
        },
    };

    controller.check_leader()?;
    Err(ResponseError::NotElected(format!("switchover of {group}: {why}")))
}

async fn elect_unclean(controller: &Controller, group: &str, member: MemberId) -> Result<(), ResponseError> {
    let decided = controller.with_group(group, |liveness, view| {
        if view.group.master() == Some(member) {
            return Ok(None);
        }
        if !controller.settings.live().unclean_allowed {
            return Err(
                "uncleanElection=Never; set it to Manual to accept the loss of acknowledged messages"
                    .to_owned(),
            );
        }
        election::unclean(liveness, view, member).map(Some)
    });

    match decided?.map_err(ResponseError::NotElected)? {
        Some(elect) => controller.elect(elect).await,
        None => Ok(()),
    }
}

async fn forget(
    controller: &Controller,
    group: String,
    member: MemberId,
    store_id: String,
) -> Result<(), ResponseError> {
    controller.check_leader()?;
    controller
        .node
        .propose(Command::Forget { group: group.clone(), member, store_id: store_id.clone() })
        .await?;
    info!(group, member, store_id, "member removed");
    Ok(())
}

async fn forget_group(controller: &Controller, group: String) -> Result<(), ResponseError> {
    let found = controller.with_group(&group, |liveness, view| {
        let present = view.group.members.keys().copied().find(|member| !liveness.is_down(view, *member));
        (view.group.state.version, present)
    });

    match found {
        Ok((version, None)) => {
            controller.node.propose(Command::ForgetGroup { group: group.clone(), version }).await?;
            info!(group, "broker group removed");
            Ok(())
        }
        Ok((_, Some(member))) => Err(member_alive_error(&group, member)),
        Err(ResponseError::NoGroup(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

pub fn member_alive_error(group: &str, member: MemberId) -> ResponseError {
    ResponseError::NotForgotten(format!("member {member} of {group} may be alive; stop it, then try again"))
}
