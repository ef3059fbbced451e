//! Stores the SVG of a chart within its PNG or PDF file, so that a test can read the calls from that too.

/// The keyword of the PNG chunk, and the start of each PDF comment.
const KEYWORD: &str = "raftlens-svg";
/// The type of the chunk (PNG, third edition, section 11.3.3.4), and what follows its keyword: the separator,
/// no compression, no language and no translation.
const CHUNK_TYPE: &[u8] = b"iTXt";
const CHUNK_FLAGS: [u8; 5] = [0; 5];
/// The bytes of the SVG in one comment. In hex, they keep to the 255 that ISO 32000-1 advises for a line.
#[cfg(feature = "pdf")]
const COMMENT_BYTES: usize = 100;

/// Returns a PNG file with a text chunk before its last one, `IEND`.
#[cfg(feature = "png")]
pub(crate) fn in_png(png: &[u8], svg: &str) -> Vec<u8> {
    /// The length, the type and the checksum of a chunk, which is all that `IEND` has.
    const EMPTY_CHUNK_BYTES: usize = 12;

    let chunk = [CHUNK_TYPE, KEYWORD.as_bytes(), &CHUNK_FLAGS, svg.as_bytes()].concat();
    let length = (chunk.len() - CHUNK_TYPE.len()) as u32;

    let (body, end) = png.split_at(png.len().saturating_sub(EMPTY_CHUNK_BYTES));
    [body, &length.to_be_bytes(), &chunk, &crc32fast::hash(&chunk).to_be_bytes(), end].concat()
}

/// Returns a PDF file with comments before its cross-reference table. No object moves, but that table does.
#[cfg(feature = "pdf")]
pub(crate) fn in_pdf(pdf: &[u8], svg: &str) -> Option<Vec<u8>> {
    const START: &[u8] = b"startxref\n";

    let trailer_end = pdf.windows(START.len()).rposition(|window| window == START)? + START.len();
    let offset = std::str::from_utf8(&pdf[trailer_end..]).ok()?.lines().next()?;
    let table: usize = offset.parse().ok()?;

    let mut comments = String::new();
    for bytes in svg.as_bytes().chunks(COMMENT_BYTES) {
        let hex = String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
        comments += &format!("%{KEYWORD} {hex}\n");
    }

    let end = format!("{}\n%%EOF", table + comments.len());
    Some(
        [pdf.get(..table)?, comments.as_bytes(), pdf.get(table..trailer_end)?, end.as_bytes()]
            .concat(),
    )
}

/// Returns the SVG in a PNG or PDF file; `None` if a version up to 0.1.5 has written that.
pub(crate) fn read(file: &[u8]) -> Option<String> {
    let bytes = if file.starts_with(b"%PDF-") { from_pdf(file) } else { from_png(file) };
    String::from_utf8(bytes?).ok().filter(|svg| !svg.is_empty())
}

fn from_png(png: &[u8]) -> Option<Vec<u8>> {
    let header = [CHUNK_TYPE, KEYWORD.as_bytes(), &CHUNK_FLAGS].concat();
    let start = png.windows(header.len()).rposition(|window| window == header)?;

    let length = u32::from_be_bytes(*png[..start].last_chunk()?) as usize;
    let chunk = png.get(start..)?.get(..length.checked_add(CHUNK_TYPE.len())?)?;
    Some(chunk.get(header.len()..)?.to_vec())
}

fn from_pdf(pdf: &[u8]) -> Option<Vec<u8>> {
    let prefix = format!("%{KEYWORD} ");
    let comments =
        pdf.split(|byte| *byte == b'\n').filter_map(|it| it.strip_prefix(prefix.as_bytes()));

    let digits = comments.flat_map(|hex| hex.chunks(2));
    digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok()).collect()
}
