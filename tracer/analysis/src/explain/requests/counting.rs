//! Adds a request to the totals, with what depends on those before it: the ids of its patterns, and whether
//! a call is the first of its kind.

use super::acknowledgements::DELAY_NS;
use super::patterns::Found;
use super::request::Request;
use super::summary::Summary;
use super::totals::{Evidence, RequestTotals};
use super::{Seen, add_up};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

impl RequestTotals {
    /// Counts a request; `late` are the places of its calls with a delayed acknowledgement.
    pub(crate) fn add_request<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        (request, late): (&Request, &[usize]),
        Summary { mut kept, patterns }: Summary,
        seen: Seen<'_>,
    ) {
        let root = request.spans.first().and_then(|it| assembly.traces().view(it.span));
        self.note_root(root.map_or(&[], SpanView::attribute_ids));
        self.acknowledged_ns += DELAY_NS * late.len() as u64;
        request.spans.iter().for_each(|it| self.count_span(it.operation));
        let late = late.iter().map(|at| Found::delayed_acknowledgement(*at));
        let first = self.first_calls(assembly, request, seen);
        for (found, marks) in
            patterns.into_iter().chain(late.chain(first).map(|it| (it, Vec::new())))
        {
            let operation = request.spans.get(found.at).map_or(0, |it| it.operation);
            let Some(id) = self.pattern(&found, operation) else { continue };
            self.mark(id, marks.into_iter());
            if let (Some(_), Some((_, called))) = (&found.to, request.called(found.at).next()) {
                self.note_called(id, called.operation);
            }
            let (ns, calls) = (found.ns, found.calls as u64);
            kept.patterns.push((id, Evidence { ns, calls, others_ns: found.others_ns }));
        }
        add_up(&mut kept.patterns, |sum, it: Evidence| {
            *sum = Evidence { ns: sum.ns + it.ns, calls: sum.calls.max(it.calls), ..*sum };
        });
        self.add(kept);
    }

    /// Calls that are the first ones between two processes, and take long.
    fn first_calls<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        request: &Request,
        seen: Seen<'_>,
    ) -> Vec<Found> {
        let least_ns = RequestTotals::least_first_ns(request).max(1);
        let mut found = Vec::new();
        for (at, below) in request.spans.iter().enumerate() {
            let Some(span) = assembly.traces().view(below.span) else { continue };
            let Some(caller) = request.caller(at).and_then(|it| request.spans.get(it)) else {
                continue;
            };
            let Some(caller) = assembly.traces().view(caller.span) else { continue };
            // A client's span is in the caller's process; what it called is where the server's is.
            let called = request.called(at).next().and_then(|it| assembly.traces().view(it.1.span));
            let resource = called.unwrap_or(span).resource();
            let processes = seen.process(caller.resource()).rotate_left(1) ^ seen.process(resource);
            let is_first = self.is_first_call(processes, below.operation, span.start_ns());
            if is_first && below.own_ns >= least_ns {
                found.push(Found::first_call(at, below.own_ns));
            }
        }
        found
    }
}
