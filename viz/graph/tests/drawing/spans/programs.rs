//! Seeded programs with shared helpers, recursion, concurrent calls and worker threads, and the properties
//! of their call flows.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::{DrawOptions, EdgeKind, FlowEdge, FlowGraph, NodeId};
use raftlens_layout::internal::{Size, layout_violations};
use raftlens_model::{Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use raftlens_render::internal::{draw_with_geometry, sized};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

/// Few functions, so that they have several callers and call themselves.
const FUNCTIONS: [&str; 9] =
    ["load", "parse", "check", "plan", "fetch", "merge", "hash", "store", "emit"];

type Path = Vec<String>;

pub(crate) struct Program {
    random: SmallRng,
    spans: Vec<Span>,
    /// The names from the root of its thread to each span.
    stacks: BTreeSet<Path>,
    has_workers: bool,
}

impl Program {
    /// An even seed gives one run with workers, and an odd one several requests.
    pub(crate) fn new(seed: u64) -> Program {
        let mut program = Program {
            random: SmallRng::seed_from_u64(seed),
            spans: Vec::new(),
            stacks: BTreeSet::new(),
            has_workers: seed.is_multiple_of(2),
        };
        for request in 0..if program.has_workers { 1 } else { 12 } {
            program.call(vec!["main".to_owned()], None, 0, request * 10_000_000_000);
        }
        program
    }

    /// Adds a span with its callees, and returns its end.
    fn call(&mut self, stack: Path, parent: Option<usize>, thread: i64, start_ns: u64) -> u64 {
        let (at, name) = (self.spans.len(), stack[stack.len() - 1].as_str());
        let module = format!("app::part{}", name.len() % 3);
        self.spans.push(Span {
            trace_id: parent.map_or(TraceId(at as u128 + 1), |parent| self.spans[parent].trace_id),
            span_id: SpanId(at as u64 + 1),
            parent_span_id: parent.map(|parent| self.spans[parent].span_id),
            name: name.into(),
            kind: SpanKind::Internal,
            start_ns,
            attributes: vec![
                Attribute { key: "thread.id".into(), value: Value::Int(thread) },
                Attribute { key: "code.namespace".into(), value: Value::Str(module.into()) },
            ],
            ..Span::default()
        });

        let (mut now_ns, mut end_ns) = (start_ns + 1_000, start_ns);
        let calls = if stack.len() == 1 { 3 } else { self.random.random_range(0..4) };
        for _ in 0..if stack.len() < 6 && self.spans.len() < 600 { calls } else { 0 } {
            let callee = FUNCTIONS[self.random.random_range(0..FUNCTIONS.len())].to_owned();

            let is_worker = self.has_workers && thread == 0 && self.random.random_ratio(1, 6);
            let done_ns = match is_worker {
                true => self.call(vec![callee], None, self.spans.len() as i64, now_ns),
                false => self.call([&stack[..], &[callee]].concat(), Some(at), thread, now_ns),
            };

            // A concurrent call starts before the previous one has ended.
            end_ns = end_ns.max(done_ns);
            now_ns = 1_000 + if self.random.random_ratio(1, 4) { now_ns } else { end_ns };
        }

        self.spans[at].end_ns = end_ns.max(now_ns) + self.random.random_range(1_000..3_000_000);
        self.stacks.insert(stack);
        self.spans[at].end_ns
    }

    pub(crate) fn traces(&self) -> TraceSet {
        TraceSet { resources: vec![Resource::default()], spans: self.spans.clone() }
    }

    /// A function that calls itself has one node.
    fn has_path(&self, path: &[String]) -> bool {
        self.stacks.iter().cloned().any(|mut stack| {
            stack.dedup();
            stack.ends_with(path)
        })
    }
}

/// Returns the name of a node, and those of the pass-throughs in it.
fn names(graph: &FlowGraph, id: NodeId) -> Path {
    let node = graph.node(id);
    let notes = node.note.iter().flat_map(|note| note.lines());
    let chain = notes.filter_map(|line| line.strip_prefix("→ "));
    [node.title.as_str()].into_iter().chain(chain).map(str::to_owned).collect()
}

fn is_solid(edge: &FlowEdge) -> bool {
    let is_weaker = |word: &String| {
        word.ends_with("during") || word == "via recursion" || word == "on a later pass"
    };
    edge.kind == EdgeKind::Call && !edge.words.iter().any(is_weaker)
}

/// Checks the paths of a chart, and returns the figures of each node by its path from the root.
pub(crate) fn check(program: &Program, graph: &FlowGraph, seed: u64) -> BTreeMap<Path, String> {
    let (mut paths, mut solid_paths) = (Vec::<Path>::new(), Vec::<Path>::new());
    let mut figures = BTreeMap::new();

    for (id, node) in graph.nodes() {
        let (mut path, mut solid) = (Vec::new(), Vec::new());
        let callers = Vec::from_iter(graph.edges().filter(|(_, _, to, _)| *to == id));
        match callers.first() {
            Some((_, from, _, edge)) => {
                path.clone_from(&paths[from.index()]);
                if is_solid(edge) {
                    solid.clone_from(&solid_paths[from.index()]);
                }
            }
            None => {
                assert!(node.title == "main" && id.index() == 0, "seed {seed}: {node:?} is loose")
            }
        }

        // Each edge into shared code happened, and its figures are the same below any caller.
        let figure = format!("{}× {:?} {:?}", node.calls, node.latency, graph.time_share(id));
        if callers.len() > 1 || node.note.as_ref().is_some_and(|note| note.contains("elsewhere")) {
            for (_, from, ..) in callers.iter().filter(|(.., edge)| is_solid(edge)) {
                let call = [names(graph, *from).pop().unwrap(), node.title.clone()];
                assert!(program.has_path(&call), "seed {seed}: no trace has {call:?}");
            }
            (path, solid) = (vec![figure.clone()], Vec::new());
        }

        if graph.collapsed_group(id).is_none() {
            solid.extend(names(graph, id));
            assert!(program.has_path(&solid), "seed {seed}: no trace has {solid:?}");

            path.push(node.title.clone());
            figures.insert(path.clone(), figure);
            path.extend_from_slice(&names(graph, id)[1..]);
        }
        paths.push(path);
        solid_paths.push(solid);
    }
    figures
}

/// Checks that nothing overlaps, and that callees stand in their order below their first caller.
pub(crate) fn check_layout(graph: &FlowGraph, seed: u64) {
    let placed = draw_with_geometry(graph, &DrawOptions::default()).unwrap().1.placed;

    // Drawing adds the shares to the labels.
    let mut sizes = sized(graph);
    for (node, rect) in sizes.nodes.iter_mut().zip(&placed.nodes) {
        node.size = Size { width: rect.width, height: rect.height };
    }
    assert_eq!(layout_violations(&sizes, &placed), [""; 0], "seed {seed}");

    let mut lowest = BTreeMap::new();
    let mut placed_nodes = BTreeSet::new();
    for (_, from, to, _) in graph.edges().filter(|(_, _, to, _)| placed_nodes.insert(*to)) {
        let (caller, callee) = (placed.nodes[from.index()], placed.nodes[to.index()]);
        let previous = lowest.insert(from, callee.y).unwrap_or(f64::MIN);
        assert!(callee.y > previous && callee.x >= caller.x, "seed {seed}: {:?}", graph.node(to));
    }
}

/// Checks the charts that `chart` makes of a program at several node limits.
pub(crate) fn check_node_limits(
    program: &Program,
    seed: u64,
    chart: impl Fn(Option<usize>) -> FlowGraph,
) {
    let all = check(program, &chart(Some(usize::MAX)), seed);
    for max_nodes in [None, Some(2), Some(7), Some(30)] {
        let graph = chart(max_nodes);
        assert!(graph.node_count() <= max_nodes.unwrap_or(40), "seed {seed}");
        check_layout(&graph, seed);

        for (path, figure) in check(program, &graph, seed) {
            assert_eq!(all.get(&path), Some(&figure), "seed {seed}, {max_nodes:?}: {path:?}");
        }
    }
}
