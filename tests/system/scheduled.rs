//! Black-box tests of scheduled messages, retries and half messages, with broker kills and large volumes. Every
//! acknowledged message is delivered once and never early, and no transaction outcome changes.

mod kills;
mod many;
mod parked_pops;
mod pop_kills;
mod timers;
