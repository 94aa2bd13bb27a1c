//! SQL92 filters (P§8.5), pure: [`parse`] reads an expression, [`compile`] checks it, [`evaluate`] asks it about
//! messages; `numbers` are read out of text as Java reads them. `judged.tsv` keeps Java's verdicts.

pub mod compile;
pub mod evaluate;
mod numbers;
pub mod parse;

pub use compile::Program;
pub use parse::Refused;
