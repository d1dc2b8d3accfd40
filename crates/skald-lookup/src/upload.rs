//! Reads a CSV file as spreadsheets save it.

use crate::rows::{RowReader, SEPARATORS, write_row};
use crate::{CsvError, Header, StoredTable, encoding};
use skald_logql::exec::{Partners, TableBuilder, TableError, TableKey};

/// It bounds the header of the stored file.
const COLUMN_NAME_BYTES_MAX: usize = 256;

/// A file that makes a valid table.
#[derive(Debug)]
pub struct Upload {
    pub table: StoredTable,
    pub partners: Partners,
    /// What was guessed, or will never match.
    pub warnings: Vec<String>,
}

impl Upload {
    /// # Errors
    /// The first thing that is wrong with the file.
    pub fn read(file: &[u8], key: &TableKey) -> Result<Self, CsvError> {
        let (text, encoding) = encoding::decode(file)?;
        let (start, separator) = declared_separator(&text).unwrap_or_else(|| (0, guess_separator(&text, key)));
        let mut csv = String::with_capacity(text.len() + 1);
        let mut rows = 0;
        let partners = index(RowReader::new(&text, start, separator), key, |cells| {
            write_row(&mut csv, cells);
            rows += 1;
        })?;

        let mut warnings = Vec::new();
        if encoding == encoding_rs::WINDOWS_1252 {
            warnings.push("the file is not UTF-8, and was read as Windows-1252".to_owned());
        }
        let keyless = rows - 1 - partners.rows();
        if keyless > 0 {
            warnings.push(format!("rows with an empty key match no line, and the file has {keyless}"));
        }
        let header = Header::new(&partners, key, csv.as_bytes());
        Ok(Upload { table: StoredTable { header, csv: csv.into() }, partners, warnings })
    }
}

/// Checks and indexes all rows. `each` sees the header and every row, without the empty columns.
pub(crate) fn index(mut rows: RowReader<'_>, key: &TableKey, mut each: impl FnMut(&[&str])) -> Result<Partners, CsvError> {
    let mut builder = read_header(&mut rows, key)?;
    each(&names(&rows));
    let is_named = Vec::from_iter(rows.cells().map(|name| !name.is_empty()));
    while rows.advance()? {
        let cells = named_cells(&rows, &is_named).map_err(|why| rows.error(why))?;
        builder.push(&cells).map_err(|why| rows.error(why))?;
        each(&cells);
    }
    Ok(builder.finish())
}

fn read_header(rows: &mut RowReader<'_>, key: &TableKey) -> Result<TableBuilder, CsvError> {
    if !rows.advance()? {
        return Err(CsvError::after("", "the file is empty, and a table needs a header"));
    }
    if let Some(at) = rows.cells().position(|name| name.len() > COLUMN_NAME_BYTES_MAX) {
        return Err(rows.error(format!("the name of column {} has more than {COLUMN_NAME_BYTES_MAX} bytes", at + 1)));
    }
    TableBuilder::new(&names(rows), key).map_err(|why| rows.error(why))
}

fn names<'a>(header: &'a RowReader<'_>) -> Vec<&'a str> {
    header.cells().filter(|name| !name.is_empty()).collect()
}

fn named_cells<'a>(row: &'a RowReader<'_>, is_named: &[bool]) -> Result<Vec<&'a str>, TableError> {
    // Even an empty cell too many may come from an unquoted separator, which has moved the values after it.
    if row.cells().len() > is_named.len() {
        return Err(TableError::Ragged { cells: row.cells().len(), columns: is_named.len() });
    }
    let mut cells = Vec::with_capacity(row.cells().len());
    for (at, cell) in row.cells().enumerate() {
        if is_named[at] {
            cells.push(cell);
        } else if !cell.is_empty() {
            return Err(TableError::Unnamed(at + 1));
        }
    }
    Ok(cells)
}

/// The length of Excel's first line `sep=;`, and its separator.
fn declared_separator(text: &str) -> Option<(usize, char)> {
    let line = text.split(['\r', '\n']).next()?;
    let declares = |separator: &char| line.trim_matches('"').eq_ignore_ascii_case(&format!("sep={separator}"));
    Some((line.len(), SEPARATORS.into_iter().find(declares)?))
}

/// Prefers one that gives a valid header with the key, then more columns, then the comma.
fn guess_separator(text: &str, key: &TableKey) -> char {
    let fit = |separator: &char| {
        let mut rows = RowReader::new(text, 0, *separator);
        (read_header(&mut rows, key).is_ok(), rows.cells().len())
    };
    SEPARATORS.into_iter().rev().max_by_key(fit).expect("there are separators")
}

#[cfg(test)]
mod tests;
