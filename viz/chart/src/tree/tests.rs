//! The running tree of a seeded program has the counts that the program made, and gives the chart of `draw`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_graph::FlowGraph;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tracing::{Span, info_span};

use crate::options::{Options, Use, keeping_all};

/// Makes spans, and counts them by name.
struct Program {
    random: SmallRng,
    counts: BTreeMap<&'static str, u64>,
    /// The spans that go on after their caller.
    tasks: Vec<Span>,
}

impl Program {
    fn count(&mut self, span: Span) -> Span {
        *self.counts.entry(span.metadata().unwrap().name()).or_default() += 1;
        span
    }

    fn call(&mut self, span: Span, body: impl FnOnce(&mut Program)) {
        self.count(span).in_scope(|| body(self));
    }

    fn request(&mut self) {
        self.call(info_span!("request"), |program| {
            program.call(info_span!("parse"), |program| program.eval(0));
            match program.random.random_range(0..400) {
                0 => program.call(info_span!("scan"), |program| {
                    (0..3_000).for_each(|_| program.call(info_span!("row"), |_| {}));
                    tracing::error!("too many rows");
                }),
                1..9 => {
                    let task = program.count(info_span!("mail"));
                    program.tasks.push(task);
                }
                9..17 => {
                    let task = program.count(info_span!(parent: None, "audit"));
                    task.follows_from(Span::current());
                    program.tasks.push(task);
                }
                _ => {}
            }
        });

        if self.random.random_ratio(1, 2_000) {
            self.end_tasks();
        }
    }

    fn eval(&mut self, depth: u32) {
        self.call(info_span!("eval"), |program| {
            if depth < 3 && program.random.random_ratio(1, 3) {
                program.eval(depth + 1);
            }
        });
    }

    fn end_tasks(&mut self) {
        for task in std::mem::take(&mut self.tasks) {
            task.in_scope(|| {});
        }
    }

    fn connect(&mut self) -> Span {
        self.count(info_span!("connection"))
    }

    /// Serves connections, of which some stay open. It returns those.
    fn server(&mut self) -> Vec<Span> {
        let mut connections = Vec::from_iter((0..5).map(|_| self.connect()));
        for _ in 0..8_000 {
            let at = self.random.random_range(0..connections.len());
            connections[at].clone().in_scope(|| self.request());
            if self.random.random_ratio(1, 700) {
                connections[at] = self.connect();
            }
        }
        connections
    }

    /// Runs three phases without a common parent.
    fn tool(&mut self) {
        self.call(info_span!("read"), |_| {});
        self.call(info_span!("work"), |program| {
            (0..8_000).for_each(|_| program.request());
            program.end_tasks();
        });
        self.call(info_span!("write"), |_| {});
    }
}

/// Lists the words and counts of all nodes and edges. Branches that exclude each other have no order.
fn contents(graph: &FlowGraph) -> BTreeSet<String> {
    // The chart of a test shows no times, and so does not measure the age of an open call.
    let nodes = graph.nodes().map(|(_, node)| {
        let note = node.note.as_deref().and_then(|note| note.split(" after ").next());
        format!("{} {} {note:?}", node.title, node.calls)
    });
    let edges = graph.edges().map(|(_, from, to, edge)| {
        format!(
            "{} > {} {} {:?}",
            graph.node(from).title,
            graph.node(to).title,
            edge.count,
            edge.words
        )
    });
    nodes.chain(edges).chain(graph.warnings().iter().cloned()).collect()
}

/// Returns the figures beside the names of an SVG, without their times.
fn counts(graph: &FlowGraph) -> BTreeSet<String> {
    let svg = raftlens_graph::draw(graph, &Default::default()).unwrap();
    let texts = svg.lines().filter_map(|line| line.strip_suffix("</text>")?.rsplit('>').next());
    let counted =
        texts.filter(|text| text.contains(['×', '%']) || text.starts_with(char::is_numeric));
    counted
        .filter_map(|text| text.split(" · ").next().filter(|it| !it.ends_with('s')))
        .map(str::to_owned)
        .collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn it_has_the_counts_of_the_program_and_the_chart_of_its_spans_long_test() {
    let seeds = std::env::var("RAFTLENS_SEEDS").map_or(2, |count| count.parse().unwrap());
    for seed in 0..seeds {
        let readings = AtomicU64::new(1);
        let clock = move || readings.fetch_add(1, Ordering::Relaxed) * 1_009;
        let recorder = keeping_all(Options::default().builder(Use::Test).time(clock));
        recorder.keep_spans(usize::MAX);
        let _default = tracing::subscriber::set_default(recorder.clone());

        let mut program = Program {
            random: SmallRng::seed_from_u64(seed),
            counts: BTreeMap::new(),
            tasks: Vec::new(),
        };
        let _open = if seed % 2 == 0 {
            program.server()
        } else {
            program.tool();
            Vec::new()
        };
        program.end_tasks();

        let tree = super::finish(recorder.sink_snapshot().unwrap()).current.unwrap();
        let running = tree.default_chart(&Default::default()).unwrap();

        let mut parts = recorder.saved_spans();
        let mut saved = parts.next().unwrap();
        saved.spans.extend(parts.flat_map(|part| part.spans));
        let whole = FlowGraph::call_flow(&saved, &Default::default()).unwrap();
        assert_eq!(contents(&running), contents(&whole), "seed {seed}");
        assert_eq!(counts(&running), counts(&whole), "seed {seed}");

        let own = running.nodes().filter(|(_, node)| node.title != "whole run");
        let drawn = BTreeMap::from_iter(own.map(|(_, node)| (node.title.as_str(), node.calls)));
        assert_eq!(drawn, program.counts, "seed {seed}");

        let phases = running.nodes().map(|(_, node)| node.title.as_str());
        let phases = Vec::from_iter(phases.filter(|name| ["read", "work", "write"].contains(name)));
        assert!(phases.is_empty() || phases == ["read", "work", "write"], "seed {seed}");

        for (_, own) in running.nodes() {
            let other = whole.node(whole.find_identity(&own.identity).unwrap());
            let [own_ns, other_ns] = [own, other].map(|node| node.latency.p50_ns().unwrap());
            assert!(own_ns.abs_diff(other_ns) <= other_ns / 50, "seed {seed}: {}", own.title);
        }
    }
}
