//! Indexes one JSON value in a single pass, without copying or unescaping it.
//!
//! The index is a list of values in document order, in which each knows where its descendants end:
//! the tape of simdjson (Langdale and Lemire, 2019). Unlike a deserializer, it also gives the complete
//! values of a document that is cut off or damaged.

use std::borrow::Cow;
use std::ops::Range;

use crate::readers::syntax::json::unescaped;

/// Maximum nesting depth. Log exports have about ten levels.
pub(super) const MAX_DEPTH: usize = 64;

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DocumentKind {
    Object,
    Array,
    String,
    /// A number, a Boolean or null.
    Literal,
}

/// How the text of a value ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The value is complete, and has this many bytes.
    Complete(usize),
    /// The text ends inside the value.
    Cut,
    /// The text is not JSON from this offset on.
    Invalid(usize),
}

#[derive(Clone, Debug)]
struct DocumentNode {
    kind: DocumentKind,
    /// Its key in the object around it, and its own text; both without quotes.
    key: Range<usize>,
    text: Range<usize>,
    /// The index of the first node after its descendants.
    next: usize,
}

/// The index of a JSON value.
#[derive(Default)]
pub(super) struct Index {
    nodes: Vec<DocumentNode>,
    /// The objects and arrays that are not closed yet.
    open: Vec<usize>,
    /// Whether there is whitespace between tokens.
    has_spaces: bool,
}

impl Index {
    /// Indexes the value at the start of `bytes`, in place of the previous one.
    pub(super) fn read(&mut self, bytes: &[u8]) -> End {
        self.nodes.clear();
        self.has_spaces = false;
        let end = self.read_values(bytes).map_or_else(|end| end, End::Complete);

        // What is still open has an empty text, which marks it as incomplete.
        while let Some(open) = self.open.pop() {
            self.nodes[open].next = self.nodes.len();
        }
        end
    }

    /// Returns the outermost value, given the text that was read.
    pub(super) fn root<'a>(&'a self, text: &'a str) -> Option<Value<'a>> {
        (!self.nodes.is_empty()).then_some(Value { index: self, text, at: 0 })
    }

    fn read_values(&mut self, bytes: &[u8]) -> Result<usize, End> {
        let mut at = 0;
        loop {
            at = self.read_value(bytes, at)?;

            // Close what ends here, and go on after a comma or an opening bracket.
            loop {
                let Some(&open) = self.open.last() else { return Ok(at) };
                let is_empty = open + 1 == self.nodes.len();
                match (self.next_token(bytes, &mut at)?, self.nodes[open].kind) {
                    (b'}', DocumentKind::Object) | (b']', DocumentKind::Array) => at += 1,
                    _ if is_empty => break,
                    (b',', _) => break at += 1,
                    _ => return Err(End::Invalid(at)),
                }
                self.open.pop();
                (self.nodes[open].text.end, self.nodes[open].next) = (at, self.nodes.len());
            }
        }
    }

    /// Reads a key, if one is due, and a scalar or an opening bracket. Returns the offset after them.
    fn read_value(&mut self, bytes: &[u8], mut at: usize) -> Result<usize, End> {
        let mut key = 0..0;
        if self.open.last().is_some_and(|open| self.nodes[*open].kind == DocumentKind::Object) {
            self.next_token(bytes, &mut at)?;
            key = string(bytes, at)?;
            at = key.end + 1;
            if self.next_token(bytes, &mut at)? != b':' {
                return Err(End::Invalid(at));
            }
            at += 1;
        }

        let (kind, text, end) = match self.next_token(bytes, &mut at)? {
            b'"' => {
                string(bytes, at).map(|text| (DocumentKind::String, text.clone(), text.end + 1))?
            }
            b'{' | b'[' if self.open.len() >= MAX_DEPTH => return Err(End::Invalid(at)),
            bracket @ (b'{' | b'[') => {
                self.open.push(self.nodes.len());
                (
                    if bracket == b'{' { DocumentKind::Object } else { DocumentKind::Array },
                    at..at,
                    at + 1,
                )
            }
            _ => literal(bytes, at).map(|end| (DocumentKind::Literal, at..end, end))?,
        };
        self.nodes.push(DocumentNode { kind, key, text, next: self.nodes.len() + 1 });
        Ok(end)
    }

    /// Skips whitespace, and returns the byte after it.
    fn next_token(&mut self, bytes: &[u8], at: &mut usize) -> Result<u8, End> {
        loop {
            match *bytes.get(*at).ok_or(End::Cut)? {
                b' ' | b'\t' | b'\n' | b'\r' => (*at, self.has_spaces) = (*at + 1, true),
                byte => return Ok(byte),
            }
        }
    }
}

/// Returns the content of the string that begins at `start`.
pub(super) fn string(bytes: &[u8], start: usize) -> Result<Range<usize>, End> {
    if *bytes.get(start).ok_or(End::Cut)? != b'"' {
        return Err(End::Invalid(start));
    }

    let mut at = start + 1;
    loop {
        let rest = bytes.get(at..).ok_or(End::Cut)?;
        at += next_special(rest).ok_or(End::Cut)?;
        match (bytes[at], bytes.get(at + 1)) {
            (b'"', _) => return Ok(start + 1..at),
            // The line was truncated.
            (b'\n', _) | (_, Some(b'\n')) => return Err(End::Invalid(at)),
            _ => at += 2,
        }
    }
}

/// Returns the offset of the first quote, backslash or line break.
///
/// Escaped JSON has one in every few bytes, where a call of `memchr` costs more than it saves. This
/// tests eight bytes at a time for a zero byte after an XOR (Warren, Hacker's Delight, section 6-1).
fn next_special(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::MAX / 0xff;
    const SPECIAL: [u8; 3] = *b"\"\\\n";

    let (words, tail) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let zeros = |special: u8| {
            let masked = u64::from_le_bytes(*word) ^ (ONES * u64::from(special));
            masked.wrapping_sub(ONES) & !masked & (ONES << 7)
        };
        if let found @ 1.. = SPECIAL.into_iter().fold(0, |all, special| all | zeros(special)) {
            return Some(8 * index + found.trailing_zeros() as usize / 8);
        }
    }
    Some(8 * words.len() + tail.iter().position(|byte| SPECIAL.contains(byte))?)
}

/// Returns the end of the number or word that begins at `start`.
fn literal(bytes: &[u8], start: usize) -> Result<usize, End> {
    if !matches!(bytes[start], b'0'..=b'9' | b'-' | b't' | b'f' | b'n') {
        return Err(End::Invalid(start));
    }
    let is_end = |byte: &u8| !byte.is_ascii_alphanumeric() && !matches!(byte, b'-' | b'+' | b'.');
    Ok(start + bytes[start..].iter().position(is_end).ok_or(End::Cut)?)
}

/// A value of an indexed text.
#[derive(Clone, Copy)]
pub(super) struct Value<'a> {
    index: &'a Index,
    text: &'a str,
    at: usize,
}

impl<'a> Value<'a> {
    fn node(self) -> &'a DocumentNode {
        &self.index.nodes[self.at]
    }

    pub(super) fn kind(self) -> DocumentKind {
        self.node().kind
    }

    /// Returns its offset in the text, in bytes.
    pub(super) fn offset(self) -> usize {
        self.node().text.start
    }

    /// Returns its key in the object around it; empty in an array.
    pub(super) fn key(self) -> &'a str {
        self.text.get(self.node().key.clone()).unwrap_or_default()
    }

    /// Returns its text with all escapes; empty for an object or array that is not closed.
    pub(super) fn raw(self) -> &'a str {
        self.text.get(self.node().text.clone()).unwrap_or_default()
    }

    /// Returns the content of a string.
    pub(super) fn unescaped(self) -> Cow<'a, str> {
        let raw = self.raw();
        if raw.contains('\\') { Cow::Owned(unescaped(raw)) } else { Cow::Borrowed(raw) }
    }

    /// Returns an object or array as one line, without whitespace between its tokens.
    pub(super) fn compact(self) -> Cow<'a, str> {
        let mut rest = self.raw();
        if !self.index.has_spaces {
            return Cow::Borrowed(rest);
        }

        let mut line = String::with_capacity(rest.len());
        while !rest.is_empty() {
            let quote = rest.find('"').unwrap_or(rest.len());
            let end = string(rest.as_bytes(), quote).map_or(rest.len(), |text| text.end + 1);
            line.extend(rest[..quote].split_ascii_whitespace());
            line.push_str(&rest[quote..end]);
            rest = &rest[end..];
        }
        Cow::Owned(line)
    }

    /// Iterates over the fields of an object or the items of an array.
    pub(super) fn children(self) -> impl Iterator<Item = Value<'a>> + Clone {
        let end = self.node().next;
        let child = move |at: usize| (at < end).then_some(Value { at, ..self });
        std::iter::successors(child(self.at + 1), move |previous| child(previous.node().next))
    }

    /// Returns the field of an object with this key.
    pub(super) fn get(self, key: &str) -> Option<Value<'a>> {
        self.children().find(|child| child.key() == key)
    }
}
