//! Handler for route queries (GET_ROUTEINFO_BY_TOPIC), which every client sends to find a topic's queues.

use std::time::{Duration, Instant};

use protocol::bodies::route::{MAX_ROUTES_PER_REQUEST, RouteList, TopicRouteData};
use protocol::header::{Header, language_name};
use protocol::json::Dialect;
use protocol::names::is_group_topic;
use protocol::requests::GetRouteInfo;

use crate::config::Live;
use crate::error::ResponseError;
use crate::kv_config::ORDER_TOPIC_CONFIG;
use crate::name_server::NameServer;
use crate::routes::{ServedList, go_client, zone};

/// Brokers reconnect to a lost name server every half second, so all running brokers have registered this long after
/// startup.
const REGISTRATION_GRACE: Duration = Duration::from_secs(1);

/// Returns the route and the JSON dialect that the client expects. If the request came in on an additional listener,
/// the route has that listener's addresses.
///
/// # Errors
/// [`ResponseError::TopicUnknown`], [`ResponseError::TopicNotKnownYet`], [`ResponseError::NotReady`]
pub fn handle(
    server: &NameServer,
    listener: Option<&str>,
    request: &GetRouteInfo<'_>,
    header: &Header<'_>,
    now: Instant,
) -> Result<(TopicRouteData, Dialect), ResponseError> {
    let live = server.live();
    if is_too_early(&live, server.started, now) {
        return Err(ResponseError::NotReady);
    }

    let Some((mut route, list)) = find(server, listener, request, &live) else {
        let topic = request.topic.clone().into_owned();
        return Err(if now.saturating_duration_since(server.started) < REGISTRATION_GRACE {
            ResponseError::TopicNotKnownYet(topic)
        } else {
            ResponseError::TopicUnknown(topic)
        });
    };

    if let Some(list) = &list {
        list.apply_to(&mut route);
    }
    if language_name(header.language) == "GO" && !is_group_topic(&request.topic) {
        go_client::rewrite(&mut route, list.as_ref());
    }
    Ok((route, Dialect::of_routes(header.version, request.accept_standard_json_only)))
}

/// Returns the routes of the topics that `names` lists (GET_ROUTES).
pub fn handle_many(
    server: &NameServer,
    listener: Option<&str>,
    names: &[u8],
    header: &Header<'_>,
    now: Instant,
) -> Result<RouteList, ResponseError> {
    /// Bounds the size of a response, and the search for an equal route.
    const MAX_DISTINCT_ROUTES: usize = 128;

    let mut list = RouteList::default();
    for topic in String::from_utf8_lossy(names).lines().take(MAX_ROUTES_PER_REQUEST) {
        let request = GetRouteInfo {
            topic: topic.into(),
            accept_standard_json_only: true,
            zone_mode: None,
            zone_name: None,
        };
        let route = match handle(server, listener, &request, header, now) {
            Ok((route, _)) => route,
            Err(ResponseError::TopicUnknown(_) | ResponseError::TopicNotKnownYet(_)) => {
                list.indexes.push(None);
                continue;
            }
            Err(error) => return Err(error),
        };

        let index = list.routes.iter().position(|known| *known == route).unwrap_or(list.routes.len());
        if index == MAX_DISTINCT_ROUTES {
            break;
        }
        if index == list.routes.len() {
            list.routes.push(route);
        }
        list.indexes.push(Some(index));
    }
    Ok(list)
}

/// Returns a topic's order configuration from the KV table, if it is in effect. It replaces the topic's queue list.
pub(super) fn order_configuration(server: &NameServer, live: &Live, topic: &str) -> Option<String> {
    live.order_message_enable.then(|| server.kv.get(ORDER_TOPIC_CONFIG, topic)).flatten()
}

fn find(
    server: &NameServer,
    listener: Option<&str>,
    request: &GetRouteInfo<'_>,
    live: &Live,
) -> Option<(TopicRouteData, Option<ServedList>)> {
    let configured = order_configuration(server, live, &request.topic);
    let routes = server.routes.read();
    let mut route = routes.route(&request.topic, &live.rules)?;
    let list = routes.queue_list(&request.topic).filter(|_| configured.is_none());
    route.order_topic_conf = configured;

    // A key has one queue for the producers of all zones.
    if let Some(zone) = wanted_zone(request).filter(|_| list.is_none()) {
        zone::keep_zone(&mut route, zone);
    }
    if let Some(listener) = listener {
        route = routes.route_at(listener, route)?;
    }
    Some((route, list))
}

fn is_too_early(live: &Live, started: Instant, now: Instant) -> bool {
    live.need_wait_for_service && now.saturating_duration_since(started) < live.wait_for_service
}

fn wanted_zone<'a>(request: &'a GetRouteInfo<'_>) -> Option<&'a str> {
    let by_zone = request.zone_mode.as_deref().is_some_and(|mode| mode.eq_ignore_ascii_case("true"));
    request.zone_name.as_deref().filter(|zone| by_zone && !zone.trim().is_empty())
}
