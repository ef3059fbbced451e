//! Splits a row of CSV, TSV or a console table into cells.
//!
//! Quoting follows RFC 4180. `csv-core` is not used because it cannot split at the box-drawing
//! characters of console tables, which are three bytes long.

/// Returns the cells of the first row and its length in bytes, or `None` if it has no line end yet.
pub(crate) fn row(text: &[u8], separator: u8) -> Option<(Vec<String>, usize)> {
    let (cells, length) = split(text, separator, true);
    Some((cells, length?))
}

/// Returns the cells of a single record without its line end. The last cell may be truncated.
pub(crate) fn cells(record: &[u8], separator: u8) -> Vec<String> {
    split(record, separator, false).0
}

/// Returns the cells, and the length of the row if it ended at a line end.
fn split(text: &[u8], separator: u8, stops_at_line_end: bool) -> (Vec<String>, Option<usize>) {
    let mut cells = Vec::new();
    let mut cell = Vec::new();
    let mut at = 0;
    let mut is_quoted = false;
    while let Some(&byte) = text.get(at) {
        at += 1;
        let drawn = if separator == b'|' && byte == 0xe2 { drawn(&text[at - 1..]) } else { None };
        match byte {
            b'"' if is_quoted && text.get(at) == Some(&b'"') => {
                cell.push(b'"');
                at += 1;
            }
            b'"' if is_quoted => is_quoted = false,
            b'"' if cell.is_empty() => is_quoted = true,
            byte if is_quoted => cell.push(byte),
            b'\n' | b'\r' if stops_at_line_end => {
                cells.push(String::from_utf8_lossy(&cell).into_owned());
                at += usize::from(byte == b'\r' && text.get(at) == Some(&b'\n'));
                return (cells, Some(at));
            }
            byte if byte == separator || drawn == Some(Drawn::Between) => {
                cells.push(String::from_utf8_lossy(&cell).into_owned());
                cell.clear();
                at += if drawn.is_some() { Drawn::BYTES - 1 } else { 0 };
            }
            _ if drawn.is_some() => at += Drawn::BYTES - 1,
            byte => cell.push(byte),
        }
    }
    cells.push(String::from_utf8_lossy(&cell).into_owned());
    (cells, None)
}

/// A box-drawing character of a console table: `\u{2502}` between cells, `\u{2500}` along them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Drawn {
    Between,
    Along,
}

impl Drawn {
    /// The length of each such character in UTF-8.
    const BYTES: usize = 3;
}

/// Returns the box-drawing character that starts `text`, if one does.
fn drawn(text: &[u8]) -> Option<Drawn> {
    let letter = str::from_utf8(text.get(..Drawn::BYTES)?).ok()?.chars().next()?;
    match letter {
        '\u{2500}' | '\u{2501}' | '\u{2550}' => Some(Drawn::Along),
        '\u{2502}'..='\u{257f}' => Some(Drawn::Between),
        _ => None,
    }
}
