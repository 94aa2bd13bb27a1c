//! Changes carried out by the operator: restarting a cluster and approving a rollout.

use std::rc::Rc;

use super::{Change, Outcome, Preview};
use crate::context::{RequestContext, Session};
use crate::kubernetes::{Kubernetes, Resource};
use crate::problem::{Problem, Result};

pub async fn restart(ctx: &RequestContext) -> Result<Change> {
    let (kubernetes, resource) = load_resource(ctx).await?;
    let name = &resource.explanation.cluster;
    let how = resource.restart_waits.as_deref().unwrap_or("its members restart one by one, slaves first");
    prepare_change(ctx, format!("Restart {name}"), format!("Cluster {name}: {how}."), async move {
        kubernetes.restart().await
    })
}

pub async fn approve(ctx: &RequestContext) -> Result<Change> {
    let (kubernetes, resource) = load_resource(ctx).await?;
    let rollout =
        resource.awaits_approval.clone().ok_or_else(|| Problem::conflict("no rollout waits for approval"))?;
    let (title, effect) =
        (format!("Approve rollout {rollout}"), "The masters restart one by one.".to_owned());
    prepare_change(ctx, title, effect, async move { kubernetes.approve(&rollout).await })
}

fn prepare_change(
    ctx: &RequestContext,
    title: String,
    effect: String,
    request: impl Future<Output = std::result::Result<(), String>> + 'static,
) -> Result<Change> {
    // The session owns the change, so a strong reference would create a cycle.
    let session = Rc::downgrade(&ctx.session);
    let checked = async move {
        check_super(&*session.upgrade().ok_or_else(|| Problem::forbidden("the login has ended"))?).await?;
        request.await.map_err(|text| Problem { may_be_done: true, ..Problem::upstream(text) })
    };
    let preview = Preview {
        title,
        effects: vec![effect],
        dangerous: true,
        path: "/brokers".to_owned(),
        ..Preview::default()
    };
    preview.with_work(async {
        vec![Outcome::of("operator", checked.await.map(|()| "asked; Brokers shows the progress"))]
    })
}

async fn load_resource(ctx: &RequestContext) -> Result<(Rc<dyn Kubernetes>, Rc<Resource>)> {
    check_super(&ctx.session).await?;
    let kubernetes = ctx.console.options.kubernetes.clone();
    let kubernetes = kubernetes
        .ok_or_else(|| Problem::conflict("this console knows no operator; start it with --kubernetes"))?;
    let resource = ctx.reader().resource(&*kubernetes).await?;
    Ok((kubernetes, resource))
}

/// Requires the viewer to be a super user, according to the brokers. Kubernetes cannot check this, because it sees only
/// the console's account.
async fn check_super(session: &Session) -> Result<()> {
    let Some(viewer) = &session.user else { return Ok(()) };
    session.reader.invalidate();
    match session.reader.users().await?.users.iter().any(|user| user.name == viewer.user && user.is_super) {
        true => Ok(()),
        false => Err(Problem::forbidden(format!(
            "only super users restart a cluster, and {} is not one",
            viewer.user
        ))),
    }
}
