//! Messages that are announced only if their sender's own work has succeeded. The *half* message is stored where no
//! consumer reads; the verdict makes the message that consumers get, or nothing.
//!
//! - [`half`] (pure): what is stored instead of such a message; [`open`] (pure): the halves without a verdict, who is to be
//!   asked about them, and which are given up
//! - [`verdicts`]: follows the half topic and carries out verdicts, each once; [`checks`]: asks producers that say nothing
//! - [`listing`]: which are open, for people; [`resume`]: has a producer asked anew, also about one that was given up
//! - `adopt`: what a Java master has left
//!
//! A verdict names its half as a delivery names what was parked, see [`crate::later`]. Java's record of it, in the topic of
//! verdicts, is written behind the message; which halves are open is read off both.

pub(crate) mod adopt;
pub mod checks;
pub mod half;
pub mod listing;
pub mod open;
pub mod resume;
pub mod verdicts;
