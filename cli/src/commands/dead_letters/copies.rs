//! Detects whether a dead letter was resent. The copy gets a unique key derived from the dead letter's position in the
//! commit log, so the brokers can be queried for it and no separate state is needed.

pub use client::again::copy_id as id;
use client::again::first_topic;
use client::message::Received;
use client::routes::Routes;
use client::search::{KeyOf, Search, Wanted};
use client::together::together;

/// Looks for the messages that were made of letters.
pub struct Copies {
    search: Search,
}

impl Copies {
    /// Asks a name server for the brokers.
    pub async fn start(routes: &Routes) -> anyhow::Result<Copies> {
        Ok(Copies { search: Search::start(routes).await? })
    }

    /// Says of each letter whether it was sent again.
    ///
    /// # Errors
    /// Of a letter: a broker group does not answer, and the others do not have the message.
    pub async fn sent(&self, letters: &[Received]) -> Vec<anyhow::Result<bool>> {
        let ask = |letter: &Received| {
            let topics = first_topic(letter).into_iter().map(str::to_owned).collect();
            let wanted = Wanted { topics, key: KeyOf::Message(id(letter)), times: 0..=i64::MAX };
            let search = self.search.clone();
            async move {
                let found = search.by_key(&wanted).await;
                match found.silent.into_iter().next() {
                    _ if !found.messages.is_empty() => Ok(true),
                    Some(silent) => Err(silent.into()),
                    None => Ok(false),
                }
            }
        };
        together(letters.iter().map(ask)).await
    }

    /// Finds the letters of a group with this id.
    pub async fn letters(&self, dead_letters: &str, id: &str) -> anyhow::Result<Vec<Received>> {
        let mut found = self.search.by_id(id, vec![dead_letters.to_owned()]).await;
        found.messages.retain(|message| message.topic == dead_letters);
        match found.silent.into_iter().next() {
            Some(silent) if found.messages.is_empty() => Err(silent.into()),
            _ => Ok(found.messages),
        }
    }
}
