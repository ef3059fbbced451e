//! Parses one slow log record into its fields. A line may hold several fields.

use memchr::memchr;
use raftlens_formats::internal::format::parse_duration;

use super::details::enclosed_bytes;
use super::fields::Field;

/// Prefix of every field line.
const LINE: &str = "# ";

/// A field's value.
#[derive(Clone, Copy, Debug, Default)]
struct RecordValue<'a> {
    text: &'a str,
    /// Its line within the record, counted from 0.
    line: u64,
}

/// A backoff reason of coprocessor requests.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Backoff<'a> {
    pub(super) kind: &'a str,
    pub(super) ns: u64,
}

/// The slow log record of one statement.
#[derive(Clone, Debug)]
pub(in crate::readers) struct Record<'a> {
    values: [RecordValue<'a>; Field::COUNT],
    pub(super) backoffs: Vec<Backoff<'a>>,
    /// The 1-based number of its first line in the log.
    pub(super) first_line: u64,
    /// Fallback end time if no field has one, in nanoseconds since the Unix epoch.
    pub(super) ended_ns: Option<u64>,
    /// The names under which a store request logged its fields.
    pub(super) names: Vec<(Field, &'a str)>,
    /// The client's last line, if the duration of a printed plan is from there.
    pub(super) footer: Option<&'a str>,
}

impl<'a> Record<'a> {
    pub(in crate::readers) fn new(first_line: u64) -> Record<'a> {
        Record {
            values: [RecordValue::default(); Field::COUNT],
            backoffs: Vec::new(),
            first_line,
            ended_ns: None,
            names: Vec::new(),
            footer: None,
        }
    }

    pub(in crate::readers) fn set(&mut self, field: Field, text: &'a str, line: u64) {
        if let Some(value) = self.values.get_mut(field as usize)
            && !text.is_empty()
        {
            *value = RecordValue { text, line };
        }
    }

    /// Returns a field's text; empty if it is absent.
    pub(super) fn text(&self, field: Field) -> &'a str {
        self.values.get(field as usize).map_or("", |value| value.text)
    }

    /// Returns a field's line number.
    pub(super) fn line(&self, field: Field) -> u64 {
        self.first_line + self.values.get(field as usize).map_or(0, |value| value.line)
    }

    /// Returns a field's duration in nanoseconds.
    pub(super) fn ns(&self, field: Field) -> u64 {
        match self.text(field) {
            "" | "0" => 0,
            text => parse_duration(text).unwrap_or(0),
        }
    }

    /// The number in a field.
    pub(super) fn number(&self, field: Field) -> u64 {
        self.text(field).parse().unwrap_or(0)
    }

    /// Returns whether it has the time of pessimistic locks or of a commit.
    pub(super) fn has_writes(&self) -> bool {
        [Field::Locks, Field::Prewrite, Field::Commit].into_iter().any(|field| self.ns(field) > 0)
    }

    /// Returns whether a plan lacks the end of the call that TiDB writes around it.
    pub(super) fn has_truncated_plan(&self) -> bool {
        let plans = [Field::Plan, Field::BinaryPlan].map(|field| self.text(field).trim_end());
        plans.iter().any(|plan| plan.starts_with("tidb_decode") && !plan.ends_with(')'))
    }

    /// Parses the fields of a line without its prefix: `Process_time: 0.02 Wait_time: 7.9`.
    fn take_line(&mut self, text: &'a str, line: u64) {
        let (mut rest, mut around) = (text, "");
        while let Some(colon) = rest.bytes().position(|byte| byte == b':') {
            let name = rest.get(..colon).unwrap_or_default().trim_start();
            let behind = rest.get(colon + 1..).unwrap_or_default().trim_start();
            let field = match around {
                "" => Field::from_name(name),
                _ => Field::from_name(&format!("{around}:{name}")),
            };
            let end = match behind.as_bytes().first() {
                _ if field.is_some_and(Field::is_text) => behind.len(),
                Some(b'{' | b'[') => enclosed_bytes(behind),
                _ => memchr(b' ', behind.as_bytes()).unwrap_or(behind.len()),
            };
            let (value, next) = behind.split_at_checked(end).unwrap_or((behind, ""));
            // 3.0 writes `Cop_wait: Avg_time: 10ms P90_time: 20ms`.
            if value.ends_with(':') && around.is_empty() {
                (around, rest) = (name, behind);
                continue;
            }
            match field {
                Some(field) => self.set(field, value, line),
                None => self.take_backoff(name, value),
            }
            rest = next;
        }
    }

    /// Parses a field such as `Cop_backoff_regionMiss_total_time`; early versions omit `Cop_`.
    fn take_backoff(&mut self, name: &'a str, value: &str) {
        let name = name.strip_prefix("Cop_").unwrap_or(name);
        let name = name.strip_prefix("backoff_").or_else(|| name.strip_prefix("Backoff_"));
        if let Some(kind) = name.and_then(|name| name.strip_suffix("_total_time")) {
            self.backoffs.extend(parse_duration(value).map(|ns| Backoff { kind, ns }));
        }
    }
}

/// Returns the number of blanks at the start of a line, with which a ticket marks it as code.
fn indentation(line: &[u8]) -> usize {
    line.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count()
}

/// The first field of a line, if it has a known one.
fn first_field(line: &[u8]) -> Option<Field> {
    let line = line[indentation(line)..].strip_prefix(LINE.as_bytes())?;
    let name = line.get(..memchr(b':', line.get(..64).unwrap_or(line))?)?;
    Field::from_name(std::str::from_utf8(name).ok()?)
}

/// Returns the offset of the next statement in `bytes`, which start at a line boundary.
pub(super) fn next_statement(bytes: &[u8]) -> Option<usize> {
    if first_field(bytes).is_some() {
        return Some(0);
    }
    let mut line_starts = memchr::memchr_iter(b'\n', bytes).map(|at| at + 1);
    line_starts.find(|at| first_field(&bytes[*at..]).is_some())
}

/// Parses the first statement of `bytes` into `record`. Returns the bytes and lines that its fields
/// take.
pub(super) fn take_fields<'a>(bytes: &'a [u8], record: &mut Record<'a>) -> (usize, u64) {
    let (mut at, mut lines) = (0, 0);
    while let Some(line) = bytes.get(at..)
        && line[indentation(line)..].starts_with(LINE.as_bytes())
    {
        let end = memchr(b'\n', line).unwrap_or(line.len());
        let text = line.get(indentation(line) + LINE.len()..end).unwrap_or_default();
        // Plans are long, so they are decoded on demand (`plan/`).
        let plan = [(&b"Plan: "[..], Field::Plan), (b"Binary_plan: ", Field::BinaryPlan)]
            .into_iter()
            .find_map(|(name, field)| Some((text.strip_prefix(name)?, field)));
        // A second time field starts the next statement; this one has no SQL text.
        if lines > 0 && text.starts_with(b"Time: ") {
            break;
        }
        match plan {
            Some((plan, field)) => {
                record.set(field, std::str::from_utf8(plan).unwrap_or_default(), lines);
            }
            None => {
                if let Ok(text) = std::str::from_utf8(text) {
                    record.take_line(text.trim_end(), lines);
                }
            }
        }
        at += (end + 1).min(line.len());
        lines += 1;
    }
    (at, lines)
}

/// The rejoined fields of a statement whose long lines were wrapped when it was copied.
pub(super) struct RejoinedFields {
    /// The fields, with their original line breaks.
    pub(super) text: Vec<u8>,
    /// Their size in the log, in bytes and lines.
    pub(super) taken: (usize, u64),
}

/// Returns whether fields that seem to start a statement continue the previous one, because no
/// statement starts with them.
pub(super) fn continues(fields: &[u8]) -> bool {
    let begins = |field| matches!(field, Field::Time | Field::StartTs | Field::User);
    first_field(fields).is_some_and(|field| !begins(field))
}

/// Rejoins wrapped lines. `behind_bytes` is the offset at which the fields seemed to end.
pub(super) fn rejoin(bytes: &[u8], behind_bytes: usize) -> RejoinedFields {
    let mut end = behind_bytes;
    while let Some(behind) = bytes.get(end..)
        && let Some(next) = next_statement(behind).filter(|next| *next > 0)
        && continues(behind.get(next..).unwrap_or_default())
    {
        end += next;
        while let Some(line) = bytes.get(end..).filter(|line| line.starts_with(LINE.as_bytes())) {
            end += memchr(b'\n', line).map_or(line.len(), |length| length + 1);
        }
    }
    let mut text = Vec::with_capacity(end);
    let mut lines = 0;
    for line in bytes.get(..end).unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
        if !line.starts_with(LINE.as_bytes()) && text.last() == Some(&b'\n') {
            text.pop();
            if lost_space(&text, line) {
                text.push(b' ');
            }
        }
        text.extend_from_slice(line);
        lines += 1;
    }
    RejoinedFields { text, taken: (end, lines) }
}

/// Returns whether word wrapping dropped a space between `before` and `line`: after the name of a
/// field, or between a value and the next name. Names begin with a capital letter.
fn lost_space(before: &[u8], line: &[u8]) -> bool {
    let last_word = before.rsplit(|byte| matches!(byte, b' ' | b'\n')).next().unwrap_or_default();
    let first_word = line.split(u8::is_ascii_whitespace).next().unwrap_or_default();
    let is_name = |word: &[u8]| word.ends_with(b":") && word[0].is_ascii_uppercase();
    let is_value = last_word.first().is_some_and(|first| !first.is_ascii_uppercase());
    is_name(last_word) || last_word.ends_with(b",") || is_value && is_name(first_word)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Record<'_> {
        let mut record = Record::new(1);
        take_fields(text.as_bytes(), &mut record);
        record
    }

    #[test]
    fn a_line_may_have_several_fields() {
        let record = read(
            "# Time: 2020-01-02T03:04:05.6+08:00\n\
             # User@Host: a[a] @ h [::1]\n\
             # Process_time: 0.02 Wait_time: 7.9 Total_keys: 4\n\
             # Prewrite_time: 2 Slowest_prewrite_rpc_detail: {total:2s, apply: {total: 1s}} Write_keys: 5\n\
             # Cop_wait: Avg_time: 10ms Max_time: 30ms Max_Addr: 10.0.0.1:20160\n\
             # Cop_backoff_regionMiss_total_times: 2 Cop_backoff_regionMiss_total_time: 0.5\n\
             select 1;\n",
        );
        assert_eq!(record.text(Field::Time), "2020-01-02T03:04:05.6+08:00");
        assert_eq!(record.text(Field::User), "a[a] @ h [::1]");
        assert_eq!((record.ns(Field::Wait), record.line(Field::Wait)), (7_900_000_000, 3));
        assert_eq!((record.number(Field::TotalKeys), record.number(Field::WriteKeys)), (4, 5));
        assert_eq!(record.text(Field::PrewriteRpc), "{total:2s, apply: {total: 1s}}");
        assert_eq!(record.ns(Field::WaitMax), 30_000_000);
        assert_eq!(record.text(Field::WaitAddress), "10.0.0.1:20160");
        assert_eq!(record.backoffs, [Backoff { kind: "regionMiss", ns: 500_000_000 }]);
    }

    #[test]
    fn a_statement_may_have_lines_like_fields() {
        let text = b"select 1\n# a remark\n# Remark: x\nfrom t;\n# Time: 2020-01-02T03:04:05Z\n";
        assert_eq!(next_statement(text), Some(40));
        assert_eq!(next_statement(&text[40..]), Some(0));
        assert_eq!(next_statement(b"select 1;\n# "), None);
    }
}
