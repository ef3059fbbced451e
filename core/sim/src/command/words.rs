//! The tokenizer for script lines.

use std::collections::VecDeque;
use std::time::Duration;

use crate::command::mistake::Mistake;

/// Iterates over the lines of a script, which may have a byte order mark and end in LF, CRLF or CR.
pub(crate) fn lines(script: &str) -> impl Iterator<Item = &str> {
    let lines = script.trim_start_matches('\u{feff}').lines();
    lines.flat_map(|line| line.trim_end_matches('\r').split('\r'))
}

/// The kind of a script line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Line<'a> {
    /// A blank line or a comment.
    Prose,
    /// The recorded output of a command.
    Arrow,
    /// A command with an optional label: `late: read n1 k`.
    Command { label: Option<&'a str>, words: Words<'a> },
}

impl<'a> Line<'a> {
    pub(crate) fn parse(raw: &'a str) -> Self {
        let line = raw.trim();
        if line.is_empty() || line.starts_with('#') {
            return Line::Prose;
        }
        if line.starts_with("->") {
            return Line::Arrow;
        }
        let mut words: VecDeque<&str> = line.split_whitespace().collect();
        let label = words.front().and_then(|word| word.strip_suffix(':'));
        if label.is_some() {
            words.pop_front();
        }
        Line::Command { label, words: Words { rest: words, has_default_region: false } }
    }
}

/// The remaining words of a line.
///
/// A key or value may begin with `#`, so a comment begins only where the command may end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Words<'a> {
    rest: VecDeque<&'a str>,
    /// Whether the line has left out a region, and so means the first.
    pub(crate) has_default_region: bool,
}

impl<'a> Words<'a> {
    /// Consumes the next word. `what` describes it in the error if it is missing.
    pub(crate) fn word(&mut self, what: &'static str) -> Result<&'a str, Mistake> {
        self.rest.pop_front().ok_or(Mistake::Missing(what))
    }

    /// The next word, unless it begins a comment.
    pub(crate) fn peek(&self) -> Option<&'a str> {
        self.rest.front().copied().filter(|word| !word.starts_with('#'))
    }

    /// Consumes the next word, which must be one of the given keywords.
    pub(crate) fn one_of(
        &mut self,
        what: &'static str,
        known: &[&'static str],
    ) -> Result<&'static str, Mistake> {
        let word = self.peek().unwrap_or_default();
        self.rest.pop_front();
        if is_bare_number(word) {
            return Err(Mistake::NoUnit(word.to_owned()));
        }
        known.iter().copied().find(|candidate| *candidate == word).ok_or_else(|| {
            Mistake::UnknownWord { word: word.to_owned(), what, known: known.join(", ") }
        })
    }

    /// Consumes the next word if it equals `word`.
    pub(crate) fn flag(&mut self, word: &str) -> bool {
        let is_next = self.rest.front() == Some(&word);
        if is_next {
            self.rest.pop_front();
        }
        is_next
    }

    /// Consumes the next word if it is `key=value`, and returns the value.
    pub(crate) fn option(&mut self, key: &str) -> Option<&'a str> {
        let value = self.rest.front()?.strip_prefix(key)?.strip_prefix('=')?;
        self.rest.pop_front();
        Some(value)
    }

    /// Removes the first `key=value` at or after position `from`, and returns the value.
    pub(crate) fn take_option(&mut self, from: usize, key: &str) -> Option<&'a str> {
        let value = |word: &'a str| word.strip_prefix(key)?.strip_prefix('=');
        let mut options = self.rest.iter().skip(from).take_while(|word| !word.starts_with('#'));
        let position = from + options.position(|word| value(word).is_some())?;
        value(self.rest.remove(position)?)
    }

    /// Consumes the next word if it is any `key=value`.
    pub(crate) fn any_option(&mut self) -> Option<(&'a str, &'a str)> {
        let option = self.peek()?.split_once('=')?;
        self.rest.pop_front();
        Some(option)
    }

    /// Consumes the next word if it is a duration.
    pub(crate) fn maybe_span(&mut self) -> Option<Duration> {
        let found = span(self.rest.front()?).ok()?;
        self.rest.pop_front();
        Some(found)
    }

    /// Consumes a key.
    pub(crate) fn key(&mut self) -> Result<Vec<u8>, Mistake> {
        unescaped(self.word("a key")?)
    }

    /// Whether a word at or after position `from` is `word` or `word=value`.
    pub(crate) fn has(&self, from: usize, word: &str) -> bool {
        let mut rest = self.rest.iter().skip(from).take_while(|word| !word.starts_with('#'));
        rest.any(|candidate| {
            candidate.strip_prefix(word).is_some_and(|end| end.is_empty() || end.starts_with('='))
        })
    }

    /// Consumes a duration.
    pub(crate) fn span(&mut self, what: &'static str) -> Result<Duration, Mistake> {
        span(self.word(what)?)
    }

    /// Consumes the next word if it is a region such as `r2`.
    pub(crate) fn region(&mut self) -> Option<u64> {
        let found = self.rest.front().and_then(|word| numbered(word, 'r'));
        if found.is_some() {
            self.rest.pop_front();
        }
        found
    }

    /// Consumes the rest of the line as text, up to a `#` that stands alone.
    pub(crate) fn rest(&mut self) -> String {
        let rest: Vec<&str> = self.rest.drain(..).take_while(|word| *word != "#").collect();
        rest.join(" ")
    }

    /// Fails if any word is left.
    pub(crate) fn end(&self) -> Result<(), Mistake> {
        match self.peek() {
            Some(word) if is_bare_number(word) => Err(Mistake::NoUnit(word.to_owned())),
            Some(word) => Err(Mistake::Unexpected(word.to_owned())),
            None => Ok(()),
        }
    }
}

/// Parses a number with a prefix: `n3` is 3.
pub(crate) fn numbered(word: &str, letter: char) -> Option<u64> {
    word.strip_prefix(letter)?.parse().ok()
}

/// Whether a word is a number without a unit, such as `25`.
fn is_bare_number(word: &str) -> bool {
    word.ends_with(|letter: char| letter.is_ascii_digit()) && word.chars().all(is_decimal)
}

fn is_decimal(letter: char) -> bool {
    letter.is_ascii_digit() || letter == '.'
}

/// Parses a duration: `2m`, `25ms`, `1.5s`, `500us`, `100µs` or `10ns`.
pub(crate) fn span(word: &str) -> Result<Duration, Mistake> {
    if is_bare_number(word) {
        return Err(Mistake::NoUnit(word.to_owned()));
    }

    let what = "a duration, such as 25ms or 1.5s; the units are m, s, ms, us and ns";
    let ns = nanoseconds(word).ok_or_else(|| Mistake::BadForm { word: word.to_owned(), what })?;
    Ok(Duration::from_nanos(ns))
}

/// Converts a duration exactly. Returns `None` unless it is a `u64` of nanoseconds, as simulated time is.
fn nanoseconds(word: &str) -> Option<u64> {
    let (number, unit) = word.split_at(word.find(|letter| !is_decimal(letter))?);
    if matches!(unit, "m" | "min") {
        return nanoseconds(&format!("{number}s"))?.checked_mul(60);
    }

    let decimals = match unit {
        "s" => 9,
        "ms" => 6,
        // The micro sign, and the Greek letter that looks the same.
        "us" | "\u{b5}s" | "\u{3bc}s" => 3,
        "ns" => 0,
        _ => return None,
    };

    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = fraction.trim_end_matches('0');
    if !is_bare_number(number) || fraction.len() > decimals {
        return None;
    }
    format!("{whole}{fraction:0<decimals$}").parse().ok()
}

/// Formats a duration in the largest unit that represents it exactly.
pub(crate) fn format_duration(span: Duration) -> String {
    let ns = span.as_nanos();
    let units = [("ms", 1_000_000), ("us", 1_000), ("ns", 1)];
    let fitting = units.into_iter().find(|(_, size)| ns.is_multiple_of(*size));
    let (unit, size) = fitting.unwrap_or(("ns", 1));
    format!("{}{unit}", ns / size)
}

/// The escape for an empty byte string.
const EMPTY: &str = "\\empty";
/// Minimum length of a run of equal bytes that is run-length encoded.
const RUN_MIN: usize = 9;
/// Maximum decoded size of a word, in bytes.
const WORD_MAX: usize = 1 << 20;

/// Decodes a key or value: `\x00` is a byte, `a\*300` repeats the preceding byte 300 times, and
/// `\empty` is the empty string.
pub(crate) fn unescaped(word: &str) -> Result<Vec<u8>, Mistake> {
    let what = "text, in which \\x and two digits stand for any other byte, \\* and a count for that many of \
                the byte before (a million at most), and \\empty for nothing";
    let bad = || Mistake::BadForm { word: word.to_owned(), what };
    if word == EMPTY {
        return Ok(Vec::new());
    }
    let (mut bytes, mut rest) = (Vec::with_capacity(word.len()), word);
    while let Some((before, after)) = rest.split_once('\\') {
        bytes.extend_from_slice(before.as_bytes());
        if let Some(after) = after.strip_prefix('*') {
            let end = after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
            let count: usize = after[..end].parse().map_err(|_| bad())?;
            let last = bytes.pop().ok_or_else(bad)?;
            if count > WORD_MAX.saturating_sub(bytes.len()) {
                return Err(bad());
            }
            bytes.resize(bytes.len() + count, last);
            rest = &after[end..];
        } else {
            let digits = after.strip_prefix('x').and_then(|after| after.get(..2));
            bytes.push(u8::from_str_radix(digits.ok_or_else(bad)?, 16).map_err(|_| bad())?);
            rest = &after[3..];
        }
    }
    bytes.extend_from_slice(rest.as_bytes());
    Ok(bytes)
}

/// Encodes bytes as one word; the inverse of [`unescaped`].
pub(crate) fn escaped(bytes: &[u8]) -> String {
    if bytes.is_empty() {
        return EMPTY.to_owned();
    }
    let (mut word, mut is_behind_count) = (String::with_capacity(bytes.len()), false);
    for row in bytes.chunk_by(|one, other| one == other) {
        let byte = row[0];
        let is_plain = byte.is_ascii_graphic() && byte != b'\\';
        let written = match is_plain && !(is_behind_count && byte.is_ascii_digit()) {
            true => char::from(byte).to_string(),
            false => format!("\\x{byte:02x}"),
        };
        is_behind_count = row.len() >= RUN_MIN;
        match is_behind_count {
            true => word.push_str(&format!("{written}\\*{}", row.len())),
            false => word.push_str(&written.repeat(row.len())),
        }
    }
    word
}

/// Parses a number.
pub(crate) fn number<T: std::str::FromStr>(word: &str) -> Result<T, Mistake> {
    let what = "a number in the range of this setting";
    word.parse().map_err(|_| Mistake::BadForm { word: word.to_owned(), what })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_comment_output_or_command() {
        assert_eq!(Line::parse("  "), Line::Prose);
        assert_eq!(Line::parse("# read n1 k"), Line::Prose);
        assert_eq!(Line::parse("  -> v1"), Line::Arrow);
        let Line::Command { label, mut words } = Line::parse("late: read n1 k  50ms") else {
            panic!("a command");
        };
        assert_eq!(label, Some("late"));
        assert_eq!(words.word("a command"), Ok("read"));
        assert_eq!((words.word("a node"), words.word("a key")), (Ok("n1"), Ok("k")));
        assert_eq!(words.maybe_span(), Some(Duration::from_millis(50)));
        assert_eq!(words.end(), Ok(()));
        assert_eq!(words.word("a value"), Err(Mistake::Missing("a value")));
    }

    #[test]
    fn durations_need_units() {
        assert_eq!(span("2s"), Ok(Duration::from_secs(2)));
        assert_eq!(span("1.5m"), Ok(Duration::from_secs(90)));
        assert_eq!(span("2min"), Ok(Duration::from_secs(120)));
        assert_eq!(span("7us"), Ok(Duration::from_micros(7)));
        assert_eq!(span("1.5ms"), Ok(Duration::from_micros(1_500)));
        assert_eq!(span("0.000000001s"), Ok(Duration::from_nanos(1)));
        for bad in
            ["", "25", "ms", "-1ms", "1.5", "1.5ns", "1.2.3ms", ".ms", "3h", "99999999999999s"]
        {
            assert!(span(bad).is_err(), "{bad}");
        }
    }
    #[test]
    fn escaping_round_trips() {
        let keys: [&[u8]; 7] =
            [b"", b"m\0", b"\\empty", "f\u{fc}r".as_bytes(), &[b'a'; 4097], &[0xff; 12], b"a b"];
        for key in keys {
            let word = escaped(key);
            assert!(word.len() < 40 && !word.contains(' '), "{word}");
            assert_eq!(unescaped(&word).as_deref(), Ok(key), "{word}");
        }
        let counted = [&[b'x'; 20][..], b"7"].concat();
        assert_eq!(unescaped(&escaped(&counted)), Ok(counted), "a digit behind a count");
        assert_eq!(unescaped("a\\x62"), Ok(b"ab".to_vec()));
        for bad in ["\\", "\\y", "\\x4", "\\*3", "a\\*", "a\\*9999999", "a\\*99999999999999999999"]
        {
            assert!(unescaped(bad).is_err(), "{bad}");
        }
    }
}
