//! Splits a line of a `tracing` text log at its level, and reads what precedes it: the prefix of
//! `docker compose logs` or `kubectl logs --prefix`, and the timestamp of any timer.

use super::events::Level;
use crate::format::time::dates::split_date;
use crate::format::time::values::{clock_ns, date_ns, duration_ns};
use raftlens_model::Value;

const LEVELS: [&str; 5] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR"];
/// Maximum number of words in a timestamp: `Mon, 21 Sep 2026 02:13:20.5 PM +0200 CEST`.
const MAX_TIME_WORDS: usize = 8;
/// The year of dates that have none: the first leap year after the Unix epoch.
const ASSUMED_YEAR: i16 = 1972;

/// The parts of a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line<'a> {
    /// The service and the instance in the prefix; both empty without one.
    pub(super) process: (&'a str, &'a str),
    pub(super) time: Option<Time>,
    /// The rest of the line, from the level on if it has one.
    pub(super) rest: &'a str,
}

/// A timestamp with a resolution below one second. A coarser one cannot place spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Time {
    /// Nanoseconds since the Unix epoch, or since the start of the process.
    Elapsed(u64),
    /// Nanoseconds since midnight.
    OfDay(u64),
}

impl<'a> Line<'a> {
    pub(super) fn parse(line: &'a str) -> Line<'a> {
        let (process, line) = split_process(line);
        // A level or a digit in the fields of a span is not part of the preamble.
        let words = words(line).take_while(|(_, word)| !word.contains('{'));
        let level = words.clone().find(|(_, word)| LEVELS.contains(word));
        let after_time = || {
            let mut words = self::words(line).skip_while(|(_, word)| is_in_timestamp(word));
            words.next()
        };
        let (preamble, rest) =
            line.split_at(level.or_else(after_time).map_or(line.len(), |word| word.0));
        Line { process, time: last_time(preamble.trim_end()), rest }
    }

    pub(super) fn level(&self) -> Level {
        Level::parse(self.rest.split(' ').next().unwrap_or_default())
    }

    /// Returns the rest of the line without its level.
    pub(super) fn after_level(&self) -> &'a str {
        let after =
            |level: &&str| self.rest.strip_prefix(level).filter(|rest| rest.starts_with(' '));
        LEVELS.iter().find_map(after).unwrap_or(self.rest).trim_start()
    }
}

/// Returns a line without its ANSI escape sequences.
pub(super) fn plain(line: &[u8]) -> String {
    let text = String::from_utf8_lossy(line);
    let mut parts = text.trim_end().split("\x1b[");
    let first = parts.next().into_iter();
    let is_final = |character: char| character.is_ascii_alphabetic();
    first
        .chain(parts.map(|part| part.split_once(is_final).map_or(part, |(_, rest)| rest)))
        .collect()
}

/// Returns the words of `text` with their byte offsets.
fn words(text: &str) -> impl Iterator<Item = (usize, &str)> + Clone {
    let offset = move |word: &str| word.as_ptr().addr() - text.as_ptr().addr();
    text.split_ascii_whitespace().map(move |word| (offset(word), word))
}

/// Splits off `shop-1  | ` or `[pod/shop-5d8/app] `, and returns its service and instance.
pub(super) fn split_process(line: &str) -> ((&str, &str), &str) {
    if let Some((names, rest)) = line.strip_prefix("[pod/").and_then(|rest| rest.split_once(']'))
        && let Some((pod, container)) = names.split_once('/')
    {
        return ((container, pod), rest);
    }
    match line.split_once(' ').map(|(name, rest)| (name, rest.trim_start().strip_prefix('|'))) {
        Some((name, Some(rest))) if !name.is_empty() => {
            let is_replica = |(_, number): &(&str, &str)| number.parse::<u32>().is_ok();
            let service = name.rsplit_once(['-', '_']).filter(is_replica);
            ((service.map_or(name, |(service, _)| service), name), rest)
        }
        _ => (("", ""), line),
    }
}

fn is_in_timestamp(word: &str) -> bool {
    const NAMES: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon, Tue, Wed, Thu, Fri, Sat, Sun, AM PM UTC";
    word.trim_start_matches(['[', '+', '-']).starts_with(|first: char| first.is_ascii_digit())
        || NAMES.split(' ').any(|name| name == word)
}

/// Returns the last timestamp of a preamble: the program's own, if a container runtime added another.
pub(super) fn last_time(preamble: &str) -> Option<Time> {
    let starts: Vec<usize> = words(preamble).map(|(start, _)| start).collect();
    let suffixes = starts.iter().rev().take(MAX_TIME_WORDS).map(|start| &preamble[*start..]);
    let mut suffixes = suffixes.filter(|suffix| has_fraction(suffix));
    let dated = suffixes.clone().find_map(|suffix| {
        let suffix = suffix.trim_matches(['[', ']']);
        let (date, rest) = split_date(suffix, Some(ASSUMED_YEAR))?;

        // Another field may follow, such as a host.
        u64::try_from(date.ns)
            .ok()
            .filter(|_| !rest.starts_with(|it: char| it.is_ascii_digit() || "+-.".contains(it)))
    });
    dated.map(Time::Elapsed).or_else(|| {
        let word = suffixes.next().unwrap_or(preamble).split(' ').next()?.trim_matches(['[', ']']);
        let word = word.trim_end_matches('Z');
        if word.contains(':') {
            return u64::try_from(clock_ns(word)?)
                .ok()
                .filter(|_| has_fraction(word))
                .map(Time::OfDay);
        }
        // The uptime timer, or a Unix time with more digits than its seconds have.
        let unix = || date_ns(&Value::Str(word.into())).filter(|_| word.len() > 10);
        duration_ns(word).or_else(unix).map(Time::Elapsed)
    })
}

fn has_fraction(text: &str) -> bool {
    let is_fraction = |bytes: &[u8]| matches!(bytes, [b'0'..=b'9', b'.' | b',', b'0'..=b'9']);
    let follows_colon =
        |bytes: &[u8]| matches!(bytes, [b':', _, _, b':', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9']);

    // A date may have dots too, but they precede its time of day.
    let after_hour = text.split_once(':').map_or(text, |(_, after)| after).as_bytes();
    after_hour.windows(3).any(is_fraction) || after_hour.windows(7).any(follows_colon)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_timer_is_split_from_the_spans() {
        let dated = Some(Time::Elapsed(1_790_000_000_500_000_000));
        for (timestamp, expected) in [
            ("2026-09-21T14:13:20.500000Z", dated),
            ("2026-09-21 16:13:20.500 +02:00", dated),
            ("[21/Sep/2026 14:13:20,5]", dated),
            ("2026-09-21T14:13:21.9Z 2026-09-21T14:13:20.5Z", dated),
            ("2026-09-21 14:13:20:500", dated),
            ("1790000000.500", dated),
            ("1790000000500", dated),
            ("Jan 02 00:00:00.250", Some(Time::Elapsed(63_158_400_250_000_000))),
            ("   3.000000250s", Some(Time::Elapsed(3_000_000_250))),
            ("00:01:00.5", Some(Time::OfDay(60_500_000_000))),
            ("Mon, 21 Sep 2026 14:13:20 +0000", None),
            ("", None),
        ] {
            for level in [" INFO ", ""] {
                let text = format!("{timestamp} {level}load{{n=1 level= WARN }}: close");
                let line = Line::parse(&text);
                let rest = "load{n=1 level= WARN }: close";
                assert_eq!((line.time, line.after_level()), (expected, rest), "{text}");
            }
        }
        assert_eq!(Line::parse("<unknown time> WARN load: close").after_level(), "load: close");
    }

    #[test]
    fn a_prefix_names_the_process() {
        for (text, process) in [
            ("\x1b[36mweb-shop-2  |\x1b[0m \x1b[32m INFO\x1b[0m load:", ("web-shop", "web-shop-2")),
            ("[pod/shop-5d8/app]  INFO load:", ("app", "shop-5d8")),
        ] {
            let text = plain(text.as_bytes());
            let line = Line::parse(&text);
            assert_eq!((line.process, line.after_level()), (process, "load:"));
        }
    }
}
