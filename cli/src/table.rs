//! Borderless tables for text output. Cells are escaped before the columns are measured.

use std::{fmt, io};

use admin::format::one_line;
use comfy_table::CellAlignment;
use comfy_table::presets::NOTHING;

use crate::output;

/// A table with one line per row.
pub struct Table(comfy_table::Table);

/// Creates a table. Columns from index `first_number` on are right-aligned.
pub fn table(header: impl IntoIterator<Item = impl ToString>, first_number: usize) -> Table {
    let mut table = comfy_table::Table::new();
    table.load_style(NOTHING).set_header(cells(header));
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 2));
        if index >= first_number {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    Table(table)
}

impl Table {
    /// Appends a row.
    pub fn add_row(&mut self, row: impl IntoIterator<Item = impl ToString>) -> &mut Table {
        self.0.add_row(cells(row));
        self
    }

    /// Appends rows.
    pub fn add_rows(
        &mut self,
        rows: impl IntoIterator<Item = impl IntoIterator<Item = impl ToString>>,
    ) -> &mut Table {
        rows.into_iter().fold(self, Table::add_row)
    }

    /// Left-aligns the columns from index `first` on.
    pub fn align_left_from(&mut self, first: usize) {
        self.0
            .column_iter_mut()
            .skip(first)
            .for_each(|column| column.set_cell_alignment(CellAlignment::Left));
    }

    /// Writes the table to standard output.
    pub fn print(&self) -> io::Result<()> {
        output::lines(&self.to_string())
    }
}

impl fmt::Display for Table {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.trim_fmt())
    }
}

fn cells(row: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    row.into_iter().map(|cell| one_line(&cell.to_string())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_cell_stays_in_its_row_and_column() {
        let text = table(["NAME", "N"], 1).add_rows([["a\n\x1b", "1"], ["b", "20"]]).to_string();
        assert_eq!(text, "NAME        N\na\\n\\u{1b}   1\nb          20");
    }
}
