//! Runs a load balancer with a configuration from the manual.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use rustix::process::Signal;
use testkit::tools::tool;
use testkit::wait::until;
use tests::command::spawn_with_log;
use tests::process::Process;

/// A running load balancer. Dropping it stops the process.
pub struct BalancerProcess {
    child: Child,
    log: PathBuf,
}

impl BalancerProcess {
    /// Starts it, and waits until it listens on all `addresses`. The path of its log begins with `base`.
    pub fn start(command: &mut Command, base: &Path, addresses: &[SocketAddr]) -> BalancerProcess {
        let log = base.with_extension("log");
        let running = BalancerProcess { child: spawn_with_log(command, &log), log };

        until("a load balancer to listen", || {
            assert!(Process(running.child.id()).is_running(), "{command:?} ended");
            addresses.iter().all(|address| TcpStream::connect(address).is_ok())
        });
        running
    }
}

impl Drop for BalancerProcess {
    fn drop(&mut self) {
        // SIGKILL would leave nginx's workers running.
        Process(self.child.id()).signal(Signal::TERM);
        let _ = self.child.wait();

        if std::thread::panicking() {
            eprintln!("--- {}:\n{}", self.log.display(), fs::read_to_string(&self.log).unwrap_or_default());
        }
    }
}

/// Prepares HAProxy. The path of its file begins with `base`.
pub fn haproxy(configuration: &str, base: &Path) -> Command {
    let file = base.with_extension("cfg");
    fs::write(&file, configuration).unwrap();

    // Without a limit on connections, HAProxy sizes its tables by the limit on open files, which can take gigabytes.
    let mut command = tool("haproxy");
    command.args(["-n", "2000", "-f"]).arg(file);
    command
}

/// Returns the first block of a language in a part of the manual.
pub fn code_block(text: &'static str, language: &str) -> &'static str {
    let (_, rest) = text.split_once(&format!("```{language}\n")).expect("the manual has this block");
    rest.split_once("```").expect("a code block ends").0
}

/// Replaces text that must be present, so that an edit of the manual cannot silently change what is tested.
pub fn replace(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "the manual's configuration has no {from:?}; update this fixture");
    text.replace(from, to)
}
