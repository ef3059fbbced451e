//! Gives each call site of a chart the times of the spans that ran along its own path.
//!
//! The spans are walked from their roots, beside the chart. A span matches a site of its name directly
//! below the site of its nearest matched ancestor; functions without spans in between are skipped. A span
//! of another function of the source ends the path, because what runs below it has another caller.

use std::collections::{HashMap, HashSet};

use raftlens_model::conventions::FUNCTION;
use raftlens_model::{Attribute, Span, TraceSet, Value};

use super::SourceModel;
use super::measured::{base_name, function_name};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeKind, FlowGraph, NodeId, NodeKind};
use crate::input::from_trace::FromTraceError;

/// Starts the name under which the spans of one site are aggregated; its node's index follows.
const SITE_PREFIX: &str = "raftlens.site.";

/// A site that a span may match, with the functions without a node on the way to it.
#[derive(Clone)]
struct Candidate<'a> {
    site: NodeId,
    via: Vec<&'a str>,
    /// Whether a path starts at it, whoever calls it: it is a root, or the head of a hand-off.
    is_entry: bool,
}

/// The position of a span relative to the chart.
#[derive(Clone, Copy, Default)]
struct Position<'a> {
    /// The site of the nearest matched span.
    site: Option<NodeId>,
    /// The nearest unmatched span below that one which is a function of the source.
    other_function: Option<&'a str>,
}

struct Matcher<'a> {
    chart: &'a FlowGraph,
    /// The names, with and without their type, of all functions of the source and of those that lead to a root.
    functions: HashSet<&'a str>,
    root_callers: HashSet<&'a str>,
    /// The name of each trait method's implementation, with that of its trait.
    implementations: HashSet<(&'a str, &'a str)>,
    /// The sites that a path can start with, and those that can follow each site.
    entries: Vec<Candidate<'a>>,
    next: HashMap<NodeId, Vec<Candidate<'a>>>,
    /// The sites that stand for several, because nothing in a span tells them apart, with their number.
    merged: HashMap<NodeId, usize>,
}

impl SourceModel {
    /// Adds the call counts and latencies in `traces` to a chart of this source. Returns the number of
    /// nodes that were measured.
    ///
    /// # Errors
    /// Fails if there are no spans.
    #[doc(hidden)]
    pub fn add_times(
        &self,
        chart: &mut FlowGraph,
        traces: &TraceSet,
    ) -> Result<usize, FromTraceError> {
        // Only a tree of callees has paths.
        if chart.annotations.call_tree.is_none_or(|tree| tree.is_inverted) {
            return Ok(chart.add_measurements(&FlowGraph::from_trace(traces, &Default::default())?));
        }

        let mut matcher = Matcher::new(self, chart, traces);
        let renamed = with_site_names(traces, &matcher.match_spans(traces));
        let merged = matcher.merged;
        let run = FlowGraph::from_trace(&renamed, &Default::default())?;

        for (id, measured) in run.nodes() {
            let number =
                measured.identity.strip_prefix(SITE_PREFIX).and_then(|rest| rest.split(' ').next());
            if let Some(index) = number.and_then(|number| number.parse().ok()) {
                chart.add_measurement(NodeId::new(index), &run, id);
            }
        }
        for (site, count) in merged {
            chart.node_mut(site).add_note(format!("times of all {count} call sites"));
        }
        Ok(chart.finish_measurements())
    }
}

fn span_name(span: &Span) -> &str {
    function_name(span.text(FUNCTION).unwrap_or(&span.name))
}

/// Copies the spans, and names each matched one after its site.
fn with_site_names(traces: &TraceSet, sites: &[Option<NodeId>]) -> TraceSet {
    let mut renamed = traces.clone();
    for (span, site) in renamed.spans.iter_mut().zip(sites) {
        let Some(site) = site else { continue };
        let value = Value::Str(format!("{SITE_PREFIX}{}", site.index()).into());
        span.attributes.retain(|attribute| &*attribute.key != FUNCTION);
        span.attributes.push(Attribute { key: FUNCTION.into(), value });
    }
    renamed
}

/// Returns a function's name with and without its type.
fn both_names(name: &str) -> [&str; 2] {
    [name, name.rsplit("::").next().unwrap_or(name)]
}

/// Returns the names of the functions that lead to any of `roots`.
fn caller_names<'a>(model: &'a SourceModel, roots: &HashSet<&str>) -> HashSet<&'a str> {
    let functions = &model.graph.functions;
    let mut callers = vec![Vec::new(); functions.len()];
    model.graph.calls.iter().for_each(|call| callers[call.to].push(call.from));

    let mut stack: Vec<usize> =
        (0..functions.len()).filter(|index| roots.contains(&*functions[*index].name)).collect();
    let mut found = HashSet::new();
    while let Some(function) = stack.pop() {
        stack.extend(callers[function].iter().filter(|caller| found.insert(**caller)));
    }
    found.into_iter().flat_map(|function| both_names(&functions[function].name)).collect()
}

impl<'a> Matcher<'a> {
    fn new(model: &'a SourceModel, chart: &'a FlowGraph, traces: &TraceSet) -> Matcher<'a> {
        let functions =
            model.graph.functions.iter().flat_map(|function| both_names(&function.name));
        let all = model.graph.functions.iter();
        let implementations =
            all.filter_map(|function| Some((&*function.name, function.of_trait.as_deref()?)));
        let mut matcher = Matcher {
            chart,
            functions: functions.collect(),
            root_callers: HashSet::new(),
            implementations: implementations.collect(),
            entries: Vec::new(),
            next: HashMap::new(),
            merged: HashMap::new(),
        };

        let span_names: HashSet<&str> = traces.spans.iter().map(span_name).collect();
        let parents = chart.tree_parents();
        let mut entry_names = HashSet::new();
        for (site, node) in chart.nodes() {
            let is_entry = |site: NodeId| {
                parents[site.index()]
                    .is_none_or(|(_, edge)| chart.edge(edge).kind != EdgeKind::Call)
            };
            if is_entry(site) {
                entry_names.insert(base_name(&node.identity));
            }
            if !span_names.iter().any(|name| matcher.has_name(site, name)) {
                continue;
            }

            // Climb to the nearest site that has spans.
            let mut candidate = Candidate { site, via: Vec::new(), is_entry: is_entry(site) };
            let mut below = site;
            loop {
                let via = chart.annotations.via.get(&chart.node(below).identity);
                candidate.via.extend(via.into_iter().flatten().map(String::as_str));
                if is_entry(below) {
                    matcher.entries.push(candidate.clone());
                }

                let Some((parent, _)) = parents[below.index()] else { break };
                if span_names.iter().any(|name| matcher.has_name(parent, name)) {
                    matcher.next.entry(parent).or_default().push(candidate);
                    break;
                }
                below = parent;
            }
        }

        matcher.root_callers = caller_names(model, &entry_names);
        matcher
    }

    /// Whether a span of this name may be that of a site. A bare name is more likely that of our own
    /// function than that of a foreign one.
    fn has_name(&self, site: NodeId, name: &str) -> bool {
        let node = self.chart.node(site);
        let function = base_name(&node.identity);
        match self.chart.annotations.mark(&node.identity) {
            _ if node.kind != NodeKind::Function => false,
            Some(Mark::External) => function == name,
            _ => self.is_name_of(function, name),
        }
    }

    /// Whether a span name means a function of the source: with its type, with its trait, or alone.
    fn is_name_of(&self, function: &str, name: &str) -> bool {
        let [whole, short] = both_names(function);
        let is_by_trait = name.rsplit_once("::").is_some_and(|(owner, method)| {
            method == short && self.implementations.contains(&(function, owner))
        });
        name == whole || name == short || is_by_trait
    }

    /// Returns the site of each span.
    fn match_spans(&mut self, traces: &TraceSet) -> Vec<Option<NodeId>> {
        let spans = &traces.spans;
        let indices: HashMap<_, usize> = spans
            .iter()
            .enumerate()
            .map(|(index, span)| ((span.trace_id, span.span_id), index))
            .collect();

        let mut children = vec![Vec::new(); spans.len()];
        let mut stack = Vec::new();
        for (index, span) in spans.iter().enumerate() {
            match span.parent_span_id.and_then(|parent| indices.get(&(span.trace_id, parent))) {
                Some(parent) => children[*parent].push(index),
                None => stack.push((index, Position::default())),
            }
        }

        let mut sites = vec![None; spans.len()];
        while let Some((index, above)) = stack.pop() {
            let name = span_name(&spans[index]);
            sites[index] = self.find_site(name, above);

            let position = match sites[index] {
                Some(site) => Position { site: Some(site), other_function: None },
                None if self.functions.contains(name) => {
                    Position { other_function: Some(name), ..above }
                }
                None => above,
            };
            stack.extend(children[index].iter().map(|child| (*child, position)));
        }
        sites
    }

    fn find_site(&mut self, name: &str, above: Position<'_>) -> Option<NodeId> {
        let has_name = |candidate: &&Candidate<'_>| self.has_name(candidate.site, name);
        let is_on_path = |candidate: &&Candidate<'_>| {
            above
                .other_function
                .is_none_or(|other| candidate.via.iter().any(|via| self.is_name_of(via, other)))
        };
        let next = above.site.and_then(|site| self.next.get(&site)).into_iter().flatten();
        let mut found: Vec<NodeId> =
            next.filter(has_name).filter(is_on_path).map(|next| next.site).collect();

        // Below a root without spans, any span that could lead to that root may be the parent.
        if found.is_empty() {
            let may_start = |candidate: &&Candidate<'_>| {
                let is_from_root =
                    above.other_function.is_some_and(|other| self.root_callers.contains(other));
                candidate.is_entry || is_from_root || is_on_path(candidate)
            };
            found.extend(
                self.entries.iter().filter(has_name).filter(may_start).map(|entry| entry.site),
            );
            found.dedup();
        }

        // A bare name that fits several functions says too little.
        let (first, others) = found.split_first()?;
        let function = |site: &NodeId| base_name(&self.chart.node(*site).identity);
        if others.iter().any(|other| function(other) != function(first)) {
            return None;
        }
        if !others.is_empty() {
            self.merged.insert(*first, found.len());
        }
        Some(*first)
    }
}
