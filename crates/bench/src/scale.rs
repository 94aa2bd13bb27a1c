//! Scalability benchmarks. Each compares a broker under one kind of stress with a baseline without it: many consumer
//! groups ([`groups`]), reads that miss the page cache ([`cold`]), background checksum verification ([`scrub`]), a long
//! backlog ([`backlog`]) and many client connections ([`connections`]).

pub mod backlog;
mod broker;
pub mod cold;
pub mod connections;
pub mod groups;
pub mod scrub;

const MIB: f64 = (1 << 20) as f64;
