//! Helpers for the tests of every crate. It depends on no crate of Gantry, and only tests depend on it.
//!
//! - [`wait`]: polling for a condition, with one default deadline
//! - [`timed`]: upper bounds on wall-clock time, which only `make timed` enforces
//! - [`random`]: the seeded generator
//! - [`ports`]: port ranges for tests that run side by side
//! - [`light`]: the configuration of clusters and brokers in tests that are not about the defaults
//! - [`http`]: probes, metrics and admin requests
//! - `kubernetes`: a fake API server, with the feature of that name
//! - [`s3`]: a real S3 server, and a mock with the behaviour of other providers
//! - [`campaign`]: the seed and the scale, which `make chaos` varies
//! - [`tools`]: the programs that `tests/setup` installs

pub mod campaign;
pub mod http;
#[cfg(feature = "kubernetes")]
pub mod kubernetes;
pub mod light;
pub mod ports;
pub mod random;
pub mod retention;
pub mod s3;
pub mod segments;
pub mod timed;
pub mod tools;
pub mod wait;
