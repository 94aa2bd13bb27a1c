//! Handlers for the KV configuration: put (100), get (101), delete (102) and list (219).

use protocol::bodies::kv_table::KvTable;
use protocol::requests::{KvConfigKey, KvConfigReply, KvNamespace, KvNamespaceReply, PutKvConfig};
use tracing::info;

use crate::error::ResponseError;
use crate::name_server::NameServer;

/// Handles PUT_KV_CONFIG: sets a value. The change is durable before the response is sent.
///
/// # Errors
/// [`ResponseError::KvChange`]. The old value is unchanged.
pub fn put(server: &NameServer, request: &PutKvConfig<'_>) -> Result<(), ResponseError> {
    server.kv.put(&request.namespace, &request.key, &request.value)?;
    info!(namespace = %request.namespace, key = %request.key, "kv config put");
    Ok(())
}

/// Handles GET_KV_CONFIG: returns one value.
///
/// # Errors
/// [`ResponseError::NoConfigItem`]
pub fn get(server: &NameServer, request: &KvConfigKey<'_>) -> Result<KvConfigReply<'static>, ResponseError> {
    let value =
        server.kv.get(&request.namespace, &request.key).ok_or_else(|| ResponseError::NoConfigItem {
            namespace: request.namespace.clone().into_owned(),
            key: request.key.clone().into_owned(),
        })?;
    Ok(KvConfigReply { value: Some(value.into()) })
}

/// Handles DELETE_KV_CONFIG: deletes a value. The change is durable before the response is sent. Deleting a missing key
/// succeeds.
///
/// # Errors
/// [`ResponseError::KvChange`]. The value is unchanged.
pub fn delete(server: &NameServer, request: &KvConfigKey<'_>) -> Result<(), ResponseError> {
    server.kv.delete(&request.namespace, &request.key)?;
    info!(namespace = %request.namespace, key = %request.key, "kv config deleted");
    Ok(())
}

/// Handles GET_KVLIST_BY_NAMESPACE from another Gantry name server: returns all namespaces, including deletion markers.
#[must_use]
pub fn export(server: &NameServer) -> (KvNamespaceReply, Vec<u8>) {
    (KvNamespaceReply { whole: Some(true) }, server.kv.current().json().to_vec())
}

/// Handles GET_KVLIST_BY_NAMESPACE: returns all entries of a namespace.
///
/// # Errors
/// [`ResponseError::NoNamespace`]
pub fn list(server: &NameServer, request: &KvNamespace<'_>) -> Result<KvTable, ResponseError> {
    let missing = || ResponseError::NoNamespace(request.namespace.clone().into_owned());
    server.kv.namespace(&request.namespace).ok_or_else(missing)
}
