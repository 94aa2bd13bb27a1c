//! `gantry promote` and `gantry rejoin`: change which cluster writes an archive after a site has failed. Each annotates
//! the cluster with the claims that the user saw, so that a request never acts on a later owner.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole};
use planner::archive::format_claims;
use planner::labels::{PROMOTE, REJOIN};
use serde_json::json;

use crate::confirm::Confirm;
use crate::exit::Failure;
use crate::managed_cluster::ManagedCluster;
use crate::output::{self, Format};
use crate::{target, time};
use site::Site;

pub use site::is_diverged;

mod site;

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
    request: Request,
}

/// Makes a former primary a standby, after a forced promotion
///
/// Its brokers have messages that the archive lacks, and report Diverged. They save these messages in the archive, remove
/// them from their logs and follow the new primary. There, gantry restore topic --stranded sends them again. Without a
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

pub async fn promote(Promote { force, request }: &Promote) -> anyhow::Result<()> {
    let (managed, site) = request.connect().await?;
    if site.is_primary() {
        return request.report(&site, &[], "is the primary already");
    }
    if !force {
        return Err(Failure::with_status(1, site.switchover_advice()));
    }
    let groups = site.to_promote()?;
    let losses = site.losses(&groups);
    losses.iter().for_each(|loss| output::note(&format!("gantry: {loss}")));
    let warning = "acknowledged messages that the archive lacks are lost, unless the old primary comes back and rejoins";
    request.confirm.require(&format!("Promote {}", site.describe()), warning.to_owned()).await?;
    submit(&managed, PROMOTE, &groups).await?;
    let done = |site: &Site| site.ensure_readable().map(|()| site.is_primary() && site.is_available());
    let promoted = request.wait(&managed, "the promotion is requested and continues", done).await?;
    request.report(&promoted, &groups, "is the primary now, and serves clients")
}

pub async fn rejoin(Rejoin { request }: &Rejoin) -> anyhow::Result<()> {
    let ((managed, _), started) = (request.connect().await?, Instant::now());
    let is_settled = |site: &Site| {
        Ok(site.has_reported()? && (site.is_settled() || started.elapsed() >= DEMOTION_TIMEOUT))
    };
    let site = request.wait(&managed, "nothing is changed", is_settled).await?;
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
                   run gantry restore topic --stranded on the primary";
    request.confirm.require(&format!("Make {} a standby", site.describe()), warning.to_owned()).await?;
    submit(&managed, REJOIN, &groups).await?;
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

async fn submit(managed: &ManagedCluster, key: &str, groups: &[ArchiveGroupStatus]) -> anyhow::Result<()> {
    let claims =
        groups.iter().filter_map(|group| Some((group.index.unsigned_abs(), group.claim.as_deref()?)));
    managed.annotate(key, Some(&format_claims(claims))).await
}

impl Request {
    /// Finds the cluster, and waits until its brokers have reported their archive: it may just have been applied.
    async fn connect(&self) -> anyhow::Result<(ManagedCluster, Site)> {
        let (managed, _) =
            ManagedCluster::connect(target::resolve(&self.target, self.name.as_ref())?).await?;
        let site = self.wait(&managed, "nothing is changed", |site| site.has_reported()).await?;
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
