//! `gantry mqtt session prune`.

use std::time::Duration;

use admin::format::{self, count};
use admin::mqtt::{Home, MAX_PAGE};
use client::now_ms;
use indicatif::ProgressBar;
use protocol::mqtt::{SessionKey, SessionSummary};
use serde_json::json;

use crate::confirm::Confirm;
use crate::output::{self, Format};

pub async fn run(home: &Home, offline_for: Duration, confirm: Confirm, format: Format) -> anyhow::Result<()> {
    let offline_ms = i64::try_from(offline_for.as_millis()).unwrap_or(i64::MAX);
    let before_ms = now_ms().saturating_sub(offline_ms);
    let is_stale = |session: &SessionSummary| !session.is_connected && session.changed_ms <= before_ms;

    let stale = find(home, is_stale).await?;
    if !stale.is_empty() {
        let sessions = count(stale.len() as i64, "MQTT session");
        let warning = format!(
            "deleting {sessions}, offline for {} or longer, deletes their subscriptions, and their clients do not \
             receive the messages that wait for them",
            format::time(offline_ms)
        );
        confirm.ask(&format!("Delete {sessions}"), &[warning]).await?;
    }

    let mut deleted = 0;
    let progress = ProgressBar::new(stale.len() as u64);
    for key in progress.wrap_iter(stale.iter()) {
        // Its client may have returned during the confirmation.
        let current = home.find_sessions(&key.client_id, Some(&key.user)).await?;
        if current.iter().any(is_stale) && home.delete_session(key).await? {
            deleted += 1;
        }
    }
    progress.finish_and_clear();

    match format {
        Format::Text => output::line(&format!("{} deleted", count(deleted, "MQTT session")))?,
        Format::Json => output::json(&json!({ "deleted": deleted }))?,
    }
    Ok(())
}

async fn find(home: &Home, is_stale: impl Fn(&SessionSummary) -> bool) -> anyhow::Result<Vec<SessionKey>> {
    let mut stale = Vec::new();
    let mut after = None;
    loop {
        let page = home.sessions("", after, MAX_PAGE).await?;
        after = page.sessions.last().filter(|_| page.has_more).map(|last| last.key.clone());
        stale.extend(page.sessions.into_iter().filter(&is_stale).map(|session| session.key));
        if after.is_none() {
            return Ok(stale);
        }
    }
}
