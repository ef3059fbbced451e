//! Parses the fields of a JSON log record. From a truncated line, the complete fields are kept.
//!
//! The manual promises that, and serde_json returns nothing of such a line.

use std::borrow::Cow;

/// Iterates over the top-level fields of the object at the start of `text`. Strings are unquoted
/// and unescaped; other values are returned verbatim.
pub(crate) struct JsonFields<'a> {
    text: &'a str,
    at: usize,
    is_closed: bool,
    /// Whether the text ended inside the last value that was returned.
    is_last_value_truncated: bool,
}

impl<'a> JsonFields<'a> {
    /// Creates the iterator; `text` must start with a brace.
    pub(crate) fn new(text: &'a str) -> Self {
        JsonFields { text, at: 1, is_closed: false, is_last_value_truncated: false }
    }

    /// Collects the fields, and returns whether the text ends inside the object. A number, time or id
    /// that was cut is dropped, since `"took":"119` would be 119 seconds; of prose the start is kept.
    pub(crate) fn collect_intact(mut self) -> (Vec<<Self as Iterator>::Item>, bool) {
        /// The longest mark that a pager puts at the cut.
        const MARK_BYTES: usize = 3;
        let mut fields: Vec<_> = self.by_ref().collect();
        let is_token = |value: &str| !value.starts_with(['[', '{']) && !value.contains(' ');
        if self.is_last_value_truncated {
            fields.pop_if(|(_, value)| is_token(value.trim_end()));
        }
        (fields, !self.is_closed && self.text.trim_end().len() <= self.at + MARK_BYTES)
    }

    /// Returns the number of bytes consumed, which is the object's length after the last field.
    fn read_bytes(&self) -> usize {
        self.at.min(self.text.len())
    }

    fn pass(&mut self, signs: &[u8]) {
        let bytes = self.text.as_bytes();
        while bytes.get(self.at).is_some_and(|byte| signs.contains(byte)) {
            self.at += 1;
        }
    }

    fn value(&mut self) -> Option<Cow<'a, str>> {
        let bytes = self.text.as_bytes();
        match bytes.get(self.at)? {
            b'"' => self.string(),
            b'[' | b'{' => {
                let from = self.at;
                let mut depth = 0_usize;
                while let Some(byte) = bytes.get(self.at) {
                    match byte {
                        b'"' => {
                            self.string()?;
                            continue;
                        }
                        b'[' | b'{' => depth += 1,
                        b']' | b'}' => depth -= 1,
                        _ => {}
                    }
                    self.at += 1;
                    if depth == 0 {
                        break;
                    }
                }
                self.text.get(from..self.read_bytes()).map(Cow::Borrowed)
            }
            _ => {
                let from = self.at;
                let is_end =
                    |byte: &u8| matches!(byte, b',' | b'}' | b']') || byte.is_ascii_whitespace();
                while bytes.get(self.at).is_some_and(|byte| !is_end(byte)) {
                    self.at += 1;
                }
                self.text.get(from..self.at).map(Cow::Borrowed)
            }
        }
    }

    /// Parses and unescapes the next string, up to the end of the text if it is truncated.
    fn string(&mut self) -> Option<Cow<'a, str>> {
        let (value, length) = quoted(self.text.get(self.at..)?)?;
        self.at += length;
        Some(value)
    }
}

impl<'a> Iterator for JsonFields<'a> {
    type Item = (Cow<'a, str>, Cow<'a, str>);

    fn next(&mut self) -> Option<Self::Item> {
        self.pass(b" \t\r\n,");
        if self.text.as_bytes().get(self.at)? != &b'"' {
            self.is_closed = self.text.as_bytes().get(self.at) == Some(&b'}');
            self.at += usize::from(self.is_closed);
            return None;
        }
        let key = self.string()?;
        self.pass(b" \t\r\n:");
        let value = self.value()?;
        self.is_last_value_truncated = self.at >= self.text.len() && !self.text.ends_with('"');
        Some((key, value))
    }
}

/// Iterates over an array of strings, such as `["a","b"]`.
pub(crate) fn texts(list: &str) -> impl Iterator<Item = Cow<'_, str>> {
    let mut rest = list.strip_prefix('[').unwrap_or(list);
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches([' ', ',']);
        let (text, length) = quoted(rest)?;
        rest = rest.get(length..)?;
        Some(text)
    })
}

/// Returns the unescaped string at the start of `text`, and its raw length.
pub(crate) fn quoted(text: &str) -> Option<(Cow<'_, str>, usize)> {
    let inner = text.strip_prefix('"')?;
    let mut has_escapes = false;
    let mut end = 0;
    loop {
        match memchr::memchr2(b'"', b'\\', inner.as_bytes().get(end..)?) {
            None => {
                end = inner.len();
                break;
            }
            Some(at) if inner.as_bytes().get(end + at) == Some(&b'"') => {
                end += at;
                break;
            }
            Some(at) => {
                has_escapes = true;
                end = (end + at + 2).min(inner.len());
            }
        }
    }
    // The line may be cut inside an escaped character.
    let raw = inner.get(..end)?;
    let value = if has_escapes { Cow::Owned(unescaped(raw)) } else { Cow::Borrowed(raw) };
    Some((value, (end + 2).min(text.len())))
}

/// Decodes the JSON and Go escapes in `text`.
pub(crate) fn unescaped(text: &str) -> String {
    let mut plain = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some(backslash) = rest.iter().position(|byte| *byte == b'\\') {
        plain.extend_from_slice(&rest[..backslash]);
        let Some((letter, after)) = rest[backslash + 1..].split_first() else {
            rest = &[];
            break;
        };

        rest = after;
        match letter {
            b'n' => plain.push(b'\n'),
            b't' => plain.push(b'\t'),
            b'r' => plain.push(b'\r'),
            b'u' => plain.extend(escaped_character(&mut rest).encode_utf8(&mut [0; 4]).bytes()),
            other => plain.push(*other),
        }
    }
    plain.extend_from_slice(rest);

    String::from_utf8(plain)
        .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into())
}

/// Consumes the four digits after `\u`, and the second half of a UTF-16 surrogate pair.
fn escaped_character(rest: &mut &[u8]) -> char {
    let unit = |digits: &[u8]| u16::from_str_radix(str::from_utf8(digits.get(..4)?).ok()?, 16).ok();
    let Some(first) = unit(rest) else { return char::REPLACEMENT_CHARACTER };
    *rest = &rest[4..];

    let second = rest.strip_prefix(b"\\u").and_then(unit);
    let character =
        char::decode_utf16([first].into_iter().chain(second)).next().and_then(Result::ok);
    if character.is_some_and(|character| character.len_utf16() == 2) {
        *rest = &rest[6..];
    }
    character.unwrap_or(char::REPLACEMENT_CHARACTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(text: &str) -> Vec<(String, String)> {
        JsonFields::new(text).map(|(key, value)| (key.into_owned(), value.into_owned())).collect()
    }

    fn pair(key: &str, value: &str) -> (String, String) {
        (key.to_owned(), value.to_owned())
    }

    #[test]
    fn fields_of_all_types_are_read() {
        let text = r#"{"a":"x \"y\" é","b": 12, "c":["p","q}"],"d":{"e":1},"f":true} more"#;
        let expected = [
            pair("a", "x \"y\" é"),
            pair("b", "12"),
            pair("c", r#"["p","q}"]"#),
            pair("d", r#"{"e":1}"#),
            pair("f", "true"),
        ];
        assert_eq!(fields(text), expected);
        let mut reader = JsonFields::new(text);
        while reader.next().is_some() {}
        assert_eq!(text.get(reader.read_bytes()..), Some(" more"));
        assert_eq!(texts(r#"["p","q}"]"#).collect::<Vec<_>>(), ["p", "q}"]);
    }

    #[test]
    fn a_truncated_object_yields_its_fields() {
        let text = r#"{"a":"x","b":"it is \u00e9 cut"}"#;
        for length in 0..text.len() {
            let Some(part) = text.get(..length) else { continue };
            if length > 9 {
                assert_eq!(fields(part).first(), Some(&pair("a", "x")), "{part}");
            }
        }
        assert_eq!(fields(r#"{"a":"x","b":"it is"#), [pair("a", "x"), pair("b", "it is")]);
    }
}
