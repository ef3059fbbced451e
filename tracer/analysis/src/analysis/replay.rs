//! Reads an input that exceeded the window again, in chunks of complete traces.
//!
//! Which spans an output needs is known only after the analysis. Parsing again costs less time than the
//! first pass, and no memory. Nothing is judged a second time.

use std::ops::ControlFlow;

use raftlens_formats::internal::format::remove_duplicates;
use raftlens_model::TraceSet;
use raftlens_model::internal::assemble::remove_superseded;
use raftlens_model::internal::stored_verdicts::Verdicts;

use crate::analysis::Analysis;
use crate::prepare::defects::{Defects, workers};
use crate::prepare::inputs::batches::Inputs;
use crate::prepare::inputs::{Input, InputError, Observer};
use crate::prepare::modules::Modules;
use crate::prepare::stored::Stored;
use crate::prepare::wanted::TraceIds;
use crate::prepare::window::chunks::Chunks;

/// An input is out of order if more than 1/N of its spans came after their trace had left the window.
/// Fewer change no figure of three digits.
pub(super) const LATE_DIVISOR: u64 = 1_000;

/// The spans that a replay yields.
#[derive(Clone, Copy, Debug, Default)]
pub struct Replayed<'a> {
    /// Only those of these traces.
    pub traces: Option<&'a TraceIds>,
    /// As they were recorded, without repairs and clock corrections.
    pub is_verbatim: bool,
}

#[doc(hidden)]
impl Analysis {
    /// Whether the input exceeded the window, and was indexed for a [replay](Self::replay).
    pub fn is_streamed(&self) -> bool {
        self.index.is_some()
    }

    /// Returns why outputs need all spans at once, if they do.
    pub fn needs_whole_input(&self) -> Option<&'static str> {
        let (totals, unfit) = (&self.totals, self.totals.unfit);
        let is_scattered = unfit.cut_traces > 0 || unfit.late_spans > totals.spans / LATE_DIVISOR;

        let reasons = [
            (self.logged_requests() > 0, "logged requests are joined across the whole input"),
            (totals.paths.is_profile, "the threads of a profile belong together"),
            (totals.paths.is_export, "an export is matched with its source"),
            (!self.repairs.truncated_ids.is_empty(), "some trace IDs are truncated"),
            (is_scattered, "the spans of some traces are too far apart; raise --window"),
        ];
        reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }

    /// Reads the `inputs` of this analysis again, and passes each chunk to `consume` while the next is parsed.
    ///
    /// # Errors
    /// Fails if an input can no longer be read.
    pub fn replay(
        &self,
        inputs: Vec<Input>,
        replayed: Replayed<'_>,
        consume: &mut (dyn FnMut(TraceSet) -> ControlFlow<()> + Send),
    ) -> Result<(), InputError> {
        // The first pass has reported the notes.
        let mut options = self.options.clone();
        options.observer = options.observer.map(|observer| Observer { note: |_| {}, ..observer });
        let mut inputs = options.open(inputs)?;
        inputs.is_verbatim = replayed.is_verbatim;

        let mut pass = Pass {
            replayed,
            remaining: self.totals.spans,
            modules: Modules::default(),
            chunks: Some(Chunks::new(
                self.index.as_ref().map_or(u64::MAX, |index| index.max_distance),
            )),
            ready: Vec::new(),
        };
        let mut ready = pass.next_chunks(&mut inputs)?;
        while !ready.is_empty() {
            let mut chunks = ready
                .into_iter()
                .map(|chunk| self.corrected(chunk, replayed))
                .filter(|chunk| !chunk.spans.is_empty());
            let (mut next, mut flow) = (Ok(Vec::new()), ControlFlow::Continue(()));
            options
                .threads
                .side_by_side(&mut [&mut || next = pass.next_chunks(&mut inputs), &mut || {
                    flow = chunks.try_for_each(&mut *consume)
                }]);
            if flow.is_break() {
                break;
            }
            ready = next?;
        }
        Ok(())
    }

    fn corrected(&self, mut chunk: TraceSet, replayed: Replayed<'_>) -> TraceSet {
        if self.totals.sent_again > 0 {
            remove_duplicates(&mut chunk);
            remove_superseded(&mut chunk);
        }
        if let Some(index) = self.index.as_ref().filter(|_| !replayed.is_verbatim) {
            index.corrections.apply(&mut chunk);
        }
        chunk
    }

    /// Moves spans of a streamed input onto the corrected clocks.
    #[doc(hidden)]
    pub fn correct_clocks(&self, traces: &mut TraceSet) {
        if let Some(index) = &self.index {
            index.corrections.shift(traces);
        }
    }
}

/// One pass over the inputs.
struct Pass<'a> {
    replayed: Replayed<'a>,
    /// The number of analyzed spans that are still to come. A recording may have grown since.
    remaining: u64,
    modules: Modules,
    /// `None` after the end.
    chunks: Option<Chunks>,
    ready: Vec<TraceSet>,
}

impl Pass<'_> {
    /// Reads until there is a chunk. Returns none after the end.
    fn next_chunks(&mut self, inputs: &mut Inputs) -> Result<Vec<TraceSet>, InputError> {
        while self.ready.is_empty() && self.chunks.is_some() {
            if self.remaining > 0 && inputs.can_feed() {
                inputs.feed(&mut |batch| self.add(batch));
            } else if self.remaining > 0
                && let Some(batch) = inputs.next_batch()?
            {
                self.add(batch);
            } else {
                self.ready.extend(self.chunks.take().map(Chunks::finish));
            }
        }
        Ok(std::mem::take(&mut self.ready))
    }

    fn add(&mut self, mut batch: TraceSet) {
        batch.spans.truncate(usize::try_from(self.remaining).unwrap_or(usize::MAX));
        let read = batch.spans.len();
        self.remaining -= read as u64;

        // The steps of the intake that change spans.
        if !self.replayed.is_verbatim {
            Stored::default().take(&mut batch, &mut Verdicts::default(), &|_| false);
            self.modules.qualify(&mut batch);
            workers::attach(&mut batch, false, &mut Defects::default());
        }

        if let Some(traces) = self.replayed.traces {
            batch.spans.retain(|span| traces.contains(&span.trace_id));
        }
        self.ready.extend(self.chunks.as_mut().and_then(|chunks| chunks.add(batch, read)));
    }
}
