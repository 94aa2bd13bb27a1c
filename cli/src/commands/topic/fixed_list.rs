//! The fixed queue list of an ordered topic: storing the first one, and showing it. The operator or `gantry up` makes all
//! later ones.

use std::collections::BTreeMap;

use admin::broker_groups::BrokerGroup;
use admin::topics::{Admin, find_topic};
use client::queue_layouts;
use client::routes::{Route, Routes};
use client::topic_settings::list_state;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::topic_config::TopicConfig;
use queue_list::{Layout, LayoutState, Phase, declared};
use serde_json::{Value, json};

use super::Configs;
use crate::name_server::wait_for_list;
use crate::output;

/// The list that producers use, and a pending move.
pub struct Summary {
    queues: String,
    /// `None` for an order configuration.
    revision: Option<u32>,
    pending: Option<Move>,
}

struct Move {
    phase: &'static str,
    explanation: &'static str,
    next: Option<String>,
}

/// Stores the first list on the broker groups that have the topic, unless it has one, and waits until the route has it.
pub async fn ensure(routes: &Routes, groups: &[BrokerGroup], topic: &str) -> anyhow::Result<()> {
    let route = routes.refresh(topic).await?;
    if route.list.is_some() && route.list_revision.is_none() {
        output::note(&format!(
            "gantry: the name servers' order configuration of topic {topic} applies instead of a fixed queue list"
        ));
        return Ok(());
    }

    let configs = Admin::new(routes.clone()).topic_config(topic).await?;
    let stored = configs.values().filter_map(list_state).map(|state| state.current).max();
    let Some(layout) = stored.or_else(|| first_layout(&route, &configs)) else {
        output::note(&format!(
            "gantry: topic {topic} has no writable queue, so it has no fixed queue list yet"
        ));
        return Ok(());
    };

    // This also completes an interrupted command. A later revision shows that the operator maintains the list.
    let lacks_it = |group: &&BrokerGroup| {
        layout.is_first() && configs.get(&group.name).is_some_and(|config| list_state(config).is_none())
    };
    for group in groups.iter().filter(lacks_it) {
        if !store(routes, group, topic, &layout).await? {
            break;
        }
    }
    wait_for_list(routes, topic).await
}

/// Returns the list that producers build from the route, so that no key moves.
fn first_layout(route: &Route, configs: &Configs) -> Option<Layout> {
    let is_writable = |name: &str| route.write.iter().any(|queue| queue.broker_name == name);
    let writable = Vec::from_iter(configs.iter().filter(|(name, _)| is_writable(name)));
    let queues =
        writable.iter().map(|(name, config)| ((*name).clone(), config.write_queue_nums.max(0) as u32));
    let attributes = &writable.first()?.1.attributes;
    Some(Layout::first(BTreeMap::from_iter(queues))?.with_settings(attributes))
}

/// Returns false if the operator was faster, with another list.
async fn store(routes: &Routes, group: &BrokerGroup, topic: &str, layout: &Layout) -> anyhow::Result<bool> {
    let state = LayoutState { group: group.name.clone(), current: layout.clone(), phase: Phase::Stable };
    let request =
        SetQueueLayout { topic: topic.to_owned(), state: state.attributes(), ..SetQueueLayout::default() };
    let set = |client| async move {
        let Err(error) = queue_layouts::set(&client, &request).await else { return Ok(true) };
        let stored = find_topic(&client, topic).await?.as_ref().and_then(list_state);
        if stored.is_some_and(|stored| stored != state) { Ok(false) } else { Err(error) }
    };
    Ok(group
        .call_master(routes.connections(), &format!("store the queue list of topic {topic}"), set)
        .await?)
}

/// Returns the text that tells users how to follow a move.
pub fn how_to_follow(config: &TopicConfig) -> String {
    let topic = &config.topic_name;
    let is_provisional =
        list_state(config).is_some() && !declared::needs_list(&config.attributes, config.order);
    if is_provisional {
        return format!(
            "that waits for the topic's first consumer group, which may need the order of its messages; if none will, run \
             gantry topic create {topic} --ordered=false"
        );
    }
    format!("gantry topic describe {topic} shows the progress, and gantry explain what delays it")
}

impl Summary {
    /// Returns `None` if the route has no list.
    pub fn of(route: &Route, configs: &Configs) -> Option<Summary> {
        let queues = route.list.as_ref()?.order_conf();
        let pending = route.list_revision.and_then(|_| pending_move(configs));
        Some(Summary { queues, revision: route.list_revision, pending })
    }

    pub fn lines(&self) -> Vec<String> {
        let queues = &self.queues;
        let mut lines = vec![match self.revision {
            Some(Layout::PROVISIONAL) => {
                format!("queue list: {queues} (provisional until the first consumer group)")
            }
            Some(revision) => format!("queue list: {queues} (revision {revision})"),
            None => format!("queue list: {queues} (order configuration of the name servers)"),
        }];
        if let Some(Move { explanation, next, .. }) = &self.pending {
            let to = next.as_ref().map(|next| format!(" to {next}")).unwrap_or_default();
            lines.push(format!("pending move{to}: {explanation}"));
        }
        lines
    }

    pub fn json(&self) -> Value {
        let pending =
            self.pending.as_ref().map(|pending| json!({ "phase": pending.phase, "next": pending.next }));
        json!({ "queues": self.queues, "revision": self.revision, "move": pending })
    }
}

fn pending_move(configs: &Configs) -> Option<Move> {
    let progress = |state: &LayoutState| {
        (state.current.revision, state.phase != Phase::Stable, matches!(state.phase, Phase::Sealed { .. }))
    };
    let state = configs.values().filter_map(list_state).max_by_key(progress)?;
    let (phase, explanation) = match state.phase {
        Phase::Stable if is_up_to_date(&state.current, configs) => return None,
        Phase::Stable => ("Requested", "the operator or gantry up has not started it yet"),
        Phase::Prepared { .. } => ("Prepared", "waiting for the consumers; no send is paused"),
        Phase::Sealed { .. } => ("Sealed", "sends of the moving keys are paused"),
        Phase::Settling { .. } => {
            ("Settling", "sends of remoting clients are paused until all have the new list")
        }
    };
    Some(Move { phase, explanation, next: state.next().map(|next| next.list.order_conf()) })
}

/// Returns whether a layout was made for the present settings of its broker groups.
fn is_up_to_date(layout: &Layout, configs: &Configs) -> bool {
    configs.iter().filter(|(name, _)| layout.list.queues_on(name) > 0).all(|(name, config)| {
        layout.declared.get(name).is_none_or(|queues| *queues as i32 == config.write_queue_nums)
            && declared::placement(&config.attributes) == layout.placement
            && declared::spread(&config.attributes)
                .is_none_or(|request| layout.spread.as_deref() == Some(request))
    })
}

#[cfg(test)]
mod tests {
    use protocol::bodies::topic_config::TopicConfig;

    use super::*;

    #[test]
    fn the_broker_group_that_is_furthest_determines_the_phase() {
        let next = || "2/a:4;a:4/a:4;b:4//".parse().unwrap();
        let phase = |write_queue_nums, phases: [Phase; 2]| {
            let configs = ["a", "b"].into_iter().zip(phases).map(|(name, phase)| {
                let state = LayoutState {
                    group: name.to_owned(),
                    current: "1/a:4;b:4/a:4;b:4//".parse().unwrap(),
                    phase,
                };
                (
                    name.to_owned(),
                    TopicConfig {
                        write_queue_nums,
                        attributes: state.attributes(),
                        ..TopicConfig::default()
                    },
                )
            });
            pending_move(&configs.collect()).map(|pending| pending.phase)
        };
        let prepared = || Phase::Prepared { next: next(), since: 0 };

        assert_eq!(phase(4, [Phase::Stable, Phase::Stable]), None);
        assert_eq!(phase(8, [Phase::Stable, Phase::Stable]), Some("Requested"));
        assert_eq!(phase(4, [prepared(), Phase::Stable]), Some("Prepared"));
        assert_eq!(phase(4, [Phase::Sealed { next: next() }, prepared()]), Some("Sealed"));
    }
}
