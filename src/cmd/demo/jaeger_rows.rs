//! Draws the spans that Jaeger gets of one read, as rows with bars on one time axis.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_render::internal::Markup;
use raftlens_tracer::model::{Span, TraceId, TraceSet};

/// Returns an HTML table of a trace in the Jaeger export; empty if that lacks the trace.
pub(super) fn table(view: &TraceSet, id: TraceId) -> String {
    let spans = view.spans.iter().filter(|span| span.trace_id == id).cloned().collect();
    let trace = TraceSet { resources: view.resources.clone(), spans };
    let assembly = Assembly::new(&trace);
    let Some(root) = assembly.roots().next() else { return String::new() };

    let mut html = Markup::new();
    html.open("table", &[("class", "spans")]);
    let mut open = vec![(root, 0)];
    while let Some((at, depth)) = open.pop() {
        add_row(&mut html, &trace, [&trace.spans[at], &trace.spans[root]], depth);
        open.extend(assembly.children(at).iter().rev().map(|child| (*child, depth + 1)));
    }
    html.close("table");
    html.finish()
}

fn add_row(html: &mut Markup, trace: &TraceSet, [span, root]: [&Span; 2], depth: usize) {
    let percent = |ns: u64| (100.0 * ns as f64 / root.duration_ns().max(1) as f64).min(100.0);
    let left = percent(span.start_ns.saturating_sub(root.start_ns));
    let width = percent(span.duration_ns()).min(100.0 - left);
    let resource = trace.resources.get(span.resource as usize);
    let service = resource.and_then(|resource| resource.service_name()).unwrap_or_default();

    html.open("tr", &[("class", if span.name.starts_with("cause: ") { "cause" } else { "" })]);
    html.element("td", &[("class", "detail")], service);
    html.element("td", &[("style", &format!("padding-left: {}px", 8 + depth * 14))], &span.name);
    html.element("td", &[("class", "number")], &duration(span.duration_ns()));
    html.open("td", &[("class", "axis")]);
    html.element("div", &[("style", &format!("margin-left: {left:.1}%; width: {width:.1}%"))], "");
    html.close("td");
    html.close("tr");
}
