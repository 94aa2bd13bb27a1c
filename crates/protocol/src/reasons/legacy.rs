//! Recovers reasons from the texts of releases that send no typed values. Do not add to this file.

use super::{Rejection, Warning};
use crate::codes::ResponseCode;
use crate::requests::REGISTRATION_PENDING;

/// Part of the controllers' rejection of a broker that has seen a later epoch than they know.
pub const STATE_OUTDATED: &str = "their state is outdated";

/// Parses warnings of the form `Reason: text` that are joined by `; `. A text may contain that separator.
pub fn warnings(joined: &str) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for part in joined.split("; ").filter(|part| !part.is_empty()) {
        match (split_reason(part), warnings.last_mut()) {
            (None, Some(Warning::Other { text, .. })) => *text = format!("{text}; {part}"),
            (split, _) => {
                let (reason, text) = split.unwrap_or(("", part));
                warnings.push(Warning::Other { reason: reason.to_owned(), text: text.to_owned() });
            }
        }
    }
    warnings
}

/// Returns whether a broker is not ready because the controllers know only an earlier epoch.
pub fn is_ahead_of_controllers(why_not_ready: &str) -> bool {
    why_not_ready.contains(STATE_OUTDATED)
}

pub(super) fn rejection(code: ResponseCode, remark: &str) -> Option<Rejection> {
    match code {
        ResponseCode::SYSTEM_BUSY | ResponseCode::FLOW_CONTROL => {
            let (_, quota) = remark.split_once(" exceeds its quota ")?;
            quota.contains("PerSecond=").then_some(Rejection::RateQuota)
        }
        ResponseCode::TOPIC_NOT_EXIST => {
            remark.contains(REGISTRATION_PENDING).then_some(Rejection::RegistrationPending)
        }
        _ => None,
    }
}

fn split_reason(entry: &str) -> Option<(&str, &str)> {
    entry.split_once(": ").filter(|(reason, _)| {
        reason.starts_with(char::is_uppercase) && reason.chars().all(char::is_alphanumeric)
    })
}
