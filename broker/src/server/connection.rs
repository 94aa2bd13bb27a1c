//! Client connections: reading requests, routing them, and sending the responses.
//!
//! - [`session`]: the entry point of every frame; [`router`]: from a request code to its handler; `forward`: requests for
//!   the master on another member; `origin`: the client behind a proxy; `pop_sender`: the kind of client that pops; `throttle`: quotas
//! - [`pending`]: responses that are sent later; [`consumer_acks`], `storage_wait`, [`subscription_wait`]: what they wait for
//! - [`moves`], [`redirected`]: which connections should end; `ending`: how one ends
//! - [`revocation`]: withdrawn permissions

pub mod consumer_acks;
mod ending;
pub(crate) mod forward;
pub mod moves;
mod origin;
pub mod pending;
mod pop_sender;
pub mod redirected;
pub mod revocation;
pub mod router;
pub mod session;
mod storage_wait;
pub mod subscription_wait;
pub(crate) mod throttle;
