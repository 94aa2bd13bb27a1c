//! `gantry completions`: what a shell needs to complete commands, options and their values.

use clap::Args;
use clap_complete::Shell;

/// Writes a script by which a shell completes this command.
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
/// It cannot be written.
pub fn run(arguments: &Arguments, command: &mut clap::Command) -> anyhow::Result<()> {
    // Into memory first: written straight to a pipe that somebody closed, it would panic.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, command, "gantry", &mut script);
    Ok(std::io::Write::write_all(&mut std::io::stdout(), &script)?)
}
