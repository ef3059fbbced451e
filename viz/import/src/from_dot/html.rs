//! Parses HTML-like labels: tables become cells with ports; everything else becomes text with line
//! breaks.
//!
//! Fonts and images are ignored. Unknown or unbalanced tags are skipped, so every label yields a
//! cell.

use std::collections::HashSet;

use raftlens_render::internal::{Align, Cell, GridCell, TextLine};

use super::color::color;
use super::label::{LineBuilder, Substitutions};

/// Maximum table nesting depth; deeper tables are flattened to their text.
const MAX_DEPTH: usize = 40;
/// Maximum cells per label.
const MAX_CELLS: usize = 2_000;
/// Maximum column span or row span of a cell.
const MAX_SPAN: usize = 100;
/// Maximum number of grid slots that a table's cells may cover.
const MAX_OCCUPIED_SLOTS: usize = 50_000;

/// An open element on the parser's stack.
enum OpenElement {
    Text(Text),
    Table(Table),
}

/// A cell, or the label as a whole.
#[derive(Default)]
struct Text {
    cell: Cell,
    span: (usize, usize),
    lines: LineBuilder,
    align: Align,
    // Tables and the text between them, in order.
    parts: Vec<Cell>,
}

#[derive(Default)]
struct Table {
    cell: Cell,
    has_cell_border: bool,
    // The row that is being filled, from 1; zero before the first.
    row: usize,
    column: usize,
    occupied: HashSet<(usize, usize)>,
}

/// The cell that an HTML label describes.
pub fn cells(raw: &str, names: &Substitutions<'_>) -> Cell {
    let mut parser = HtmlParser { stack: vec![OpenElement::Text(Text::default())], count: 0 };
    let mut rest = raw;
    while !rest.is_empty() {
        if let Some(comment) = rest.strip_prefix("<!--") {
            rest = comment.find("-->").map_or("", |end| &comment[end + 3..]);
        } else if let Some(tag) = rest.strip_prefix('<') {
            let end = tag_end(tag);
            parser.tag(&tag[..end]);
            rest = tag.get(end + 1..).unwrap_or("");
        } else {
            let end = rest.find('<').unwrap_or(rest.len());
            parser.text(&rest[..end], names);
            rest = &rest[end..];
        }
    }
    parser.finish()
}

/// Names the first attribute of a table or a cell in a label that would change the drawing in Graphviz
/// and does not here.
pub(super) fn ignored_attribute(raw: &str) -> Option<&'static str> {
    raw.split('<').skip(1).find_map(|tag| {
        let (name, attributes) = tag[..tag_end(tag)].split_once(char::is_whitespace)?;
        if !name.eq_ignore_ascii_case("td") && !name.eq_ignore_ascii_case("table") {
            return None;
        }
        let has_list = attribute(attributes, "bgcolor").is_some_and(|value| value.contains(':'));
        let size =
            ["height", "width"].into_iter().find(|size| attribute(attributes, size).is_some());
        size.or(has_list.then_some("a list of colours"))
    })
}

/// The byte of the `>` that ends a tag; those in quotes do not.
fn tag_end(tag: &str) -> usize {
    let mut quote = None;
    for (at, byte) in tag.bytes().enumerate() {
        match (quote, byte) {
            (None, b'>') => return at,
            (None, b'"' | b'\'') => quote = Some(byte),
            (Some(open), _) if open == byte => quote = None,
            (None | Some(_), _) => {}
        }
    }
    tag.len()
}

struct HtmlParser {
    stack: Vec<OpenElement>,
    count: usize,
}

impl HtmlParser {
    /// Appends text content, collapsing whitespace and newlines to one space.
    fn text(&mut self, text: &str, names: &Substitutions<'_>) {
        let Some(OpenElement::Text(open)) = self.stack.last_mut() else { return };
        let mut characters = text.chars();
        while let Some(character) = characters.next() {
            match character {
                '\\' => match characters.next() {
                    Some(ch) if names.expand(ch).is_some() => {
                        open.lines.escape(Some(ch), names);
                    }
                    other => {
                        open.lines.push('\\');
                        other.into_iter().for_each(|other| open.lines.push(other));
                    }
                },
                blank if blank.is_ascii_whitespace() => {
                    if !open.lines.ends_with_space() {
                        open.lines.push(' ');
                    }
                }
                other => open.lines.push(other),
            }
        }
    }

    fn tag(&mut self, tag: &str) {
        let tag = tag.trim();
        let is_self_closing = tag.ends_with('/');
        let tag = tag.trim_end_matches('/');
        let name_end = tag.find(|c: char| c.is_whitespace()).unwrap_or(tag.len());
        let (name, attributes) = (tag[..name_end].to_ascii_lowercase(), &tag[name_end..]);
        let depth = self.stack.len();
        let top = self.stack.last_mut();
        match (name.as_str(), top) {
            ("br", Some(OpenElement::Text(text))) => {
                let align =
                    attribute(attributes, "align").map_or(text.align, |value| align(&value));
                text.lines.end(align);
            }
            ("table", Some(OpenElement::Text(_))) if depth < MAX_DEPTH => {
                self.stack.push(OpenElement::Table(Table::new(attributes)));
            }
            ("tr", Some(OpenElement::Table(table))) => {
                table.row += 1;
                table.column = 0;
            }
            ("td", Some(OpenElement::Table(table))) if self.count < MAX_CELLS => {
                self.count += 1;
                let text = Text::new(attributes, table.has_cell_border);
                self.stack.push(OpenElement::Text(text));
                if is_self_closing {
                    self.close_cell();
                }
            }
            ("/td", Some(OpenElement::Text(_))) => self.close_cell(),
            ("/table", _) => self.close_table(),
            _ => {}
        }
    }

    /// Ends a cell and puts it into its table.
    fn close_cell(&mut self) {
        if self.stack.len() < 2 {
            return;
        }
        let Some(OpenElement::Text(text)) = self.stack.pop() else { return };
        if let Some(OpenElement::Table(table)) = self.stack.last_mut() {
            let span = text.span;
            table.add(span, text.finish());
        }
    }

    /// Ends the innermost table, with a cell of it that was left open.
    fn close_table(&mut self) {
        if matches!(self.stack.last(), Some(OpenElement::Text(_))) {
            self.close_cell();
        }
        if !matches!(self.stack.last(), Some(OpenElement::Table(_))) {
            return;
        }
        let Some(OpenElement::Table(table)) = self.stack.pop() else { return };
        if let Some(OpenElement::Text(text)) = self.stack.last_mut() {
            text.add_part(table.cell);
        }
    }

    fn finish(mut self) -> Cell {
        while self.stack.len() > 1 {
            self.close_table();
        }
        match self.stack.pop() {
            Some(OpenElement::Text(text)) => text.finish(),
            Some(OpenElement::Table(table)) => table.cell,
            None => Cell::default(),
        }
    }
}

impl Table {
    fn new(attributes: &str) -> Table {
        let border = attribute(attributes, "border");
        let cell_border = attribute(attributes, "cellborder").or_else(|| border.clone());
        Table {
            cell: Cell {
                port: attribute(attributes, "port"),
                fill: attribute(attributes, "bgcolor").and_then(|value| color(&value)),
                has_border: border.as_deref() != Some("0"),
                ..Cell::default()
            },
            has_cell_border: cell_border.as_deref() != Some("0"),
            ..Table::default()
        }
    }

    /// Puts a cell in the next free slot of the row.
    fn add(&mut self, span: (usize, usize), cell: Cell) {
        let row = self.row.saturating_sub(1);
        while self.occupied.remove(&(self.column, row)) {
            self.column += 1;
        }
        let fits = self.occupied.len() + span.0 * span.1 <= MAX_OCCUPIED_SLOTS;
        let span = if fits { span } else { (1, 1) };
        for below in row + 1..row + span.1 {
            self.occupied.extend((self.column..self.column + span.0).map(|column| (column, below)));
        }
        self.cell.grid.push(GridCell { at: (self.column, row), span, cell });
        self.column += span.0;
    }
}

impl Text {
    fn new(attributes: &str, has_border: bool) -> Text {
        let span = |name: &str| {
            let value = attribute(attributes, name).and_then(|value| value.trim().parse().ok());
            value.unwrap_or(1usize).clamp(1, MAX_SPAN)
        };
        let own_border = attribute(attributes, "border");
        let balign = attribute(attributes, "balign").or_else(|| attribute(attributes, "align"));
        Text {
            cell: Cell {
                port: attribute(attributes, "port"),
                fill: attribute(attributes, "bgcolor").and_then(|value| color(&value)),
                has_border: own_border.map_or(has_border, |value| value != "0"),
                ..Cell::default()
            },
            span: (span("colspan"), span("rowspan")),
            align: balign.map_or(Align::Center, |value| align(&value)),
            ..Text::default()
        }
    }

    /// Appends a table after any preceding text.
    fn add_part(&mut self, table: Cell) {
        self.end_text();
        self.parts.push(table);
    }

    fn end_text(&mut self) {
        let lines = std::mem::take(&mut self.lines);
        if !lines.is_empty() {
            let lines = self.trimmed(lines);
            self.parts.push(Cell { lines, ..Cell::default() });
        }
    }

    fn trimmed(&self, lines: LineBuilder) -> Vec<TextLine> {
        let mut lines = lines.finish();
        if let Some(last) = lines.last_mut()
            && last.align == Align::Center
        {
            // A line without its own break uses the cell's alignment.
            last.align = self.align;
        }
        for line in &mut lines {
            line.text = line.text.trim_matches(' ').to_owned();
        }
        while lines.len() > 1 && lines.last().is_some_and(|last| last.text.is_empty()) {
            lines.pop();
        }
        lines
    }

    fn finish(mut self) -> Cell {
        if self.parts.is_empty() {
            let lines = std::mem::take(&mut self.lines);
            let lines = self.trimmed(lines);
            return Cell { lines, ..self.cell };
        }
        self.end_text();
        let mut cell = self.cell;
        if self.parts.len() == 1 {
            // A table that fills its cell: one cell, with the port of whichever has one.
            let table = self.parts.remove(0);
            cell.port = cell.port.or(table.port);
            cell.fill = cell.fill.or(table.fill);
            cell.has_border |= table.has_border;
            (cell.grid, cell.lines) = (table.grid, table.lines);
            return cell;
        }
        let parts = self.parts.into_iter().enumerate();
        cell.grid =
            parts.map(|(row, cell)| GridCell { at: (0, row), span: (1, 1), cell }).collect();
        cell
    }
}

fn align(value: &str) -> Align {
    match value.to_ascii_lowercase().as_str() {
        "left" => Align::Left,
        "right" => Align::Right,
        _ => Align::Center,
    }
}

/// Returns the value of a tag's attribute, ignoring the case of its name.
fn attribute(attributes: &str, name: &str) -> Option<String> {
    let mut rest = attributes;
    loop {
        let equals = rest.find('=')?;
        let key = rest[..equals].trim();
        let value = rest[equals + 1..].trim_start();
        let (value, after) = match value.chars().next()? {
            quote @ ('"' | '\'') => {
                let inner = &value[1..];
                let end = inner.find(quote)?;
                (&inner[..end], &inner[end + 1..])
            }
            _ => {
                let end = value.find(|c: char| c.is_whitespace()).unwrap_or(value.len());
                value.split_at(end)
            }
        };
        if key.eq_ignore_ascii_case(name) {
            return Some(super::label::entities(value));
        }
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::from_dot::label::joined;

    #[test]
    fn text_keeps_its_breaks_and_loses_its_tags() {
        let names = Substitutions { node: "me", ..Substitutions::default() };
        let cell = cells("<B>a &lt; b</B><BR ALIGN=\"LEFT\"/>\n <i>\\N</i> c<br/>", &names);
        assert_eq!(joined(&cell.lines, "|"), "a < b|me c");
        assert_eq!(cell.lines[0].align, Align::Left);
    }

    #[test]
    fn tables_have_ports_and_spans() {
        let table = "<TABLE BORDER='0'><TR><TD COLSPAN=\"2\" PORT=\"t\">title</TD></TR>\
            <TR><TD ROWSPAN=\"2\">a</TD><TD PORT=\"b\" BGCOLOR=\"red\">b</TD></TR>\
            <TR><TD PORT='c'><TABLE><TR><TD>x</TD></TR></TABLE></TD></TR></TABLE>";
        let cell = cells(table, &Substitutions::default());
        let places: Vec<_> = cell
            .grid
            .iter()
            .map(|part| (part.at, part.span, part.cell.port.as_deref().unwrap_or("")))
            .collect();
        let expected = [
            ((0, 0), (2, 1), "t"),
            ((0, 1), (1, 2), ""),
            ((1, 1), (1, 1), "b"),
            ((1, 2), (1, 1), "c"),
        ];
        assert_eq!(places, expected);
        assert_eq!(cell.grid[3].cell.grid.len(), 1);
    }

    #[test]
    fn hostile_labels_stay_small() {
        fn count(cell: &Cell) -> usize {
            1 + cell.grid.iter().map(|slot| count(&slot.cell)).sum::<usize>()
        }
        for raw in [
            "<table><tr><td>".repeat(50_000),
            "</td></table>".repeat(50_000),
            "<".repeat(100_000),
            "<td rowspan='9999999999999' colspan='99'>".repeat(1000),
            "<table x='".to_owned(),
        ] {
            assert!(
                count(&cells(&raw, &Substitutions::default())) <= 2 * MAX_CELLS,
                "{}",
                &raw[..10]
            );
        }
    }
}
