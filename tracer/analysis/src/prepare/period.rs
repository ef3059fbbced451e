//! The time range of the requests to analyse.

use std::ops::Range;

use raftlens_formats::internal::format::{date_ns, moment_ns};
use raftlens_model::TraceSet;

const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: u64 = 86_400 * SECOND_NS;

/// One end of the period to analyze.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Nanoseconds since the Unix epoch.
    At(u64),
    /// Nanoseconds since midnight UTC, resolved to the first such time in the input.
    OfDay(u64),
}

impl Moment {
    /// Resolves to nanoseconds since the Unix epoch; a time of day is its last occurrence up to `limit_ns`.
    pub fn last_until(self, limit_ns: u64) -> u64 {
        match self {
            Moment::At(ns) => ns,
            Moment::OfDay(ns) => {
                limit_ns.saturating_sub((limit_ns % DAY_NS + DAY_NS - ns % DAY_NS) % DAY_NS)
            }
        }
    }

    /// Resolves to nanoseconds since the Unix epoch, for an input that starts at `first_ns`.
    fn ns(self, first_ns: u64) -> u64 {
        match self {
            Moment::At(ns) => ns,
            Moment::OfDay(of_day_ns) => {
                let at_ns = (first_ns - first_ns % DAY_NS).saturating_add(of_day_ns);
                // A time shortly before the input's start means that day, not the next.
                if at_ns.saturating_add(DAY_NS / 2) < first_ns {
                    at_ns.saturating_add(DAY_NS)
                } else {
                    at_ns
                }
            }
        }
    }
}

/// Parses `14:02`, `14:02:10.5`, a date and time, or seconds since the Unix epoch. A time may have a zone.
pub fn parse_moment(text: &str) -> Result<Moment, String> {
    let wrong = || {
        "a time such as 14:02, 14:02+01:00 or \"2026-03-01 14:02\"; without a zone it is UTC"
            .to_owned()
    };
    let Some((before_colon, _)) = text.split_once(':') else {
        let day_ns = || date_ns(&format!("{text} 00:00"));
        return moment_ns(text).or_else(day_ns).map(Moment::At).ok_or_else(wrong);
    };
    if before_colon.contains(['-', '/', 'T', ' ']) {
        return date_ns(text).map(Moment::At).ok_or_else(wrong);
    }

    // The day does not matter, as long as an offset cannot lead to before 1970.
    if text.contains(|character: char| character.is_alphabetic() || "+-".contains(character)) {
        let ns = date_ns(&format!("2000-01-02 {text}")).ok_or_else(wrong)?;
        return Ok(Moment::OfDay(ns % DAY_NS));
    }

    let mut parts = text.split(':');
    let mut number = |below: f64| {
        let number = parts.next().map_or(Some(0.0), |part| part.parse::<f64>().ok());
        number.filter(|value| (0.0..below).contains(value)).ok_or_else(wrong)
    };
    let [hours, minutes, seconds] = [number(24.0)?, number(60.0)?, number(60.0)?];
    if parts.next().is_some() || hours.fract() + minutes.fract() > 0.0 {
        return Err(wrong());
    }
    let seconds = (hours * 60.0 + minutes) * 60.0 + seconds;
    Ok(Moment::OfDay((seconds * SECOND_NS as f64).round() as u64))
}

/// The start times of the requests to analyze.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub(crate) since: Option<Moment>,
    pub(crate) until: Option<Moment>,
}

impl Period {
    /// Returns it in nanoseconds since the Unix epoch, given the first batch of the input. Returns
    /// `None` for a batch without times, such as a metrics dump.
    pub(crate) fn resolve(self, first: &TraceSet) -> Option<Range<u64>> {
        let first_ns = first.spans.iter().map(|span| span.start_ns).filter(|ns| *ns > 0).min()?;
        let since_ns = self.since.map_or(0, |moment| moment.ns(first_ns));
        Some(since_ns..self.until.map_or(u64::MAX, |moment| moment.ns(first_ns.max(since_ns))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_resolve_relative_to_the_input() {
        let begin = 1_772_373_600 * SECOND_NS; // 2026-03-01T14:00:00Z
        for (text, expected) in [
            ("14:02", Some(120)),
            ("14:02:10", Some(130)),
            ("13:59", Some(-60)),
            ("01:00", Some(11 * 3_600)),
            ("2026-03-01T14:02:10Z", Some(130)),
            ("1772373601", Some(1)),
            ("2026-03-01 14:02", Some(120)),
            ("2026-03-01 15:02 +01:00", Some(120)),
            ("2026-03-01T09:02:10-0500", Some(130)),
            ("2026-03-01", Some(-14 * 3_600)),
            ("16:02+02:00", Some(120)),
            ("15:02 CET", Some(120)),
            ("14:02 IST", None),
            ("25:00", None),
            ("14:61", None),
            ("14.5:00", None),
            ("1:2:3:4", None),
            ("noon", None),
            ("", None),
        ] {
            let found = parse_moment(text).ok().map(|moment| moment.ns(begin));
            let expected =
                expected.map(|days: i64| begin.saturating_add_signed(days * 1_000_000_000));
            assert_eq!(found, expected, "{text}");
        }
    }
}
