//! `gantry dead-letters delete`: deletes the dead letters that a consumer group has now.

use admin::dead_letters::{self, QueueLetters};
use admin::format;
use anyhow::Context;
use clap::Args;
use client::routes::Routes;
use serde_json::json;

use super::group_name;
use crate::confirm::Confirm;
use crate::output::{self, Format};

#[derive(Args)]
pub struct Delete {
    /// The consumer group
    #[arg(value_parser = group_name)]
    group: String,
    /// Shows what would be deleted, and deletes nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
}

impl Delete {
    pub async fn run(&self, routes: &Routes, format: Format) -> anyhow::Result<()> {
        let group = &self.group;
        let queues = dead_letters::of_group(routes, group).await?;
        let count: i64 = queues.iter().map(QueueLetters::count).sum();
        let letters = format!("{} of group {group}", format::count(count, "dead letter"));

        if !self.dry_run && count > 0 {
            let warning =
                format!("deleting {letters} cannot be undone; gantry dead-letters show {group} lists them");
            self.confirm.require(&format!("Delete {letters}"), warning).await?;
            for queue in &queues {
                queue.delete(routes, group).await.context("not all dead letters were deleted")?;
            }
        }

        match format {
            Format::Json => {
                output::json(&json!({ "group": group, "letters": count, "dry_run": self.dry_run }))?
            }
            Format::Text if self.dry_run => output::line(&format!("would delete {letters}"))?,
            Format::Text => output::line(&format!("deleted {letters}"))?,
        }
        Ok(())
    }
}
