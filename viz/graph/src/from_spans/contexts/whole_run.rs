//! Puts the roots of a running tree below one context, once they have turned out to be the steps of one run.

use super::overlaps::Overlaps;
use super::union::Union;
use super::{Context, ContextTree};

/// The times of the root spans, for the context of a whole run.
#[derive(Clone, Default)]
pub(super) struct RootTimes {
    pub(super) covered: Union,
    pub(super) overlaps: Overlaps,
}

impl ContextTree {
    /// Inserts the context of the run. No span may be added afterwards.
    pub(super) fn insert_run(&mut self, times: &RootTimes) {
        let Some(time_ns) = times.covered.extent_ns() else { return };
        let duration_ns = time_ns.end - time_ns.start;
        let roots = Vec::from_iter((0..self.contexts.len()).filter(|id| self.is_root(*id)));

        // A context comes after its caller, so all move by one.
        for context in &mut self.contexts {
            context.caller = Some(context.caller.map_or(0, |caller| caller + 1));
            context.depth += 1;
            context.direct_from += usize::from(context.direct_from > 0);
            context.recursion.iter_mut().for_each(|recursion| recursion.to += 1);
        }
        self.callees.clear();
        self.recursive_calls.clear();
        self.runs.shift();
        self.overlaps.shift_with(&times.overlaps);

        let mut run = Context {
            operation: self.operations.run(),
            start_ns: time_ns.start,
            ..Context::default()
        };
        run.arrivals.count = 1;
        run.figures.calls = 1;
        run.figures.open_ns = duration_ns.into();
        run.figures.latency.record(duration_ns);
        run.figures.self_times.record(duration_ns - times.covered.covered_ns());
        run.figures.periods.push(time_ns);
        run.figures.lacks_callees = roots.iter().any(|id| self.contexts[*id].figures.is_sample);
        self.contexts.insert(0, run);

        // No span records that the run calls them.
        for id in roots.into_iter().map(|id| id + 1) {
            let context = &mut self.contexts[id];
            (context.arrivals.callers, context.arrivals.inferred) = (1, context.arrivals.count);
            self.runs.add(&self.contexts, id, self.contexts[id].start_ns);
        }
        self.runs.end_request();
    }
}
