//! The operator's command-line flags. A test checks that the Helm chart's Deployment passes exactly these flags.

use std::net::SocketAddr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use daemon::logs::LogFormat;
use planner::observed::OperatorSettings;

/// Runs the operator until SIGTERM or SIGINT.
#[derive(Debug, Clone, Args)]
pub struct RunArguments {
    /// Comma-separated namespaces to watch. Defaults to all namespaces.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub watch_namespaces: Vec<String>,
    /// Prefix for the gantry-broker and gantry-namesrv images, unless a manifest sets its own: a registry and path,
    /// ending with a slash.
    #[arg(long, value_name = "PREFIX", default_value = "")]
    pub image_prefix: String,
    /// Image pull Secret for that registry, in each cluster's namespace. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub image_pull_secret: Vec<String>,
    /// Whether to read nodes, for NodePort addresses, zones and lost nodes.
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    pub observe_nodes: bool,
    /// Whether to read storage classes and volumes, to check in advance that a volume can be expanded, and to find
    /// volumes whose node was deleted.
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    pub observe_storage: bool,
    /// Maximum number of clusters in a rolling restart at the same time.
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub max_rolling_clusters: u32,
    /// Name of the Lease used for leader election.
    #[arg(long, value_name = "NAME", default_value = "gantry-operator")]
    pub lease_name: String,
    /// How long the lease is valid after its last renewal.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    pub lease_duration: Duration,
    /// How long the leader tries to renew the lease before it exits.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration)]
    pub renew_deadline: Duration,
    /// Delay between attempts to acquire the lease, and after a failed renewal.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = duration)]
    pub retry_period: Duration,
    /// error, warn, info, debug, trace or off; also per crate, as in info,operator=debug.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    pub log_level: String,
    /// Log format.
    #[arg(long, value_enum, ignore_case = true, default_value_t = Format::Text)]
    pub log_format: Format,
    /// Address of the metrics endpoint.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8080")]
    pub metrics_address: SocketAddr,
    /// Address of the /livez and /readyz endpoints.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8081")]
    pub health_address: SocketAddr,
    /// Name of the operator's own pod, used to identify the lease holder.
    #[arg(long, env = "POD_NAME", value_name = "NAME", default_value = "gantry-operator", hide = true)]
    pub pod_name: String,
    /// The namespace of the operator's own pod and of the lease.
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAME", default_value = "default", hide = true)]
    pub pod_namespace: String,
}

/// Log output formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Text,
    Json,
}

impl From<Format> for LogFormat {
    fn from(format: Format) -> LogFormat {
        match format {
            Format::Text => LogFormat::Text,
            Format::Json => LogFormat::Json,
        }
    }
}

impl RunArguments {
    /// Returns the planner settings. The caller fills in those that are discovered from the API server.
    pub fn settings(&self) -> OperatorSettings {
        OperatorSettings {
            version: daemon::build::VERSION.to_owned(),
            image_prefix: self.image_prefix.clone(),
            pull_secrets: self.image_pull_secret.clone(),
            namespace: self.pod_namespace.clone(),
            ..OperatorSettings::default()
        }
    }

    /// Checks that the lease flags are consistent.
    ///
    /// # Errors
    /// A message with the conflicting flags and their values.
    pub fn validate(&self) -> Result<(), String> {
        let lease = self.lease_duration;
        let renew = self.renew_deadline;
        let retry = self.retry_period;
        if retry.is_zero() || renew < 2 * retry || lease <= renew {
            return Err(format!(
                "--lease-duration {lease:?}, --renew-deadline {renew:?}, --retry-period {retry:?}: the lease duration \
                 must exceed the renew deadline, which must be at least twice the non-zero retry period"
            ));
        }
        Ok(())
    }
}

fn duration(text: &str) -> Result<Duration, String> {
    manifest::units::parse_duration(text).ok_or_else(|| manifest::units::DURATION_FORM.to_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Program {
        #[command(flatten)]
        run: RunArguments,
    }

    fn parse(arguments: &[&str]) -> Result<RunArguments, String> {
        let all = std::iter::once("gantry-operator").chain(arguments.iter().copied());
        Program::try_parse_from(all).map(|program| program.run).map_err(|error| error.to_string())
    }

    #[test]
    fn flags_match_the_helm_chart() {
        let deployment = include_str!("../../charts/gantry-operator/templates/deployment.yaml");
        let flags: Vec<&str> = deployment
            .lines()
            .filter_map(|line| line.trim().strip_prefix("- --")?.split_once('='))
            .map(|(flag, _)| flag)
            .collect();
        assert!(flags.len() > 10, "{flags:?}");
        for flag in &flags {
            let value = match *flag {
                "observe-nodes" | "observe-storage" => "false",
                "max-rolling-clusters" => "3",
                "lease-duration" | "renew-deadline" | "retry-period" => "7s",
                "log-format" => "Json",
                "metrics-address" | "health-address" => "0.0.0.0:8080",
                _ => "text",
            };
            parse(&[&format!("--{flag}={value}")]).unwrap();
        }
        let command = <Program as clap::CommandFactory>::command();
        let known = command.get_arguments().filter(|argument| !argument.is_hide_set());
        for argument in known.filter_map(clap::Arg::get_long) {
            assert!(flags.contains(&argument), "--{argument} is not in the chart");
        }
    }

    #[test]
    fn conflicting_flags_are_rejected_with_their_values() {
        assert_eq!(parse(&[]).unwrap().validate(), Ok(()));
        let refused = parse(&["--lease-duration=5s"]).unwrap().validate().unwrap_err();
        assert!(refused.contains("--lease-duration 5s, --renew-deadline 10s"), "{refused}");
        assert!(parse(&["--max-rolling-clusters=0"]).unwrap_err().contains("0 is not in 1.."));
        assert!(parse(&["--retry-period=soon"]).unwrap_err().contains("soon"));
    }
}
