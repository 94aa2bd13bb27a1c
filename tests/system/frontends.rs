//! Tests that the users of a proxy or a gateway cannot starve each other.

pub mod fixture;
mod large_requests;
mod quotas;
mod shares;
