//! The result of a read: the spans, and warnings about them.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::hash::BuildHasher;

use foldhash::fast::RandomState;
use raftlens_model::TraceSet;
use raftlens_model::conventions::is_of_log;

use super::Builder;
use crate::format::complete::{complete, split_shared_ids};
use crate::format::error::FormatError;
use crate::format::file_format::Format;
use crate::format::notice::Notice;

/// The outcome of reading a trace file.
#[derive(Debug)]
pub struct ReadReport {
    /// All complete spans.
    pub traces: TraceSet,
    /// The detected format, or `None` if detection failed.
    pub format: Option<Format>,
    /// Anomalies in the spans, at most one entry per kind.
    pub warnings: Vec<Warning>,
    /// The error that stopped reading, or `None` if the whole input was read.
    pub error: Option<FormatError>,
}

impl ReadReport {
    /// Creates the report for an input from which nothing could be read.
    pub(crate) fn failed(error: FormatError) -> Self {
        ReadReport {
            traces: TraceSet::default(),
            format: None,
            warnings: Vec::new(),
            error: Some(error),
        }
    }
}

/// A non-fatal anomaly in a trace file, with its number of occurrences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// A file of a directory or an archive could be read only up to this error, which names it.
    DamagedFile(String),
    /// The file is well-formed and has no spans.
    NoSpans,
    /// Orphan spans, whose parent is not in the file.
    WithoutParent(usize),
    /// Spans with the ids of an earlier span.
    Duplicates(usize),
    /// Spans that end before they start.
    EndBeforeStart(usize),
    /// Spans from which the producer dropped attributes, events or links.
    Incomplete(usize),
    /// Ids that were replaced. No current reader emits this: non-OpenTelemetry ids are kept as
    /// attributes.
    MappedIds(usize),
    /// Attributes of instrumentation scopes, which are not kept.
    LostScopeAttributes(usize),
    /// Trace events that belong to no span: counters, samples, object events and legacy async
    /// events.
    NotCarriedOver(usize),
    /// Begin events without an end; extended to the last timestamp in the file or to the end of
    /// their parent.
    NeverEnded(usize),
    /// End events without a begin event; skipped.
    NeverBegun(usize),
    /// Trace events that were out of order; sorted.
    OutOfOrder(usize),
    /// Slices of one thread that overlap without nesting.
    Overlapping(usize),
    /// Instant events outside any span; skipped.
    LooseEvents(usize),
    /// Flow endpoints that bind to no span; skipped.
    LooseFlows(usize),
    /// Spans or events without a start time (skipped or inferred) or without a duration.
    WithoutTime(usize),
    /// Timestamps before 1970 or after 2554; clamped to that range.
    OutOfRange(usize),
    /// Zipkin server spans that shared the client's span id; given a new id.
    SharedIds(usize),
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = |count: &usize| match count {
            1 => "1 span".to_owned(),
            _ => format!("{count} spans"),
        };
        match self {
            Warning::DamagedFile(error) => write!(f, "{error}; the rest of that file is skipped"),
            Warning::NoSpans => f.write_str("the file has no spans"),
            Warning::WithoutParent(count) => {
                write!(
                    f,
                    "{} without a parent in the input (orphans); it may be incomplete",
                    counted(count)
                )
            }
            Warning::Duplicates(count) => {
                write!(f, "{} with a duplicate span id", counted(count))
            }
            Warning::EndBeforeStart(count) => {
                write!(f, "{} with an end before the start; duration set to zero", counted(count))
            }
            Warning::Incomplete(count) => {
                write!(
                    f,
                    "{} with attributes, events or links that the producer dropped",
                    counted(count)
                )
            }
            Warning::MappedIds(count) => {
                write!(f, "{count} ids that are not hexadecimal were replaced")
            }
            Warning::LostScopeAttributes(count) => {
                write!(f, "{count} attributes of instrumentation scopes were not kept")
            }
            Warning::NotCarriedOver(count) => {
                write!(f, "{count} trace events that belong to no span were skipped")
            }
            Warning::NeverEnded(count) => {
                write!(
                    f,
                    "{} never ended; counted up to the end of the enclosing span or of the input",
                    counted(count)
                )
            }
            Warning::NeverBegun(count) => {
                write!(f, "{count} end events without a begin event were skipped")
            }
            Warning::OutOfOrder(count) => {
                write!(f, "{count} trace events that were out of order were sorted")
            }
            Warning::Overlapping(count) => {
                write!(f, "{} of one thread overlapping without nesting", counted(count))
            }
            Warning::LooseEvents(count) => {
                write!(f, "{count} events outside every span were skipped")
            }
            Warning::LooseFlows(count) => {
                write!(f, "{count} flow ends that lead to no span were skipped")
            }
            Warning::WithoutTime(count) => {
                write!(f, "{count} spans or events without a start or a duration")
            }
            Warning::OutOfRange(count) => {
                write!(f, "{count} times that do not fit 64 bits of nanoseconds were clamped")
            }
            Warning::SharedIds(count) => {
                write!(f, "{} with the span id of the client; assigned a new id", counted(count))
            }
        }
    }
}

/// Post-processes the spans and builds the report.
pub(crate) fn finish(
    mut builder: Builder,
    format: Format,
    error: Option<FormatError>,
) -> (ReadReport, Vec<Notice>) {
    builder.resolve_pending();
    builder.notices.without_start += complete(&mut builder.traces, format == Format::ZipkinJson);
    let mut warnings = anomalies(&builder.traces);
    if warnings.iter().any(|warning| matches!(warning, Warning::Duplicates(_))) {
        builder.notices.duplicates += remove_exact_duplicates(&mut builder.traces);
        builder.shared_ids += split_shared_ids(&mut builder.traces);
        warnings = anomalies(&builder.traces);
    }
    warnings.extend(reader_warnings(&builder));
    let error = error.map(|error| error.with_whole_spans(builder.traces.spans.len()));
    let notices = builder.all_notices();
    (ReadReport { traces: builder.traces, format: Some(format), warnings, error }, notices)
}

/// Maximum number of distinct spans with equal id, name and times that are searched for a
/// duplicate. It bounds CPU time on crafted input.
const MAX_ALIKE: usize = 16;

/// Removes the spans of a set, merged from several inputs, that an earlier input already had. Returns
/// their number.
///
/// Overlapping exports may come in different formats, so a copy is recognised by its ids, name and service,
/// and by its times to the microsecond.
pub fn remove_duplicates(traces: &mut TraceSet) -> usize {
    let TraceSet { resources, spans } = traces;
    let services: Vec<_> = resources.iter().map(|resource| resource.service_name()).collect();
    let mut seen = HashSet::with_capacity_and_hasher(spans.len(), RandomState::default());
    let before = spans.len();
    spans.retain(|span| {
        // Equal lines of a log may be different events; `logs::Deduplicator` handles those.
        if resources.get(span.resource as usize).is_some_and(is_of_log) {
            return true;
        }
        let service = services.get(span.resource as usize).copied().flatten();
        let times_us = [span.start_ns, span.end_ns].map(|ns| ns / 1_000);
        seen.insert((
            span.trace_id,
            span.span_id,
            span.kind as u8,
            times_us,
            span.name.clone(),
            service,
        ))
    });
    before - spans.len()
}

/// Removes exact duplicates of earlier spans and returns their number.
fn remove_exact_duplicates(traces: &mut TraceSet) -> usize {
    let mut alike: HashMap<_, Vec<usize>, RandomState> = HashMap::default();
    let mut is_again = vec![false; traces.spans.len()];
    for (index, span) in traces.spans.iter().enumerate() {
        let key = (span.trace_id, span.span_id, span.start_ns, span.end_ns, &span.name);
        let earlier = alike.entry(key).or_default();
        is_again[index] = earlier.iter().any(|index| traces.spans[*index] == *span);
        if !is_again[index] && earlier.len() < MAX_ALIKE {
            earlier.push(index);
        }
    }
    let mut is_again = is_again.into_iter();
    let before = traces.spans.len();
    traces.spans.retain(|_| !is_again.next().unwrap_or(false));
    before - traces.spans.len()
}

/// Returns the reader's warnings that cannot be derived from the spans.
pub(crate) fn reader_warnings(builder: &Builder) -> Vec<Warning> {
    let counted = [
        Warning::LostScopeAttributes(builder.lost_scope_attributes),
        Warning::SharedIds(builder.shared_ids),
        Warning::NeverEnded(builder.open_spans.never_ended),
    ];
    let counted = counted.into_iter().filter(|warning| warning.count() > 0);
    counted
        .chain(builder.reader_warnings.iter().cloned())
        .chain(builder.notices.archive_faults().into_iter().map(Warning::DamagedFile))
        .collect()
}

/// Returns the anomalies in a set, at most one entry per kind, as
/// [`read_partial`](crate::format::read_partial) reports them for a whole input.
pub fn anomalies(traces: &TraceSet) -> Vec<Warning> {
    if traces.spans.is_empty() {
        return vec![Warning::NoSpans];
    }
    // A randomly seeded 64-bit hash replaces both ids of a span. It takes a quarter of the memory,
    // and collisions are negligible even for crafted ids.
    let hasher = RandomState::default();
    let mut seen = HashSet::with_capacity_and_hasher(traces.spans.len(), hasher.clone());
    let mut parents_ahead = Vec::new();
    let (mut duplicates, mut backwards, mut incomplete) = (0, 0, 0);
    // Use a single pass, since a large set does not fit into any CPU cache.
    for span in &traces.spans {
        duplicates += usize::from(!seen.insert(hasher.hash_one((span.trace_id, span.span_id))));
        backwards += usize::from(span.end_ns < span.start_ns);
        let dropped = [span.dropped_attributes, span.dropped_events, span.dropped_links];
        incomplete += usize::from(dropped != [0; 3]);
        if let Some(parent) = span.parent_span_id {
            let parent = hasher.hash_one((span.trace_id, parent));
            if !seen.contains(&parent) {
                parents_ahead.push(parent);
            }
        }
    }
    let without_parent = parents_ahead.iter().filter(|parent| !seen.contains(*parent)).count();
    let kinds = [
        Warning::WithoutParent(without_parent),
        Warning::Duplicates(duplicates),
        Warning::EndBeforeStart(backwards),
        Warning::Incomplete(incomplete),
    ];
    kinds.into_iter().filter(|warning| warning.count() > 0).collect()
}

impl Warning {
    /// Returns a copy that names the `file` if it is about damage, for a list of several files.
    #[doc(hidden)]
    #[must_use]
    pub fn in_file(&self, file: &str) -> Warning {
        match self {
            Warning::DamagedFile(error) => Warning::DamagedFile(format!("{file}: {error}")),
            warning => warning.clone(),
        }
    }

    /// Returns the number of occurrences.
    pub fn count(&self) -> usize {
        match self {
            Warning::NoSpans | Warning::DamagedFile(_) => 1,
            Warning::WithoutParent(count)
            | Warning::Duplicates(count)
            | Warning::EndBeforeStart(count)
            | Warning::Incomplete(count)
            | Warning::MappedIds(count)
            | Warning::LostScopeAttributes(count)
            | Warning::NotCarriedOver(count)
            | Warning::NeverEnded(count)
            | Warning::NeverBegun(count)
            | Warning::OutOfOrder(count)
            | Warning::Overlapping(count)
            | Warning::LooseEvents(count)
            | Warning::LooseFlows(count)
            | Warning::WithoutTime(count)
            | Warning::OutOfRange(count)
            | Warning::SharedIds(count) => *count,
        }
    }
}
