//! Deliberate rule violations that prove the simulation detects bugs. Each falsifies an input of the production logic
//! or overrides its result, at a call of `env.breaks`. Production code has no switch for them.

use Mutant::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    RemovalCountsBeforeItIsGranted,
    AdditionCountsWhenGranted,
    AnyAnswerEndsAnAddition,
    AddsWhoIsBehind,
    /// Treats a slave as caught up before it has reached the start of the epoch.
    LevelWithoutEpochBegin,
    /// Acknowledges at `minInSyncReplicas` copies instead of the whole sync state set.
    FloorIsEnoughToAcknowledge,
    /// Ignores `minInSyncReplicas`.
    NoFloor,
    ElectsOutsideTheSet,
    /// Elects a member after an unclean shutdown.
    ElectsTheDoubtful,
    /// Ignores the incarnation of the elected member.
    ElectsAnIdNotALife,
    NewMasterCutsToFlushed,
    RejoinsByLength,
    FollowsAnOlderEpoch,
    /// Counts a slave's log from an earlier epoch as a report in the current one.
    AcksOfAnyEpoch,
    NoZerosBehindACut,
    /// Clears the record of an unclean shutdown at startup.
    ForgetsItsDoubt,
    MetadataMarkStaysAfterACut,
    ReadsPastConfirmed,
    AloneWithoutALease,
    LeaseCountsFromTheAnswer,
    /// Appends a send that was validated in an earlier role generation.
    AppendsAfterItsTerm,
    TopicAnsweredWithoutCopies,
    TrustsARestartedLog,
    CaughtUpWhenItJoins,
    NoChecksums,
    KeepsItsHoles,
    NeverRepairs,
    HidesAHangingDisk,
    FullDisksCannotLead,
    TrustsTheControllersClock,
}

impl Mutant {
    /// Returns whether the mutant prevents recovery instead of losing data.
    pub fn stops_the_group(self) -> bool {
        matches!(self, NeverRepairs | HidesAHangingDisk | FullDisksCannotLead)
    }
}

/// Each mutant with a seed that detects it. If a rule change invalidates the seed, the test searches for a new one and
/// prints it.
pub const MUTANTS: [(Mutant, u64); 30] = [
    (RemovalCountsBeforeItIsGranted, 2),
    (AdditionCountsWhenGranted, 2),
    (AnyAnswerEndsAnAddition, 18),
    (AddsWhoIsBehind, 1),
    (LevelWithoutEpochBegin, 1),
    (FloorIsEnoughToAcknowledge, 0),
    (NoFloor, 13),
    (ElectsOutsideTheSet, 2),
    (ElectsTheDoubtful, 1),
    (ElectsAnIdNotALife, 1),
    (NewMasterCutsToFlushed, 1),
    (RejoinsByLength, 0),
    (FollowsAnOlderEpoch, 500),
    (AcksOfAnyEpoch, 33),
    (NoZerosBehindACut, 8),
    (ForgetsItsDoubt, 26),
    (MetadataMarkStaysAfterACut, 6),
    (ReadsPastConfirmed, 0),
    (AloneWithoutALease, 69),
    (LeaseCountsFromTheAnswer, 696),
    (AppendsAfterItsTerm, 5),
    (TopicAnsweredWithoutCopies, 0),
    (TrustsARestartedLog, 28),
    (CaughtUpWhenItJoins, 8),
    (NoChecksums, 58),
    (KeepsItsHoles, 174),
    (NeverRepairs, 5),
    (HidesAHangingDisk, 7),
    (FullDisksCannotLead, 4),
    (TrustsTheControllersClock, 0),
];
