//! The panic hook of a server: logs one line and exits.
//!
//! The hook runs before the stack unwinds, so the thread still holds its locks and no other thread sees what it has
//! partly changed. A clean shutdown would write that state to disk, and could wait forever for the failed task. To the
//! data, the exit is the same as SIGKILL, from which every server recovers.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use remoting::containment::is_contained;

use super::NAME;

/// The exit status of any Rust program whose main thread panics.
const PANICKED: i32 = 101;

/// How long the exit waits for the log line. Standard error may be a full pipe, or a file on a stalled disk.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// The sources whose state decides which messages survive. A panic in them is fatal even in a client connection.
const CRITICAL_SOURCES: [&str; 10] = [
    "crates/store/src/",
    "crates/replication/src/",
    "broker/src/cluster/followed_log",
    "broker/src/cluster/role",
    "broker/src/cluster/table_sync",
    "broker/src/log/role",
    "broker/src/log/writes/progress",
    "controller/src/election",
    "controller/src/raft",
    "controller/src/state",
];

/// The first fatal panic holds this lock until the exit, so no other one is logged and `main` cannot report success.
static IS_SUPERVISED: Mutex<bool> = Mutex::new(false);

/// Keeps panics fatal. Drop it before the runtime, whose shutdown makes the timers of running tasks panic.
#[must_use]
pub struct Supervision(());

impl Drop for Supervision {
    fn drop(&mut self) {
        *IS_SUPERVISED.lock() = false;
    }
}

/// Makes a panic in any task or thread exit the process with status 101, except where [`remoting::containment`]
/// applies. Call it once, and only in a process that runs nothing but the server.
pub fn supervise() -> Supervision {
    *IS_SUPERVISED.lock() = true;

    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if !is_contained() || panic.location().is_some_and(|location| is_critical(location.file())) {
            exit_if_supervised(panic);
        }
        default_hook(panic);
    }));
    Supervision(())
}

fn is_critical(file: &str) -> bool {
    CRITICAL_SOURCES.iter().any(|source| file.contains(source))
}

fn exit_if_supervised(panic: &PanicHookInfo<'_>) {
    let is_supervised = IS_SUPERVISED.lock();
    if !*is_supervised {
        return;
    }

    let line = describe(panic);
    let backtrace = Backtrace::capture();
    let (logged, is_logged) = mpsc::channel();
    let logger = thread::Builder::new().spawn(move || {
        log(&line, &backtrace);
        let _ = logged.send(());
    });
    match logger {
        Ok(_) => _ = is_logged.recv_timeout(LOG_TIMEOUT),
        // The lack of threads may be the cause of the panic.
        Err(_) => log(&describe(panic), &Backtrace::disabled()),
    }

    std::process::exit(PANICKED);
}

fn describe(panic: &PanicHookInfo<'_>) -> String {
    let subject = match NAME.try_with(|name| *name) {
        Ok(name) => format!("task {name}"),
        Err(_) if is_contained() => "a client connection".to_owned(),
        Err(_) => format!("thread {}", thread::current().name().unwrap_or("without a name")),
    };
    let location = panic.location().map(|location| format!(" at {location}")).unwrap_or_default();
    let message = panic.payload_as_str().unwrap_or("no message").replace('\n', ";");

    format!("stopping the process: {subject} panicked{location}: {message}; this is a bug, please report it")
}

fn log(line: &str, backtrace: &Backtrace) {
    // `gantry up` has no logger, and the level of a server may be `off`.
    if tracing::enabled!(tracing::Level::ERROR) {
        tracing::error!("{line}");
    } else {
        let _ = writeln!(io::stderr(), "{line}");
    }

    if backtrace.status() == BacktraceStatus::Captured {
        let _ = writeln!(io::stderr(), "{backtrace}");
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn critical_sources_exist() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for source in CRITICAL_SOURCES {
            let path = root.join(source);
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{source} has moved");
        }
    }
}
