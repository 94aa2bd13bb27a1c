//! Request handlers: one file per data request, and administrative requests in `admin`.

pub mod admin;
pub mod auto_create;
pub mod cancel_timer;
pub mod clients;
pub mod consumer_offset;
pub mod lock_queues;
pub mod pull_message;
pub mod queue_offset;
pub mod recall_message;
pub mod resend;
pub mod resolved_transactions;
pub mod retry_topics;
pub mod send_back;
mod send_checks;
pub mod send_lite;
pub mod send_message;
pub mod send_reply;
pub mod store_dead_letters;
pub mod store_losses;
