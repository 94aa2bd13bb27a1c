//! Changes made from the console. Each takes two steps: a preview of its effects, and a confirmation that can be used
//! only once.
//!
//! Each action returns its preview together with a future that applies the change. The future is not polled until the
//! confirmation.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use admin::broker_groups::{BrokerGroup, without_master};
use futures::future::LocalBoxFuture;
use hyper::StatusCode;
use protocol::names::illegal_character;
use serde::Serialize;
use tokio::task::spawn_local;
use tokio::time::timeout;

use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::sessions::random_token;
use crate::text::{Text, t};

pub mod groups;
mod messages;
mod mqtt;
mod offsets;
mod operator;
pub mod owners;
mod remedies;
pub mod topics;
pub mod users;

const PREVIEW_TTL: Duration = Duration::from_secs(600);
/// Previews and results that a session keeps.
const MAX_CHANGES: usize = 8;
/// Confirmed changes that are running or waiting, of all viewers.
const MAX_QUEUED_CHANGES: usize = 32;
/// How long a confirmation waits for the result before it shows a progress page.
const RESULT_TIMEOUT: Duration = Duration::from_secs(20);

type Work = LocalBoxFuture<'static, Vec<Outcome>>;

/// The latest changes of a session.
#[derive(Default)]
pub struct Changes(RefCell<VecDeque<(String, Rc<Change>)>>);

pub struct Change {
    pub preview: Preview,
    pub outcomes: OnceCell<Vec<Outcome>>,
    pub is_confirmed: Cell<bool>,
    created: Instant,
    work: Cell<Option<Work>>,
}

#[derive(Default, Serialize)]
pub struct Preview {
    pub title: Text,
    pub effects: Vec<Text>,
    pub columns: Vec<Text>,
    pub rows: Vec<Vec<Text>>,
    /// Whether the change can lose data or disrupt clients.
    pub dangerous: bool,
    /// Path of the page for the affected resource.
    pub path: String,
}

/// The result of a change for one broker, queue or message.
#[derive(Serialize)]
pub struct Outcome {
    pub target: Text,
    pub state: State,
    pub detail: Text,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Done,
    Failed,
    Unknown,
}

/// Prepares the change that a form requests and returns its token. Does not modify the cluster.
pub async fn preview(ctx: &RequestContext) -> Result<String> {
    ctx.reader().invalidate();
    let change = match ctx.fields.required("do")? {
        "create-topic" => topics::put(ctx, true).await,
        "change-topic" => topics::put(ctx, false).await,
        "delete-topic" => topics::delete(ctx).await,
        "send" => messages::send(ctx).await,
        "resend" => messages::resend(ctx).await,
        "resend-letters" => messages::resend_dead_letters(ctx).await,
        "create-group" => groups::put(ctx, true).await,
        "change-group" => groups::put(ctx, false).await,
        "delete-group" => groups::delete(ctx).await,
        "reset-offsets" => offsets::reset(ctx).await,
        "skip-message" => remedies::skip_message(ctx).await,
        "delete-offsets" => remedies::delete_offsets(ctx).await,
        "copy-offsets" => offsets::copy(ctx).await,
        "delete-mqtt-session" => mqtt::delete_session(ctx).await,
        "delete-retained" => mqtt::delete_retained(ctx).await,
        "put-user" => users::put(ctx).await,
        "delete-user" => users::delete(ctx).await,
        "grant" => users::grant(ctx).await,
        "revoke" => users::revoke(ctx).await,
        "restart" => operator::restart(ctx).await,
        "approve" => operator::approve(ctx).await,
        other => {
            Err(Problem::invalid(t!("there is no change called {other:?}", "不存在名为 {other:?} 的变更")))
        }
    }?;
    let (token, mut changes) = (random_token(), ctx.session.changes.0.borrow_mut());
    changes.push_front((token.clone(), Rc::new(change)));
    changes.truncate(MAX_CHANGES);
    Ok(token)
}

/// Applies a change unless it has already started. The change continues if the viewer disconnects.
pub async fn confirm(ctx: &RequestContext, token: &str) -> Result<()> {
    let change = ctx.session.changes.find(token)?;
    let Some(work) = change.work.take() else { return Ok(()) };
    let owner = ctx.session.owner().to_owned();
    if ctx.console.queued_changes.borrow_mut().try_add(owner.clone(), 1, MAX_QUEUED_CHANGES).is_err() {
        change.work.set(Some(work));
        let text = t!(
            "too many confirmed changes are waiting; confirm this one again when they are done",
            "等待执行的变更过多，请在它们完成后再次确认"
        );
        return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, text));
    }
    change.is_confirmed.set(true);
    let (console, reader, from) = (ctx.console.clone(), ctx.reader().clone(), ctx.from);
    let user = ctx.user().map(str::to_owned);
    let task = spawn_local(async move {
        let _guard = console.change_lock.lock().await;
        let title = change.preview.title.english();
        tracing::info!(target: "audit", user, %from, change = title, "confirmed");
        let outcomes = work.await;
        for Outcome { target, state, detail } in &outcomes {
            let (target, detail) = (target.english(), detail.english());
            tracing::info!(target: "audit", user, %from, change = title, on = target, ?state, detail, "result");
        }
        reader.invalidate();
        console.queued_changes.borrow_mut().remove(&owner, 1);
        change.outcomes.get_or_init(|| outcomes);
    });
    let _ = timeout(RESULT_TIMEOUT, task).await;
    Ok(())
}

impl Changes {
    pub fn find(&self, token: &str) -> Result<Rc<Change>> {
        let found =
            self.0.borrow().iter().find(|(known, _)| known == token).map(|(_, change)| change.clone());
        let found =
            found.filter(|change| change.is_confirmed.get() || change.created.elapsed() < PREVIEW_TTL);
        found.ok_or_else(|| {
            Problem::not_found(t!(
                "this preview has expired or belongs to another login; create a new one",
                "该预览已过期或属于其他登录会话，请重新预览"
            ))
        })
    }
}

impl Preview {
    fn with_work(self, work: impl Future<Output = Vec<Outcome>> + 'static) -> Result<Change> {
        let work: Work = Box::pin(work);
        Ok(Change {
            preview: self,
            outcomes: OnceCell::new(),
            is_confirmed: Cell::new(false),
            created: Instant::now(),
            work: Cell::new(Some(work)),
        })
    }
}

impl Outcome {
    fn of(target: Text, result: std::result::Result<Text, impl Into<Problem>>) -> Outcome {
        let (state, detail) = match result.map_err(Into::into) {
            Ok(detail) => (State::Done, detail),
            Err(Problem { may_be_done: true, text, .. }) => (State::Unknown, text),
            Err(Problem { text, .. }) => (State::Failed, text),
        };
        Outcome { target, state, detail }
    }
}

/// Returns all broker groups. Fails if any has no master, because a change would leave the groups inconsistent.
async fn all_masters(ctx: &RequestContext) -> Result<Vec<BrokerGroup>> {
    let cluster = ctx.reader().cluster().await?;
    match without_master(&cluster.brokers).join(", ").as_str() {
        "" => Ok(cluster.brokers.clone()),
        unavailable => Err(Problem::conflict(t!(
            "there is no master of {unavailable}; try again when it is back",
            "{unavailable} 没有主节点，请在其恢复后重试"
        ))),
    }
}

/// Reads and validates a topic or group name from a form field.
fn name(ctx: &RequestContext, field: &str, max_len: usize) -> Result<String> {
    let name = ctx.fields.required(field)?;
    if let Some('.' | '/') = illegal_character(name) {
        return Err(Problem::invalid(t!(
            "{field} is {name:?}; write % for each dot and %2F for each slash of a JMS name",
            "{field} 的值为 {name:?}；JMS 名称中的每个点请写成 %，每个斜杠请写成 %2F"
        )));
    }
    if name.len() > max_len || illegal_character(name).is_some() {
        return Err(Problem::invalid(t!(
            "{field} is {name:?}; use at most {max_len} letters, digits, _, -, % and |",
            "{field} 的值为 {name:?}；只能包含字母、数字、_、-、% 和 |，且不超过 {max_len} 个字符"
        )));
    }
    Ok(name.to_owned())
}

#[cfg(test)]
mod tests {
    use admin::AdminError;
    use client::CallError;

    use super::*;

    #[test]
    fn lost_response_is_unknown_and_unsent_request_is_failed() {
        let state = |error: CallError| {
            Outcome::of(
                Text::default(),
                Err::<Text, _>(AdminError::Server { operation: "reset".into(), source: error.into() }),
            )
            .state
        };
        assert_eq!(
            [CallError::Lost("b".into()), CallError::Full("b".into())].map(state),
            [State::Unknown, State::Failed]
        );
    }
}
