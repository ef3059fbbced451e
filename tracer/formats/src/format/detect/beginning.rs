//! The beginning of an input, as those see it who tell what it is: whether it is text, and which keys
//! its first object has. Neither the whole input nor well-formed JSON is needed for that.

use super::protobuf::framing_of;
use crate::format::input::unpack::without_byte_order_mark;

/// More keys than any document has before the one that tells what it is.
const MAX_KEYS: usize = 1_000;

/// The beginning of an input.
pub(crate) struct Beginning<'a> {
    /// As it is.
    pub(crate) bytes: &'a [u8],
    /// The same from its first letter on, without a byte-order mark; empty if it is no text.
    pub(crate) text: &'a [u8],
    /// How many lists are open around its first object.
    pub(crate) lists: usize,
    /// The keys of its first object, each with the text from its value on.
    pub(crate) keys: Vec<(&'a [u8], &'a [u8])>,
    /// The text behind its first object; `None` if that is not complete.
    pub(crate) rest: Option<&'a [u8]>,
}

impl<'a> Beginning<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        let text =
            if is_text(bytes) { without_byte_order_mark(bytes).trim_ascii_start() } else { b"" };
        let (mut object, mut lists) = (text, 0);
        // Zipkin answers a search with a list of lists.
        while let Some(inner) = object.strip_prefix(b"[").filter(|_| lists < 2) {
            object = inner.trim_ascii_start();
            lists += 1;
        }
        let mut beginning = Beginning { bytes, text, lists, keys: Vec::new(), rest: None };
        if object.first() == Some(&b'{') {
            let mut keys = TopKeys::new(object);
            beginning.keys.extend(keys.by_ref().take(MAX_KEYS));
            beginning.rest = keys.is_closed().then(|| &object[keys.text.len()..]);
        }
        beginning
    }

    /// Whether it begins with an object, or with a list of them.
    pub(crate) fn is_json(&self) -> bool {
        matches!(self.text.first(), Some(b'{' | b'['))
    }

    /// The text from the value of `key` on.
    pub(crate) fn value(&self, key: &str) -> Option<&'a [u8]> {
        self.keys.iter().find(|(name, _)| *name == key.as_bytes()).map(|(_, value)| *value)
    }

    /// Whether the first object has `key`.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.value(key).is_some()
    }

    /// Whether the first object has one of `keys`.
    pub(crate) fn has_any(&self, keys: &[&str]) -> bool {
        keys.iter().any(|key| self.has(key))
    }

    /// Whether the value of `outer`, or the first element of the list there, has one of `keys`.
    pub(crate) fn has_inside(&self, outer: &str, keys: &[&str]) -> bool {
        self.value(outer).is_some_and(|value| has_one(value, keys))
    }

    /// Whether more of the input might say more: its first object has not ended.
    pub(crate) fn is_open(&self) -> bool {
        self.is_json() && self.rest.is_none()
    }
}

/// Whether the object that `text` begins with, or the first one in the list there, has one of `keys`.
pub(super) fn has_one(text: &[u8], keys: &[&str]) -> bool {
    keys.iter().any(|key| value_in(text, key).is_some())
}

/// The text from the value of `key` on, in the same object.
pub(super) fn value_in<'a>(text: &'a [u8], key: &str) -> Option<&'a [u8]> {
    let object = text.strip_prefix(b"[").unwrap_or(text).trim_ascii_start();
    let mut keys = TopKeys::new(object).take_while(|_| object.first() == Some(&b'{'));
    keys.find(|(name, _)| *name == key.as_bytes()).map(|(_, value)| value)
}

/// Whether `prefix` can be text: no control characters but white space. In protobuf there is one in
/// every message, since low numbers of fields make low tags. What is wrong behind the first bracket
/// of JSON is for the parser to say. A few of them further on are what programs print in between.
fn is_text(prefix: &[u8]) -> bool {
    let is_other = |byte: &u8| *byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x1b);
    let begins_as_json =
        matches!(without_byte_order_mark(prefix).trim_ascii_start().first(), Some(b'{' | b'['));
    const FIRST: usize = 64;
    const FEW: usize = 500;
    let has_few = || {
        !prefix[..prefix.len().min(FIRST)].iter().any(is_other)
            && prefix.iter().filter(|byte| is_other(byte)).count() <= 1 + prefix.len() / FEW
    };
    begins_as_json && framing_of(prefix).is_none() || has_few()
}

/// The keys of the object at the beginning of `text`, each with the text from its value on.
pub(super) struct TopKeys<'a> {
    pub(super) text: &'a [u8],
    at: usize,
    depth: usize,
    /// Whether the next string in the outermost object is a key.
    expects_key: bool,
}

impl<'a> TopKeys<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        TopKeys { text, at: 0, depth: 0, expects_key: true }
    }

    /// Whether the object's end was seen; scans to it if need be.
    pub(super) fn is_closed(&mut self) -> bool {
        self.by_ref().for_each(drop);
        self.at > 0 && self.depth == 0
    }

    /// The text of the string that begins at the current quote; moves past it.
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
                        // A string that is cut off: nothing follows, and nothing is closed.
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
