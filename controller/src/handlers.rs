//! Request handlers, grouped by the kind of client.

pub mod brokers;
pub mod mqadmin;

use remoting::Reply;

use crate::controller::Controller;
use crate::error::ResponseError;

pub type ReplyResult = Result<Reply, ResponseError>;

fn check_cluster(controller: &Controller, cluster: &str) -> Result<(), ResponseError> {
    let own = &controller.settings.config.cluster;
    if cluster == own {
        Ok(())
    } else {
        Err(ResponseError::Invalid(format!(
            "these are the controllers of cluster {own}, not {cluster}; check the address"
        )))
    }
}
