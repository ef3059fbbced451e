//! Splits off the prefix that a tool put before a line: a time, the name of a source, or both.
//!
//! | shape | written by |
//! |---|---|
//! | `[pod/POD/CONTAINER] ` | `kubectl logs --prefix` |
//! | `NAME \| ` | Compose, Foreman |
//! | `TIME stdout F ` | containerd, CRI-O |
//! | `TIME {pod="POD"} ` | `logcli` |
//! | `TIME HOST PROGRAM[12]: ` | journald, syslog |
//! | `Okt 07 09:15:10 HOST PROGRAM[12]: ` | journald, in any language |
//! | `<30>1 TIME HOST PROGRAM 12 - - ` | syslog after RFC 5424 |
//! | `TIME ` | `--timestamps`, CI systems |
//! | `NAMESPACE POD CONTAINER `, `TIME STREAM `, `HOST: ` | stern, `aws logs tail`, `talosctl`, `pdsh` |
//!
//! The last two shapes also occur at the start of ordinary lines. They count only before the start
//! of a record, or where an earlier line had the same prefix.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_formats::internal::format::{LogTime, parse_timestamp, split_timestamp};

use super::labels::Labels;

/// Maximum number of names in a prefix: a namespace, a pod and a container.
const MAX_NAMES: usize = 3;
/// Maximum number of prefixes that are remembered.
const MAX_KNOWN: usize = 10_000;
/// Words that follow the timestamp of a program's own line, or that introduce a quotation.
const NOT_NAMES: [&str; 13] = [
    "trace", "debug", "info", "warn", "warning", "error", "erro", "fatal", "panic", "log", "msg",
    "message", "data",
];

/// A line, split after its prefix.
#[derive(Debug, Default)]
pub(super) struct Prefix<'a> {
    pub(super) labels: Labels,
    pub(super) time: Option<LogTime>,
    /// Whether the line continues in the next one; `None` if this kind of prefix cannot say so.
    pub(super) is_partial: Option<bool>,
    pub(super) rest: &'a str,
}

/// The prefixes of earlier lines.
#[derive(Default)]
pub(super) struct Prefixes {
    names: HashSet<String, RandomState>,
    /// The depth among the envelopes at which the last line had only a time, as bits.
    timed_depths: u32,
}

impl Prefixes {
    /// Returns the prefix of a line inside `depth` envelopes. `year` completes a time without one.
    pub(super) fn split<'a>(
        &mut self,
        line: &'a str,
        depth: usize,
        year: u64,
    ) -> Option<Prefix<'a>> {
        if line.starts_with('{') {
            return None;
        }
        let of_protocol = || of_syslog_protocol(line, year);
        if let Some(prefix) = of_kubectl(line).or_else(|| of_compose(line)).or_else(of_protocol) {
            return Some(prefix);
        }
        let Some((time, rest)) = split_time(line, year) else {
            return of_translated_journal(line).or_else(|| self.of_names(line));
        };

        let prefix = of_runtime(rest)
            .or_else(|| of_label_set(rest))
            .or_else(|| of_syslog(rest))
            .or_else(|| self.of_names(rest))
            .or_else(|| self.of_time(rest, depth))?;
        Some(Prefix { time: Some(time), ..prefix })
    }

    /// Decides whether the time before `rest` is a prefix, or the program's own.
    fn of_time<'a>(&mut self, rest: &'a str, depth: usize) -> Option<Prefix<'a>> {
        let bit = 1 << depth;
        let first_word = rest.split_ascii_whitespace().next().unwrap_or_default();
        let is_prefix =
            begins_payload(rest) || self.timed_depths & bit != 0 && !is_level(first_word);

        self.timed_depths =
            if is_prefix { self.timed_depths | bit } else { self.timed_depths & !bit };
        is_prefix.then(|| Prefix { rest, ..Prefix::default() })
    }

    /// Parses up to [`MAX_NAMES`] names before a record.
    fn of_names<'a>(&mut self, line: &'a str) -> Option<Prefix<'a>> {
        let mut rest = line;
        for _ in 0..MAX_NAMES {
            if begins_payload(rest) {
                return None;
            }
            let (word, after) = rest.split_once(' ').unwrap_or((rest, ""));
            if !is_name(word.strip_suffix(':').unwrap_or(word)) {
                return None;
            }

            let names = &line[..line.len() - rest.len() + word.len()];
            let is_known = self.names.contains(names);
            if is_known || begins_payload(after) {
                let labels = labels_of_names(names)?;
                if !is_known && self.names.len() < MAX_KNOWN {
                    self.names.insert(names.to_owned());
                }
                return Some(Prefix { labels, rest: after, ..Prefix::default() });
            }
            rest = after;
        }
        None
    }
}

/// Returns whether a line begins with the name of a source.
pub(super) fn has_source(line: &str) -> bool {
    of_kubectl(line).or_else(|| of_compose(line)).or_else(|| of_syslog_protocol(line, 0)).is_some()
        || of_translated_journal(line).is_some()
        || Prefixes::default().of_names(line).is_some()
}

/// Returns whether a text begins like a line of a program: with JSON, a time, or a known start.
pub(super) fn begins_payload(text: &str) -> bool {
    const STARTS: [&str; 12] = [
        "{\"", "{\\\"", "# ", "Trace[", "time=\"", "ts=20", "level=", "[pod/", "panic: ", "==> ",
        "==== ", "raft20",
    ];

    // NATS puts its process id first: `[7] 2026/03/04 10:00:00.000000`.
    let after_pid = text.strip_prefix('[').and_then(|rest| {
        rest.trim_start_matches(|digit: char| digit.is_ascii_digit()).strip_prefix("] ")
    });
    STARTS.iter().any(|start| text.starts_with(start))
        || starts_with_time(after_pid.unwrap_or(text))
        || of_compose(text).is_some()
        || is_metric_sample(text)
}

/// Returns whether a line begins with a date and a time, possibly in brackets.
pub(super) fn starts_with_time(line: &str) -> bool {
    /// Any leap year serves for timestamps without a year.
    const YEAR: u64 = 2000;

    let line = line.trim_start().trim_start_matches('[');
    // Seconds since 1970 look like any id.
    let is_number = line.bytes().take_while(u8::is_ascii_digit).count() > 4;
    !is_number && parse_timestamp(line.as_bytes(), YEAR).is_some()
}

/// Returns whether `line` is a sample of a Prometheus dump: `name_with_unit{labels} 12`.
fn is_metric_sample(line: &str) -> bool {
    let rest =
        line.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
    if !line[..line.len() - rest.len()].contains('_') {
        return false;
    }

    let value = match rest.strip_prefix('{') {
        Some(labels) => labels.rsplit_once("} ").map(|(_, value)| value),
        None => rest.strip_prefix(' '),
    };
    value.is_some_and(|value| value.trim_end().parse::<f64>().is_ok())
}

/// Splits off a timestamp and one space. The header of klog is always the program's own.
fn split_time(line: &str, year: u64) -> Option<(LogTime, &str)> {
    if matches!(line.as_bytes(), [b'A'..=b'Z', b'0'..=b'9', ..]) || !starts_with_time(line) {
        return None;
    }

    let (time, length) = split_timestamp(line.as_bytes(), year)?;
    match line.get(length..)? {
        "" => Some((time, "")),
        rest => Some((time, rest.strip_prefix([' ', '\t'])?)),
    }
}

fn of_kubectl(line: &str) -> Option<Prefix<'_>> {
    let (names, rest) = line.strip_prefix("[pod/")?.split_once(']')?;
    let (pod, container) = names.split_once('/').unwrap_or((names, ""));
    let labels =
        Labels { pod: pod.to_owned(), container: container.to_owned(), ..Labels::default() };
    Some(Prefix { labels, rest: without_space(rest), ..Prefix::default() })
}

/// Parses `etcd-1  | ` of Compose, and `10:53:19 etcd1 | ` of Foreman.
fn of_compose(line: &str) -> Option<Prefix<'_>> {
    let is_clock = |word: &str| {
        word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_digit() || byte == b':')
    };
    let (first, rest) = line.split_once(' ')?;
    let (name, rest) = if is_clock(first) { rest.split_once(' ')? } else { (first, rest) };
    let rest = rest.trim_start_matches(' ').strip_prefix('|')?;
    if !is_name(name) || !(rest.is_empty() || rest.starts_with(' ')) {
        return None;
    }

    // Compose numbers the replicas of a service.
    let replica = name.rsplit_once(['-', '_']).filter(|(_, number)| number.parse::<u32>().is_ok());
    let service = replica.map_or(name, |(service, _)| service);
    let labels =
        Labels { pod: name.to_owned(), container: service.to_owned(), ..Labels::default() };
    Some(Prefix { labels, rest: without_space(rest), ..Prefix::default() })
}

/// Parses `stderr F `, or `stderr P ` before a part of a long line.
fn of_runtime(text: &str) -> Option<Prefix<'_>> {
    let text = text.strip_prefix("stdout ").or_else(|| text.strip_prefix("stderr "))?;
    let rest = text.strip_prefix(['F', 'P'])?;
    let is_partial = Some(text.starts_with('P'));
    Some(Prefix { is_partial, rest: without_space(rest), ..Prefix::default() })
}

/// Parses `{pod="etcd-cp1"} `, which is padded to the width of the longest set.
fn of_label_set(text: &str) -> Option<Prefix<'_>> {
    let (set, rest) = text.strip_prefix('{')?.split_once('}')?;
    let is_key = |key: &str| key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !set.is_empty() && !set.split_once("=\"").is_some_and(|(key, _)| is_key(key)) {
        return None;
    }

    let mut labels = Labels::default();
    labels.add_pairs(set);
    Some(Prefix { labels, rest: rest.trim_start_matches(' '), ..Prefix::default() })
}

/// Parses `cp1 etcd[812]: `, and `cp1 etcd: ` before a record.
fn of_syslog(text: &str) -> Option<Prefix<'_>> {
    let (host, rest) = text.split_once(' ')?;
    let (tag, rest) = rest.split_once(' ').unwrap_or((rest, ""));
    let tag = tag.strip_suffix(':')?;
    let with_pid = tag.strip_suffix(']').and_then(|tag| tag.rsplit_once('['));
    if !is_name(host) || with_pid.is_none() && !begins_payload(rest) {
        return None;
    }

    let program = with_pid.map_or(tag, |(program, _)| program);
    let labels =
        Labels { host: host.to_owned(), container: program.to_owned(), ..Labels::default() };
    Some(Prefix { labels, rest, ..Prefix::default() })
}

/// Parses a line of `journalctl`, which writes the month in the user's language. The time is left to
/// the program's own text.
fn of_translated_journal(line: &str) -> Option<Prefix<'_>> {
    /// The longest abbreviation of a month in glibc's locales is within this many bytes.
    const MONTH_BYTES_MAX: usize = 32;

    // Japanese pads the number of the month with a space.
    let (month, rest) = line.trim_start_matches(' ').split_once(' ')?;
    let (day, rest) = rest.trim_start_matches(' ').split_once(' ')?;
    let (clock, rest) = rest.split_once(' ')?;

    let is_day = day.len() <= 2 && day.parse::<u8>().is_ok();
    let is_clock = matches!(clock.as_bytes(), [_, _, b':', _, _, b':', _, _, ..]);
    if month.len() > MONTH_BYTES_MAX || !is_day || !is_clock {
        return None;
    }
    of_syslog(rest)
}

/// Parses the header of RFC 5424, or only the priority before the older header of RFC 3164.
fn of_syslog_protocol(line: &str, year: u64) -> Option<Prefix<'_>> {
    let (priority, rest) = line.strip_prefix('<')?.split_once('>')?;
    priority.parse::<u8>().ok()?;
    let Some(header) = rest.strip_prefix("1 ") else {
        return Some(Prefix { rest, ..Prefix::default() });
    };

    let [time, host, program, _pid, _id, rest] = header.splitn(6, ' ').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    // Structured data is a dash, or elements in brackets.
    let rest =
        rest.strip_prefix("- ").or_else(|| Some(rest.split_once("] ")?.1)).unwrap_or_default();

    let mut labels = Labels::default();
    labels.add("", "host", host);
    labels.add("", "container", program);
    Some(Prefix { labels, time: parse_timestamp(time.as_bytes(), year), is_partial: None, rest })
}

/// Interprets `HOST:`, `STREAM`, `POD CONTAINER` or `NAMESPACE POD CONTAINER`.
fn labels_of_names(names: &str) -> Option<Labels> {
    // Ordinary words have letters only.
    let is_generated = |name: &str| !name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let mut labels = Labels::default();

    let words: Vec<&str> = names.split(' ').collect();
    match words[..] {
        [host] if host.ends_with(':') => host.trim_end_matches(':').clone_into(&mut labels.host),
        [stream] if is_generated(stream) => labels.add("", "stream", stream),
        [.., pod, container] if is_generated(pod) && !container.ends_with(':') => {
            pod.trim_end_matches(':').clone_into(&mut labels.pod);
            container.clone_into(&mut labels.container);
            labels.namespace =
                words.first().filter(|_| words.len() > 2).map_or("", |first| first).into();
        }
        _ => return None,
    }
    Some(labels)
}

/// Returns whether a word can name a pod, a container or a host.
fn is_name(word: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte);
    let is_address = || word.bytes().filter(|byte| *byte == b'.').count() == 3;
    word.len() > 1
        && word.bytes().all(is_letter)
        && (word.bytes().any(|byte| byte.is_ascii_alphabetic()) || is_address())
        && !word.ends_with(".go")
        && !is_level(word)
}

fn is_level(word: &str) -> bool {
    let word = word.trim_matches(['[', ']', ':']);
    matches!(word, "I" | "W" | "E")
        || NOT_NAMES.iter().any(|level| word.eq_ignore_ascii_case(level))
}

fn without_space(text: &str) -> &str {
    text.strip_prefix(' ').unwrap_or(text)
}
