//! JSON bodies of requests and responses, one file per body, with Java's field names.
//!
//! Decoding is lenient: missing fields get Java's defaults and unknown ones are ignored. Encoding matches fastjson:
//! fields are in alphabetical order, absent values are omitted, and empty collections are written because RocketMQ's
//! tools iterate over them.

// Fields use the protocol's names and are documented only where the name is not enough.

pub mod acl;
pub mod archive;
pub mod assignment;
pub mod batch_ack;
pub mod broker_member_group;
pub mod broker_stats;
pub mod check_client;
pub mod cluster_info;
mod codecs;
pub mod connection;
pub mod consume_queue;
pub mod consumer_list;
pub mod consumer_status;
pub mod controller_status;
pub mod data_version;
pub mod disk_usage;
pub mod epoch_cache;
pub mod failover;
pub mod group_lag;
pub mod group_list;
pub mod ha_runtime_info;
pub mod heartbeat;
pub mod join;
pub mod kv_history;
pub mod kv_table;
pub mod lite;
pub mod lock;
pub mod message_queue;
pub mod message_state;
pub mod offsets;
pub mod open_transactions;
pub mod presence;
pub mod proxied;
pub mod queue_layout;
pub mod read_history;
pub mod register_broker;
pub mod replicas_info;
pub mod reset_offset;
pub mod resolved_transactions;
pub mod route;
pub mod running_info;
pub mod stats;
pub mod subscription_group;
pub mod subscriptions;
pub mod time_span;
pub mod timer;
pub mod topic_config;
pub mod topic_list;
pub mod topic_queue_mapping;
pub mod topic_restore;

#[cfg(test)]
mod tests;
