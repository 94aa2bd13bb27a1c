//! Finds the Kubernetes API server and connects to it as kubectl does, for the operator and the CLI. Requests to the
//! API server do not belong here.
//!
//! The proxy features of `kube` 5.0 must stay off. With them, it matches `NO_PROXY` against the proxy instead of the
//! server, fails to load a kubeconfig if that list has an empty entry, and sends no credentials to a SOCKS proxy.

mod tunnel;

use hyper::{Request, Response};
use kube::Config;
use kube::client::{Body, ClientBuilder, DynBody};
use kube::config::{Cluster, InClusterError, KubeConfigOptions, Kubeconfig, KubeconfigError};
use network_proxy::{InvalidProxy, Proxy};
use tower::BoxError;
use tower::util::BoxService;

/// The HTTP client under a [`kube::Client`].
pub type Transport = BoxService<Request<Body>, Response<Box<DynBody>>, BoxError>;

/// The address of an API server, the credentials for it, and the proxy that leads to it.
#[derive(Clone)]
pub struct ApiServer {
    pub config: Config,
    proxy: Option<Proxy>,
}

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    #[error("neither a pod's service account ({in_cluster}) nor a kubeconfig ({kubeconfig}) is usable")]
    NotFound { kubeconfig: KubeconfigError, in_cluster: Box<InClusterError> },
    #[error(transparent)]
    Proxy(#[from] InvalidProxy),
}

impl ApiServer {
    /// Uses the kubeconfig's current context, or else the pod's service account.
    ///
    /// A pod reaches its own API server directly. Proxy variables are often injected into all pods for access to the
    /// internet, with a `NO_PROXY` that lacks the API server's cluster IP.
    ///
    /// # Errors
    /// Neither is usable, or the proxy's URL is invalid.
    pub async fn infer() -> Result<ApiServer, LoadError> {
        let loaded = match Kubeconfig::read() {
            Ok(kubeconfig) => ApiServer::of_context(kubeconfig, None).await,
            Err(error) => Err(error.into()),
        };
        let Err(LoadError::Kubeconfig(kubeconfig)) = loaded else { return loaded };

        match Config::incluster() {
            Ok(config) => Ok(ApiServer { config, proxy: None }),
            Err(error) => Err(LoadError::NotFound { kubeconfig, in_cluster: Box::new(error) }),
        }
    }

    /// Uses a context of a kubeconfig, by default the current one.
    ///
    /// # Errors
    /// The context is not usable, or the proxy's URL is invalid.
    pub async fn of_context(
        mut kubeconfig: Kubeconfig,
        context: Option<&str>,
    ) -> Result<ApiServer, LoadError> {
        // Without a placeholder, `kube` parses `HTTPS_PROXY` even where it does not apply, and more strictly than kubectl.
        let cluster = cluster_of(&mut kubeconfig, context);
        let proxy_url = cluster.and_then(|cluster| cluster.proxy_url.replace("placeholder".to_owned()));
        let options =
            KubeConfigOptions { context: context.map(str::to_owned), ..KubeConfigOptions::default() };
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;

        // Neither the client nor a credential plugin may see the placeholder.
        config.proxy_url = None;
        if let Some(cluster) = config.auth_info.exec.as_mut().and_then(|exec| exec.cluster.as_mut()) {
            cluster.proxy_url.clone_from(&proxy_url);
        }

        let proxy = match proxy_url.filter(|url| !url.is_empty()) {
            Some(url) => Some(Proxy::parse("the kubeconfig's proxy-url", &url)?),
            None => Proxy::select(&config.cluster_url, |name| std::env::var(name).ok())?,
        };
        Ok(ApiServer { config, proxy })
    }

    /// Prepares a client, without sending a request.
    ///
    /// # Errors
    /// The certificates or credentials are not usable.
    pub fn client(self) -> Result<ClientBuilder<Transport>, kube::Error> {
        let Some(proxy) = self.proxy else { return ClientBuilder::try_from(self.config) };

        let transport = tunnel::transport(&self.config, proxy)?;
        Ok(ClientBuilder::new(transport, self.config.default_namespace))
    }
}

fn cluster_of<'a>(kubeconfig: &'a mut Kubeconfig, context: Option<&str>) -> Option<&'a mut Cluster> {
    let name = context.or(kubeconfig.current_context.as_deref())?;
    let context = kubeconfig.contexts.iter().find(|named| named.name == name)?.context.as_ref()?;
    kubeconfig.clusters.iter_mut().find(|named| named.name == context.cluster)?.cluster.as_mut()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_client_and_a_credential_plugin_get_the_proxy_url_of_the_chosen_context() {
        let text = "
current-context: near
contexts:
- { name: near, context: { cluster: direct, user: u } }
- { name: far, context: { cluster: proxied, user: u } }
clusters:
- { name: direct, cluster: { server: 'https://localhost' } }
- { name: proxied, cluster: { server: 'https://localhost', proxy-url: 'socks5://localhost' } }
users:
- { name: u, user: { exec: { command: login, provideClusterInfo: true } } }
";
        for (context, expected) in [(None, None), (Some("far"), Some("socks5://localhost"))] {
            let server = ApiServer::of_context(Kubeconfig::from_yaml(text).unwrap(), context).await.unwrap();

            assert_eq!(server.proxy.is_some(), expected.is_some());
            assert_eq!(server.config.auth_info.exec.unwrap().cluster.unwrap().proxy_url.as_deref(), expected);
        }
    }
}
