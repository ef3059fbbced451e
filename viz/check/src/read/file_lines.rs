//! Maps the positions in the text of a chart to those in its file, which may indent or quote it.

use super::{BlockError, ReadBlock, ReadChartError, ReadPlace};
use crate::figures::Stripped;

/// The lines of a file.
pub(super) struct FileLines<'a> {
    stripped: &'a Stripped,
    /// Each line of the author's text, with its offset in bytes and without its line break.
    lines: Vec<(usize, &'a str)>,
}

impl<'a> FileLines<'a> {
    pub(super) fn new(stripped: &'a Stripped) -> FileLines<'a> {
        let (mut lines, mut offset) = (Vec::new(), 0);
        for line in stripped.text.split('\n') {
            lines.push((offset, without_return(line)));
            offset += line.len() + 1;
        }
        FileLines { stripped, lines }
    }

    /// Returns the number of a block's line in the file as it is saved, with its figures.
    pub(super) fn number(&self, block: &ReadBlock, line: usize) -> usize {
        self.stripped.line_in_file(block.first_line + line.saturating_sub(1))
    }

    /// Returns the offset and the text of the file's line that has a line of a block, and the block's part of it.
    fn line<'b>(&self, block: &'b ReadBlock, line: usize) -> Option<(usize, &'a str, &'b str)> {
        let index = line.checked_sub(1)?;
        let (offset, whole) = *self.lines.get(block.first_line - 1 + index)?;
        Some((offset, whole, without_return(block.text.split('\n').nth(index)?)))
    }

    /// Returns the place in the file of a position in a block.
    pub(super) fn end_in_file(&self, block: &ReadBlock, end: usize) -> Option<ReadPlace> {
        let (head, tail) = block.text.split_at_checked(end)?;
        let (offset, whole, own) = self.line(block, head.matches('\n').count() + 1)?;
        let rest_of_line = without_return(tail.split('\n').next()?);

        // Markdown may have expanded a tab, so that the block's line is not the end of the file's.
        let statement = own.trim_start_matches([' ', '\t']);
        let before = whole.strip_suffix(statement)?;
        let margin = whole.strip_suffix(own).unwrap_or(before);

        Some(ReadPlace {
            offset: offset + whole.strip_suffix(rest_of_line)?.len(),
            margin: margin.to_owned(),
            indentation: before.strip_prefix(margin)?.to_owned(),
        })
    }

    /// Gives an error in a block its place in the file `name`.
    pub(super) fn locate(
        &self,
        block: &ReadBlock,
        error: BlockError,
        name: &str,
    ) -> ReadChartError {
        let BlockError { included, line, mut column, reason, .. } = error;
        if let Some(file) = included {
            return ReadChartError { file, line, column, reason };
        }

        if let Some((_, whole, own)) = self.line(block, line) {
            column += whole.chars().count().saturating_sub(own.chars().count());
        }
        ReadChartError { file: name.to_owned(), line: self.number(block, line), column, reason }
    }
}

fn without_return(line: &str) -> &str {
    line.strip_suffix('\r').unwrap_or(line)
}
