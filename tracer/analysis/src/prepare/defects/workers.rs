//! Joins the threads of a profile, and reports each worker that was given a parent as a defect.

use raftlens_model::TraceSet;
use raftlens_model::internal::profile;

use super::{Defect, DefectKind, Defects};
use crate::prepare::names::service_of;

/// Joins the root spans of a batch; see [`profile`].
pub(crate) fn attach(traces: &mut TraceSet, is_whole_input: bool, defects: &mut Defects) {
    for awaited in profile::join(traces, is_whole_input) {
        let (worker, phase) = (&traces.spans[awaited.worker], &traces.spans[awaited.phase]);
        let service = service_of(&*traces, phase.resource);
        let operation = format!("{service} {}", phase.name).trim().to_owned();

        defects.add(Defect {
            kind: DefectKind::WorkerThread,
            description: format!(
                "{} has no parent; inferred from the times that {operation} waits for it",
                worker.name
            ),
            operation,
            count: 1,
            example: phase.trace_id,
            size_ns: worker.duration_ns(),
        });
    }
}
