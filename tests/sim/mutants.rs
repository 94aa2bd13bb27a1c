//! Rules that are broken on purpose, to show that the simulation would notice. Each lies to the product's decisions, or
//! overrides them, where `env.breaks` asks for it; the product has no switch for any.

use Mutant::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    RemovalCountsBeforeItIsGranted,
    AdditionCountsWhenGranted,
    AnyAnswerEndsAnAddition,
    AddsWhoIsBehind,
    LevelWithoutEpochBegin,
    FloorIsEnoughToAcknowledge,
    NoFloor,
    ElectsOutsideTheSet,
    ElectsTheDoubtful,
    ElectsAnIdNotALife,
    NewMasterCutsToFlushed,
    RejoinsByLength,
    FollowsAnOlderEpoch,
    /// What a follower has of an earlier epoch counts as a report in this one.
    AcksOfAnyEpoch,
    NoZerosBehindACut,
    ForgetsItsDoubt,
    MetadataMarkStaysAfterACut,
    ReadsPastConfirmed,
    AloneWithoutALease,
    LeaseCountsFromTheAnswer,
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
    /// Says whether it loses nothing, but keeps a group from recovering.
    pub fn stops_the_group(self) -> bool {
        matches!(self, NeverRepairs | HidesAHangingDisk | FullDisksCannotLead)
    }
}

/// Each with a seed that finds it. A change of the rules may move that; the test then searches, and prints the new one.
pub const MUTANTS: [(Mutant, u64); 30] = [
    (RemovalCountsBeforeItIsGranted, 1),
    (AdditionCountsWhenGranted, 2),
    (AnyAnswerEndsAnAddition, 2),
    (AddsWhoIsBehind, 1),
    (LevelWithoutEpochBegin, 1),
    (FloorIsEnoughToAcknowledge, 0),
    (NoFloor, 13),
    (ElectsOutsideTheSet, 2),
    (ElectsTheDoubtful, 15),
    (ElectsAnIdNotALife, 1),
    (NewMasterCutsToFlushed, 1),
    (RejoinsByLength, 1),
    (FollowsAnOlderEpoch, 253),
    (AcksOfAnyEpoch, 11),
    (NoZerosBehindACut, 58),
    (ForgetsItsDoubt, 14),
    (MetadataMarkStaysAfterACut, 1),
    (ReadsPastConfirmed, 0),
    (AloneWithoutALease, 16),
    (LeaseCountsFromTheAnswer, 696),
    (AppendsAfterItsTerm, 2),
    (TopicAnsweredWithoutCopies, 0),
    (TrustsARestartedLog, 41),
    (CaughtUpWhenItJoins, 27),
    (NoChecksums, 21),
    (KeepsItsHoles, 177),
    (NeverRepairs, 5),
    (HidesAHangingDisk, 38),
    (FullDisksCannotLead, 4),
    (TrustsTheControllersClock, 0),
];
