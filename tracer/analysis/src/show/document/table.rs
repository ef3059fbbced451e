//! Tables of a report, and their layout in monospaced text.

use unicode_width::UnicodeWidthStr as _;

use super::text::wrap;
use crate::show::document::terminal;

/// Spaces between columns.
const GAP: usize = 2;
/// A cell wider than this many columns does not widen its column; it shifts its own row instead.
const MAX_COLUMN_WIDTH: usize = 64;
/// The last column is wrapped only if at least this many columns are left for it.
const MIN_WRAP_WIDTH: usize = 24;

/// The alignment of a column: text is left-aligned, numbers are right-aligned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Align {
    Left,
    Right,
}

/// A table with aligned columns. In text, a left-aligned last column is wrapped.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub(super) columns: Vec<(String, Align)>,
    /// Titles above the header, each with its first and last column.
    pub(super) groups: Vec<(String, usize, usize)>,
    pub(super) rows: Vec<Vec<String>>,
    /// Whether spaces within cells matter, as in a tree.
    pub(super) is_preformatted: bool,
}

impl Table {
    /// Creates a table. If all titles are empty, it has no header.
    pub fn new<T: Into<String>>(columns: impl IntoIterator<Item = (T, Align)>) -> Self {
        let columns = columns.into_iter().map(|(title, align)| (title.into(), align)).collect();
        Table { columns, groups: Vec::new(), rows: Vec::new(), is_preformatted: false }
    }

    /// Adds a title above the columns `first..=last`, such as `before (1.4.0)`. Add them left to right.
    pub fn group(&mut self, title: impl Into<String>, first: usize, last: usize) -> &mut Self {
        self.groups.push((title.into(), first, last));
        self
    }

    /// Keeps cells as they are: no wrapping in text, and a code block in Markdown.
    pub fn preformatted(&mut self) -> &mut Self {
        self.is_preformatted = true;
        self
    }

    /// Adds a row. Missing cells are empty.
    pub fn row<T: Into<String>>(&mut self, cells: impl IntoIterator<Item = T>) -> &mut Self {
        let mut row: Vec<String> = cells.into_iter().map(Into::into).collect();
        row.resize(self.columns.len(), String::new());
        self.rows.push(row);
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn has_header(&self) -> bool {
        self.columns.iter().any(|(title, _)| !title.is_empty())
    }

    /// Lays the table out in `width` columns. Returns the header lines and the body lines, escaped.
    pub(super) fn lines(&self, width: usize) -> (Vec<String>, Vec<String>) {
        let titles: Vec<String> =
            self.columns.iter().map(|(title, _)| terminal::line(title)).collect();
        let escape = |row: &Vec<String>| row.iter().map(|cell| terminal::line(cell)).collect();
        let rows: Vec<Vec<String>> = self.rows.iter().map(escape).collect();
        let mut widths = vec![0; titles.len()];
        for row in rows.iter().chain([&titles]) {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.width().min(MAX_COLUMN_WIDTH).max(*width);
            }
        }
        let mut header = Vec::new();
        if !self.groups.is_empty() {
            header.push(self.group_line(&mut widths));
        }
        if self.has_header() {
            header.extend(self.row_lines(&titles, &widths, width));
        }
        (header, rows.iter().flat_map(|row| self.row_lines(row, &widths, width)).collect())
    }

    /// Right-aligns each group title over its columns, and widens them if it does not fit.
    fn group_line(&self, widths: &mut [usize]) -> String {
        let mut line = String::new();
        for (title, first, last) in &self.groups {
            let title = terminal::line(title);
            let end = |widths: &[usize], columns| {
                widths.iter().take(columns).map(|width| width + GAP).sum::<usize>()
            };
            let available = end(widths, last + 1).saturating_sub(end(widths, *first) + GAP);
            if let Some(width) = widths.get_mut(*first) {
                *width += title.width().saturating_sub(available);
            }
            let padding = end(widths, last + 1).saturating_sub(GAP + title.width() + line.width());
            line += &" ".repeat(padding);
            line += &title;
        }
        line
    }

    fn row_lines(&self, cells: &[String], widths: &[usize], width: usize) -> Vec<String> {
        let mut line = String::new();
        for (at, ((cell, column_width), (_, align))) in
            cells.iter().zip(widths).zip(&self.columns).enumerate()
        {
            let is_last_text = at + 1 == cells.len() && *align == Align::Left;
            let indent = line.width();
            if is_last_text && !self.is_preformatted && indent + MIN_WRAP_WIDTH <= width {
                return wrap(&line, cell, indent, width);
            }
            let padding = " ".repeat(column_width.saturating_sub(cell.width()));
            match align {
                Align::Left => line.extend([cell, &padding].map(String::as_str)),
                Align::Right => line.extend([&padding, cell].map(String::as_str)),
            }
            line += &" ".repeat(GAP);
        }
        vec![line.trim_end().to_owned()]
    }
}
