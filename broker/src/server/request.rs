//! A request that the authorizer has admitted, and what is decided about it before its handler runs.
//!
//! - [`classes`]: how each request code is treated; [`tenant`]: for whom it is served
//! - [`ownership`]: permissions on what it reaches without naming it; [`auth`]: who sent it

pub mod auth;
pub mod classes;
pub mod ownership;
pub mod tenant;

use std::sync::Arc;

use protocol::frame::FrameView;
use remoting::Peer;

use crate::server::broker::Broker;

/// A request that the authorizer has admitted.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub broker: &'a Arc<Broker>,
    pub peer: &'a Peer,
    pub frame: &'a FrameView<'a>,
    /// Whether the handler may wait for the disk. If not, it returns `ResponseError::pending`.
    pub may_block: bool,
}
