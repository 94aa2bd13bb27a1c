//! A consumer group passes a message that it has not received only by an administrator's command or by retention, and
//! then the loss is counted. Each test sends the requests of an official client, in an order that once broke this rule.

mod dead_letters;
mod filters;
mod full_disk;
mod retries;
mod skips;
mod starts;
mod transactions;
mod wire;
