//! The trace set that readers build, with interned strings and deduplicated resources.

mod logged_times;
pub(crate) mod open_spans;
pub(crate) mod parent_references;
pub(crate) mod relative_clocks;
mod relative_starts;
pub(super) mod report;
mod sequential_starts;
pub(crate) mod span_parts;
pub(crate) mod unitless_durations;

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;

use super::notice::{Notice, TextFaults};
use super::notice_collector::Notices;
pub(crate) use super::parse::interner::Interner;
use raftlens_model::internal::fingerprint::Fingerprinter;
use raftlens_model::{Attribute, Resource, Span, TraceSet};

use super::parse::interner::Values;
use super::time::Unit;
use logged_times::LoggedTimes;
use open_spans::OpenSpans;
use parent_references::ParentReferences;
use relative_clocks::RelativeClocks;
use relative_starts::RelativeStarts;
use report::Warning;
use sequential_starts::SequentialStarts;
use unitless_durations::{InferredUnit, UnitlessDurations};

/// A mapping, whose type only the extension for vendor formats knows.
pub type AnyMapping = Arc<dyn Any + Send + Sync>;

/// A trace set under construction.
#[derive(Default)]
pub struct Builder {
    pub traces: TraceSet,
    pub interner: Interner,
    /// Scratch stack for attribute lists of unknown length.
    scratch: Vec<Attribute>,
    /// Resource indices by content hash; files repeat resources for every batch, trace or span.
    resources: HashMap<u64, u32, RandomState>,
    numbers: Fingerprinter,
    /// Number of dropped scope attributes, which the model cannot hold.
    pub(crate) lost_scope_attributes: usize,
    /// Number of server spans that shared their client's id.
    pub(super) shared_ids: usize,
    /// Number of spans emitted in earlier batches.
    pub(super) emitted: usize,
    /// Warnings raised by the reader.
    pub(crate) reader_warnings: Vec<Warning>,
    /// Skipped data and assumptions.
    pub notices: Notices,
    /// Durations without a unit.
    pub unitless_durations: UnitlessDurations,
    /// Timestamps that may be end times.
    pub logged_times: LoggedTimes,
    /// Start times relative to another span.
    pub relative_starts: RelativeStarts,
    /// Timestamps with an unknown origin and unit.
    pub relative_clocks: RelativeClocks,
    /// Trace id and span id of the last span whose id normally means "none", since some producers
    /// count from zero.
    pub placeholder_root: Option<(String, String)>,
    /// Spans without a start.
    pub sequential_starts: SequentialStarts,
    /// Fields that may reference parents.
    pub parent_references: ParentReferences,
    /// Spans without an end.
    pub open_spans: OpenSpans,
    /// Number of spans that were given generated ids.
    pub generated_ids: u64,
    /// Number of bytes that a reader may buffer while it infers the format of a column.
    pub lookahead_bytes: usize,
    /// The mapping that the caller supplied.
    pub mapping: Option<AnyMapping>,
    /// The path of the input; empty if it is unknown.
    pub path: String,
    /// What went wrong when the input was decoded.
    pub(crate) text_faults: TextFaults,
}

impl Builder {
    /// Returns the state for parsing the next item.
    #[inline]
    pub(crate) fn values(&mut self) -> Values<'_> {
        self.tidy();
        Values { interner: &mut self.interner, scratch: &mut self.scratch }
    }

    /// Returns the set, and the state for parsing the next item into it.
    #[inline]
    pub(crate) fn traces_and_values(&mut self) -> (&mut TraceSet, Values<'_>) {
        self.tidy();
        let values = Values { interner: &mut self.interner, scratch: &mut self.scratch };
        (&mut self.traces, values)
    }

    /// Discards the scratch data left by a fault.
    #[inline]
    fn tidy(&mut self) {
        if !self.scratch.is_empty() {
            self.scratch.clear();
        }
    }

    /// Returns the number of complete spans read so far.
    pub fn whole_spans(&self) -> usize {
        self.emitted + self.traces.spans.len()
    }

    /// Adds the warnings that occurred.
    pub(crate) fn notice(&mut self, warnings: impl IntoIterator<Item = Warning>) {
        self.reader_warnings.extend(warnings.into_iter().filter(|warning| warning.count() > 0));
    }

    /// Returns the index of the resource with these attributes, adding it if necessary.
    pub fn resource(&mut self, attributes: Vec<Attribute>) -> u32 {
        let resources = &self.traces.resources;
        if resources.last().is_some_and(|last| last.attributes == attributes) {
            return resources.len() as u32 - 1;
        }
        let next = self.traces.resources.len() as u32;
        let index = *self.resources.entry(self.numbers.of_attributes(&attributes)).or_insert(next);
        if index == next {
            self.traces.resources.push(Resource { attributes });
        }
        index
    }

    /// Appends the spans of another builder.
    pub fn append(&mut self, TraceSet { resources, mut spans }: TraceSet) {
        let here: Vec<u32> =
            resources.into_iter().map(|resource| self.resource(resource.attributes)).collect();
        for span in &mut spans {
            span.resource = here.get(span.resource as usize).copied().unwrap_or_default();
        }
        self.traces.spans.append(&mut spans);
    }

    /// Returns the notices about skipped data and assumptions.
    pub(crate) fn all_notices(&self) -> Vec<Notice> {
        let encoding = self.text_faults.notice(None);
        self.notices.list().into_iter().chain(self.inferred_units()).chain(encoding).collect()
    }

    /// Adds the warnings and the guessed units of a builder that has read a member of an archive.
    pub(super) fn add_reports_of(&mut self, member: &Builder) {
        self.reader_warnings.extend(report::reader_warnings(member));
        member.inferred_units().for_each(|notice| self.notices.add(notice));
    }

    /// Returns a notice for each unit that was guessed.
    fn inferred_units(&self) -> impl Iterator<Item = Notice> {
        let own = self.relative_clocks.inferred().map(|InferredUnit { unit, count }| {
            Notice::UnitSettled { spans: count, unit: unit.name() }
        });
        // If both inferred a unit, the one inferred from the clock wins.
        let has_own = own.is_some();
        let durations = self.unitless_durations.inferred().filter(move |_| !has_own);
        let inferred = durations.map(|InferredUnit { unit, count }| match unit {
            Unit::Nanos => Notice::WithoutUnit(count),
            unit => Notice::UnitSettled { spans: count, unit: unit.name() },
        });
        inferred.chain(own)
    }

    /// Returns whether more spans may supply data that the buffered ones lack.
    pub(super) fn needs_more_spans(&self) -> bool {
        self.unitless_durations.is_open()
            || self.logged_times.needs_more_spans(self.traces.spans.len())
            || self.relative_clocks.is_open()
            || self.relative_starts.is_open()
            || self.sequential_starts.needs_more_spans(self.traces.spans.len())
            || self.parent_references.needs_more_spans(self.traces.spans.len())
            || self.open_spans.needs_more_spans(self.traces.spans.len())
    }

    /// Resolves the times that depend on other spans.
    pub fn resolve_pending(&mut self) {
        self.relative_starts.resolve_pending(&mut self.traces.spans);
        self.parent_references.resolve_pending(&mut self.traces.spans, &mut self.notices);
        self.logged_times.resolve_pending(
            &mut self.traces.spans,
            &mut self.unitless_durations,
            &mut self.notices,
        );
        self.relative_clocks.resolve_pending(&mut self.traces.spans);
        self.notices.sequential +=
            self.sequential_starts.resolve_pending(&mut self.traces.spans, &mut self.open_spans);
        self.open_spans.resolve_pending(&mut self.traces.spans);
        self.parent_references.count_unlinked(&self.traces.spans, &mut self.notices);
    }

    /// Returns the current batch and starts a new one, keeping the interned strings.
    pub fn take_batch(&mut self) -> TraceSet {
        self.resolve_pending();
        self.emitted += self.traces.spans.len();
        self.resources.clear();
        // The next batch is likely to be as large.
        let spans = Vec::with_capacity(self.traces.spans.len());
        std::mem::replace(&mut self.traces, TraceSet { resources: Vec::new(), spans })
    }

    /// Like `take_batch`, but keeps the spans that match `stays` for the next batch.
    pub(crate) fn take_batch_without(&mut self, stays: impl Fn(&Span) -> bool) -> TraceSet {
        let mut batch = self.take_batch();
        self.traces.spans.extend(batch.spans.extract_if(.., |span| stays(span)));
        self.emitted -= self.traces.spans.len();
        self.traces.resources.clone_from(&batch.resources);
        let numbers = self.traces.resources.iter().map(|resource| self.numbers.of(resource));
        self.resources.extend(numbers.zip(0..));
        batch
    }
}
