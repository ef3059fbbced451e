//! Splits a line of a printed plan into its cells, as consoles and SQL clients write them.

use csv_core::{ReadFieldResult, ReaderBuilder};

/// The fewest cells of a row: its name, its estimate and its task.
const MIN_CELLS: usize = 3;

/// What stands between two cells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Delimiter {
    #[default]
    BarOrTab,
    /// CSV with this separator.
    Csv(u8),
    /// Two spaces or more, which have replaced a tab.
    Spaces,
}

impl Delimiter {
    pub(super) const ALL: [Delimiter; 4] =
        [Delimiter::BarOrTab, Delimiter::Csv(b','), Delimiter::Csv(b';'), Delimiter::Spaces];

    /// Returns the cells of a line. The first keeps its indentation.
    pub(super) fn split(self, line: &str) -> Vec<String> {
        let line = line.trim_end_matches(['\r', '\n']);
        match self {
            Delimiter::BarOrTab => between_bars_or_tabs(line).map(str::to_owned).collect(),
            Delimiter::Csv(separator) => csv_fields(line, separator),
            Delimiter::Spaces => between_spaces(line),
        }
    }

    /// Whether a line below a header can be a row, and not the text after the table.
    pub(super) fn may_be_row(self, line: &str) -> bool {
        if self == Delimiter::BarOrTab {
            return line.contains(['|', '\t']);
        }

        // Prose has commas and spaces too, but no estimate after them.
        let cells = self.split(line);
        cells.len() >= MIN_CELLS && cells[1].starts_with(|sign: char| sign.is_ascii_digit())
    }
}

fn between_bars_or_tabs(line: &str) -> impl Iterator<Item = &str> {
    // The result of `tidb_decode_plan()` is a single cell with tabs in it.
    if line.matches('\t').count() > line.matches('|').count() {
        return line.split('\t');
    }

    // Some clients draw bars only between the cells.
    let Some(inner) = line.trim().strip_prefix('|') else { return line.split('|') };
    inner.strip_suffix('|').unwrap_or(inner).split('|')
}

fn csv_fields(line: &str, separator: u8) -> Vec<String> {
    let mut reader = ReaderBuilder::new().delimiter(separator).build();
    let (mut rest, mut fields) = (line.as_bytes(), Vec::new());

    // No field is longer than its line, and an empty input ends the last one.
    let (mut field, mut length) = (vec![0; line.len() + 1], 0);
    loop {
        let (result, read, written) = reader.read_field(rest, &mut field[length..]);
        (rest, length) = (&rest[read..], length + written);
        match result {
            ReadFieldResult::InputEmpty => {}
            ReadFieldResult::Field { .. } => {
                fields.push(String::from_utf8_lossy(&field[..length]).into_owned());
                length = 0;
            }
            ReadFieldResult::OutputFull | ReadFieldResult::End => return fields,
        }
    }
}

fn between_spaces(line: &str) -> Vec<String> {
    let text = line.trim_start_matches(|sign: char| !sign.is_ascii_alphabetic());
    let parts = text.split("  ").map(str::trim).filter(|part| !part.is_empty());

    let mut cells = Vec::from_iter(parts.map(str::to_owned));
    if let Some(first) = cells.first_mut() {
        first.insert_str(0, &line[..line.len() - text.len()]);
    }
    cells
}
