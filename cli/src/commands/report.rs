//! `gantry report`: collects what is needed to diagnose a cluster in Kubernetes into one archive.

use std::fs::File;
use std::io::BufWriter;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use flate2::Compression;
use flate2::write::GzEncoder;
use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::core::params::ListParams;
use kube::core::subresource::LogParams;
use planner::Timestamp;
use planner::labels::OPERATOR;
use planner::object::Kind;
use serde::Serialize;
use serde_json::{Value, json};

use super::explain::{Examined, examine, lease};
use crate::kubernetes::{KubeOptions, Kubernetes, cluster_selector};
use crate::output::{self, Format};

mod redact;

/// Saves a diagnostic archive of a cluster in Kubernetes, without secrets
///
/// The archive has the manifest, status, objects, events and logs.
/// Secrets are listed by name only. Environment variables, sidecars' arguments, and fields whose names suggest a
/// credential are replaced. Logs and messages are included as they are: they have names of topics and users, and client addresses.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry report mq -n messaging
  gantry report --to incident.tar.gz --log-lines 1000")]
pub struct Arguments {
    /// The cluster; by default the only one in the namespace
    name: Option<String>,
    /// The archive to create; by default gantry-report-NAME-TIME.tar.gz
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// The number of lines from the end of each log; 0 omits the logs
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    log_lines: u32,
    #[command(flatten)]
    kube_options: KubeOptions,
    /// Output format: text, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// Maximum size of one log.
const MAX_LOG_BYTES: i64 = 32 << 20;

/// The archive that is being written.
struct Report {
    archive: tar::Builder<GzEncoder<BufWriter<File>>>,
    /// The directory that contains all files.
    root: String,
    now: Timestamp,
    files: usize,
    /// What could not be collected, and why.
    missing: Vec<String>,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if let Some(address) = arguments.kube_options.name_server() {
        anyhow::bail!("-n {address}: a report is of a cluster in Kubernetes; give its namespace instead");
    }
    let kubernetes = arguments.kube_options.kubernetes(None).await?;
    let name = match &arguments.name {
        Some(name) => name.clone(),
        None => kubernetes.only_cluster().await?,
    };
    let examined = examine(&kubernetes, &name).await?;
    let now = Timestamp::now();
    let root = format!("gantry-report-{name}-{}", now.strftime("%Y%m%dT%H%M%SZ"));
    let path = arguments.to.clone().unwrap_or_else(|| format!("{root}.tar.gz").into());
    let file = File::create_new(&path)
        .with_context(|| format!("create {} (--to names another file)", path.display()))?;
    let archive = tar::Builder::new(GzEncoder::new(BufWriter::new(file), Compression::default()));
    let mut report = Report { archive, root, now, files: 0, missing: Vec::new() };
    let collected = report.collect(&kubernetes, &examined, arguments.log_lines).await;
    let Report { archive, files, missing, .. } = report;
    let written = collected.and_then(|()| Ok(archive.into_inner()?.finish()?.into_inner()?.sync_all()?));
    if let Err(error) = written {
        // An incomplete archive cannot be extracted.
        let _ = std::fs::remove_file(&path);
        return Err(error.context(format!("write {}", path.display())));
    }
    match arguments.output {
        Format::Json => output::json(&json!({ "file": path, "files": files, "missing": missing }))?,
        Format::Text => {
            output::line(&format!("{}: {files} files; read them before you share it", path.display()))?;
            if !missing.is_empty() {
                output::lines(&format!("not collected:{}", output::indented(&missing)))?;
            }
        }
    }
    Ok(())
}

impl Report {
    async fn collect(
        &mut self,
        kubernetes: &Kubernetes,
        examined: &Examined,
        lines: u32,
    ) -> anyhow::Result<()> {
        let cluster = &examined.cluster;
        output::note(&format!("collecting the objects of {}", cluster.name));
        self.add("explain.txt", Ok(planner::explain::text(&examined.explanation).into_bytes()))?;
        self.add_objects("cluster", Ok(&examined.json))?;
        self.add_objects("events", Ok(&examined.events))?;
        let versions = kubernetes.server_version().await.map(|server| {
            let operator = &cluster.status.operator.version;
            json!({ "gantry": manifest::versions::CURRENT, "operator": operator, "kubernetes": server })
        });
        self.add_objects("versions", versions)?;
        for kind in Kind::ALL {
            let Some(mut objects) = kubernetes.owned_objects(kind, &cluster.name).await.transpose() else {
                continue;
            };
            if kind == Kind::Secret {
                // Annotations can hold a copy of the data.
                objects =
                    objects.map(|all| all.iter().map(|secret| secret["metadata"]["name"].clone()).collect());
            }
            self.add_objects(&format!("objects/{}", kind.plural()), objects)?;
        }
        for kind in manifest::documents::Kind::ALL {
            let is_ours = |document: &Value| {
                let reference = &document["spec"]["clusterRef"];
                let namespace = reference.get("namespace").unwrap_or(&document["metadata"]["namespace"]);
                reference["name"] == cluster.name && *namespace == cluster.namespace
            };
            let ours =
                kubernetes.documents(kind).await.map(|all| Vec::from_iter(all.into_iter().filter(is_ours)));
            self.add_objects(&format!("documents/{}", kind.plural()), ours)?;
        }
        let selector = cluster_selector(&cluster.name);
        let claims = kubernetes.list::<PersistentVolumeClaim>("volume claims", &selector).await;
        self.add_objects("objects/persistentvolumeclaims", claims)?;
        let pods: Vec<Pod> = kubernetes.list("pods", &selector).await?;
        self.add_objects("objects/pods", Ok(&pods))?;
        let everything = ListParams::default();
        let nodes = kubernetes.list_everywhere::<Node>("nodes", &everything).await.and_then(allowed);
        let is_used = |node: &Node| {
            pods.iter().any(|pod| pod.spec.as_ref().is_some_and(|spec| spec.node_name == node.metadata.name))
        };
        self.add_objects("nodes", nodes.map(|all| Vec::from_iter(all.into_iter().filter(is_used))))?;
        let classes = kubernetes.list_everywhere::<StorageClass>("storage classes", &everything).await;
        self.add_objects("storageclasses", classes.and_then(allowed))?;
        self.add_objects("operator/lease", lease(kubernetes).await.and_then(allowed))?;
        let of_operator = ListParams::default().labels(&format!("{}={}", OPERATOR.0, OPERATOR.1));
        let operators: Vec<Pod> = kubernetes.list_where_allowed("pods", &of_operator).await?;
        self.add_objects("operator/pods", allowed(Some(&operators).filter(|found| !found.is_empty())))?;
        let all =
            pods.iter().map(|pod| ("logs", pod)).chain(operators.iter().map(|pod| ("operator/logs", pod)));
        for (index, (directory, pod)) in all.enumerate().filter(|_| lines > 0) {
            let name = pod.metadata.name.as_deref().unwrap_or_default();
            output::note(&format!(
                "collecting logs {} of {}: {name}",
                index + 1,
                pods.len() + operators.len()
            ));
            self.add_logs(kubernetes, &format!("{directory}/{name}"), pod, lines).await?;
        }
        if self.missing.is_empty() {
            Ok(())
        } else {
            self.add("missing.txt", Ok(format!("{}\n", self.missing.join("\n")).into_bytes()))
        }
    }

    /// Adds the log of each container of a pod, and that of its previous run if it has restarted.
    async fn add_logs(
        &mut self,
        kubernetes: &Kubernetes,
        directory: &str,
        pod: &Pod,
        lines: u32,
    ) -> anyhow::Result<()> {
        let (Some(namespace), Some(name)) = (&pod.metadata.namespace, &pod.metadata.name) else {
            return Ok(());
        };
        let statuses = pod
            .status
            .iter()
            .flat_map(|status| [&status.init_container_statuses, &status.container_statuses]);
        for container in statuses.flatten().flatten() {
            let runs = [(false, "log"), (true, "previous.log")];
            for (previous, suffix) in runs.into_iter().take(if container.restart_count > 0 { 2 } else { 1 }) {
                let params = LogParams {
                    container: Some(container.name.clone()),
                    previous,
                    tail_lines: Some(lines.into()),
                    limit_bytes: Some(MAX_LOG_BYTES),
                    ..LogParams::default()
                };
                let log = kubernetes.log(namespace, name, &params).await;
                self.add(&format!("{directory}/{}.{suffix}", container.name), log)?;
            }
        }
        Ok(())
    }

    fn add_objects(&mut self, name: &str, objects: anyhow::Result<impl Serialize>) -> anyhow::Result<()> {
        let text = objects.and_then(|objects| {
            let mut json = serde_json::to_value(objects)?;
            redact::redact(&mut json);
            Ok(serde_json::to_vec_pretty(&json)?)
        });
        self.add(&format!("{name}.json"), text)
    }

    /// Adds a file, or records why its content is missing. A report is most needed when parts of a cluster are down.
    fn add(&mut self, name: &str, content: anyhow::Result<Vec<u8>>) -> anyhow::Result<()> {
        let content = match content {
            Ok(content) => content,
            Err(error) => {
                self.missing.push(format!("{name}: {error}"));
                return Ok(());
            }
        };
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(self.now.as_second().unsigned_abs());
        self.files += 1;
        Ok(self.archive.append_data(&mut header, format!("{}/{name}", self.root), content.as_slice())?)
    }
}

fn allowed<T>(found: Option<T>) -> anyhow::Result<T> {
    found.context("not found, or the user of this kubeconfig may not list it")
}
