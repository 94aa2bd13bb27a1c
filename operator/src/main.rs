//! The `gantry-operator` binary. Runs the operator or prints its CustomResourceDefinition.

use std::io::Write;
use std::sync::Arc;

use anyhow::Context;
use clap::{Parser, Subcommand};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::startup::Startup;
use daemon::tasks::Tasks;
use operator::metrics::Counters;
use operator::run::{OperatorContext, run};
use operator::settings::RunArguments;

/// The work is mostly asynchronous I/O, so two threads are enough for hundreds of clusters.
const THREADS: usize = 2;

/// Kubernetes operator of Gantry.
#[derive(Parser)]
#[command(name = "gantry-operator", version = daemon::build::VERSION)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs the operator until SIGTERM or SIGINT.
    Run(Box<RunArguments>),
    /// Prints the CustomResourceDefinition of RocketMQCluster as YAML.
    Crd,
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse().command {
        Command::Crd => {
            let text = manifest::crd::definition_yaml();
            std::io::stdout().write_all(text.as_bytes()).context("print the definition")
        }
        Command::Run(arguments) => {
            arguments.validate().map_err(anyhow::Error::msg)?;
            // `kube_client` logs every failed request as an error, hundreds during an API server outage. The callers
            // log them instead.
            let log_level = format!("kube_client=off,{}", arguments.log_level);
            let startup =
                Startup { log_format: arguments.log_format.into(), log_level, worker_threads: Some(THREADS) };
            startup.run(async |shutdown| run_operator(*arguments, shutdown).await)
        }
    }
}

async fn run_operator(arguments: RunArguments, shutdown: Shutdown) -> anyhow::Result<()> {
    daemon::open_files::raise_limit();
    let provider = rustls::crypto::ring::default_provider();
    provider.install_default().map_err(|_| anyhow::anyhow!("TLS was set up twice"))?;

    let health = Health::new();
    let metrics = Metrics::new();
    let counters = Counters::default();

    let mut tasks = Tasks::default();
    for address in [arguments.metrics_address, arguments.health_address] {
        let listener =
            daemon::addresses::listen(address).await.with_context(|| format!("listen on {address}"))?;
        let serve = daemon::http::serve(listener, health.clone(), metrics.clone());
        tasks.spawn("http-port", async move {
            if let Err(error) = serve.await {
                tracing::error!("serve {address}: {error}");
            }
        });
    }

    let server =
        kubeconfig::ApiServer::infer().await.context("find an API server: in a pod, or by a kubeconfig")?;
    let clients =
        operator::api::Clients::new(server, counters.clone()).context("set up the API server's client")?;
    let members = Arc::new(operator::members::RemoteMembers::new());

    tracing::info!(version = daemon::build::VERSION, "gantry-operator starts");
    run(arguments, OperatorContext { clients, members, health, metrics, counters }, shutdown).await?;
    Ok(())
}
