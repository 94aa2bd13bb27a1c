//! `gantry restore`: starts a job on each master, follows them, and opens the topic when all have copied it.
//!
//! - `jobs`: the requests; `removed`: who takes a removed broker group's messages; `stranded`: `--stranded`

mod jobs;
mod removed;
mod stranded;

use admin::broker_groups::{BrokerGroup, broker_groups_with_masters};
use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use client::routes::Routes;
use protocol::bodies::topic_restore::{ALL_TOPICS, ArchiveGap, RESTORING, RestoreState};
use protocol::codes::ResponseCode;
use protocol::requests::RestoreTopic;
use serde_json::json;

use self::jobs::{Job, Restore, response_code};
use crate::confirm::Confirm;
use crate::exit::Failure;
use crate::expected::unregistered_groups;
use crate::output::{self, Format};
use crate::table::table;
use crate::target;
use crate::time::{self, Time};

const OPERATION: &str = "restore the topic";

/// Restores a topic or stranded messages from the archive into the running cluster.
#[derive(Args)]
#[command(subcommand_negates_reqs = true, arg_required_else_help = true)]
#[command(after_help = "Examples:
  # After gantry rejoin: show the messages that only the displaced site had, then send them
  gantry restore --stranded --list
  gantry restore --stranded")]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    all: Stranded,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Args)]
struct Stranded {
    /// Sends the messages of all topics that gantry rejoin saved, except those that the cluster already has, and then
    /// removes the saved copy. It can be repeated
    #[arg(long, required = true)]
    stranded: bool,
    /// Only shows them
    #[arg(long)]
    list: bool,
    /// Deletes all that are still stranded, and sends none. Without a terminal it needs --yes
    #[arg(long, conflicts_with = "list")]
    discard: bool,
    /// Also sends messages that are too old to check for duplicates, or while an object is damaged
    #[arg(long, conflicts_with = "discard")]
    force: bool,
    #[command(flatten)]
    confirm: Confirm,
}

#[derive(Subcommand)]
enum Command {
    /// Restores a topic's settings, messages and consumer offsets as they were at a time
    ///
    /// The topic is closed until all broker groups have their messages. Queue offsets and store times are new. Timer,
    /// delayed and half messages that were pending at that time, and retries, are not restored. If the command is
    /// interrupted, run it again with the same absolute time. Messages of a broker group that was removed since then go
    /// to a running one.
    #[command(after_help = "Examples:
  # Undo gantry topic delete
  gantry restore topic orders
  # Copy the topic as it was 10 minutes ago
  gantry restore topic orders --time 10m --as orders-copy
  # Send only this topic's stranded messages; gantry restore --stranded sends all
  gantry restore topic orders --stranded")]
    Topic(Topic),
}

#[derive(Args)]
struct Topic {
    /// The topic in the archive
    name: String,
    /// A time, or a duration ago such as 10m. Default: just before the topic was last deleted
    #[arg(long, value_parser = time::past)]
    time: Option<Time>,
    /// Restores it under this name. It must not exist, except with --stranded
    #[arg(long = "as", value_name = "NEW")]
    new_name: Option<String>,
    /// Appends the messages that gantry rejoin saved to the existing topic, except those that it already has
    #[arg(long, conflicts_with = "time")]
    stranded: bool,
    /// With --stranded, also sends messages that are too old to check for duplicates, or while an object is damaged
    #[arg(long, requires = "stranded")]
    force: bool,
    /// Opens the topic without the messages of removed broker groups that cannot be read, and exits with 1
    #[arg(long, conflicts_with = "stranded")]
    allow_missing_groups: bool,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let all = &arguments.all;
    let of_all = RestoreTopic {
        topic: ALL_TOPICS.into(),
        target: ALL_TOPICS.into(),
        time_ms: None,
        stranded: true,
        force: all.force,
        step: "".into(),
        task: None,
    };
    let Some(Command::Topic(topic)) = &arguments.command else {
        return stranded::run(&connect(&arguments.target, of_all).await?, all, arguments.output).await;
    };

    let misplaced = "--stranded, --list, --discard and --force before \"topic\" apply to all topics; leave out either them or the topic";
    ensure!(
        !(all.stranded || all.list || all.discard || all.force),
        Failure { status: 2, text: misplaced.to_owned() }
    );
    ensure!(
        topic.name != ALL_TOPICS,
        "{ALL_TOPICS} is not a topic; for all topics, run gantry restore --stranded"
    );
    let request = RestoreTopic {
        topic: topic.name.as_str().into(),
        target: topic.new_name.as_ref().unwrap_or(&topic.name).into(),
        time_ms: topic.time.as_ref().map(|time| time.ms),
        stranded: topic.stranded,
        force: topic.force,
        ..of_all
    };
    restore_topic(&connect(&arguments.target, request).await?, topic, arguments.output).await
}

async fn connect<'a>(target: &target::Arguments, request: RestoreTopic<'a>) -> anyhow::Result<Restore<'a>> {
    let routes = target.routes().await?;
    let mut groups = broker_groups_with_masters(&routes, OPERATION).await?;
    groups.sort_by(|one, other| one.name.cmp(&other.name));

    // They would count as removed, although their archive may lack their newest messages.
    let missing = unregistered_groups(target, &routes).await;
    ensure!(
        missing.is_empty(),
        "no broker of {} is registered, and nothing was changed; repeat the command when gantry status shows all broker groups",
        missing.join(", ")
    );
    Ok(Restore { routes, groups, request })
}

async fn restore_topic(restore: &Restore<'_>, topic: &Topic, format: Format) -> anyhow::Result<()> {
    let request = &restore.request;
    check_target(&restore.routes, &restore.groups, topic, &request.target).await?;

    let removed = restore.removed_groups().await?;
    let mut unread = Vec::new();
    let jobs = if topic.stranded {
        stranded::send(restore, &removed).await?
    } else {
        let mut jobs = removed::plan(restore, &removed, &mut unread).await?;
        // An open topic cannot be completed later.
        if !unread.is_empty() && !topic.allow_missing_groups {
            unread.push("nothing was changed; --allow-missing-groups restores the rest".to_owned());
            return ensure_complete("the restore", &unread);
        }
        restore.follow(&mut jobs).await?;
        jobs
    };

    let count_of = |state| jobs.iter().filter(|job| job.progress.state == state).count();
    if count_of(RestoreState::Absent) == jobs.len() && unread.is_empty() {
        let name = &topic.name;
        match request.time_ms {
            _ if topic.stranded => bail!("there are no stranded messages of topic {name}"),
            Some(ms) => bail!("topic {name} did not exist at {}; choose another --time", time::format(ms)),
            None => bail!("the archive has no deletion of topic {name}; check the name, or give --time"),
        }
    }

    print(request, &jobs, format)?;
    if topic.stranded {
        output::note(
            "gantry: to send all topics and remove the saved messages, run: gantry restore --stranded",
        );
    } else if count_of(RestoreState::Done) > 0 {
        output::note("gantry: pending timer, delayed and half messages, and POP retries, are not restored");
    }
    ensure_complete("the restore", &[problems(request, &jobs), unread].concat())
}

fn ensure_complete(what: &str, problems: &[String]) -> anyhow::Result<()> {
    ensure!(
        problems.is_empty(),
        Failure { status: 1, text: format!("{what} is incomplete:{}", output::indented(problems)) }
    );
    Ok(())
}

/// Checks the target on all masters before anything is changed.
async fn check_target(
    routes: &Routes,
    groups: &[BrokerGroup],
    topic: &Topic,
    target: &str,
) -> anyhow::Result<()> {
    let (mut exists, mut unfinished) = (false, None);
    for group in groups {
        let read = async |client| client::broker::topic_config(&client, target).await;
        match group.call_master(routes.connections(), "look for the topic", read).await {
            Err(error) if response_code(&error) == Some(ResponseCode::TOPIC_NOT_EXIST) => {}
            config => (exists, unfinished) = (true, config?.attributes.remove(RESTORING).or(unfinished)),
        }
    }
    let asked_ms = topic.time.as_ref().map(|time| time.ms);
    let Some(unfinished) = unfinished else {
        ensure!(
            !exists || topic.stranded,
            "topic {target} exists, and nothing was changed; restore under another name with --as NEW"
        );
        topic.time.iter().for_each(|time| time.announce("--time"));
        return Ok(());
    };
    let mut parts = unfinished.split('@');
    let (source, time_ms) = (parts.next().unwrap_or_default(), parts.next().and_then(|ms| ms.parse().ok()));
    let time = time_ms.map(|ms| format!(" --time {}", time::format(ms))).unwrap_or_default();
    let command = format!("gantry restore topic {source}{time} --as {target}");
    // A relative time resolves differently on each run, so it never continues a restore.
    ensure!(
        !topic.stranded && source == topic.name && asked_ms == time_ms,
        "topic {target} has an unfinished restore; complete it with {command}, or delete the topic"
    );
    output::note(&format!("gantry: continuing the unfinished {command}"));
    Ok(())
}

fn print(request: &RestoreTopic<'_>, jobs: &[Job], format: Format) -> anyhow::Result<()> {
    if format == Format::Json {
        let mut groups = Vec::from_iter(jobs.iter().map(|job| json!(job.progress)));
        for (group, job) in groups.iter_mut().zip(jobs) {
            group["name"] = json!(job.name);
            group["removedGroups"] = json!(job.removed());
        }
        return Ok(output::json(
            &json!({ "topic": request.topic, "target": request.target, "groups": groups }),
        )?);
    }
    let mut rows = if request.stranded {
        table(["BROKER GROUP", "RESULT", "SENT", "ALREADY THERE", "NOT SENT"], 2)
    } else {
        table(["BROKER GROUP", "RESULT", "STATE AT", "MESSAGES", "CONSUMER GROUPS"], 3)
    };
    for job in jobs {
        let name = [std::slice::from_ref(&job.name), job.removed()].concat().join(" + ");
        let job = &job.progress;
        let result = match job.state {
            RestoreState::Done if !job.gaps.is_empty() => "restored with a gap",
            RestoreState::Done => "restored",
            RestoreState::Copied => "still closed",
            RestoreState::Absent => "nothing to restore",
            _ => "failed",
        };
        let cells = if request.stranded {
            let unsent: u64 = job.topics.values().map(|topic| topic.unsent).sum();
            [job.messages, job.duplicates, unsent.max(job.unchecked + job.pending)].map(|n| n.to_string())
        } else {
            let at = job.time_ms.map_or("-".to_owned(), time::format);
            [at, job.messages.to_string(), job.consumer_groups.to_string()]
        };
        rows.add_row([name, result.to_owned()].into_iter().chain(cells));
    }
    Ok(rows.print()?)
}

fn problems(request: &RestoreTopic<'_>, jobs: &[Job]) -> Vec<String> {
    let target = &request.target;
    let finished = jobs.iter().filter(|job| job.progress.state == RestoreState::Done);
    let mut problems = Vec::from_iter(finished.flat_map(stranded::obstacles));

    for Job { name, progress: job, .. } in jobs {
        let found = [
            (job.state == RestoreState::Failed).then(|| job.error.clone()),
            (job.state == RestoreState::Copied)
                .then(|| format!("topic {target} stays closed; run the command again, or delete the topic")),
            (job.state == RestoreState::Exists).then(|| {
                format!("topic {target} already exists there and was not changed; unless an earlier run restored it, use --as NEW")
            }),
        ];
        problems.extend(found.into_iter().flatten().map(|problem| format!("{name}: {problem}")));
        problems.extend(job.gaps.iter().map(|gap| describe_gap(gap, target)));
    }
    problems
}

fn describe_gap(gap: &ArchiveGap, target: &str) -> String {
    format!(
        "{}: the archive has a gap from {} to {}, so topic {target} lacks any messages that were stored then; their producers must send them again",
        gap.group,
        time::format(gap.from_ms),
        time::format(gap.to_ms)
    )
}
