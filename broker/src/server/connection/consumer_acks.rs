//! Makes the acknowledgements of consumers as durable as sends. Those of one socket read share one record in the log, as
//! sends share one write, and their responses wait until it is flushed and replicated.

use std::io;
use std::time::Instant;

use remoting::Reply;

use crate::base::caller::Caller;
use crate::base::clock::blocking;
use crate::catalog::state::Catalog;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::progress;
use crate::messaging::response::Progress;

/// The acknowledgements of a connection that are not in the log yet.
#[derive(Default)]
pub struct ConsumerAcks {
    batches: Vec<AckBatch>,
}

/// Acknowledgements that one record saves.
pub struct AckBatch {
    progress: Progress,
    /// The successful responses, each with the arrival time of its request.
    replies: Vec<(Caller, Instant, Reply)>,
}

/// A batch after the attempt to write its record.
pub struct SavedBatch {
    /// What the responses must wait for, if anything.
    pub condition: io::Result<Option<AckCondition>>,
    /// See [`AckBatch`].
    pub replies: Vec<(Caller, Instant, Reply)>,
}

impl ConsumerAcks {
    /// Adds a response that must wait for `progress`.
    pub fn push(&mut self, progress: Progress, caller: Caller, received_at: Instant, reply: Reply) {
        let reply = (caller, received_at, reply);
        let shares_record = |batch: &&mut AckBatch| match (&batch.progress, &progress) {
            (Progress::Pop(earlier), Progress::Pop(new)) => earlier.is_same_state(new),
            (Progress::Offsets(earlier), Progress::Offsets(new)) => earlier == new,
            _ => false,
        };
        let Some(batch) = self.batches.iter_mut().find(shares_record) else {
            return self.batches.push(AckBatch { progress, replies: vec![reply] });
        };

        if let (Progress::Pop(earlier), Progress::Pop(new)) = (&mut batch.progress, progress) {
            earlier.add(new);
        }
        batch.replies.push(reply);
    }

    /// Returns whether no response is waiting.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Writes the record of one batch, if there is one.
    pub fn save_next(&mut self, catalog: &Catalog) -> Option<SavedBatch> {
        let AckBatch { progress, replies } = self.batches.pop()?;
        let (generation, saved) = match progress {
            Progress::Pop(unsaved) => (unsaved.generation(), unsaved.save(catalog)),
            Progress::Offsets(generation) => {
                let logged = blocking(|| catalog.metadata.log_offsets(catalog, &catalog.offsets));
                (generation, logged.and_then(|()| catalog.flush_offsets()))
            }
        };

        // Another connection may have written these changes, so the whole log must be durable.
        let condition = progress::ack_condition(catalog, generation, catalog.store.written(), Instant::now());
        Some(SavedBatch { condition: saved.map(|()| condition), replies })
    }
}
