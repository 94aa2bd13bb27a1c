//! Handler for GET_QUEUE_LAYOUTS, with which the operator learns whether routes have a topic's latest queue list.

use protocol::bodies::queue_layout::{ServedLayouts, TopicNames};

use super::get_route_info::order_configuration;
use crate::name_server::NameServer;

/// Returns the source of `orderTopicConf` for each of the topics that has one.
pub fn handle(server: &NameServer, request: TopicNames) -> ServedLayouts {
    let live = server.live();
    let mut served = ServedLayouts::default();
    for topic in request.topics {
        if order_configuration(server, &live, &topic).is_some() {
            served.overridden.insert(topic);
        } else if let Some(list) = server.routes.read().queue_list(&topic) {
            served.revisions.insert(topic, list.revision);
        }
    }
    served
}
