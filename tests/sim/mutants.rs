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
    /// Follows any master without asking the controllers, and ignores its promised epoch, as a reverted disk would.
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
    (AnyAnswerEndsAnAddition, 32),
    (AddsWhoIsBehind, 1),
    (LevelWithoutEpochBegin, 12),
    (FloorIsEnoughToAcknowledge, 0),
    (NoFloor, 13),
    (ElectsOutsideTheSet, 0),
    (ElectsTheDoubtful, 25),
    (ElectsAnIdNotALife, 1),
    (NewMasterCutsToFlushed, 1),
    (RejoinsByLength, 0),
    (FollowsAnOlderEpoch, 17),
    (AcksOfAnyEpoch, 11),
    (NoZerosBehindACut, 20),
    (ForgetsItsDoubt, 3),
    (MetadataMarkStaysAfterACut, 5),
    (ReadsPastConfirmed, 0),
    (AloneWithoutALease, 69),
    (LeaseCountsFromTheAnswer, 180),
    (AppendsAfterItsTerm, 5),
    (TopicAnsweredWithoutCopies, 0),
    (TrustsARestartedLog, 12),
    (CaughtUpWhenItJoins, 27),
    (NoChecksums, 21),
    (KeepsItsHoles, 174),
    (NeverRepairs, 12),
    (HidesAHangingDisk, 9),
    (FullDisksCannotLead, 4),
    (TrustsTheControllersClock, 0),
];
