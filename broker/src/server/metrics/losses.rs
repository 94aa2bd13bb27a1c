//! The metrics of messages that consumer groups have passed without consuming them.

use std::cmp::Reverse;

use daemon::metrics::Families;
use protocol::bodies::subscriptions::{LossCount, Losses};

use crate::catalog::state::Catalog;

/// The series of both counts, the latest loss first.
#[derive(Default)]
pub(super) struct LossSeries {
    deleted_unread: Vec<Series>,
    skipped: Vec<Series>,
}

struct Series {
    group: String,
    topic: String,
    count: LossCount,
}

impl LossSeries {
    /// Collects at most `limit` series of each count.
    pub fn measure(catalog: &Catalog, limit: usize) -> LossSeries {
        let live = catalog.live.load();
        let latest = |count_of: fn(Losses) -> LossCount| {
            let mut all = Vec::new();
            catalog.offsets.subscriptions.visit_losses(|group, topic, subscription| {
                let series = |count| Series { group: group.to_owned(), topic: topic.to_owned(), count };
                all.extend(count_of(subscription.losses_without(&live.other_groups)).if_any().map(series));
            });

            all.sort_by_key(|series| Reverse(series.count.last_time_ms));
            all.truncate(limit);
            all
        };
        LossSeries { deleted_unread: latest(|it| it.deleted_unread), skipped: latest(|it| it.skipped) }
    }

    /// Writes the metrics.
    pub fn write(&self, out: &mut Families<'_>) {
        let mut each = |name, help, all: &[Series], read: fn(LossCount) -> f64| {
            out.gauges(name, help, |emit| {
                for Series { group, topic, count } in all {
                    emit(&[("group", group), ("topic", topic)], read(*count));
                }
            });
        };
        let messages = |count: LossCount| count.messages as f64;
        let seconds = |count: LossCount| count.last_time_ms as f64 / 1e3;

        let help = "Messages that retention has deleted before a group consumed them.";
        each("gantry_broker_deleted_unread_messages", help, &self.deleted_unread, messages);
        let help = "When retention last deleted messages that a group had not consumed.";
        each("gantry_broker_deleted_unread_timestamp_seconds", help, &self.deleted_unread, seconds);
        let help = "Unread messages that an offset reset or a scale-in has made a group skip.";
        each("gantry_broker_skipped_messages", help, &self.skipped, messages);
    }
}
