//! Parses the bracketed log format of TiDB, TiKV, PD and TiFlash:
//! `[2022/01/27 14:20:50.487 +08:00] [WARN] [store.rs:645] ["a message"] [takes=7669]`.
//!
//! Rows of `information_schema.cluster_log` begin with the third bracket.

use std::borrow::Cow;

use super::json::quoted;

/// A field name and its value.
pub(crate) type Pair<'a> = (Cow<'a, str>, Cow<'a, str>);

/// Splits `text` into the raw content of its leading brackets and the remainder.
fn bracket(text: &str) -> Option<(&str, &str)> {
    let inner = text.strip_prefix('[')?;
    let mut at = 0;
    loop {
        let next = memchr::memchr2(b'"', b']', inner.as_bytes().get(at..)?);
        match next {
            None => return Some((inner, "")),
            Some(next) if inner.as_bytes().get(at + next) == Some(&b']') => {
                let end = at + next;
                return Some((inner.get(..end)?, inner.get(end + 1..)?));
            }
            Some(next) => {
                let (_, length) = quoted(inner.get(at + next..)?)?;
                at += next + length.max(1);
            }
        }
    }
}

/// Removes the quotes around `text`, if any.
fn plain(text: &str) -> Cow<'_, str> {
    quoted(text).map_or(Cow::Borrowed(text), |(text, _)| text)
}

/// Returns whether a bracket holds a source location: `store.rs:645`, `<unknown>`.
fn is_source_location(text: &str) -> bool {
    let of_file = text.rsplit_once(':').is_some_and(|(file, line)| {
        // A timestamp with a zone also has a dot and a colon.
        let ending = file.rsplit_once('.').map_or("", |(_, ending)| ending);
        let is_source = !ending.is_empty() && ending.bytes().all(|byte| byte.is_ascii_alphabetic());
        is_source && !line.is_empty() && line.bytes().all(|byte| byte.is_ascii_digit())
    });
    of_file || text == "<unknown>"
}

/// Returns whether a line ends inside a bracket.
pub(crate) fn is_truncated(text: &str) -> bool {
    text.rfind(['[', ']']).is_some_and(|last| text.as_bytes()[last] == b'[')
}

/// Returns the message of a line of TiKV's `rocksdb.info` or `raftdb.info`, which has no spaces between
/// its time, its thread ID and its level, and no fields.
pub(crate) fn rocksdb_message(text: &str) -> Option<&str> {
    let (head, message) = text.split_once("] ")?;
    let (_, level) = head.rsplit_once("][")?;
    ["DEBUG", "INFO", "WARN", "ERROR", "FATAL"].contains(&level).then_some(message)
}

/// Parses the fields of a bracketed line, with its message as `msg`.
pub(crate) fn fields(text: &str) -> Option<Vec<Pair<'_>>> {
    if let Some(message) = rocksdb_message(text) {
        return Some(vec![(Cow::Borrowed("msg"), Cow::Borrowed(message))]);
    }

    let mut rest = text.get(memchr::memchr(b'[', text.as_bytes())?..)?;
    // Skip to the source location, past the time, the level and any added prefixes.
    loop {
        let (inner, behind) = bracket(rest)?;
        rest = behind.get(memchr::memchr(b'[', behind.as_bytes())?..)?;
        if is_source_location(inner) {
            break;
        }
    }
    let (message, mut rest) = bracket(rest)?;
    let mut fields = vec![(Cow::Borrowed("msg"), plain(message))];
    while let Some((inner, behind)) = bracket(rest.trim_start()) {
        let name = quoted(inner).map(|(name, length)| (name, inner.get(length + 1..)));
        let pair = match name {
            Some((name, value)) => value.map(|value| (name, plain(value))),
            None => inner.split_once('=').map(|(name, value)| (Cow::Borrowed(name), plain(value))),
        };
        // A truncated number would have the wrong value.
        let is_open = behind.is_empty() && !rest.ends_with(']');
        let is_number = |value: &str| value.starts_with(|first: char| first.is_ascii_digit());
        fields.extend(pair.filter(|(_, value)| !(is_open && is_number(value))));
        rest = behind;
    }
    Some(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_is_bracketed() {
        let line = r#"x [2022/01/27 14:20:50.487 +08:00] [WARN] [store.rs:645] ["[store 2] took \"long\""] ["cost time"=1.4s] [peers="[a, b]"] [takes=7]"#;
        let expected = [
            ("msg", r#"[store 2] took "long""#),
            ("cost time", "1.4s"),
            ("peers", "[a, b]"),
            ("takes", "7"),
        ];
        let found = fields(line).unwrap();
        let found: Vec<_> = found.iter().map(|(name, value)| (&**name, &**value)).collect();
        assert_eq!(found, expected);
        let row = "[<unknown>] [slow-query] [region_id=9]";
        assert_eq!(fields(row).unwrap().len(), 2);
        for end in 0..line.len() {
            fields(line.get(..end).unwrap_or_default());
        }
        assert!(fields("2018-12-11 04:10:12 I | etcd: [a] b").is_none());
    }
}
