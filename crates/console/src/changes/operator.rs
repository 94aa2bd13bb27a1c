//! Changes carried out by the operator: restarting a cluster and approving a rollout.

use std::rc::Rc;

use super::{Change, Outcome, Preview};
use crate::context::{RequestContext, Session};
use crate::kubernetes::{Kubernetes, Resource};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

pub async fn restart(ctx: &RequestContext) -> Result<Change> {
    let (kubernetes, resource) = load_resource(ctx).await?;
    let name = &resource.explanation.cluster;
    let how = resource.restart_waits.as_ref().map_or(
        t!("its pods restart one by one, slaves first", "各 Pod 将逐个重启，从节点优先"),
        Text::verbatim,
    );
    prepare_change(
        ctx,
        t!("Restart {name}", "重启 {name}"),
        t!("Cluster {name}: {how}.", "集群 {name}：{how}。"),
        async move { kubernetes.restart().await },
    )
}

pub async fn approve(ctx: &RequestContext) -> Result<Change> {
    let (kubernetes, resource) = load_resource(ctx).await?;
    let rollout = resource
        .awaits_approval
        .clone()
        .ok_or_else(|| Problem::conflict(t!("no rollout waits for approval", "没有等待批准的滚动更新")))?;
    let (title, effect) = (
        t!("Approve rollout {rollout}", "批准滚动更新 {rollout}"),
        t!("The masters restart one by one.", "主节点将逐个重启。"),
    );
    prepare_change(ctx, title, effect, async move { kubernetes.approve(&rollout).await })
}

fn prepare_change(
    ctx: &RequestContext,
    title: Text,
    effect: Text,
    request: impl Future<Output = std::result::Result<(), String>> + 'static,
) -> Result<Change> {
    // The session owns the change, so a strong reference would create a cycle.
    let session = Rc::downgrade(&ctx.session);
    let checked = async move {
        check_super(
            &*session
                .upgrade()
                .ok_or_else(|| Problem::forbidden(t!("the login has ended", "登录会话已结束")))?,
        )
        .await?;
        request.await.map_err(|text| Problem { may_be_done: true, ..Problem::upstream(Text::verbatim(text)) })
    };
    let preview = Preview {
        title,
        effects: vec![effect],
        dangerous: true,
        path: "/brokers".to_owned(),
        ..Preview::default()
    };
    preview.with_work(async {
        vec![Outcome::of(
            Text::verbatim("operator"),
            checked.await.map(|()| {
                t!("requested; the Brokers page shows the progress", "已提交，可在 Broker 节点页面查看进度")
            }),
        )]
    })
}

async fn load_resource(ctx: &RequestContext) -> Result<(Rc<dyn Kubernetes>, Rc<Resource>)> {
    check_super(&ctx.session).await?;
    let kubernetes = ctx.console.options.kubernetes.clone();
    let kubernetes = kubernetes.ok_or_else(|| {
        Problem::conflict(t!(
            "this console is not connected to an operator; start it with --kubernetes",
            "此控制台未连接 Operator；请使用 --kubernetes 启动"
        ))
    })?;
    let resource = ctx.reader().resource(&*kubernetes).await?;
    Ok((kubernetes, resource))
}

/// Requires the viewer to be a super user, according to the brokers. Kubernetes cannot check this, because it sees only
/// the console's account.
async fn check_super(session: &Session) -> Result<()> {
    let Some(viewer) = &session.user else { return Ok(()) };
    session.reader.invalidate();
    if session.reader.users().await?.users.iter().any(|user| user.name == viewer.user && user.is_super) {
        Ok(())
    } else {
        Err(Problem::forbidden(t!(
            "only super users restart a cluster, and {user} is not one",
            "只有超级用户才能重启集群，{user} 不是超级用户",
            user = viewer.user
        )))
    }
}
