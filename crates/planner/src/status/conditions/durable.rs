//! The `Durable` condition: whether the manifest's values keep every acknowledged message. `Redundant` reports the
//! replicas as they are now.

use crate::status::conditions::{ConditionState, View, state};
use crate::weaknesses::{self, Weakness};

impl View<'_, '_> {
    pub(super) fn durable(&self) -> ConditionState {
        match self.describe(&weaknesses::of_durability(self.desired.validated)) {
            Some(text) => state("False", "MayLoseMessages", text),
            None => state(
                "True",
                "KeepsMessages",
                "with these values, acknowledged messages survive a power cut, a lost disk and a full disk",
            ),
        }
    }

    /// Describes weaknesses, with a remedy that works where the cluster runs.
    pub(super) fn describe(&self, found: &[Weakness]) -> Option<String> {
        if self.desired.observed.is_local {
            weaknesses::sentence(found)
        } else {
            weaknesses::sentence_with_patch(self.desired.validated, found)
        }
    }
}
