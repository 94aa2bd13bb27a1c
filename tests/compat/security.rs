//! Black-box tests of TLS and access control.
//!
//! - `clients`: Apache's clients against `gantry up`; see README.md
//! - `members`: enabling, renewing and disabling TLS under load, and rejection of non-members
//! - `secured`: the certificates and the TLS settings for `members`

pub mod clients;
mod members;
mod secured;
