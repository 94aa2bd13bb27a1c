//! Prints the troubleshooting page. `make generate` writes it to `docs/troubleshooting.md`.

fn main() {
    print!("{}", planner::reasons::page());
}
