//! SQL92 message filters, without I/O. [`parse`] parses an expression, [`compile`] validates it and [`evaluate`]
//! matches it against messages. `numbers` parses numbers as Java does. `judged.tsv` holds Java's results for the test
//! cases.

pub mod compile;
pub mod evaluate;
mod numbers;
pub mod parse;

pub use evaluate::Program;
pub use parse::FilterError;
