//! How a server divides its memory limit. Every budget gets a fixed share of the limit, within a range of its own. What
//! the shares leave is for the program, its tables and its connections. "Memory limits" in docs/deploy/sizing.md has the
//! sum for each server.

use std::ops::RangeInclusive;

use crate::table::{Bytes, Setting};

/// The lowest limit at which a broker can serve messages of the default `maxMessageSize`.
pub const MIN_BROKER_BYTES: u64 = 256 << 20;
/// The lowest limit of a proxy, a gateway and the console.
pub const MIN_FRONTEND_BYTES: u64 = 128 << 20;
/// The lowest limit of a name server, a controller and a relay, which hold no messages.
pub const MIN_SERVER_BYTES: u64 = 64 << 20;

/// `maxBufferedBytes`.
pub const BUFFERS: Share = Share(4);
/// `archiveCacheBytes`.
pub const ARCHIVE_CACHE: Share = Share(8);
/// `tailCacheBytes`.
pub const TAIL_CACHE: Share = Share(16);
/// `maxClientStateBytes` and `mqttMaxFilterBytes`.
pub const CLIENT_STATE: Share = Share(16);
/// `maxAttributeBytes`.
pub const ATTRIBUTES: Share = Share(32);

/// A controller's buffers, which have no setting.
pub const CONTROLLER_BUFFERS: Budget = Budget { share: BUFFERS, bytes: 16 << 20..=32 << 20 };
/// Responses that are sent in parts.
pub const SPLIT_RESPONSES: Budget = Budget { share: Share(16), bytes: 0..=512 << 20 };
/// A broker's requests that wait for the disk.
pub const DISK_QUEUE: Budget = Budget { share: Share(64), bytes: 1 << 20..=64 << 20 };
/// The unsent requests of a proxy or a gateway to a broker. The largest frame always fits.
pub const BROKER_REQUESTS: Budget = Budget { share: Share(8), bytes: 16 << 20..=64 << 20 };
/// The large responses that a proxy or a gateway is reading from brokers.
pub const BROKER_RESPONSES: Budget = Budget { share: Share(8), bytes: 16 << 20..=256 << 20 };
/// A gateway's AMQP sessions and links, unless `maxBufferedBytes` is higher.
pub const AMQP_LINKS: Budget = Budget { share: Share(8), bytes: 0..=64 << 20 };
/// What the kernel holds for all clients that do not read.
pub const SEND_QUEUES: Budget = Budget { share: Share(16), bytes: 0..=u64::MAX };
/// What the kernel holds for one such client. The end of the range is Linux's default.
pub const SEND_QUEUE: Budget = Budget { share: Share(4096), bytes: 32 << 10..=4 << 20 };
/// What the kernel holds of one client that the server does not read. At the end of the range, the kernel decides: a
/// fixed size turns off its tuning, and `net.core.rmem_max` usually caps it at 416 KiB, which would slow distant clients.
pub const CLIENT_RECEIVE_BUFFER: Budget = Budget { share: Share(1024), bytes: 128 << 10..=512 << 10 };
/// The same for a connection to a broker. Brokers are near, and fill it for every client that does not read.
pub const BROKER_RECEIVE_BUFFER: Budget = Budget { share: Share(1024), bytes: 128 << 10..=2 << 20 };

/// One part in this many.
#[derive(Debug, Clone, Copy)]
pub struct Share(u64);

/// A budget that has no setting.
pub struct Budget {
    share: Share,
    bytes: RangeInclusive<u64>,
}

impl Budget {
    /// Returns the bytes that the budget gets of a memory limit.
    pub fn of(&self, limit: u64) -> u64 {
        (limit / self.share.0).clamp(*self.bytes.start(), *self.bytes.end())
    }

    /// Returns the bytes that the budget gets if memory is ample.
    pub fn max(&self) -> u64 {
        *self.bytes.end()
    }
}

impl Setting<Bytes> {
    /// Lowers the default to a share of the memory limit. A value that the user sets is not affected.
    pub fn within(self, share: Share, limit: u64) -> Self {
        let budget = Budget { share, bytes: *self.kind.0.start()..=self.default };
        self.with_default(budget.of(limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Binding, Reader, broker};

    fn buffers(limit: u64, given: &[(String, String)]) -> u64 {
        broker::maxBufferedBytes.within(BUFFERS, limit).read(&mut Reader::new(given))
    }

    #[test]
    fn a_default_follows_the_limit_within_its_range() {
        let defaults = [1 << 20, 256 << 20, 1 << 30, u64::MAX].map(|limit| buffers(limit, &[]) >> 20);
        assert_eq!(defaults, [16, 64, 256, 256]);
    }

    #[test]
    fn a_given_value_is_obeyed() {
        assert_eq!(buffers(256 << 20, &[("maxBufferedBytes".into(), "1GiB".into())]), 1 << 30);
    }

    #[test]
    fn the_budgets_of_the_smallest_broker_leave_a_quarter_of_its_limit() {
        let limit = MIN_BROKER_BYTES;
        let settings = [
            broker::maxBufferedBytes.within(BUFFERS, limit),
            broker::archiveCacheBytes.within(ARCHIVE_CACHE, limit),
            broker::tailCacheBytes.within(TAIL_CACHE, limit),
            broker::maxClientStateBytes.within(CLIENT_STATE, limit),
            broker::maxAttributeBytes.within(ATTRIBUTES, limit),
        ];
        let others = [SPLIT_RESPONSES, DISK_QUEUE, SEND_QUEUES].map(|budget| budget.of(limit));

        let sum: u64 = settings.iter().map(|setting| setting.default).chain(others).sum();
        assert!(sum <= limit / 4 * 3, "{sum}");
    }
}
