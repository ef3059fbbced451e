//! The frames of cases: none contradicts the program whose spans it draws, and each branch stays in one piece.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::internal::{ContextTree, Edits, Limits, Scope};
use raftlens_graph::{FlowGraph, Format, Options};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::columns::check_columns;
use super::facts::{chart, set, text, titles};
use super::golden::traces;
use super::page::{edited, in_services, visible};

const MS: u64 = 1_000_000;
const REQUESTS: u64 = 60;

#[derive(Clone)]
struct Function {
    name: String,
    body: Vec<Statement>,
}

#[derive(Clone)]
enum Statement {
    Call(Function),
    /// A call in two thirds of the cases, whatever else runs.
    Optional(Function),
    /// One of some sequences of calls.
    Match(Vec<Vec<Function>>),
    Join(Vec<Function>),
    /// A task that starts when the request has its response.
    AfterResponse(Function),
}

/// The place of a function in its caller: the number of its statement, and that of its arm in a `match`.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Place {
    Other,
    Arm(usize, usize),
    Join(usize),
    AfterResponse,
}

struct Program {
    random: SmallRng,
    /// The function that several others call.
    shared: Option<Function>,
    places: BTreeMap<String, Place>,
    statements: usize,
    spans: Vec<Span>,
}

impl Program {
    fn run(seed: u64) -> Program {
        let random = SmallRng::seed_from_u64(seed);
        let (shared, places, spans) = Default::default();
        let mut program = Program { random, shared, places, statements: 0, spans };

        let mut shared = program.function(3, Place::Other);
        shared.body = [0; 2].map(|_| Statement::Call(program.function(3, Place::Other))).into();
        program.shared = Some(shared);

        let main = program.function(0, Place::Other);
        for request in 1..=REQUESTS {
            program.call(&main, (request, None), request * 10_000 * MS + 137);
        }
        program
    }

    fn function(&mut self, depth: usize, place: Place) -> Function {
        // Digits would be taken for an ID.
        let letters = [20, 1].map(|unit| char::from(b'g' + (self.places.len() / unit % 20) as u8));
        let name = String::from_iter(letters) + &"_step".repeat(self.random.random_range(0..4));
        self.places.insert(name.clone(), place);

        let length = [3, self.random.random_range(0..3), self.random.random_range(0..2), 0][depth];
        Function { name, body: (0..length).map(|_| self.statement(depth + 1)).collect() }
    }

    fn statement(&mut self, depth: usize) -> Statement {
        self.statements += 1;
        let number = self.statements;
        let several = |program: &mut Program, least: usize, place: Place| -> Vec<Function> {
            let count = program.random.random_range(least..least + 2);
            (0..count).map(|_| program.function(depth, place)).collect()
        };

        match self.random.random_range(0..8) {
            0 => Statement::Optional(self.function(depth, Place::Other)),
            1 | 2 => Statement::Match(
                (0..2 + number % 2).map(|arm| several(self, 1, Place::Arm(number, arm))).collect(),
            ),
            3 => Statement::Join(several(self, 2, Place::Join(number))),
            4 if depth == 1 => Statement::AfterResponse(self.function(depth, Place::AfterResponse)),
            5 | 6 if depth > 1 => Statement::Call(self.shared.clone().unwrap()),
            _ => Statement::Call(self.function(depth, Place::Other)),
        }
    }

    /// Runs a function of a request below a parent. Returns the index of its span.
    fn call(&mut self, function: &Function, at: (u64, Option<SpanId>), start_ns: u64) -> usize {
        let index = self.spans.len();
        let (span_id, (request, parent_span_id)) = (SpanId(index as u64 + 1), at);
        self.spans.push(Span {
            trace_id: TraceId(request.into()),
            span_id,
            parent_span_id,
            name: function.name.as_str().into(),
            kind: if parent_span_id.is_none() { SpanKind::Server } else { SpanKind::Internal },
            start_ns,
            ..Span::default()
        });

        let (at, mut now_ns) = ((request, Some(span_id)), start_ns + MS);
        for statement in &function.body {
            let sequence = match statement {
                Statement::Call(callee) => std::slice::from_ref(callee),
                Statement::Optional(callee) if self.random.random_ratio(2, 3) => {
                    std::slice::from_ref(callee)
                }
                Statement::Match(arms) => &arms[self.random.random_range(0..arms.len())],
                Statement::Join(callees) => {
                    now_ns = self.join(callees, at, now_ns);
                    &[]
                }
                Statement::Optional(_) | Statement::AfterResponse(_) => &[],
            };
            for callee in sequence {
                let span = self.call(callee, at, now_ns);
                now_ns = self.spans[span].end_ns + MS;
            }
        }

        self.spans[index].end_ns = now_ns + 3 * MS;
        for statement in &function.body {
            if let Statement::AfterResponse(task) = statement {
                let span = self.call(task, at, now_ns + 5 * MS);
                now_ns = self.spans[span].end_ns;
            }
        }
        index
    }

    /// Runs some functions at once, so that each starts and ends after the one before. Returns the last end.
    fn join(&mut self, callees: &[Function], at: (u64, Option<SpanId>), start_ns: u64) -> u64 {
        let mut end_ns = start_ns + 20 * MS;
        for (offset, callee) in (0..).zip(callees) {
            let span = self.call(callee, at, start_ns + offset * MS);
            end_ns = end_ns.max(self.spans[span].end_ns) + 2 * MS;
            self.spans[span].end_ns = end_ns;
        }
        end_ns + MS
    }

    fn chart(&self, max_nodes: Option<usize>) -> FlowGraph {
        let traces = TraceSet { resources: vec![Resource::default()], spans: self.spans.clone() };
        let mut tree = ContextTree::default();
        tree.add(
            &Assembly::new(&traces),
            &Scope::new(&traces, &Options::default(), |_| true).unwrap(),
        );
        tree.chart(&Limits { max_nodes, ..Limits::default() }, &|_| ()).unwrap().graph
    }
}

/// A frame, with its caller and the names of the callees that it begins with.
struct Case<'a> {
    name: String,
    count: Option<String>,
    caller: usize,
    callees: Vec<&'a str>,
}

fn cases(graph: &FlowGraph) -> Vec<Case<'_>> {
    let (frames, of_node) = graph.clusters();
    let is_in = |node: usize, frame: usize| {
        std::iter::successors(of_node[node], |it| frames[*it].parent).any(|it| it == frame)
    };

    let case = |(index, frame): (usize, &raftlens_render::internal::Cluster)| {
        let mut lines = frame.path.last().unwrap().lines().map(str::to_owned);
        let entries = graph
            .edges()
            .filter(|(_, from, to, _)| is_in(to.index(), index) && !is_in(from.index(), index));
        let entries =
            Vec::from_iter(entries.map(|(_, from, to, _)| (from.index(), &*graph.node(to).title)));
        assert!(entries.iter().all(|(caller, _)| *caller == entries[0].0), "{entries:?}");

        let callees = entries.iter().map(|(_, callee)| *callee).collect();
        Case { name: lines.next().unwrap(), count: lines.next(), caller: entries[0].0, callees }
    };
    frames.iter().enumerate().map(case).collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn no_edge_crosses_a_text_or_shares_a_segment_and_no_frame_contradicts_the_program_long_test() {
    let mut seen = BTreeMap::<String, usize>::new();
    for seed in 0..40 {
        let program = Program::run(seed);
        for graph in [program.chart(None), program.chart(Some(60))] {
            check_columns(&graph, seed);
            check_order(&program, &graph, seed);

            let cases = cases(&graph);
            for (index, case) in cases.iter().enumerate() {
                let places = Vec::from_iter(case.callees.iter().map(|name| program.places[*name]));
                let context = format!("seed {seed}: {} {:?}: {places:?}", case.name, case.callees);
                assert!(places.iter().all(|place| *place == places[0]), "{context}");

                let earlier = cases[..index]
                    .iter()
                    .rfind(|it| it.caller == case.caller && it.count.is_some());
                match (&*case.name, places[0]) {
                    ("concurrent", Place::Join(_))
                    | ("after the response", Place::AfterResponse) => {}
                    ("either", Place::Arm(..)) => check_count(&program, &graph, case),
                    ("or", Place::Arm(statement, arm)) => {
                        let before = program.places[earlier.unwrap().callees[0]];
                        assert!(
                            matches!(before, Place::Arm(same, other) if same == statement && other != arm),
                            "{context}"
                        );
                        check_count(&program, &graph, case);
                    }
                    _ => panic!("{context}"),
                }
                *seen.entry(case.name.clone()).or_default() += 1;
            }
            *seen.entry("shared code".to_owned()).or_default() +=
                graph.edge_count() + 1 - graph.node_count();
        }
    }
    assert!(seen.len() == 5 && seen.values().all(|count| *count >= 10), "{seen:?}");
}

/// Checks the count of a branch against the spans, if its caller has one node for all its calls.
fn check_count(program: &Program, graph: &FlowGraph, case: &Case<'_>) {
    let count = |name: &str| program.spans.iter().filter(|span| &*span.name == name).count();
    let caller = graph.nodes().nth(case.caller).unwrap().1;
    if caller.calls as usize == count(&caller.title) {
        let expected = format!("{} of {}", count(case.callees[0]), caller.calls);
        assert_eq!(case.count.as_deref(), Some(&*expected), "{:?}", case.callees);
    }
}

/// Checks that the calls of one arm are neighbours.
fn check_order(program: &Program, graph: &FlowGraph, seed: u64) {
    for (caller, _) in graph.nodes() {
        let callees = graph.edges().filter(|(_, from, ..)| *from == caller);
        let places = callees.filter_map(|(_, _, to, _)| program.places.get(&graph.node(to).title));
        let mut arms = Vec::from_iter(places.filter_map(|place| match place {
            Place::Arm(statement, arm) => Some((statement, arm)),
            _ => None,
        }));

        arms.dedup();
        assert_eq!(BTreeSet::from_iter(&arms).len(), arms.len(), "seed {seed}: {arms:?}");
    }
}

/// Returns requests to a cache, of which every third misses. The read of a hit starts between the steps of a miss.
fn cache(requests: u64) -> TraceSet {
    let request = |number: u64| {
        let steps: &[(&str, u64, u64)] = match number % 3 {
            0 => &[("find", 1, 3), ("fetch", 4, 28), ("resize", 29, 50), ("store", 51, 60)],
            _ => &[("find", 1, 3), ("read", 5, 9)],
        };
        let at = number * 100;
        let steps =
            steps.iter().map(|(name, from, to)| format!("  {name} {} {}\n", at + from, at + to));
        format!("get {at} {}\n{}", at + 70, String::from_iter(steps))
    };
    traces(&String::from_iter((0..requests).map(request)))
}

#[test]
fn a_branch_has_its_count_once_and_the_same_frame_in_every_format() {
    let texts = visible(&chart(&cache(30))).join("|");
    for part in
        ["|either|10 of 30|or|20 of 30|", "|fetch|24.0 ms|", "|read|4.00 ms|", "or its frame|"]
    {
        assert!(texts.contains(part), "{part}: {texts}");
    }

    assert!(text(&cache(30), Format::Dot).contains(r#"label="either\n10 of 30""#));
    assert!(text(&cache(30), Format::Mermaid).contains(r#"subgraph c1["or<br/>20 of 30"]"#));
}

#[test]
fn a_few_requests_prove_no_branch_but_keep_its_steps_together() {
    let graph = chart(&cache(6));
    assert_eq!(graph.clusters().0, []);
    assert_eq!(titles(&graph), ["get", "find", "fetch", "resize", "store", "read"]);
    assert!(visible(&graph).contains(&"2 of 6 · 24.0 ms".to_owned()));
}

#[test]
fn an_author_names_a_frame_and_leaves_out_the_counts() {
    let frames = [("resize", "Miss"), ("read", "Hit"), ("find", "Always")];
    let frames = frames.map(|(step, name)| (step.to_owned(), name.to_owned())).into();
    let edits = Edits { frames, ..Edits::default() };

    let graph = edited(&cache(30), edits.clone());
    assert!(visible(&graph).join("|").contains("|Miss|10 of 30|Hit|20 of 30|"));
    assert!(graph.warnings().len() == 1 && graph.warnings()[0].contains("\"find\""));

    let texts = visible(&edited(&cache(30), Edits { omits_counts: true, ..edits })).join("|");
    assert!(texts.contains("|Miss|Hit|get|70.0 ms|") && !texts.contains("count"), "{texts}");
}

#[test]
fn a_remote_step_behind_client_spans_of_several_names_has_a_true_count() {
    for (cities, figure) in
        [(&["oslo", "rome", "lima"][..], "30× · 8.00 ms"), (&["oslo"], "8.00 ms")]
    {
        let mut tree = String::new();
        for at in (0..1_000).step_by(100) {
            tree += &format!("a_trip {at} {}\n", at + 90);
            for (from, city) in (at..).step_by(20).zip(cities) {
                tree += &format!(
                    "  a_get_{city} {from} {}\n    b_forecast {} {}\n",
                    from + 10,
                    from + 1,
                    from + 9
                );
            }
        }

        let mut spans = in_services(&tree);
        for span in spans.spans.iter_mut().filter(|span| span.parent_span_id.is_some()) {
            span.kind =
                if span.name.starts_with('a') { SpanKind::Client } else { SpanKind::Server };
        }
        assert!(
            visible(&chart(&spans)).contains(&figure.to_owned()),
            "{:?}",
            visible(&chart(&spans))
        );
    }
}

#[test]
fn a_batch_is_no_branch_of_the_one_request_that_it_stands_below() {
    let requests =
        String::from_iter((0..2_000).step_by(100).map(|at| format!("search {at} {}\n", at + 9)));
    let mut spans = traces(&format!("{requests}flush 950 960\nflush 1950 1960"));
    for (flush, first) in [(20, 0), (21, 10)] {
        let link = |it: &Span| Link {
            trace_id: it.trace_id,
            span_id: it.span_id,
            trace_state: "".into(),
            attributes: Vec::new(),
            dropped_attributes: 0,
            flags: 0,
        };
        spans.spans[flush].links = spans.spans[first..first + 10].iter().map(link).collect();
    }

    let texts = visible(&chart(&spans)).join("|");
    assert!(texts.contains("|flush|2× · 10.0 ms|") && chart(&spans).edge_count() == 1, "{texts}");
}

#[test]
fn the_edge_into_a_recursion_has_no_error_rate_of_the_inner_calls() {
    let mut spans =
        traces("job 0 90\n  fetch 0 80\n    fetch 10 20 failed\njob 100 190\n  fetch 100 180");
    spans
        .spans
        .iter_mut()
        .for_each(|span| set(span, "code.module.name", Value::Str("jobs".into())));

    let mut rates = visible(&chart(&spans));
    rates.retain(|text| text.ends_with("failed"));
    assert_eq!(rates, ["33% failed"]);
}

#[test]
fn the_median_of_a_recursion_says_that_it_is_of_the_outermost_calls() {
    let request = |at: u64| {
        format!("page {at} {}\n  lay_out {at} {}\n    lay_out {at} {}\n", at + 90, at + 80, at + 4)
    };
    let mut spans = traces(&String::from_iter((0..2_000).step_by(100).map(request)));
    for span in &mut spans.spans {
        set(span, "code.module.name", Value::Str("pages".into()));
    }
    spans.resources[0]
        .attributes
        .push(Attribute { key: "service.name".into(), value: Value::Str("web".into()) });

    assert!(visible(&chart(&spans)).contains(&"40× · outermost 80.0 ms".to_owned()));
    assert!(text(&spans, Format::Dot).contains("40× · outermost median 80.0 ms"));
}

/// Returns the callees in each frame of concurrent calls.
fn concurrent_callees(tree: &str) -> Vec<Vec<String>> {
    let graph = chart(&traces(tree));
    let frames = cases(&graph).into_iter().filter(|it| it.name == "concurrent");
    frames.map(|it| it.callees.into_iter().map(str::to_owned).collect()).collect()
}

#[test]
fn calls_that_start_in_one_tick_are_concurrent_if_either_may_end_last() {
    let requests = |swaps_every: u64| {
        String::from_iter((1..=20).map(|number| {
            let at = number * 100;
            let (east, west) = if number % swaps_every == 0 { (40, 20) } else { (20, 40) };
            format!("get {at} {}\n  east {at} {}\n  west {at} {}\n", at + 50, at + east, at + west)
        }))
    };
    assert_eq!(concurrent_callees(&requests(2)).concat().len(), 2);

    // A wrapper with a timeout ends before its step now and then.
    assert_eq!(concurrent_callees(&requests(10)), [[""; 0]; 0]);

    let mutual = "run 0 200\n  east 0 50\n  west 10 30\n  west 100 150\n  east 110 130";
    assert_eq!(concurrent_callees(mutual), [[""; 0]; 0]);
}

#[test]
fn a_short_optional_call_among_concurrent_ones_does_not_follow_them() {
    let requests = String::from_iter((1..=40).map(|number| {
        let at = number * 100;
        let (east, west) = (at + 2, at + 3);
        let short = match number % 20 {
            0 => format!("  short {} {}\n", at + 1, at + 20),
            4 | 8 | 12 | 16 => format!("  short {} {}\n", at + 4, at + 20),
            _ => String::new(),
        };
        format!(
            "get {at} {}\n  east {east} {}\n  west {west} {}\n{short}",
            at + 70,
            at + 40,
            at + 60
        )
    }));

    let graph = chart(&traces(&requests));
    let (short, ..) = graph.nodes().find(|(_, node)| node.title == "short").unwrap();
    let (edge, ..) = graph.edges().find(|(_, _, to, _)| *to == short).unwrap();
    assert!(graph.emphasis.concurrent_edges.contains(&edge));
}

#[test]
fn a_call_within_two_calls_of_a_fan_out_is_concurrent_with_it() {
    let shards = String::from_iter((0..20).map(|at| format!("  shard {at} {}\n", 80 + at)));
    let search = format!("search 0 100\n{shards}  ads 25 40");
    assert_eq!(concurrent_callees(&search), [["shard", "ads"]]);
}

#[test]
fn a_producer_that_its_last_job_outlasts_is_concurrent_with_the_jobs() {
    let jobs = String::from_iter((10..90).step_by(10).map(|at| format!("  job {at} {}\n", at + 9)));
    let run = |end: u64| format!("backup 0 200\n  walk 0 100\n{jobs}  job 90 {end}");

    assert_eq!(concurrent_callees(&run(120)), [["walk", "job"]]);
    assert_eq!(concurrent_callees(&run(99)), [[""; 0]; 0]);
}

#[test]
fn a_frame_of_concurrent_calls_does_not_hold_the_work_that_they_hand_off() {
    let graph = chart(&traces(
        "build 0 900\n  compile 0 50\n    parse 5 20\n    link 40 900\n  fetch 10 70",
    ));

    let framed = graph.clusters().1.into_iter().zip(titles(&graph)).filter(|it| it.0.is_some());
    assert_eq!(Vec::from_iter(framed.map(|it| it.1)), ["compile", "parse", "fetch"]);
}
