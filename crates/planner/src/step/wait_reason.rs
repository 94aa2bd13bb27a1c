//! The reasons for which a plan waits, or rejects a manifest. `reasons.rs` has the meaning and remedy of each.

use std::fmt;

macro_rules! wait_reasons {
    ($($name:ident,)*) => {
        /// The reason of a [`super::Waiting`]. Conditions and events show the name of the variant.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum WaitReason {
            $($name,)*
        }

        impl WaitReason {
            /// Returns the word that conditions and events use.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(WaitReason::$name => stringify!($name),)*
                }
            }
        }
    };
}

// In alphabetical order, because waits are sorted by their reason.
wait_reasons! {
    AwaitingApproval,
    Blocked,
    BrokerFault,
    ClockSkew,
    ConnectionLimit,
    Creating,
    Deleting,
    DiskFailing,
    Draining,
    ExpansionUnsupported,
    ForbiddenConfigKey,
    IdleGroup,
    InvalidSpec,
    LastWritableGroup,
    ListenerWithoutAddress,
    LogDamaged,
    LogIncomplete,
    LogRepaired,
    MovingKeys,
    MqttHomeGroup,
    NameCollision,
    NoControllerLeader,
    NodeLost,
    NotItsTurn,
    ObservationFailed,
    OrderedTopic,
    PlacedTopic,
    PossibleLoss,
    Refused,
    RequestRefused,
    RetainedMessages,
    RollingOut,
    ScalingIn,
    ScalingOut,
    SecretMissing,
    SecretUnusable,
    Securing,
    ShrinkRefused,
    SpecIgnored,
    StateLost,
    StepFailed,
    Stopped,
    StoragePressure,
    StoreIdentityMismatch,
    Stuck,
    SwitchingRelays,
    TableDamaged,
    TableNearLimit,
    TimedOut,
    UnknownConfigKey,
    UnknownGroupIndex,
    UnsupportedVersionJump,
    VolumeLost,
    WindowClosed,
    WriteFailed,
}

impl From<manifest::Reason> for WaitReason {
    fn from(reason: manifest::Reason) -> WaitReason {
        match reason {
            manifest::Reason::InvalidSpec => WaitReason::InvalidSpec,
            manifest::Reason::UnknownConfigKey => WaitReason::UnknownConfigKey,
            manifest::Reason::ForbiddenConfigKey => WaitReason::ForbiddenConfigKey,
        }
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}
