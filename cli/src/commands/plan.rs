//! `gantry plan`: previews the effect of a manifest: changed objects, the order of restarts, and write pauses.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::{ArgGroup, Args};
use manifest::documents::Documents;
use manifest::{Bundle, Existing, Problems, Validated};
use planner::Timestamp;
use planner::access::SecretWrite;
use planner::dry_run::archive::approvals;
use planner::dry_run::mqtt::possibly_lost_state;
use planner::dry_run::report::{Report, objects};
use planner::dry_run::{DryRun, TimelineEntry, new_cluster, settled, simulate};
use planner::observed::{Observed, ObservedObject, OperatorSettings};
use planner::queue_lists::affected;
use planner::step::Action;
use serde_json::{Value, json};

use crate::exit::format_error;
use crate::kubernetes::view::observe;
use crate::kubernetes::{KubeOptions, Kubernetes};
use crate::output::{self, Format};
use crate::{block_on, manifest_file};

mod documents;
mod effective;
mod text;

/// Previews a manifest: changed objects, the order of restarts, and write pauses
///
/// Without --from and --live it plans a new cluster. Exit status: 0 without changes, 2 with changes, 1 if the manifest
/// is rejected.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry plan new.yaml --from old.yaml
  gantry plan new.yaml --live -n messaging
  kubectl kustomize overlays/production | gantry plan - --effective")]
#[command(group(ArgGroup::new("manifest").required(true)))]
pub struct Arguments {
    /// The manifest: one RocketMQCluster, and any topics, consumer groups, users and Secrets; - is standard input
    #[arg(value_name = "FILE", group = "manifest")]
    path: Option<PathBuf>,
    /// The manifest, as an option
    #[arg(short, long, value_name = "FILE", group = "manifest")]
    file: Option<PathBuf>,
    /// Compares with a cluster that runs this manifest, offline
    #[arg(long, value_name = "OLD", conflicts_with_all = ["live", "effective"])]
    from: Option<PathBuf>,
    /// Compares with the cluster of this name in Kubernetes; nothing is written
    #[arg(long, conflicts_with = "effective")]
    live: bool,
    /// Shows the manifest with all defaults filled in, and plans nothing
    #[arg(long)]
    effective: bool,
    #[command(flatten)]
    kube_options: KubeOptions,
    /// Output format: text, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl Arguments {
    fn file(&self) -> &Path {
        self.path.as_deref().or(self.file.as_deref()).expect("clap requires one of the two")
    }
}

/// Exit status when there are changes.
const CHANGES: u8 = 2;
/// Exit status when the manifest, or the change to it, is invalid.
const REJECTED: u8 = 1;

/// Returns the exit status.
///
/// # Errors
/// Planning failed. With JSON output, the error is also printed as JSON.
pub fn run(arguments: &Arguments) -> anyhow::Result<u8> {
    let planned = plan(arguments);
    if let (Format::Json, Err(error)) = (arguments.output, &planned) {
        output::json(&Report { refused: vec![format_error(error)], ..Report::default() })?;
    }
    planned
}

fn plan(arguments: &Arguments) -> anyhow::Result<u8> {
    let is_stdin = |file: &Path| file == Path::new("-");
    anyhow::ensure!(
        !(is_stdin(arguments.file()) && arguments.from.as_deref().is_some_and(is_stdin)),
        "only one of the two manifests can come from standard input"
    );
    if !arguments.live && arguments.kube_options != KubeOptions::default() {
        output::note("gantry: warning: -n and --context have no effect without --live");
    }
    let Bundle { cluster: after, documents } = match load(arguments.file())? {
        Ok(after) => after,
        Err(problems) => return show(arguments, &rejection_report(&problems)),
    };
    if arguments.effective {
        effective::show(&after, arguments.output)?;
        return Ok(0);
    }
    let now = Timestamp::from_second(Timestamp::now().as_second())?;
    let mut former = Documents::default();
    let mut report = if arguments.live {
        block_on(live(arguments, after, now))?
    } else if let Some(old) = &arguments.from {
        let before = load(old)?.map_err(|problems| {
            let problems = output::indented(&problems.0);
            crate::exit::Failure::with_status(
                1,
                format!("manifest {} cannot be used:{problems}", old.display()),
            )
        })?;
        former = before.documents;
        plan_change(&before.cluster, &after, &documents, now)?
    } else {
        plan_creation(&after, now)
    };
    if arguments.live && documents != former {
        report.notes.push(
            "--live does not compare topics, consumer groups, users and Secrets; kubectl diff and --from OLD do"
                .to_owned(),
        );
    } else if report.refused.is_empty() {
        documents::compare(&former, &documents, &mut report);
    }
    show(arguments, &report)
}

fn show(arguments: &Arguments, report: &Report) -> anyhow::Result<u8> {
    match arguments.output {
        Format::Json => output::json(report)?,
        Format::Text if report.refused.is_empty() => output::lines(&text::text(report))?,
        Format::Text => {}
    }
    if !report.refused.is_empty() {
        let refused = output::indented(&report.refused);
        output::notes(&format!("gantry: {} is refused:{refused}", arguments.file().display()));
        return Ok(REJECTED);
    }
    Ok(if report.is_empty() { 0 } else { CHANGES })
}

fn rejection_report(problems: &Problems) -> Report {
    let refused = problems.0.iter().map(ToString::to_string).collect();
    Report { refused, ..Report::default() }
}

fn load(file: &Path) -> anyhow::Result<Result<Bundle, Problems>> {
    Ok(manifest::load_all(&manifest_file::read_or_stdin(file)?))
}

/// Operator settings assumed for offline plans.
fn default_operator() -> OperatorSettings {
    OperatorSettings { monitoring_kinds: true, certificate_kind: true, ..OperatorSettings::default() }
}

/// Plans the creation of a new cluster.
fn plan_creation(after: &Validated, now: Timestamp) -> Report {
    if let Err(problems) = manifest::check_memory_limits(None, after) {
        return rejection_report(&problems);
    }
    let observed = new_cluster(after, &default_operator());
    let dry_run = simulate(after, &observed, now);
    let objects = objects::changes(&observed.objects, &dry_run.after.objects, &BTreeMap::new());
    add_offline_notes(finish(after, Report::of(&observed, &dry_run, Vec::new(), objects)))
}

/// Plans the change from a cluster that runs the manifest `before`.
fn plan_change(
    before: &Validated,
    after: &Validated,
    documents: &Documents,
    now: Timestamp,
) -> anyhow::Result<Report> {
    if before.name() != after.name() {
        anyhow::bail!(
            "metadata.name: the manifests are of two clusters, {} and {}; compare two of one cluster",
            before.name(),
            after.name()
        );
    }
    let after = &match after.for_existing(&Existing::running(&before.cluster().spec)) {
        Ok(after) => after,
        Err(problems) => return Ok(rejection_report(&problems)),
    };
    if let Err(problems) = manifest::check_change(before, after)
        .and_then(|()| manifest::check_omissions(before, after))
        .and_then(|()| manifest::check_memory_limits(Some(before), after))
    {
        return Ok(rejection_report(&problems));
    }
    let mut observed = settled(&running(before)?, &default_operator(), now);
    if before.cluster().spec.stopped {
        observed = simulate(before, &observed, now).after;
    }
    observed.cluster.generation += 1;
    observed.cluster.status.topics = affected::of_documents(&documents.declared, &observed.cluster.status);
    observed.cluster.annotations = after.cluster().metadata.annotations.clone().unwrap_or_default();
    let dry_run = simulate(after, &observed, now);
    let owned = observed.objects.iter().map(|(reference, object)| (reference.clone(), object.json.clone()));
    let objects = objects::changes(&observed.objects, &dry_run.after.objects, &owned.collect());
    let fields = manifest::changes(before, after);
    let mut report = Report::of(&observed, &dry_run, fields, objects);
    report.approvals.extend(approvals(before, after));
    if affected::groups_change(&observed.cluster.status, &dry_run.after.cluster.status) {
        report
            .topics
            .push("only the topics of this file were checked; --live checks those on the brokers".to_owned());
    }
    report.notes.extend(possibly_lost_state(&observed.cluster.status, &dry_run.after.cluster.status));
    Ok(add_offline_notes(finish(after, report)))
}

/// Adds notes about values that only Kubernetes can determine.
fn add_offline_notes(mut report: Report) -> Report {
    let is_placeholder = |value: &Value| {
        let text = value.to_string();
        ["198.51.100.", "192.0.2.", "203.0.113.", "10.96."].iter().any(|range| text.contains(range))
    };
    let paths = report.objects.iter().flat_map(|object| &object.paths);
    if paths.filter_map(|path| path.after.as_ref()).any(is_placeholder) {
        report.notes.push("addresses and node ports are placeholders: Kubernetes assigns them".to_owned());
    }
    if report.objects.iter().any(|object| ["PodMonitor", "PrometheusRule"].contains(&object.kind)) {
        report.notes.push(
            "PodMonitor and PrometheusRule are created only if the Prometheus operator's CRDs are installed"
                .to_owned(),
        );
    }
    report
}

/// Returns the manifest with `paused` and `stopped` unset: such a cluster was running before.
fn running(before: &Validated) -> anyhow::Result<Validated> {
    let mut json = before.as_written();
    json["spec"]["paused"] = json!(false);
    json["spec"]["stopped"] = json!(false);
    manifest::read(&json).map_err(|problems| anyhow::anyhow!("{problems}"))
}

/// Plans the change to a cluster in Kubernetes.
async fn live(arguments: &Arguments, after: Validated, now: Timestamp) -> anyhow::Result<Report> {
    let named = after.cluster().metadata.namespace.clone();
    let kubernetes = arguments.kube_options.kubernetes(named.as_deref()).await;
    let kubernetes = kubernetes.context("--live needs Kubernetes, --from OLD works offline")?;
    let after = in_namespace(&after, &kubernetes.namespace)?;
    let Some(json) = kubernetes.cluster(after.name()).await? else {
        let mut report = plan_creation(&after, now);
        report.notes.push(format!(
            "there is no cluster {} in namespace {} yet",
            after.name(),
            kubernetes.namespace
        ));
        return Ok(report);
    };
    let (mut observed, accepted) = observe(&kubernetes, &json).await?;
    let existing = planner::existing(&observed);
    let after = match after.applied_to(&json, &existing) {
        Ok(after) => after,
        Err(problems) => return Ok(rejection_report(&problems)),
    };
    let before = manifest::read_existing(&json, &existing);
    if let Ok(before) = &before
        && let Err(problems) = manifest::check_edit(before, &after)
    {
        return Ok(rejection_report(&problems));
    }
    let fields = before.as_ref().map(|before| manifest::changes(before, &after)).unwrap_or_default();
    if !fields.is_empty() || before.is_err() {
        observed.cluster.generation += 1;
    }
    observed.cluster.annotations.extend(after.cluster().metadata.annotations.clone().unwrap_or_default());
    // The running objects come from the last accepted manifest.
    let running = accepted.as_ref().map(|spec| json!({ "metadata": json["metadata"], "spec": spec }));
    let running = running.and_then(|json| manifest::read_existing(&json, &existing).ok()).or(before.ok());
    let omissions = running.as_ref().map_or(Ok(()), |running| manifest::check_omissions(running, &after));
    if let Err(problems) = omissions.and_then(|()| manifest::check_memory_limits(running.as_ref(), &after)) {
        return Ok(rejection_report(&problems));
    }
    let approvals = running.as_ref().map(|running| approvals(running, &after)).unwrap_or_default();
    let owned = running.map(|running| planner::objects(&running, &observed, now)).unwrap_or_default();
    let owned = owned.into_iter().map(|object| (object.reference, object.json)).collect();
    let mut dry_run = simulate(&after, &observed, now);
    if find_name_conflicts(&kubernetes, &mut observed, &dry_run).await? {
        dry_run = simulate(&after, &observed, now);
    }
    let objects = objects::changes(&observed.objects, &dry_run.after.objects, &owned);
    let mut report = Report::of(&observed, &dry_run, fields, objects);
    report.approvals.extend(approvals);
    if observed.cluster.deleting {
        report.notes.push("the cluster is being deleted".to_owned());
    }
    let status = &observed.cluster.status;
    if let Some(ready) = status.ready().filter(|_| !status.is_in_sync()) {
        report.notes.push(format!("the cluster is already not ready: {}: {}", ready.reason, ready.message));
    }
    Ok(finish(&after, report))
}

fn in_namespace(manifest: &Validated, namespace: &str) -> anyhow::Result<Validated> {
    let mut json = manifest.as_written();
    json["metadata"]["namespace"] = json!(namespace);
    manifest::read(&json).map_err(|problems| anyhow::anyhow!("{problems}"))
}

/// Finds objects with a planned name but another owner, and returns whether there are any. They lack the cluster's
/// label, so lists do not include them.
async fn find_name_conflicts(
    kubernetes: &Kubernetes,
    observed: &mut Observed,
    dry_run: &DryRun,
) -> anyhow::Result<bool> {
    let mut found = false;
    for entry in &dry_run.timeline {
        let TimelineEntry::Step(step) = entry else { continue };
        let (Action::Create(object)
        | Action::CreateSecret { object, .. }
        | Action::WriteSecret(SecretWrite { object, .. })) = &step.action
        else {
            continue;
        };
        let reference = object.reference.clone();
        if observed.objects.contains_key(&reference) {
            continue;
        }
        let controller = kubernetes.controller_of(&reference).await?;
        if controller.is_some_and(|uid| uid != observed.cluster.uid) {
            observed.objects.insert(reference, ObservedObject { foreign: true, ..ObservedObject::default() });
            found = true;
        }
    }
    Ok(found)
}

/// Adds notes about settings that affect how the plan is carried out.
fn finish(after: &Validated, mut report: Report) -> Report {
    let spec = &after.cluster().spec;
    if spec.paused {
        report.notes.push("spec.paused is true: nothing of this happens before it is false".to_owned());
    }
    if spec.brokers.scale_in.policy == manifest::cluster::ScaleInPolicy::Force {
        report.notes.push(
            "spec.brokers.scaleIn.policy is Force: removed broker groups are deleted with their unread messages".to_owned(),
        );
    }
    report
}
