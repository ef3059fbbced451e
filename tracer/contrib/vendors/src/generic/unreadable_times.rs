//! Finds the time or duration that keeps a record from being a span, so that a message can name it.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{END, Record, START, duration_ns, names_time, timestamp};

use super::durations::{UNITLESS, unit_of_any};

/// Returns the first start, end or duration that has digits and cannot be parsed.
pub(crate) fn unreadable_time<'a>(record: &Record<'a>) -> Option<&'a str> {
    let is_duration = |path: &str| UNITLESS.contains(&path) || unit_of_any(path).is_some();
    let is_time =
        |path: &str| names_time(path, START) || names_time(path, END) || is_duration(path);
    unreadable(record, is_time)
}

/// Returns such a start. A span that has one does not start with the object around it.
pub(super) fn unreadable_start<'a>(record: &Record<'a>) -> Option<&'a str> {
    unreadable(record, |path| names_time(path, START))
}

/// Returns such an end. A span that has one is not still open.
pub(super) fn unreadable_end<'a>(record: &Record<'a>) -> Option<&'a str> {
    unreadable(record, |path| names_time(path, END))
}

fn unreadable<'a>(record: &Record<'a>, is_time: impl Fn(&str) -> bool) -> Option<&'a str> {
    record.fields().iter().filter(|field| is_time(&field.path)).find_map(|field| {
        let text = field.value.as_str()?;
        let is_read = number(field.value).is_some()
            || timestamp(field.value).is_some()
            || duration_ns(text).is_some();

        // Without a digit, or with zeros alone, it says that there is no time: `N/A`, `0000-00-00 00:00:00`.
        (!is_read && text.contains(|it: char| ('1'..='9').contains(&it))).then_some(text)
    })
}
