//! Removes one layer of escapes from a text, and maps positions back to the original.
//!
//! The escapes are those of URLs and forms (`%5B`, `+`), of JSON and `Debug` output (`\u0022`, `\x22`,
//! `\/`, `\n`) and of HTML (`&quot;`). Only ASCII is decoded, since no name or separator has anything
//! else. Escaped quotes stay, because `wrapped` needs them to tell the levels of nested strings apart.

use std::ops::Range;

/// The end of a value is searched within this many bytes, which keeps the time linear.
const MAX_VALUE_BYTES: usize = 2_048;

const ENTITIES: [(&str, u8); 9] = [
    ("&quot;", b'"'),
    ("&#34;", b'"'),
    ("&#x22;", b'"'),
    ("&apos;", b'\''),
    ("&#39;", b'\''),
    ("&#x27;", b'\''),
    ("&lt;", b'<'),
    ("&gt;", b'>'),
    ("&amp;", b'&'),
];

/// A text without its outermost escapes.
pub(super) struct Decoded<'a> {
    original: &'a str,
    pub(super) text: String,
    /// The end of each escape, in order.
    ends: Vec<EscapeEnd>,
}

/// The index after an escape in both texts.
struct EscapeEnd {
    decoded: usize,
    original: usize,
}

impl<'a> Decoded<'a> {
    /// Returns `None` if `original` has no escape.
    pub(super) fn new(original: &'a str) -> Option<Self> {
        let bytes = original.as_bytes();
        let is_form = original.contains('%');
        let (mut text, mut ends) = (String::new(), Vec::new());

        let (mut copied, mut at) = (0, 0);
        while let Some(offset) = bytes[at..].iter().position(|byte| b"%\\&+".contains(byte)) {
            at += offset;

            // Each level of nesting doubles the backslashes of an escape.
            let backslashes = bytes[at..].iter().take_while(|byte| **byte == b'\\').count();
            let escape = match bytes[at] {
                b'\\' => after_backslash(&bytes[at + backslashes..]),
                b'%' => hexadecimal(&bytes[at + 1..], 2).map(|byte| (byte, 3)),
                b'+' => is_form.then_some((b' ', 1)),
                _ => entity(&bytes[at..]),
            };
            let Some((byte, length)) = escape else {
                at += backslashes.max(1);
                continue;
            };

            text += &original[copied..at];
            text.push(char::from(byte));
            at += backslashes + length;
            copied = at;
            ends.push(EscapeEnd { decoded: text.len(), original: at });
        }

        if ends.is_empty() {
            return None;
        }
        text += &original[copied..];
        Some(Decoded { original, text, ends })
    }

    /// Returns the place in the original of a value in the decoded text.
    pub(super) fn original_value(&self, value: Range<usize>) -> Range<usize> {
        let (start, mut end) = (self.original_index(value.start), self.original_index(value.end));

        // After a literal `=`, an escaped separator belongs to the value: `user%5Bpassword%5D=a%26b`.
        let rest = &self.original[end..self.original.floor_char_boundary(end + MAX_VALUE_BYTES)];
        if start < end && self.original[..start].ends_with('=') && rest.starts_with(['%', '+']) {
            end += rest.find(['&', '"', '\\', ' ', '\t', '\r', '\n']).unwrap_or(rest.len());
        }
        start..end
    }

    fn original_index(&self, index: usize) -> usize {
        let earlier = &self.ends[..self.ends.partition_point(|end| end.decoded <= index)];
        earlier.last().map_or(index, |end| end.original + (index - end.decoded))
    }
}

/// Returns the character that `bytes` stand for after a backslash, and their length.
fn after_backslash(bytes: &[u8]) -> Option<(u8, usize)> {
    match bytes.split_first()? {
        (b'n', _) => Some((b'\n', 1)),
        (b'r', _) => Some((b'\r', 1)),
        (b't', _) => Some((b'\t', 1)),
        (b'/', _) => Some((b'/', 1)),
        (b'x', digits) => Some((hexadecimal(digits, 2)?, 3)),
        (b'u', digits) => Some((hexadecimal(digits, 4)?, 5)),
        _ => None,
    }
}

/// Returns the ASCII character whose code is in the first `count` bytes.
fn hexadecimal(bytes: &[u8], count: usize) -> Option<u8> {
    let digits = bytes.get(..count).filter(|digits| digits.iter().all(u8::is_ascii_hexdigit))?;
    u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok().filter(u8::is_ascii)
}

fn entity(bytes: &[u8]) -> Option<(u8, usize)> {
    let (name, byte) = ENTITIES.iter().find(|(name, _)| bytes.starts_with(name.as_bytes()))?;
    Some((*byte, name.len()))
}
