//! Detects whether a dead letter was resent. The copy gets a unique key derived from the dead letter's position in the
//! commit log, so the brokers can be queried for it and no separate state is needed.

use admin::parallel::spawn_all;
use admin::search::Search;
use client::message::ReceivedMessage;
use client::resend::{copy_id, original_topic};

/// Returns for each dead letter whether it was resent.
///
/// # Errors
/// Per dead letter: a broker group does not respond and no other group has the copy.
pub async fn were_resent(search: &Search, letters: &[ReceivedMessage]) -> Vec<anyhow::Result<bool>> {
    let query = |letter: &ReceivedMessage| {
        let (dlq, topic) = (letter.topic.clone(), original_topic(letter).map(str::to_owned));
        let (search, id) = (search.clone(), copy_id(letter));
        async move { anyhow::Ok(search.was_resent(&id, &dlq, topic.as_deref()).await?) }
    };
    spawn_all(letters.iter().map(query)).await
}
