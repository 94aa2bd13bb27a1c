//! Errors of access control. Remarks equal Java RocketMQ's where it has one, because tools and applications match on
//! them.

use std::net::IpAddr;

use protocol::codes::ResponseCode;

/// Maximum number of characters of a name that errors and logs repeat. Names are untrusted input.
const MAX_NAME: usize = 300;

/// The reason why the authorizer rejects a request.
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
    /// No ACL entry grants the permission, or the user's privilege level is too low.
    NoPermission,
    /// The deciding entry is a `Deny`.
    Denied,
    /// The request is too malformed to determine what it requires.
    Malformed,
}

impl Reason {
    /// The labels in metrics and logs, in the order of the variants.
    pub const LABELS: [&str; 7] =
        ["unsigned", "unknown_user", "disabled", "signature", "no_right", "denied", "malformed"];

    /// Returns the label for metrics and logs.
    pub fn label(self) -> &'static str {
        Self::LABELS[self as usize]
    }
}

/// A rejection by the authorizer. Its response code is always NO_PERMISSION (16).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{remark}")]
pub struct AccessDenied {
    pub reason: Reason,
    /// The user that the request names, escaped and truncated for logging. Empty if it names none.
    pub user: String,
    remark: String,
}

impl AccessDenied {
    /// Creates the error for a request without credentials.
    pub fn unsigned() -> AccessDenied {
        AccessDenied::new(Reason::Unsigned, "", |_| "username cannot be null.".to_owned())
    }

    /// Appends a sentence. The beginning of the remark, on which tools match, stays the same.
    pub(crate) fn with_hint(mut self, hint: Option<&str>) -> AccessDenied {
        self.remark.extend(hint.into_iter().flat_map(|hint| [" ", hint]));
        self
    }

    pub(crate) fn unknown(user: &str) -> AccessDenied {
        AccessDenied::new(Reason::UnknownUser, user, |user| format!("User:{user} is not found."))
    }

    pub(crate) fn disabled(user: &str) -> AccessDenied {
        AccessDenied::new(Reason::Disabled, user, |user| format!("User:{user} is disabled."))
    }

    pub(crate) fn signature(user: &str) -> AccessDenied {
        AccessDenied::new(Reason::Signature, user, |_| "check signature failed.".to_owned())
    }

    pub(crate) fn malformed(user: &str, detail: impl std::fmt::Display) -> AccessDenied {
        AccessDenied::new(Reason::Malformed, user, |_| format!("the request cannot be authorized: {detail}."))
    }

    pub(crate) fn forbidden(
        reason: Reason,
        user: &str,
        resource: &str,
        from: IpAddr,
        detail: &str,
    ) -> AccessDenied {
        let resource = printable(resource);
        AccessDenied::new(reason, user, |user| {
            format!("User:{user} has no permission to access {resource} from {from}, {detail}.")
        })
    }

    #[cold]
    fn new(reason: Reason, user: &str, remark: impl FnOnce(&str) -> String) -> AccessDenied {
        let user = printable(user);
        AccessDenied { reason, remark: remark(&user), user }
    }
}

pub(crate) fn printable(name: &str) -> String {
    name.escape_debug().take(MAX_NAME).collect()
}

/// The error for an invalid change of a user or an ACL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{remark}")]
pub struct InvalidEdit {
    /// The response code.
    pub code: ResponseCode,
    /// The remark of the response.
    pub remark: String,
}

impl InvalidEdit {
    pub(crate) fn new(remark: impl Into<String>) -> InvalidEdit {
        InvalidEdit { code: ResponseCode::NO_PERMISSION, remark: remark.into() }
    }
}
