//! Never built; `Cargo.toml` says why.

fn main() {}
