//! The programs that `tests/setup` installs into the cache.

use std::env::var_os;
use std::path::PathBuf;
use std::process::Command;

/// Returns a command for a program in `$GANTRY_CACHE/bin` or, failing that, in `PATH`.
///
/// # Panics
/// When it is in neither.
pub fn tool(name: &str) -> Command {
    let path = var_os("PATH").unwrap_or_default();
    let directories = [cache().join("bin")].into_iter().chain(std::env::split_paths(&path));
    let found = directories.map(|directory| directory.join(name)).find(|program| program.is_file());
    Command::new(found.unwrap_or_else(|| panic!("{name} is not installed: run tests/setup compat")))
}

pub(crate) fn cache() -> PathBuf {
    let home = || PathBuf::from(var_os("HOME").expect("HOME is set")).join(".cache");
    let default = || var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from).join("gantry");
    var_os("GANTRY_CACHE").map_or_else(default, PathBuf::from)
}
