//! From a million spans to a chart: one process, no file.

use std::time::Instant;

use raftlens_graph::internal::CollapseOptions;
use raftlens_graph::{DrawOptions, FlowGraph, Options as TraceOptions, draw};
use raftlens_model::{ArcStr, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet};

use crate::Options;
use crate::corpus::Random;
use crate::table::{Row, Table, median};

const SPANS: usize = 1_000_000;
/// Spans per trace.
const TRACE: usize = 20;
/// Number of distinct functions.
const FUNCTIONS: usize = 60;
/// Distinct names in the smaller input of the growth measurement.
const WIDE_NAMES: usize = 20_000;
const ROUNDS: usize = 3;

pub(crate) fn measure(_: &Options, table: &mut Table) {
    let traces = traces();
    let (mut whole, mut drawing) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let start = Instant::now();
        let graph = FlowGraph::from_trace(&traces, &TraceOptions::default()).expect("spans");
        let made = start.elapsed().as_secs_f64();
        draw(&graph, &DrawOptions::default()).expect("a chart");
        whole.push(start.elapsed().as_secs_f64());
        drawing.push(whole.last().copied().unwrap_or_default() - made);
    }
    let row =
        |case, ours| Row { case, ours, peer: f64::NAN, peer_name: "none", unit: "s", runs: ROUNDS };
    table.row(&row("spans: a million spans to a chart", median(whole)));
    table.row(&row("spans: of that, drawing", median(drawing)));
    let [small, large] = [WIDE_NAMES, 10 * WIDE_NAMES].map(|names| wide_seconds(&traces, names));
    table.row(&Row {
        peer: small,
        peer_name: "a tenth of the names",
        ..row("spans: one caller of 200,000 distinct names", large)
    });
}

/// Median seconds to collapse and draw one span that calls `names` differently named ones.
fn wide_seconds(template: &TraceSet, names: usize) -> f64 {
    let root = &template.spans[0];
    let callee = |index: usize| {
        // Letters only: names that differ in digits would be merged into one operation.
        let name: String = index.to_string().bytes().map(|digit| char::from(digit + 55)).collect();
        Span {
            span_id: SpanId(index as u64 + 2),
            parent_span_id: Some(root.span_id),
            name: name.into(),
            ..root.clone()
        }
    };
    let spans = std::iter::once(root.clone()).chain((0..names).map(callee)).collect();
    let traces = TraceSet { resources: template.resources.clone(), spans };
    let round = |_| {
        let start = Instant::now();
        let graph = FlowGraph::from_trace(&traces, &TraceOptions::default()).expect("spans");
        let folded = graph.collapsed(&CollapseOptions::default()).expect("nothing is opened");
        draw(&folded, &DrawOptions::default()).expect("a chart");
        start.elapsed().as_secs_f64()
    };
    median((0..ROUNDS).map(round).collect())
}

/// Traces in which functions call each other in a few ways.
fn traces() -> TraceSet {
    let mut random = Random::new(3);
    let text = |text: String| -> ArcStr { ArcStr::from(text) };
    let names: Vec<ArcStr> =
        (0..FUNCTIONS).map(|index| text(format!("function_{index}"))).collect();
    let scopes: Vec<ArcStr> = (0..6).map(|index| text(format!("bench::module_{index}"))).collect();
    let empty = text(String::new());
    let mut spans: Vec<Span> = Vec::with_capacity(SPANS);
    for index in 0..SPANS {
        let (trace, place) = (index / TRACE, index % TRACE);
        let parent = place.checked_sub(1).map(|last| last - random.below(last.min(3) + 1));
        let function = (place * 3 + random.below(2)) % FUNCTIONS;
        let start_ns = (trace * 1_000_000 + place * 1_000) as u64;
        spans.push(Span {
            trace_id: TraceId(trace as u128 + 1),
            span_id: SpanId(index as u64 + 1),
            parent_span_id: parent.map(|parent| SpanId((trace * TRACE + parent) as u64 + 1)),
            trace_state: ArcStr::clone(&empty),
            flags: 0,
            name: ArcStr::clone(&names[function]),
            kind: SpanKind::Internal,
            start_ns,
            end_ns: start_ns + 500 + random.below(100_000) as u64,
            resource: 0,
            scope_name: ArcStr::clone(&scopes[function / 10]),
            scope_version: ArcStr::clone(&empty),
            attributes: Vec::new(),
            dropped_attributes: 0,
            events: Vec::new(),
            dropped_events: 0,
            links: Vec::new(),
            dropped_links: 0,
            status: Status::Unset,
        });
    }
    TraceSet { resources: vec![Resource::default()], spans }
}
