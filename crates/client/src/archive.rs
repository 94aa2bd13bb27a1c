//! Requests about a broker's archive.

use protocol::bodies::archive::ArchiveStatus;
use protocol::bodies::topic_restore::TopicRestore;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{NoFields, RestoreTopic};

use crate::Client;
use crate::broker::body;
use crate::error::{RequestError, none_on};

/// Returns `None` if the broker has no archive, or does not support one.
pub async fn status(client: &Client) -> Result<Option<ArchiveStatus>, RequestError> {
    let status = body(client, RequestCode::GET_ARCHIVE_STATUS, &NoFields).await;
    none_on(ResponseCode::QUERY_NOT_FOUND, status)
        .or_else(|e| none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, Err(e)))
}

/// Starts, polls or completes the restore of a topic on a master.
pub async fn restore_topic(
    client: &Client,
    request: &RestoreTopic<'_>,
) -> Result<TopicRestore, RequestError> {
    body(client, RequestCode::RESTORE_TOPIC, request).await
}
