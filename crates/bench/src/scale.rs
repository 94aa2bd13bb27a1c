//! Gantry in a hard case beside Gantry in an easy one: [`groups`], [`cold`], [`scrub`],  [`backlog`], [`connections`].

pub mod backlog;
mod broker;
pub mod cold;
pub mod connections;
pub mod groups;
pub mod scrub;

const MIB: f64 = (1 << 20) as f64;
