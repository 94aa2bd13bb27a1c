//! Responses of the mock that are deferred until a flush or replication completes.

use std::io::Write;
use std::net::TcpStream;
use std::sync::Arc;

/// Decides when deferred responses are sent.
pub trait AckPolicy: Send + Sync {
    /// Queues the responses for records that are already written, and sends them once the records are flushed or
    /// replicated.
    fn defer(&self, stream: &Arc<TcpStream>, responses: Vec<u8>);
}

/// Encoded responses and the connection to send them on.
pub struct DeferredResponses {
    pub stream: Arc<TcpStream>,
    pub responses: Vec<u8>,
}

/// Sends a group of responses, merged into one write per connection.
pub fn send(group: impl IntoIterator<Item = DeferredResponses>) {
    let mut merged: Vec<DeferredResponses> = Vec::new();
    for part in group {
        match merged.iter_mut().find(|deferred| Arc::ptr_eq(&deferred.stream, &part.stream)) {
            Some(deferred) => deferred.responses.extend_from_slice(&part.responses),
            None => merged.push(part),
        }
    }
    for deferred in merged {
        // Ignore errors: the client has disconnected.
        let _ = (&*deferred.stream).write_all(&deferred.responses);
    }
}
