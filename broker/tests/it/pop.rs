//! POP on a broker without sockets and threads, whose clock the test sets: [`stories`] of single promises, [`waits`] for
//! long polling, and random lives in [`model`].

mod model;
mod rig;
mod stories;
mod waits;
