//! Request handlers: one function per request, from a typed request to a typed reply or an error. The router does the
//! decoding and encoding.

pub mod admin;
pub mod broker_heartbeat;
pub mod get_queue_layouts;
pub mod get_route_info;
pub mod query_data_version;
pub mod register_broker;
pub mod sync_kv_config;
pub mod unregister_broker;
