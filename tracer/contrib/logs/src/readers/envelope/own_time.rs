//! Finds the time that a program gave to its own line, as opposed to that of an envelope.

use raftlens_formats::internal::format::{LogTime, parse_timestamp};

use super::begins_record;
use crate::readers::syntax::line::time_of_record;

/// Returns the time with which a line begins, or that of a JSON record.
pub(crate) fn own_time(line: &str, year: u64) -> Option<LogTime> {
    if line.starts_with('{') {
        return time_of_record(line, year);
    }

    let is_dated = begins_record(line) && !line.starts_with(['#', '-', 'T']);
    let start = line.trim_start_matches("time=\"").trim_start_matches('[');
    parse_timestamp(start.as_bytes(), year).filter(|_| is_dated)
}
