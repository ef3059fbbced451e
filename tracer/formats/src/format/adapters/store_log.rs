//! Reader adapter for the log of a store such as etcd; [`logs`](crate::logs) converts its lines to
//! spans.

use std::time::SystemTime;

use crate::fault::{Fault, Parsed};
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::reader::Reader;
use crate::logs::LogReader;
use raftlens_model::TraceSet;

/// Reader for a store's log.
pub(crate) struct StoreLog(LogReader);

impl StoreLog {
    /// Creates a reader for the input that starts with `prefix`.
    pub(crate) fn new(prefix: &[u8]) -> Self {
        StoreLog(LogReader::new(prefix, SystemTime::now()))
    }
}

impl Reader for StoreLog {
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

    /// Reads the last line, which has no line terminator.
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
