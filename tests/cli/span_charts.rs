//! Charts of spans in the CLI: the library's chart, an author's options and recipes, `check` and `diff`.

use expect_test::expect;
use raftlens_model::internal::profile::inferred_link;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{
    Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};
use raftlens_viz::{DrawOptions, FlowGraph, draw};
use serde_json::json;

use crate::sandbox::Sandbox;

const MS: u64 = 1_000_000;

/// A step: its name, the index of its caller, and its start and end in milliseconds.
pub(crate) type Step = (&'static str, Option<usize>, u64, u64);

pub(crate) const ORDER: [Step; 7] = [
    ("order", None, 0, 100),
    ("import", Some(0), 1, 40),
    ("retry", Some(1), 2, 39),
    ("download", Some(2), 3, 38),
    ("export", Some(0), 41, 99),
    ("retry", Some(4), 42, 98),
    ("upload", Some(5), 43, 97),
];

/// Returns 30 requests with these steps. Each step is a function, whose line is `first_line` or later.
pub(crate) fn requests(steps: &[Step], first_line: i64) -> TraceSet {
    let mut spans = Vec::new();
    for request in 1..=30_u64 {
        for (id, (name, caller, from, to)) in (1..).zip(steps) {
            let line = Value::Int(first_line + name.len() as i64);
            spans.push(Span {
                trace_id: TraceId(request.into()),
                span_id: SpanId(id),
                parent_span_id: caller.map(|at| SpanId(at as u64 + 1)),
                name: (*name).into(),
                start_ns: (request * 2_000 + from) * MS,
                end_ns: (request * 2_000 + to) * MS + request,
                attributes: vec![Attribute { key: "code.line.number".into(), value: line }],
                ..Span::default()
            });
        }
    }
    TraceSet { resources: vec![Resource::default()], spans }
}

pub(crate) fn with_trace(steps: &[Step]) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &requests(steps, 1), Format::OtlpJsonLines);
    sandbox
}

/// Runs a command, and returns its exit code and all that it prints.
pub(crate) fn run(sandbox: &Sandbox, line: &str) -> (i32, String) {
    let (code, printed) = output(sandbox, line);
    (code, printed.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// As [`run`], with the line breaks.
pub(crate) fn output(sandbox: &Sandbox, line: &str) -> (i32, String) {
    let output = sandbox.command(&Vec::from_iter(line.split(' '))).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), printed)
}

/// Returns the edges of a DOT file as `tail>head`.
pub(crate) fn edges(dot: &str) -> Vec<String> {
    let statements = dot.lines().filter_map(|line| line.trim().split_once(" ["));
    let edges = statements.filter(|(ends, _)| ends.contains(" -> "));
    edges.map(|(ends, _)| ends.replace(" -> ", ">").replace('"', "")).collect()
}

#[test]
fn the_command_draws_the_chart_of_the_library_and_only_slow_adds_the_finding() {
    let mut traces = requests(&ORDER, 1);
    let is_slow =
        |span: &&mut Span| span.trace_id.0.is_multiple_of(4) && span.end_ns / MS % 2_000 > 90;
    traces.spans.iter_mut().filter(is_slow).for_each(|span| span.end_ns += 900 * MS);

    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    let drawn = sandbox.stdout(&["draw", "t.jsonl", "-f", "dot"]);

    let graph = FlowGraph::call_flow(&traces, &Default::default()).unwrap();
    let format = raftlens_viz::Format::Dot;
    let options = DrawOptions { format, ..DrawOptions::default() };
    assert_eq!(drawn, draw(&graph, &options).unwrap());

    sandbox.stdout(&["slow", "t.jsonl", "-o", "why.dot"]);
    let why = sandbox.read_text("why.dot");
    assert!(why.contains("function finding") && !drawn.contains("finding"), "{why}");
    assert_eq!(edges(&why), edges(&drawn));
}

#[test]
fn hide_gives_callees_to_the_caller_and_show_draws_only_its_steps() {
    let sandbox = with_trace(&ORDER);
    let with = |options: &[&str]| {
        edges(&sandbox.stdout(&[&["draw", "t.jsonl", "-f", "dot"], options].concat()))
    };

    let hidden = ["order>import", "import>download", "order>export", "export>upload"];
    assert_eq!(with(&["--hide", "retry"]), hidden);
    assert_eq!(with(&["--hide", "retry", "--show", "export,upload"]), hidden[2..]);

    let (code, printed) = run(&sandbox, "draw t.jsonl --show uplaod");
    assert!(code == 2 && printed.contains("similar names: upload"), "{printed}");
    expect![[r#"raftlens: warning: no step is named "rerty", so it is not hidden"#]]
        .assert_eq(&lines_with(&output(&sandbox, "draw t.jsonl --hide rerty").1, "warning"));
    expect!["raftlens: every step is hidden; a name also matches a module or a service"]
        .assert_eq(&run(&sandbox, "draw t.jsonl --hide *").1);
}

#[test]
fn a_saved_recipe_takes_notes_names_groups_and_a_title() {
    let sandbox = with_trace(&ORDER);
    assert_eq!(run(&sandbox, "draw t.jsonl --hide retry --save-recipe flow.toml").0, 0);
    let saved = sandbox.read_text("flow.toml");
    assert_eq!(saved, "trace = \"t.jsonl\"\nhide = [\"retry\"]\n");

    let edits = r#"title = "An order"
notes = { upload = "To <S3>" }
names = { import = "Fetch the stock" }
groups = { Outbound = ["export"] }
"#;
    sandbox.write_text("flow.toml", &(saved + edits));
    assert_eq!(run(&sandbox, "draw .").0, 0);

    let svg = sandbox.read_text("flow.svg");
    for text in [">An order<", ">To &lt;S3&gt;<", ">Fetch the stock<", ">Outbound<"] {
        assert!(svg.contains(text), "{text}: {svg}");
    }
}

#[test]
fn a_target_has_each_step_on_the_way_to_it() {
    let dot = |option: &str| run(&with_trace(&ORDER), &format!("draw t.jsonl {option} -o -")).1;
    assert!(dot("--show download").contains("via 2 steps"));
    assert!(!dot("--to download").contains("via 2 steps"));
}

#[test]
fn a_wrong_recipe_of_spans_is_reported_with_its_line() {
    let sandbox = with_trace(&ORDER);
    for (line, expected) in [
        ("notes = { uplaod = \"x\" }", "flow.toml:2: no step is named \"uplaod\""),
        ("guards = false", "flow.toml:2: `guards` needs `source`"),
    ] {
        sandbox.write_text("flow.toml", &format!("trace = \"t.jsonl\"\n{line}\n"));
        let (code, printed) = run(&sandbox, "draw flow.toml");
        assert!(code == 1 && printed.contains(expected), "{printed}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn check_fails_on_a_new_or_lost_call_and_not_on_other_times_or_lines_medium_test() {
    let sandbox = with_trace(&ORDER);
    sandbox.write_text("flow.toml", "trace = \"t.jsonl\"\nmax-nodes = 5\n");
    assert_eq!(run(&sandbox, "draw flow.toml").0, 0);

    let check = |steps: &[Step]| {
        sandbox.write("t.jsonl", &requests(steps, 50), Format::OtlpJsonLines);
        output(&sandbox, "check flow.toml")
    };

    // The import now has most of the time, so another five steps would be drawn.
    let mut slower = ORDER;
    slower.iter_mut().take(4).for_each(|step| step.3 += 900);
    let (code, printed) = check(&slower);
    assert_eq!(code, 0, "{printed}");
    expect!["flow.toml:1: flow.svg matches the trace"].assert_eq(printed.trim_end());

    let (code, printed) = check(&ORDER[..6]);
    assert_eq!(code, 1, "{printed}");
    expect!["flow.toml:1: gone: retry no longer calls upload"]
        .assert_eq(&lines_with(&printed, "upload"));

    let (code, printed) = check(&[&ORDER[..], &[("audit", Some(0), 0, 100)]].concat());
    assert_eq!(code, 1, "{printed}");
    expect!["flow.toml:1: new: order now calls audit"].assert_eq(&lines_with(&printed, "audit"));
    assert_eq!(run(&sandbox, "check flow.toml --fix").0, 0);
    assert_eq!(run(&sandbox, "check flow.toml").0, 0);

    sandbox.write_text("flow.toml", "trace = \"t.jsonl\"\n");
    assert!(run(&sandbox, "check flow.toml").1.contains("outdated"));
}

#[test]
fn mdbook_gets_the_chart_of_a_trace() {
    let sandbox = with_trace(&ORDER);
    let content = "```raftlens\ntrace = \"t.jsonl\"\nhide = \"retry\"\n```\n";
    let book = json!([
        {"root": ".", "config": {"book": {"src": "."}}},
        {"items": [{"Chapter": {"source_path": "a.md", "content": content}}]},
    ]);

    sandbox.write_text("book.json", &book.to_string());
    let directory = sandbox.command(&[]).get_current_dir().unwrap().to_owned();
    let input = std::fs::File::open(directory.join("book.json")).unwrap();
    let output = sandbox.command(&["mdbook"]).stdin(input).output().unwrap();

    let page = String::from_utf8(output.stdout).unwrap();
    assert!(page.contains(">upload<") && !page.contains(">retry<"), "{page}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_stages_of_raft_reads_take_a_recipe_too_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "quorum_network", "--seeds", "1", "-o", "run"]);
    let recipe = r#"trace = "run/seed-1.otlp.jsonl"
hide = "route"
notes = { propose = "On the Raft thread" }
"#;
    sandbox.write_text("reads.toml", recipe);
    assert_eq!(run(&sandbox, "draw reads.toml").0, 0);

    let svg = sandbox.read_text("reads.svg");
    assert!(svg.contains(">On the Raft thread<") && svg.contains(">mailbox wait<"), "{svg}");
    assert!(!svg.contains(">route<") && run(&sandbox, "check reads.toml").0 == 0);
}

#[test]
fn a_difference_is_the_same_chart_with_what_changed() {
    let mut later = ORDER;
    later[3].0 = "copy";
    for at in [0, 4, 5, 6] {
        later[at].3 += 100;
    }

    // The code has moved too.
    let sandbox = with_trace(&ORDER);
    sandbox.write("later.jsonl", &requests(&later, 50), Format::OtlpJsonLines);
    assert_eq!(run(&sandbox, "diff t.jsonl later.jsonl -o diff.dot").0, 1);

    let dot = sandbox.read_text("diff.dot");
    for label in [
        r"upload\n30× · median 54.0 ms → 154 ms\nslower",
        r"download\n30× · median 35.0 ms\ngone",
        r"copy\n30× · median 35.0 ms\nnew",
        "import\\n30× · median 39.0 ms\"",
    ] {
        assert!(dot.contains(label), "{label}: {dot}");
    }
    assert!(edges(&dot).contains(&"retry #2>upload".to_owned()), "{dot}");
}

#[test]
fn slow_gives_no_share_to_a_linked_task_that_outlives_its_request() {
    let mut traces = requests(&ORDER[..2], 1);
    let mut tasks = Vec::new();
    for root in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        root.kind = SpanKind::Server;
        let link = Link { attributes: Vec::new(), ..inferred_link((root.trace_id, root.span_id)) };
        tasks.push(Span {
            trace_id: TraceId(root.trace_id.0 + 100),
            name: "notify".into(),
            kind: SpanKind::Internal,
            start_ns: root.end_ns - MS,
            end_ns: root.end_ns + 500 * MS,
            links: vec![link],
            ..root.clone()
        });
    }
    traces.spans.extend(tasks);

    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    let (_, printed) = output(&sandbox, "slow t.jsonl");
    assert!(printed.starts_with("30 requests") && !printed.contains("notify"), "{printed}");
    expect!["raftlens: warning: 30 requests with async work after the response (15.0 s total, not counted); `raftlens explain TRACE_ID` shows it for one of them"].assert_eq(&lines_with(&printed, "warning"));
}

#[test]
fn slow_compares_no_slices_that_cannot_be_paired() {
    let event = |phase: &str, name: &str, ms: u64| json!({"ph": phase, "pid": 1, "id": 1, "ts": ms * 1_000, "name": name, "cat": "mill::work"});
    let mut events = vec![event("b", "all", 0), event("e", "all", 3_000)];
    for start in (0..200).map(|task| 1 + task * 12) {
        events.extend([event("b", "grind", start), event("e", "grind", start + 500)]);
    }

    let sandbox = Sandbox::new();
    sandbox.write_text("t.json", &json!(events).to_string());
    let (_, printed) = run(&sandbox, "slow t.json");
    assert!(printed.contains("grind") && !printed.contains("of 200 calls"), "{printed}");
}

#[test]
fn show_says_that_it_leaves_out_a_path() {
    let sandbox = with_trace(&ORDER);
    let (code, printed) =
        output(&sandbox, "draw t.jsonl --show retry,import,export --max-nodes 4 --format dot");
    assert_eq!(code, 0, "{printed}");
    expect!["raftlens: warning: some paths to the steps to show do not fit; hide a step, or raise max-nodes"].assert_eq(&lines_with(&printed, "warning"));
    assert!(printed.contains("(+1 more)"), "{printed}");
}

#[test]
fn a_large_change_between_few_requests_has_both_medians() {
    let sandbox = Sandbox::new();
    for (file, end_ms) in [("a.jsonl", 100), ("b.jsonl", 900)] {
        let mut traces = requests(&[("order", None, 0, end_ms)], 1);
        traces.spans.truncate(2);
        sandbox.write(file, &traces, Format::OtlpJsonLines);
    }

    run(&sandbox, "diff a.jsonl b.jsonl -o diff.dot");
    let dot = sandbox.read_text("diff.dot");
    assert!(dot.contains("median 100 ms → 900 ms"), "{dot}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_source_gives_its_words_to_the_command_a_recipe_and_a_diff_medium_test() {
    let source = "#[instrument] fn order() { Depot.import() }
struct Depot; impl Depot {
    /// Fetches the goods.
    #[instrument] fn import(&self) {}
}";
    let mut traces = requests(&ORDER[..2], 1);
    for span in &mut traces.spans {
        span.attributes[0].value = Value::Int(if &*span.name == "order" { 1 } else { 4 });
        let file = Value::Str("lib.rs".into());
        span.attributes.push(Attribute { key: "code.file.path".into(), value: file });
    }
    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    sandbox.write_text("lib.rs", source);

    run(&sandbox, "draw t.jsonl --source lib.rs -o a.svg");
    run(&sandbox, "draw t.jsonl --source lib.rs --save-recipe b.toml");
    run(&sandbox, "diff t.jsonl t.jsonl --source lib.rs -o c.svg");
    for picture in ["a.svg", "b.svg", "c.svg"] {
        let svg = sandbox.read_text(picture);
        assert!(svg.contains(">Depot::<") && svg.contains(">Fetches the goods.<"), "{picture}");
    }
    assert_eq!(run(&sandbox, "check b.toml").0, 0);

    sandbox.write_text("lib.rs", &source.replace("goods", "mail"));
    let (code, report) = run(&sandbox, "check b.toml");
    assert!(code == 1 && report.contains("another note"), "{report}");

    sandbox.write_text("lib.rs", &format!("\n{source}"));
    let (code, report) = run(&sandbox, "check b.toml --fix");
    assert!(
        code == 1 && report.contains("record it again") && !report.contains("gone"),
        "{report}"
    );

    let (code, message) = run(&sandbox, "draw t.jsonl --source lib.rs --to import -o d.svg");
    assert!(code == 0 && sandbox.read_text("d.svg").contains("import"), "{message}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_picture_of_an_earlier_layout_passes_the_check_although_it_has_fewer_steps_medium_test() {
    // Release 0.1.3 drew this log, and had room for only some of its steps.
    let sandbox = Sandbox::new();
    sandbox.write_text("mill.log", include_str!("stored_chart/mill.log"));
    sandbox.write_text("mill.toml", include_str!("stored_chart/mill.toml"));
    let old = include_str!("stored_chart/mill.svg");
    sandbox.write_text("mill.svg", old);

    let (code, printed) = run(&sandbox, "check mill.toml");
    assert_eq!(code, 0, "{printed}");

    let new = run(&sandbox, "draw mill.toml -o -").1;
    assert!(new.matches("data-identity").count() > old.matches("data-identity").count());
}

#[test]
fn a_recipe_keeps_the_options_for_times_and_roots() {
    let sandbox = with_trace(&ORDER);
    assert_eq!(run(&sandbox, "draw t.jsonl --no-times --all-roots --save-recipe f.toml").0, 0);

    let [recipe, svg] = ["f.toml", "f.svg"].map(|name| sandbox.read_text(name));
    assert!(recipe.contains("times = false") && recipe.contains("all-roots = true"), "{recipe}");
    assert!(svg.contains(">30×</text>") && !svg.contains("ms</text>"), "{svg}");
}

#[test]
fn spans_of_other_files_are_reported_before_the_source_is_read() {
    let mut traces = requests(&ORDER, 1);
    let file =
        Attribute { key: "code.file.path".into(), value: Value::Str("shop/order.py".into()) };
    traces.spans.iter_mut().for_each(|span| span.attributes.push(file.clone()));

    let sandbox = Sandbox::new();
    sandbox.write("spans.json", &traces, Format::OtlpJson);
    sandbox.write_text("lib.rs", "fn order() {}");

    let (code, said) = sandbox.stderr(&["draw", "spans.json", "--source", ".", "-o", "a.svg"]);
    assert_eq!(code, Some(0));
    expect![[r#"raftlens: warning: no span can be placed in the source: it has none of their files, such as "shop/order.py"; pass the Rust crate that made them"#]].assert_eq(said.lines().next().unwrap());
}
