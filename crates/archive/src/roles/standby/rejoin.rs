//! Turns a former primary into a standby, after it has saved the messages that only its log has.

use protocol::bodies::archive::{ArchiveReason, ArchiveRole};
use tracing::warn;

use super::Standby;
use crate::roles::{Host, View};
use crate::state::Ownership;
use crate::{Journal, Result, claim, compare, stranded};

impl<H: Host> Standby<'_, H> {
    /// Records that the log may be replaced by the archive's. Returns false while it has messages that exist nowhere else.
    pub(super) async fn give_up_log(
        &mut self,
        journal: &Journal,
        current: &Ownership,
        rejoin: &str,
    ) -> Result<bool> {
        let host = self.host;
        let group = journal.group();
        let state = journal.state();
        let record = host.saved().record;
        if !host.bounds().is_empty() && self.stranded_from.is_none() {
            let common = compare::common_end(group, &state.timeline, host).await?;
            self.stranded_from =
                claim::stranded_from(state, &record, (host.bounds(), host.last_epoch()), common);
        }

        if let Some(from) = self.stranded_from {
            let bytes = host.bounds().end - from;
            if rejoin != current.token() {
                host.publish(View::Known { group: group.clone(), state: state.clone() });
                let message = format!(
                    "another cluster was promoted, and the archive lacks the last {bytes} bytes of this log; to save them there and become a standby, run: gantry rejoin"
                );
                host.activity().stranded_bytes = Some(bytes);
                self.report(ArchiveRole::Standby, ArchiveReason::Diverged, &message);
                return Ok(false);
            }

            stranded::save(group, host, from, self.host.nonce()).await?;
            warn!(
                from,
                bytes,
                "saved the end of the log that the archive lacked; to send its messages again, run: gantry restore --stranded"
            );
            host.activity().stranded_bytes = None;
        }

        host.save(|saved| {
            saved.record.following = true;
            saved.record.archive = Some(current.claim.archive.clone());
        })?;
        Ok(true)
    }
}
