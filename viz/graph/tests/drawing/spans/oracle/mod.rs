//! No statement of a chart contradicts the program whose spans it draws.
//!
//! The truth is the record of an interpreter, which knows who called, awaited and spawned whom. The statements are
//! read from the chart's DOT.

mod program;

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::internal::{ContextTree, Edits, Limits, Scope};
use raftlens_graph::{DrawOptions, FlowGraph, Format, NodeId, Options, draw};
use raftlens_model::internal::assemble::Assembly;

use program::{MS, Program, Run, Tracer};

/// Each kind of statement, which the programs must bring about.
const KINDS: [&str; 9] = [
    "call",
    "hand-off",
    "during",
    "concurrent",
    "concurrent with",
    "at once",
    "recursive",
    "count",
    "order",
];

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn no_statement_contradicts_the_program_long_test() {
    let mut counts = BTreeMap::new();
    for seed in 0..40 {
        for tracer in [Tracer::Exact, Tracer::Rounded, Tracer::EventLoop] {
            let program = Program::run(seed, tracer);
            let names: BTreeSet<_> =
                program.runs.iter().filter(|it| !it.is_lost).map(|it| &it.name).collect();
            let show = names.into_iter().step_by(3).cloned().collect();

            // The first chart, all steps, and an author's choice.
            let choices = [
                Limits::default(),
                Limits { max_nodes: Some(usize::MAX), ..Limits::default() },
                Limits { edits: Edits { show, ..Edits::default() }, ..Limits::default() },
            ];
            for (choice, limits) in choices.iter().enumerate() {
                let graph = chart(&program, limits);
                for Statement { kind, text, is_true } in statements(&program, &graph) {
                    assert!(
                        is_true,
                        "seed {seed}, {tracer:?}, chart {choice}: {kind}: {text}\n{}",
                        text_of(&graph, Format::Mermaid)
                    );
                    *counts.entry(kind).or_insert(0) += 1;
                }
            }
        }
    }

    for kind in KINDS {
        assert!(counts.get(kind) >= Some(&10), "{kind}: {counts:?}");
    }
}

fn chart(program: &Program, limits: &Limits) -> FlowGraph {
    let traces = program.traces();
    let mut tree = ContextTree::default();
    tree.set_shown(&limits.edits);
    tree.add(&Assembly::new(&traces), &Scope::new(&traces, &Options::default(), |_| true).unwrap());
    tree.chart(limits, &|_| ()).unwrap().graph
}

fn text_of(graph: &FlowGraph, format: Format) -> String {
    draw(graph, &DrawOptions { format, ..DrawOptions::default() }).unwrap()
}

struct Statement {
    kind: &'static str,
    text: String,
    is_true: bool,
}

fn statements(program: &Program, graph: &FlowGraph) -> Vec<Statement> {
    let mut all = Vec::new();
    let mut add = |kind, text: String, is_true| all.push(Statement { kind, text, is_true });

    // A group of undrawn steps and the whole run are no functions.
    let is_function = |id: NodeId| program.runs_of(&graph.node(id).title).next().is_some();
    let node_count = |name: &str| graph.nodes().filter(|(_, node)| node.title == name).count();

    for (id, node) in graph.nodes().filter(|(id, _)| is_function(*id)) {
        let (name, exported) =
            (&*node.title, program.runs_of(&node.title).filter(|it| !it.is_lost).count());
        add("count", format!("{name}: {}×", node.calls), node.calls as usize <= exported);
        if program.has_one_context(name) && program.tracer != Tracer::EventLoop {
            add(
                "count",
                format!("{name}: {}× of {exported}", node.calls),
                node.calls as usize == exported,
            );
        }

        for pair in steps(graph, id).windows(2) {
            add("call", pair.join(" → "), program.awaits(pair[0], pair[1]));
        }
        for note in notes(graph, id) {
            let text = format!("{name}: {note}");
            if let Some(other) = note.strip_prefix("concurrent with ") {
                add("concurrent with", text, program.are_concurrent(name, Some(other)));
            } else if let Some(peak) = note.strip_prefix("concurrent, up to ") {
                let peak: usize = peak.split(' ').next().unwrap().parse().unwrap();
                add("at once", text, peak <= program.peak(name));
            } else if note == "recursive" {
                add("recursive", text, program.is_recursive(name));
            }
        }
    }

    let dot = text_of(graph, Format::Dot);
    let mut previous_callee = BTreeMap::new();
    for (_, from, to, edge) in graph.edges().filter(|(_, _, to, _)| is_function(*to)) {
        let (tail, head) = (steps(graph, from).pop().unwrap(), &*graph.node(to).title);
        let text = format!("{tail} → {head} {:?}", edge.words);
        let ends = format!("\"{}\" -> \"{}\"", graph.node(from).identity, graph.node(to).identity);
        let line = dot.lines().find(|line| line.contains(&ends)).unwrap();

        if line.contains(" concurrent") {
            add("concurrent", text.clone(), program.are_concurrent(head, None));
        }
        if !is_function(from) {
            continue;
        }
        if line.contains("style=\"dotted\"") {
            add("during", text, program.count_within(head, tail) * 5 >= edge.count as usize * 4);
        } else if line.contains("style=\"dashed\"") {
            add("hand-off", text, !program.awaits(tail, head));
        } else {
            add("call", text, program.awaits(tail, head));
        }

        // On an event loop, the callees of a step may belong to several requests.
        let upper =
            previous_callee.insert(from, head).filter(|_| program.tracer != Tracer::EventLoop);
        if let Some(upper) = upper.filter(|upper| node_count(upper) == 1 && node_count(head) == 1) {
            add(
                "order",
                format!("{upper} above {head}"),
                !program.always_starts_first(head, upper),
            );
        }
    }
    all
}

fn notes(graph: &FlowGraph, id: NodeId) -> impl Iterator<Item = &str> {
    graph.node(id).note.iter().flat_map(|note| note.lines())
}

/// Returns the name of a node, and those of the further calls in it.
fn steps(graph: &FlowGraph, id: NodeId) -> Vec<&str> {
    let inner = notes(graph, id).filter_map(|note| note.strip_prefix("→ "));
    [&*graph.node(id).title].into_iter().chain(inner).collect()
}

/// What really happened.
impl Program {
    fn runs_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Run> {
        self.runs.iter().filter(move |run| run.name == name)
    }

    /// Returns the calls that wait for a call, innermost first.
    fn waiters<'a>(&'a self, run: &'a Run) -> impl Iterator<Item = &'a Run> {
        let waiter = |run: &&Run| Some(&self.runs[run.caller.filter(|_| run.is_awaited)?]);
        std::iter::successors(Some(run), waiter).skip(1)
    }

    fn awaits(&self, caller: &str, callee: &str) -> bool {
        self.runs_of(callee).all(|run| self.waiters(run).any(|waiter| waiter.name == caller))
    }

    fn is_recursive(&self, name: &str) -> bool {
        self.runs_of(name).any(|run| self.waiters(run).any(|waiter| waiter.name == name))
    }

    /// Whether all spans of a function have the same recorded path from the root.
    fn has_one_context(&self, name: &str) -> bool {
        self.runs_of(name).all(|run| self.has_recorded_path(run))
    }

    /// Whether two functions, or one and any other, run at once although neither waits for the other.
    fn are_concurrent(&self, name: &str, other: Option<&str>) -> bool {
        let waits_for =
            |one: &Run, other: &Run| self.waiters(other).any(|it| std::ptr::eq(it, one));
        self.runs_of(name).any(|one| {
            let mut others =
                self.runs.iter().filter(|run| other.is_none_or(|name| run.name == name));
            others.any(|other| {
                one.time_ns.start < other.time_ns.end
                    && other.time_ns.start < one.time_ns.end
                    && !std::ptr::eq(one, other)
                    && !waits_for(one, other)
                    && !waits_for(other, one)
            })
        })
    }

    /// Returns the most calls of a function that run at once.
    fn peak(&self, name: &str) -> usize {
        let open_at = |run: &Run| {
            self.runs_of(name).filter(|it| it.time_ns.contains(&run.time_ns.start)).count()
        };
        self.runs_of(name).map(open_at).max().unwrap()
    }

    /// Returns how far a recorded time may be from the true one, in nanoseconds.
    fn clock_error_ns(&self) -> u64 {
        if self.tracer == Tracer::Rounded { MS } else { 0 }
    }

    /// Counts the calls of one function that lie within a call of another, but for a tenth of their time.
    fn count_within(&self, inner: &str, outer: &str) -> usize {
        let is_within = |run: &&Run| {
            let slack_ns = self.clock_error_ns() + (run.time_ns.end - run.time_ns.start) / 10;
            self.runs_of(outer).any(|it| {
                it.time_ns.start <= run.time_ns.start + slack_ns
                    && run.time_ns.end <= it.time_ns.end + slack_ns
            })
        };
        self.runs_of(inner).filter(is_within).count()
    }

    /// Whether one function starts before another in each call of a common caller that has both, and has any.
    fn always_starts_first(&self, first: &str, second: &str) -> bool {
        let pairs =
            self.runs_of(first).flat_map(|one| self.runs_of(second).map(move |other| (one, other)));
        let pairs = Vec::from_iter(pairs.filter(|(one, other)| one.request == other.request));

        // Among several calls of a caller, only those of the same one are compared.
        let siblings =
            Vec::from_iter(pairs.iter().copied().filter(|(one, other)| one.caller == other.caller));
        let compared = if siblings.is_empty() { pairs } else { siblings };
        !compared.is_empty()
            && compared
                .iter()
                .all(|(one, other)| one.time_ns.start + self.clock_error_ns() < other.time_ns.start)
    }
}
