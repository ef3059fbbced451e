//! Reads a stream to its end as one batch, as long as there is memory for that.

use std::io::{self, BufRead};

use super::SpanStream;
use crate::format::builder::notices::Notice;
use crate::format::builder::report::{self, ReadReport};
use crate::format::input::free_memory::lacks_room;
use crate::format::input::window::CHUNK_BYTES;
use crate::format::{Format, FormatError};

/// After so many spans it is looked whether there is room for more.
const SPANS_BETWEEN_LOOKS: usize = 1 << 15;

impl<R: BufRead> SpanStream<R> {
    /// Reads everything into one set.
    pub(in crate::format) fn read_whole(mut self) -> (ReadReport, Vec<Notice>) {
        let error = self.fill_whole().err();
        report::finish(self.builder, self.format, error)
    }

    pub(super) fn fill_whole(&mut self) -> Result<(), FormatError> {
        if let Some(members) = &mut self.members {
            return members.read_whole(&mut self.builder);
        }
        if self.packing.is_some() {
            self.most_bytes = self.options.most_unpacked_bytes;
        }
        // Jaeger's list is known to be one behind its first trace.
        let may_be_list = self.sections.is_some() && self.format == Format::JaegerJson;
        if may_be_list && self.fill_batch(1, usize::MAX)? {
            return Ok(());
        }
        while let Some(batches) = self.read_sections(usize::MAX) {
            batches.into_iter().for_each(|it| self.builder.append(it));
            self.need_room()?;
        }
        self.fill_batch(usize::MAX, usize::MAX).map(drop)
    }

    /// Refuses to read on as a whole when memory is about to run out; that is looked at now and then.
    pub(super) fn need_room(&mut self) -> Result<(), FormatError> {
        let spans = self.builder.traces.spans.len();
        if spans < self.had_room + SPANS_BETWEEN_LOOKS {
            return Ok(());
        }
        self.had_room = spans;
        let Some(free_mb) = lacks_room(spans + SPANS_BETWEEN_LOOKS) else { return Ok(()) };
        let reason = format!(
            "{spans} of its spans are in memory, and the {free_mb} MB that are free do not suffice for more; \
             free some, or read it as a stream, as `raftlens slow` does"
        );
        Err(FormatError::Io(io::Error::new(io::ErrorKind::OutOfMemory, reason)))
    }

    /// Makes room for as many spans as there will be if they go on as they began, where it is known
    /// how much is to come: a list that grows on its own is moved as a whole each time.
    pub(super) fn make_room(&mut self) {
        let to_come = self.window.bytes_to_come();
        let spans = &mut self.builder.traces.spans;
        let a_byte = spans.len() as f64 / self.window.taken().max(1) as f64;
        let expected = |bytes: usize| (bytes as f64 * a_byte * 1.1) as usize;
        let free = spans.capacity() - spans.len();
        if free < expected(to_come.min(2 * CHUNK_BYTES)) {
            // Where there is no memory for what was only expected, there may be for what comes.
            let _ = spans.try_reserve_exact(expected(to_come));
        }
    }
}
