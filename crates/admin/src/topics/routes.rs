//! Reads the routes of many topics: with GET_ROUTES, or with pipelined requests where a name server lacks it.

use std::sync::Arc;

use client::routes::{Route, RouteError};
use client::{Call, Client, RequestError};
use protocol::bodies::route::{MAX_ROUTES_PER_REQUEST, RouteList};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::NoFields;

use super::Admin;
use crate::AdminError;
use crate::extension::{PAGE_TIMEOUT, if_supported};
use crate::parallel::try_pipelined;

/// `None` for a topic that no broker has.
type Found = Vec<Option<Arc<Route>>>;

impl Admin {
    /// Returns the route of each topic, in the same order.
    pub async fn routes_of(&self, topics: &[String]) -> Result<Found, AdminError> {
        let request = |client| async move {
            let parts = try_pipelined(topics.chunks(MAX_ROUTES_PER_REQUEST), async |part| {
                self.read_routes(&client, part).await
            });
            if_supported(parts.await.map(|parts| parts.concat()))
        };
        let is_empty =
            |found: &Option<Found>| found.as_ref().is_some_and(|found| found.iter().all(Option::is_none));
        if let Some(found) = self.routes.call_name_server(request, is_empty).await? {
            return Ok(found);
        }

        let each = async |topic: &String| match self.routes.refresh(topic).await {
            Err(RouteError::NoTopic(_)) => Ok(None),
            route => route.map(Some),
        };
        Ok(try_pipelined(topics, each).await?)
    }

    async fn read_routes(&self, client: &Client, topics: &[String]) -> Result<Found, RequestError> {
        let call = Call { client, code: RequestCode::GET_ROUTES, timeout: PAGE_TIMEOUT };
        let mut found = Vec::new();
        while found.len() < topics.len() {
            let response = call.send_checked(&NoFields, topics[found.len()..].join("\n").as_bytes()).await?;
            let list = RouteList::decode(&response.body).map_err(|error| call.unreadable(error))?;
            if list.indexes.is_empty() {
                return Err(call.unreadable("it has no routes"));
            }

            let routes = Vec::from_iter(list.routes.into_iter().map(|data| self.routes.to_route(data)));
            found.extend(list.indexes.into_iter().map(|index| routes.get(index?).cloned()));
        }
        Ok(found)
    }
}
