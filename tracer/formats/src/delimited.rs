//! Splits a row of CSV, TSV or a console table into cells. `csv-core` handles the quoting.

use std::cell::RefCell;
use std::collections::BTreeMap;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

/// Supported cell separators.
pub const SEPARATORS: [u8; 4] = *b",;\t|";

/// Returns the cells of the first row and its length in bytes, or `None` if it has no line end yet.
pub fn row(text: &[u8], separator: u8) -> Option<(Vec<String>, usize)> {
    let (cells, line_end) = split(text, separator);
    let line_end = line_end?;
    Some((cells, line_end + if text[line_end..].starts_with(b"\r\n") { 2 } else { 1 }))
}

/// Returns the cells of the first row, which need not be complete.
pub fn cells(text: &[u8], separator: u8) -> Vec<String> {
    split(text, separator).0
}

/// Returns the cells of the first row, and the offset of its line end if it has one.
fn split(text: &[u8], separator: u8) -> (Vec<String>, Option<usize>) {
    thread_local! {
        /// The parser of each separator. Its DFA takes microseconds to build, and detection tries several.
        static PARSERS: RefCell<BTreeMap<u8, Reader>> = const { RefCell::new(BTreeMap::new()) };
    }
    let line_end = memchr::memchr2(b'\n', b'\r', text);
    let line = &text[..line_end.unwrap_or(text.len())];
    // `csv-core` skips empty lines, and our callers count them.
    if line.is_empty() {
        return (vec![String::new()], line_end);
    }
    if separator == b'|'
        && let Some(cells) = box_drawn_cells(line)
    {
        return (cells, line_end);
    }

    PARSERS.with_borrow_mut(|parsers| {
        let build = || ReaderBuilder::new().delimiter(separator).build();
        let parser = parsers.entry(separator).or_insert_with(build);
        parser.reset();
        quoted_cells(parser, text)
    })
}

fn quoted_cells(parser: &mut Reader, text: &[u8]) -> (Vec<String>, Option<usize>) {
    let (mut cells, mut cell, mut buffer, mut offset) = (Vec::new(), Vec::new(), [0; 256], 0);
    while offset < text.len() {
        let (result, read, written) = parser.read_field(&text[offset..], &mut buffer);
        offset += read;
        cell.extend_from_slice(&buffer[..written]);
        match result {
            ReadFieldResult::InputEmpty | ReadFieldResult::OutputFull => {}
            ReadFieldResult::Field { record_end } => {
                cells.push(String::from_utf8_lossy(&cell).into_owned());
                cell.clear();
                if record_end {
                    return (cells, offset.checked_sub(1));
                }
            }
            ReadFieldResult::End => break,
        }
    }
    cells.push(String::from_utf8_lossy(&cell).into_owned());
    (cells, None)
}

/// Splits a line of a console table with Unicode box-drawing characters. Such tables have no quoting,
/// so a line with a quoted cell gives `None`.
fn box_drawn_cells(line: &[u8]) -> Option<Vec<String>> {
    /// The first UTF-8 byte of these characters.
    const LEAD_BYTE: u8 = 0xe2;
    memchr::memchr(LEAD_BYTE, line)?;
    let line = String::from_utf8_lossy(line);
    let is_drawing = |character| matches!(character, '\u{2500}'..='\u{257f}');
    let has_quoted_cell = line.starts_with('"') || line.contains("|\"");
    (line.contains(is_drawing) && !has_quoted_cell).then(|| {
        let without_rules = line.replace(['\u{2500}', '\u{2501}', '\u{2550}'], "");
        without_rules
            .split(|character| character == '|' || is_drawing(character))
            .map(str::to_owned)
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_end_at_the_first_unquoted_line_end() {
        let long = "x".repeat(1_000);
        for (first, separator, expected) in [
            ("a,\"b,\n\"\"c\"\"\",\r\n", b',', &["a", "b,\n\"c\"", ""][..]),
            ("a;b\"c\r", b';', &["a", "b\"c"]),
            ("\r\n", b',', &[""]),
            (&format!("{long}\t1\n"), b'\t', &[&long, "1"]),
            ("\u{250c}\u{2500}a\u{2500}\u{252c}b\u{2510}\n", b'|', &["", "a", "b", ""]),
            ("a|\"\u{2502}\"\n", b'|', &["a", "\u{2502}"]),
        ] {
            let (cells, length) = row(format!("{first}next\n").as_bytes(), separator).unwrap();
            assert_eq!(cells, expected);
            assert_eq!(length, first.len(), "{first}");
        }
        assert_eq!(row(b"a,\"b\n", b','), None);
        assert_eq!(cells(b"a,\"b", b','), ["a", "b"]);
    }
}
