//! `gantry restore --stranded`: lists, sends or discards the stranded messages of all topics and broker groups.

use admin::format::count;
use anyhow::ensure;
use protocol::bodies::topic_restore::{ALL_TOPICS, RestoreState, RestoreTask, StrandedAction, TopicRestore};
use serde_json::json;

use super::jobs::{Job, Restore};
use super::{Stranded, ensure_complete};
use crate::output::{self, Format};
use crate::table::table;

pub async fn run(restore: &Restore<'_>, arguments: &Stranded, format: Format) -> anyhow::Result<()> {
    let removed = restore.removed_groups().await?;
    if arguments.list || arguments.discard {
        let jobs = list(restore, &removed).await?;
        print(&jobs, format)?;
        if arguments.discard {
            return discard(restore, arguments, &jobs).await;
        }

        jobs.iter().flat_map(obstacles).for_each(|obstacle| output::note(&format!("gantry: {obstacle}")));
        return ensure_complete("the list", &Vec::from_iter(jobs.iter().flat_map(faults)));
    }

    let jobs = send(restore, &removed).await?;
    print(&jobs, format)?;

    let mut problems = Vec::from_iter(jobs.iter().flat_map(|job| faults(job).chain(obstacles(job))));
    if !problems.is_empty() {
        problems
            .push("they stay stranded: repeat the command later, or give them up with --discard".to_owned());
    } else if jobs.iter().any(|job| job.progress.listing.is_some()) {
        problems.push("more stranded messages were saved meanwhile; repeat the command".to_owned());
    }
    ensure_complete("the restore", &problems)
}

/// Sends the messages of the request's topic, and returns a result for each broker group.
pub async fn send(restore: &Restore<'_>, removed: &[String]) -> anyhow::Result<Vec<Job>> {
    // For one topic, a master needs no task.
    let own = |name| task(name, StrandedAction::Send).filter(|_| restore.request.topic == ALL_TOPICS);
    let mut jobs = Vec::from_iter(restore.groups.iter().map(|group| Job::new(group, own(&group.name))));
    restore.follow(&mut jobs).await?;

    for source in removed {
        jobs.push(send_of_removed(restore, source).await?);
    }
    Ok(jobs)
}

/// Offers the messages of a removed broker group to each master in turn, because not all may have their topics.
async fn send_of_removed(restore: &Restore<'_>, source: &str) -> anyhow::Result<Job> {
    // Copies in another topic get no receipts, so a second master would send them again.
    let is_copy = restore.request.topic != restore.request.target;
    let others = if is_copy { &[] } else { &restore.groups[1..] };

    // An interrupted run may have sent some to any of them.
    for group in others {
        let job = restore.run(group, task(source, StrandedAction::Record)).await?;
        if job.progress.state != RestoreState::Done {
            return Ok(job);
        }
    }

    let mut job = restore.run(&restore.groups[0], task(source, StrandedAction::Send)).await?;
    for group in others {
        let earlier = &job.progress;
        let has_unsent = earlier.topics.values().any(|topic| topic.unsent > 0);
        if earlier.state != RestoreState::Done || earlier.unchecked > 0 || !has_unsent {
            break;
        }

        let mut next = restore.run(group, task(source, StrandedAction::Send)).await?;
        add_sent(&mut next.progress, earlier);
        job = next;
    }
    Ok(job)
}

/// A later job counts as duplicates what an earlier one has sent.
fn add_sent(later: &mut TopicRestore, earlier: &TopicRestore) {
    later.messages += earlier.messages;
    later.duplicates = later.duplicates.saturating_sub(earlier.messages);
    for (name, before) in &earlier.topics {
        let topic = later.topics.entry(name.clone()).or_default();
        topic.sent += before.sent;
        topic.duplicates = topic.duplicates.saturating_sub(before.sent);
    }
}

async fn list(restore: &Restore<'_>, removed: &[String]) -> anyhow::Result<Vec<Job>> {
    let mut jobs = Vec::new();
    for source in restore.groups.iter().map(|group| &group.name).chain(removed) {
        jobs.push(perform(restore, source, StrandedAction::List).await?);
    }
    Ok(jobs)
}

async fn discard(restore: &Restore<'_>, arguments: &Stranded, listed: &[Job]) -> anyhow::Result<()> {
    let listings = Vec::from_iter(listed.iter().filter_map(|job| Some((&job.name, job.progress.listing?))));
    let unlisted = listed.iter().filter(|job| job.progress.listing.is_none());
    ensure_complete("the list", &Vec::from_iter(unlisted.filter_map(Job::failure)))?;
    if listings.is_empty() {
        return Ok(());
    }

    let faults = Vec::from_iter(listed.iter().flat_map(faults));
    faults.iter().for_each(|fault| output::note(&format!("gantry: {fault}")));
    let unsent: u64 = listed.iter().flat_map(|job| job.progress.topics.values()).map(|it| it.unsent).sum();
    let unread = if faults.is_empty() { "" } else { " and those that could not be read" };
    let what = format!("{}{unread}", count(unsent as i64, "stranded message"));
    let warning = format!("this permanently deletes {what}, which consumers then never get");
    arguments.confirm.require("Discard them", warning).await?;

    for (source, listing) in listings {
        let failure = perform(restore, source, StrandedAction::Discard { listing }).await?.failure();
        ensure!(failure.is_none(), "{}", failure.unwrap_or_default());
    }
    output::note(&format!("gantry: discarded {what}"));
    Ok(())
}

async fn perform(restore: &Restore<'_>, source: &str, action: StrandedAction) -> anyhow::Result<Job> {
    restore.run(restore.running(source).unwrap_or(&restore.groups[0]), task(source, action)).await
}

fn task(source: &str, action: StrandedAction) -> Option<RestoreTask> {
    Some(RestoreTask::Stranded { source: source.to_owned(), action })
}

fn faults(job: &Job) -> impl Iterator<Item = String> {
    job.failure().into_iter().chain(job.progress.damaged.iter().map(|why| format!("{}: {why}", job.name)))
}

/// Names the messages that cannot be sent, with the reason.
pub fn obstacles(job: &Job) -> impl Iterator<Item = String> {
    job.progress.topics.iter().filter_map(|(name, topic)| {
        let obstacle = topic.obstacle.as_ref()?;
        let messages = count(topic.unsent as i64, "message");
        let ids = topic.unsent_ids.join(", ");
        let more = if topic.unsent > topic.unsent_ids.len() as u64 { " and more" } else { "" };
        Some(format!("{}: {messages} of topic {name} not sent: {obstacle}; IDs: {ids}{more}", job.name))
    })
}

fn print(jobs: &[Job], format: Format) -> anyhow::Result<()> {
    if format == Format::Json {
        let group = |job: &Job| {
            let TopicRestore { state, error, topics, damaged, .. } = &job.progress;
            json!({ "name": job.name, "state": state, "error": error, "topics": topics, "damaged": damaged })
        };
        return Ok(output::json(&json!({ "groups": Vec::from_iter(jobs.iter().map(group)) }))?);
    }
    if jobs.iter().all(|job| job.progress.state == RestoreState::Absent) {
        return Ok(output::line("nothing is stranded")?);
    }

    let mut rows = table(["BROKER GROUP", "TOPIC", "SENT", "ALREADY THERE", "CANCELLED", "STRANDED"], 2);
    for job in jobs {
        for (name, topic) in &job.progress.topics {
            let counts = [topic.sent, topic.duplicates, topic.cancelled, topic.unsent].map(|n| n.to_string());
            rows.add_row([&job.name, name].into_iter().chain(&counts));
        }
    }
    Ok(rows.print()?)
}
