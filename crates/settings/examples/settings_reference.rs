//! Prints the reference of all settings. `make generate` writes it to `docs/reference/settings.md`.

fn main() {
    print!("{}", settings::reference());
}
