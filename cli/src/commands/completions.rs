//! `gantry completions`: generates shell completion scripts.

use clap::Args;
use clap_complete::Shell;

/// Prints a shell completion script.
#[derive(Args)]
#[command(after_help = "Examples:
  mkdir -p ~/.local/share/bash-completion/completions
  gantry completions bash > ~/.local/share/bash-completion/completions/gantry")]
pub struct Arguments {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

/// Writes the script to standard output.
///
/// # Errors
/// Standard output cannot be written.
pub fn run(arguments: &Arguments, command: &mut clap::Command) -> anyhow::Result<()> {
    // Buffer first: `generate` panics when it writes to a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, command, "gantry", &mut script);
    Ok(crate::output::raw(&script)?)
}
