//! Prints the report on a record of the ledger at the application as JSON, for workloads that a script runs.

use std::error::Error;

use tests::application_ledger::checker::check;
use tests::application_ledger::record::Record;

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("usage: check_record FILE")?;
    let text = std::fs::read_to_string(&path).map_err(|error| format!("read {path}: {error}"))?;
    let report = check(&Record::parse(&text)?);

    println!("{}", report.json());
    if report.defects.is_empty() {
        Ok(())
    } else {
        Err(format!("{path}: {}", report.defects.join("; ")).into())
    }
}
