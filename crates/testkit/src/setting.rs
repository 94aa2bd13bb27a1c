//! Sizes and seeds from the environment. `docs/internals/fault-testing.md` lists the variables.

/// Returns the number in the variable `name`, `default` when it is not set.
///
/// # Panics
/// When the value is not a number.
pub fn setting(name: &str, default: u64) -> u64 {
    let text = std::env::var(name).ok();
    text.map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}
