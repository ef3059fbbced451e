//! Notices about data that a reader skipped and assumptions that it made.

use std::fmt;

use super::time::Unit;
use crate::logs::{Overlap, Unread};

/// Data that a reader skipped, or an assumption that it made. Anomalies in the returned spans are a
/// [`Warning`](super::builder::report::Warning) instead.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Spans without an id, which nothing can reference; skipped.
    WithoutId(usize),
    /// Duplicate spans, as exporters send when they retry after a lost response; deduplicated.
    SentAgain(usize),
    /// Log records and metrics found among the spans.
    OtherSignals(usize),
    /// Lines or documents that hold no span.
    NoSpans(usize),
    /// Durations without a unit; read as nanoseconds.
    WithoutUnit(usize),
    /// Durations without a unit; read in the unit that makes spans fit into their parents, or else
    /// in the conventional unit for such values.
    UnitSettled {
        /// Number of affected spans.
        spans: usize,
        /// The inferred unit, such as `milliseconds`.
        unit: &'static str,
    },
    /// Spans without start and end times; given zero duration.
    WithoutTimes(usize),
    /// Spans without a start time; they start with their parent or their first child. Spans with
    /// neither, and without an end time, are skipped.
    WithoutStart(usize),
    /// Spans with parent ids but no trace id; treated as one trace.
    WithoutTrace(usize),
    /// Spans or lines with characters that are not valid UTF-8; those characters are lost.
    NotUtf8(usize),
    /// Spans with a duration but no timestamp. They are laid out sequentially, or start with their
    /// parent if they would not fit into it that way.
    StartsInTurn(usize),
    /// Objects with a name and times that were not read as spans, next to or enclosing objects that
    /// were.
    TimesLeftOut(usize),
    /// Spans that overlap another span of their trace, in an input without parent references.
    WithoutCallers(usize),
    /// Spans without any name field; named `span`.
    WithoutName(usize),
    /// Spans in an unknown format, whose fields were inferred from key names and values.
    Inferred {
        /// Number of affected spans.
        spans: usize,
        /// Each field with its inferred role, such as `duration`.
        fields: Vec<(String, &'static str)>,
    },
    /// An unknown field whose meaning was guessed.
    FieldTaken {
        /// Number of affected spans.
        spans: usize,
        /// The field name.
        field: String,
        /// The guessed meaning, such as `a failure`.
        meaning: &'static str,
    },
    /// A field that seems to describe a parent, a child or a failure, but was not understood.
    FieldPassedOver {
        /// Number of affected spans.
        spans: usize,
        /// The field name, with the value if it was the value that was not understood.
        field: String,
        /// The suspected meaning, such as `a failure`.
        meaning: &'static str,
    },
    /// A member of a ZIP archive that was skipped, or read only up to an error.
    SkippedMember {
        /// Its path in the archive.
        name: String,
        /// The reason why it was skipped.
        reason: String,
    },
    /// The number of skipped members beyond those that are named.
    MoreSkippedMembers(usize),
    /// Members of a ZIP archive that are neither traces nor logs; skipped.
    OtherMembers {
        /// Number of skipped members.
        count: usize,
        /// The first few paths.
        names: Vec<String>,
    },
    /// A ZIP archive without a valid central directory; members may be missing.
    TruncatedArchive {
        /// The last member that was found.
        last_member: Option<String>,
    },
    /// Logs in one archive that have records in common.
    OverlappingLogs(Overlap),
    /// The number of log records that were wrapped over several lines; rejoined.
    WrappedRecords(usize),
    /// The number of log lines whose end is missing.
    TruncatedLines(usize),
    /// The number of log records that lack a time or a duration, or are too long; skipped.
    SkippedRecords(usize),
    /// A column whose values do not show which number or date format they have.
    AmbiguousColumn {
        /// The column name.
        column: String,
        /// One of its values.
        example: String,
        /// The interpretation that was used: `with the day first`.
        reading: &'static str,
    },
    /// Spans with a time zone that is unknown or has several meanings; read as UTC.
    UnknownZone {
        /// Number of affected spans.
        spans: usize,
        /// The time zone name.
        zone: String,
    },
    /// The number of long spans of which only the start or only the end has a time zone.
    MixedZones(usize),
    /// The [`Mapping`](super::Mapping) that inference chose, as TOML. It follows [`Notice::Inferred`],
    /// and reading the input with it gives the same spans.
    InferredMapping(String),
    /// An entry of the caller's mapping that matched nothing in the input.
    UnusedMapping(String),
}

/// The inferred meaning of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Parent,
    Child,
    Name,
    Failure,
    Success,
    /// The field holds the span of a row that also has other data.
    Span,
    /// The line ends a span that an earlier line started.
    End,
    /// The span's only timestamp is its end time.
    TimeOfEnd,
    /// A start time in this unit.
    Start(Unit),
}

impl Meaning {
    fn describe(self) -> &'static str {
        match self {
            Meaning::Parent => "a parent reference",
            Meaning::Name => "the name",
            Meaning::Child => "a list of child spans",
            Meaning::Span => "the name and the duration",
            Meaning::Success => "success",
            Meaning::End => "the end of the last matching start",
            Meaning::TimeOfEnd => "the end time, which fits the related spans",
            Meaning::Failure => "a failure",
            Meaning::Start(Unit::Nanos) => "nanoseconds, like the duration",
            Meaning::Start(Unit::Micros) => "microseconds, like the duration",
            Meaning::Start(Unit::Millis) => "milliseconds, like the duration",
            Meaning::Start(Unit::Seconds) => "seconds, like the duration",
        }
    }
}

/// Maximum number of fields reported per kind of notice.
const MAX_FIELDS: usize = 4;

/// Truncates a field name for display.
fn shown(field: &str) -> String {
    const MAX_CHARS: usize = 48;
    field.chars().filter(|character| !character.is_control()).take(MAX_CHARS).collect()
}

/// Limit for the members of an archive that are reported one by one.
const MAX_NAMED_MEMBERS: usize = 20;

/// Returns a path as text without control characters, cut to the usual limit for a file name.
pub(crate) fn printable(path: &[u8]) -> String {
    String::from_utf8_lossy(path).chars().filter(|char| !char.is_control()).take(255).collect()
}

/// A field to be reported.
#[derive(Clone, Debug)]
struct ReportedField {
    name: String,
    meaning: Meaning,
    is_taken: bool,
    count: usize,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spans = |count: &usize| match count {
            1 => "1 span".to_owned(),
            _ => format!("{count} spans"),
        };
        match self {
            Notice::WithoutId(count) => write!(f, "skipped {} without an id", spans(count)),
            Notice::SentAgain(count) => {
                write!(f, "{} sent more than once; duplicates dropped", spans(count))
            }
            Notice::OtherSignals(count) => {
                write!(f, "skipped {count} log records, metrics or groups of them")
            }
            Notice::NoSpans(count) => write!(f, "skipped {count} entries that hold no span"),
            Notice::WithoutUnit(count) => write!(
                f,
                "{} with a duration that has no unit, read as nanoseconds; if that is wrong, set \
                 the unit with --mapping or name the field duration_us or duration_ms",
                spans(count)
            ),
            Notice::UnitSettled { spans: count, unit } => write!(
                f,
                "{} with a duration that has no unit, read as {unit}; if that is wrong, set the \
                 unit with --mapping or name the field duration_us or duration_ms",
                spans(count)
            ),
            Notice::NotUtf8(count) => write!(
                f,
                "{count} entries with bytes that are not UTF-8, shown as \u{fffd}; save the file \
                 as UTF-8"
            ),
            Notice::WithoutStart(count) => write!(
                f,
                "{} without a start; assumed to start with their parent or first child, or else \
                 skipped",
                spans(count)
            ),
            Notice::StartsInTurn(count) => write!(
                f,
                "{} with a duration and no start; assumed sequential, or concurrent where their \
                 parent is too short",
                spans(count)
            ),
            Notice::TimesLeftOut(count) => write!(
                f,
                "skipped {count} {} with a name and times; a span needs span_id, name, \
                 start_time and end_time",
                if *count == 1 { "entry" } else { "entries" }
            ),
            Notice::WithoutCallers(count) => write!(
                f,
                "{} within another one, but without a parent reference; assumed concurrent; if a \
                 field has it, rename that to parent_id or use --mapping",
                spans(count)
            ),
            Notice::WithoutName(count) => {
                write!(
                    f,
                    "{} without a name, shown as `span`; if a field has it, rename that to name \
                     or use --mapping",
                    spans(count)
                )
            }
            Notice::Inferred { spans: count, fields } => {
                let each = fields.iter().map(|(field, role)| format!("`{field}` for the {role}"));
                write!(
                    f,
                    "{} in an unknown format; inferred {}",
                    spans(count),
                    each.collect::<Vec<_>>().join(", ")
                )
            }
            Notice::FieldTaken { spans: count, field, meaning } => {
                write!(f, "{} with `{field}`, read as {meaning}", spans(count))
            }
            Notice::FieldPassedOver { spans: count, field, meaning } => write!(
                f,
                "{} with `{field}`, which may be {meaning} and was not understood",
                spans(count)
            ),
            Notice::SkippedMember { name, reason } => {
                write!(f, "ZIP member {name} was not read, or not to its end: {reason}")
            }
            Notice::MoreSkippedMembers(count) => {
                write!(f, "{count} more ZIP members were not read, or not to their end")
            }
            Notice::OtherMembers { count, names } => write!(
                f,
                "skipped {count} ZIP {} of no known format: {}{}",
                if *count == 1 { "member" } else { "members" },
                names.join(", "),
                if *count > names.len() { ", ..." } else { "" }
            ),
            Notice::TruncatedArchive { last_member } => {
                f.write_str("the ZIP archive is truncated or its directory is damaged: ")?;
                match last_member {
                    Some(name) => write!(f, "any members after {name} are missing")?,
                    None => f.write_str("no member could be recovered")?,
                }
                f.write_str("; copy the file again")
            }
            Notice::OverlappingLogs(overlap) => overlap.fmt(f),
            Notice::WrappedRecords(count) => write!(
                f,
                "rejoined {count} wrapped log {}; for an exact result, export the log to a file",
                if *count == 1 { "record" } else { "records" }
            ),
            Notice::TruncatedLines(count) => write!(
                f,
                "{count} log {} truncated, so requests may be missing and the cause may be wrong; \
                 export the log to a file, without a pager (journalctl --no-pager)",
                if *count == 1 { "line is" } else { "lines are" }
            ),
            Notice::SkippedRecords(count) => write!(
                f,
                "skipped {count} log {} without a readable time or duration, or longer than 4 MB",
                if *count == 1 { "record" } else { "records" }
            ),
            Notice::AmbiguousColumn { column, example, reading } => write!(
                f,
                "the format of `{column}` is ambiguous: values such as {example:?} were read \
                 {reading}; if that is wrong, export numbers as 1255.5 and dates as 2026-12-31"
            ),
            Notice::UnknownZone { spans: count, zone } => write!(
                f,
                "{} with the unknown or ambiguous time zone `{zone}`, read as UTC; write an offset \
                 such as +10:00",
                spans(count)
            ),
            Notice::MixedZones(count) => write!(
                f,
                "{} with a time zone in only one of start and end; the other was read as UTC, so \
                 the duration may be wrong by hours",
                spans(count)
            ),
            Notice::InferredMapping(toml) => f.write_str(toml.trim_end()),
            Notice::UnusedMapping(entry) => {
                write!(f, "the mapping's `{entry}` matches nothing; check its spelling")
            }
            Notice::WithoutTrace(count) => {
                write!(f, "{} without a trace id; assumed to be one trace", spans(count))
            }
            Notice::WithoutTimes(count) => write!(
                f,
                "{} without times; duration set to zero; to get times, remove \
                 stdouttrace.WithoutTimestamps()",
                spans(count)
            ),
        }
    }
}

/// Accumulates notices during a read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notices {
    pub(crate) without_id: usize,
    pub(crate) sent_again: usize,
    pub(crate) other_signals: usize,
    pub(crate) no_spans: usize,
    pub(crate) without_times: usize,
    pub(crate) without_start: usize,
    pub(crate) without_trace: usize,
    pub(crate) not_utf8: usize,
    pub(crate) sequential: usize,
    pub(crate) times_left_out: usize,
    pub(crate) without_parents: usize,
    pub(crate) without_name: usize,
    pub(crate) mixed_zones: usize,
    skipped_records: usize,
    wrapped_records: usize,
    /// Log lines with incomplete syntax, and lines of the width at which the log was cut. Many are both.
    incomplete_lines: usize,
    pub(crate) full_width_lines: usize,
    skipped_members: usize,
    /// Notices that are more than a count.
    detailed: Vec<Notice>,
    inferred: usize,
    roles: Vec<(String, &'static str)>,
    inferred_mapping: String,
    fields: Vec<ReportedField>,
    /// The error message of an API response, which is reported if the response has no spans.
    pub(crate) reply_error: Option<String>,
}

impl Notices {
    /// Counts `text` if it is not valid UTF-8; it is read regardless.
    pub(crate) fn check_utf8(&mut self, text: &[u8]) {
        self.not_utf8 += usize::from(std::str::from_utf8(text).is_err());
    }

    /// Records that a field's meaning was guessed.
    pub(crate) fn took(&mut self, field: &str, meaning: Meaning) {
        self.count(field, meaning, true);
    }

    /// Records that a field may have this meaning but was not understood.
    pub(crate) fn ignored_field(&mut self, field: &str, meaning: Meaning) {
        self.count(field, meaning, false);
    }

    /// Records a span of unknown format, with the inferred role of each field.
    pub(crate) fn inferred<'a>(&mut self, roles: impl Iterator<Item = (&'a str, &'static str)>) {
        self.inferred += 1;
        for (field, role) in roles {
            let next = (shown(field), role);
            let alike = self.roles.iter().filter(|field| field.1 == role).count();
            if alike < MAX_FIELDS && !self.roles.contains(&next) {
                self.roles.push(next);
            }
        }
    }

    /// Records the current inferred mapping.
    pub(crate) fn inferred_mapping(&mut self, toml: String) {
        self.inferred_mapping = toml;
    }

    /// Adds a notice that is more than a count.
    pub(crate) fn add(&mut self, notice: Notice) {
        self.detailed.push(notice);
    }

    /// Counts the records that a reader of logs could not use.
    pub(crate) fn add_unread(&mut self, unread: Unread) {
        self.incomplete_lines += unread.truncated;
        self.skipped_records += unread.skipped;
        self.wrapped_records += unread.rejoined;
    }

    /// Reports a member of an archive that was not read to its end.
    pub(crate) fn skip_member(&mut self, name: &str, reason: &str) {
        self.skipped_members += 1;
        if self.skipped_members <= MAX_NAMED_MEMBERS {
            self.add(Notice::SkippedMember { name: name.to_owned(), reason: reason.to_owned() });
        }
    }

    /// Reports a member of an archive that has no known format.
    pub(crate) fn other_member(&mut self, name: &str) {
        for notice in &mut self.detailed {
            if let Notice::OtherMembers { count, names } = notice {
                *count += 1;
                names.extend((names.len() < MAX_FIELDS).then(|| name.to_owned()));
                return;
            }
        }
        self.add(Notice::OtherMembers { count: 1, names: vec![name.to_owned()] });
    }

    /// Returns the text of the first notice about damage in an archive.
    pub(crate) fn first_archive_fault(&self) -> Option<String> {
        let is_fault = |notice: &&Notice| {
            matches!(notice, Notice::SkippedMember { .. } | Notice::TruncatedArchive { .. })
        };
        self.detailed.iter().find(is_fault).map(Notice::to_string)
    }

    /// Reports a column with an ambiguous format, once for each way in which it was read.
    pub(crate) fn ambiguous_column(&mut self, name: &str, example: &str, how: &'static str) {
        let name = shown(name);
        let is_known = self.detailed.iter().any(|notice| {
            matches!(notice, Notice::AmbiguousColumn { column, reading, .. } if *column == name && *reading == how)
        });
        if !is_known {
            self.add(Notice::AmbiguousColumn {
                column: name,
                example: shown(example),
                reading: how,
            });
        }
    }

    /// Counts a span with an unknown time zone. Beyond a few names, it counts for the last one.
    pub(crate) fn unknown_zone(&mut self, name: &str) {
        let (name, mut zones) = (shown(name), 0);
        for notice in &mut self.detailed {
            if let Notice::UnknownZone { spans, zone } = notice {
                zones += 1;
                if *zone == name || zones == MAX_FIELDS {
                    *spans += 1;
                    return;
                }
            }
        }
        self.add(Notice::UnknownZone { spans: 1, zone: name });
    }

    fn count(&mut self, field: &str, meaning: Meaning, is_taken: bool) {
        let name = shown(field);
        let is_alike = |it: &ReportedField| (it.meaning, it.is_taken) == (meaning, is_taken);
        if let Some(known) =
            self.fields.iter_mut().find(|field| is_alike(field) && field.name == name)
        {
            known.count += 1;
        } else if self.fields.iter().filter(|field| is_alike(field)).count() < MAX_FIELDS {
            self.fields.push(ReportedField { name, meaning, is_taken, count: 1 });
        }
    }

    /// Returns the notices that occurred.
    pub(crate) fn list(&self) -> Vec<Notice> {
        let all = [
            (self.without_id, Notice::WithoutId as fn(usize) -> Notice),
            (self.sent_again, Notice::SentAgain),
            (self.other_signals, Notice::OtherSignals),
            (self.no_spans, Notice::NoSpans),
            (self.without_times, Notice::WithoutTimes),
            (self.without_start, Notice::WithoutStart),
            (self.without_trace, Notice::WithoutTrace),
            (self.not_utf8, Notice::NotUtf8),
            (self.sequential, Notice::StartsInTurn),
            (self.times_left_out, Notice::TimesLeftOut),
            (self.without_parents, Notice::WithoutCallers),
            (self.without_name, Notice::WithoutName),
            (self.mixed_zones, Notice::MixedZones),
            (self.incomplete_lines.max(self.full_width_lines), Notice::TruncatedLines),
            (self.wrapped_records, Notice::WrappedRecords),
            (self.skipped_records, Notice::SkippedRecords),
            (self.skipped_members.saturating_sub(MAX_NAMED_MEMBERS), Notice::MoreSkippedMembers),
        ];
        let counted = all.into_iter().filter(|(count, _)| *count > 0);
        let fields = self.fields.iter().map(|it| {
            let (spans, field, meaning) = (it.count, it.name.clone(), it.meaning.describe());
            match it.is_taken {
                true => Notice::FieldTaken { spans, field, meaning },
                false => Notice::FieldPassedOver { spans, field, meaning },
            }
        });
        let inferred = (self.inferred > 0).then(|| {
            let summary = Notice::Inferred { spans: self.inferred, fields: self.roles.clone() };
            [summary, Notice::InferredMapping(self.inferred_mapping.clone())]
        });
        let counted = counted.map(|(count, kind)| kind(count));
        inferred
            .into_iter()
            .flatten()
            .chain(self.detailed.clone())
            .chain(counted)
            .chain(fields)
            .collect()
    }
}
