//! `gantry man`: the manual of this command as `man` reads it.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;

/// Writes manual pages into a folder: gantry.1, and one for each command such as gantry-up.1.
///
/// Where man finds them: gantry man ~/.local/share/man/man1
#[derive(Args)]
pub struct Arguments {
    /// The folder; made if it is not there
    folder: PathBuf,
}

/// Writes the pages.
///
/// # Errors
/// The folder cannot be made or written to.
pub fn run(arguments: &Arguments, command: clap::Command) -> anyhow::Result<()> {
    let folder = &arguments.folder;
    let written = std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(command, folder));
    written.with_context(|| format!("write manual pages to {}", folder.display()))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_command_that_is_shown_has_a_page() {
        let folder = tempfile::tempdir().unwrap();
        let command = crate::Arguments::command();
        run(&Arguments { folder: folder.path().join("man1") }, command.clone()).unwrap();
        for command in command.get_subcommands() {
            let page = folder.path().join(format!("man1/gantry-{}.1", command.get_name()));
            assert_eq!(page.exists(), !command.is_hide_set(), "{}", page.display());
        }
        let page = std::fs::read_to_string(folder.path().join("man1/gantry-up.1")).unwrap();
        assert!(page.contains("port\\-offset"), "{page}");
    }
}
