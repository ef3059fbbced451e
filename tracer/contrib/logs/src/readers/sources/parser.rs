//! Passes the lines of one source to the reader of its format, and gives the spans their origin.

use std::mem;

use raftlens_formats::internal::format::{
    Builder, Chunk, LogSource, Reader, SkipCounts, foreign_trace_id,
};
use raftlens_model::conventions::{SERVICE_NAME, is_of_log};
use raftlens_model::{Attribute, Resource, TraceSet, Value, find};

use super::queue::QueueEntry;
use crate::readers::LogReader;
use crate::readers::details::{LABEL, YEAR_ASSUMED};

const INSTANCE: &str = "service.instance.id";
/// The number of spans after which a reader of spans is asked for a batch.
const BATCH_SPANS: usize = 512;

/// The reader of a source's format.
pub(super) enum Format {
    /// The log of a store, or a metrics dump.
    Log(Box<LogReader>),
    /// Any other reader, with the spans that it still needs.
    Spans(Box<dyn Reader>, Box<Builder>),
    /// That reader has failed.
    Failed,
}

/// The names of a source in its spans; both are empty if it has no labels.
#[derive(Clone, Copy)]
pub(super) struct Names<'a> {
    pub(super) instance: &'a str,
    pub(super) container: &'a str,
}

/// The state of reading one source.
pub(super) struct Parser {
    pub(super) format: Format,
    /// Whether the input states the year of the timestamps that have none.
    pub(super) is_year_logged: bool,
    /// Lines that the reader has not consumed, and the number of bytes before them.
    text: Vec<u8>,
    bytes_before: usize,
    /// The number of lines that were passed on.
    lines: u64,
    /// The first line of each run of consecutive lines, with its number in the input.
    runs: Vec<(u64, u64)>,
}

impl Parser {
    pub(super) fn new(format: Format) -> Parser {
        Parser {
            format,
            is_year_logged: false,
            text: Vec::new(),
            bytes_before: 0,
            lines: 0,
            runs: Vec::new(),
        }
    }

    /// Queues lines for the next [`read`](Self::read).
    pub(super) fn push(&mut self, entries: &[QueueEntry]) {
        for entry in entries {
            self.lines += 1;
            if self.input_line(self.lines) != entry.line {
                self.runs.push((self.lines, entry.line));
            }
            if let (Format::Log(reader), Some(time)) = (&mut self.format, entry.time) {
                reader.date_line(self.lines, time);
            }

            self.text.extend_from_slice(entry.text.as_bytes());
            self.text.push(b'\n');
        }
    }

    /// Returns the number in the input of the source's line with this number.
    fn input_line(&self, line: u64) -> u64 {
        let run = match self.runs.last() {
            Some(last) if last.0 <= line => Some(last),
            _ => self.runs[..self.runs.partition_point(|(first, _)| *first <= line)].last(),
        };
        run.map_or(line, |(first, in_input)| in_input + (line - first))
    }

    /// Parses the queued lines into `outer`, and counts them in `summary`.
    pub(super) fn read(
        &mut self,
        is_end: bool,
        names: Names<'_>,
        summary: &mut LogSource,
        outer: &mut Builder,
    ) {
        let batches = match &mut self.format {
            Format::Log(reader) => vec![read_log(reader, &mut self.text, is_end, summary, outer)],
            _ => self.read_spans(is_end, summary, outer),
        };
        if let Format::Log(reader) = &self.format {
            summary.is_year_assumed = reader.lacks_year() && !self.is_year_logged;
        }

        for mut batch in batches.into_iter().filter(|batch| !batch.spans.is_empty()) {
            self.cite_input_lines(&mut batch);
            add_names(&mut batch, names);
            if summary.is_year_assumed {
                mark_assumed_year(&mut batch);
            }
            let services = batch.resources.iter().filter_map(Resource::service_name);
            let services = services.chain([&*summary.program]);
            summary.program =
                services.max_by_key(|name| crate::readers::rank(name)).unwrap_or_default().into();
            outer.append(batch);
        }
    }

    fn read_spans(
        &mut self,
        is_end: bool,
        summary: &mut LogSource,
        outer: &mut Builder,
    ) -> Vec<TraceSet> {
        let mut batches = Vec::new();
        let lines = |text: &[u8]| {
            text.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()).count()
        };
        let Format::Spans(reader, builder) = &mut self.format else {
            self.skip(lines(&self.text), summary, outer);
            return batches;
        };

        // All sources count into the same notices.
        mem::swap(&mut outer.notices, &mut builder.notices);
        let (without_spans, mut at) = (builder.notices.no_spans, 0);
        let mut has_failed = loop {
            let chunk = Chunk { bytes: &self.text[at..], before: self.bytes_before + at };
            let (taken, outcome) = reader.advance(chunk, builder, BATCH_SPANS);
            at += taken;
            match outcome {
                Ok(()) => batches.push(reader.take_batch(builder)),
                Err(fault) => break !fault.is_truncated(),
            }
        };
        if is_end && !has_failed {
            has_failed = reader.end(Chunk { bytes: &self.text[at..], before: 0 }, builder).is_err();
            at = if has_failed { at } else { self.text.len() };
        }
        if is_end || has_failed {
            reader.finish(builder);
            batches.push(reader.take_batch(builder));
        }
        mem::swap(&mut outer.notices, &mut builder.notices);

        summary.used += lines(&self.text[..at]) as u64;
        summary.used = summary
            .used
            .saturating_sub(outer.notices.no_spans.saturating_sub(without_spans) as u64);
        self.text.drain(..at);
        self.bytes_before += at;
        if has_failed {
            self.format = Format::Failed;
            self.skip(lines(&self.text), summary, outer);
        }
        batches
    }

    /// Drops the queued lines after a failure.
    fn skip(&mut self, lines: usize, summary: &mut LogSource, outer: &mut Builder) {
        self.text.clear();
        summary.unreadable += lines as u64;
        outer.notices.add_skipped(SkipCounts { skipped: lines, ..SkipCounts::default() });
    }

    fn cite_input_lines(&self, batch: &mut TraceSet) {
        if self.runs.is_empty() {
            return;
        }
        let attributes = batch.spans.iter_mut().flat_map(|span| &mut span.attributes);
        for attribute in attributes.filter(|attribute| *attribute.key == *"log.line") {
            if let Value::Int(line @ 1..) = &mut attribute.value {
                *line = i64::try_from(self.input_line(line.unsigned_abs())).unwrap_or(i64::MAX);
            }
        }
    }
}

fn read_log(
    reader: &mut LogReader,
    text: &mut Vec<u8>,
    is_end: bool,
    summary: &mut LogSource,
    outer: &mut Builder,
) -> TraceSet {
    let mut batch = TraceSet::default();
    let taken = reader.advance(text, &mut batch);
    text.drain(..taken);
    if is_end {
        reader.finish(text, &mut batch);
    }
    reader.reset_batch();

    let unread = reader.take_skipped();
    summary.unreadable += (unread.skipped + unread.truncated) as u64;
    summary.used = reader.used_lines() as u64;
    outer.notices.add_skipped(unread);
    batch
}

fn mark_assumed_year(batch: &mut TraceSet) {
    for resource in &mut batch.resources {
        resource.attributes.push(Attribute { key: YEAR_ASSUMED.into(), value: Value::Bool(true) });
    }
}

/// Gives the resources the names that they lack, and keeps the ids of different sources apart.
fn add_names(batch: &mut TraceSet, Names { instance, container }: Names<'_>) {
    if instance.is_empty() {
        return;
    }

    // Readers derive ids from the text, which two sources may have in common.
    let has_derived_ids =
        |resource: &Resource| is_of_log(resource) || resource.attributes.is_empty();
    let salt = foreign_trace_id(&format!("source {instance}")).0;
    for span in &mut batch.spans {
        if batch.resources.get(span.resource as usize).is_some_and(has_derived_ids) {
            span.trace_id.0 ^= salt;
        }
    }

    let text =
        |key: &str, value: &str| Attribute { key: key.into(), value: Value::Str(value.into()) };
    for resource in batch.resources.iter_mut().filter(|resource| has_derived_ids(resource)) {
        let service = if container.is_empty() { instance } else { container };
        let own =
            if is_of_log(resource) { text(LABEL, instance) } else { text(SERVICE_NAME, service) };
        resource.attributes.push(own);
        if find(&resource.attributes, INSTANCE).is_none() {
            resource.attributes.push(text(INSTANCE, instance));
        }
    }
}
