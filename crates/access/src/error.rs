//! Why a request is refused. Where Java has a remark, it is Java's: tools and applications match them.

use std::net::IpAddr;

use protocol::codes::ResponseCode;

/// Characters of a name that are repeated: anybody can send any.
const MAX_NAME: usize = 300;

/// Why the gate refuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The request names no user.
    Unsigned,
    /// There is no such user.
    UnknownUser,
    /// The user is disabled.
    Disabled,
    /// The signature is wrong.
    Signature,
    /// No entry matches.
    NoRight,
    /// The deciding entry is a `Deny`.
    Denied,
    /// What the request needs cannot be told.
    Malformed,
}

impl Reason {
    /// The labels in metrics and logs, in the order of the variants.
    pub const LABELS: [&str; 7] =
        ["unsigned", "unknown_user", "disabled", "signature", "no_right", "denied", "malformed"];

    /// Returns its label.
    pub fn label(self) -> &'static str {
        Self::LABELS[self as usize]
    }

    /// Says whether the caller has failed to prove who it is.
    pub fn is_authentication(self) -> bool {
        matches!(self, Reason::Unsigned | Reason::UnknownUser | Reason::Disabled | Reason::Signature)
    }
}

/// A refusal of the gate; its code is always NO_PERMISSION (16).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{remark}")]
pub struct Refused {
    /// Why.
    pub reason: Reason,
    /// The user that the request names, fit for a log; empty if it names none.
    pub user: String,
    remark: String,
}

impl Refused {
    /// Refuses a request without credentials.
    pub fn unsigned() -> Refused {
        Refused::new(Reason::Unsigned, "", |_| "username cannot be null.".to_owned())
    }

    pub(crate) fn unknown(user: &str) -> Refused {
        Refused::new(Reason::UnknownUser, user, |user| format!("User:{user} is not found."))
    }

    pub(crate) fn disabled(user: &str) -> Refused {
        Refused::new(Reason::Disabled, user, |user| format!("User:{user} is disabled."))
    }

    pub(crate) fn signature(user: &str) -> Refused {
        Refused::new(Reason::Signature, user, |_| "check signature failed.".to_owned())
    }

    pub(crate) fn malformed(user: &str, why: impl std::fmt::Display) -> Refused {
        Refused::new(Reason::Malformed, user, |_| format!("the request cannot be authorized: {why}."))
    }

    pub(crate) fn forbidden(reason: Reason, user: &str, resource: &str, from: IpAddr, why: &str) -> Refused {
        let resource = printable(resource);
        Refused::new(reason, user, |user| {
            format!("User:{user} has no permission to access {resource} from {from}, {why}.")
        })
    }

    #[cold]
    fn new(reason: Reason, user: &str, remark: impl FnOnce(&str) -> String) -> Refused {
        let user = printable(user);
        Refused { reason, remark: remark(&user), user }
    }
}

pub(crate) fn printable(name: &str) -> String {
    name.escape_debug().take(MAX_NAME).collect()
}

/// Why a change of users or rights is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{remark}")]
pub struct Invalid {
    /// The code of the answer.
    pub code: ResponseCode,
    /// Its remark.
    pub remark: String,
}

impl Invalid {
    pub(crate) fn new(remark: impl Into<String>) -> Invalid {
        Invalid { code: ResponseCode::NO_PERMISSION, remark: remark.into() }
    }
}
