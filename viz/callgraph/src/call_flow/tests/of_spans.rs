//! Charts of spans that take their words from a source, and charts of a source with the times of spans.

use std::ops::Range;

use expect_test::expect;
use raftlens_graph::Options;
use raftlens_graph::internal::{ContextTree, Limits, Scope};
use raftlens_model::conventions::{FILE, LINE, QUEUE};
use raftlens_model::{Attribute, Span, SpanEvent, SpanId, TraceId, TraceSet, Value};

use super::*;
use crate::call_flow::recipe::Recipe;

/// The spans that `tracing` would record of a source.
pub(super) struct Run<'a> {
    source: &'a str,
    pub(super) traces: TraceSet,
}

impl<'a> Run<'a> {
    pub(super) fn new(source: &'a str) -> Run<'a> {
        let traces = TraceSet { resources: vec![Default::default()], spans: Vec::new() };
        Run { source, traces }
    }

    /// Adds a span on the first line that has `code`, and returns its index. Times are in milliseconds.
    pub(super) fn span(
        &mut self,
        parent: Option<usize>,
        name: &str,
        code: &str,
        time_ms: Range<u64>,
    ) -> Option<usize> {
        let line = self.source.lines().position(|line| line.contains(code)).unwrap() + 1;
        let number = self.traces.spans.len() as u64 + 1;
        let parent = parent.map(|index| &self.traces.spans[index]);

        let span = Span {
            trace_id: parent.map_or(TraceId(number.into()), |parent| parent.trace_id),
            span_id: SpanId(number),
            parent_span_id: parent.map(|parent| parent.span_id),
            name: name.into(),
            start_ns: time_ms.start * 1_000_000,
            end_ns: time_ms.end * 1_000_000,
            attributes: vec![
                Attribute { key: FILE.into(), value: Value::Str("lib.rs".into()) },
                Attribute { key: LINE.into(), value: Value::Int(line as i64) },
            ],
            ..Span::default()
        };
        self.traces.spans.push(span);
        Some(self.traces.spans.len() - 1)
    }

    pub(super) fn set(&mut self, span: Option<usize>, key: &str, value: Value) {
        self.traces.spans[span.unwrap()].attributes.push(Attribute { key: key.into(), value });
    }

    pub(super) fn chart(&self, source: &str) -> FlowGraph {
        let source = model(source).into();
        FlowGraph::call_flow_with_source(&self.traces, &source, &Options::default()).unwrap()
    }

    pub(super) fn edited_chart(&self, keys: &str) -> FlowGraph {
        let recipe = Recipe::parse(&format!("trace = 't'\nsource = '.'\nstyle = 'spans'\n{keys}"));
        let recipe = recipe.unwrap();
        let mut tree = ContextTree::new(&recipe.hide);
        tree.set_source(Some(
            std::sync::Arc::new(model(self.source)).span_source(&recipe.options()),
        ));

        let scope = Scope::new(&self.traces, &Options::default(), |_| true).unwrap();
        tree.add(&raftlens_model::internal::assemble::Assembly::new(&self.traces), &scope);
        tree.chart(&Limits { edits: recipe.edits(), ..Limits::default() }, &|_| {}).unwrap().graph
    }
}

/// Returns each edge as `tail > head: label`.
pub(super) fn edges(graph: &FlowGraph) -> Vec<String> {
    let title = |id| &graph.node(id).title;
    let edges = graph.edges().map(|(_, from, to, edge)| {
        format!("{} > {}: {}", title(from), title(to), edge.words.join(" "))
    });
    edges.collect()
}

const FERRY: &str = r#"
pub struct Car { span: Span }
pub struct Quay { lane: Mutex<VecDeque<Car>>, fares: Vec<u32>, has_room: bool }
pub struct Gate;
pub struct Ramp;
impl Gate {
    /// Lets one car in. It then closes.
    #[instrument(skip_all)] // gate
    pub fn open() {}
}
impl Ramp {
    /// Lowers the ramp.
    #[instrument(skip_all)] // ramp
    pub fn open() {}
}
impl Quay {
    /// Receives a car.
    #[instrument( // arrive
        name = "quay.arrival",
        skip_all
    )]
    pub fn arrive(&mut self) {
        Gate::open();
        if self.has_room { self.load() } else { self.wait() }
        info_span!("count").in_scope(|| self.fares.push(1));
    }
    fn load(&self) { Ramp::open() }

    // Waiting
    #[instrument(skip_all)] // wait
    fn wait(&self) { self.lane.lock().unwrap().push_back(Car { span: Span::current() }); }
    pub fn sail(&self) {
        while let Some(car) = self.lane.lock().unwrap().pop_front() { self.board(&car) }
    }
    #[instrument(parent = &car.span)]
    fn board(&self, car: &Car) {}
}
"#;

/// Returns four arrivals, of which the first has to wait.
fn arrivals() -> Run<'static> {
    let mut run = Run::new(FERRY);
    for start in [0, 100, 200, 300] {
        let root = run.span(None, "quay.arrival", "// arrive", start..start + 40);
        run.span(root, "open", "// gate", start..start + 10);
        if start == 0 {
            let wait = run.span(root, "wait", "// wait", 10..20);
            run.span(wait, "board", "&car.span", 60..70);
        } else {
            run.span(root, "open", "// ramp", start + 10..start + 20);
        }
        run.span(root, "count", "info_span!", start + 20..start + 30);
    }
    run
}

#[test]
fn the_source_gives_names_conditions_and_queues_and_no_call() {
    let graph = arrivals().chart(FERRY);
    assert_eq!(
        edges(&graph),
        [
            "arrive > open: ",
            "arrive > open: if self.has_room",
            "arrive > wait: if !self.has_room",
            "wait > Quay.lane: push_back",
            "Quay.lane > board: pop_front in Quay::sail",
            "arrive > count: ",
        ]
    );
    assert_eq!(graph.warnings(), [] as [&str; 0]);

    let words = |name| (node(&graph, name).owner.concat(), node(&graph, name).note.clone());
    assert_eq!(words("Gate::open"), ("Gate".into(), Some("Lets one car in.".into())));
    assert_eq!(words("Ramp::open"), ("Ramp".into(), Some("Lowers the ramp.".into())));
    assert_eq!(words("Quay::arrive").1.unwrap(), "span: quay.arrival\nReceives a car.");

    // Neither a heading nor the comment of the function around a span describes it.
    assert_eq!(
        [words("Quay::wait"), words("count")],
        [("Quay".into(), None), ("Quay".into(), None)]
    );
    assert!(graph.edges().any(|(.., edge)| edge.via.as_deref() == Some("Quay::load")));
}

#[test]
fn a_span_takes_no_words_from_a_namesake_that_has_moved_to_its_line() {
    // `Gate::open` now stands where `Ramp::open` stood.
    let newer = format!("{}{FERRY}", "\n".repeat(5));
    let graph = arrivals().chart(&newer);

    assert!(graph.nodes().all(|(_, node)| node.note.is_none()), "{graph:?}");
    assert!(graph.warnings()[0].starts_with("17 of 17 spans"), "{:?}", graph.warnings());
    assert!(graph.warnings()[1].contains("has changed"));
}

#[test]
fn a_span_of_a_dependency_is_counted_and_keeps_its_name() {
    let mut run = arrivals();
    let span = run.span(Some(0), "open", "// gate", 31..39).unwrap();
    run.traces.spans[span].attributes[0].value = Value::Str("/deps/toll-1.0.0/src/lib.rs".into());
    let module = Attribute { key: "code.module.name".into(), value: Value::Str("toll".into()) };
    run.traces.spans[span].attributes.push(module);

    let graph = run.chart(FERRY);
    assert_eq!(
        (node(&graph, "open").owner.concat(), &node(&graph, "open").note),
        ("toll".into(), &None)
    );
    expect![[r#"1 of 18 spans were not placed in the source: 1 in files that were not read (pass a dependency or an example as a further source), such as "open" (/deps/toll-1.0.0/src/lib.rs:8)"#]].assert_eq(&graph.warnings()[0]);
}

#[test]
fn a_recipe_names_steps_as_the_chart_does_and_shows_fields() {
    let keys = "show = ['arrive > Ramp::open', 'wait', 'Quay.fares']
        hide = 'Gate::open'
        conditions = { has_room = 'has_space' }
        notes = { 'Ramp::open' = 'Slow.' }";
    let graph = arrivals().edited_chart(keys);

    assert_eq!(
        edges(&graph),
        [
            "arrive > open: if has_space",
            "arrive > wait: if !has_space",
            "arrive > Quay.fares: push"
        ]
    );
    assert_eq!(node(&graph, "Ramp::open").note.as_deref(), Some("Slow."));
}

#[test]
fn a_label_is_the_whole_condition_of_its_call_or_absent() {
    // (the body of the caller, the label)
    let cases = [
        ("if a { if b { leaf() } }", "if a and b"),
        ("if a { if b { leaf() } else { leaf() } }", "if a"),
        ("if a { leaf() } else { other() }", ""),
        ("if a { leaf() } unknown().leaf();", ""),
        ("match k { Kind::One => leaf(), _ => {} }", "case Kind::One"),
        ("match self { One(n) => leaf(), _ => {} }", "case One(n)"),
        ("A.relay()", "if self.is_up (in A::relay)"),
        ("if let Some(n) = find() { leaf() }", "if find() is Some(n)"),
        ("let _ = a || leaf();", "if !a"),
        ("if a == b { return } leaf()", "unless a == b"),
        ("if a { return } if b { return } leaf()", "unless a or b"),
        ("if a { return } find()?;\n leaf()", "unless a or an earlier ? returns"),
        ("if a || b { if c { leaf() } }", "if (a || b) and c"),
        ("if a==b {} else { leaf() }", "unless a==b"),
        ("if !a { return } if b { leaf() }", "if a and b"),
        (
            "match k { Kind::One if a => {} Kind::One => leaf() }",
            "if k is Kind::One, but not Kind::One if a",
        ),
        ("if a { for n in all { leaf() } }", "if a, for n in all"),
        ("if a { all.for_each(|_| leaf()) }", ""),
        ("if a { ensure!(b); leaf() }", ""),
        ("if a { for n in all { if b { return } } leaf() }", ""),
        ("if a && is_on() { leaf() }", ""),
        ("let skip = fail_point!(x); if !skip { leaf() }", ""),
        ("find()?; leaf()", ""),
        ("for _ in 0..n { leaf() }", ""),
    ];
    for (body, label) in cases {
        let source = format!(
            "#[instrument] fn root() {{ {body} }}
            fn other() {{ leaf() }}
            #[instrument] fn leaf() {{}}
            struct A; impl A {{ fn leaf(&self) {{}} fn relay(&self) {{ if self.is_up {{ leaf() }} }} }}
            struct B; impl B {{ fn leaf(&self) {{}} }}
            #[cfg(not(feature = \"sim\"))] fn is_on() -> bool {{ true }}
            fn unknown<T>() -> T {{}}"
        );
        let mut run = Run::new(&source);
        let root = run.span(None, "root", "fn root", 0..10);
        run.span(root, "leaf", "] fn leaf", 1..9);
        run.span(None, "root", "fn root", 20..30);
        assert_eq!(edges(&run.chart(&source)), [format!("root > leaf: {label}")], "{body}");
    }
}

#[test]
fn a_hand_off_goes_through_the_one_channel_that_fits() {
    let source = |stop: &str, more: &str| {
        format!(
            "pub struct Job(Span); pub struct Stop({stop});
            #[instrument] fn submit(jobs: &Sender<Job>, stops: &Sender<Stop>) {{ jobs.send(Job); stops.send(Stop); }}
            fn work(jobs: Receiver<Job>, stops: Receiver<Stop>) {{ let job = jobs.recv(); {more} perform(job) }}
            #[instrument] fn perform(job: Job) {{}}"
        )
    };
    let edges_of = |source: String| {
        let mut run = Run::new(&source);
        let root = run.span(None, "submit", "fn submit", 0..10);
        run.span(root, "perform", "fn perform", 20..30);
        edges(&run.chart(&source))
    };

    let through = ["submit > channel: send", "channel > perform: recv in work"];
    assert_eq!(edges_of(source("Span", "")), through);
    assert_eq!(edges_of(source("bool", "stops.try_recv();")), through);
    assert_eq!(edges_of(source("Span", "stops.try_recv();")), ["submit > perform: "]);
}

#[test]
fn a_map_has_the_times_of_its_own_functions_below_its_root() {
    let mut run = arrivals();
    run.span(None, "open", "// ramp", 900..990);
    let recipe =
        "source = '.'\nstyle = 'map'\nroot = 'arrive'\nshow = ['Ramp::open', 'Gate::open']";

    let model = model(FERRY);
    let mut graph = model.call_flow(&Recipe::parse(recipe).unwrap().options()).unwrap().graph;
    model.add_times(&mut graph, &run.traces).unwrap();

    let names = ["Quay::arrive", "Gate::open", "Quay::load", "Ramp::open"];
    assert_eq!(names.map(|name| node(&graph, name).calls), [4, 4, 0, 3]);
    assert_eq!(model.longest_function(&run.traces).as_deref(), Some("Quay::arrive"));

    // Without lines, nothing tells the two functions `open` apart.
    run.traces.spans.iter_mut().for_each(|span| span.attributes.clear());
    let mut graph = model.call_flow(&Recipe::parse(recipe).unwrap().options()).unwrap().graph;
    model.add_times(&mut graph, &run.traces).unwrap();
    assert_eq!(names.map(|name| node(&graph, name).calls), [4, 0, 0, 0]);
}

#[test]
fn a_root_may_be_limited_to_the_spans_below_another() {
    let mut run = arrivals();
    run.span(None, "count", "info_span!", 900..990);

    let calls = |root: &str| {
        let options = Options { root: Some(root.to_owned()), ..Options::default() };
        node(&FlowGraph::call_flow(&run.traces, &options).unwrap(), "count").calls
    };
    assert_eq!([calls("count"), calls("quay.arrival > count")], [5, 4]);
}

#[test]
fn a_loop_of_hand_offs_is_no_recursion() {
    let source = "#[instrument] fn actor() {}";
    let mut run = Run::new(source);

    // Each span starts after its parent has ended.
    let names = ["receive", "relay", "receive", "relay", "receive", "reply"];
    let mut parent = None;
    for (name, start) in names.into_iter().zip((0..).step_by(100)) {
        parent = run.span(parent, name, "fn actor", start..start + 10);
    }

    let edges = edges(&FlowGraph::call_flow(&run.traces, &Options::default()).unwrap());
    assert_eq!(edges.last().unwrap(), "receive > reply: on a later pass");
}

#[test]
fn calls_under_one_condition_share_a_frame_and_a_single_one_has_a_label() {
    let source = "
#[instrument] // dock
fn dock(is_late: bool, is_dark: bool) { if is_late { honk(); if is_dark { flash() } } moor() }
#[instrument] // honk
fn honk() {}
#[instrument] // flash
fn flash() {}
#[instrument] // moor
fn moor() {}
";
    let mut run = Run::new(source);
    for (start, steps) in [(0, &["honk", "flash", "moor"][..]), (100, &["moor"])] {
        let root = run.span(None, "dock", "// dock", start..start + 40);
        for (at, step) in (start..).zip(steps) {
            run.span(root, step, &format!("// {step}"), at..at + 1);
        }
    }

    let graph = run.chart(source);
    let (frames, of_node) = graph.clusters();
    let frame =
        frames.iter().position(|it| it.path.last().unwrap() == "if is_late\n1 of 2").unwrap();
    assert_eq!(
        Vec::from_iter(of_node.iter().map(|it| *it == Some(frame))),
        [false, true, true, false]
    );

    let svg = draw(&graph, &Default::default()).unwrap();
    for text in [">if is_late</text>", ">if is_dark</text>"] {
        assert_eq!(svg.matches(text).count(), 1, "{text}");
    }
}

/// Returns the edges of ten calls of `root`, of which the first few reach `one` and `two`.
fn edges_with_counts(body: &str, counts: [u64; 2]) -> Vec<String> {
    let source = format!(
        "#[instrument] fn root() {{ {body} }}\n#[instrument] fn one() {{}}\n#[instrument] fn two() {{}}"
    );
    let mut run = Run::new(&source);
    for call in 0..10 {
        let root = run.span(None, "root", "fn root", call * 10..call * 10 + 9);
        for ((name, count), start) in ["one", "two"].into_iter().zip(counts).zip(call * 10..) {
            if call < count {
                run.span(root, name, &format!("fn {name}"), start..start + 1);
            }
        }
    }
    edges(&run.chart(&source))
}

#[test]
fn counts_refute_a_condition_or_show_that_an_exit_was_never_taken() {
    assert_eq!(
        edges_with_counts("if a { one(); two() }", [6, 3]),
        ["root > one: ", "root > two: "]
    );

    let body = "if a { return } one(); if b { two() }";
    assert_eq!(edges_with_counts(body, [10, 3])[1], "root > two: if b");
    assert_eq!(edges_with_counts(body, [9, 3])[1], "root > two: unless a, and if b");
}

#[test]
fn a_long_condition_has_two_lines_and_the_tooltip_has_all() {
    let guards =
        String::from_iter((0..9).map(|n| format!("if is_rejected_by_rule_{n} {{ return }} ")));
    let source =
        format!("#[instrument] fn root() {{ {guards} leaf() }}\n#[instrument] fn leaf() {{}}");
    let mut run = Run::new(&source);
    let root = run.span(None, "root", "fn root", 0..10);
    run.span(root, "leaf", "fn leaf", 1..9);
    run.span(None, "root", "fn root", 20..30);

    let graph = run.chart(&source);
    let lines = &graph.edges().next().unwrap().3.words;
    assert!(
        lines.len() == 2 && lines[0].starts_with('…') && lines[1].ends_with("rule_8"),
        "{lines:?}"
    );
    assert!(
        draw(&graph, &Default::default())
            .unwrap()
            .contains("unless is_rejected_by_rule_0 (in root)")
    );
}

#[test]
fn a_recorded_queue_has_its_count_and_its_wait_also_without_a_source() {
    let mut run = Run::new(FERRY);
    for (start, queue) in [(0, "Quay.lane"), (1_000, "Quay.lane"), (2_000, "priority")] {
        let wait = run.span(None, "wait", "// wait", start..start + 1);
        let board = run.span(wait, "board", "&car.span", start + 51..start + 60).unwrap();
        run.traces.spans[board]
            .attributes
            .push(Attribute { key: QUEUE.into(), value: Value::Str(queue.into()) });
    }

    for graph in [run.chart(FERRY), FlowGraph::call_flow(&run.traces, &Options::default()).unwrap()]
    {
        assert_eq!(
            edges(&graph),
            [
                "wait > Quay.lane: ",
                "Quay.lane > board: ",
                "wait > priority: ",
                "priority > board: "
            ]
        );
        assert!(draw(&graph, &Default::default()).unwrap().contains("2× · median wait 50.0 ms"));
    }
}

#[test]
fn a_channel_is_found_if_its_sender_awaits_the_reply_and_a_loop_drains_it() {
    let source = "pub struct Job(Span); pub struct Mail(Span);
        #[instrument] async fn submit(jobs: &Sender<Job>, mails: &Sender<Mail>) { jobs.send(Job); mails.send(Mail); reply.await }
        fn work(jobs: Receiver<Job>) { for job in jobs { perform(job) } }
        fn post(mails: Receiver<Mail>) { mails.recv(); }
        fn main() { spawn(|| work(jobs)); spawn(|| post(mails)); submit() }
        #[instrument] fn perform(job: Job) {}";
    let mut run = Run::new(source);
    let root = run.span(None, "submit", "fn submit", 0..10);
    run.span(root, "perform", "fn perform", 2..8);
    assert_eq!(
        edges(&run.chart(source)),
        ["submit > channel: send", "channel > perform: for loop in work"]
    );
}

#[test]
fn a_span_without_a_line_is_placed_if_only_one_site_can_have_made_it() {
    let mut run = arrivals();
    run.span(Some(0), "load", "fn load", 31..39);
    run.traces.spans.iter_mut().for_each(|span| span.attributes.clear());

    // Two functions are called `open`, and `load` has no span.
    let graph = run.chart(FERRY);
    assert!(node(&graph, "Quay::arrive").note.as_ref().unwrap().ends_with("Receives a car."));
    assert_eq!(
        ["count", "open", "load"].map(|name| node(&graph, name).owner == ["Quay"]),
        [true, false, false]
    );
    assert!(graph.warnings()[0].starts_with("8 of 18 spans"), "{:?}", graph.warnings());
    assert!(graph.warnings()[1].contains("with_line_number(true)"));
}

#[test]
fn a_wrapper_and_a_raw_identifier_are_no_change_and_a_list_is_no_note() {
    let source = "/// Goes by:\n/// - sea.\n/// - air.\n#[export]\n#[instrument]\nfn r#move() {}";
    let mut run = Run::new(source);
    let wrapper = run.span(None, "move_callback", "#[instrument]", 0..10);
    run.span(wrapper, "r#move", "#[instrument]", 1..9);

    let graph = run.chart(source);
    assert_eq!(node(&graph, "move").note.as_deref(), Some("Goes by:"));
    assert!(!graph.warnings().concat().contains("has changed"), "{:?}", graph.warnings());
}

#[test]
fn a_span_within_a_function_is_not_drawn_as_a_function() {
    let source = "struct Mill; impl Mill {
        fn grind(&self) { for sack in sacks {
            let _span = info_span!(\"grind\"); } }
        fn start(&self) {
            #[cfg(unix)] let _span = info_span!(\"job\");
            #[cfg(not(unix))] let _span = info_span!(\"job\", a = 1); } }";
    let mut run = Run::new(source);
    run.span(None, "grind", "info_span!(\"grind", 0..10);
    let job = run.span(None, "job", "cfg(unix)", 20..30).unwrap();
    run.traces.spans[job].attributes.clear();

    let graph = run.chart(source);
    assert!(graph.warnings().is_empty(), "{:?}", graph.warnings());
    assert_eq!(["grind", "job"].map(|name| node(&graph, name).owner == ["Mill"]), [true; 2]);
    assert!(!draw(&graph, &Default::default()).unwrap().contains("Mill::"));
}

#[test]
fn an_attribute_needs_no_comma_and_an_ellipsis_ends_no_note() {
    let source =
        "/// Joins `a & ... & z`. More.\n#[instrument(name = \"all\" skip(a))]\nfn and(a: u8) {}";
    let mut run = Run::new(source);
    run.span(None, "all", "#[instrument", 0..10);
    run.traces.spans[0].attributes.clear();
    assert!(node(&run.chart(source), "and").note.as_ref().unwrap().ends_with("z."));
}

#[test]
fn a_span_without_a_line_is_placed_by_a_literal_otel_name() {
    let source = r#"
        /// Answers a query.
        #[instrument(skip_all, fields(otel.name = "run_query"))]
        fn handle() { plan() }
        /// Chooses an index.
        fn plan() { let _span = info_span!("plan", otel.name = "choose_index").entered(); }
    "#;
    let mut run = Run::new(source);
    let root = run.span(None, "run_query", "fn handle", 0..9);
    run.span(root, "choose_index", "fn plan", 1..5);
    run.traces.spans.iter_mut().for_each(|span| span.attributes.clear());

    let graph = run.chart(source);
    let notes =
        Vec::from_iter(graph.nodes().map(|(_, node)| node.note.clone().unwrap_or_default()));
    assert!(
        notes[0].contains("Answers a query") && notes[1].contains("Chooses an index"),
        "{notes:?}"
    );
}

#[test]
fn an_event_with_fields_takes_no_words_from_a_namesake() {
    let source = "
        enum Slot {
            /// The response is available.
            Ready { value: u8 },
        }
        #[instrument]
        fn poll() {}";

    let chart_with = |fields: &str| {
        let mut run = Run::new(source);
        run.span(None, "poll", "#[instrument", 0..9);
        let text = |(key, value): (&str, &str)| Attribute {
            key: key.into(),
            value: Value::Str(value.into()),
        };
        let attributes = [("title", "Ready"), ("fields", fields)].map(text).to_vec();
        let event =
            SpanEvent { time_ns: 1, name: "struct".into(), attributes, dropped_attributes: 0 };
        run.traces.spans[0].events.push(event);

        let graph = run.edited_chart("show = ['Ready']");
        let ready = node(&graph, "Ready");
        (ready.kind.clone(), ready.note.is_some())
    };

    let record = |field: &str| NodeKind::Struct { fields: vec![field.to_owned()] };
    assert_eq!(chart_with("value"), (record("value: u8"), true));
    assert_eq!(chart_with("read_states"), (record("read_states"), false));
}
