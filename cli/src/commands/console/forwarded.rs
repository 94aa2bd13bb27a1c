//! `kubectl gantry console NAME`: forwards a local port through the API server to the console's pod.

use std::net::SocketAddr;
use std::time::SystemTime;

use anyhow::Context;
use console::Shutdown;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::Api;
use manifest::cluster::Stateless;
use planner::access::users::ADMINISTRATOR;
use planner::labels::COMPONENT;
use planner::names::{CONSOLE_LOGIN, CONSOLE_PASSWORD};
use planner::observed::ObservedPod;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::kubernetes::forward::describe_error;
use crate::kubernetes::{Kubernetes, administrator, cluster_selector};
use crate::output;

/// Further connections wait to be accepted. A browser opens six.
const MAX_CONNECTIONS: usize = 64;

/// Prints the link and forwards until Ctrl-C or SIGTERM.
pub async fn serve(kubernetes: Kubernetes, name: &str, address: SocketAddr) -> anyhow::Result<()> {
    let cluster = kubernetes.require_cluster(name).await?;
    anyhow::ensure!(
        cluster["spec"]["console"]["enabled"] == true,
        "cluster {name} has no console; set spec.console.enabled to true, or run one here: gantry console --cluster {name} -n {}",
        kubernetes.namespace
    );
    let password = password(&kubernetes, &ready_pod(&kubernetes, name).await?).await;
    let key = password.map(|password| format!("?key={}", console::ticket(&password, SystemTime::now())));
    if let Some(secret) = administrator::secret_name(&cluster).filter(|_| key.is_none()) {
        output::note(&format!(
            "Log in as {}. Its password: kubectl get secret {secret} -n {} -o jsonpath='{{.data.password}}' | base64 -d",
            ADMINISTRATOR.name, kubernetes.namespace
        ));
    }

    let listener = TcpListener::bind(address)
        .await
        .with_context(|| format!("listen on {address} (--listen names another address)"))?;
    let shutdown = Shutdown::on_signals().context("listen for signals")?;
    output::line(&format!("Console: http://{}/{}", listener.local_addr()?, key.unwrap_or_default()))?;
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => {
                let (socket, _) = accepted.context("accept a connection")?;
                connections.spawn(forward(kubernetes.clone(), name.to_owned(), socket));
            }
            Some(ended) = connections.join_next() => if let Ok(Err(error)) = ended {
                output::note(&format!("gantry: {error:#}"));
            },
            () = shutdown.wait() => return Ok(()),
        }
    }
}

/// Forwards one connection. Looks up the pod each time, so that the local port survives a rollout.
async fn forward(kubernetes: Kubernetes, cluster: String, mut socket: TcpStream) -> anyhow::Result<()> {
    let pod = ready_pod(&kubernetes, &cluster).await?;
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    let port = port(&pod).with_context(|| format!("pod {name} has no port"))?;
    let opened = kubernetes.pods()?.portforward(name, &[port]).await;
    let mut forwarder = opened.map_err(|error| anyhow::anyhow!(describe_error(name, &error)))?;
    let mut stream =
        forwarder.take_stream(port).with_context(|| format!("port {port} of pod {name} is not forwarded"))?;
    let _ = socket.set_nodelay(true);
    // Browsers close connections at any time, so errors are ignored.
    let _ = copy_bidirectional(&mut socket, &mut stream).await;
    forwarder.abort();
    Ok(())
}

async fn ready_pod(kubernetes: &Kubernetes, cluster: &str) -> anyhow::Result<Pod> {
    let pods: Vec<Pod> = kubernetes.list("pods", &cluster_selector(cluster)).await?;
    let serves = |pod: &Pod| {
        let pod = ObservedPod::read(pod);
        pod.ready
            && !pod.terminating
            && pod.labels.get(COMPONENT).is_some_and(|role| role == Stateless::Console.as_str())
    };
    pods.into_iter()
        .find(serves)
        .with_context(|| format!("the console of {cluster} is not ready: gantry explain {cluster} says why"))
}

fn port(pod: &Pod) -> Option<u16> {
    let container = pod
        .spec
        .as_ref()?
        .containers
        .iter()
        .find(|container| container.name == Stateless::Console.as_str())?;
    container.ports.as_ref()?.first()?.container_port.try_into().ok()
}

/// Returns the password that the pod mounts, if there is one and the user may read it.
async fn password(kubernetes: &Kubernetes, pod: &Pod) -> Option<String> {
    let volume = pod.spec.as_ref()?.volumes.as_ref()?.iter().find(|volume| volume.name == CONSOLE_LOGIN)?;
    let secrets: Api<Secret> = Api::namespaced(kubernetes.client.clone(), &kubernetes.namespace);
    let secret = secrets.get(volume.secret.as_ref()?.secret_name.as_ref()?).await.ok()?;
    String::from_utf8(secret.data?.remove(CONSOLE_PASSWORD)?.0).ok()
}
