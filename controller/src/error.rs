//! Errors that are returned to clients, with their response codes and remarks.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonError;
use protocol::requests::MissingField;

use crate::state::Rejected;

#[derive(Debug, thiserror::Error)]
pub enum ResponseError {
    #[error("this controller is not the leader; {}", .0.as_ref().map_or("no leader is known, try again".to_owned(), |leader| format!("the leader is {leader}")))]
    NotLeader(Option<String>),
    #[error("stale broker incarnation; register again")]
    NotRegistered,
    #[error("no group {0} is known")]
    NoGroup(String),
    #[error("the request lacks the token of adminTokenFile")]
    NoToken,
    #[error(transparent)]
    Unauthorized(#[from] access::AccessDenied),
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

impl ResponseError {
    pub fn code(&self) -> ResponseCode {
        match self {
            ResponseError::NotLeader(_) => ResponseCode::CONTROLLER_NOT_LEADER,
            ResponseError::NotRegistered => ResponseCode::CONTROLLER_BROKER_NEED_TO_BE_REGISTERED,
            ResponseError::NoGroup(_) => ResponseCode::CONTROLLER_BROKER_METADATA_NOT_EXIST,
            ResponseError::NoToken | ResponseError::Unauthorized(_) => ResponseCode::NO_PERMISSION,
            ResponseError::Unsupported(_) => ResponseCode::REQUEST_CODE_NOT_SUPPORTED,
            ResponseError::NotElected(_) => ResponseCode::CONTROLLER_ELECT_MASTER_FAILED,
            ResponseError::NotForgotten(_) => ResponseCode::CONTROLLER_INVALID_CLEAN_BROKER_METADATA,
            ResponseError::Field(_) => ResponseCode::SYSTEM_ERROR,
            ResponseError::JavaBroker
            | ResponseError::Invalid(_)
            | ResponseError::Rejected(_)
            | ResponseError::Body(_) => ResponseCode::CONTROLLER_INVALID_REQUEST,
        }
    }
}
