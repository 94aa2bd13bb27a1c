//! The commit log as this broker uses it. It knows no topics, groups or clients. From the top:
//!
//! | Module | Purpose |
//! |---|---|
//! | [`writes`] | appends, and when they are acknowledged |
//! | [`cursor`], `peers` | readers of system topics; connections to the masters of the other broker groups |
//! | [`replica`] | the [`replica::Replica`], which holds the store and the state below |
//! | [`role`], [`archive`] | the current role; what appends and reads need of the archive |
//! | [`flush_gate`] | keeps unflushed records from consumers |
//! | [`long_polling`], [`disk_pool`], [`rates`] | suspended pulls, threads for reads that block, and throughput |

pub mod archive;
pub mod cursor;
pub mod disk_pool;
pub mod flush_gate;
pub mod long_polling;
pub(crate) mod peers;
pub mod rates;
pub mod replica;
pub mod role;
pub mod writes;
