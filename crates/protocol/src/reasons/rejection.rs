//! The cause of an error response, where RocketMQ's response code stands for several.

use super::NotDurable;
use crate::frame::ExtWriter;
use crate::requests::EncodeExt;

/// Why a Gantry server rejected a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    /// The user is over a quota on a rate. The request had no effect, and succeeds later.
    RateQuota,
    /// The name server has just started, so a broker may still register the topic.
    RegistrationPending,
    /// The message of a send is stored, but can still be lost.
    NotDurable(NotDurable),
}

impl Rejection {
    /// The custom field of the response.
    pub const FIELD: &str = "gantryReason";

    /// Returns the cause that a response's [field](Rejection::FIELD) names, if this release knows it.
    pub fn read(field: &str) -> Option<Rejection> {
        let all = [
            Rejection::RateQuota,
            Rejection::RegistrationPending,
            Rejection::NotDurable(NotDurable::Flush),
            Rejection::NotDurable(NotDurable::Replication),
        ];
        all.into_iter().find(|known| known.name() == field)
    }

    fn name(self) -> &'static str {
        match self {
            Rejection::RateQuota => "RateQuota",
            Rejection::RegistrationPending => "RegistrationPending",
            Rejection::NotDurable(NotDurable::Flush) => "NotFlushed",
            Rejection::NotDurable(NotDurable::Replication) => "NotReplicated",
        }
    }
}

impl EncodeExt for Option<Rejection> {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        if let Some(rejection) = self {
            w.text(Rejection::FIELD, rejection.name());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_cause_is_ignored() {
        assert_eq!(Rejection::read("RateQuota"), Some(Rejection::RateQuota));
        assert_eq!(Rejection::read("OfALaterRelease"), None);
    }
}
