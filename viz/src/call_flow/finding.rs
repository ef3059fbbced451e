//! Shows a finding in a graph: in the title, and with the accent on the nodes and edges that it names.

use std::collections::HashSet;

use raftlens_graph::internal::Scope;
use raftlens_graph::{FlowGraph, NodeId};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::routes::is_route_of;
use raftlens_render::internal::{Distribution, ReportSummary};
use raftlens_tracer::analysis::{
    Basis, Component, ComponentPart, Confidence, Finding, Pattern, Place,
};
use raftlens_tracer::model::Span;

use super::CallFlowOptions;

/// Maximum number of nodes with the accent; a finding on a whole service names all of its entry points.
pub(super) const MAX_MARKED: usize = 3;

/// Whether a finding belongs in a chart. One that rests on a single trace needs a pattern, such as N+1.
/// Otherwise it only names the largest step or gap, which every healthy run has too.
pub(super) fn is_shown(finding: &Finding) -> bool {
    let is_largest_part =
        matches!(finding.service().pattern, None | Some(Pattern::OnTheWay | Pattern::Queue));
    finding.is_current() && !(finding.basis == Basis::OneTrace && is_largest_part)
}

/// Returns the root span of the request that blocked the example of a finding.
pub(super) fn culprit(
    finding: &Finding,
    assembly: &Assembly<'_>,
    scope: &Scope<'_>,
) -> Option<usize> {
    let trace = finding.service().culprits.first()?;
    let mut spans = scope.spans.iter().copied();
    spans.find(|at| {
        assembly.traces().spans[*at].trace_id == *trace && assembly.parent(*at).is_none()
    })
}

/// Whether a finding is about the spans that the user selected.
pub(super) fn is_about(finding: &Finding, assembly: &Assembly<'_>, scope: &Scope<'_>) -> bool {
    let known: HashSet<_> = finding.requests.iter().chain(&finding.examples).collect();
    let spans = &assembly.traces().spans;
    let is_affected = scope.spans.iter().any(|at| known.contains(&spans[*at].trace_id));
    is_affected && (finding.is_on_store() || !named_spans(finding, assembly, scope).is_empty())
}

/// Returns the spans of a finding's component, by start time: those of its operation, or else the
/// entry points of its service, the calls to its backend, or the roots of its examples.
pub(super) fn named_spans(
    finding: &Finding,
    assembly: &Assembly<'_>,
    scope: &Scope<'_>,
) -> Vec<usize> {
    let traces = assembly.traces();
    let Component { service, operation, part, callee, .. } = &finding.component;
    let service_of = |at: usize| {
        let resource = traces.resources.get(traces.spans[at].resource as usize);
        resource.and_then(|resource| resource.service_name()).unwrap_or_default()
    };
    // The report names the pods of a deployment by their common prefix.
    let has_exact =
        traces.resources.iter().any(|resource| resource.service_name() == Some(service));
    let is_in_service = |at: usize| {
        let rest = service_of(at).strip_prefix(service.as_str());
        rest.is_some_and(|rest| rest.is_empty() || !has_exact && rest.starts_with('-'))
    };
    let callees = |at: usize| assembly.children(at).iter().copied();
    let is_operation = |at: usize| {
        let name = operation_of(assembly, at);
        is_name_of(operation, &name) || is_route_of(operation, &name)
    };
    let calls_callee = |at: usize| {
        let callee = callee.as_deref().filter(|_| *part == ComponentPart::Transit);
        callee.is_none_or(|callee| callees(at).any(|child| service_of(child).starts_with(callee)))
    };
    let is_entry = |at: usize| assembly.parent(at).is_none_or(|parent| !is_in_service(parent));
    let rules: [&dyn Fn(usize) -> bool; 4] = [
        &|at| !operation.is_empty() && is_in_service(at) && is_operation(at) && calls_callee(at),
        &|at| !service.is_empty() && is_in_service(at) && is_entry(at),
        &|at| finding.at_fault.iter().any(|place| calls_backend(&traces.spans[at], place)),
        &|at| {
            assembly.parent(at).is_none() && finding.examples.contains(&traces.spans[at].trace_id)
        },
    ];
    let matching = |rule: &&dyn Fn(usize) -> bool| -> Vec<usize> {
        scope.spans.iter().copied().filter(|at| rule(*at)).collect()
    };
    rules.iter().map(matching).find(|spans| !spans.is_empty()).unwrap_or_default()
}

/// Whether a span calls a place, if that is a backend.
fn calls_backend(span: &Span, place: &Place) -> bool {
    let Place::Backend { system, .. } = place else { return false };
    ["db.system.name", "db.system", "messaging.system"]
        .iter()
        .any(|key| span.text(key) == Some(system))
}

/// Marks the nodes of a finding; the main path leads to the first. Time between two spans marks their
/// edge too.
pub(super) fn mark(
    graph: &mut FlowGraph,
    finding: &Finding,
    mut marked: Vec<NodeId>,
    culprit: Option<NodeId>,
) {
    marked.truncate(MAX_MARKED);
    let note = match &finding.service().predicate {
        Some(predicate) => format!("{}: {predicate}", finding.label),
        None => finding.label.to_owned(),
    };
    match culprit {
        // All entry points of a stalled service are victims of the one that blocks it.
        Some(culprit) if finding.service().pattern == Some(Pattern::Standstill) => {
            graph.node_mut(culprit).add_note(format!("ran during the {note}"));
            marked = vec![culprit];
        }
        culprit => {
            marked.iter().for_each(|id| graph.node_mut(*id).add_note(note.clone()));
            // The request ahead in a queue is no different from those behind it.
            if let Some(culprit) =
                culprit.filter(|_| finding.service().pattern == Some(Pattern::HeldLock))
            {
                graph.node_mut(culprit).add_note("holds the lock".to_owned());
            }
        }
    }
    let is_marked = |(_, from, to, _): &(_, NodeId, NodeId, _)| match finding.component.part {
        ComponentPart::Transit => marked.contains(from),
        ComponentPart::Queue => marked.contains(to),
        _ => false,
    };
    let edges = Vec::from_iter(graph.edges().filter(is_marked).map(|(id, ..)| id));
    graph.emphasis.finding_edges.extend(edges);
    graph.emphasis.main_targets.extend(marked.first());
    graph.emphasis.finding_nodes.extend(marked);
}

/// Gives a node the accent, and the cause of a finding on a Raft store and its places as its note.
pub(super) fn mark_store_node(graph: &mut FlowGraph, id: NodeId, finding: &Finding) {
    graph.node_mut(id).add_note(finding.label.to_owned());
    if let Some(places) = finding.describe_places() {
        graph.node_mut(id).add_note(places);
    }

    graph.emphasis.finding_nodes.insert(id);
    graph.emphasis.main_targets.insert(id);
}

/// Sets the title and the subtitle. Without a finding, the subtitle says where most of the time goes,
/// and the main path leads there.
pub(super) fn describe(
    graph: &mut FlowGraph,
    finding: Option<&Finding>,
    options: &CallFlowOptions,
    distribution: Option<Distribution>,
) {
    let statement = finding.map(|finding| format!("{}: {}", finding.label, finding.headline));
    let mut input = Some(options.spans.title.clone()).filter(|title| !title.is_empty());

    // A tree of contexts comes with the name of its requests, and with its largest share.
    let own = graph.annotations.report.take();
    let mut title = options.title.clone();
    if own.is_some() {
        let requests = Some(std::mem::take(&mut graph.title)).filter(|title| !title.is_empty());
        input = requests
            .into_iter()
            .chain(input)
            .reduce(|requests, input| format!("{requests} in {input}"));

        // Readers quote a title without its confidence, so a doubtful finding goes below it.
        if title.is_none()
            && finding.is_some_and(|finding| finding.confidence == Confidence::Possible)
        {
            title = input.take();
        }
    }

    let details = match (finding, own) {
        (Some(finding), _) => details(finding),
        (None, Some(own)) => Vec::from_iter(Some(own.subtitle).filter(|line| !line.is_empty())),
        (None, None) => largest_share(graph).into_iter().collect(),
    };
    let mut parts = match (title, statement) {
        (Some(title), statement) => [title].into_iter().chain(statement).chain(details).collect(),
        (None, Some(statement)) => [statement].into_iter().chain(details).chain(input).collect(),
        (None, None) => [input.unwrap_or_default()].into_iter().chain(details).collect::<Vec<_>>(),
    };
    graph.title = parts.remove(0);
    graph.annotations.report =
        Some(Box::new(ReportSummary { subtitle: parts.join(" · "), distribution }));
}

/// Returns the confidence and the size of a finding.
fn details(finding: &Finding) -> Vec<String> {
    let mut details = vec![finding.confidence.to_string()];
    details.extend(finding.size());

    details
}

/// Names the node with the largest share of the time, and makes it the end of the main path.
fn largest_share(graph: &mut FlowGraph) -> Option<String> {
    let shares = graph.nodes().filter_map(|(id, _)| Some((id, graph.time_share(id)?)));
    let (id, _) = shares.max_by(|a, b| a.1.total_cmp(&b.1)).filter(|_| graph.node_count() > 1)?;
    graph.emphasis.main_targets.insert(id);
    let name = &graph.node(id).title;
    Some(format!("largest share of the time: {name}"))
}
