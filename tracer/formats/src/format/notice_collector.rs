//! Counts skipped data and assumptions during a read, and turns them into a bounded list of notices.

use super::notice::Notice;
use super::time::Unit;
use crate::format::log_source::{LogSource, SkipCounts};

/// The inferred meaning of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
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
pub fn abbreviate(field: &str) -> String {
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
    is_used: bool,
    count: usize,
}

/// The counts of truncated, skipped and wrapped log lines at some time.
#[derive(Clone, Copy)]
pub struct LineCounts([usize; 4]);

/// Accumulates notices during a read.
#[derive(Clone, Debug, Default)]
pub struct Notices {
    pub without_id: usize,
    pub(crate) duplicates: usize,
    pub(crate) other_signals: usize,
    pub no_spans: usize,
    pub without_times: usize,
    pub(crate) without_start: usize,
    pub without_trace: usize,
    pub(crate) sequential: usize,
    pub(crate) ambiguous_parents: usize,
    /// Close events in a JSON log of `tracing` without the key `spans`, and without the key `span`.
    pub(crate) without_span_list: usize,
    pub(crate) without_current_span: usize,
    pub skipped_timed_objects: usize,
    pub(crate) without_parents: usize,
    pub without_name: usize,
    pub mixed_zones: usize,
    skipped_records: usize,
    wrapped_records: usize,
    /// Log lines with incomplete syntax, and lines of the width at which the log was cut. Many are both.
    incomplete_lines: usize,
    pub(crate) full_width_lines: usize,
    /// What is lost of an archive, for its first members, and the number of all such losses.
    archive_faults: Vec<String>,
    archive_fault_count: usize,
    unsupported_members: usize,
    /// A duration with an unknown unit, for which the input is refused.
    pub(crate) garbled_duration: Option<String>,
    /// Notices that are more than a count.
    detailed: Vec<Notice>,
    inferred: usize,
    roles: Vec<(String, &'static str)>,
    inferred_mapping: String,
    fields: Vec<ReportedField>,
    /// The error message of an API response, which is reported if the response has no spans.
    pub(crate) reply_error: Option<String>,
    /// The sources of a log that have ended.
    pub sources: Vec<LogSource>,
    /// Whether a bundle or an export has ended without a source of a known program.
    pub has_only_other_programs: bool,
}

impl Notices {
    /// Records that a field's meaning was guessed.
    pub fn guessed_field(&mut self, field: &str, meaning: Meaning) {
        self.count(field, meaning, true);
    }

    /// Records that a field may have this meaning but was not understood.
    pub fn ignored_field(&mut self, field: &str, meaning: Meaning) {
        self.count(field, meaning, false);
    }

    /// Records a span of unknown format, with the inferred role of each field.
    pub fn inferred<'a>(&mut self, roles: impl Iterator<Item = (&'a str, &'static str)>) {
        self.inferred += 1;
        for (field, role) in roles {
            let next = (abbreviate(field), role);
            let alike = self.roles.iter().filter(|field| field.1 == role).count();
            if alike < MAX_FIELDS && !self.roles.contains(&next) {
                self.roles.push(next);
            }
        }
    }

    /// Records the current inferred mapping.
    pub fn inferred_mapping(&mut self, toml: String) {
        self.inferred_mapping = toml;
    }

    /// Adds a notice that is more than a count.
    pub fn add(&mut self, notice: Notice) {
        self.detailed.push(notice);
    }

    /// Counts the records that a reader of logs could not use.
    pub fn add_skipped(&mut self, unread: SkipCounts) {
        self.incomplete_lines += unread.truncated;
        self.skipped_records += unread.skipped;
        self.wrapped_records += unread.rejoined;
    }

    /// Returns the counts of unusable log lines so far.
    pub fn line_counts(&self) -> LineCounts {
        LineCounts([
            self.incomplete_lines,
            self.full_width_lines,
            self.skipped_records,
            self.wrapped_records,
        ])
    }

    /// Forgets the unusable lines of an input that turned out to be no log of a known program.
    pub fn restore_line_counts(&mut self, LineCounts(counts): LineCounts) {
        [
            self.incomplete_lines,
            self.full_width_lines,
            self.skipped_records,
            self.wrapped_records,
        ] = counts;
    }

    /// Reports a member of an archive that was not read to its end.
    pub(crate) fn skip_member(&mut self, name: &str, reason: &str) {
        self.archive_fault(format!("archive member {name}: {reason}"));
    }

    /// Reports that data of an archive is lost.
    pub(crate) fn archive_fault(&mut self, fault: String) {
        self.archive_fault_count += 1;
        if self.archive_faults.len() < MAX_NAMED_MEMBERS {
            self.archive_faults.push(fault);
        }
    }

    /// Describes each loss in an archive.
    pub(crate) fn archive_faults(&self) -> Vec<String> {
        let unnamed = self.archive_fault_count - self.archive_faults.len();
        let more = (unnamed > 0).then(|| format!("{unnamed} more archive members cannot be read"));
        self.archive_faults.iter().cloned().chain(more).collect()
    }

    /// Reports a member of an archive whose format is not supported, such as a profile.
    pub(crate) fn unsupported_member(&mut self, name: &str, reason: &str) {
        self.unsupported_members += 1;
        if self.unsupported_members > MAX_NAMED_MEMBERS {
            return self.other_member(name);
        }
        self.add(Notice::UnsupportedMember { name: name.to_owned(), reason: reason.to_owned() });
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

    /// Returns why the first member of an archive that has a known format was not read.
    pub(crate) fn first_archive_fault(&self) -> Option<String> {
        let is_unsupported = |notice: &&Notice| matches!(notice, Notice::UnsupportedMember { .. });
        let unsupported = self.detailed.iter().find(is_unsupported).map(Notice::to_string);
        self.archive_faults.first().cloned().or(unsupported)
    }

    /// Reports a column with an ambiguous format, once for each way in which it was read.
    pub fn ambiguous_column(&mut self, name: &str, example: &str, how: &'static str) {
        let name = abbreviate(name);
        let is_known = self.detailed.iter().any(|notice| {
            matches!(notice, Notice::AmbiguousColumn { column, reading, .. } if *column == name && *reading == how)
        });
        if !is_known {
            self.add(Notice::AmbiguousColumn {
                column: name,
                example: abbreviate(example),
                reading: how,
            });
        }
    }

    /// Reports a time or duration that could not be parsed, if it is the first.
    pub fn unreadable_time(&mut self, text: &str) {
        if !self.detailed.iter().any(|notice| matches!(notice, Notice::UnreadableTime(_))) {
            self.add(Notice::UnreadableTime(abbreviate(text)));
        }
    }

    fn count(&mut self, field: &str, meaning: Meaning, is_used: bool) {
        let name = abbreviate(field);
        let is_same_kind =
            |field: &ReportedField| (field.meaning, field.is_used) == (meaning, is_used);
        if let Some(known) =
            self.fields.iter_mut().find(|field| is_same_kind(field) && field.name == name)
        {
            known.count += 1;
        } else if self.fields.iter().filter(|field| is_same_kind(field)).count() < MAX_FIELDS {
            self.fields.push(ReportedField { name, meaning, is_used, count: 1 });
        }
    }

    /// Returns the notices that occurred.
    pub(crate) fn list(&self) -> Vec<Notice> {
        let all = [
            (self.without_id, Notice::WithoutId as fn(usize) -> Notice),
            (self.duplicates, Notice::SentAgain),
            (self.other_signals, Notice::OtherSignals),
            (self.no_spans, Notice::NoSpans),
            (self.without_times, Notice::WithoutTimes),
            (self.without_start, Notice::WithoutStart),
            (self.without_trace, Notice::WithoutTrace),
            (self.sequential, Notice::StartsInTurn),
            (self.ambiguous_parents, Notice::AmbiguousParents),
            (self.without_span_list, Notice::WithoutSpanList),
            (self.skipped_timed_objects, Notice::TimesLeftOut),
            (self.without_parents, Notice::WithoutCallers),
            (self.without_name, Notice::WithoutName),
            (self.mixed_zones, Notice::MixedZones),
            (self.incomplete_lines.max(self.full_width_lines), Notice::TruncatedLines),
            (self.wrapped_records, Notice::WrappedRecords),
            (self.skipped_records, Notice::SkippedRecords),
        ];
        let counted = all.into_iter().filter(|(count, _)| *count > 0);
        let fields = self.fields.iter().map(|reported| {
            let (spans, field, meaning) =
                (reported.count, reported.name.clone(), reported.meaning.describe());
            match reported.is_used {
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
