//! Errors that are returned to clients, with their response codes and remarks.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonError;
use protocol::requests::MissingField;

use crate::state::Rejected;

#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("this controller does not lead; {}", .0.as_ref().map_or("no leader is known, ask again".to_owned(), |leader| format!("ask {leader}")))]
    NotLeader(Option<String>),
    #[error("this life of the broker is not its latest; register again")]
    NotRegistered,
    #[error("no group {0} is known")]
    NoGroup(String),
    #[error("the request lacks the token of adminTokenFile")]
    NoToken,
    #[error(transparent)]
    Gate(#[from] access::Refused),
    #[error(
        "Gantry's controllers serve only Gantry's brokers; run Java brokers in a fixed mode or with their own controllers"
    )]
    JavaBroker,
    #[error(" request type {} not supported", .0.0)]
    Unsupported(RequestCode),
    #[error("{0}")]
    NotElected(String),
    #[error("{0}")]
    NotForgotten(String),
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Rejected(#[from] Rejected),
    #[error(transparent)]
    Field(#[from] MissingField),
    #[error("read the body: {0}")]
    Body(#[from] JsonError),
}

impl Refusal {
    pub fn code(&self) -> ResponseCode {
        match self {
            Refusal::NotLeader(_) => ResponseCode::CONTROLLER_NOT_LEADER,
            Refusal::NotRegistered => ResponseCode::CONTROLLER_BROKER_NEED_TO_BE_REGISTERED,
            Refusal::NoGroup(_) => ResponseCode::CONTROLLER_BROKER_METADATA_NOT_EXIST,
            Refusal::NoToken | Refusal::Gate(_) => ResponseCode::NO_PERMISSION,
            Refusal::Unsupported(_) => ResponseCode::REQUEST_CODE_NOT_SUPPORTED,
            Refusal::NotElected(_) => ResponseCode::CONTROLLER_ELECT_MASTER_FAILED,
            Refusal::NotForgotten(_) => ResponseCode::CONTROLLER_INVALID_CLEAN_BROKER_METADATA,
            Refusal::Field(_) => ResponseCode::SYSTEM_ERROR,
            Refusal::JavaBroker | Refusal::Invalid(_) | Refusal::Rejected(_) | Refusal::Body(_) => {
                ResponseCode::CONTROLLER_INVALID_REQUEST
            }
        }
    }
}
