//! Encoding and decoding of the RocketMQ wire protocol. Uses no sockets, clock, async or server code.
//!
//! - [`frame`]: framing; [`header`]: both header encodings, with custom fields in `ext_fields.rs` and the fast path
//!   for JSON in `json_header.rs`; [`codes`]: request and response codes
//! - [`requests`]: custom headers of requests and responses; [`bodies`]: their bodies; [`json`]: fastjson's dialect
//! - [`message`]: the stored record format; [`properties`]: message properties; [`timer`]: timer messages
//! - [`names`]: reserved topics and groups; [`listeners`]: the addresses of a broker
//! - [`reasons`]: typed warnings and causes of rejections
//! - [`listed_sends`]: what follows a rejected send on a fixed queue list
//! - [`signature`]: request signing
//! - [`pop`]: receipt handles and retry topics for POP; [`polls`]: long polls that a failover interrupts
//! - [`mqtt`]: the requests of gateways, in the [`binary`] encoding
//! - [`proxy_header`]: the PROXY protocol header of load balancers
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod binary;
pub mod bodies;
pub mod codes;
mod ext_fields;
pub mod frame;
pub mod header;
pub mod json;
mod json_header;
pub mod listed_sends;
pub mod listeners;
pub mod message;
pub mod mqtt;
pub mod names;
pub mod polls;
pub mod pop;
pub mod properties;
pub mod proxy_header;
pub mod reasons;
pub mod requests;
pub mod signature;
pub mod timer;
