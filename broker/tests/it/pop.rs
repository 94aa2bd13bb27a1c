//! Tests POP on a broker without sockets or threads, with a test-controlled clock: [`scenarios`] for individual
//! guarantees, [`fifo_topics`] for their order, [`long_polling`] for long polling, and randomized runs in [`model`].

mod fifo_topics;
pub mod fixture;
mod long_polling;
mod model;
mod scenarios;
