//! Metrics per user. Only metered users have series, and the size limit of the user table bounds their number.

use std::sync::Arc;
use std::time::Instant;

use access::{Meter, Rate};

use crate::metrics::Families;

pub(super) fn write(meters: &[Arc<Meter>], out: &mut Families<'_>) {
    let now = Instant::now();
    out.counters(
        "gantry_user_bytes",
        "Message bytes that a user has sent (in) and received (out).",
        |emit| {
            for meter in meters {
                for (direction, rate) in [("in", Rate::SendBytes), ("out", Rate::ReceiveBytes)] {
                    emit(
                        &[("user", meter.user()), ("direction", direction)],
                        meter.usage(rate, now).amount as f64,
                    );
                }
            }
        },
    );
    out.counters("gantry_user_requests", "A user's requests, as requestsPerSecond counts them.", |emit| {
        for meter in meters {
            emit(&[("user", meter.user())], meter.usage(Rate::Requests, now).amount as f64);
        }
    });
    out.gauges("gantry_user_connections", "A user's open connections.", |emit| {
        meters.iter().for_each(|meter| emit(&[("user", meter.user())], meter.connections() as f64));
    });
    out.counters(
        "gantry_throttled_seconds",
        "Time that a user was over a quota, also in report mode.",
        |emit| {
            for meter in meters {
                for rate in Rate::ALL {
                    emit(
                        &[("user", meter.user()), ("quota", rate.name())],
                        meter.usage(rate, now).throttled.as_secs_f64(),
                    );
                }
            }
        },
    );
    out.counters("gantry_quota_rejections", "Requests and connections that a quota rejected.", |emit| {
        for meter in meters {
            let rates = Rate::ALL.map(|rate| (rate.name(), meter.usage(rate, now).rejections));
            for (quota, count) in
                rates.into_iter().chain([(Meter::CONNECTIONS, meter.rejected_connections())])
            {
                emit(&[("user", meter.user()), ("quota", quota)], count as f64);
            }
        }
    });
}
