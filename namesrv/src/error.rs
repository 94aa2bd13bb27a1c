//! Errors that are returned to clients, with their response codes and remarks. Both match Java RocketMQ's wherever it
//! rejects the same request.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::listeners::ParseListenersError;
use protocol::reasons::Rejection;
use protocol::requests::MissingField;

use crate::kv_config::ChangeError;
use crate::routes::RegisterError;

/// An error response. Its `Display` text is the remark.
#[derive(Debug, thiserror::Error)]
pub enum ResponseError {
    /// The request code is not supported.
    #[error(" request type {} not supported", .0.0)]
    Unsupported(RequestCode),
    /// A required field is missing.
    #[error(transparent)]
    Missing(#[from] MissingField),
    /// The body cannot be decoded.
    #[error("{0}")]
    BadBody(String),
    /// The body does not match its checksum.
    #[error("crc32 not match")]
    ChecksumMismatch,
    /// The addresses for additional listeners are invalid.
    #[error("gantryListeners: {0}")]
    BadListeners(#[from] ParseListenersError),
    /// The route table rejected the registration.
    #[error(transparent)]
    Register(#[from] RegisterError),
    /// No registered broker has the topic. Clients match the first words of the remark and show the rest to users.
    #[error(
        "No topic route info in name server for the topic: {0}\nSee https://rocketmq.apache.org/docs/bestPractice/06FAQ \
         for further details."
    )]
    TopicUnknown(String),
    /// No registered broker has the topic, but the server has just started and more brokers may be about to register.
    #[error(
        "No topic route info in name server for the topic: {0}\nIt has just started, and brokers register still: ask again."
    )]
    TopicNotKnownYet(String),
    /// A request that only brokers may send came from a peer that is not authenticated as a member.
    #[error("{}", daemon::tls::Reason::NotMember)]
    NotMember,
    /// Access control denied the request.
    #[error(transparent)]
    Unauthorized(#[from] access::AccessDenied),
    /// The server has just started, and brokers have not had time to register.
    #[error("name server not ready")]
    NotReady,
    /// No broker is registered, and `requireBrokers` is set. Its code is not `TOPIC_NOT_EXIST`, on which clients would
    /// forget the topic.
    #[error("no broker is registered at this name server: its site is a standby, or its brokers are down")]
    NoBrokers,
    /// The request is disabled by a setting.
    #[error("disable")]
    Disabled,
    /// A KV entry has no namespace or no key.
    #[error("namespace or key is null")]
    NoNamespaceOrKey,
    /// No such KV entry.
    #[error("No config item, Namespace: {namespace} Key: {key}")]
    NoConfigItem {
        /// The requested namespace.
        namespace: String,
        /// The requested key.
        key: String,
    },
    /// No such KV namespace.
    #[error("No config item, Namespace: {0}")]
    NoNamespace(String),
    /// The KV change failed.
    #[error(transparent)]
    KvChange(#[from] ChangeError),
    /// The setting is in `configBlackList`.
    #[error("Can not update config in black list.")]
    BlackListed,
    /// The setting cannot be changed to this value. The text gives the reason.
    #[error("{0}")]
    Setting(String),
}

impl ResponseError {
    /// Converts a missing namespace or key in a KV put (PUT_KV_CONFIG) to the error that Java RocketMQ returns.
    #[must_use]
    pub fn for_kv_put(error: Self) -> Self {
        match error {
            Self::Missing(MissingField("namespace" | "key")) => Self::NoNamespaceOrKey,
            other => other,
        }
    }

    /// Returns the cause, if Gantry's clients need more than the code.
    #[must_use]
    pub fn rejection(&self) -> Option<Rejection> {
        matches!(self, Self::TopicNotKnownYet(_)).then_some(Rejection::RegistrationPending)
    }

    /// Returns the response code.
    #[must_use]
    pub fn code(&self) -> ResponseCode {
        match self {
            Self::Unsupported(_) => ResponseCode::REQUEST_CODE_NOT_SUPPORTED,
            Self::TopicUnknown(_) | Self::TopicNotKnownYet(_) => ResponseCode::TOPIC_NOT_EXIST,
            Self::NoConfigItem { .. } | Self::NoNamespace(_) => ResponseCode::QUERY_NOT_FOUND,
            Self::BlackListed | Self::NotMember | Self::Unauthorized(_) => ResponseCode::NO_PERMISSION,
            Self::Missing(_)
            | Self::BadBody(_)
            | Self::ChecksumMismatch
            | Self::BadListeners(_)
            | Self::Register(_)
            | Self::NotReady
            | Self::NoBrokers
            | Self::Disabled
            | Self::NoNamespaceOrKey
            | Self::KvChange(_)
            | Self::Setting(_) => ResponseCode::SYSTEM_ERROR,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_and_remarks_match_java_rocketmq() {
        for (error, code, remark) in [
            (ResponseError::Unsupported(RequestCode(9999)), 3, " request type 9999 not supported"),
            (ResponseError::Missing(MissingField("topic")), 1, "the custom field <topic> is null"),
            (ResponseError::ChecksumMismatch, 1, "crc32 not match"),
            (ResponseError::Register(RegisterError::SingleTopicFirst), 1, "register broker failed"),
            (
                ResponseError::TopicUnknown("T".to_owned()),
                17,
                "No topic route info in name server for the topic: T\nSee \
                 https://rocketmq.apache.org/docs/bestPractice/06FAQ for further details.",
            ),
            (ResponseError::NotReady, 1, "name server not ready"),
            (ResponseError::Disabled, 1, "disable"),
            (ResponseError::NoNamespaceOrKey, 1, "namespace or key is null"),
            (
                ResponseError::NoConfigItem { namespace: "n".to_owned(), key: "k".to_owned() },
                22,
                "No config item, Namespace: n Key: k",
            ),
            (ResponseError::NoNamespace("n".to_owned()), 22, "No config item, Namespace: n"),
            (ResponseError::BlackListed, 16, "Can not update config in black list."),
        ] {
            assert_eq!((error.code().0, error.to_string().as_str()), (code, remark));
        }
    }
}
