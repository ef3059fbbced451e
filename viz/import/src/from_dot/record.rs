//! Parses record labels: `|` separates fields, braces flip the orientation, and `<name>` is a port.
//!
//! Where Graphviz fails with "bad label format", a misplaced delimiter is treated as text. Angle
//! brackets within text, as in `Vec<u8>` or `a < b > c`, are a port only if an edge refers to that
//! port; Graphviz always hides them.

use raftlens_render::internal::{Cell, GridCell};

use super::label::{LineBuilder, Substitutions};

/// Maximum brace nesting depth; deeper braces are text.
const MAX_DEPTH: usize = 60;
/// Maximum number of fields; the rest are dropped and counted in the last one.
const MAX_FIELDS: usize = 2_000;

/// A list of fields that is being read.
#[derive(Default)]
struct FieldList {
    fields: Vec<Cell>,
    field: Field,
}

/// A field that is being read.
#[derive(Default)]
struct Field {
    port: Option<String>,
    lines: LineBuilder,
    inside: Option<Cell>,
    // Number of literal braces in its text.
    literal_braces: usize,
}

/// Parses a record label into cells. `is_column` is whether the top-level fields are stacked
/// vertically; `used_ports` are the node's ports that edges refer to, sorted.
pub(crate) fn cells(
    raw: &str,
    names: &Substitutions<'_>,
    is_column: bool,
    used_ports: &[&str],
) -> Cell {
    let mut stack = vec![FieldList::default()];
    let mut count = 0usize;
    let mut characters = raw.chars();
    while let Some(character) = characters.next() {
        let depth = stack.len();
        let Some(current) = stack.last_mut() else { break };
        let field = &mut current.field;
        match character {
            '|' => {
                count += 1;
                if count < MAX_FIELDS {
                    let done = std::mem::take(field).finish();
                    current.fields.push(done);
                } else {
                    field.lines.push('|');
                }
            }
            '{' if field.inside.is_none() && field.lines.is_empty() && depth < MAX_DEPTH => {
                stack.push(FieldList::default());
            }
            '}' if depth > 1 && field.literal_braces == 0 => {
                let inner = stack.pop().unwrap_or_default().finish(is_column == (depth % 2 == 1));
                if let Some(outer) = stack.last_mut() {
                    outer.field.inside = Some(inner);
                }
            }
            '<' if field.port.is_none() => match field.port_end(characters.as_str(), used_ports) {
                Some(end) => {
                    field.port = Some(port_name(&characters.as_str()[..end]));
                    characters = characters.as_str()[end + 1..].chars();
                }
                None => field.lines.push('<'),
            },
            '\\' => match characters.next() {
                Some(' ') => field.lines.push('\u{a0}'),
                escaped => field.lines.escape(escaped, names),
            },
            // Collapse repeated spaces and drop leading ones.
            ' ' if field.lines.is_empty() || field.lines.ends_with_space() => {}
            other => {
                match other {
                    '{' => field.literal_braces += 1,
                    '}' => field.literal_braces = field.literal_braces.saturating_sub(1),
                    _ => {}
                }
                field.lines.push(other);
            }
        }
    }
    // Braces that were never closed end with the label.
    while stack.len() > 1 {
        let column = is_column == (stack.len() % 2 == 1);
        let inner = stack.pop().unwrap_or_default().finish(column);
        if let Some(outer) = stack.last_mut() {
            outer.field.inside = Some(inner);
        }
    }
    stack.pop().unwrap_or_default().finish(is_column)
}

/// The byte of the `>` that ends a port, on the same field.
fn port_name_end(rest: &str) -> Option<usize> {
    let end = rest.find(['>', '|', '{', '}', '<'])?;
    rest[end..].starts_with('>').then_some(end)
}

/// Normalizes a port name by collapsing repeated spaces.
fn port_name(raw: &str) -> String {
    raw.split_whitespace().collect::<Vec<_>>().join(" ")
}

impl FieldList {
    fn finish(mut self, is_column: bool) -> Cell {
        self.fields.push(self.field.finish());
        let cells = self.fields.into_iter().enumerate();
        let grid = cells.map(|(index, cell)| {
            let at = if is_column { (0, index) } else { (index, 0) };
            GridCell { at, span: (1, 1), cell }
        });
        Cell { grid: grid.collect(), ..Cell::default() }
    }
}

impl Field {
    /// Returns the byte offset of the `>` in `rest` if the `<` before `rest` opens a port.
    fn port_end(&self, rest: &str, used_ports: &[&str]) -> Option<usize> {
        let end = port_name_end(rest)?;
        let name = &rest[..end];
        let is_one_word = !name.is_empty() && !name.contains(char::is_whitespace);
        let is_delimited = self.lines.is_empty() || (self.lines.ends_with_space() && is_one_word);
        let is_port = (is_delimited && !name.contains('\\'))
            || used_ports.binary_search(&port_name(name).as_str()).is_ok();
        is_port.then_some(end)
    }

    fn finish(self) -> Cell {
        match self.inside {
            Some(inside) => Cell { port: self.port, has_border: true, ..inside },
            None => {
                let mut lines = self.lines.finish();
                for line in &mut lines {
                    line.text = line.text.trim_matches(' ').replace('\u{a0}', " ");
                }
                Cell { port: self.port, lines, has_border: true, ..Cell::default() }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Formats a cell compactly: `|` between side-by-side fields, `/` between stacked ones.
    fn render(cell: &Cell) -> String {
        let port = cell.port.as_ref().map(|port| format!("<{port}>")).unwrap_or_default();
        if cell.grid.is_empty() {
            return format!("{port}{}", super::super::label::joined(&cell.lines, "¶"));
        }
        let column = cell.grid.last().is_some_and(|last| last.at.1 > 0);
        let parts: Vec<String> = cell.grid.iter().map(|part| render(&part.cell)).collect();
        format!("{port}({})", parts.join(if column { "/" } else { "|" }))
    }

    #[test]
    fn braces_nest_fields_and_flip_orientation() {
        let names = Substitutions { node: "me", ..Substitutions::default() };
        let table = [
            ("a|<p>  b  c |{d|<q> e|{f|g}}|h", "(a/<p>b c/(d|<q>e|(f/g))/h)"),
            (r"\N|x\|y\{\}\<\>|l\lm\r", "(me/x|y{}<>/l¶m)"),
            ("", "()"),
            ("{a|b}", "((a|b))"),
            // Input that Graphviz rejects is treated as text.
            ("fn{x}|a > b|v<T><U>", "(fn{x}/a > b/v<T><U>)"),
            (
                r"put(rows: Vec<Row>) -> Option<u8>|a < b > c",
                "(put(rows: Vec<Row>) -> Option<u8>/a < b > c)",
            ),
            (r"<(x)\l<=(x)\l>(x)\l", "(<(x)¶<=(x)¶>(x))"),
            // A port may follow its text.
            ("left <l>|right<used>", "(<l>left/<used>right)"),
            ("{a|{b", "((a|(b)))"),
            ("a}|b", "(a}/b)"),
        ];
        for (raw, expected) in table {
            assert_eq!(render(&cells(raw, &names, true, &["used"])), expected, "{raw}");
        }
        assert_eq!(render(&cells("a|{b|c}", &names, false, &[])), "(a|(b/c))");
    }

    #[test]
    fn hostile_labels_stay_small() {
        let names = Substitutions::default();
        for raw in ["{".repeat(100_000), "|".repeat(1_000_000), "<".repeat(100_000)] {
            let cell = cells(&raw, &names, true, &[]);
            assert!(cell.grid.len() <= MAX_FIELDS);
        }
    }
}
