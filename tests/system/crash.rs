//! Tests of killed processes and full disks under load. Every acknowledged message must remain at its acknowledged
//! offset, queues must have no gaps, and consumers must resume from their offsets.
//!
//! `CRASH_KILLS` (default 20) is the number of kills in the longest test, `CRASH_SEED` varies their timing.

mod damage;
mod full_disk;
mod kills;
