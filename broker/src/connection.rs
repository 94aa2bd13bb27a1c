//! Client connections: reading requests, authorizing and routing them, and sending the responses.

pub mod accepted;
pub mod auth;
pub mod caller;
pub mod client_calls;
pub mod consumer_acks;
pub mod error;
pub(crate) mod forward;
pub mod identities;
pub mod moves;
mod origin;
pub mod ownership;
pub mod pending;
pub mod redirected;
pub mod requests;
pub mod response;
pub mod revocation;
pub mod router;
pub mod session;
mod storage_wait;
pub mod subscription_wait;
pub mod tenant;
pub(crate) mod throttle;
pub mod wake;
