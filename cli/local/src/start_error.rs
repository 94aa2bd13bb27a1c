//! Errors that prevent a local cluster from starting. Each message names the remedy.

use std::fmt::Write;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::PathBuf;

use crate::port_holder::PortHolder;
use crate::ports::PortTooLarge;

/// An error that prevents a cluster from starting. No member is left running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The manifest's version is later than this executable's.
    #[error(
        "spec.version: {wanted:?}: this gantry is {own} and runs servers of its own version; \
         set it to {own:?} or use gantry {wanted}"
    )]
    Version { wanted: String, own: &'static str },
    /// The manifest is incompatible with the state in the data directory.
    #[error("{}", format_rejection(.0))]
    Rejected(Vec<String>),
    /// A Secret that the manifest refers to is missing or invalid.
    #[error("{0}; --secret NAME=DIR makes the files of a directory a Secret")]
    Secret(String),
    /// The port offset is too large.
    #[error("{member}: {source}")]
    Port { member: String, source: PortTooLarge },
    /// The state file of an earlier run cannot be parsed.
    #[error(
        "{}: {why}; use the gantry that wrote it, or remove the file: stores are found without it, but groups that \
         were draining accept messages again",
        path.display()
    )]
    StateFile { path: PathBuf, why: String },
    /// The address to listen on does not belong to this machine.
    #[error("--bind {address}: {source}; give an address of this machine, or 0.0.0.0 for all")]
    Bind { address: IpAddr, source: std::io::Error },
    /// Other processes listen on ports that the cluster needs.
    #[error("{}", ports_in_use(.0))]
    PortsInUse(Vec<PortInUse>),
    /// Another cluster is running on the data directory.
    #[error("data directory {}: in use by another gantry up{}; stop it or give another directory with --data", path.display(), by_pid(.pid))]
    DataInUse { path: PathBuf, pid: Option<u32> },
    /// A file system operation failed.
    #[error("{what} {}: {source}{}", path.display(), file_remedy(.source))]
    Files { what: &'static str, path: PathBuf, source: std::io::Error },
}

/// A required port that another process listens on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortInUse {
    pub member: String,
    /// Which of the member's ports: `port`, `fast port`, `HA port`, `health port`.
    pub what: &'static str,
    pub port: u16,
    /// The listening process, if it can be determined.
    pub holder: Option<PortHolder>,
}

fn ports_in_use(ports: &[PortInUse]) -> String {
    let mut text = String::new();
    for PortInUse { member, what, port, holder } in ports {
        let by = match holder {
            Some(PortHolder { pid, command }) => format!("{command} (process {pid})"),
            None => format!("another process (ss -ltnp 'sport = :{port}' may show it)"),
        };
        let _ = writeln!(text, "{what} {port} of {member} is in use by {by}");
    }
    text.push_str("stop it, or move all ports with --port-offset 1000");
    text
}

fn format_rejection(problems: &[String]) -> String {
    let lines: String = problems.iter().map(|problem| format!("\n  {problem}")).collect();
    format!("the manifest is incompatible with the state in the data directory:{lines}")
}

fn file_remedy(error: &std::io::Error) -> String {
    let user = rustix::process::geteuid().as_raw();
    match error.kind() {
        ErrorKind::PermissionDenied => format!(
            "; gantry runs as user {user}: make that user the owner of the directory (chown -R {user} DIR), or give \
             another with --data"
        ),
        ErrorKind::ReadOnlyFilesystem | ErrorKind::NotFound => {
            "; give a writable directory with --data".to_owned()
        }
        _ => String::new(),
    }
}

fn by_pid(pid: &Option<u32>) -> String {
    pid.map(|pid| format!(" (process {pid})")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_names_the_remedy() {
        let in_use =
            |member: &str, what, port, holder| PortInUse { member: member.to_owned(), what, port, holder };
        let java = PortHolder { pid: 7, command: "java".to_owned() };
        let cases = [
            (
                StartError::Version { wanted: "9.0.0".to_owned(), own: "0.3.0" },
                "spec.version: \"9.0.0\": this gantry is 0.3.0 and runs servers of its own version; set it to \
                 \"0.3.0\" or use gantry 9.0.0",
            ),
            (
                StartError::PortsInUse(vec![
                    in_use("a-namesrv-0", "port", 9876, Some(java)),
                    in_use("a-broker-0-0", "fast port", 10909, None),
                ]),
                "port 9876 of a-namesrv-0 is in use by java (process 7)\n\
                 fast port 10909 of a-broker-0-0 is in use by another process (ss -ltnp 'sport = :10909' may show it)\n\
                 stop it, or move all ports with --port-offset 1000",
            ),
            (
                StartError::Files {
                    what: "open lock",
                    path: "/data".into(),
                    source: ErrorKind::PermissionDenied.into(),
                },
                &format!(
                    "open lock /data: permission denied; gantry runs as user {0}: make that user the owner of the \
                     directory (chown -R {0} DIR), or give another with --data",
                    rustix::process::geteuid().as_raw()
                ),
            ),
            (
                StartError::DataInUse { path: "d".into(), pid: Some(7) },
                "data directory d: in use by another gantry up (process 7); stop it or give another directory with --data",
            ),
        ];
        for (error, expected) in cases {
            assert_eq!(error.to_string(), expected);
        }
    }
}
