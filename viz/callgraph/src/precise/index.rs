//! SCIP index reader: the symbol occurrences in each file, as resolved by a compiler front end.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use prost14::Message as _;

use super::ScipError;
use super::scip::{Index, MultiLineRange, SingleLineRange, SymbolOccurrence};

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
        let mut rest = bytes;
        let decoded = Index::decode(&mut rest).map_err(|error| ScipError::Damaged {
            byte: bytes.len() - rest.len(),
            why: error.to_string(),
        })?;
        if decoded.documents.is_empty() {
            return Err(ScipError::Empty);
        }

        let mut index = ScipIndex { roots: vec![dir.to_owned()], ..ScipIndex::default() };
        let root = decoded.metadata.unwrap_or_default().project_root;
        index.roots.extend(root.strip_prefix("file://").map(percent_decode));

        let mut known = HashMap::new();
        for document in &decoded.documents {
            let all = document.occurrences.iter();
            let occurrences = all.filter_map(|it| index.occurrence(it, &mut known)).collect();
            let columns = match document.position_encoding {
                2 => ColumnEncoding::Utf16,
                3 => ColumnEncoding::Characters,
                _ => ColumnEncoding::Bytes,
            };
            let path = document.relative_path.clone();
            index.documents.push(IndexDocument { path, columns, occurrences });
        }
        Ok(index)
    }

    /// Converts an occurrence, if it is of a function. `known` has the numbers of the symbols so far.
    fn occurrence<'a>(
        &mut self,
        found: &'a SymbolOccurrence,
        known: &mut HashMap<&'a str, usize>,
    ) -> Option<Occurrence> {
        let name = function_name(&found.symbol)?;
        let (start, end) = range(found.single_line_range, found.multi_line_range, &found.range)?;
        let body = range(
            found.single_line_enclosing_range,
            found.multi_line_enclosing_range,
            &found.enclosing_range,
        );

        let symbol = *known.entry(&found.symbol).or_insert_with(|| {
            self.names.push(name.to_owned());
            self.names.len() - 1
        });
        Some(Occurrence { symbol, start, end, body, is_definition: found.symbol_roles & 1 != 0 })
    }
}

/// Returns the start and the end of a range, in whichever form an occurrence has it.
fn range(
    single_line: Option<SingleLineRange>,
    multi_line: Option<MultiLineRange>,
    numbers: &[u32],
) -> Option<(Position, Position)> {
    match (single_line, multi_line, numbers) {
        (Some(SingleLineRange { line, start, end }), ..) | (None, None, &[line, start, end]) => {
            Some(((line, start), (line, end)))
        }
        (_, Some(MultiLineRange { start_line, start, end_line, end }), _)
        | (None, None, &[start_line, start, end_line, end]) => {
            Some(((start_line, start), (end_line, end)))
        }
        _ => None,
    }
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
        let rows: [(&[u8], &str); 5] = [
            (b"", "no file"),
            (b"digraph { a -> b }", "byte "),
            (&[0x12, 0x05, 0x0a], "byte 2: "),
            (&[0x12, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "byte "),
            (&[0x12, 0x03, 0x0a, 0x01, 0xff], "byte 5: "),
        ];
        for (bytes, expected) in rows {
            let error = ScipIndex::parse(bytes, Path::new(".")).expect_err("no index");
            assert!(error.to_string().contains(expected), "{bytes:?}: {error}");
        }
    }
}
