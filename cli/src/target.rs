//! Selects what a command connects to: a name server, or a cluster in Kubernetes. All commands share these options.

use admin::topics::Admin;
use clap::Args;
use client::routes::Routes;
use client::{ClientOptions, Connections};

use crate::credentials;
use crate::kubernetes::{KubeOptions, forward, is_plugin};
use crate::place::{self, DEFAULT_ADDRESS};

/// The heading of these options in the help.
pub const HEADING: &str = "Cluster selection";

#[derive(Args, Default)]
#[group(skip)]
pub struct Arguments {
    /// The name servers as HOST:PORT, separated by semicolons; or, without a port, a Kubernetes namespace. Default: the
    /// name server in --profile, NAMESRV_ADDR, the one in the default profile, or 127.0.0.1:9876
    #[arg(short = 'n', value_name = "HOST:PORT|NAMESPACE", global = true, value_parser = place::check, help_heading = HEADING)]
    place: Option<String>,
    /// The name servers (long form of -n)
    #[arg(long, value_name = "HOST:PORT", global = true, value_parser = place::addresses, help_heading = HEADING)]
    name_server: Option<String>,
    /// In Kubernetes, the name of the cluster; with a name server, limits the command to this cluster
    #[arg(long, value_name = "NAME", global = true, help_heading = HEADING)]
    cluster: Option<String>,
    /// The Kubernetes namespace (long form of -n); by default that of the kubeconfig's context
    #[arg(long, value_name = "NAMESPACE", global = true, value_parser = place::check, help_heading = HEADING)]
    namespace: Option<String>,
    /// The kubeconfig context; by default the current one
    #[arg(long, value_name = "NAME", global = true, help_heading = HEADING)]
    context: Option<String>,
    #[command(flatten)]
    pub login: credentials::Arguments,
}

/// What a command connects to.
#[derive(Debug, PartialEq, Eq)]
pub enum Target {
    /// A name server address, optionally limited to one of its clusters.
    NameServer { address: String, cluster: Option<String> },
    /// One cluster, or all clusters in the namespace.
    Kubernetes { name: Option<String>, kube_options: KubeOptions },
}

/// Environment variable that names the name server if no argument does.
const NAMESRV_ENV: &str = "NAMESRV_ADDR";

/// The parts of the process environment that affect the target.
struct Environment {
    /// Whether it runs as `kubectl gantry`.
    is_plugin: bool,
    /// The value of [`NAMESRV_ENV`].
    variable: Option<String>,
    /// The name server of the profile. An unreadable profile matters only to a command that needs it.
    profile: anyhow::Result<Option<String>>,
}

impl Environment {
    fn current(arguments: &Arguments) -> Environment {
        let variable = std::env::var(NAMESRV_ENV).ok().filter(|address| !address.is_empty());
        Environment { is_plugin: is_plugin(), variable, profile: arguments.login.name_server() }
    }

    /// Returns the name server for a command without `-n`. A profile that is named on the command line comes before the
    /// variable, so that its credentials do not go to another cluster.
    fn name_server(self, names_profile: bool) -> anyhow::Result<String> {
        let profile = if names_profile || self.variable.is_none() { self.profile? } else { None };
        match (profile, self.variable) {
            (Some(address), _) => Ok(address),
            (None, Some(address)) => {
                place::addresses(&address).map_err(|why| anyhow::anyhow!("{NAMESRV_ENV}: {why}"))
            }
            (None, None) => Ok(DEFAULT_ADDRESS.to_owned()),
        }
    }
}

/// The scope of a command, which determines its default target.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CommandScope {
    /// A cluster as a whole: `kubectl gantry` defaults to Kubernetes.
    Cluster,
    /// Messages and topics: `kubectl gantry` defaults to Kubernetes only with `--cluster` and without `NAMESRV_ADDR`.
    Topics,
}

/// Resolves the target of a command about a whole cluster. `name` is the cluster's name in Kubernetes, if given.
pub fn resolve(arguments: &Arguments, name: Option<&String>) -> anyhow::Result<Target> {
    decide(arguments, name, CommandScope::Cluster, Environment::current(arguments))
}

impl Arguments {
    /// Returns the value of `--cluster`.
    pub fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    /// Returns the context of the kubeconfig, if one is named.
    pub fn context(&self) -> Option<String> {
        self.context.clone()
    }

    /// Returns the flags that were given, quoted for a shell and each after a space, to aim another command at the same cluster.
    pub fn flags(&self) -> String {
        let own = [
            ("-n", self.place.clone()),
            ("--name-server", self.name_server.clone()),
            ("--cluster", self.cluster.clone()),
            ("--namespace", self.namespace.clone()),
            ("--context", self.context.clone()),
        ];
        let given = own.into_iter().chain(self.login.flags());
        given
            .filter_map(|(flag, value)| Some(format!(" {flag} {}", shlex::try_quote(&value?).ok()?)))
            .collect()
    }

    /// Returns the routes to a cluster's topics.
    ///
    /// # Errors
    /// Both a name server and Kubernetes are given, or the target has no such cluster.
    pub async fn routes(&self) -> anyhow::Result<Routes> {
        self.routes_for(CommandScope::Topics).await
    }

    /// Returns the target that [`Arguments::routes`] connects to.
    pub fn topics_target(&self) -> anyhow::Result<Target> {
        decide(self, None, CommandScope::Topics, Environment::current(self))
    }

    /// Returns the routes for a command about the cluster as a whole; see [`resolve`].
    pub async fn routes_of_cluster(&self) -> anyhow::Result<Routes> {
        self.routes_for(CommandScope::Cluster).await
    }

    /// Returns the connection options for these name servers. If this user runs them with `gantry up`, that supplies the
    /// credentials and the TLS settings that are not given.
    ///
    /// # Errors
    /// The given ones cannot be used.
    pub async fn options_for(&self, name_servers: &str) -> anyhow::Result<ClientOptions> {
        let mut options = self.login.options()?;
        if let Some(found) = local::login::find(name_servers).await {
            credentials::fill(&mut options, found.user, found.tls);
        }
        Ok(options)
    }

    async fn routes_for(&self, scope: CommandScope) -> anyhow::Result<Routes> {
        match decide(self, None, scope, Environment::current(self))? {
            Target::NameServer { address, cluster } => {
                let routes = Routes::new(Connections::new(self.options_for(&address).await?), &address);
                let Some(cluster) = cluster else { return Ok(routes) };
                Admin::new(routes.clone()).cluster_info_with(&cluster).await?;
                Ok(routes.for_cluster(&cluster))
            }
            Target::Kubernetes { name, kube_options } => {
                let (kubernetes, name) = kube_options.select_cluster(name).await?;
                forward::routes(kubernetes, &name, self.login.options()?).await
            }
        }
    }
}

fn decide(
    arguments: &Arguments,
    name: Option<&String>,
    scope: CommandScope,
    environment: Environment,
) -> anyhow::Result<Target> {
    let is_address = |text: &&String| text.contains(':');
    let place = arguments.place.as_ref();
    let address = arguments.name_server.as_ref().or(place.filter(is_address));
    let namespace = arguments.namespace.as_ref().or(place.filter(|text| !is_address(text)));
    let has_kube_options = namespace.is_some() || arguments.context.is_some();
    let cluster = arguments.cluster.clone();
    let defaults_to_kubernetes = match scope {
        CommandScope::Cluster => environment.is_plugin,
        CommandScope::Topics => environment.is_plugin && cluster.is_some() && environment.variable.is_none(),
    };
    let named = |address: String| Ok(Target::NameServer { address, cluster: cluster.clone() });
    match address {
        Some(address) if name.is_some() || (has_kube_options && !environment.is_plugin) => anyhow::bail!(
            "a name server ({address}) and a cluster in Kubernetes are both given; leave one out (with a name server \
             --cluster NAME chooses)"
        ),
        Some(address) => named(address.clone()),
        None if name.is_some() || has_kube_options || defaults_to_kubernetes => Ok(Target::Kubernetes {
            name: name.cloned().or(cluster),
            kube_options: KubeOptions { namespace: namespace.cloned(), context: arguments.context.clone() },
        }),
        None => named(environment.name_server(arguments.login.names_profile())?),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        name: Option<String>,
        #[command(flatten)]
        arguments: Arguments,
    }

    fn decided(
        line: &str,
        scope: CommandScope,
        is_plugin: bool,
        variable: Option<&str>,
    ) -> Result<Target, String> {
        let words = std::iter::once("gantry").chain(line.split_whitespace());
        let command = Command::try_parse_from(words).map_err(|wrong| wrong.to_string())?;
        let environment = Environment { is_plugin, variable: variable.map(str::to_owned), profile: Ok(None) };
        decide(&command.arguments, command.name.as_ref(), scope, environment)
            .map_err(|error| error.to_string())
    }

    fn at(address: &str, cluster: Option<&str>) -> Target {
        Target::NameServer { address: address.to_owned(), cluster: cluster.map(str::to_owned) }
    }

    fn of(name: Option<&str>, namespace: Option<&str>, context: Option<&str>) -> Target {
        let kube_options =
            KubeOptions { namespace: namespace.map(str::to_owned), context: context.map(str::to_owned) };
        Target::Kubernetes { name: name.map(str::to_owned), kube_options }
    }

    #[test]
    fn address_selects_name_server_and_name_selects_kubernetes() {
        let cases = [
            ("", false, None, at("127.0.0.1:9876", None)),
            ("", false, Some("env:1"), at("env:1", None)),
            ("-n host:9876", false, None, at("host:9876", None)),
            ("-n a:1;b:2", false, Some("env:1"), at("a:1;b:2", None)),
            ("--name-server host:1 --cluster c", false, None, at("host:1", Some("c"))),
            ("-n messaging", false, Some("env:1"), of(None, Some("messaging"), None)),
            ("mq", false, Some("env:1"), of(Some("mq"), None, None)),
            ("mq -n messaging --context c", false, None, of(Some("mq"), Some("messaging"), Some("c"))),
            ("--cluster mq --namespace messaging", false, None, of(Some("mq"), Some("messaging"), None)),
            ("", true, Some("env:1"), of(None, None, None)),
            ("mq", true, None, of(Some("mq"), None, None)),
            ("-n host:9876", true, None, at("host:9876", None)),
        ];
        for (line, is_plugin, variable, expected) in cases {
            assert_eq!(decided(line, CommandScope::Cluster, is_plugin, variable), Ok(expected), "{line}");
        }
        let both = decided("mq -n host:9876", CommandScope::Cluster, false, None).unwrap_err();
        assert!(
            both.starts_with("a name server (host:9876) and a cluster in Kubernetes are both given"),
            "{both}"
        );
    }

    #[test]
    fn topic_commands_default_to_a_name_server() {
        let default_address = "127.0.0.1:9876";
        let cases = [
            ("", false, None, at(default_address, None)),
            ("--cluster mq", false, None, at(default_address, Some("mq"))),
            ("-n messaging", false, Some("env:1"), of(None, Some("messaging"), None)),
            ("--cluster mq -n messaging", false, None, of(Some("mq"), Some("messaging"), None)),
            ("--cluster mq --context c", false, None, of(Some("mq"), None, Some("c"))),
            ("", true, None, at(default_address, None)),
            ("--cluster mq", true, None, of(Some("mq"), None, None)),
            ("--cluster mq", true, Some("env:1"), at("env:1", Some("mq"))),
            ("--cluster mq -n host:1", true, None, at("host:1", Some("mq"))),
        ];
        for (line, is_plugin, variable, expected) in cases {
            assert_eq!(decided(line, CommandScope::Topics, is_plugin, variable), Ok(expected), "{line}");
        }
    }

    #[test]
    fn flags_are_quoted_for_a_shell() {
        let given = ["-n", "a:1;b:2", "--cluster", "mq", "--user", "ann", "--secret-file", "my password"];
        let command = Command::parse_from(std::iter::once("gantry").chain(given));
        assert_eq!(
            command.arguments.flags(),
            " -n 'a:1;b:2' --cluster mq --user ann --secret-file 'my password'"
        );
    }

    #[test]
    fn address_in_the_variable_needs_a_port() {
        let error = decided("", CommandScope::Topics, false, Some("host")).unwrap_err();
        assert_eq!(error, "NAMESRV_ADDR: no port in host; a name server is HOST:PORT, such as host:9876");
    }

    #[test]
    fn named_profile_comes_before_the_variable_and_the_default_profile_after_it() {
        let cases = [
            (true, Some("env:1"), Some("profile:1"), "profile:1"),
            (true, Some("env:1"), None, "env:1"),
            (false, Some("env:1"), Some("profile:1"), "env:1"),
            (false, None, Some("profile:1"), "profile:1"),
        ];
        for (names_profile, variable, profile, expected) in cases {
            let (variable, profile) = (variable.map(str::to_owned), Ok(profile.map(str::to_owned)));
            let environment = Environment { is_plugin: false, variable, profile };
            assert_eq!(environment.name_server(names_profile).unwrap(), expected);
        }
    }
}
