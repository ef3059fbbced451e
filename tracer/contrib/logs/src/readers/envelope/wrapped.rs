//! Rejoins log records that a terminal, an editor or a mail program wrapped over several lines.
//!
//! A JSON record continues until its object closes. A text record continues if its line is full,
//! which means that the first word of the next line would not have fitted, and that line does not
//! begin like a record. The width and the kind of wrapping are inferred once, from the start of the
//! file.

use std::borrow::Cow;

use raftlens_metrics::readers::is_dump;

use super::prefix::{begins_payload, has_source, starts_with_time};

/// Sample size in bytes: the prefix that format detection always has.
const SAMPLE_BYTES: usize = 64 << 10;
/// The range of widths of terminals, in characters.
pub(super) const MIN_WIDTH: usize = 40;
const MAX_WIDTH: usize = 400;
/// Limit for the continuation lines of one record: 20 KB at 80 columns.
const MAX_LINES: usize = 256;

/// The line wrapping of a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wrapping {
    /// In characters.
    width: usize,
    /// Whether text records are wrapped, and not only JSON records.
    wraps_text: bool,
    style: Style,
}

/// Where lines were broken, which decides what is put between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// At a column, like `fold`; a trailing space may have been trimmed.
    Column,
    /// After a space, which was kept, like `fold -s`.
    BehindSpaces,
    /// At a space, which was dropped, or after a hyphen, like `fmt`.
    Words,
    /// Like `Words`, and also inside words that are longer than a line.
    WordsAndLongWords,
}

impl Wrapping {
    /// Infers the wrapping of the file that begins with `prefix`; `None` if it is not wrapped.
    /// `score` says how much can be read from a sample that is rejoined in a candidate's style.
    pub(crate) fn detect(
        prefix: &[u8],
        score: impl Fn(Wrapping, &[u8]) -> usize,
    ) -> Option<Wrapping> {
        // The samples of one series have almost the same length, as wrapped lines do.
        if is_dump(prefix) {
            return None;
        }

        let lines = sample_lines(prefix);
        // A line without a space may be one word that overflows.
        let breakable = |line: &&Cow<'_, str>| line.trim().contains(' ');
        let text_width = lines.iter().filter(breakable).map(|line| width(line)).max().unwrap_or(0);
        let wraps_text = (MIN_WIDTH..=MAX_WIDTH).contains(&text_width);
        let mut wrapping = Wrapping { width: text_width, wraps_text, style: Style::Column };
        let mut continued = wrapping.continued_lines(&lines);
        // Stack traces and SQL also span lines, but those are seldom full.
        let strays = lines.iter().filter(|line| !line.is_empty() && !begins_record(line)).count();
        if strays == 0 || 2 * continued.len() < strays || continued.len() == 1 && strays > 1 {
            wrapping.wraps_text = false;
            continued = wrapping.continued_lines(&lines);
        }
        let widest = continued.iter().map(|line| width(line)).max()?;
        let is_most = |test: &dyn Fn(&str) -> bool, percent: usize| {
            100 * continued.iter().filter(|line| test(line)).count() >= percent * continued.len()
        };
        let is_json = lines.iter().any(|line| has_open_object(line));
        let is_aligned = is_most(&|line| width(line) + 2 >= widest, 90);
        let likely = if is_aligned && (is_json || continued.len() > 2) {
            Style::Column
        } else if is_most(&|line| line.ends_with(' '), 30) {
            Style::BehindSpaces
        } else if widest <= text_width && is_most(&|line| width(line) == text_width, 30) {
            Style::WordsAndLongWords
        } else {
            Style::Words
        };
        // Of equal scores, `max_by_key` prefers the last.
        let candidates = [Style::Column, Style::Words, likely].map(|style| Wrapping {
            width: match style {
                Style::Column if wrapping.wraps_text => widest.max(text_width),
                Style::Column => widest,
                _ => text_width,
            },
            style,
            ..wrapping
        });
        let sample = &prefix[..prefix.len().min(SAMPLE_BYTES)];
        candidates.into_iter().max_by_key(|candidate| score(*candidate, sample))
    }

    /// Returns the complete records at the start of `bytes`, one a line, how many bytes they took,
    /// and how many were joined. Empty lines follow a joined record, so that all lines keep their numbers.
    pub(crate) fn unwrap(&self, bytes: &[u8], is_end: bool) -> (String, usize, usize) {
        let raw: Vec<&[u8]> = bytes.split_inclusive(|byte| *byte == b'\n').collect();
        let lines: Vec<Cow<'_, str>> = raw.iter().map(|line| text_of(line)).collect();
        let end = if is_end { lines.len() } else { lines.len().saturating_sub(MAX_LINES + 1) };
        let (mut text, mut index) = (String::with_capacity(bytes.len() + 1), 0);
        let mut joined = 0;
        while index < end {
            let count = self.continuation_lines(&lines[index..]);
            joined += usize::from(count > 0);
            text.push_str(&lines[index]);
            for pair in lines[index..=index + count].windows(2) {
                text.extend(self.lost_space(&pair[0], &pair[1]).then_some(' '));
                // Word wrapping may indent the lines that it continues.
                let is_verbatim = matches!(self.style, Style::Column | Style::BehindSpaces);
                text.push_str(if is_verbatim { &pair[1] } else { pair[1].trim_start() });
            }
            text.extend(std::iter::repeat_n('\n', count + 1));
            index += count + 1;
        }
        (text, raw[..index].iter().map(|line| line.len()).sum(), joined)
    }

    /// Returns the lines that continue in the next one.
    fn continued_lines<'a>(&self, lines: &'a [Cow<'_, str>]) -> Vec<&'a str> {
        let (mut continued, mut index) = (Vec::new(), 0);
        while index < lines.len() {
            let count = self.continuation_lines(&lines[index..]);
            continued.extend(lines[index..index + count].iter().map(|line| &**line));
            index += count + 1;
        }
        continued
    }

    /// Returns how many lines after the first one belong to its record.
    fn continuation_lines(&self, lines: &[Cow<'_, str>]) -> usize {
        let lines = &lines[..lines.len().min(MAX_LINES + 1)];
        let mut count = 0;
        loop {
            let Some(line) = lines.get(count) else { return 0 };
            if let Some(more) = lines_until_closed(line, &lines[count + 1..]) {
                return count + more;
            }
            match lines.get(count + 1) {
                Some(next) if self.continues_text(line, next) => count += 1,
                _ => return count,
            }
        }
    }

    fn continues_text(&self, line: &str, next: &str) -> bool {
        let is_full = || width(line) + 1 + width(first_word(next)) > self.width;
        let fits = || width(line) <= self.width || !line.trim().contains(' ');
        // A timestamp in a field may happen to begin a line.
        let expects_time = line.trim_end().ends_with([':', '(']) && starts_with_time(next);
        self.wraps_text
            && !line.is_empty()
            && !next.is_empty()
            && is_full()
            && fits()
            && (!begins_record(next) || expects_time && !line.contains("Trace["))
    }

    /// Returns whether a space stood where `line` was broken.
    fn lost_space(&self, line: &str, next: &str) -> bool {
        let is_hyphenated =
            line.strip_suffix('-').is_some_and(|rest| rest.ends_with(char::is_alphabetic));
        let is_at_space = !line.ends_with(' ') && !is_hyphenated;
        match self.style {
            Style::Column => width(line) + 1 == self.width,
            Style::BehindSpaces => false,
            Style::Words => is_at_space,
            Style::WordsAndLongWords => {
                let last_word = line.rsplit(' ').next().unwrap_or(line);
                let is_long = width(last_word) + width(first_word(next)) > self.width;
                is_at_space && !(is_long && width(line) == self.width)
            }
        }
    }
}

/// Returns the number of `next` lines up to the end of the JSON object that `line` leaves open;
/// `None` if there is no such object, or if another record begins first.
fn lines_until_closed(line: &str, next: &[Cow<'_, str>]) -> Option<usize> {
    let object = &line[line.find("{\"")?..];
    let mut nesting = Nesting::default();
    if nesting.closes_in(object) {
        return None;
    }
    let first_key = object.split_inclusive(':').next().filter(|key| key.ends_with(':'));
    let mut previous = line;
    for (count, more) in (1..).zip(next) {
        let is_new_object = first_key.is_some_and(|key| more.contains(key));
        let is_new_line = starts_with_time(more) && !nesting.is_in_string;
        let is_new_line = is_new_line && !previous.ends_with(':');
        if more.is_empty() || is_new_object || is_new_line {
            return None;
        }
        if nesting.closes_in(more) {
            return Some(count);
        }
        previous = more;
    }
    None
}

/// Tracks the braces and strings of a JSON object over several pieces of text.
#[derive(Default)]
struct Nesting {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Nesting {
    /// Consumes `text` and returns whether the outermost object closes in it.
    fn closes_in(&mut self, text: &str) -> bool {
        for byte in text.bytes() {
            match byte {
                _ if std::mem::take(&mut self.is_escaped) => {}
                b'\\' => self.is_escaped = true,
                b'"' => self.is_in_string = !self.is_in_string,
                _ if self.is_in_string => {}
                b'{' => self.depth += 1,
                b'}' if self.depth <= 1 => return true,
                b'}' => self.depth -= 1,
                _ => {}
            }
        }
        false
    }
}

/// Returns whether a JSON object begins in `line` and does not end there.
pub(super) fn has_open_object(line: &str) -> bool {
    line.find("{\"").is_some_and(|start| !Nesting::default().closes_in(&line[start..]))
}

/// Returns whether `line` begins like a record of any supported log.
pub(crate) fn begins_record(line: &str) -> bool {
    // journald marks the start of its output and each boot.
    line.starts_with("-- ") || begins_payload(line) || has_source(line)
}

/// Returns the complete lines at the start of a file.
pub(super) fn sample_lines(prefix: &[u8]) -> Vec<Cow<'_, str>> {
    let sample = match prefix.get(..SAMPLE_BYTES) {
        Some(sample) => &sample[..memchr::memrchr(b'\n', sample).unwrap_or(0)],
        None => prefix,
    };
    sample.split_inclusive(|byte| *byte == b'\n').map(text_of).collect()
}

fn text_of(line: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(line))
}

/// Returns the number of characters.
pub(super) fn width(text: &str) -> usize {
    text.chars().count()
}

fn first_word(text: &str) -> &str {
    text.split_whitespace().next().unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHOLE: &str = r#"Jan 06 09:11:48 cp2 k3s[3]: {"level":"warn","msg":"apply request took too long","took":"562ms"}"#;

    fn is_wrapped(text: &[u8]) -> bool {
        Wrapping::detect(text, |_, _| 0).is_some()
    }

    fn unwrapped(text: &str) -> String {
        let wrapping = Wrapping::detect(text.as_bytes(), |_, _| 0);
        wrapping.map_or(text.to_owned(), |wrapping| wrapping.unwrap(text.as_bytes(), true).0)
    }

    #[test]
    fn a_record_is_put_together_whatever_its_width_was() {
        let long = format!(r#"{{"level":"info","msg":"{}"}}"#, "x".repeat(200));
        for width in 40..WHOLE.len() {
            let pieces = |text: &str| -> Vec<String> {
                let pieces = text.as_bytes().chunks(width);
                let pieces =
                    pieces.map(|piece| std::str::from_utf8(piece).unwrap().trim_end().to_owned());
                pieces.collect()
            };
            let (first, second) = (pieces(WHOLE), pieces(&long));
            let broken = format!("{}\n{}\nnext\n", first.join("\n"), second.join("\n"));
            assert!(is_wrapped(broken.as_bytes()), "{broken}");
            let whole = unwrapped(&broken);
            assert_eq!(whole.lines().next(), Some(WHOLE), "{broken}");
            assert_eq!(whole.lines().nth(first.len()), Some(&*long), "{broken}");
            assert_eq!(whole.lines().nth(first.len() + second.len()), Some("next"));
        }
    }

    #[test]
    fn the_samples_of_a_metrics_dump_are_not_continuation_lines() {
        let sample =
            |le| format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"0.00{le}\"}} 7\n");
        assert!(!is_wrapped([1, 2, 4, 8].map(sample).concat().as_bytes()));
    }

    #[test]
    fn truncated_records_are_not_rejoined() {
        let cut = WHOLE.get(..70).unwrap();
        let text = format!("{cut}\n{cut}\n{WHOLE}\n");
        assert!(!is_wrapped(text.as_bytes()));
        assert_eq!(unwrapped(&text), text);
    }
}
