//! Finds the patterns of one request, and notes them on the rows that they cover.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::{NONE, component_of, label_of, service_of};
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Pattern, ReasonKind};
use raftlens_model::ArcStr;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::{SpanSet, SpanView, Target};
use raftlens_views::internal::one_request::{TimeReason, TimeRow};

use crate::detect;
use crate::extract::row::{Call, Detail, Label, Row};
use crate::render::patterns::{Callee, pattern_help, pattern_sentence};
use crate::tuning::SERVICE_TUNING;

/// The least share of a request for a pattern to be a reason: twice that for a label, since no other
/// request confirms it.
pub(super) const MIN_SHARE: f64 = 2.0 * SERVICE_TUNING.label_share;

/// Runs the detectors that need one request only, and adds their labels to `rows`.
pub(super) fn find<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &mut PathBreakdown,
    rows: &mut [TimeRow],
) -> Vec<TimeReason> {
    number_operations(assembly, breakdown);
    let mut calls = Row::new(assembly, breakdown, &[]);
    number_targets(assembly, breakdown, &mut calls);
    detect::label(&mut calls, &detect::PER_REQUEST);

    // Work after the response is not the time of this request.
    let least_ns = ((calls.duration_ns as f64 * MIN_SHARE) as u64).max(1);
    let labels =
        calls.labels.iter().filter(|label| (least_ns..=breakdown.duration_ns).contains(&label.ns));

    let mut found = Vec::new();
    for label in labels {
        let Some(call) = calls.call(label.call) else { continue };
        let at = if call.part == ComponentPart::Queue { call.callee } else { label.call };
        let Some(node) = breakdown.spans.get(at as usize) else { continue };
        let has_row = |row: &TimeRow| row.is_wait() && row.spans.binary_search(&node.span).is_ok();

        match label.pattern {
            // That is a row, except for a message that waits beside the critical path.
            Pattern::Queue if rows.iter().any(has_row) => {}
            // One request cannot show whether the time before a query is work or a wait.
            Pattern::BeforeFirstCall => {}
            Pattern::RepeatedCalls if !is_unbroken(&calls, call) => {}
            _ => {
                let mut reason = reason(assembly, breakdown, label, node.span);
                reason.explains_largest_row = annotate(rows, breakdown, &calls, label);
                found.push(reason);
            }
        }
    }
    found
}

/// Gives the spans of one service and one name, without its IDs, the same operation id.
fn number_operations<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &mut PathBreakdown) {
    let spans = assembly.traces();
    let mut ids: HashMap<(&str, ArcStr), u32, RandomState> = HashMap::default();

    for node in &mut breakdown.spans {
        let service = spans.view(node.span).map_or("", |view| service_of(spans, view.resource()));
        let (name, next) = (operation_of(assembly, node.span), ids.len() as u32);
        node.operation =
            *ids.entry((service, shape(&name).map_or(name, Into::into))).or_insert(next);
    }
}

/// Gives the calls with one target, without its IDs, the same target id.
fn number_targets<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    calls: &mut Row,
) {
    let mut ids: HashMap<String, u32, RandomState> = HashMap::default();

    for (node, call) in breakdown.spans.iter().zip(&mut calls.calls) {
        let target = assembly.traces().view(node.span).and_then(SpanView::target);
        if let Some(Target::Named(name)) = target {
            let next = ids.len() as u32;
            call.target =
                *ids.entry(shape(name).unwrap_or_else(|| name.to_owned())).or_insert(next);
        }
    }
}

/// Whether most calls of the operation of `repeated` follow a like call. A call that follows another kind
/// may need its result, as a model needs that of a tool, and then no batch could replace them.
fn is_unbroken(calls: &Row, repeated: &Call) -> bool {
    let siblings = calls.call(repeated.parent).map_or(&[][..], |parent| calls.children(parent));
    let is_repeated = |call: &Call| call.operation == repeated.operation;

    // Local work between two calls, such as decoding a row, is part of the loop.
    let remote: Vec<&Call> = siblings
        .iter()
        .filter(|call| is_repeated(call) || call.leaves_process || call.target != NONE)
        .collect();
    let like = remote.windows(2).filter(|pair| {
        is_repeated(pair[0]) && is_repeated(pair[1]) && pair[0].target == pair[1].target
    });

    let count = remote.iter().filter(|call| is_repeated(call)).count();
    (1 + like.count()) as f64 >= count as f64 * TUNING.agreement
}

/// Notes a pattern on each row of which it covers more than half. Returns whether the largest is one.
fn annotate(rows: &mut [TimeRow], breakdown: &PathBreakdown, calls: &Row, label: &Label) -> bool {
    let nodes =
        covered_calls(calls, label).into_iter().filter_map(|at| breakdown.spans.get(at as usize));
    let covered: BTreeMap<usize, u64> = nodes.map(|node| (node.span, node.own_ns)).collect();

    let mut has_largest = false;
    for (rank, row) in rows.iter_mut().enumerate().filter(|(_, row)| !row.is_wait()) {
        let covered_ns: u64 = row.spans.iter().filter_map(|span| covered.get(span)).sum();
        if covered_ns.min(label.ns) <= row.ns / 2 {
            continue;
        }

        has_largest |= rank == 0;
        if !row.patterns.contains(&label.pattern.label()) {
            row.patterns.push(label.pattern.label());
        }
    }
    has_largest
}

/// Returns the indices of the calls whose time a pattern is about.
fn covered_calls(calls: &Row, label: &Label) -> Vec<u32> {
    let Some(call) = calls.call(label.call) else { return Vec::new() };

    match label.pattern {
        Pattern::RepeatedCalls | Pattern::Retries => {
            let siblings = calls.call(call.parent).map_or(0..0, |parent| parent.children.clone());
            let same = siblings.filter(|at| calls.calls[*at as usize].operation == call.operation);
            same.flat_map(|at| calls.subtree(at)).collect()
        }
        Pattern::OneSlowOfMany => calls.subtree(label.call),
        Pattern::Queue => Vec::new(),
        _ => vec![label.call],
    }
}

fn reason<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    label: &Label,
    span: usize,
) -> TimeReason {
    let what = label_of(assembly, span);
    let holder = match &label.detail {
        Detail::Gap(gap) => gap.holder(),
        _ => None,
    };

    // Only this advice is a step for the callee at hand. One request cannot show why the others occur.
    let help = (label.pattern == Pattern::RepeatedCalls)
        .then(|| pattern_help(label.pattern, Callee::new(&component_of(assembly, span))));

    TimeReason {
        kind: ReasonKind::Pattern(label.pattern),
        label: label.pattern.label(),
        span,
        spans: Vec::new(),
        ns: label.ns,
        peers_ns: label.peers_ns,
        share: label.ns as f64 / breakdown.duration_ns.max(1) as f64,
        sentence: pattern_sentence(&what, label, ""),
        evidence: Vec::from_iter(holder.map(|holder| format!("held by {holder}"))),
        help,
        inferred: None,
        explains_largest_row: false,
        what,
    }
}
