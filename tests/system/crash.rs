//! Tests of killed processes and damaged files under load. Every acknowledged message must remain at its acknowledged
//! offset, queues must have no gaps, and consumers must resume from their offsets.

mod damage;
mod kills;
