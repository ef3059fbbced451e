//! Reads a whole stream into one batch, as long as memory allows.

use std::io::{self, BufRead};

use super::sections::BatchSink;
use super::{SpanStream, enclosed};
use crate::format::builder::report;
use crate::format::builder::report::ReadReport;
use crate::format::error::FormatError;
use crate::format::file_format::Format;
use crate::format::input::free_memory::low_memory_mb;
use crate::format::notice::Notice;

/// Number of spans between checks for available memory.
const SPANS_PER_MEMORY_CHECK: usize = 1 << 15;

impl<R: BufRead> SpanStream<R> {
    /// Reads all remaining spans into one report, up to the first error, and returns it with the
    /// notices. Call it instead of iterating.
    pub fn read_to_end(self) -> (ReadReport, Vec<Notice>) {
        let (mut report, notices) = self.read_whole();
        let displayed = report.traces.spans.len();
        report.traces = enclosed::open(report.traces);
        let recorded = report.traces.spans.len();
        if recorded != displayed {
            report.error = report.error.map(|error| error.with_whole_spans(recorded));
        }
        (report, notices)
    }

    /// Like `read_to_end`, but keeps display spans; see [`enclosed`].
    pub(crate) fn read_whole(mut self) -> (ReadReport, Vec<Notice>) {
        let error = self.fill_whole().err();
        report::finish(self.builder, self.format, error)
    }

    pub(super) fn fill_whole(&mut self) -> Result<(), FormatError> {
        if let Some(members) = &mut self.members {
            return members.read_whole(&mut self.builder);
        }
        if self.packing.is_some() {
            self.max_bytes = self.options.most_unpacked_bytes;
        }
        // A Jaeger list is only recognized as one after its first trace.
        let may_be_list = self.sections.is_some() && self.format == Format::JaegerJson;
        if may_be_list && self.fill_batch(1, usize::MAX)? {
            return Ok(());
        }
        while self.can_feed() {
            let mut batches = Vec::new();
            let consume = &mut |batch| batches.push(batch);
            self.read_sections(usize::MAX, BatchSink { prepare: &|_, _| {}, consume });
            batches.into_iter().for_each(|batch| self.builder.append(batch));
            self.check_memory()?;
        }
        self.fill_batch(usize::MAX, usize::MAX).map(drop)
    }

    /// Checks periodically for available memory, and fails if it is about to run out.
    pub(super) fn check_memory(&mut self) -> Result<(), FormatError> {
        let spans = self.builder.traces.spans.len();
        if spans < self.spans_at_last_check + SPANS_PER_MEMORY_CHECK {
            return Ok(());
        }
        self.spans_at_last_check = spans;
        let Some(free_mb) = low_memory_mb(spans + SPANS_PER_MEMORY_CHECK) else { return Ok(()) };
        let reason = format!(
            "{spans} of its spans are in memory, and the {free_mb} MB that are free do not \
             suffice for more; free memory, or read it as a stream, as `raftlens slow` does"
        );
        Err(FormatError::Io(io::Error::new(io::ErrorKind::OutOfMemory, reason)))
    }
}
