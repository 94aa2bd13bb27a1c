//! Body of the request with which a starting consumer validates its filter expression (CHECK_CLIENT_CONFIG).

use serde::{Deserialize, Serialize};

use super::heartbeat::SubscriptionData;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CheckClientConfig {
    pub client_id: String,
    pub group: String,
    pub namespace: Option<String>,
    pub subscription_data: SubscriptionData,
}
