//! Repairs instrumentation defects in the inputs, and reports each repair once: in the text report
//! if there is one, and otherwise on stderr.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftlens_analysis::internal::show::caveats;
use raftlens_analysis::internal::show::document::Document;
use raftlens_model::internal::repair::{Repairs, repair};
use raftlens_tracer::model::TraceSet;

use crate::output::note;

/// The repairs that have not been reported yet. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct RepairLog(Arc<Mutex<Repairs>>);

impl RepairLog {
    fn pending(&self) -> MutexGuard<'_, Repairs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Repairs `traces`. Returns whether trace ids changed.
    pub(crate) fn apply(&self, traces: &mut TraceSet) -> bool {
        let repairs = &mut *self.pending();
        let before: usize = repairs.truncated_ids.values().sum();
        repair(traces, repairs);
        repairs.truncated_ids.values().sum::<usize>() > before
    }

    /// Takes over the repairs that an analysis made while it read.
    pub(crate) fn set(&self, repairs: Repairs) {
        *self.pending() = repairs;
    }

    /// Adds what is pending to a report. Repairs change its figures, so they belong near the top.
    pub(crate) fn render(&self, report: &mut Document) {
        let repairs = std::mem::take(&mut *self.pending());
        for note in caveats::repair_notes(repairs) {
            report.note(note);
        }
    }

    /// Prints the repairs that no report has shown.
    pub(crate) fn print_pending(&self) {
        let repairs = std::mem::take(&mut *self.pending());
        caveats::repair_notes(repairs).iter().for_each(|line| note!("{line}"));
    }
}
