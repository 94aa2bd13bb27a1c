//! Resends a dead letter only to the consumer group that failed on it. The master that stores it makes the copy.

use client::Connections;
use client::broker::TIMEOUT;
use client::{Call, RequestError};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::ResendDeadLetter;

use crate::AdminError;
use crate::broker_groups::BrokerGroup;

/// Why a dead letter was not resent.
#[derive(Debug, thiserror::Error)]
pub enum ResendError {
    /// The group would not receive it. The text names the remedy. Other dead letters may still be resent.
    #[error("{0}")]
    Undeliverable(String),
    /// The request failed, and the copy may be stored.
    #[error(transparent)]
    Failed(AdminError),
}

/// Resends a dead letter that is stored on the broker group `name`, one of `brokers`.
pub async fn resend_to_group(
    connections: &Connections,
    brokers: &[BrokerGroup],
    name: &str,
    request: &ResendDeadLetter<'_>,
) -> Result<(), ResendError> {
    let undeliverable = |why| Err(ResendError::Undeliverable(why));
    let Some(broker) = brokers.iter().find(|broker| broker.name == name && broker.master.is_some()) else {
        return undeliverable(format!(
            "{name} has no master; wait until it is back, or resend to all groups"
        ));
    };
    let call = |client| async move {
        // The response waits for the disk and the slaves.
        let call = Call { client: &client, code: RequestCode::RESEND_DEAD_LETTER, timeout: 2 * TIMEOUT };
        match call.send_checked(request, &[]).await {
            Err(RequestError::Rejected { code: ResponseCode::ILLEGAL_OPERATION, remark, .. }) => {
                Ok(Some(remark))
            }
            Err(RequestError::Rejected { code: ResponseCode::REQUEST_CODE_NOT_SUPPORTED, .. }) => {
                Ok(Some(format!(
                    "{name} runs Apache RocketMQ or an older Gantry, and cannot resend to one group; resend to all groups"
                )))
            }
            response => response.map(|_| None),
        }
    };
    let rejection = broker.call_master(connections, "resend a dead letter", call).await;
    rejection.map_err(ResendError::Failed)?.map_or(Ok(()), undeliverable)
}
