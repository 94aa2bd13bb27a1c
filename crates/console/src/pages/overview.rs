//! The overview page: cluster health and anything that needs an administrator's attention.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use serde_json::json;

use super::{brokers, dead_letters, groups, resource};
use crate::context::{Page, RequestContext};
use crate::history::Point;
use crate::kubernetes::Resource;
use crate::problem::Problem;
use crate::reading::brokers::Health;
use crate::view::chart::chart;
use crate::view::{Tone, age, card, count, disk, link, notice, or_unknown, pluralize, rate, table, tiles};

/// Rows of each list.
const TOP: usize = 5;

pub async fn show(ctx: &RequestContext) -> Page {
    let reader = ctx.reader();
    let (health, groups, letters, resource) =
        tokio::join!(reader.health(), reader.groups(), reader.dead_letters(), resource::read(ctx));
    let (healthy, banner) = health_banner(health.as_deref(), resource.as_deref());
    let (health, groups, letters) = (ctx.optional(health), ctx.optional(groups), ctx.optional(letters));
    let (status, groups) = (health.as_ref().map(|health| &health.status), groups.as_deref());
    let (rate_in, rate_out) =
        health.as_ref().map(|health| (&health.rate_in[..], &health.rate_out[..])).unwrap_or_default();
    let (lag, lag_history) = groups.map(|list| (Some(list.lag), &list.lag_history[..])).unwrap_or_default();
    let behind =
        groups.map(|list| Vec::from_iter(list.groups.iter().filter(|group| group.lag > Some(0)).take(TOP)));
    let letters =
        letters.inspect(|letters| ctx.record_warnings(&letters.warnings)).map(|letters| letters.topics);
    let dead: Option<i64> =
        letters.as_ref().and_then(|letters| letters.iter().map(|size| size.messages).sum());
    let mut fullest = Vec::from_iter(status.iter().flat_map(|status| &status.rows));
    fullest.sort_by_key(|row| Reverse(row.disk_used_percent));
    fullest.truncate(TOP);
    let now = |points: &[Point]| rate(points.last().map(|point| point.1));
    let json = json!({
        "healthy": healthy, "problems": status.map(|status| &status.problems), "attention": status.map(|status| &status.attention),
        "kubernetes": resource.as_ref().map(|resource| &resource.explanation), "rate_in": rate_in, "rate_out": rate_out,
        "lag": lag, "lag_history": lag_history, "behind": behind, "dead_letters": dead, "fullest": fullest,
    });
    let html = html! {
        (banner)
        (tiles(&[("Messages in/s", now(rate_in)), ("Messages out/s", now(rate_out)), ("Waiting for consumers", count(lag)), ("Dead letters", count(dead))]))
        .columns {
            (card("Messages per second", chart(&[("In", rate_in), ("Out", rate_out)])))
            (card("Lag of all groups", chart(&[("Messages", lag_history)])))
        }
        .columns.narrow {
            (card("Furthest behind", or_unknown(behind.map(|behind| table(&["Group", "Consumers", "#Lag"], "No group is behind.", html! {
                @for group in behind { tr { td { (link("groups", &group.group)) } td { (groups::consumers(group)) } td.n { (count(group.lag)) } } }
            })))))
            (card("Latest dead letters", or_unknown(letters.map(|letters| table(&["Group", "Newest", "#Letters"], "No group has dead letters.", html! {
                @for size in letters.iter().take(TOP) {
                    tr { td { (link("dead-letters", dead_letters::group_of(size))) } td { (age(size.newest_ms, " ago")) } td.n { (count(size.messages)) } }
                }
            })))))
            (card("Fullest disks", table(&["Broker", "#Used"], "No broker has responded.", html! {
                @for row in fullest { tr { td { (brokers::member(row)) } td.n { (disk(row.disk_used_percent)) } } }
            })))
        }
    };
    Page::live("Overview", json, html)
}

/// Returns whether the cluster is healthy, by the same rules as `gantry status` and `gantry explain`, and the banner
/// that shows it.
pub fn health_banner(
    health: Result<&Health, &Problem>,
    resource: Option<&Resource>,
) -> (Option<bool>, Markup) {
    let explanation = resource.map(|resource| &resource.explanation);
    let unready = explanation.filter(|explanation| !explanation.ready);
    let healthy = health.ok().map(|health| health.status.problems.is_empty() && unready.is_none());
    let html = html! { .columns {
        @match health {
            Err(problem) if problem.is_forbidden() => (notice(Tone::Plain, "You may not see the cluster's health", "That requires the Get permission on the cluster. Topics leads to your own topics and their groups.")),
            Err(_) => (notice(Tone::Bad, "The cluster does not respond", "Check that it runs and that the console was given its name server.")),
            Ok(Health { status, .. }) => {
                @if healthy == Some(true) {
                    @let clusters = Vec::from_iter(BTreeSet::from_iter(status.rows.iter().map(|row| row.cluster.as_str())));
                    (notice(Tone::Good, "The cluster is healthy", &format!("{}: {}, responding and in sync.", clusters.join(", "), pluralize(status.rows.len() as i64, "registered broker"))))
                } @else {
                    .notice.bad {
                        strong { "The cluster needs attention" }
                        @for problem in &status.problems { p { (problem) } }
                        @if let Some(explanation) = unready { p { (explanation.cluster) ": " (explanation.headline) } }
                    }
                }
                @if !status.attention.is_empty() { (warnings(&status.attention)) }
            }
        }
        @for finding in explanation.iter().flat_map(|explanation| &explanation.findings) {
            (notice(Tone::Warn, &format!("{}: {}", finding.what, finding.message), &finding.action))
        }
    } };
    (healthy, html)
}

/// Renders warnings, merging those that several broker groups report. Replaces a CLI hint with a link if the console
/// has a page for it.
fn warnings(found: &[String]) -> Markup {
    let mut brokers: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for line in found {
        let (broker, text) = line.split_once(": ").unwrap_or(("", line));
        brokers.entry(text).or_default().push(broker);
    }
    html! { .notice.warn {
        strong { "Warnings" }
        @for (text, brokers) in brokers {
            @match text.split_once(", see gantry dead-letters") {
                Some((text, _)) => p.sentence { a href="/dead-letters" { (text) } },
                None => p { (brokers.join(", ")) ": " (text) },
            }
        }
    } }
}
