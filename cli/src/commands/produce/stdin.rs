//! Decides whether standard input is meant for `gantry produce` when no flag says so.
//!
//! `cat orders.jsonl | gantry produce T` must send the lines. But a script may also run `gantry produce T` with a
//! standard input that is never closed (ssh, CI), or that the script reads itself (`while read`, `curl | sh`). The
//! command must neither wait for the first nor consume the second.

use std::io::{self, BufRead};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::time::Duration;

use rustix::fs::{SeekFrom, seek};
use rustix::io::ioctl_fionread;

use crate::output;

/// How long to wait for the first byte of a pipe that may never be closed.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(3);
/// Programs that give a command another input than their own only if the user wrote `|` or `<`.
const SHELLS: [&str; 8] = ["ash", "bash", "dash", "fish", "ksh", "mksh", "sh", "zsh"];
/// How many wrappers, such as `timeout` and `sudo`, may be between the caller and this process.
const MAX_WRAPPERS: usize = 8;

enum Origin {
    /// A terminal or `/dev/null`.
    Device,
    /// The calling script's own input.
    Inherited,
    /// A pipe or a file that the user's shell command gives to this command.
    Shell,
    /// A pipe or a file from another program, which may pass one without using it.
    Program,
}

/// Returns whether there is input to send. Warns if standard input is redirected and will not be sent.
pub async fn has_input() -> bool {
    let problem = match origin() {
        Origin::Device => return false,
        Origin::Shell => return true,
        Origin::Inherited => "standard input belongs to the calling script and is not read".to_owned(),
        Origin::Program => match tokio::time::timeout(FIRST_BYTE_TIMEOUT, is_not_empty()).await {
            Ok(true) => return true,
            Ok(false) => "standard input is empty".to_owned(),
            Err(_) => format!("nothing arrived on standard input within {FIRST_BYTE_TIMEOUT:?}"),
        },
    };
    output::note(&format!(
        "gantry: warning: {problem}, so a sample message is sent; use --file - to send only the input, or --body TEXT"
    ));
    false
}

/// Returns whether input for this command is waiting. Neither blocks nor consumes it.
pub fn has_unread_pipe() -> bool {
    ioctl_fionread(io::stdin()).is_ok_and(|bytes| bytes > 0)
        && matches!(origin(), Origin::Shell | Origin::Program)
}

/// Waits for the first byte or the end. What it reads stays in the buffer of [`io::stdin`].
async fn is_not_empty() -> bool {
    let (to, result) = tokio::sync::oneshot::channel();
    // Not `spawn_blocking`: the runtime would wait for a read that never returns.
    std::thread::spawn(move || to.send(io::stdin().lock().fill_buf().is_ok_and(|bytes| !bytes.is_empty())));
    result.await.unwrap_or(false)
}

fn origin() -> Origin {
    let Ok(own) = std::fs::metadata("/dev/stdin") else { return Origin::Device };
    if !(own.is_file() || own.file_type().is_fifo() || own.file_type().is_socket()) {
        return Origin::Device;
    }
    let Some(caller) = caller() else { return Origin::Program };
    let name = std::fs::read_to_string(format!("/proc/{caller}/comm")).unwrap_or_default();
    let program = std::fs::read_link(format!("/proc/{caller}/exe")).unwrap_or_default();
    // A script's name replaces that of its shell in `comm`, and `exe` is hidden from other users.
    let is_shell = SHELLS.iter().any(|shell| name.trim_end() == *shell || program.ends_with(shell));
    let is_shared = match std::fs::metadata(format!("/proc/{caller}/fd/0")) {
        Ok(callers) => (callers.dev(), callers.ino()) == (own.dev(), own.ino()),
        // The shell belongs to another user. When in doubt, do not publish what may be the rest of its script.
        Err(error) => is_shell && error.kind() == io::ErrorKind::PermissionDenied,
    };
    // dash redirects its own input for `gantry produce T < FILE`, so a shared file counts only if it is partly read.
    let is_unread_file = own.is_file() && seek(io::stdin(), SeekFrom::Current(0)) == Ok(0);
    match (is_shared && !is_unread_file, is_shell) {
        (true, _) => Origin::Inherited,
        (false, true) => Origin::Shell,
        (false, false) => Origin::Program,
    }
}

/// Returns the nearest ancestor that is not a wrapper. A wrapper's command line ends with this process's arguments.
fn caller() -> Option<u32> {
    let own = std::fs::read("/proc/self/cmdline").ok()?;
    let arguments = &own[own.iter().position(|byte| *byte == 0)?..];
    let is_wrapper =
        |pid: &u32| std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.ends_with(arguments));
    let parent = |pid: &u32| {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok())
    };
    std::iter::successors(Some(std::os::unix::process::parent_id()), parent)
        .take(MAX_WRAPPERS)
        .find(|pid| !is_wrapper(pid))
}
