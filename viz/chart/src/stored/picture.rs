//! Compares two PNG or PDF files, for those of up to version 0.1.5, which have no calls to read.

/// The start of every PDF file (ISO 32000-1, section 7.5.2).
const PDF_HEADER: &[u8] = b"%PDF-";
/// The keywords around the data of a stream (section 7.3.8), with the line breaks that pdf-writer gives them.
const STREAM_START: &[u8] = b"\nstream\n";
const STREAM_END: &[u8] = b"\nendstream";

/// Whether a stored file has the same picture as a new one.
pub(crate) fn is_same_picture(stored: &[u8], new: &[u8]) -> bool {
    if !new.starts_with(PDF_HEADER) {
        return stored == new;
    }

    // svg2pdf writes and numbers the fonts in the order of a hash map, so the bytes differ from run to run.
    sorted_streams(stored) == sorted_streams(new)
}

/// Returns the streams of a PDF file: the drawing commands of its page, its fonts and its colour profiles.
fn sorted_streams(pdf: &[u8]) -> Vec<&[u8]> {
    let mut streams = Vec::new();
    let mut rest = pdf;
    while let Some((stream, after)) = first_stream(rest) {
        streams.push(stream);
        rest = after;
    }

    streams.sort_unstable();
    streams
}

/// Returns the data of the first stream, and the bytes after it.
fn first_stream(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (_, from_data) = split_once(bytes, STREAM_START)?;
    split_once(from_data, STREAM_END)
}

fn split_once<'a>(bytes: &'a [u8], separator: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let at = bytes.windows(separator.len()).position(|window| window == separator)?;
    Some((&bytes[..at], &bytes[at + separator.len()..]))
}
