//! Decides whether an existing file is a recording, and how it ends.
//!
//! A recorder writes one OTLP JSON request per line, each with its line break. Only a kill or a power
//! failure leaves a line without one.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};

use serde::de::IgnoredAny;

/// Prefix of every line that a recorder writes.
const LINE_START: &[u8] = b"{\"resourceSpans\"";

/// The content of an existing file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// Any number of requests, each with its line break.
    Lines,
    /// Complete requests, of which the last lacks its line break.
    Unterminated,
    /// At least one line, and from this offset on a part of a request.
    CutAt(u64),
    /// Anything else.
    Foreign,
}

/// Classifies a file by its first and its last line.
pub(super) fn inspect(file: &mut File) -> io::Result<Content> {
    let length = file.metadata()?.len();
    if length == 0 {
        return Ok(Content::Lines);
    }

    // A file of another kind may be huge, and have no line break.
    let mut start = Vec::new();
    file.seek(SeekFrom::Start(0))?;
    file.by_ref().take(LINE_START.len() as u64).read_to_end(&mut start)?;
    if start != LINE_START || !is_request(&line_at(file, 0)?) {
        return Ok(Content::Foreign);
    }

    let end = end_of_lines(file)?;
    if end == length {
        return Ok(Content::Lines);
    }
    let rest = line_at(file, end)?;
    if is_request(&rest) {
        return Ok(Content::Unterminated);
    }

    // After a power failure, the blocks that were not written read as zeros.
    let written = rest.split(|byte| *byte == 0).next().unwrap_or_default();
    if written.starts_with(LINE_START) || LINE_START.starts_with(written) {
        return Ok(Content::CutAt(end));
    }
    Ok(Content::Foreign)
}

fn is_request(line: &[u8]) -> bool {
    line.starts_with(LINE_START) && serde_json::from_slice::<IgnoredAny>(line).is_ok()
}

fn line_at(file: &mut File, offset: u64) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    file.seek(SeekFrom::Start(offset))?;
    BufReader::new(file).read_until(b'\n', &mut line)?;
    Ok(line)
}

/// Returns the length in bytes up to and including the last line break.
fn end_of_lines(file: &mut File) -> io::Result<u64> {
    let mut end = file.seek(SeekFrom::End(0))?;
    let mut block = vec![0; 1 << 16];
    while end > 0 {
        let start = end.saturating_sub(block.len() as u64);
        let block = &mut block[..(end - start) as usize];
        file.seek(SeekFrom::Start(start))?;
        file.read_exact(block)?;
        if let Some(index) = block.iter().rposition(|byte| *byte == b'\n') {
            return Ok(start + index as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}
