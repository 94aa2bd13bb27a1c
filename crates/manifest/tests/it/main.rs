//! Integration tests of `manifest`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod api_versions;
mod bad_manifests;
mod good_manifests;
mod null_keys;
mod rejections;
mod rules;
mod safe_defaults;
mod served;
mod spaces;
