//! `gantry console`: the web console of a cluster.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;

use anyhow::Context;
use clap::{Args, ValueEnum};
use client::routes::Routes;
use console::{HeaderName, LocalCluster, Login, Networks, Options, Shutdown, TrustedHeader};
use tokio::net::TcpListener;

use crate::{expected, output, target};

mod forwarded;
mod member;
mod resource;

/// Serves the web console for a Gantry or Apache RocketMQ cluster, and prints its link
///
/// On loopback the link has a key that logs you in. Any other address needs --password-file or --login users.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry console
  gantry console -n mq.example.com:9876 --read-only
  # The console that runs in Kubernetes, through port forwarding
  gantry console mq -n messaging")]
pub struct Arguments {
    /// Opens the console of this cluster in Kubernetes, through port forwarding
    #[arg(conflicts_with_all = ["viewers", "host", "read_only", "sample", "owners_file", "kubernetes"])]
    name: Option<String>,
    /// Address to listen on; port 0 picks a free one
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:9875")]
    listen: SocketAddr,
    /// Takes the key of the link from this file, and prints the link without it
    #[arg(long, value_name = "FILE", group = "viewers")]
    key_file: Option<PathBuf>,
    /// Viewers log in with the password in this file
    #[arg(long, value_name = "FILE", group = "viewers")]
    password_file: Option<PathBuf>,
    /// Viewers log in as users of the cluster, with those users' permissions
    #[arg(long = "login", value_name = "AS", value_enum, group = "viewers")]
    login_as: Option<LoginAs>,
    /// With --login users: the header in which an authenticating proxy names the user, such as X-Forwarded-Email
    #[arg(long, value_name = "NAME", requires_all = ["login_as", "trusted_header_from", "super_user_file"])]
    #[arg(conflicts_with_all = ["name", "key_file", "password_file"])]
    trusted_header: Option<HeaderName>,
    /// The addresses or networks of that proxy, separated by commas. They can log in as any user
    #[arg(long, value_name = "NETWORKS", requires = "trusted_header")]
    trusted_header_from: Option<Networks>,
    /// File with name:secret of a super user, which reads the credentials of the user that the proxy names
    #[arg(long, value_name = "FILE", requires = "trusted_header")]
    super_user_file: Option<PathBuf>,
    /// An allowed host name, besides localhost and IP addresses; can be repeated
    #[arg(long, value_name = "NAME")]
    host: Vec<String>,
    /// Rejects all changes
    #[arg(long)]
    read_only: bool,
    /// Samples the brokers' rates every 10 s even without viewers, so that their chart shows the last hour
    #[arg(long)]
    sample: bool,
    /// File that lists what custom resources manage; the console does not change those
    #[arg(long, value_name = "FILE")]
    owners_file: Option<PathBuf>,
    /// Also shows this RocketMQCluster's conditions and events, and can restart it
    #[arg(long, value_name = "NAMESPACE/NAME")]
    kubernetes: Option<String>,
    /// Connects as members do, by the tls.* settings in this file
    #[arg(long, value_name = "FILE", hide = true)]
    member_tls: Option<PathBuf>,
    /// Listens on the socket that gantry up passes, and exits with it
    #[arg(long, hide = true)]
    inherit_socket: bool,
    #[command(flatten)]
    target: target::Arguments,
}

#[derive(Clone, Copy, ValueEnum)]
enum LoginAs {
    Users,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    // Reporting a failed write on the same stream would panic, and a panic stops the console.
    tracing_subscriber::fmt().log_internal_errors(false).with_ansi(false).with_writer(std::io::stderr).init();
    let _supervision = daemon::tasks::supervise();
    if let Some(name) = &arguments.name
        && let target::Target::Kubernetes { kube_options, .. } =
            target::resolve(&arguments.target, Some(name))?
    {
        return forwarded::serve(kube_options.kubernetes(None).await?, name, arguments.listen).await;
    }
    let (login, address) = (login(arguments)?, arguments.listen);
    login.check(address.ip())?;
    let routes = match &arguments.member_tls {
        Some(file) => member::routes(&arguments.target, file)?,
        None => arguments.target.routes().await?.without_quota_wait(),
    };
    let options = Options {
        routes,
        find_local: |routes| Box::pin(find_local(routes)),
        login,
        trusted_header: trusted_header(arguments),
        hosts: arguments.host.clone(),
        read_only: arguments.read_only,
        sample: arguments.sample,
        owners_file: arguments.owners_file.clone(),
        kubernetes: match &arguments.kubernetes {
            Some(name) => Some(Rc::new(resource::Cluster::find(name, arguments.target.context()).await?)),
            None => None,
        },
    };
    let listener = if arguments.inherit_socket {
        TcpListener::from_std(local::console::inherit()?)?
    } else {
        TcpListener::bind(address)
            .await
            .with_context(|| format!("listen on {address} (--listen names another address)"))?
    };
    let shutdown = Shutdown::on_signals().context("listen for signals")?;
    let key = match &options.login {
        Login::Key(key) if arguments.key_file.is_none() => format!("?key={key}"),
        _ => String::new(),
    };
    output::line(&format!("Console: http://{}/{key}", listener.local_addr()?))?;
    console::run(options, listener, shutdown).await;
    Ok(())
}

async fn find_local(routes: &Routes) -> Option<LocalCluster> {
    let cluster = expected::local_cluster(routes).await?;
    Some(LocalCluster {
        expected: expected::from_status(&cluster.status),
        name: cluster.name,
        status: cluster.status,
    })
}

fn trusted_header(arguments: &Arguments) -> Option<TrustedHeader> {
    Some(TrustedHeader {
        name: arguments.trusted_header.clone()?,
        from: arguments.trusted_header_from.clone()?,
        super_user_file: arguments.super_user_file.clone()?,
    })
}

fn login(arguments: &Arguments) -> anyhow::Result<Login> {
    Ok(match (arguments.login_as, &arguments.password_file, &arguments.key_file) {
        (Some(LoginAs::Users), ..) => Login::Users,
        (_, Some(file), _) => Login::Password(file.clone()),
        (.., Some(file)) => {
            let key = std::fs::read(file)
                .and_then(manifest::encoding::decode)
                .with_context(|| format!("read the key in {}", file.display()))?;
            Login::Key(key.trim().to_owned())
        }
        _ => Login::Key(console::random_token()),
    })
}
