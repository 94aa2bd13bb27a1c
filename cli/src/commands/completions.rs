//! `gantry completions`: generates shell completion scripts.

use clap::Args;
use clap_complete::Shell;

/// Prints a shell completion script.
///
/// For bash: gantry completions bash > ~/.local/share/bash-completion/completions/gantry
#[derive(Args)]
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
    Ok(std::io::Write::write_all(&mut std::io::stdout(), &script)?)
}
