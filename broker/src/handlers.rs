//! A file per data request, a file per noun for the small administrative ones.

pub mod admin;
pub mod clients;
pub mod consumer_offset;
pub mod first_send;
pub mod lock_queues;
pub mod pull_message;
pub mod queue_offset;
pub mod recall_message;
pub mod send_back;
pub mod send_message;
pub mod send_reply;
