//! Asks for confirmation before a destructive change. Without a terminal, it only prints the warnings.

use std::io::{self, IsTerminal, Write};

use admin::format::one_line;
use anyhow::{Context, bail, ensure};
use clap::Args;

use crate::output;

#[derive(Args, Clone, Copy, Default)]
#[group(skip)]
pub struct Confirm {
    /// Does not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl Confirm {
    /// Prints the warnings. On a terminal, and without `--yes`, then asks whether to perform `action`.
    ///
    /// # Errors
    /// The answer is not yes.
    pub async fn ask(self, action: &str, warnings: &[String]) -> anyhow::Result<()> {
        warnings.iter().for_each(|warning| output::note(&format!("gantry: warning: {warning}")));
        if self.yes || !is_interactive() {
            return Ok(());
        }
        write!(io::stderr(), "{}? [y/N] ", one_line(action))?;
        // On another thread, so that the connections to the cluster are served while the user decides.
        let answer = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await?;
        let answer = answer.context("read the answer")?.unwrap_or_default();
        ensure!(["y", "yes"].contains(&&*answer.trim().to_lowercase()), "cancelled; nothing is changed");
        Ok(())
    }

    /// Calls [`Confirm::ask`] only if there are warnings.
    pub async fn ask_if_any(self, action: &str, warnings: &[String]) -> anyhow::Result<()> {
        if warnings.is_empty() { Ok(()) } else { self.ask(action, warnings).await }
    }

    /// Calls [`Confirm::ask`], but requires `--yes` if there is no terminal. For changes that can lose acknowledged
    /// messages.
    pub async fn require(self, action: &str, warning: String) -> anyhow::Result<()> {
        if !self.yes && !is_interactive() {
            bail!("{warning}; confirm with --yes");
        }
        self.ask(action, &[warning]).await
    }
}

fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}
