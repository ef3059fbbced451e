//! Reader adapter for TiDB's slow log; [`tidb`](crate::readers::tidb) converts its statements to
//! spans.

use raftlens_formats::internal::format::{Builder, Chunk, Reader};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::{Fault, Parsed};

use crate::readers::tidb::ReadStatements;

/// Reader for a slow log, or for table rows with the same fields.
pub(crate) struct SlowLog<R>(pub(crate) R);

impl<R: ReadStatements> Reader for SlowLog<R> {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let progress = self.0.advance(chunk.bytes, &mut builder.traces, max_spans);
        builder.notices.add_skipped(self.0.take_skipped());
        match progress {
            (taken, true) => (taken, Err(Fault::cut(taken))),
            (taken, false) => (taken, Ok(())),
        }
    }

    /// Reads the last statement, which has no successor to end it.
    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.0.finish(rest.bytes, &mut builder.traces);
        builder.notices.add_skipped(self.0.take_skipped());
        Ok(())
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        self.0.reset_batch();
        builder.take_batch()
    }
}
