//! What one pass of a pop, peek or notification over its queues asks for, and what it finds.

use std::sync::Arc;

use store::Queue;
use tokio::sync::Semaphore;

use crate::messaging::pop::giving_up::GivingUp;
use crate::messaging::pop::order::Order;
use crate::messaging::pop::response::PopResponse;
use crate::messaging::pop_state::subscription::Start;
use crate::messaging::reads::selector::Selector;

/// A validated pop, peek or notification request.
pub struct PopRequest {
    pub(super) topic: String,
    pub(super) group: String,
    /// `None` means any queue.
    pub(super) queue_id: Option<u32>,
    pub(super) selector: Selector,
    /// The type and the text of the selector's expression.
    pub(super) expression_type: &'static str,
    pub(super) expression: String,
    /// Set for a consumer that may give up on a message.
    pub(super) giving_up: Option<GivingUp>,
    pub(super) order: Order,
    /// False for a peek or a notification, which change no state.
    pub(super) is_pop: bool,
    pub(super) max_messages: usize,
    pub(super) max_body_bytes: usize,
    pub(super) invisible_ms: i64,
    pub(super) start: Start,
    pub(super) attempt_id: Option<String>,
}

/// The result of one pass over the queues.
#[derive(Default)]
pub struct Pass {
    /// The messages found.
    pub response: PopResponse,
    /// The queues from which this request could take a new message. Only if it has none and has not blocked.
    pub(super) open: Vec<Arc<Queue>>,
    /// Whether the filter had to stop before the end of a queue.
    pub(super) is_partial: bool,
    /// Whether a queue has a message that this request must leave for now.
    pub(super) is_held: bool,
    /// Whether a queue has messages that are still being read from the archive, or wait for memory.
    pub(super) is_waiting: bool,
    /// Set if the pass has stopped without messages at a queue that is not in memory.
    pub(super) cold_stop: Option<ColdStop>,
    pub(super) is_full: bool,
    /// Set if the pass has stopped without messages at records above [`PopRequest::max_body_bytes`]: their size.
    pub(super) needed_bytes: Option<usize>,
}

/// What a pass that blocks needs from the pass before it.
pub(super) struct ColdStop {
    /// Determines the order of the queues.
    pub(super) turn: usize,
    /// The readers of the queue at which the pass has stopped. A pop must hold their permit while it blocks.
    pub readers: Arc<Semaphore>,
}

impl Pass {
    pub(super) fn watch(&mut self, queue: Arc<Queue>) {
        if self.response.messages == 0 {
            self.open.push(queue);
        }
    }
}
