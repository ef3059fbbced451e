//! A lenient parser for JSON and debug output: `console.log` of Node.js, `print` of Python,
//! `inspect` of Ruby and `{:?}` of Rust. It accepts unquoted keys, single quotes and Kibana's
//! triple-quoted strings, and omits placeholders (`undefined`, `None`, `[Circular *1]`).
//!
//! No JSON library reads these console exporters. It accepts almost anything, so it is only used for
//! inputs without a strict format.

use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Value};

use super::interner::Interner;

/// Maximum nesting depth of objects and arrays.
const MAX_DEPTH: usize = 128;

/// Placeholders that Node.js prints for an object that is too deep or was already printed.
const MARKERS: [&[u8]; 6] = [b"Object", b"Array", b"Circular", b"Function", b"Getter", b"Symbol"];

/// Wrappers in Rust's debug output: `String(Owned("a"))`.
const RUST_WRAPPERS: [&str; 9] =
    ["Some", "String", "Static", "Owned", "RefCounted", "I64", "F64", "Bool", "TraceState"];

const THREE_QUOTES: &[u8] = b"\"\"\"";

/// A cursor of the lenient parser.
pub struct LenientParser<'a, 'b> {
    bytes: &'a [u8],
    pub at: usize,
    interner: &'b mut Interner,
    depth: usize,
}

impl<'a, 'b> LenientParser<'a, 'b> {
    pub fn new(bytes: &'a [u8], at: usize, interner: &'b mut Interner) -> Self {
        LenientParser { bytes, at, interner, depth: 0 }
    }

    fn peek(&mut self) -> Parsed<u8> {
        while let Some(byte) = self.bytes.get(self.at) {
            match byte {
                b' ' | b'\n' | b'\r' | b'\t' => self.at += 1,
                // A comment that marks omitted content: `// ...`
                b'/' if self.bytes[self.at..].starts_with(b"//") => {
                    let rest = &self.bytes[self.at..];
                    let end = memchr::memchr(b'\n', rest);
                    self.at += end.ok_or_else(|| Fault::cut(self.bytes.len()))?;
                }
                byte => return Ok(*byte),
            }
        }
        Err(Fault::cut(self.bytes.len()))
    }

    /// Parses the next value; returns `None` for a placeholder.
    pub fn value(&mut self) -> Parsed<Option<Value>> {
        match self.peek()? {
            b'{' => self.object().map(Some),
            b'[' => self.list(),
            quote @ (b'"' | b'\'' | b'`') => {
                let mut text = self.string(quote)?;
                // Node.js splits long strings: 'a' + 'b'.
                while let Ok(b'+') = self.peek() {
                    self.at += 1;
                    let quote = self.peek()?;
                    text.push_str(&self.string(quote)?);
                }
                Ok(Some(Value::Str(self.interner.text(&text))))
            }
            b'#' => self.object_of_ruby().map(Some),
            // `:server`, a symbol of Ruby
            b':' => {
                self.at += 1;
                self.word()
            }
            b'<' => {
                let text = self.until(b'>')?;
                // `<ref *1> Span {`: others refer to the object.
                let is_referred_to = text.starts_with("ref *");
                match self.peek() {
                    Ok(b'{') => self.object().map(Some),
                    Ok(b'[') if is_referred_to => self.list(),
                    Ok(byte) if is_referred_to && byte.is_ascii_alphabetic() => self.word(),
                    _ => Ok(Some(Value::Str(self.interner.text(&text)))),
                }
            }
            b'-' | b'+' | b'.' | b'0'..=b'9' => self.number().map(Some),
            byte if byte.is_ascii_alphabetic() || matches!(byte, b'_' | b'$') => self.word(),
            // The chunk may end inside a literal `\n` between two objects.
            b'\\' if self.at + 1 == self.bytes.len() => Err(Fault::cut(self.bytes.len())),
            _ => Err(self.unexpected("a value")),
        }
    }

    fn unexpected(&self, expected: &str) -> Box<Fault> {
        let found = self.bytes.get(self.at).map_or(' ', |byte| char::from(*byte));
        Fault::syntax(self.at, format!("found {found:?}, expected {expected}"))
    }

    fn enter(&mut self) -> Parsed<()> {
        self.depth += 1;
        match self.depth > MAX_DEPTH {
            true => Err(Fault::syntax(
                self.at,
                format!("recursion limit: nested more than {MAX_DEPTH} deep"),
            )),
            false => Ok(()),
        }
    }

    fn object(&mut self) -> Parsed<Value> {
        self.at += 1;
        self.enter()?;
        let mut entries = Vec::new();
        loop {
            match self.peek()? {
                b'}' => break,
                b',' => self.at += 1,
                // `... 2 more items`
                b'.' => drop(self.token(|byte| !matches!(byte, b'}' | b'\n'))?),
                _ => {
                    let key = self.key()?;
                    // `"tracestate" : ,`
                    if matches!(self.peek()?, b',' | b'}') {
                        continue;
                    }
                    if let Some(value) = self.value()? {
                        entries.push(Attribute { key: self.interner.text(&key), value });
                    }
                }
            }
        }
        self.at += 1;
        self.depth -= 1;
        Ok(entries.into())
    }

    /// Parses `#<struct Span name="a">` or `#<Span:0x05 @name="a">`.
    fn object_of_ruby(&mut self) -> Parsed<Value> {
        let head = self.token(|byte| !matches!(byte, b' ' | b'\n' | b'\r' | b'>'))?;
        if head == "#<struct" {
            self.peek()?;
            self.token(|byte| !matches!(byte, b' ' | b'\n' | b'\r' | b'>'))?;
        }
        self.enter()?;
        let mut entries = Vec::new();
        loop {
            match self.peek()? {
                b'>' => break,
                b',' => self.at += 1,
                // `...>`: it was printed before.
                b'.' => drop(self.token(|byte| byte == b'.')?),
                _ => {
                    let key = self.token(|byte| !matches!(byte, b'=' | b'>' | b','))?;
                    if self.peek()? != b'=' {
                        continue;
                    }
                    self.at += 1;
                    if let Some(value) = self.value()? {
                        let key = self.interner.text(key.trim().trim_start_matches('@'));
                        entries.push(Attribute { key, value });
                    }
                }
            }
        }
        self.at += 1;
        self.depth -= 1;
        Ok(entries.into())
    }

    /// Parses a key and its separator: `:`, or `=>` in a printed map.
    fn key(&mut self) -> Parsed<String> {
        let key = match self.peek()? {
            quote @ (b'"' | b'\'') => self.string(quote)?,
            b'[' => self.until(b']')?,
            // `:key=>`, a symbol of Ruby
            b':' => {
                self.at += 1;
                self.token(|byte| !matches!(byte, b' ' | b'=' | b'}' | b',' | b'\n'))?
            }
            // `Static("key"):`, as Rust prints it
            _ if [&b"Static("[..], b"Owned("]
                .iter()
                .any(|prefix| self.bytes[self.at..].starts_with(prefix)) =>
            {
                self.word()?.as_ref().and_then(Value::as_str).unwrap_or_default().to_owned()
            }
            _ => self.token(|byte| !matches!(byte, b':' | b'=' | b'{' | b'}' | b',' | b'\n'))?,
        };
        match self.peek()? {
            b':' => self.at += 1,
            b'=' if self.bytes.get(self.at + 1) == Some(&b'>') => self.at += 2,
            _ => return Err(self.unexpected("`:`")),
        }
        Ok(key.trim().to_owned())
    }

    fn list(&mut self) -> Parsed<Option<Value>> {
        let inside = &self.bytes[self.at + 1..];
        if MARKERS.iter().any(|marker| inside.starts_with(marker)) {
            self.until(b']')?;
            // `[Object: null prototype] {`
            return if let Ok(b'{') = self.peek() { self.object().map(Some) } else { Ok(None) };
        }
        self.at += 1;
        self.enter()?;
        let mut values = Vec::new();
        loop {
            match self.peek()? {
                b']' => break,
                b',' => self.at += 1,
                b'.' => drop(self.token(|byte| !matches!(byte, b']' | b'\n'))?),
                _ => {
                    let start = self.at;
                    let value = self.value()?;
                    // Later elements must keep their index, since arrays may be table rows.
                    let is_null = ["null", "None"]
                        .iter()
                        .any(|null| self.bytes[start..self.at].starts_with(null.as_bytes()));
                    let null = || Value::Str(self.interner.text(""));
                    values.extend(value.or_else(|| is_null.then(null)));
                }
            }
        }
        self.at += 1;
        self.depth -= 1;
        Ok(Some(values.into()))
    }

    /// Consumes the text between the current byte and `end`.
    fn until(&mut self, end: u8) -> Parsed<String> {
        self.at += 1;
        let text = self.token(|byte| byte != end)?;
        self.at += 1;
        Ok(text)
    }

    /// Consumes bytes while they match `is_part`. At the end of the text, more may follow.
    fn token(&mut self, is_part: impl Fn(u8) -> bool) -> Parsed<String> {
        let rest = &self.bytes[self.at..];
        let length = rest.iter().position(|byte| !is_part(*byte));
        let length = length.ok_or_else(|| Fault::cut(self.bytes.len()))?;
        self.at += length;
        Ok(String::from_utf8_lossy(&rest[..length]).into_owned())
    }

    fn string(&mut self, quote: u8) -> Parsed<String> {
        if !matches!(quote, b'"' | b'\'' | b'`') {
            return Err(self.unexpected("a text in quotes"));
        }
        if quote == b'"' && self.bytes[self.at..].starts_with(THREE_QUOTES) {
            return self.text_in_three_quotes();
        }
        let mut text = Vec::new();
        self.at += 1;
        loop {
            let byte = *self.bytes.get(self.at).ok_or_else(|| Fault::cut(self.bytes.len()))?;
            self.at += 1;
            match byte {
                b'\\' => self.escape(&mut text)?,
                byte if byte == quote => break,
                byte => text.push(byte),
            }
        }
        Ok(String::from_utf8(text)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
    }

    /// Parses a triple-quoted string, which has no escapes.
    fn text_in_three_quotes(&mut self) -> Parsed<String> {
        let start = self.at + THREE_QUOTES.len();
        let length = memchr::memmem::find(&self.bytes[start..], THREE_QUOTES);
        let end = start + length.ok_or_else(|| Fault::cut(self.bytes.len()))?;
        self.at = end + THREE_QUOTES.len();
        Ok(String::from_utf8_lossy(&self.bytes[start..end]).into_owned())
    }

    fn escape(&mut self, text: &mut Vec<u8>) -> Parsed<()> {
        let byte = *self.bytes.get(self.at).ok_or_else(|| Fault::cut(self.bytes.len()))?;
        self.at += 1;
        let code = match byte {
            b'n' => '\n',
            b't' => '\t',
            b'r' => '\r',
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'v' => '\u{b}',
            // Only Ruby has these two.
            b'a' => '\u{7}',
            b'e' => '\u{1b}',
            b'x' => char::from(self.hexadecimal(2)? as u8),
            b'u' if self.bytes.get(self.at).is_none_or(u8::is_ascii_hexdigit) => {
                let high = self.hexadecimal(4)?;
                let is_half = (0xd800..0xdc00).contains(&high);
                if is_half && self.bytes[self.at..].starts_with(b"\\u") {
                    self.at += 2;
                    let low = self.hexadecimal(4)?;
                    let code =
                        0x10000 + ((high - 0xd800) << 10) + (low.wrapping_sub(0xdc00) & 0x3ff);
                    char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER)
                } else {
                    char::from_u32(high).unwrap_or(char::REPLACEMENT_CHARACTER)
                }
            }
            byte => {
                // Some producers write Windows paths unescaped: `C:\Users`.
                if byte.is_ascii_alphanumeric() {
                    text.push(b'\\');
                }
                text.push(byte);
                return Ok(());
            }
        };
        text.extend_from_slice(code.encode_utf8(&mut [0; 4]).as_bytes());
        Ok(())
    }

    fn hexadecimal(&mut self, digits: usize) -> Parsed<u32> {
        let text = self.bytes.get(self.at..self.at + digits);
        let text = text.ok_or_else(|| Fault::cut(self.bytes.len()))?;
        let number =
            std::str::from_utf8(text).ok().and_then(|text| u32::from_str_radix(text, 16).ok());
        let number = number.ok_or_else(|| self.unexpected("hexadecimal digits"))?;
        self.at += digits;
        Ok(number)
    }

    /// Parses a number or an unquoted date.
    fn number(&mut self) -> Parsed<Value> {
        let text = self.token(|byte| {
            byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'+' | b'.' | b':' | b'_')
        })?;
        let digits = text.strip_suffix('n').unwrap_or(&text);
        if let Ok(number) = digits.parse() {
            return Ok(Value::Int(number));
        }
        // A double would round an id.
        let is_id = digits.len() >= 16 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        match digits.parse() {
            Ok(number) if !is_id => Ok(Value::Double(number)),
            _ => Ok(Value::Str(self.interner.text(digits))),
        }
    }

    /// Parses `(value)`, or the first of several values.
    fn in_parentheses(&mut self) -> Parsed<Option<Value>> {
        self.at += 1;
        self.enter()?;
        let mut first = None;
        loop {
            match self.peek()? {
                b')' => break,
                b',' => self.at += 1,
                _ => first = first.or(self.value()?),
            }
        }
        self.at += 1;
        self.depth -= 1;
        Ok(first)
    }

    /// Parses a bare word: a value, or a type name before one.
    fn word(&mut self) -> Parsed<Option<Value>> {
        let text = self.token(|byte| {
            byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | b'.' | b'-')
        })?;
        let value = match &*text {
            "true" | "True" => Value::Bool(true),
            "false" | "False" => Value::Bool(false),
            "null" | "None" | "undefined" | "nil" => return Ok(None),
            "NaN" => Value::Double(f64::NAN),
            "Infinity" => Value::Double(f64::INFINITY),
            _ => {
                if let Ok(b'(') = self.peek() {
                    if RUST_WRAPPERS.contains(&&*text) {
                        return self.in_parentheses();
                    }
                    // `Map(1) {`, `Array(3) [`
                    self.until(b')')?;
                }
                return match self.peek() {
                    // A Rust status is identified by its variant name alone.
                    Ok(b'{') if text == "Error" => {
                        let Value::Map(error_fields) = self.object()? else { return Ok(None) };
                        let code = Attribute { key: "code".into(), value: Value::Str(text.into()) };
                        Ok(Some(
                            error_fields.iter().cloned().chain([code]).collect::<Vec<_>>().into(),
                        ))
                    }
                    Ok(b'{') => self.object().map(Some),
                    Ok(b'[') => self.list(),
                    _ => Ok(Some(Value::Str(self.interner.text(&text)))),
                };
            }
        };
        Ok(Some(value))
    }
}

#[cfg(test)]
mod tests;
