//! Prints the CRD of `RocketMQCluster`; `make generate` writes it to `crds/`. With the argument `documents`, prints the
//! CRDs of topics, groups and users.

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("documents") => print!("{}", manifest::documents::definitions_yaml()),
        _ => print!("{}", manifest::crd::definition_yaml()),
    }
}
