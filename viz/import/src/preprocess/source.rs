//! Preprocessed text with a source map from each line to its original file and line.

use std::path::PathBuf;

use super::lines::PreprocessLine;
use super::macros::Macros;

/// The origin of a text range, which extends to the start of the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    /// Start offset in bytes.
    pub(crate) start: usize,
    /// Index of the file.
    pub(crate) file: usize,
    /// Line in that file, from 1.
    pub(crate) line: usize,
    /// Whether the text is unchanged, so that columns and later lines map exactly.
    pub(crate) is_exact: bool,
}

/// Builds a [`Source`] line by line.
#[derive(Debug, Default)]
pub(super) struct Writer {
    source: Source,
    // The file and line that would continue the current exact range.
    next_exact: Option<(usize, usize)>,
}

impl Writer {
    /// Registers a file and returns its index.
    pub(super) fn file(&mut self, name: Option<String>) -> usize {
        self.source.files.push(name);
        self.source.files.len() - 1
    }

    pub(super) fn len(&self) -> usize {
        self.source.text.len()
    }

    /// An empty line in place of a directive.
    pub(super) fn blank(&mut self, file: usize, line: usize) {
        self.origin(file, line, true);
        self.source.text.push('\n');
        self.next_exact = Some((file, line + 1));
    }

    /// Appends a line, verbatim or expanded.
    pub(super) fn line(
        &mut self,
        file: usize,
        line: &PreprocessLine<'_>,
        expanded: Option<String>,
    ) {
        let is_exact = expanded.is_none() && line.count == 1;
        self.origin(file, line.number, is_exact);
        match &expanded {
            Some(text) => self.source.text.push_str(text),
            None => self.source.text.push_str(&line.text),
        }
        self.source.text.push('\n');
        self.next_exact = is_exact.then_some((file, line.number + 1));
    }

    fn origin(&mut self, file: usize, line: usize, is_exact: bool) {
        if !is_exact || self.next_exact != Some((file, line)) {
            let start = self.source.text.len();
            self.source.origins.push(Origin { start, file, line, is_exact });
        }
    }

    /// Finishes the text. It ends with a newline only if the file does, so that the end of input
    /// maps to an existing line.
    pub(super) fn finish(mut self, ends_with_newline: bool, macros: Macros) -> Source {
        if !ends_with_newline && self.source.text.ends_with('\n') {
            self.source.text.pop();
        }
        Source { macros, ..self.source }
    }
}

/// Text to be read as DOT.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Source {
    /// The text to parse.
    pub text: String,
    /// Names of the files that it came from; `None` for a text without one.
    pub files: Vec<Option<String>>,
    /// Sorted by start; empty for a single unmodified file.
    pub(crate) origins: Vec<Origin>,
    /// The macros that are defined at the end of the file.
    pub macros: Macros,
}

impl Source {
    /// Iterates over the paths of the included files.
    pub fn included_files(&self) -> impl Iterator<Item = PathBuf> {
        self.files.iter().skip(1).flatten().map(PathBuf::from)
    }

    /// Wraps an unmodified file.
    pub(crate) fn plain(text: impl Into<String>, file: Option<&str>) -> Source {
        let files = vec![file.map(str::to_owned)];
        Source { text: text.into(), files, ..Source::default() }
    }

    /// File, line and column of a byte of the text.
    pub fn location(&self, at: usize) -> (Option<String>, usize, usize) {
        let index = self.origins.partition_point(|origin| origin.start <= at);
        let whole = Origin { start: 0, file: 0, line: 1, is_exact: true };
        let origin = index.checked_sub(1).and_then(|index| self.origins.get(index));
        let origin = origin.unwrap_or(&whole);
        let file = self.files.get(origin.file).cloned().flatten();
        if !origin.is_exact {
            return (file, origin.line, 1);
        }
        let before = self.text.get(origin.start..at).unwrap_or("");
        let line = origin.line + before.matches('\n').count();
        let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
        (file, line, column)
    }
}

/// The start of each line of a [`Source`] in bytes, with its line in the main file. It serves many lookups, which
/// [`Source::location`] would answer in quadratic time.
pub struct SourceLines(Vec<(usize, usize)>);

impl Source {
    /// Indexes its lines. Those of an included file count as the last line before them.
    pub fn lines(&self) -> SourceLines {
        let mut origins = self.origins.iter().peekable();
        let (mut lines, mut start) = (Vec::new(), 0);
        let (mut number, mut advances) = (0, true);

        for line in self.text.split_inclusive('\n') {
            number += usize::from(advances);
            while let Some(origin) = origins.next_if(|origin| origin.start <= start) {
                advances = origin.file == 0;
                number = if advances { origin.line } else { number };
            }
            lines.push((start, number));
            start += line.len();
        }
        SourceLines(lines)
    }
}

impl SourceLines {
    /// Returns the line of a byte, from 1.
    pub fn at(&self, offset: usize) -> usize {
        let after = self.0.partition_point(|(start, _)| *start <= offset);
        after.checked_sub(1).map_or(1, |index| self.0[index].1)
    }
}
