//! Polls a Java master for state that is not in its log: consumer offsets, and its position for a
//! [takeover](crate::messaging::takeover).

use client::{Client, replica};
use tracing::warn;

use super::SlaveContext;
use crate::base::clock::blocking;
use crate::cluster::table_sync::{MissingEntries, SyncError, sync_offsets};
use crate::log::role::link::SlaveLink;
use crate::messaging::takeover::position::Position;

/// Keeps the saved position of a Java master up to date.
#[derive(Default)]
pub(super) struct JavaMaster {
    /// A fetched position, and the log offset that this slave must have flushed before saving it.
    pending: Option<(Position, u64)>,
    /// The last takeover obstacle that was logged.
    obstacle: Option<String>,
}

impl JavaMaster {
    /// Fetches the master's offsets and position once.
    pub async fn poll(
        &mut self,
        context: &SlaveContext,
        link: &SlaveLink,
        client: &Client,
    ) -> Result<(), SyncError> {
        self.save(context)?;

        let asked_ms = context.store.last_store_time();
        let mut settings = replica::settings(client).await?;
        let is_on = |name: &str| settings.get(name).is_some_and(|value| value == "true");
        if is_on("popConsumerKVServiceInit") && !is_on("popConsumerKVServiceEnable") {
            replica::pops_to_log(client).await?;
        }
        sync_offsets(context, link, client, MissingEntries::Remove).await?;

        let timers =
            if is_on("timerWheelEnable") { replica::timers(client).await? } else { Default::default() };
        settings.retain(|key, _| Position::needs_setting(key));
        let position = Position {
            incomplete: false,
            asked_ms,
            delay_offsets: replica::delay_offsets(client).await?,
            timer_offset: timers.master_timer_queue_offset.max(0) as u64,
            timer_read_ms: timers.last_read_time_ms,
            offsets: context.offsets.all().0,
            settings,
        };

        let obstacle = position.obstacle(&context.config);
        if let Some(reason) = obstacle.as_ref().filter(|_| obstacle != self.obstacle) {
            warn!("this slave could not take over: {reason}");
        }
        self.obstacle = obstacle;

        // Keep the pending position: a lagging slave would never reach the newest one.
        if self.pending.is_none() {
            self.pending = Some((position, replica::log_bounds(client).await?.end));
        }
        self.save(context)
    }

    fn save(&mut self, context: &SlaveContext) -> Result<(), SyncError> {
        if let Some((position, _)) = self.pending.take_if(|(_, end)| *end <= context.store.flushed_offset()) {
            blocking(|| position.save(&context.config))?;
        }
        Ok(())
    }
}
