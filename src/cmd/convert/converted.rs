//! Counts what `convert` writes, what the format loses of it, and what a viewer will not show.

use raftlens_analysis::internal::prepare::TraceIds;
use raftlens_analysis::internal::results::figures;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::{Detail, Loss, Losses};
use raftlens_formats::internal::parents::Parents;
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_views::internal::viewer;
use raftlens_views::internal::viewer::{DisplayError, Fault};

use crate::cmd::convert::shift::Shift;
use crate::cmd::convert::target::Target;
use crate::output::note;

/// The totals of a conversion.
#[derive(Default)]
pub(crate) struct Converted {
    pub(crate) traces: usize,
    /// The number of written spans, and of the recorded spans that they represent.
    pub(crate) shown_spans: usize,
    pub(crate) recorded_spans: usize,
    /// The number of unselected traces that are included because selected reads waited with them.
    pub(crate) waited_with: usize,
    /// The normal requests that are included for comparison.
    pub(crate) typical: Vec<TraceId>,
    /// The example of the first finding, if it is included.
    pub(super) example: Option<TraceId>,
    /// The numbers of reads and of other requests in the Jaeger export, if that is used.
    in_view: Option<(usize, usize)>,
    /// Problems that keep a trace viewer from showing spans.
    pub(crate) unshown: Vec<DisplayError>,
    pub(crate) losses: Losses,
    /// The change of times and trace IDs, if a simulated run is sent.
    pub(super) shift: Option<Shift>,
}

impl Converted {
    /// Remembers the example of the first finding, unless the `selected` traces lack it.
    pub(super) fn set_example(&mut self, analysis: &Analysis, selected: Option<&TraceIds>) {
        let first = analysis.report().first_finding();
        let example = first.and_then(|finding| finding.examples.first());
        self.example = example.copied().filter(|id| selected.is_none_or(|all| all.contains(id)));
    }

    /// Counts complete traces, and returns the spans to write: those of their `view`, if it has any request.
    pub(super) fn add(
        &mut self,
        recorded: TraceSet,
        view: Option<JaegerExport>,
        target: Target<'_>,
    ) -> TraceSet {
        self.recorded_spans += recorded.spans.len();
        let shifted = |mut traces: TraceSet| {
            if let Some(shift) = self.shift {
                traces.spans.iter_mut().for_each(|span| shift.apply(span));
            }
            traces
        };

        let written;
        if let Some(view) = view.filter(|view| view.reads + view.requests > 0) {
            drop(recorded);
            // Hiding embeds more spans, which must be shifted by then.
            let view = JaegerExport { traces: shifted(view.traces), ..view }.without_background();
            let (reads, requests) = self.in_view.unwrap_or_default();
            self.in_view = Some((reads + view.reads, requests + view.requests));
            written = view.traces;
        } else {
            written = shifted(recorded);
        }
        self.shown_spans += written.spans.len();
        self.traces += written.spans.iter().map(|span| span.trace_id).collect::<TraceIds>().len();

        self.unshown.extend(match target.is_for_jaeger() && Parents::of(&written).hidden() > 0 {
            // Jaeger output has its references chosen so that a viewer finds the root span.
            true => viewer::check(&viewer::hide_ambiguous_links(&written)),
            false => viewer::check(&written),
        });
        let losses = format::losses(&written, target.format());
        add_losses(&mut self.losses.lost, losses.lost);
        add_losses(&mut self.losses.own_tags, losses.own_tags);
        written
    }

    /// Reports on stderr what the conversion changed or lost, and what a viewer will not show.
    pub(super) fn print_diagnostics(&self, output: &str, target: Target<'_>) {
        if self.waited_with > 0 {
            let traces = figures::count(self.waited_with, "more trace");
            note!("kept {traces} that slow reads were batched with");
        }
        if let Some(first) = self.typical.first() {
            let first = self.shift.map_or(*first, |shift| shift.trace_id(*first));
            let requests = figures::count(self.typical.len(), "typical request");
            note!("kept {requests} to compare with, such as {first}");
        }
        // A report has the recorded ID, which Jaeger does not know.
        if let Some((example, shift)) = self.example.zip(self.shift) {
            note!(
                "in Jaeger, the example of the first finding is trace {}",
                shift.trace_id(example)
            );
        }
        for fault in Fault::ALL {
            let mut found = self.unshown.iter().filter(|problem| problem.fault == fault);
            let Some(first) = found.next() else { continue };
            // A span that starts before its parent is still shown, so this matters only for viewer
            // output.
            if fault == Fault::ParentAfterChild && !target.is_for_jaeger() {
                continue;
            }
            let (message, trace) = (fault.describe(1 + found.count()), first.trace_id);
            note!("{output}: {message}; see trace {trace}");
        }

        // A service without spans is no loss to a reader of the traces.
        let mut lost = self.losses.lost.clone();
        lost.retain(|loss| loss.detail != Detail::UnusedResources);
        if !lost.is_empty() {
            note!("{output}: this format cannot hold {}", list(&lost));
        }
    }

    /// Reports on stderr how the output stores what its viewers do not show.
    pub(crate) fn print_details(&self, output: &str) {
        if let Some((reads, requests)) = self.in_view {
            note!(
                "{output}: Jaeger shows {} and {} as {}; the {} original spans are embedded for \
                 raftlens, and --full-record shows those instead",
                figures::count(reads, "read"),
                figures::count(requests, "other request"),
                figures::count(self.shown_spans, "span"),
                self.recorded_spans
            );
        }
        if !self.losses.is_none() {
            note!("{output}: {}", self.losses);
        }
    }
}

fn list(losses: &[Loss]) -> String {
    losses.iter().map(Loss::to_string).collect::<Vec<_>>().join(", ")
}

fn add_losses(all: &mut Vec<Loss>, more: Vec<Loss>) {
    for loss in more {
        match all.iter_mut().find(|known| known.detail == loss.detail) {
            Some(known) => known.count += loss.count,
            None => all.push(loss),
        }
    }
}
