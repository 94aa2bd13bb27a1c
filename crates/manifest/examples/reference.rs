//! Prints the field reference of the manifest; `make generate` writes it to `docs/reference/manifest.md`. With the argument
//! `documents`, prints the reference of topics, groups and users.

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("documents") => print!("{}", manifest::reference::documents_reference()),
        _ => print!("{}", manifest::reference::reference()),
    }
}
