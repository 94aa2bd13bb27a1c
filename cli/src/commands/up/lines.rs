//! Output of `gantry up`: one line per event, and a summary once the cluster is ready.

use std::path::PathBuf;
use std::time::Duration;

use local::{Addresses, ArchiveSummary, Cluster, Event, Ready};
use manifest::cluster::status::ArchiveRole;
use manifest::{Effective, Validated};
use planner::access::users::{ADMINISTRATOR, APPLICATION, PASSWORD};
use serde_json::{Value, json};

use super::addresses;
use crate::commands::promote::is_diverged;
use crate::output::{self, Format};

/// One item of output.
pub enum Line {
    Event(Event),
    ClusterReady(Summary),
}

/// What a user needs to know about a cluster that is ready.
pub struct Summary {
    cluster_name: String,
    /// The name servers for commands on this machine.
    name_server: String,
    authority: Option<PathBuf>,
    /// The directories with the credentials of the generated users.
    application: Option<PathBuf>,
    administrator: Option<PathBuf>,
    addresses: Box<Addresses>,
    data: PathBuf,
    persistent: bool,
    topics_are_created: bool,
    /// Masters that are not writable, with the reason.
    unwritable: Vec<String>,
    archive: Option<Box<ArchiveSummary>>,
}

impl Summary {
    /// Builds the summary. `persistent` is whether the data outlives the cluster; `unwritable` lists the masters that are
    /// not writable.
    pub async fn of(
        cluster: &Cluster,
        manifest: &Validated,
        persistent: bool,
        unwritable: Vec<String>,
    ) -> Summary {
        let effective = manifest::resolve(manifest);
        Summary {
            authority: cluster.authority(),
            application: cluster.credentials(APPLICATION),
            administrator: cluster.credentials(ADMINISTRATOR),
            cluster_name: effective.cluster_name.clone(),
            name_server: cluster.name_server_address(),
            addresses: Box::new(cluster.addresses()),
            data: cluster.data().to_owned(),
            persistent,
            topics_are_created: effective.brokers.auto_create_topics,
            unwritable,
            archive: cluster.archive().await.map(Box::new),
        }
    }

    fn text(&self) -> String {
        let persistent = if self.persistent { "" } else { "  (deleted on exit; keep it with --data DIR)" };
        let default = std::env::var("NAMESRV_ADDR");
        let is_default = self.name_server == default.as_deref().unwrap_or("127.0.0.1:9876");
        let address = if is_default { String::new() } else { format!(" -n '{}'", self.name_server) };
        let access = self.access();
        let create = if self.topics_are_created {
            String::new()
        } else {
            format!("\n  gantry topic create TopicTest{address}")
        };
        let grpc = if self.topics_are_created && self.addresses.endpoints.proxy.is_some() {
            format!("\ngRPC clients do not create topics. For them:\n  gantry topic create NAME{address}")
        } else {
            String::new()
        };
        let standby = self.archive.as_deref().filter(|archive| archive.status.role == ArchiveRole::Standby);
        let state = if standby.is_some() { "is a standby" } else { "is ready" };
        let archive = self.archive.as_ref().map(|archive| {
            let is_temporary = !self.persistent && archive.url.contains(&*self.data.to_string_lossy());
            format!(
                "\nArchive: {}{}",
                archive.url,
                if is_temporary { "  (also deleted on exit)" } else { "" }
            )
        });
        let archive = archive.unwrap_or_default();
        let next = match self.unwritable.as_slice() {
            [] => format!(
                "Send a first message and read it back:{create}\n  \
                 gantry produce TopicTest --body hello{address}\n  \
                 gantry consume TopicTest --from earliest{address}{grpc}"
            ),
            unwritable => format!(
                "Some brokers reject sends:\n  {}\nIf a disk is full: free some space, or give --data a directory on another disk.",
                unwritable.join("\n  ")
            ),
        };
        let next = standby.map_or(next, |archive| standby_advice(archive, &address));
        format!(
            "\nCluster {} {state}. {}{access}\nData and logs: {}{persistent}{archive}\n\n{next}\n\n\
             Ctrl-C stops the cluster.",
            self.cluster_name,
            addresses::text(&self.addresses),
            self.data.display(),
        )
    }

    /// Says where certificates and passwords are. Each line begins with a line break.
    fn access(&self) -> String {
        let mut text = String::new();
        if let Some(file) = &self.authority {
            text += &format!("\nCA certificate for TLS clients: {}", file.display());
        }
        if let Some(dir) = &self.application {
            text += &format!("\nCredentials for applications: {0}  (in a shell: . {0}/env)", dir.display());
        }
        if let Some(dir) = &self.administrator {
            let file = dir.join(PASSWORD);
            text += &format!("\nPassword of {}, for the console: {}", ADMINISTRATOR.name, file.display());
        }
        text
    }
}

/// Says what a standby does, and how it becomes the primary. `flags` select the cluster.
fn standby_advice(archive: &ArchiveSummary, flags: &str) -> String {
    let next = if archive.status.groups.iter().any(is_diverged) {
        format!(
            "It has messages that the archive lacks. To save them and follow the archive:\n  gantry rejoin{flags}"
        )
    } else if archive.is_primary_site {
        format!("If that cluster is lost, make this one the primary:\n  gantry promote --force{flags}")
    } else {
        "To switch over, set spec.archive.primary to this site in the manifests of both sites.".to_owned()
    };
    format!("The archive belongs to another cluster, so this one serves no clients.\n{next}")
}

impl Line {
    /// Writes the line to standard output.
    pub fn write(&self, format: Format, width: usize) -> std::io::Result<()> {
        match format {
            Format::Json => output::json(&self.json()),
            Format::Text => output::lines(&self.text(width)),
        }
    }

    fn json(&self) -> Value {
        let ready = |event: &str, ready: &Ready| {
            json!({
                "event": event, "member": ready.member, "role": ready.role.as_str(), "duty": ready.role_label, "pid": ready.pid,
                "address": ready.address, "health": ready.health, "took_ms": millis(ready.took),
            })
        };
        match self {
            Line::Event(Event::Ready(member)) => ready("ready", member),
            Line::Event(Event::Restarted(member)) => ready("restarted", member),
            Line::Event(Event::Died { member, how, last_log_line, log, restart_in }) => json!({
                "event": "died", "member": member, "how": how, "last_words": last_log_line, "log": log,
                "restart_in_ms": millis(*restart_in),
            }),
            Line::Event(Event::Stopped { member, problem }) => {
                json!({ "event": "stopped", "member": member, "problem": problem })
            }
            Line::Event(Event::Killed { member, after }) => {
                json!({ "event": "killed", "member": member, "after_ms": millis(*after) })
            }
            Line::Event(Event::Elected { member, group, epoch }) => {
                json!({ "event": "elected", "member": member, "group": group, "epoch": epoch })
            }
            Line::Event(Event::Demoted { member }) => json!({ "event": "demoted", "member": member }),
            Line::Event(Event::Archive { group, role, reason, text }) => {
                json!({ "event": "archive", "group": group, "role": role, "reason": reason, "text": text })
            }
            Line::Event(Event::EditAccepted) => json!({ "event": "edit_accepted" }),
            Line::Event(Event::EditRejected { problems }) => {
                json!({ "event": "edit_refused", "problems": problems })
            }
            Line::Event(Event::Step { reason, text, .. }) => {
                json!({ "event": "step", "reason": reason, "text": text })
            }
            Line::Event(Event::Waiting { reason, text, blocked, .. }) => {
                json!({ "event": "waiting", "reason": reason, "text": text, "blocked": blocked })
            }
            Line::Event(Event::DocumentsApplied { changed }) => {
                json!({ "event": "documents_applied", "changed": changed })
            }
            Line::Event(Event::Converged) => json!({ "event": "as_wanted" }),
            Line::Event(Event::Note(text)) => json!({ "event": "note", "text": text }),
            Line::ClusterReady(summary) => {
                let mut line = addresses::json(&summary.addresses);
                line["event"] = json!("cluster_ready");
                line["cluster"] = json!(summary.cluster_name);
                line["data"] = json!(summary.data);
                line["closed"] = json!(summary.unwritable);
                if let Some(archive) = &summary.archive {
                    line["archive"] = json!({ "url": archive.url, "role": archive.status.role });
                }
                if let Some(file) = &summary.authority {
                    line["ca"] = json!(file);
                }
                if let Some(dir) = &summary.application {
                    line["credentials"] = json!(dir);
                }
                if let Some(dir) = &summary.administrator {
                    line["admin_credentials"] = json!(dir);
                }
                line
            }
        }
    }

    fn text(&self, width: usize) -> String {
        let ready = |word: &str, ready: &Ready| {
            format!(
                "{:width$}  {word:9}  {:11}  {:21}  {} ms",
                ready.member,
                ready.role_label,
                ready.address.to_string(),
                millis(ready.took)
            )
        };
        match self {
            Line::Event(Event::Ready(member)) => ready("ready", member),
            Line::Event(Event::Restarted(member)) => ready("restarted", member),
            Line::Event(Event::Died { member, how, last_log_line, log, restart_in }) => {
                let last_line = last_log_line
                    .as_ref()
                    .map(|last_line| format!("\n  last log line: {last_line}"))
                    .unwrap_or_default();
                let when = if restart_in.is_zero() { "now".to_owned() } else { format!("in {restart_in:?}") };
                format!(
                    "{member:width$}  died       {how}; starting it again {when}{last_line}\n  its log is {}",
                    log.display()
                )
            }
            Line::Event(Event::Stopped { member, problem: None }) => format!("{member:width$}  stopped"),
            Line::Event(Event::Stopped { member, problem: Some(how) }) => {
                format!("{member:width$}  stopped    but not cleanly: {how}")
            }
            Line::Event(Event::Killed { member, after }) => {
                format!("{member:width$}  killed     did not stop within {after:?}")
            }
            Line::Event(Event::Elected { member, group, epoch }) => {
                format!("{member:width$}  elected    master of {group} in epoch {epoch}")
            }
            Line::Event(Event::Demoted { member }) => {
                format!("{member:width$}  demoted    no longer the primary; starting it again as a standby")
            }
            Line::Event(Event::Archive { group, reason, text, .. }) => {
                let reason = reason.as_ref().map(|reason| format!("{reason}: ")).unwrap_or_default();
                format!("{group:width$}  archive    {reason}{}", output::joined([text]))
            }
            Line::Event(Event::EditAccepted) => "edit: applying the new manifest".to_owned(),
            Line::Event(Event::EditRejected { problems }) => {
                format!("edit: rejected, the cluster is unchanged:{}", output::indented(problems))
            }
            Line::Event(Event::Step { text, is_of_edit: true, .. }) => format!("edit: {text}"),
            Line::Event(Event::Waiting { text, blocked: false, is_of_edit: true, .. }) => {
                format!("edit: waiting: {text}")
            }
            Line::Event(Event::Step { text, .. } | Event::Waiting { text, .. }) => format!("note: {text}"),
            Line::Event(Event::DocumentsApplied { changed }) => match changed.len() {
                ..=5 => format!("applied: {}", changed.join(", ")),
                count => format!("applied: {} and {} more", changed[..3].join(", "), count - 3),
            },
            Line::Event(Event::Converged) => "edit: done, the cluster is as the manifest says".to_owned(),
            Line::Event(Event::Note(text)) => format!("note: {text}"),
            Line::ClusterReady(summary) => summary.text(),
        }
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the width of the member name column.
pub fn longest_name(effective: &Effective) -> usize {
    planner::names::members(effective).iter().map(String::len).max().unwrap_or(0)
}
