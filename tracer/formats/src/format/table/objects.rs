//! Converts table rows to objects, for any column names.

use super::{SEPARATORS, fields};
use crate::delimited::row;
use crate::fault::{Fault, Parsed};
use crate::format::builder::Builder;
use crate::format::generic::ColumnFormats;
use raftlens_model::Value;

/// A table whose first line is the header.
#[derive(Default)]
pub(crate) struct AnyTable {
    /// The separator and the column names.
    header: Option<(u8, Vec<String>)>,
    formats: ColumnFormats,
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
            let headers = SEPARATORS
                .into_iter()
                .filter_map(|separator| Some((separator, row(text, separator)?)));
            if let Some((separator, (columns, length))) =
                headers.max_by_key(|header| header.1.0.len())
            {
                self.formats = ColumnFormats::for_table(separator, &columns);
                (self.header, at) = (Some((separator, columns)), length);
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
