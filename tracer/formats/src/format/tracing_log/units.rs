//! Recognizes the durations of a `tracing` log whose unit is unknown.
//!
//! `tracing` writes `ns`, `µs`, `ms` and `s`, so another unit is a `µ` that went through the wrong
//! encoding. Skipping such a span would give its time to its parent, so the log is refused.

use crate::format::time::values::duration_ns;

/// What precedes a duration in the text, pretty and forest formats.
const LABELS: [&str; 5] = ["time.busy=", "time.idle=", "time.busy: ", "time.idle: ", " [ "];

/// Returns the first such duration in a line that ends a span.
pub(super) fn garbled_duration(line: &str) -> Option<&str> {
    if !line.contains("time.busy") && !line.contains("% ]") {
        return None;
    }

    let values = LABELS.iter().filter_map(|label| line.rsplit_once(label));
    let mut durations = values.filter_map(|(_, rest)| rest.split([' ', ',']).next());
    durations.find(|duration| is_garbled(duration))
}

/// Whether a text is a number with an unknown unit of seconds, such as `250Âµs`.
pub(super) fn is_garbled(duration: &str) -> bool {
    duration.starts_with(|first: char| first.is_ascii_digit())
        && duration.ends_with('s')
        && duration_ns(duration).is_none()
}
