//! The prefix of an input, prepared for format detection: whether it is text, and the keys of its
//! first object. The prefix may be truncated or malformed JSON.

use super::protobuf::framing_of;

/// Upper bound on the keys before the one that identifies a document's format.
const MAX_KEYS: usize = 1_000;

/// The prefix of an input, pre-scanned for format detection.
pub struct InputPrefix<'a> {
    /// The raw bytes.
    pub bytes: &'a [u8],
    /// The bytes from the first character on, without a byte-order mark; empty for binary input.
    pub text: &'a [u8],
    /// Number of arrays around the first object.
    pub lists: usize,
    /// The keys of the first object, each with the text starting at its value.
    pub keys: Vec<(&'a [u8], &'a [u8])>,
    /// The text after the first object; `None` if that is incomplete.
    pub rest: Option<&'a [u8]>,
}

impl<'a> InputPrefix<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        // Joined files and the members of an archive may still have their byte order marks.
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
        let text = if is_text(text) { text.trim_ascii_start() } else { b"" };
        let (mut object, mut lists) = (text, 0);
        // Zipkin's search returns an array of arrays.
        while let Some(inner) = object.strip_prefix(b"[").filter(|_| lists < 2) {
            object = inner.trim_ascii_start();
            lists += 1;
        }
        let mut prefix = InputPrefix { bytes, text, lists, keys: Vec::new(), rest: None };
        if object.first() == Some(&b'{') {
            let mut keys = TopKeys::new(object);
            prefix.keys.extend(keys.by_ref().take(MAX_KEYS));
            prefix.rest = keys.is_closed().then(|| &object[keys.text.len()..]);
        }
        prefix
    }

    /// Whether it begins with an object, or with a list of them.
    pub fn is_json(&self) -> bool {
        matches!(self.text.first(), Some(b'{' | b'['))
    }

    /// Returns the text starting at the value of `key`.
    pub fn value(&self, key: &str) -> Option<&'a [u8]> {
        self.keys.iter().find(|(name, _)| *name == key.as_bytes()).map(|(_, value)| *value)
    }

    /// Whether the first object has `key`.
    pub fn has(&self, key: &str) -> bool {
        self.value(key).is_some()
    }

    /// Whether the first object has one of `keys`.
    pub fn has_any(&self, keys: &[&str]) -> bool {
        keys.iter().any(|key| self.has(key))
    }

    /// Whether the value of `outer`, or the first element of the list there, has one of `keys`.
    pub fn has_inside(&self, outer: &str, keys: &[&str]) -> bool {
        self.value(outer).is_some_and(|value| has_one(value, keys))
    }

    /// Returns whether the first object is incomplete, so that a longer prefix might help.
    pub fn is_open(&self) -> bool {
        self.is_json() && self.rest.is_none()
    }
}

/// Whether the object that `text` begins with, or the first one in the list there, has one of `keys`.
pub(crate) fn has_one(text: &[u8], keys: &[&str]) -> bool {
    keys.iter().any(|key| value_in(text, key).is_some())
}

/// Returns the text starting at the value of `key` in that same object.
pub(crate) fn value_in<'a>(text: &'a [u8], key: &str) -> Option<&'a [u8]> {
    let object = text.strip_prefix(b"[").unwrap_or(text).trim_ascii_start();
    let mut keys = TopKeys::new(object).take_while(|_| object.first() == Some(&b'{'));
    keys.find(|(name, _)| *name == key.as_bytes()).map(|(_, value)| value)
}

/// Returns whether `prefix` can be text, which has no control characters except whitespace. Every
/// protobuf message has one, since low field numbers make low tags. Errors after the first JSON
/// bracket are left to the parser. A few control characters further on are tolerated as interleaved
/// program output.
fn is_text(prefix: &[u8]) -> bool {
    let is_other = |byte: &u8| *byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x1b);
    let begins_as_json = matches!(prefix.trim_ascii_start().first(), Some(b'{' | b'['));
    const FIRST: usize = 64;
    const FEW: usize = 500;
    let has_few = || {
        !prefix[..prefix.len().min(FIRST)].iter().any(is_other)
            && prefix.iter().filter(|byte| is_other(byte)).count() <= 1 + prefix.len() / FEW
    };
    begins_as_json && framing_of(prefix).is_none() || has_few()
}

/// Iterates over the top-level keys of the object at the start of `text`, each with the text
/// starting at its value.
pub struct TopKeys<'a> {
    pub text: &'a [u8],
    at: usize,
    depth: usize,
    /// Whether the next string in the outermost object is a key.
    expects_key: bool,
}

impl<'a> TopKeys<'a> {
    pub fn new(text: &'a [u8]) -> Self {
        TopKeys { text, at: 0, depth: 0, expects_key: true }
    }

    /// Returns whether the object is closed, scanning to its end if necessary.
    pub fn is_closed(&mut self) -> bool {
        self.by_ref().for_each(drop);
        self.at > 0 && self.depth == 0
    }

    /// Consumes and returns the string that starts at the current quote.
    fn string(&mut self) -> Option<&'a [u8]> {
        let start = self.at + 1;
        let mut end = start;
        loop {
            match self.text.get(end)? {
                b'"' => break,
                b'\\' => end += 2,
                _ => end += 1,
            }
        }
        self.at = end + 1;
        self.text.get(start..end)
    }
}

impl<'a> Iterator for TopKeys<'a> {
    type Item = (&'a [u8], &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        while let Some(byte) = self.text.get(self.at) {
            match byte {
                b'"' => {
                    let Some(string) = self.string() else {
                        // A truncated string: nothing follows, and nothing is closed.
                        self.at = self.text.len();
                        return None;
                    };
                    if self.depth == 1 && std::mem::take(&mut self.expects_key) {
                        let rest = self.text[self.at..].trim_ascii_start();
                        let value = rest.strip_prefix(b":").unwrap_or(rest).trim_ascii_start();
                        return Some((string, value));
                    }
                    continue;
                }
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' => {
                    self.depth = self.depth.saturating_sub(1);
                    if self.depth == 0 {
                        // What follows belongs to the next document.
                        self.text = &self.text[..=self.at];
                    }
                }
                b',' if self.depth == 1 => self.expects_key = true,
                _ => {}
            }
            self.at += 1;
        }
        None
    }
}
