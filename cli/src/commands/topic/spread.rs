//! `gantry topic spread`: asks the operator or `gantry up` to use all broker groups for an ordered topic.

use admin::broker_groups::{BrokerGroup, broker_groups_with_masters};
use admin::topics::Admin;
use anyhow::bail;
use clap::Args;
use client::broker;
use client::routes::Routes;
use client::topic_settings::{is_placed_on, list_state};
use protocol::bodies::topic_config::TopicConfig;
use queue_list::declared::{self, REBUILD_PREFIX, SPREAD, SPREAD_ALWAYS};
use queue_list::{Attributes, Phase};
use serde_json::json;

use super::fixed_list::how_to_follow;
use crate::confirm::Confirm;
use crate::name_server::find_topic;
use crate::output::{self, Format};
use crate::{owners, target};

/// Spreads the keys of an ordered topic over all broker groups
///
/// A topic with a fixed queue list does not use a new broker group until you ask for it. The operator or gantry up then
/// moves some of its queues there, when their consumers have caught up. Only the keys that move pause, and they stay in
/// order. The command returns at once.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry topic spread payments
  gantry topic spread payments --rebuild")]
pub struct Arguments {
    /// The topic
    topic: String,
    /// Makes a new list with all write queues of all broker groups, instead of keeping its length. Every key pauses
    #[arg(long)]
    rebuild: bool,
    #[command(flatten)]
    confirm: Confirm,
}

pub async fn run(
    routes: &Routes,
    target: &target::Arguments,
    arguments: &Arguments,
    format: Format,
) -> anyhow::Result<()> {
    let topic = &arguments.topic;
    find_topic(routes, topic).await?;
    let groups = broker_groups_with_masters(routes, &format!("spread topic {topic}")).await?;
    let admin = Admin::new(routes.clone());
    let configs = admin.topic_config(topic).await?;
    let listed = configs.values().filter(|config| list_state(config).is_some());
    let Some(template) = listed.max_by_key(|config| config.write_queue_nums) else {
        bail!(
            "topic {topic} has no fixed queue list, so there is nothing to spread; gantry topic create {topic} --ordered \
             gives it one"
        );
    };

    let is_always_spread = declared::spread(&template.attributes) == Some(SPREAD_ALWAYS);
    let mut warnings = Vec::new();
    if arguments.rebuild {
        warnings.push(format!("with a new queue list, all sends to topic {topic} pause while its keys move"));
        if is_always_spread {
            warnings.extend(owners::warning(target, owners::Kind::Topic, topic).await);
        }
    }
    arguments.confirm.ask_if_any(&format!("Rebuild the queue list of topic {topic}"), &warnings).await?;

    let request = match (arguments.rebuild, is_always_spread) {
        (true, _) => format!("{REBUILD_PREFIX}{}", client::now_ms()),
        (false, true) => SPREAD_ALWAYS.to_owned(),
        (false, false) => format!("spread-{}", client::now_ms()),
    };

    // The settings may have changed while the user decided.
    let configs = admin.topic_config(topic).await?;
    // New queues without the request would make a new list, and the request without them would find nothing to do.
    let mut in_order = Vec::from_iter(&groups);
    in_order.sort_by_key(|group| configs.get(&group.name).is_some_and(|config| config.write_queue_nums > 0));
    for group in in_order {
        let Some(mut config) = with_write_queues(&group.name, configs.get(&group.name), template) else {
            continue;
        };
        config.attributes.insert(SPREAD.to_owned(), request.clone());
        put(routes, group, &config).await?;
    }

    let brokers = Vec::from_iter(
        groups.iter().map(|group| group.name.as_str()).filter(|name| is_placed_on(template, name)),
    );
    let is_unchanged = !arguments.rebuild
        && !brokers.is_empty()
        && brokers.iter().all(|name| configs.get(*name).is_some_and(|config| is_spread(config, &brokers)));
    let result = if is_unchanged { "unchanged" } else { "requested" };

    match format {
        Format::Json => output::json(
            &json!({ "topic": topic, "request": request, "brokers": brokers, "result": result }),
        )?,
        Format::Text if is_unchanged => output::line(&format!(
            "topic {topic} is already spread over {} as evenly as its queue list allows",
            brokers.join(", ")
        ))?,
        Format::Text => {
            output::line(&format!(
                "the operator or gantry up will spread topic {topic} over {}",
                brokers.join(", ")
            ))?;
            output::line(&how_to_follow(template))?;
        }
    }
    Ok(())
}

/// Returns whether a broker group's list is at rest, and spreading it over `brokers` would move no queue.
fn is_spread(config: &TopicConfig, brokers: &[&str]) -> bool {
    let Some(state) = list_state(config) else { return false };
    let list = &state.current.list;
    config.write_queue_nums > 0 && state.phase == Phase::Stable && list.spread_over(brokers) == *list
}

/// Returns the update for a broker group. One without write queues gets the template's, if the placement allows it.
fn with_write_queues(
    name: &str,
    before: Option<&TopicConfig>,
    template: &TopicConfig,
) -> Option<TopicConfig> {
    let is_placed = is_placed_on(template, name);
    let Some(before) = before else { return is_placed.then(|| template.clone()) };

    let mut config = TopicConfig { attributes: Attributes::new(), ..before.clone() };
    if is_placed && config.write_queue_nums == 0 {
        config.write_queue_nums = template.write_queue_nums;
        config.read_queue_nums = config.read_queue_nums.max(template.write_queue_nums);
    }
    Some(config)
}

async fn put(routes: &Routes, group: &BrokerGroup, config: &TopicConfig) -> anyhow::Result<()> {
    let put = |client| async move { broker::create_topic(&client, config).await };
    Ok(group.call_master(routes.connections(), &format!("change topic {}", config.topic_name), put).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_placed_groups_without_write_queues_get_them() {
        let with = |write_queue_nums| TopicConfig { write_queue_nums, ..TopicConfig::default() };
        let template =
            TopicConfig { attributes: [(declared::PLACEMENT.into(), "0;1".into())].into(), ..with(4) };
        let queues = |name| {
            [None, Some(with(0)), Some(with(2))]
                .map(|before| Some(with_write_queues(name, before.as_ref(), &template)?.write_queue_nums))
        };
        assert_eq!(queues("shop-broker-1"), [Some(4), Some(4), Some(2)]);
        assert_eq!(queues("shop-broker-2"), [None, Some(0), Some(2)]);
    }
}
