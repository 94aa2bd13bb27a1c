//! The cause of an error response, where RocketMQ's response code stands for several.

use super::legacy;
use crate::codes::ResponseCode;
use crate::frame::ExtWriter;
use crate::requests::EncodeExt;

/// Why a Gantry server rejected a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    /// The user is over a quota on a rate. The request had no effect, and succeeds later.
    RateQuota,
    /// The name server has just started, so a broker may still register the topic.
    RegistrationPending,
}

impl Rejection {
    /// The custom field of the response.
    pub const FIELD: &str = "gantryReason";

    /// Returns the cause of a response from its [field](Rejection::FIELD), or from the remark of an older server.
    pub fn read(code: ResponseCode, field: Option<&str>, remark: &str) -> Option<Rejection> {
        let Some(field) = field else { return legacy::rejection(code, remark) };
        [Rejection::RateQuota, Rejection::RegistrationPending].into_iter().find(|known| known.name() == field)
    }

    fn name(self) -> &'static str {
        match self {
            Rejection::RateQuota => "RateQuota",
            Rejection::RegistrationPending => "RegistrationPending",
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
    fn remark_decides_only_without_the_field() {
        let over_rate = "User:ann exceeds its quota requestsPerSecond=1 on this server";
        let cases = [
            (Some("RateQuota"), "other words", Some(Rejection::RateQuota)),
            (Some("OfALaterRelease"), over_rate, None),
            (None, over_rate, Some(Rejection::RateQuota)),
            (None, "User:ann exceeds its quota connections=1 on this server", None),
        ];
        for (field, remark, expected) in cases {
            assert_eq!(
                Rejection::read(ResponseCode::SYSTEM_BUSY, field, remark),
                expected,
                "{field:?} {remark}"
            );
        }
    }
}
