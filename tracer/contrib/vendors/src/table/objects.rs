//! Converts table rows to objects, for any column names.

use raftlens_formats::internal::delimited::{SEPARATORS, row};
use raftlens_formats::internal::format::Builder;
use raftlens_model::Value;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::{MAX_LINES_ABOVE, fields};
use crate::generic::ColumnFormats;

/// A table with a header. With a mapping, a title may precede it.
#[derive(Default)]
pub(crate) struct AnyTable {
    /// The separator and the column names.
    header: Option<(u8, Vec<String>)>,
    formats: ColumnFormats,
}

/// Splits the first row at the separator that gives the most cells, and returns that too.
fn widest_row(text: &[u8]) -> Option<(u8, (Vec<String>, usize))> {
    let rows =
        SEPARATORS.into_iter().filter_map(|separator| Some((separator, row(text, separator)?)));
    rows.max_by_key(|(_, (cells, _))| cells.len())
}

/// Returns the length of the lines above the header, such as `sep=,` or a title. They fill fewer
/// than half as many cells as the fullest of the first rows.
fn preamble_bytes(text: &[u8]) -> usize {
    let mut at = 0;
    let rows = std::iter::from_fn(|| {
        let (_, (cells, length)) = widest_row(&text[at..])?;
        at += length;
        Some((at - length, cells.iter().filter(|cell| !cell.trim().is_empty()).count()))
    });
    let rows: Vec<_> = rows.take(MAX_LINES_ABOVE).collect();
    let fullest = rows.iter().map(|(_, filled)| *filled).max().unwrap_or(0);
    rows.iter().find(|(_, filled)| 2 * filled >= fullest).map_or(0, |(begin, _)| *begin)
}

impl AnyTable {
    /// Adds the complete rows in `text`. Returns the bytes consumed and the fault that stopped
    /// parsing.
    pub(crate) fn objects(
        &mut self,
        text: &[u8],
        values: &mut Vec<Value>,
        builder: &mut Builder,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        if self.header.is_none() {
            let begin = if builder.mapping.is_some() { preamble_bytes(text) } else { 0 };
            if let Some((separator, (columns, length))) = widest_row(&text[begin..]) {
                self.formats = ColumnFormats::for_table(separator, &columns);
                (self.header, at) = (Some((separator, columns)), begin + length);
            }
        }
        let Some((separator, columns)) = &self.header else {
            return (0, Err(Fault::cut(text.len())));
        };
        let mut ahead = at;
        while let Some((cells, length)) = row(&text[ahead..], *separator) {
            self.formats.observe_row(&cells);
            ahead += length;
        }
        while at < text.len() {
            let Some((mut cells, length)) = row(&text[at..], *separator) else {
                return (at, Err(Fault::cut(text.len())));
            };
            self.formats.normalize_row(&mut cells, &mut builder.notices);
            match fields(columns, &cells, *separator, &mut builder.interner) {
                Ok(entries) => {
                    values.extend((!entries.is_empty()).then(|| Value::Map(entries.into())))
                }
                Err(reason) => return (at, Err(Fault::invalid(at, reason))),
            }
            at += length;
        }
        (at, Ok(()))
    }
}
