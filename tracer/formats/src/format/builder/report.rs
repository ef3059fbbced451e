//! What a reader found: the spans, and what is odd about them.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::hash::BuildHasher;

use foldhash::fast::RandomState;

use super::Builder;
use super::notices::Notice;
use crate::format::together::{complete, part_shared_ids};
use crate::format::{Format, FormatError};
use raftlens_model::TraceSet;
use raftlens_model::conventions::is_of_log;

/// The outcome of reading a trace file.
#[derive(Debug)]
pub struct ReadReport {
    /// Every span that was whole.
    pub traces: TraceSet,
    /// The format that was found; `None` if there was none.
    pub format: Option<Format>,
    /// What is odd about the spans, each kind at most once.
    pub warnings: Vec<Warning>,
    /// What stopped the reading; `None` after a whole file.
    pub error: Option<FormatError>,
}

impl ReadReport {
    /// Nothing could be read at all.
    pub(crate) fn failed(error: FormatError) -> Self {
        ReadReport {
            traces: TraceSet::default(),
            format: None,
            warnings: Vec::new(),
            error: Some(error),
        }
    }
}

/// Something odd about a trace that was read, with how often it occurs. All are survivable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Warning {
    /// The file is well-formed and has no spans.
    NoSpans,
    /// Spans whose parent is not in the file.
    WithoutParent(usize),
    /// Spans with the ids of an earlier span.
    Duplicates(usize),
    /// Spans that end before they start.
    EndBeforeStart(usize),
    /// Spans of which the producer left out attributes, events or links.
    Incomplete(usize),
    /// Ids that were replaced. No reader of this version gives it: ids that are not OpenTelemetry's are
    /// kept as attributes.
    MappedIds(usize),
    /// Attributes of instrumentation scopes, which are not kept.
    LostScopeAttributes(usize),
    /// Trace events that are no part of a span: counters, samples, objects, old asynchronous ones.
    NotCarriedOver(usize),
    /// Beginnings without an end, taken to the last time in the file or to the end of their caller.
    NeverEnded(usize),
    /// Ends without a beginning, left out.
    NeverBegun(usize),
    /// Trace events that stand behind a later one; put in order.
    OutOfOrder(usize),
    /// Slices of one thread that overlap without one being inside the other.
    Overlapping(usize),
    /// Things that happened outside every span, left out.
    LooseEvents(usize),
    /// Ends of flows that lead to no span, left out.
    LooseFlows(usize),
    /// Spans or events without a start (left out, or taken from what is known) or a duration.
    WithoutTime(usize),
    /// Times before 1970 or after 2554, moved to there.
    OutOfRange(usize),
    /// Server halves of Zipkin spans that shared their id with the client's, given their own.
    SharedIds(usize),
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = |count: &usize| match count {
            1 => "1 span".to_owned(),
            _ => format!("{count} spans"),
        };
        match self {
            Warning::NoSpans => f.write_str("the file has no spans"),
            Warning::WithoutParent(count) => {
                write!(f, "{} without their parent: the file may be a part", counted(count))
            }
            Warning::Duplicates(count) => {
                write!(f, "{} with the ids of an earlier one", counted(count))
            }
            Warning::EndBeforeStart(count) => {
                write!(f, "{} with an end before the start: taken as zero long", counted(count))
            }
            Warning::Incomplete(count) => {
                write!(f, "{} of which the producer left something out", counted(count))
            }
            Warning::MappedIds(count) => {
                write!(f, "{count} ids that are not hexadecimal were replaced")
            }
            Warning::LostScopeAttributes(count) => {
                write!(f, "{count} attributes of instrumentation scopes were not kept")
            }
            Warning::NotCarriedOver(count) => {
                write!(f, "{count} trace events that belong to no span were not carried over")
            }
            Warning::NeverEnded(count) => {
                write!(f, "{} without an end: taken as ending with what is around", counted(count))
            }
            Warning::NeverBegun(count) => {
                write!(f, "{count} ends without a beginning were left out")
            }
            Warning::OutOfOrder(count) => {
                write!(f, "{count} trace events out of order were put in order")
            }
            Warning::Overlapping(count) => {
                write!(f, "{} of one thread overlapping without nesting", counted(count))
            }
            Warning::LooseEvents(count) => {
                write!(f, "{count} events outside every span were left out")
            }
            Warning::LooseFlows(count) => {
                write!(f, "{count} flow ends that lead to no span were left out")
            }
            Warning::WithoutTime(count) => {
                write!(f, "{count} spans or events without a start or a duration")
            }
            Warning::OutOfRange(count) => {
                write!(f, "{count} times that do not fit 64 bits of nanoseconds were moved")
            }
            Warning::SharedIds(count) => {
                write!(f, "{} with the id of its caller: given one of its own", counted(count))
            }
        }
    }
}

/// Looks over what was read.
pub(crate) fn finish(
    mut builder: Builder,
    format: Format,
    error: Option<FormatError>,
) -> (ReadReport, Vec<Notice>) {
    builder.settle();
    builder.notices.without_start += complete(&mut builder.traces, format == Format::ZipkinJson);
    let mut warnings = oddities(&builder.traces);
    if warnings.iter().any(|it| matches!(it, Warning::Duplicates(_))) {
        builder.notices.sent_again += take_once(&mut builder.traces);
        builder.shared_ids += part_shared_ids(&mut builder.traces);
        warnings = oddities(&builder.traces);
    }
    warnings.extend(noticed(&builder));
    let error = error.map(|error| error.with_whole_spans(builder.traces.spans.len()));
    let notices = builder.told();
    (ReadReport { traces: builder.traces, format: Some(format), warnings, error }, notices)
}

/// Different spans with the same id, name and times that an equal one is looked for among: more are
/// made up, and would take time without end.
const MAX_ALIKE: usize = 16;

/// Removes the spans of a set, merged from several inputs, that an earlier input already had. Returns
/// their number.
///
/// Overlapping exports may come in different formats, so a copy is recognised by its ids, name and service,
/// and by its times to the microsecond.
pub fn remove_copies(traces: &mut TraceSet) -> usize {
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

/// Leaves out spans that are equal to an earlier one in everything; how many.
fn take_once(traces: &mut TraceSet) -> usize {
    let mut alike: HashMap<_, Vec<usize>, RandomState> = HashMap::default();
    let mut is_again = vec![false; traces.spans.len()];
    for (index, span) in traces.spans.iter().enumerate() {
        let key = (span.trace_id, span.span_id, span.start_ns, span.end_ns, &span.name);
        let earlier = alike.entry(key).or_default();
        is_again[index] = earlier.iter().any(|it| traces.spans[*it] == *span);
        if !is_again[index] && earlier.len() < MAX_ALIKE {
            earlier.push(index);
        }
    }
    let mut is_again = is_again.into_iter();
    let before = traces.spans.len();
    traces.spans.retain(|_| !is_again.next().unwrap_or(false));
    before - traces.spans.len()
}

/// What a reader noticed that its spans do not show.
pub(crate) fn noticed(builder: &Builder) -> Vec<Warning> {
    let counted = [
        Warning::LostScopeAttributes(builder.lost_scope_attributes),
        Warning::SharedIds(builder.shared_ids),
        Warning::NeverEnded(builder.open_spans.never_ended),
    ];
    let counted = counted.into_iter().filter(|warning| warning.count() > 0);
    counted.chain(builder.noticed.iter().copied()).collect()
}

/// What is odd about the spans of a set, each kind at most once, as [`read_partial`](crate::format::read_partial)
/// says it of a whole input.
pub fn oddities(traces: &TraceSet) -> Vec<Warning> {
    if traces.spans.is_empty() {
        return vec![Warning::NoSpans];
    }
    // 64 bits of a random hash stand for both ids of a span: a quarter of the memory, and two
    // different ones are as good as never equal, whoever has chosen them.
    let hasher = RandomState::default();
    let mut seen = HashSet::with_capacity_and_hasher(traces.spans.len(), hasher.clone());
    let mut parents_ahead = Vec::new();
    let (mut duplicates, mut backwards, mut incomplete) = (0, 0, 0);
    // In one pass, since a large set does not fit into any cache.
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
    /// How often it occurs.
    pub fn count(&self) -> usize {
        match self {
            Warning::NoSpans => 1,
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
