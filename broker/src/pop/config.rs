//! The settings of POP as typed values. Defaults, ranges and descriptions are in [`settings::broker`].

use daemon::config::Reader;
use protocol::bodies::assignment::MessageRequestMode;

const MODES: &[(&str, MessageRequestMode)] =
    &[("PULL", MessageRequestMode::Pull), ("POP", MessageRequestMode::Pop)];

/// All of them need a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct PopConfig {
    /// `popInflightMessageThreshold`: messages in flight per group and queue; at the limit, pops skip the queue. Default
    /// 10000, 1 to 1000000.
    pub in_flight_per_queue: usize,
    /// `maxPopInflightMessages`: the same for the whole broker. Default 1000000, 1 to 10000000.
    pub in_flight: usize,
    /// `popPollingSize`: pops of one group that wait for one topic; further ones get POLLING_FULL. Default 1024, 1 to
    /// 1000000.
    pub waiting_per_topic: usize,
    /// `maxPopPollingSize`: the same for the whole broker. Default 100000, 1 to 10000000.
    pub waiting: usize,
    /// `enableRetryTopicV2`: whether retries go to `%RETRY%group+topic` instead of `%RETRY%group_topic`. Both are read.
    /// Default false.
    pub retry_topic_v2: bool,
    /// `defaultMessageRequestMode`: `PULL` or `POP`, for consumers that ask the broker for their queues and have no mode of
    /// their own. Default `PULL`.
    pub default_mode: MessageRequestMode,
}

impl PopConfig {
    pub(crate) fn read(read: &mut Reader<'_>) -> Self {
        Self {
            in_flight_per_queue: read.number("popInflightMessageThreshold", 10_000, 1..=1_000_000),
            in_flight: read.number("maxPopInflightMessages", 1_000_000, 1..=10_000_000),
            waiting_per_topic: read.number("popPollingSize", 1024, 1..=1_000_000),
            waiting: read.number("maxPopPollingSize", 100_000, 1..=10_000_000),
            retry_topic_v2: read.boolean("enableRetryTopicV2", false),
            default_mode: read.choice("defaultMessageRequestMode", MessageRequestMode::Pull, MODES),
        }
    }

    pub(crate) fn to_properties(&self) -> [(&'static str, String); 6] {
        let mode = MODES.iter().find(|(_, mode)| *mode == self.default_mode).map_or("", |(word, _)| word);
        [
            ("popInflightMessageThreshold", self.in_flight_per_queue.to_string()),
            ("maxPopInflightMessages", self.in_flight.to_string()),
            ("popPollingSize", self.waiting_per_topic.to_string()),
            ("maxPopPollingSize", self.waiting.to_string()),
            ("enableRetryTopicV2", self.retry_topic_v2.to_string()),
            ("defaultMessageRequestMode", mode.to_owned()),
        ]
    }
}
