//! The metrics `gantry_broker_archive_*`. A broker without an archive exports none of them.

use std::sync::Arc;

use daemon::metrics::Metrics;
use protocol::bodies::archive::ArchiveRole;

use super::{ArchiveContext, status};

/// Adds the metrics.
pub fn register(metrics: &Metrics, context: &Arc<ArchiveContext>) {
    let context = Arc::downgrade(context);
    metrics.families(move |out| {
        let Some(status) = context.upgrade().and_then(|context| status::build(&context)) else { return };
        let mut gauge = |name: &str, help: &str, value: Option<f64>| {
            value.inspect(|value| out.gauge(name, help, *value));
        };

        let help = "On a master, the age of the oldest message that may not be archived. On a standby, of its state.";
        gauge("gantry_broker_archive_lag_seconds", help, status.lag_ms.map(|ms| ms as f64 / 1000.0));
        let help = "On a master, the log that is not archived. On a standby, the archived log that it lacks.";
        gauge("gantry_broker_archive_lag_bytes", help, status.lag_bytes.map(|bytes| bytes as f64));
        let help = "The log that retention may not delete, because it is not in a pack yet.";
        gauge("gantry_broker_archive_held_bytes", help, Some(status.held_bytes as f64));
        gauge("gantry_broker_archive_bytes", "Size of the broker group's archive.", Some(status.bytes as f64));
        let help = "On a master, the size of the stranded messages that wait in the archive to be sent again.";
        let unsent = status.unsent_bytes.as_ref().map(|groups| groups.values().sum::<u64>() as f64);
        gauge("gantry_broker_archive_stranded_bytes", help, unsent);

        let seconds = |ms: Option<i64>| ms.map(|ms| ms as f64 / 1000.0);
        let help = "The earliest time that can be restored.";
        gauge("gantry_broker_archive_restorable_from_timestamp_seconds", help, seconds(status.restorable_from_ms));
        let help = "The latest time that can be restored.";
        gauge("gantry_broker_archive_restorable_to_timestamp_seconds", help, seconds(status.restorable_to_ms));
        let help = "On a master, when it last completed a check of the archive's objects.";
        gauge("gantry_broker_archive_checked_timestamp_seconds", help, seconds(status.checked_ms));
        let help = "Unused objects that the storage did not delete in the master's last check.";
        let undeleted = status.undeleted.as_ref().map_or(0, |undeleted| undeleted.objects);
        gauge("gantry_broker_archive_undeleted_objects", help, Some(undeleted as f64));

        let help = "1 while the broker follows the archive of another cluster.";
        gauge("gantry_broker_archive_standby", help, Some(f64::from(status.role == ArchiveRole::Standby)));
        out.gauges("gantry_broker_archive_problem", "1 for the current reason of the condition Archived.", |emit| {
            status.reason.inspect(|reason| emit(&[("reason", &format!("{reason:?}"))], 1.0));
        });

        out.counters("gantry_broker_archive_requests", "Requests to the storage.", |emit| {
            for (operation, result, count) in archive::group::requests() {
                emit(&[("operation", operation), ("result", result)], count as f64);
            }
        });
    });
}
