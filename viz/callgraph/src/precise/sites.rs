//! References from source functions to other functions, according to the index.

use std::collections::BTreeMap;

use raftlens_source::CallKind;

use super::index::{ColumnEncoding, IndexDocument, Occurrence, Position, ScipIndex};
use super::symbols::{SymbolMap, short_name};
use crate::SourceGraph;

/// A name in one line of a function.
pub(super) struct Site {
    /// The enclosing function.
    pub(super) from: usize,
    pub(super) line: u32,
    pub(super) name: String,
    /// The referent of each occurrence of the name.
    pub(super) references: Vec<Reference>,
    /// Indices of the known calls at this site.
    pub(super) calls: Vec<usize>,
}

/// The referent of a name.
pub(super) struct Reference {
    /// The function, if it is one of the source.
    pub(super) callee: Option<usize>,
    /// The syntactic form of the call.
    pub(super) kind: CallKind,
}

/// Returns all sites where a function of `graph` references a function, sorted by function, line
/// and name.
pub(super) fn sites(graph: &SourceGraph, index: &ScipIndex, symbols: &SymbolMap<'_>) -> Vec<Site> {
    let mut sites: BTreeMap<(usize, u32, &str), Site> = BTreeMap::new();
    for (document, file) in &symbols.documents {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        let bodies = bodies(document, symbols);
        for occurrence in document.occurrences.iter().filter(|occurrence| !occurrence.is_definition)
        {
            let (line, name) = (occurrence.start.0 + 1, index.names[occurrence.symbol].as_str());
            let from = innermost(&bodies, occurrence.start);
            let kind = kind(&lines, occurrence, name, document.columns);
            let (Some(from), Some(kind)) = (from, kind) else { continue };
            let site = sites.entry((from, line, name)).or_insert_with(|| Site {
                from,
                line,
                name: name.to_owned(),
                references: Vec::new(),
                calls: Vec::new(),
            });
            site.references
                .push(Reference { callee: symbols.function_of(occurrence.symbol), kind });
        }
    }
    for (number, call) in graph.calls.iter().enumerate() {
        let name = short_name(&graph.functions[call.to].name);
        if let Some(site) = sites.get_mut(&(call.from, call.line, name)) {
            site.calls.push(number);
        }
    }
    sites.into_values().collect()
}

/// Returns a document's functions with their text ranges, sorted by start.
fn bodies(document: &IndexDocument, symbols: &SymbolMap<'_>) -> Vec<(Position, Position, usize)> {
    let defined = document.occurrences.iter().filter(|occurrence| occurrence.is_definition);
    let body = |occurrence: &Occurrence| {
        let (start, end) = occurrence.body?;
        Some((start, end, symbols.function_of(occurrence.symbol)?))
    };
    let mut bodies: Vec<_> = defined.filter_map(body).collect();
    bodies.sort();
    bodies
}

/// Returns the innermost function around a position.
fn innermost(bodies: &[(Position, Position, usize)], position: Position) -> Option<usize> {
    let started = bodies.partition_point(|(start, ..)| *start <= position);
    let around = bodies[..started].iter().rev().find(|(_, end, _)| position < *end);
    around.map(|(.., function)| *function)
}

/// Classifies a reference by the text around it on its line. Returns `None` in an import, or if the
/// name is not there: for an operator, or after the file has changed.
fn kind(lines: &[&str], at: &Occurrence, name: &str, columns: ColumnEncoding) -> Option<CallKind> {
    let line = lines.get(at.start.0 as usize)?;
    let (start, end) =
        (byte_offset(line, at.start.1, columns), byte_offset(line, at.end.1, columns));
    let is_import = line.trim_start().starts_with("use ");
    if is_import || at.start.0 != at.end.0 || line.get(start..end)? != name {
        return None;
    }
    let before = line.get(..start)?.trim_end();
    let mut after = line.get(end..)?.trim_start();
    if let Some(generics) = after.strip_prefix("::<") {
        after = after_generics(generics).trim_start();
    }
    Some(match (after.starts_with('('), before.ends_with('.')) {
        (true, true) => CallKind::Method,
        (true, false) => CallKind::Direct,
        (false, _) => CallKind::Value,
    })
}

/// Returns the text after the `>` that closes a `<` preceding `text`.
fn after_generics(text: &str) -> &str {
    let mut depth = 1;
    let mut last = ' ';
    for (at, character) in text.char_indices() {
        match character {
            '<' => depth += 1,
            '>' if last != '-' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return &text[at + 1..];
        }
        last = character;
    }
    ""
}

/// Converts a column to a byte offset in its line.
fn byte_offset(line: &str, column: u32, columns: ColumnEncoding) -> usize {
    let column = column as usize;
    match columns {
        ColumnEncoding::Bytes => column,
        ColumnEncoding::Characters => {
            line.char_indices().nth(column).map_or(line.len(), |(at, _)| at)
        }
        ColumnEncoding::Utf16 => {
            let mut units = 0;
            let mut characters = line.char_indices();
            let found = characters.find(|(_, character)| {
                let is_present = units >= column;
                units += character.len_utf16();
                is_present
            });
            found.map_or(line.len(), |(at, _)| at)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_and_values_are_distinguished_by_context() {
        let rows = [
            ("    cart.total()", "total", Some(CallKind::Method)),
            ("    cart. total::<Vec<u8>>()", "total", Some(CallKind::Method)),
            ("    Cart::total (cart)", "total", Some(CallKind::Direct)),
            ("    let f = Cart::total;", "total", Some(CallKind::Value)),
            ("    \"读\u{1f4d6}\"; total::<fn(u8) -> u8>(x)", "total", Some(CallKind::Direct)),
            ("    cart + cart", "+", None),
            ("    use cart::total;", "total", None),
        ];
        for (line, name, expected) in rows {
            let at = line.find(name).unwrap_or_default();
            let before = &line[..at];
            let counts = [
                (ColumnEncoding::Bytes, at, name.len()),
                (ColumnEncoding::Utf16, before.encode_utf16().count(), name.len()),
                (ColumnEncoding::Characters, before.chars().count(), name.len()),
            ];
            for (columns, start, length) in counts {
                let occurrence = Occurrence {
                    symbol: 0,
                    start: (0, start as u32),
                    end: (0, (start + length) as u32),
                    body: None,
                    is_definition: false,
                };
                let found =
                    kind(&[line], &occurrence, if name == "+" { "add" } else { name }, columns);
                assert_eq!(found, expected, "{line} {columns:?}");
            }
        }
    }

    #[test]
    fn a_position_belongs_to_the_innermost_function() {
        let bodies = [((1, 0), (9, 1), 7), ((2, 4), (3, 5), 8), ((11, 0), (12, 1), 9)];
        let rows = [((1, 3), Some(7)), ((2, 9), Some(8)), ((5, 0), Some(7)), ((10, 0), None)];
        for (position, expected) in rows {
            assert_eq!(innermost(&bodies, position), expected, "{position:?}");
        }
    }
}
