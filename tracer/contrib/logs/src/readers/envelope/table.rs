//! Splits the rows of a log export: CSV, also with semicolons, tabs or bars.

use raftlens_formats::internal::delimited;

use super::fields;
use super::labels::MAX_BYTES;

/// Supported cell separators.
const SEPARATORS: [u8; 4] = *b",;\t|";
/// Maximum number of lines above the header, such as a title.
const MAX_LINES_ABOVE: usize = 6;
/// Maximum number of words in the name of a column. A sentence with a comma is no header.
const MAX_NAME_WORDS: usize = 5;

/// The layout of a table's rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Columns {
    separator: u8,
    names: Vec<String>,
    /// The 1-based line number of the header.
    pub(super) line: u64,
}

impl Columns {
    /// Finds the header in the first lines of an input.
    pub(super) fn find_header(prefix: &[u8]) -> Option<Columns> {
        let mut rest = prefix;
        for line in (1..).take(MAX_LINES_ABOVE + 1) {
            let (header, rows) = rest.split_at(memchr::memchr(b'\n', rest)? + 1);
            let parse = |separator| Columns::from_header(header, rows, separator, line);
            if let Some(columns) = SEPARATORS.into_iter().find_map(parse) {
                return Some(columns);
            }
            rest = rows;
        }
        None
    }

    /// Parses a header: a column has the name of a message, or the first row has a record.
    fn from_header(header: &[u8], rows: &[u8], separator: u8, line: u64) -> Option<Columns> {
        let is_name = |name: &String| {
            let is_letter =
                |byte: u8| byte.is_ascii_alphanumeric() || b"_.@- /()[]{}".contains(&byte);
            name.is_empty()
                || name.len() <= MAX_BYTES
                    && name.split_whitespace().count() <= MAX_NAME_WORDS
                    && name.bytes().all(is_letter)
                    && name
                        .trim_start()
                        .starts_with(|first: char| !first.is_ascii_digit() && first != '[')
                    && !fields::looks_like_line(name)
        };
        let names = delimited::cells(header, separator);
        if names.iter().filter(|name| !name.is_empty()).count() < 2 || !names.iter().all(is_name) {
            return None;
        }

        let has_record = || {
            let first = delimited::cells(rows, separator);
            first.len() == names.len() && first.iter().any(|cell| fields::looks_like_line(cell))
        };
        (names.iter().any(|name| fields::is_message(name)) || has_record()).then_some(Columns {
            separator,
            names,
            line,
        })
    }

    /// Returns the cells of the first row and its length in bytes; `None` if it may continue.
    pub(super) fn row(&self, bytes: &[u8], is_end: bool) -> Option<(Vec<String>, usize)> {
        let last = || is_end.then(|| (delimited::cells(bytes, self.separator), bytes.len()));
        delimited::row(bytes, self.separator).or_else(last)
    }

    /// Returns whether a row is the header, which concatenated exports repeat.
    pub(super) fn is_header(&self, cells: &[String]) -> bool {
        self.names == cells
    }

    /// Pairs the cells of a row with the names of their columns.
    pub(super) fn named<'a>(&'a self, cells: &'a [String]) -> Vec<(&'a str, &'a str)> {
        let names = self.names.iter().map(|name| &**name).chain(std::iter::repeat(""));
        names.zip(cells.iter().map(|cell| cell.trim_matches(' '))).collect()
    }
}

/// Parses a row without a header, if it has CSV's doubled quotes.
pub(super) fn unnamed(line: &str) -> Option<Vec<String>> {
    // In JSON, an empty string is never followed by a letter.
    let is_doubled =
        |offset: usize| line.as_bytes().get(offset + 2).is_some_and(u8::is_ascii_alphabetic);
    let is_row = line.ends_with(['"', ',']) | line.starts_with('"') | line.contains(",\"{")
        && memchr::memmem::find_iter(line.as_bytes(), b"\"\"").any(is_doubled);
    is_row.then(|| delimited::cells(line.as_bytes(), b','))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_names_a_message_or_precedes_a_record() {
        let has_header = |text: &str| Columns::find_header(text.as_bytes()).is_some();
        let line = "2018-12-11 04:10:12.000000 I | mvcc: store.index: compact 5";

        assert!(has_header("\"time\";\"kubernetes.pod_name\";\"message\"\n"));
        assert!(has_header(&format!("who,what\ncp1,{line}\n")));
        assert!(!has_header("who,what\ncp1,nothing\n"));
        assert!(!has_header("2018-12-11 04:10:12 I | mvcc: a, message\n"));
        assert!(!has_header("message\n"));
        assert!(!has_header(&format!(
            "Note, this flag will go in a later version.\n{line}, done\n"
        )));
    }

    #[test]
    fn rows_are_detected_by_doubled_quotes() {
        assert!(unnamed(r#""a","{""msg"":""x""}""#).is_some());
        assert_eq!(unnamed(r#"{"msg":"x","prefix":"","request":"key:\"\" "}"#), None);
    }
}
