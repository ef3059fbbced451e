//! Reads the records of klog, the logger of Kubernetes.
//!
//! A text record is `I0304 10:00:00.000000 1 file.go:12] "message" key="value"`. A JSON record
//! (`--logging-format=json`) is rewritten to that form, so one message table serves both.

use std::fmt::Write as _;

use super::brackets::Pair;

/// The keys that the text form has in its header, or not at all.
const HEADER_KEYS: [&str; 4] = ["ts", "caller", "msg", "v"];

/// Returns the text form of a JSON record without its time, or `None` if klog did not write it.
pub(crate) fn as_text(fields: &[Pair<'_>]) -> Option<String> {
    let get = |name| fields.iter().find(|(key, _)| key == name).map(|(_, value)| &**value);
    // zap has the same three keys, and a level.
    if get("level").is_some() || get("v").or(get("err")).and(get("ts")).is_none() {
        return None;
    }

    let (caller, message) = (get("caller")?.rsplit('/').next()?, get("msg")?);
    let mut pairs = fields.iter().filter(|(key, _)| !HEADER_KEYS.contains(&&**key)).peekable();
    if pairs.peek().is_none() {
        return Some(format!(" {caller}] {message}"));
    }

    let mut text = format!(" {caller}] {message:?}");
    for (key, value) in pairs {
        let _ = match value.parse::<i64>() {
            Ok(number) => write!(text, " {key}={number}"),
            Err(_) => write!(text, " {key}={value:?}"),
        };
    }
    Some(text)
}

/// Returns whether a line begins with the header of klog. That of glog in C++ has another file type.
pub(crate) fn has_header(line: &[u8]) -> bool {
    /// The header ends within this many bytes.
    const HEADER_BYTES: usize = 100;

    matches!(line, [b'I' | b'W' | b'E' | b'F', b'0' | b'1', _, _, _, b' ', ..])
        && memchr::memmem::find(&line[..line.len().min(HEADER_BYTES)], b".go:").is_some()
}
