//! Sorts records into sources by their labels, within a bound on memory.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};

use foldhash::fast::RandomState;
use raftlens_formats::internal::calendar::year_of;
use raftlens_formats::internal::format::{Builder, LogSource, Notice, year_after};

use super::source::{BLOCK_BYTES, NO_YEAR, Setting, Source, SpanReader};
use crate::readers::envelope::{EnvelopeRecord, Labels, Sink};
use crate::readers::own_time;

/// Maximum number of sources: the pods of a large cluster. Further ones count as one without labels.
const MAX_SOURCES: usize = 50_000;
/// Limit for the queued records of all sources, in bytes. An export is sorted in runs beyond it.
const MAX_QUEUED_BYTES: usize = 96 << 20;
/// The number of lines at the start of a source in which the year is looked for.
const DATED_LINES: u64 = 3;

/// The sources of one input.
pub(super) struct Registry {
    sources: Vec<Source>,
    indices: HashMap<Labels, usize, RandomState>,
    /// The source of the last record.
    last: usize,
    setting: Setting,
    has_known_source: bool,
    /// The container that the path of the input names; empty if it names none.
    pub(super) container: String,
    /// The year of the last source that logs one. klog does not.
    logged_year: Option<u64>,
    queued_bytes: usize,
    /// The sources with released lines, or that are still to be ended.
    ready: VecDeque<usize>,
    /// The names that sources have.
    names: HashSet<String, RandomState>,
    /// Whether a source that was out of order had to be parsed before its end.
    has_unsorted_runs: bool,
    has_ended: bool,
}

impl Registry {
    pub(super) fn new(days: u64, span_reader: SpanReader) -> Registry {
        Registry {
            sources: Vec::new(),
            indices: HashMap::default(),
            last: 0,
            setting: Setting { days, span_reader, needs_warnings: true },
            has_known_source: false,
            container: String::new(),
            logged_year: None,
            queued_bytes: 0,
            ready: VecDeque::new(),
            names: HashSet::default(),
            has_unsorted_runs: false,
            has_ended: false,
        }
    }

    pub(super) fn has_known_source(&self) -> bool {
        self.has_known_source
    }

    pub(super) fn has_work(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Parses released lines until `outer` has `max_spans`. Returns whether none are left.
    pub(super) fn parse(&mut self, outer: &mut Builder, max_spans: usize) -> bool {
        while let Some(&index) = self.ready.front() {
            if outer.traces.spans.len() >= max_spans {
                return false;
            }

            self.name(index);
            let is_end = self.has_ended;
            self.change(index, |source, _| source.parse(is_end, outer));
            if self.sources[index].released_bytes > 0 {
                continue;
            }
            self.ready.pop_front();
            if is_end {
                outer.notices.sources.push(self.summary(index));
            }
        }
        true
    }

    /// Releases the lines of all known sources, and accounts for the others.
    pub(super) fn end(&mut self, outer: &mut Builder) {
        self.has_ended = true;
        self.ready.clear();
        for index in 0..self.sources.len() {
            self.change(index, Source::identify);
        }

        // The warnings of an unknown program are of use only if it is all that the input has.
        let labelled =
            self.sources.iter().filter(|source| !source.labels.name().is_empty()).count();
        let shows_warnings = !self.has_known_source && labelled <= 1;

        // The order of the sources must not depend on that of an export.
        let mut indices: Vec<usize> = (0..self.sources.len()).collect();
        indices.sort_by_cached_key(|index| self.sources[*index].labels.path());
        for index in indices {
            if !self.sources[index].is_identified() {
                self.change(index, |source, setting| source.discard(0, setting));
            }

            let source = &self.sources[index];
            if source.is_identified() || shows_warnings && source.has_warnings() {
                self.release(index);
            } else if source.summary.lines > 0 {
                outer.notices.sources.push(self.summary(index));
            }
        }

        outer.notices.has_only_other_programs = labelled > 0 && self.ready.is_empty();
        if self.has_unsorted_runs {
            outer.notices.add(Notice::UnsortedExport);
        }
    }

    fn summary(&self, index: usize) -> LogSource {
        let source = &self.sources[index];
        LogSource { labels: source.labels.path(), ..source.summary.clone() }
    }

    /// Changes a source, and keeps the totals up to date.
    fn change(&mut self, index: usize, change: impl FnOnce(&mut Source, Setting)) {
        let source = &mut self.sources[index];
        self.queued_bytes -= source.queue.bytes();
        change(source, self.setting);
        self.queued_bytes += source.queue.bytes();
        self.has_known_source |= source.is_identified();
        // A log may have a few lines without labels, such as a header.
        self.setting.needs_warnings = !self.has_known_source && self.sources.len() <= 2;
    }

    /// Lets the parser take all queued lines of a source. Returns whether they had to be sorted.
    fn release(&mut self, index: usize) -> bool {
        let source = &mut self.sources[index];
        let was_unsorted = source.is_exported() && source.queue.sort(source.year);
        if source.released_bytes == 0 || self.has_ended {
            self.ready.push_back(index);
        }
        source.released_bytes = source.queue.bytes();
        was_unsorted
    }

    /// Empties the longest queues, until half of the limit is free.
    fn make_room(&mut self) {
        let mut indices: Vec<usize> = (0..self.sources.len()).collect();
        indices.sort_by_key(|index| Reverse(self.sources[*index].queue.bytes()));

        let mut kept_bytes = self.queued_bytes;
        for index in indices {
            if kept_bytes <= MAX_QUEUED_BYTES / 2 {
                return;
            }
            kept_bytes -= self.sources[index].queue.bytes();

            self.change(index, Source::identify);
            if self.sources[index].is_identified() {
                self.has_unsorted_runs |= self.release(index);
            } else {
                self.change(index, |source, setting| source.discard(0, setting));
            }
        }
    }

    /// Names a source after its pod or host. One that shares these with another gets all its labels.
    fn name(&mut self, index: usize) {
        let source = &mut self.sources[index];
        if source.name.is_some() || source.labels.name().is_empty() {
            return;
        }
        let is_first = self.names.insert(source.labels.name().to_owned());
        source.name =
            Some(if is_first { source.labels.name().to_owned() } else { source.labels.path() });
    }

    fn index_of(&mut self, labels: &Labels) -> usize {
        if self.sources.get(self.last).is_some_and(|source| source.labels == *labels) {
            return self.last;
        }
        if let Some(index) = self.indices.get(labels) {
            return *index;
        }
        if self.sources.len() >= MAX_SOURCES && *labels != Labels::default() {
            return self.index_of(&Labels::default());
        }

        self.indices.insert(labels.clone(), self.sources.len());
        let year = self.logged_year.unwrap_or_else(|| year_after(self.setting.days));
        let mut source = Source::new(labels.clone(), &self.container, year);
        source.is_year_logged = self.logged_year.is_some();
        self.sources.push(source);
        self.sources.len() - 1
    }

    /// Takes the year from one of the first records of a source, if that has one.
    fn learn_year(&mut self, index: usize, record: &EnvelopeRecord<'_>) {
        let of_envelope = record.context.time.filter(|time| !time.is_local);
        if let Some(year) =
            own_time(record.text, NO_YEAR).or(of_envelope).and_then(|time| year_of(time.ns))
        {
            self.logged_year = Some(year);
            let source = &mut self.sources[index];
            (source.year, source.is_year_logged) = (year, true);
        }
    }
}

impl Sink for Registry {
    fn record(&mut self, record: EnvelopeRecord<'_>) {
        let index = self.index_of(&record.context.labels);
        self.last = index;
        if self.sources[index].summary.lines < DATED_LINES {
            self.learn_year(index, &record);
        }
        self.change(index, |source, setting| source.push(&record, setting));

        let source = &self.sources[index];
        if source.is_identified() && !source.is_exported() && source.queue.bytes() >= BLOCK_BYTES {
            self.release(index);
        }
        // What was released is about to be parsed.
        if self.queued_bytes > MAX_QUEUED_BYTES && self.ready.is_empty() {
            self.make_room();
        }
    }

    fn name_group(&mut self, group: u32, labels: &Labels) {
        let Some(index) = self.indices.remove(&Labels { group, ..Labels::default() }) else {
            return;
        };
        self.indices.entry(labels.clone()).or_insert(index);
        self.sources[index].labels.clone_from(labels);
    }
}
