//! Reads the fields of a JSON object in a line of a log, also if the line was cut off: what is whole
//! before that counts.

use std::borrow::Cow;

/// The fields of the outermost object that `text` begins with, in order. A text value is given without
/// its quotes and escapes, any other one as it stands.
pub(super) struct JsonFields<'a> {
    text: &'a str,
    at: usize,
    is_closed: bool,
    /// Whether the text ended inside the last value that was returned.
    is_last_value_cut: bool,
}

impl<'a> JsonFields<'a> {
    /// `text` begins with a bracket.
    pub(super) fn new(text: &'a str) -> Self {
        JsonFields { text, at: 1, is_closed: false, is_last_value_cut: false }
    }

    /// Collects the fields, and returns whether the text ends inside the object. A number, time or id
    /// that was cut is dropped, since `"took":"119` would be 119 seconds; of prose the start is kept.
    pub(super) fn collect_intact(mut self) -> (Vec<<Self as Iterator>::Item>, bool) {
        /// The longest mark that a pager puts at the cut.
        const MARK_BYTES: usize = 3;
        let mut fields: Vec<_> = self.by_ref().collect();
        let is_token = |value: &str| !value.starts_with(['[', '{']) && !value.contains(' ');
        if self.is_last_value_cut {
            fields.pop_if(|(_, value)| is_token(value.trim_end()));
        }
        (fields, !self.is_closed && self.text.trim_end().len() <= self.at + MARK_BYTES)
    }

    /// How many bytes were read: those of the object, once there are no more fields.
    pub(super) fn read_bytes(&self) -> usize {
        self.at.min(self.text.len())
    }

    fn pass(&mut self, signs: &[u8]) {
        let bytes = self.text.as_bytes();
        while bytes.get(self.at).is_some_and(|it| signs.contains(it)) {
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
                let is_end = |it: &u8| matches!(it, b',' | b'}' | b']') || it.is_ascii_whitespace();
                while bytes.get(self.at).is_some_and(|it| !is_end(it)) {
                    self.at += 1;
                }
                self.text.get(from..self.at).map(Cow::Borrowed)
            }
        }
    }

    /// The text in quotes that begins here, without its escapes; up to the end if it was cut off.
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
        self.is_last_value_cut = self.at >= self.text.len() && !self.text.ends_with('"');
        Some((key, value))
    }
}

/// The elements of a list, each with where it begins. A text is given without its quotes and escapes.
pub(super) struct JsonItems<'a>(JsonFields<'a>);

impl<'a> JsonItems<'a> {
    /// `text` begins with a bracket.
    pub(super) fn new(text: &'a str) -> Self {
        JsonItems(JsonFields::new(text))
    }

    /// Values that follow one another without a list around them.
    pub(super) fn following(text: &'a str) -> Self {
        JsonItems(JsonFields { at: 0, ..JsonFields::new(text) })
    }

    /// How many bytes were read.
    pub(super) fn read_bytes(&self) -> usize {
        self.0.read_bytes()
    }
}

impl<'a> Iterator for JsonItems<'a> {
    type Item = (usize, Cow<'a, str>);

    fn next(&mut self) -> Option<Self::Item> {
        self.0.pass(b" \t\r\n,");
        let from = self.0.at;
        let value = self.0.value()?;
        (self.0.at > from).then_some((from, value))
    }
}

/// The texts of a list of texts, such as `["a","b"]`.
pub(super) fn texts(list: &str) -> impl Iterator<Item = Cow<'_, str>> {
    let mut rest = list.strip_prefix('[').unwrap_or(list);
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches([' ', ',']);
        let (text, length) = quoted(rest)?;
        rest = rest.get(length..)?;
        Some(text)
    })
}

/// The text in quotes that `text` begins with, without its escapes, and how long it is with them.
pub(super) fn quoted(text: &str) -> Option<(Cow<'_, str>, usize)> {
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
    // A cut can stand inside a letter that was escaped.
    let raw = inner.get(..end)?;
    let value = if has_escapes { Cow::Owned(unescaped(raw)) } else { Cow::Borrowed(raw) };
    Some((value, (end + 2).min(text.len())))
}

/// `text` without the escapes of JSON and Go.
fn unescaped(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter != '\\' {
            plain.push(letter);
            continue;
        }
        match letters.next() {
            Some('n') => plain.push('\n'),
            Some('t') => plain.push('\t'),
            Some('r') => plain.push('\r'),
            Some('u') => {
                let digits = letters.as_str().get(..4).unwrap_or_default();
                let letter = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32);
                plain.push(letter.unwrap_or(char::REPLACEMENT_CHARACTER));
                letters = letters.as_str().get(digits.len()..).unwrap_or_default().chars();
            }
            Some(other) => plain.push(other),
            None => {}
        }
    }
    plain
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
    fn an_object_that_is_cut_off_gives_what_is_there() {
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
