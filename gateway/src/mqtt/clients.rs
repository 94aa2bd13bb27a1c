//! Registry of the client ids connected to this gateway. Ids are scoped per user, so one user cannot disconnect
//! another.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// User and client id.
type Key = (String, Arc<str>);

#[derive(Default)]
pub struct Clients(Mutex<HashMap<Key, Arc<Signals>>>);

#[derive(Default)]
struct Signals {
    taken_over: Notify,
    released: Notify,
}

/// Holds a client id until it is dropped.
pub struct ClientIdGuard<'a> {
    clients: &'a Clients,
    key: Key,
    signals: Arc<Signals>,
}

impl Clients {
    /// Takes over a client id. Waits until the previous connection has stored its last messages and its will, so that
    /// they precede newer ones.
    pub async fn acquire(&self, user: &str, id: Arc<str>) -> ClientIdGuard<'_> {
        let guard = ClientIdGuard { clients: self, key: (user.to_owned(), id), signals: Arc::default() };
        let previous = self.0.lock().insert(guard.key.clone(), guard.signals.clone());
        if let Some(previous) = previous {
            previous.taken_over.notify_one();
            previous.released.notified().await;
        }
        guard
    }
}

impl ClientIdGuard<'_> {
    pub async fn taken_over(&self) {
        self.signals.taken_over.notified().await;
    }
}

impl Drop for ClientIdGuard<'_> {
    fn drop(&mut self) {
        let mut clients = self.clients.0.lock();
        if clients.get(&self.key).is_some_and(|holder| Arc::ptr_eq(holder, &self.signals)) {
            clients.remove(&self.key);
        }
        self.signals.released.notify_one();
    }
}
