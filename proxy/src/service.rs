//! The RPCs of `apache.rocketmq.v2.MessagingService`. A unary handler takes a request and returns a response or an
//! error; a response without a status is OK.

pub mod ack;
mod departure;
mod group_start;
pub mod heartbeat;
pub mod lite;
mod poll;
mod pop;
pub mod recall;
pub mod receive;
pub mod route;
pub mod send;
mod settings;
pub mod telemetry;
pub mod transaction;
