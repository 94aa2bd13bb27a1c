//! Verifies that a retry or a dead letter came from the topic that it names, before it is resent there.
//!
//! Consumers may write their group's retries and dead letters themselves, with any content and any `RETRY_TOPIC`. A
//! resend would publish that with the permissions of the administrator. The only proof is the original message.

use client::message::ReceivedMessage;
use client::resend::real_topic;
use protocol::message::read_offset_msg_id;
use protocol::names::is_group_topic;
use protocol::properties::names;

use crate::search::{Search, UnreachableGroup};

/// Returns the message whose content may be resent to `topic` for `stored`, or `None` if the topic does not have the
/// original. A caller without credentials has no permissions to misuse, and always gets `stored`.
///
/// # Errors
/// A broker group that may have the original does not respond.
pub async fn verify(
    search: &Search,
    stored: &ReceivedMessage,
    topic: &str,
) -> Result<Option<ReceivedMessage>, UnreachableGroup> {
    if !search.is_signed() || !real_topic(stored).is_some_and(is_group_topic) {
        return Ok(Some(stored.clone()));
    }
    let origin = stored.property(names::ORIGIN_MESSAGE_ID).and_then(read_offset_msg_id);
    let mut found = match (stored.property(names::UNIQ_KEY), origin) {
        (Some(id), _) => search.by_unique_key(id, vec![topic.to_owned()]).await,
        (None, Some((address, offset))) => search.by_offset_id(address, offset).await,
        (None, None) => return Ok(None),
    };
    found.messages.retain(|original| original.topic == topic && original.body == stored.body);
    // The original is returned, because a consumer could also have changed the tag or the properties.
    Ok(found.into_messages()?.pop())
}
