//! SQL92 message filters, without I/O. [`parse`] parses an expression, [`compile`] validates it and [`evaluate`]
//! matches it against messages. `numbers` reads and compares numbers. `judged.tsv` holds Java's results for the test
//! cases, and where ours differ on purpose.

pub mod compile;
pub mod evaluate;
mod numbers;
pub mod parse;

pub use evaluate::Program;
pub use parse::FilterError;
