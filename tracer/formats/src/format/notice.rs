//! Notices about data that a reader skipped and assumptions that it made.

use std::fmt;

use crate::format::files::Overlap;
use crate::format::time::advice_for;

/// The likely cause of text whose encoding changes, and the remedy.
pub(crate) const MIXED_ENCODINGS: &str = "it seems to mix the encodings UTF-8 and UTF-16, as after \
    `>>` in Windows PowerShell; save each part as UTF-8";

/// What went wrong when a text was decoded.
#[derive(Clone, Copy, Debug, Default)]
pub struct TextFaults {
    /// Whether invalid bytes were replaced.
    pub has_replaced: bool,
    /// Whether UTF-8 has a part in UTF-16, or the reverse. Both decode without an error, to nonsense.
    pub is_mixed: bool,
}

impl TextFaults {
    /// Returns the notice for a file, which may be a `member` of an archive.
    pub fn notice(self, member: Option<String>) -> Option<Notice> {
        if self.is_mixed {
            return Some(Notice::MixedEncodings { member });
        }
        self.has_replaced.then_some(Notice::NotUtf8 { member })
    }
}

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
    /// Bytes that are invalid in the encoding of the text; replaced by U+FFFD.
    NotUtf8 {
        /// The file that has them, if it is in an archive.
        member: Option<String>,
    },
    /// Text of which a part is in another encoding; that part is not understood.
    MixedEncodings {
        /// The file that has it, if it is in an archive.
        member: Option<String>,
    },
    /// Spans with a duration but no timestamp. They are laid out sequentially, or start with their
    /// parent if they would not fit into it that way.
    StartsInTurn(usize),
    /// Spans of a `tracing` log that fit several overlapping parents equally well.
    AmbiguousParents(usize),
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
    /// A member of an archive in a format that is known, but not read; skipped.
    UnsupportedMember {
        /// Its path in the archive.
        name: String,
        /// The reason why it was skipped.
        reason: String,
    },
    /// Members of an archive that are neither traces nor logs; skipped.
    OtherMembers {
        /// Number of skipped members.
        count: usize,
        /// The first few paths.
        names: Vec<String>,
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
    /// The first time or duration that could not be parsed; the spans with such values are skipped.
    UnreadableTime(String),
    /// The number of long spans of which only the start or only the end has a time zone.
    MixedZones(usize),
    /// The mapping that inference chose, as TOML. It follows [`Notice::Inferred`],
    /// and reading the input with it gives the same spans.
    InferredMapping(String),
    /// An entry of the caller's mapping that matched nothing in the input.
    UnusedMapping {
        /// The entry, as TOML.
        entry: String,
        /// Some of the keys that the input has there.
        available: Vec<String>,
    },
    /// An entry of the caller's mapping that matched only values of the wrong kind.
    InvalidMappedValue {
        /// The entry, as TOML.
        entry: String,
        /// The first such value, or a description of it.
        example: String,
    },
    /// The number of NUL bytes at the start of the input; skipped.
    LeadingZeros(usize),
    /// A log export that is not in time order, and too large to be sorted as a whole.
    UnsortedExport,
    /// Spans of a JSON log of `tracing` that was written with `with_span_list(false)`; read as roots.
    WithoutSpanList(usize),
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
            Notice::NoSpans(1) => f.write_str("skipped 1 line or record that is not a span"),
            Notice::NoSpans(count) => {
                write!(f, "skipped {count} lines or records that are not spans")
            }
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
            Notice::NotUtf8 { member } => write!(
                f,
                "{} has bytes that are not UTF-8, shown as \u{fffd}; save it as UTF-8",
                member.as_deref().unwrap_or("the file")
            ),
            Notice::MixedEncodings { member } => write!(
                f,
                "a part of {} was not read: {MIXED_ENCODINGS}",
                member.as_deref().unwrap_or("the file")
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
            Notice::AmbiguousParents(count) => write!(
                f,
                "{} with an ambiguous parent, because requests overlap; give the root span a unique \
                 field, such as #[instrument(fields(request_id = id))]",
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
            Notice::UnsupportedMember { name, reason } => {
                write!(f, "archive member {name} was skipped: {reason}")
            }
            Notice::OtherMembers { count, names } => write!(
                f,
                "skipped {count} archive {} of no known format: {}{}",
                if *count == 1 { "member" } else { "members" },
                names.join(", "),
                if *count > names.len() { ", ..." } else { "" }
            ),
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
                "skipped {count} log {} without a readable time or duration, or longer than 4 MB; \
                 if µs is garbled there, save the log as UTF-8",
                if *count == 1 { "record" } else { "records" }
            ),
            Notice::AmbiguousColumn { column, example, reading } => write!(
                f,
                "the format of `{column}` is ambiguous: values such as {example:?} were read \
                 {reading}; if that is wrong, export numbers as 1255.5 and dates as 2026-12-31"
            ),
            Notice::UnreadableTime(example) => write!(
                f,
                "skipped the spans with a time or duration such as {example:?}; {}",
                advice_for(example)
            ),
            Notice::MixedZones(count) => write!(
                f,
                "{} with a time zone in only one of start and end; the other was read as UTC, so \
                 the duration may be wrong by hours",
                spans(count)
            ),
            Notice::InferredMapping(toml) => f.write_str(toml.trim_end()),
            Notice::UnusedMapping { entry, available } => write!(
                f,
                "the mapping's `{entry}` matches nothing; the keys there include: {}",
                available.join(", ")
            ),
            Notice::InvalidMappedValue { entry, example } => write!(
                f,
                "the mapping's `{entry}` gives {example}, which that field cannot use; names and \
                 ids need text or a number, and times a number, a date or text such as 5ms"
            ),
            Notice::LeadingZeros(count) => write!(
                f,
                "skipped {count} NUL bytes at the start; the file was truncated while it was open"
            ),
            Notice::UnsortedExport => f.write_str(
                "the export is not in time order, and too large to sort at once, so a few requests \
                 may lack their steps; export it with the oldest line first",
            ),
            Notice::WithoutSpanList(count) => write!(
                f,
                "{} without the list `spans`, so each is read as a request; remove \
                 .with_span_list(false) from the subscriber",
                spans(count)
            ),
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
