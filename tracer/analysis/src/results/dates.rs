//! Writes as much of a date as a log states.

use std::ops::Range;

use crate::results::figures::{date, dated_time_range, time_of_day};

const DAY_NS: u64 = 86_400_000_000_000;

/// The parts of a date that the input states.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DateStyle {
    /// All of it.
    #[default]
    Full,
    /// The month and the day, as klog and syslog do.
    WithoutYear,
    /// Nothing: it has no timestamps.
    Undated,
}

impl DateStyle {
    /// Returns the date of a Unix time in nanoseconds: `2026-08-09`, `08-09`, or nothing.
    pub fn date(self, epoch_ns: u64) -> String {
        let full = date(epoch_ns);
        match self {
            DateStyle::Full => full,
            DateStyle::WithoutYear => full.split_once('-').unwrap_or_default().1.to_owned(),
            DateStyle::Undated => String::new(),
        }
    }

    /// Returns a time range with its date, such as `08-09 02:14:00-02:15:46 UTC`, or nothing.
    pub fn time_range(self, from_ns: u64, to_ns: u64) -> String {
        match self {
            DateStyle::Full => dated_time_range(from_ns, to_ns),
            DateStyle::WithoutYear => format!("{} UTC", yearless_range(&(from_ns..to_ns), true)),
            DateStyle::Undated => String::new(),
        }
    }
}

/// Returns whether a period was logged. A record without a timestamp starts or ends at midnight of today.
pub fn is_dated(period_ns: &Range<u64>) -> bool {
    !period_ns.start.is_multiple_of(DAY_NS) && !period_ns.end.is_multiple_of(DAY_NS)
}

/// Formats a period as `02:07:10-02:10:02` or, with its day, as `02-27 02:07:10-02:10:02`. One that
/// crosses midnight always has its days.
pub fn yearless_range(period_ns: &Range<u64>, has_day: bool) -> String {
    let (from, to) = (time_of_day(period_ns.start), time_of_day(period_ns.end));
    let [first, last] = [period_ns.start, period_ns.end].map(|ns| DateStyle::WithoutYear.date(ns));
    if first != last {
        return format!("{first} {from} to {last} {to}");
    }

    let times = if from == to { from } else { format!("{from}-{to}") };
    if has_day { format!("{first} {times}") } else { times }
}
