//! `gantry man`: generates manual pages.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;

/// Writes manual pages to a directory
///
/// They are gantry.1 and one page per command, such as gantry-up.1.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry man ~/.local/share/man/man1")]
pub struct Arguments {
    /// The directory; created if missing
    directory: PathBuf,
}

/// Writes the pages.
///
/// # Errors
/// The directory cannot be created or written to.
pub fn run(arguments: &Arguments, command: clap::Command) -> anyhow::Result<()> {
    let dir = &arguments.directory;
    let written = std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(command, dir));
    written.with_context(|| format!("write manual pages to {}", dir.display()))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_visible_command_has_a_page() {
        let dir = tempfile::tempdir().unwrap();
        let command = crate::Arguments::command();
        run(&Arguments { directory: dir.path().join("man1") }, command.clone()).unwrap();
        for command in command.get_subcommands() {
            let page = dir.path().join(format!("man1/gantry-{}.1", command.get_name()));
            assert_eq!(page.exists(), !command.is_hide_set(), "{}", page.display());
        }
        let page = std::fs::read_to_string(dir.path().join("man1/gantry-up.1")).unwrap();
        assert!(page.contains("port\\-offset"), "{page}");
    }
}
