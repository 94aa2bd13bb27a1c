//! Never built; `Cargo.toml` says why.
