//! What earlier stages have learned or were told, and a later one may no longer see. It is stored in the KV configuration
//! of the new name servers, of which every new broker keeps a copy:
//!
//! | Key | Value |
//! |---|---|
//! | `topic/NAME` | `ordered`, `unordered`, or `assumed-unordered` |
//! | `consumer-group/NAME` | `concurrent`, once it has reported that it does not consume in order |
//! | `broker-group/NAME` | `new`, `old/CLUSTER`, or `abandoned` |

use std::collections::BTreeMap;

use client::routes::{RouteError, Routes};
use client::{Client, broker, namesrv, none_on};
use protocol::bodies::kv_table::KvTable;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;

const NAMESPACE: &str = "GANTRY_MIGRATION";

const TOPIC: &str = "topic/";
const CONSUMER_GROUP: &str = "consumer-group/";
const BROKER_GROUP: &str = "broker-group/";
const CONCURRENT: &str = "concurrent";
const ABANDONED: &str = "abandoned";

/// The stored entries, or changes to them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record(pub BTreeMap<String, String>);

/// Whether the order of a topic's messages matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Ordered,
    Unordered,
    /// Unordered until a consumer or a setting shows otherwise.
    AssumedUnordered,
}

impl Order {
    fn as_str(self) -> &'static str {
        match self {
            Order::Ordered => "ordered",
            Order::Unordered => "unordered",
            Order::AssumedUnordered => "assumed-unordered",
        }
    }
}

impl Record {
    pub async fn read(new: &Routes) -> Result<Record, RouteError> {
        let list = |client: Client| async move {
            let header = Fields(&[("namespace", NAMESPACE)]);
            let response =
                broker::body::<KvTable>(&client, RequestCode::GET_KVLIST_BY_NAMESPACE, &header).await;
            Ok(none_on(ResponseCode::QUERY_NOT_FOUND, response)?.unwrap_or_default().table)
        };
        new.call_name_server(list, BTreeMap::is_empty).await.map(Record)
    }

    /// Stores these entries, and keeps all others.
    pub async fn write(&self, new: &Routes) -> Result<(), RouteError> {
        let put = |client: Client| async move {
            for (key, value) in &self.0 {
                namesrv::put_kv_config(&client, NAMESPACE, key, value).await?;
            }
            Ok(())
        };
        new.call_name_server(put, |()| false).await
    }

    /// Returns the stored order of a topic. A value from a later release counts as ordered.
    pub fn order(&self, topic: &str) -> Option<Order> {
        let value = self.0.get(&format!("{TOPIC}{topic}"))?;
        let unordered = [Order::Unordered, Order::AssumedUnordered];
        Some(unordered.into_iter().find(|order| order.as_str() == value).unwrap_or(Order::Ordered))
    }

    pub fn is_concurrent(&self, group: &str) -> bool {
        self.0.get(&format!("{CONSUMER_GROUP}{group}")).is_some_and(|value| value == CONCURRENT)
    }

    /// Returns the name of each broker group with its cluster, which for an abandoned one is neither of the two.
    pub fn broker_groups(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|(key, cluster)| Some((key.strip_prefix(BROKER_GROUP)?, cluster.as_str())))
    }

    pub fn set_order(&mut self, topic: &str, order: Order) {
        self.set(TOPIC, topic, order.as_str());
    }

    pub fn set_concurrent(&mut self, consumer_group: &str) {
        self.set(CONSUMER_GROUP, consumer_group, CONCURRENT);
    }

    pub fn set_cluster(&mut self, broker_group: &str, cluster: &str) {
        self.set(BROKER_GROUP, broker_group, cluster);
    }

    pub fn set_abandoned(&mut self, broker_group: &str) {
        self.set(BROKER_GROUP, broker_group, ABANDONED);
    }

    fn set(&mut self, kind: &str, name: &str, value: &str) {
        self.0.insert(format!("{kind}{name}"), value.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_record_keeps_its_meaning() {
        let released = include_str!("../../../../tests/released/0.3.0-formats/migration-kv.json");
        let kv: serde_json::Value = serde_json::from_str(released).unwrap();
        let record = Record(serde_json::from_value(kv["configTable"][NAMESPACE].clone()).unwrap());

        let orders =
            [("audit", Order::AssumedUnordered), ("clicks", Order::Unordered), ("payments", Order::Ordered)];
        let mut written = Record::default();
        for (topic, order) in orders {
            assert_eq!(record.order(topic), Some(order), "{topic}");
            written.set_order(topic, order);
        }
        assert!(record.is_concurrent("billing"));

        written.set_concurrent("billing");
        written.set_abandoned("lost");
        assert_eq!(record, written);
    }
}
