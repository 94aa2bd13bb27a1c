//! Tests POP on a broker without sockets or threads, with a test-controlled clock: [`scenarios`] for individual
//! guarantees, [`long_polling`] for long polling, and randomized runs in [`model`].

pub mod fixture;
mod long_polling;
mod model;
mod scenarios;
