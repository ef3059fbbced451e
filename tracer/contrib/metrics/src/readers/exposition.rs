//! Reads the text exposition format, as returned by `curl …/metrics`, and OpenMetrics.

use super::labels::{self, Labels};
use super::samples::Samples;
use super::table::{OWN_ID, known_metrics, named};

/// A timestamp from this value on is in milliseconds; in seconds it would be after the year 5000.
const MIN_MILLISECONDS: f64 = 1e11;

/// Returns whether the input has metrics: it starts with a comment or a store's metric, possibly
/// after the shell command that printed it, and its messages.
pub fn is_dump(prefix: &[u8]) -> bool {
    /// `curl` prints three lines of progress after its command line.
    const MAX_LINES_ABOVE: usize = 4;

    let lines = prefix.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let mut lines = lines.filter(|line| !line.is_empty()).take(MAX_LINES_ABOVE + 1);

    // With timestamps, one series may be longer than the prefix.
    if lines.clone().next().is_some_and(is_timed_sample) {
        return true;
    }

    let mut names = known_metrics().iter().filter(|metric| metric.is_of_store());
    let first = lines.find(|line| may_start_dump(line));
    first.is_some_and(|first| {
        first.starts_with(b"#")
            || names.any(|metric| memchr::memmem::find(prefix, metric.name.as_bytes()).is_some())
    })
}

/// Returns whether a line is a comment of a dump, a sample with a time, or begins like a store's metric.
pub fn may_start_dump(line: &[u8]) -> bool {
    const STARTS: [&str; 9] = [
        "# HELP ",
        "# TYPE ",
        "apiserver_",
        "etcd_",
        "tikv_",
        "grpc_server_",
        "vault_",
        "nomad_",
        "consul_",
    ];
    STARTS.iter().any(|start| line.trim_ascii_start().starts_with(start.as_bytes()))
        || is_timed_sample(line)
}

/// Returns whether a line is a sample with labels and a timestamp.
fn is_timed_sample(line: &[u8]) -> bool {
    let is_name_byte = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_:".contains(byte);
    let (name, rest) = line.split_at(line.iter().take_while(is_name_byte).count());
    let Some(rest) = rest.strip_prefix(b"{").filter(|_| !name.is_empty()) else { return false };

    let labels = str::from_utf8(rest).ok().and_then(labels::parse);
    labels.and_then(|(_, rest)| parse_point(rest)).is_some_and(|(ms, _)| ms > 0)
}

/// Parses a value and an optional timestamp, which it returns in milliseconds and otherwise as 0.
fn parse_point(text: &str) -> Option<(u64, f64)> {
    let mut numbers = text.split_whitespace().map(str::parse::<f64>);
    let value = numbers.next()?.ok()?;

    let time = numbers.next().and_then(Result::ok).unwrap_or(0.0);
    let time_ms = if time < MIN_MILLISECONDS { time * 1e3 } else { time };
    Some((time_ms.round() as u64, value))
}

impl Samples {
    /// Adds a line such as `name{label="value"} 12`. Returns whether it is a sample that is kept.
    pub fn add_line(&mut self, line: &str) -> bool {
        let line = line.trim();

        // The samples of one series follow each other, and their labels are parsed once.
        if let Some((head, series)) = &self.last_line
            && let Some(rest) = line.strip_prefix(&**head).filter(|rest| rest.starts_with(' '))
        {
            let series = *series;
            return parse_point(rest).is_some_and(|point| self.push(series, point));
        }

        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap_or(line.len()));
        if named(name).is_none() && !OWN_ID.iter().any(|(known, _)| *known == name) {
            return false;
        }
        let parsed = match rest.strip_prefix('{') {
            Some(rest) => labels::parse(rest),
            None => Some((Labels::new(), rest)),
        };
        let Some((labels, rest)) = parsed else { return false };

        if self.add_member_id(name, &labels) {
            return true;
        }
        let Some(series) = self.series_named(name, labels) else { return false };
        self.last_line = Some((line[..line.len() - rest.len()].to_owned(), series));
        parse_point(rest).is_some_and(|point| self.push(series, point))
    }
}
