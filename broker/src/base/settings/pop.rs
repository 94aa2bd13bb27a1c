//! The settings of POP as typed values. Defaults, ranges and descriptions are in [`settings::broker`].

use protocol::bodies::assignment::MessageRequestMode;
use settings::{broker as key, config_struct};

config_struct! {
    /// POP settings. Changes require a restart.
    #[derive(Debug, Clone, PartialEq)]
    pub struct PopConfig {
        pub in_flight_per_queue: usize = key::popInflightMessageThreshold,
        pub in_flight: usize = key::maxPopInflightMessages,
        pub waiting_per_topic: usize = key::popPollingSize,
        pub waiting: usize = key::maxPopPollingSize,
        pub retry_topic_v2: bool = key::enableRetryTopicV2,
        pub keeps_retry_topic_v1: bool = key::keepRetryTopicV1,
        pub default_mode: MessageRequestMode =
            key::defaultMessageRequestMode.variants(&[MessageRequestMode::Pull, MessageRequestMode::Pop]),
    }
}
