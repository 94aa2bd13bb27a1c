//! `gantry promote`, `gantry handover` and `gantry rejoin`: change which cluster writes an archive. Each annotates
//! the cluster with the claims that the user saw, so that a request never acts on a later owner.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole};
use planner::Timestamp;
use planner::archive::format_claims;
use planner::labels::{HANDOVER, PROMOTE, REJOIN};
use serde_json::json;

use crate::confirm::Confirm;
use crate::exit::Failure;
use crate::managed_cluster::ManagedCluster;
use crate::output::{self, Format};
use crate::{target, time};
use site::Site;

pub use site::is_diverged;

mod site;

const UNCHANGED: &str = "nothing is changed";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The shortest time between two lines of progress about one broker group, unless its reason changes.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// How long to wait for the rest of a displaced cluster. An idle master notices the promotion within a minute, and may
/// then report messages that the archive lacks.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(90);

/// Makes a standby the primary, after the primary is lost
///
/// Messages that the old primary had not archived are lost, normally those of its last spec.archive.interval. The command
/// says up to when the archive is complete and asks for confirmation; without a terminal it needs --yes. If both sites
/// run, switch over without loss instead: set spec.archive.primary to the new site in both manifests.
///
/// With --force it fails if the cluster has restored nothing, or lacks a broker group of the archive. With
/// spec.restore.time it waits until the old primary has been silent for about 90 seconds, and fails if it still writes.
#[derive(Args)]
#[command(after_help = "Examples:
  # The standby that gantry up runs
  gantry promote --force
  gantry promote mq -n messaging --force --yes -o json")]
pub struct Promote {
    /// Takes over the archive without the old primary's cooperation
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    allowed: Allowed,
    #[command(flatten)]
    request: Request,
}

// What a forced promotion accepts only on request.
#[derive(Args, Clone, Copy, Default)]
struct Allowed {
    /// Starts without messages if there is no archive at the URL
    #[arg(long, requires = "force")]
    allow_empty: bool,
    /// Continues without the messages of broker groups that the archive has and this cluster lacks
    #[arg(long, requires = "force")]
    allow_missing_groups: bool,
}

/// Completes a switchover without waiting for a standby
///
/// A primary whose spec.archive.primary names another site accepts messages until that site shows that it can take over.
/// Run this on the primary if the other site reads a replicated bucket, or does not exist yet. Nothing is lost, but no site
/// accepts messages until the other one takes over. Without a terminal the command needs --yes.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry handover mq -n messaging")]
pub struct Handover {
    #[command(flatten)]
    request: Request,
}

/// Makes a former primary a standby, after a forced promotion
///
/// Its brokers have messages that the archive lacks, and report Diverged. They save these messages in the archive, remove
/// them from their logs and follow the new primary. There, gantry restore --stranded sends them again. Without a
/// terminal the command needs --yes.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry rejoin mq -n messaging")]
pub struct Rejoin {
    #[command(flatten)]
    request: Request,
}

#[derive(Args)]
struct Request {
    /// A cluster in Kubernetes; needed if the namespace has several
    name: Option<String>,
    #[command(flatten)]
    confirm: Confirm,
    /// Stops waiting after this time, such as 2h. A submitted request stays in effect, also after Ctrl-C
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = time::duration_or_seconds)]
    timeout: Duration,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: text, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn promote(Promote { force, allowed, request }: &Promote) -> anyhow::Result<()> {
    let (managed, mut site) = request.connect().await?;
    if *force && site.is_primary() {
        site = request.wait(&managed, UNCHANGED, |site| Ok(site.has_read_journals())).await?;
    }
    if site.is_primary() && !(*force && site.is_incomplete()) {
        if *force && !allowed.allow_empty {
            return request.report(&site, &[], site.describe_restored()?);
        }
        return request.report(&site, &[], "is the primary already");
    }
    if !force {
        return Err(Failure::with_status(1, site.switchover_advice()));
    }

    if site.refusal().is_some() {
        // Brokers would take the same value for the request that they have refused.
        managed.annotate(PROMOTE, None).await?;
        request.wait(&managed, UNCHANGED, |site| Ok(site.refusal().is_none())).await?;
    }
    // For all broker groups at once, so that none is taken from a cluster that still runs.
    let is_due = |site: &Site| site.is_promotion_due(*allowed);
    let site = request.wait(&managed, UNCHANGED, is_due).await?;

    let groups = site.to_promote(*allowed)?;
    let losses = site.losses(&groups, Timestamp::now());
    losses.iter().for_each(|loss| output::note(&format!("gantry: {loss}")));
    request.confirm.require(&format!("Promote {}", site.describe()), site.warning().to_owned()).await?;
    submit(&managed, PROMOTE, &groups, |group| site.promotion_request(group)).await?;

    let done = |site: &Site| Ok(site.refusal().is_some() || site.is_promoted(&groups)?);
    let promoted = request.wait(&managed, "the promotion is requested and continues", done).await?;
    if let Some(refusal) = promoted.refusal() {
        managed.annotate(PROMOTE, None).await.context(refusal.clone())?;
        bail!("{refusal}");
    }
    request.report(&promoted, &groups, "is the primary now, and serves clients")
}

pub async fn handover(Handover { request }: &Handover) -> anyhow::Result<()> {
    let (managed, site) = request.connect().await?;
    let to = site.successor()?;
    let site = request.wait(&managed, UNCHANGED, |site| Ok(site.has_read_journals())).await?;
    let groups = site.to_hand_over()?;
    if groups.is_empty() {
        return request.report(&site, &[], "is a standby already");
    }

    let warning = format!(
        "no site accepts messages until the site {to} takes over, or you set spec.archive.primary back"
    );
    request.confirm.require(&format!("Hand {} over to {to}", site.describe()), warning).await?;
    submit(&managed, HANDOVER, &groups, |group| group.claim.clone()).await?;

    let done = |site: &Site| site.ensure_readable().map(|()| site.has_rejoined(&groups));
    let standby = request.wait(&managed, "the handover is requested and continues", done).await?;
    request.report(&standby, &groups, &format!("is a standby now; the site {to} can take over without loss"))
}

pub async fn rejoin(Rejoin { request }: &Rejoin) -> anyhow::Result<()> {
    let ((managed, _), started) = (request.connect().await?, Instant::now());
    let is_settled = |site: &Site| {
        Ok(site.has_reported()? && (site.is_settled() || started.elapsed() >= DEMOTION_TIMEOUT))
    };
    let site = request.wait(&managed, UNCHANGED, is_settled).await?;
    let groups = site.to_rejoin()?;
    if groups.is_empty() {
        return request.report(
            &site,
            &[],
            "is a standby already, and has no messages that the archive lacks",
        );
    }
    groups.iter().for_each(|group| output::note(&format!("gantry: {}", site::stranded(group))));
    let warning = "these messages are saved in the archive and removed from the brokers; consumers get them only if you \
                   run gantry restore --stranded on the primary";
    request.confirm.require(&format!("Make {} a standby", site.describe()), warning.to_owned()).await?;
    submit(&managed, REJOIN, &groups, |group| group.claim.clone()).await?;
    let done = |site: &Site| site.ensure_readable().map(|()| site.has_rejoined(&groups));
    let rejoined = request.wait(&managed, "the rejoin is requested and continues", done).await?;
    // With the status from before the request, which did not cover a broker that has reported only since.
    let complete = rejoined.ensure_standby().and_then(|()| site.ensure_compared());
    complete.context("the messages that were reported are saved in the archive")?;
    request.report(
        &rejoined,
        &groups,
        "is a standby now; the messages that the archive lacked are saved in it",
    )
}

async fn submit(
    managed: &ManagedCluster,
    key: &str,
    groups: &[ArchiveGroupStatus],
    value: impl Fn(&ArchiveGroupStatus) -> Option<String>,
) -> anyhow::Result<()> {
    let values =
        Vec::from_iter(groups.iter().filter_map(|group| Some((group.index.unsigned_abs(), value(group)?))));
    let claims = values.iter().map(|(index, value)| (*index, value.as_str()));
    managed.annotate(key, Some(&format_claims(claims))).await
}

impl Request {
    /// Finds the cluster, and waits until its brokers have reported their archive: it may just have been applied.
    async fn connect(&self) -> anyhow::Result<(ManagedCluster, Site)> {
        let (managed, _) =
            ManagedCluster::connect(target::resolve(&self.target, self.name.as_ref())?).await?;
        let site = self.wait(&managed, UNCHANGED, |site| site.has_reported()).await?;
        Ok((managed, site))
    }

    /// Polls until `is_done` holds, and prints what the broker groups do meanwhile. `state` ends each error.
    async fn wait(
        &self,
        managed: &ManagedCluster,
        state: &str,
        is_done: impl Fn(&Site) -> anyhow::Result<bool>,
    ) -> anyhow::Result<Site> {
        let (started, mut printed) = (Instant::now(), BTreeMap::new());
        loop {
            let site = Site::read(&managed.json().await.context(state.to_owned())?)?;
            match is_done(&site) {
                Ok(true) => return Ok(site),
                Ok(false) if started.elapsed() < self.timeout => {}
                Ok(false) => bail!(
                    "{} is not done after {:?}; {state}; gantry status shows the progress",
                    site.describe(),
                    self.timeout
                ),
                Err(error) => bail!("{error:#}; {state}"),
            }
            for group in site.groups() {
                let line = site::progress(group);
                let is_new =
                    printed.get(&group.index).is_none_or(|(reason, before, at): &(_, String, Instant)| {
                        *before != line && (*reason != group.reason || at.elapsed() >= PROGRESS_INTERVAL)
                    });
                if is_new {
                    output::note(&line);
                    printed.insert(group.index, (group.reason.clone(), line, Instant::now()));
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Prints the result. `groups` are the changed broker groups, as they were before.
    fn report(&self, site: &Site, groups: &[ArchiveGroupStatus], text: &str) -> anyhow::Result<()> {
        let role = if site.is_primary() { ArchiveRole::Primary } else { ArchiveRole::Standby };
        match self.output {
            Format::Text => output::line(&format!("{} {text}", site.describe()))?,
            Format::Json => output::json(
                &json!({ "cluster": site.name(), "role": role, "changed": !groups.is_empty(), "groups": groups }),
            )?,
        }
        Ok(())
    }
}
