//! SCIP index reader: the symbol occurrences in each file, as resolved by a compiler front end.
//!
//! Only the parts of the format (`scip.proto`, <https://github.com/sourcegraph/scip>) that describe
//! functions are kept:
//!
//! ```text
//! Index      1 Metadata (3 project_root)   2 Document*
//! Document   1 relative_path   2 Occurrence*   6 position_encoding
//! Occurrence 1 range   2 symbol   3 symbol_roles (bit 0: it is the definition)   7 enclosing_range
//!            8, 9 the range, 10, 11 the enclosing one: as a message for one line, or for several
//! ```
//!
//! Newer indexers write ranges as messages; if both forms are present, the message takes
//! precedence.

use std::borrow::Cow;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

use raftlens_model::internal::fault::{Fault, FaultKind, Parsed};
use raftlens_model::internal::protobuf::{BYTES, VARINT, Wire};

use super::ScipError;

/// A place in a file: line from 0, and column in units of the document's encoding.
pub(super) type Position = (u32, u32);

/// A SCIP index: a compiler front end's symbol information, as written by `rust-analyzer scip .`.
#[derive(Clone, Debug, Default)]
pub struct ScipIndex {
    pub(super) documents: Vec<IndexDocument>,
    /// The name of each referenced function, such as `total`, by symbol number.
    pub(super) names: Vec<String>,
    /// Directories that document paths may be relative to.
    pub(super) roots: Vec<PathBuf>,
}

/// One file.
#[derive(Clone, Debug, Default)]
pub(super) struct IndexDocument {
    pub(super) path: String,
    pub(super) columns: ColumnEncoding,
    /// Function occurrences only.
    pub(super) occurrences: Vec<Occurrence>,
}

/// The unit of column numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ColumnEncoding {
    #[default]
    Bytes,
    Utf16,
    Characters,
}

/// An occurrence of a function's name.
#[derive(Clone, Debug)]
pub(super) struct Occurrence {
    /// Index in [`ScipIndex::names`]; same-named functions have distinct indices.
    pub(super) symbol: usize,
    pub(super) start: Position,
    pub(super) end: Position,
    /// The whole function, where this is its definition.
    pub(super) body: Option<(Position, Position)>,
    pub(super) is_definition: bool,
}

impl ScipIndex {
    /// Reads an index file. Its paths are resolved relative to the file's directory first, then to
    /// the project root that it records.
    ///
    /// # Errors
    /// Fails if the file cannot be opened or is not a SCIP index.
    pub fn read(path: &Path) -> Result<ScipIndex, ScipError> {
        let io = |error| ScipError::Io { path: path.to_owned(), error };
        let bytes = std::fs::read(path).map_err(io)?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        ScipIndex::parse(&bytes, dir.unwrap_or(Path::new(".")))
    }

    /// Parses an index. Its paths are resolved relative to `dir` first.
    ///
    /// # Errors
    /// Fails if `bytes` is not a SCIP index.
    pub fn parse(bytes: &[u8], dir: &Path) -> Result<ScipIndex, ScipError> {
        let mut index = ScipIndex { roots: vec![dir.to_owned()], ..ScipIndex::default() };
        let mut known: HashMap<&str, usize> = HashMap::new();
        let outcome = Wire::new(bytes).fields(|wire, tag| match (tag.field, tag.wire_type) {
            (1, BYTES) => index.metadata(wire),
            (2, BYTES) => index.document(wire, &mut known),
            _ => wire.skip(tag),
        });
        outcome.map_err(|fault| damaged(&fault))?;

        match index.documents.is_empty() {
            true => Err(ScipError::Empty),
            false => Ok(index),
        }
    }

    fn metadata(&mut self, wire: &mut Wire<'_>) -> Parsed<()> {
        wire.message(|wire, tag| {
            if (tag.field, tag.wire_type) != (3, BYTES) {
                return wire.skip(tag);
            }
            self.roots.extend(text(wire)?.strip_prefix("file://").map(percent_decode));
            Ok(())
        })
    }

    fn document<'a>(
        &mut self,
        wire: &mut Wire<'a>,
        known: &mut HashMap<&'a str, usize>,
    ) -> Parsed<()> {
        let mut document = IndexDocument::default();
        wire.message(|wire, tag| {
            match (tag.field, tag.wire_type) {
                (1, BYTES) => document.path = text(wire)?.to_owned(),
                (2, BYTES) => document.occurrences.extend(self.occurrence(wire, known)?),
                (6, VARINT) => {
                    document.columns = match wire.varint()? {
                        2 => ColumnEncoding::Utf16,
                        3 => ColumnEncoding::Characters,
                        _ => ColumnEncoding::Bytes,
                    };
                }
                _ => wire.skip(tag)?,
            }
            Ok(())
        })?;
        self.documents.push(document);
        Ok(())
    }

    /// One occurrence, if it is of a function.
    fn occurrence<'a>(
        &mut self,
        wire: &mut Wire<'a>,
        known: &mut HashMap<&'a str, usize>,
    ) -> Parsed<Option<Occurrence>> {
        let (mut symbol, mut is_definition) = ("", false);
        let (mut range, mut typed_range, mut body, mut typed_body) = (None, None, None, None);
        wire.message(|wire, tag| {
            match (tag.field, tag.wire_type) {
                (1, BYTES) => range = packed_range(wire)?,
                (2, BYTES) => symbol = text(wire)?,
                (3, VARINT) => is_definition = wire.varint()? & 1 != 0,
                (7, BYTES) => body = packed_range(wire)?,
                (8 | 9, BYTES) => typed_range = Some(typed_range_message(wire, tag.field == 9)?),
                (10 | 11, BYTES) => typed_body = Some(typed_range_message(wire, tag.field == 11)?),
                _ => wire.skip(tag)?,
            }
            Ok(())
        })?;

        let (range, body) = (typed_range.or(range), typed_body.or(body));
        let (Some(name), Some((start, end))) = (function_name(symbol), range) else {
            return Ok(None);
        };
        let symbol = *known.entry(symbol).or_insert_with(|| {
            self.names.push(name.to_owned());
            self.names.len() - 1
        });
        Ok(Some(Occurrence { symbol, start, end, body, is_definition }))
    }
}

fn damaged(fault: &Fault) -> ScipError {
    let why = match fault.kind {
        FaultKind::Cut => "a field is truncated",
        FaultKind::Syntax(Cow::Borrowed(why)) | FaultKind::Invalid(Cow::Borrowed(why)) => why,
        _ => "invalid protobuf field",
    };
    ScipError::Damaged { byte: fault.at, why }
}

fn text<'a>(wire: &mut Wire<'a>) -> Parsed<&'a str> {
    let bytes = wire.bytes()?;
    let start = wire.at() - bytes.len();
    str::from_utf8(bytes)
        .map_err(|error| Fault::invalid(start + error.valid_up_to(), "string is not UTF-8"))
}

/// A range of SCIP: line, column, line, column; three numbers if both are on one line.
fn packed_range(wire: &mut Wire<'_>) -> Parsed<Option<(Position, Position)>> {
    let bytes = wire.bytes()?;
    let (start, mut packed) = (wire.at() - bytes.len(), Wire::new(bytes));

    let (mut numbers, mut count) = ([0; 4], 0);
    while packed.has_more() {
        let at = start + packed.at();
        let (Some(slot), Ok(Ok(number))) =
            (numbers.get_mut(count), packed.varint().map(u32::try_from))
        else {
            return Err(Fault::invalid(at, "expected a range of three or four 32-bit numbers"));
        };
        *slot = number;
        count += 1;
    }

    Ok(match numbers[..count] {
        [line, start, end] => Some(((line, start), (line, end))),
        [line, start, last, end] => Some(((line, start), (last, end))),
        _ => None,
    })
}

/// Parses a range message: line, column, column; or, for several lines, line, column, line, column.
/// Zero fields are omitted on the wire.
fn typed_range_message(wire: &mut Wire<'_>, has_lines: bool) -> Parsed<(Position, Position)> {
    let mut numbers = [0; 4];
    wire.message(|wire, tag| {
        let (1..=4, VARINT) = (tag.field, tag.wire_type) else { return wire.skip(tag) };
        numbers[tag.field as usize - 1] = u32::try_from(wire.varint()?).unwrap_or(u32::MAX);
        Ok(())
    })?;

    let [line, start, third, fourth] = numbers;
    Ok(match has_lines {
        true => ((line, start), (third, fourth)),
        false => ((line, start), (line, third)),
    })
}

/// The name in a symbol, if that is a function: `rust-analyzer cargo shop 0.1.0 cart/Cart#total().`
/// is called `total`.
fn function_name(symbol: &str) -> Option<&str> {
    let (path, _) = symbol.strip_suffix(").")?.rsplit_once('(')?;
    match path.strip_suffix('`') {
        Some(quoted) => quoted.rsplit_once('`').map(|(_, name)| name),
        None => path.rsplit(['/', '#', '.', ':', '!', ']', ')', ' ']).next(),
    }
    .filter(|name| !name.is_empty())
}

/// Percent-decodes the path of a URI.
fn percent_decode(path: &str) -> PathBuf {
    percent_encoding::percent_decode_str(path).decode_utf8_lossy().into_owned().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_are_distinguished_from_other_symbols() {
        let rows = [
            ("rust-analyzer cargo shop 0.1.0 cart/Cart#total().", Some("total")),
            ("rust-analyzer cargo shop 0.1.0 impl#[Cart][Store]get(+1).", Some("get")),
            ("rust-analyzer cargo shop 0.1.0 impl#[`Cart<T>`]`r#move`().", Some("r#move")),
            ("rust-analyzer cargo shop 0.1.0 main().", Some("main")),
            ("rust-analyzer cargo shop 0.1.0 cart/Cart#", None),
            ("rust-analyzer cargo shop 0.1.0 cart/Cart#items.", None),
            ("local 12", None),
            ("().", None),
        ];
        for (symbol, name) in rows {
            assert_eq!(function_name(symbol), name, "{symbol}");
        }
    }

    #[test]
    fn ranges_may_be_numbers_or_messages() {
        let symbol = b"rust-analyzer cargo shop 0.1.0 main().";
        let named = [&[0x12, symbol.len() as u8][..], symbol].concat();
        let numbers: &[u8] = &[0x0a, 3, 7, 3, 9];
        // One line, and several; a column of zero is not written.
        let one_line: &[u8] = &[0x42, 6, 0x08, 7, 0x10, 3, 0x18, 9];
        let lines: &[u8] = &[0x5a, 4, 0x08, 7, 0x18, 8];
        let other_numbers: &[u8] = &[0x0a, 3, 1, 1, 1];
        for (ranges, body) in [
            (vec![numbers], None),
            (vec![one_line, lines], Some(((7, 0), (8, 0)))),
            (vec![other_numbers, one_line], None),
        ] {
            let occurrence = [named.clone(), ranges.concat()].concat();
            let document = [&[0x12, occurrence.len() as u8][..], &occurrence].concat();
            let bytes = [&[0x12, document.len() as u8][..], &document].concat();
            let index = ScipIndex::parse(&bytes, Path::new(".")).expect("an index");
            let [found] = &index.documents[0].occurrences[..] else { panic!("{index:?}") };
            assert_eq!((found.start, found.end, found.body), ((7, 3), (7, 9), body));
        }
    }

    #[test]
    fn project_root_may_contain_spaces() {
        assert_eq!(percent_decode("/a%20b/%e8%AF%bb%"), PathBuf::from("/a b/读%"));
    }

    #[test]
    fn invalid_index_is_rejected_with_its_byte_offset() {
        let rows: [(&[u8], &str); 6] = [
            (b"", "no file"),
            (b"digraph { a -> b }", "byte "),
            (&[0x12, 0x05, 0x0a], "byte 3: a field is truncated"),
            (&[0x12, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "byte 1: "),
            (&[0x12, 0x03, 0x0a, 0x01, 0xff], "byte 4: "),
            // A range of five numbers.
            (&[0x12, 0x09, 0x12, 0x07, 0x0a, 0x05, 1, 2, 3, 4, 5], "byte 10: "),
        ];
        for (bytes, expected) in rows {
            let error = ScipIndex::parse(bytes, Path::new(".")).expect_err("no index");
            assert!(error.to_string().contains(expected), "{bytes:?}: {error}");
        }
    }
}
