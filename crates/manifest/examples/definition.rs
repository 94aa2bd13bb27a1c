//! Prints the definition of `RocketMQCluster` for Kubernetes; `make generate` keeps it in `crds/`.
//! With the argument `documents`: the definitions of topics, groups and users.

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("documents") => print!("{}", manifest::documents::definitions_yaml()),
        _ => print!("{}", manifest::crd::definition_yaml()),
    }
}
