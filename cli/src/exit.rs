//! Exit statuses, and the reporting of errors with their remedies.

use std::fmt;
use std::io::ErrorKind;
use std::process::ExitCode;

use admin::AdminError;
use admin::search::UnreachableGroup;
use client::consumer::ConsumeError;
use client::producer::SendError;
use client::routes::RouteError;
use client::{CallError, RequestError};
use protocol::codes::ResponseCode;
use protocol::mqtt::names::DEFAULT_TOPIC;

use crate::output;

/// Shown below the help of every command.
pub const HELP: &str = "\
Exit status:
  0  success, or stopped on request
  1  failure; standard error has the reason
  2  invalid usage
  3  the manifest is invalid; standard error lists the problems
  4  the cluster cannot start: a port, the data directory or the version is unusable
  5  a server process crashed too often
  6  the cluster is degraded: a broker is missing, unreachable or out of sync, or it is not Ready

gantry plan differs: 0 no changes, 2 changes, 1 rejected or failed";

/// An error with a specific exit status, or with several lines. Any other error is one line and exits with status 1.
#[derive(Debug)]
pub struct Failure {
    pub status: u8,
    pub text: String,
}

impl Failure {
    /// Creates an error that exits with `status`.
    pub fn with_status(status: u8, text: impl fmt::Display) -> anyhow::Error {
        anyhow::Error::new(Failure { status, text: text.to_string() })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl std::error::Error for Failure {}

/// The manifest has problems.
pub const BAD_MANIFEST: u8 = 3;
/// The cluster cannot start here.
pub const CANNOT_START: u8 = 4;
/// A member crashed too often to be restarted again.
pub const MEMBER_FAILED: u8 = 5;

/// The cluster responds, but is degraded.
pub const DEGRADED: u8 = 6;

/// Fails with status [`DEGRADED`] and lists the problems, if there are any.
pub fn ensure_healthy(problems: &[String]) -> anyhow::Result<()> {
    if problems.is_empty() {
        return Ok(());
    }
    Err(Failure::with_status(DEGRADED, format!("the cluster is degraded:{}", output::indented(problems))))
}

/// Prints a usage error or the help, and returns the exit status.
pub fn usage_error(error: &clap::Error) -> ExitCode {
    // A failed write cannot be reported anywhere.
    let _ = error.print();
    let is_plan = std::env::args_os().nth(1).is_some_and(|command| command == "plan");
    match error.exit_code() {
        0 => ExitCode::SUCCESS,
        // For `plan`, status 2 means that there are changes.
        _ if is_plan => ExitCode::FAILURE,
        _ => ExitCode::from(2),
    }
}

/// Prints an error and its remedy, if any, and returns the exit status.
pub fn report(result: anyhow::Result<u8>) -> ExitCode {
    let error = match result {
        Ok(status) => return ExitCode::from(status),
        Err(error) => error,
    };
    // A closed pipe, as in `gantry consume orders | head`, is not a failure.
    if output::is_closed(&error) {
        return ExitCode::SUCCESS;
    }
    print_error(&error);
    let status = error.downcast_ref::<Failure>().map_or(1, |failure| failure.status);
    ExitCode::from(status)
}

/// Prints an error and its remedy, if any. Only a [`Failure`] may have several lines: other errors quote servers.
pub fn print_error(error: &anyhow::Error) {
    let print = if error.is::<Failure>() { output::notes } else { output::note };
    print(&format!("gantry: {}", format_error(error)));
    if let Some(remedy) = error.chain().find_map(remedy).or_else(|| unreachable_broker(error)) {
        output::note(&remedy);
    }
}

/// Formats an error and its causes, skipping causes that the text already contains.
pub fn format_error(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Remedies keyed by a part of RocketMQ's remark, because these causes share a response code.
const REMEDIES: [(&str, &str); 5] = [
    (
        "username cannot be null.",
        "the cluster requires authentication: give --user and --secret-file, or --profile with the file client.properties of a user's Secret",
    ),
    ("check signature failed.", "the password is wrong; check --secret-file, GANTRY_SECRET or the profile"),
    (
        "access Group:TOOLS_CONSUMER",
        "commands read as that group; a super user allows it with: gantry access allow USER Group:TOOLS_CONSUMER Sub",
    ),
    (
        "has no permission to access",
        "a super user lists the permissions with gantry access rights USER, and adds one with gantry access allow",
    ),
    ("The subject of User:", "gantry access users lists the users"),
];

const MQTT_REMEDY: &str = "only MQTT clients write to the topic MQTT: publish through a gateway, or resend dead letters with --group-only";

fn remedy(cause: &(dyn std::error::Error + 'static)) -> Option<String> {
    if let Some((_, remedy)) = REMEDIES.iter().find(|(text, _)| cause.to_string().contains(text)) {
        return Some((*remedy).to_owned());
    }
    if matches!(cause.downcast_ref(), Some(SendError::NotWriteable { topic, .. }) if topic == DEFAULT_TOPIC) {
        return Some(MQTT_REMEDY.to_owned());
    }
    let create = |topic: &str| Some(format!("create it with: gantry topic create {topic}"));
    if let Some(SendError::Failed { topic, source, .. }) = cause.downcast_ref::<SendError>()
        && source.response_code() == Some(ResponseCode::TOPIC_NOT_EXIST)
    {
        return create(topic);
    }
    let route = match cause.downcast_ref::<AdminError>() {
        // This variant is transparent, so the route error does not appear separately in the chain of causes.
        Some(AdminError::Route(route)) => route,
        _ => cause.downcast_ref::<RouteError>()?,
    };
    match route {
        RouteError::NoTopic(topic) => create(topic),
        RouteError::NoNameServer(error) if error.response_code().is_none() => {
            Some("is the cluster up? gantry up starts one; -n HOST:PORT names another, -n NAMESPACE one in Kubernetes; one that requires TLS needs --ca".to_owned())
        }
        RouteError::NoNameServer(_) | RouteError::NotConfigured => None,
    }
}

/// Explains where an address came from that the user never typed.
pub fn unreachable_broker(error: &anyhow::Error) -> Option<String> {
    let from_route = error.chain().find_map(|cause| {
        match (cause.downcast_ref(), cause.downcast_ref(), cause.downcast_ref(), cause.downcast_ref()) {
            (Some(SendError::Failed { source, .. }), ..)
            | (_, Some(AdminError::Server { source, .. }), ..)
            | (_, _, Some(ConsumeError::Queue { source, .. }), _)
            | (.., Some(UnreachableGroup { source, .. })) => Some(source),
            _ => None,
        }
    });
    let RequestError::Call(CallError::Connect { addr, source }) = from_route? else { return None };
    // These kinds come from the TLS handshake, so the address is reachable.
    if matches!(source.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
    {
        return None;
    }
    Some(format!(
        "the name server returned {addr} as the address of a broker; if that broker is running, it advertises an \
         address that is not reachable from here: set its brokerIP1 or listeners (for gantry up: --advertise)"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_is_printed_once() {
        let cause = || anyhow::anyhow!("no space");
        assert_eq!(format_error(&cause().context("write f")), "write f: no space");
        assert_eq!(format_error(&cause().context("write f: no space")), "write f: no space");
    }

    #[test]
    fn unreachable_broker_address_is_traced_to_its_setting() {
        let connect = |kind: ErrorKind| {
            RequestError::Call(CallError::Connect { addr: "10.0.0.9:1".to_owned(), source: kind.into() })
        };
        let send =
            |source| anyhow::Error::new(SendError::Failed { topic: "T".to_owned(), attempts: 3, source });
        let admin = AdminError::Server { operation: "read".to_owned(), source: connect(ErrorKind::TimedOut) };
        for error in [send(connect(ErrorKind::ConnectionRefused)).context("line 1"), admin.into()] {
            let remedy = unreachable_broker(&error).unwrap();
            assert!(
                remedy.starts_with("the name server returned 10.0.0.9:1")
                    && remedy.contains("brokerIP1 or listeners")
            );
        }
        let name_server = RouteError::NoNameServer(connect(ErrorKind::ConnectionRefused));
        for error in [name_server.into(), send(connect(ErrorKind::InvalidData))] {
            assert_eq!(unreachable_broker(&error), None, "{error}");
        }
    }

    #[test]
    fn missing_topic_suggests_the_create_command() {
        let no_topic = || RouteError::NoTopic("orders".to_owned());
        for error in [anyhow::Error::new(no_topic()).context("read"), AdminError::Route(no_topic()).into()] {
            let found = error.chain().find_map(remedy);
            assert_eq!(found.as_deref(), Some("create it with: gantry topic create orders"));
        }
    }
}
