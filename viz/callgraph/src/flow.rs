//! Converts a call graph to a [`FlowGraph`]: one node per function, and one edge per caller, callee
//! and call kind.

use std::collections::{HashMap, HashSet, VecDeque};

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::similar_names;
use raftlens_render::internal::{EdgeKind, FlowEdge, FlowNode, NodeId};
use raftlens_source::{Call, CallKind, Function, SourceError};

use super::{FlowOptions, SourceGraph};

/// Builds the call graph of `source`, or of the callees of one function.
///
/// Logging and tracing calls are omitted, because control flow does not continue in them. Trait
/// calls and calls resolved by name only are labelled on their edge; a function passed as a value
/// is an [`EdgeKind::Data`]. Functions excluded by `options` are counted in
/// [`left_out`](raftlens_graph::Flowchart::left_out).
///
/// # Errors
/// Fails if no function matches the requested root.
pub fn flow_graph(source: &SourceGraph, options: &FlowOptions) -> Result<FlowGraph, SourceError> {
    let calls = CallGraph::new(source);
    let (chosen, reached) = match &options.root {
        Some(root) => {
            let reached = calls.reached(&require_functions(source, root)?, options.depth);
            let all = calls.reached(&require_functions(source, root)?, usize::MAX).len();
            (reached, all)
        }
        None => {
            let most_called = calls.by_degree();
            let all = most_called.len();
            (most_called, all)
        }
    };
    let chosen: Vec<usize> = chosen.into_iter().take(options.most).collect();
    let mut graph = FlowGraph::new(options.title.clone());
    graph.left_out.functions = (reached - chosen.len()) as u64;
    // For a whole source, use file order, which the reader already knows.
    let mut in_order = chosen;
    if options.root.is_none() {
        in_order.sort_unstable();
    }
    add_functions(&mut graph, source, in_order);
    Ok(graph)
}

/// Builds the graph of the transitive callers of `to`, up to [`FlowOptions::depth`] calls away.
/// With [`FlowOptions::root`], it has only the paths from the root, of any length.
///
/// If there is no path from the root to `to`, both are drawn without an edge.
///
/// # Errors
/// Fails if no function matches a requested name.
pub fn callers_graph(
    source: &SourceGraph,
    to: &str,
    options: &FlowOptions,
) -> Result<FlowGraph, SourceError> {
    let calls = CallGraph::new(source);
    let ends = require_functions(source, to)?;
    let starts = options.root.as_deref().map(|root| require_functions(source, root)).transpose()?;
    let callers = breadth_first(&calls.callers, &ends, usize::MAX);
    let (mut reached, all) = match starts {
        None => {
            let all = callers.len();
            let near = callers.into_iter().filter(|(_, distance)| *distance <= options.depth);
            (near.map(|(at, _)| at).collect::<Vec<_>>(), all)
        }
        Some(starts) => {
            let below: HashMap<usize, usize> =
                breadth_first(&calls.callees, &starts, usize::MAX).into_iter().collect();
            let mut between: Vec<(usize, usize)> = callers
                .into_iter()
                .filter_map(|(at, distance)| Some((distance + below.get(&at)?, at)))
                .collect();
            // Shortest paths first.
            between.sort();
            if between.is_empty() {
                between = starts.into_iter().chain(ends).map(|at| (0, at)).collect();
            }
            let all = between.len();
            (between.into_iter().map(|(_, at)| at).collect(), all)
        }
    };
    reached.truncate(options.most);
    let mut graph = FlowGraph::new(options.title.clone());
    graph.left_out.functions = (all - reached.len()) as u64;
    reached.sort_unstable();
    add_functions(&mut graph, source, reached);
    Ok(graph)
}

/// Adds a node for each of `functions`, and the calls between them.
fn add_functions(graph: &mut FlowGraph, source: &SourceGraph, functions: Vec<usize>) {
    let mut node_ids: HashMap<usize, NodeId> = HashMap::new();
    for index in functions {
        node_ids.insert(index, graph.add_node(flow_node(&source.functions[index])));
    }
    let mut drawn = HashSet::new();
    for call in source.calls.iter().filter(|call| is_drawn(call)) {
        let (Some(from), Some(to)) = (node_ids.get(&call.from), node_ids.get(&call.to)) else {
            continue;
        };
        // Skip self-calls and duplicate edges.
        if from != to && drawn.insert((*from, *to, kind(call))) {
            graph.add_edge(*from, *to, flow_edge(call));
        }
    }
}

/// Returns the functions that `root` names: by full name, else by the end of their path, which may
/// have type arguments and modules: `step`, `RawNode<Leader>::step`, `raft::RawNode::step`.
pub(crate) fn find_functions(source: &SourceGraph, root: &str) -> Vec<usize> {
    let with = |predicate: &dyn Fn(&Function) -> bool| -> Vec<usize> {
        let found = source.functions.iter().enumerate().filter(|(_, function)| predicate(function));
        found.map(|(index, _)| index).collect()
    };
    let whole = with(&|function| function.name == root);
    let suffix = format!("::{root}").replace("::<", "<").replace(' ', "");
    let is_suffix = |function: &Function| {
        let (module, name) = (&function.module, &function.name);
        let owner = function.owner.last().map_or("", String::as_str);
        suffix.ends_with(function.short_name())
            && [
                format!("::{module}::{name}"),
                format!("::{module}::{}", function.typed_name()),
                format!("::{owner}::{}", function.short_name()),
            ]
            .iter()
            .any(|path| path.replace(' ', "").ends_with(&suffix))
    };
    if whole.is_empty() { with(&is_suffix) } else { whole }
}

/// As [`find_functions`], but an error with similar names if there is none.
pub(crate) fn require_functions(
    source: &SourceGraph,
    root: &str,
) -> Result<Vec<usize>, SourceError> {
    let found = find_functions(source, root);
    if found.is_empty() {
        let known = source.functions.iter().map(|function| function.name.as_str());
        return Err(SourceError::RootNotFound {
            root: root.to_owned(),
            near: similar_names(root, known),
        });
    }
    Ok(found)
}

/// The call graph as adjacency lists.
pub(crate) struct CallGraph {
    callees: Vec<Vec<usize>>,
    callers: Vec<Vec<usize>>,
}

impl CallGraph {
    pub(crate) fn new(source: &SourceGraph) -> CallGraph {
        let mut next = vec![Vec::new(); source.functions.len()];
        let mut before = vec![Vec::new(); source.functions.len()];
        let mut known = HashSet::new();
        for call in source.calls.iter().filter(|call| is_drawn(call)) {
            if known.insert((call.from, call.to)) {
                next[call.from].push(call.to);
                before[call.to].push(call.from);
            }
        }
        CallGraph { callees: next, callers: before }
    }

    /// Returns the functions within `depth` calls, nearest first, including the roots.
    pub(crate) fn reached(&self, roots: &[usize], depth: usize) -> Vec<usize> {
        breadth_first(&self.callees, roots, depth).into_iter().map(|(index, _)| index).collect()
    }

    /// Returns all functions that call or are called, by descending degree.
    fn by_degree(&self) -> Vec<usize> {
        let degree = |index: usize| self.callees[index].len() + self.callers[index].len();
        let mut all: Vec<usize> =
            (0..self.callees.len()).filter(|index| degree(*index) > 0).collect();
        all.sort_by_key(|index| std::cmp::Reverse(degree(*index)));
        all
    }
}

/// Breadth-first search: returns the nodes within `depth` steps of `roots`, nearest first, with
/// their distances.
fn breadth_first(next: &[Vec<usize>], roots: &[usize], depth: usize) -> Vec<(usize, usize)> {
    let mut order = Vec::new();
    let mut seen: HashSet<usize> = roots.iter().copied().collect();
    let mut stack: VecDeque<(usize, usize)> = roots.iter().map(|root| (*root, 0)).collect();
    while let Some((index, distance)) = stack.pop_front() {
        order.push((index, distance));
        if distance < depth {
            for next in &next[index] {
                if seen.insert(*next) {
                    stack.push_back((*next, distance + 1));
                }
            }
        }
    }
    order
}

fn flow_node(function: &Function) -> FlowNode {
    FlowNode {
        identity: function.name.clone(),
        title: function.short_name().to_owned(),
        owner: function.owner.clone(),
        file: Some(function.file.to_string()),
        line: Some(function.line),
        ..FlowNode::default()
    }
}

pub(super) fn is_drawn(call: &Call) -> bool {
    call.kind != CallKind::Macro
}

fn kind(call: &Call) -> EdgeKind {
    match call.kind {
        CallKind::Direct
        | CallKind::Method
        | CallKind::Trait
        | CallKind::Closure
        | CallKind::Macro => EdgeKind::Call,
        CallKind::Callback | CallKind::Value => EdgeKind::Data,
    }
}

fn flow_edge(call: &Call) -> FlowEdge {
    let words = match call {
        Call { is_by_name: true, .. } => vec!["by name".to_owned()],
        Call { kind: CallKind::Trait, .. } => vec!["trait".to_owned()],
        _ => Vec::new(),
    };
    FlowEdge { words, ..FlowEdge::new(kind(call)) }
}
