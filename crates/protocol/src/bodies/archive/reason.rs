//! Encodes an [`ArchiveReason`] for readers of any release.
//!
//! Operators and CLIs reject a broker's whole status if they do not know its `reason`. So that
//! field has the closest reason that they know, and any later one is in `exactReason`.

use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::ArchiveReason;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fields<Exact> {
    reason: Option<ArchiveReason>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exact_reason: Option<Exact>,
}

pub(super) fn serialize<S: Serializer>(exact: &Option<ArchiveReason>, out: S) -> Result<S::Ok, S::Error> {
    let reason = exact.map(known_to_all);
    Fields { reason, exact_reason: exact.filter(|_| *exact != reason) }.serialize(out)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Option<ArchiveReason>, D::Error> {
    let fields = Fields::<String>::deserialize(input)?;
    let parse = |name: String| ArchiveReason::deserialize(StrDeserializer::<Error>::new(&name)).ok();
    Ok(fields.exact_reason.and_then(parse).or(fields.reason))
}

fn known_to_all(reason: ArchiveReason) -> ArchiveReason {
    use ArchiveReason::*;

    match reason {
        ArchiveEmpty => ArchiveMismatch,
        ArchiveIncomplete => ArchiveDamaged,
        AwaitingJournal => ArchiveBehind,
        AwaitingStandby => HandingOver,
        PromotionRefused => NotRestorable,
        // Never add to these.
        Backfilling | ArchiveBehind | ArchiveUnsupported | ArchiveMismatch | ArchiveDamaged
        | ArchiveKeyMissing | NotRestorable | Restoring | Standby | HandingOver | Diverged => reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bodies::archive::ArchiveStatus;
    use crate::json::{self, JsonBody};

    #[test]
    fn a_later_reason_is_sent_next_to_one_that_every_release_knows() {
        for (reason, expected) in [
            (None, [None, None]),
            (Some(ArchiveReason::Standby), [Some("Standby"), None]),
            (Some(ArchiveReason::ArchiveEmpty), [Some("ArchiveMismatch"), Some("ArchiveEmpty")]),
        ] {
            let status = ArchiveStatus { reason, lag_ms: Some(7), ..ArchiveStatus::default() };
            let sent = json::parse(&status.encode()).unwrap();

            assert_eq!([sent["reason"].as_str(), sent["exactReason"].as_str()], expected);
            assert_eq!(json::from_slice::<ArchiveStatus>(&status.encode()).unwrap(), status);
        }
    }

    #[test]
    fn a_reason_of_a_later_release_is_read_as_the_closest_known_one() {
        let text = br#"{"reason":"ArchiveBehind","exactReason":"Later","later":[1]}"#;
        assert_eq!(
            json::from_slice::<ArchiveStatus>(text).unwrap().reason,
            Some(ArchiveReason::ArchiveBehind)
        );
    }
}
