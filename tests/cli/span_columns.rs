//! The options and recipe keys of a chart in columns, and the stored pictures of the forms before it.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, Value};

use crate::sandbox::Sandbox;
use crate::span_charts::{ORDER, Step, output, requests, run, with_trace};

/// Returns the x of each node of an SVG.
fn lefts(svg: &str) -> Vec<&str> {
    let shapes = svg.split("<rect class=\"shape\" x=\"").skip(1);
    shapes.filter_map(|rest| rest.split('"').next()).collect()
}

#[test]
fn the_indented_form_is_one_option_which_a_recipe_keeps() {
    let sandbox = with_trace(&ORDER);
    assert_eq!(run(&sandbox, "draw t.jsonl -o columns.svg").0, 0);
    assert_eq!(run(&sandbox, "draw t.jsonl --indented --save-recipe f.toml").0, 0);
    assert!(sandbox.read_text("f.toml").contains("indented = true"));

    // Only a node in a column has its figures on a second line.
    let [columns, indented] = ["columns.svg", "f.svg"].map(|name| sandbox.read_text(name));
    assert_eq!(std::collections::BTreeSet::from_iter(lefts(&columns)).len(), 4, "{columns}");
    assert!(columns.contains("height=\"38\"") && !indented.contains("height=\"38\""));
    assert!(!columns.contains("function heat") && !indented.contains("function heat"));
}

#[test]
fn check_fails_when_a_function_no_longer_has_its_quote() {
    let source = "#[instrument] fn order(&self) { if self.stock > 0 { import() } }
#[instrument] fn import() {}";
    let mut traces = requests(&ORDER[..2], 1);
    for span in &mut traces.spans {
        span.attributes[0].value = Value::Int(if &*span.name == "order" { 1 } else { 2 });
        let file = Value::Str("lib.rs".into());
        span.attributes.push(Attribute { key: "code.file.path".into(), value: file });
    }

    let sandbox = Sandbox::new();
    let recipe =
        "trace = 't.jsonl'\nsource = 'lib.rs'\nstyle = 'spans'\nquote = { order = 'stock > 0' }\n";
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    sandbox.write_text("lib.rs", source);
    sandbox.write_text("f.toml", recipe);

    assert_eq!(run(&sandbox, "draw f.toml").0, 0);
    assert!(sandbox.read_text("f.svg").contains(">stock &gt; 0</text>"));
    assert!(sandbox.stdout(&["draw", "f.toml", "-f", "dot"]).contains("stock > 0"));
    assert_eq!(run(&sandbox, "check f.toml").0, 0);

    sandbox.write_text("lib.rs", &source.replace("> 0", ">= 0"));
    let (code, report) = run(&sandbox, "check f.toml");
    assert!(code == 1 && report.contains("f.toml:4") && report.contains("`stock > 0`"), "{report}");

    // No other step can vouch for it, and nothing can without a source.
    sandbox.write_text("lib.rs", source);
    sandbox.write_text("f.toml", &recipe.replace("{ order", "{ import"));
    assert_ne!(run(&sandbox, "draw f.toml").0, 0);
    sandbox.write_text("f.toml", &recipe.replace("source = 'lib.rs'\n", ""));
    assert!(run(&sandbox, "draw f.toml").1.contains("`quote` needs `source`"));
}

#[test]
fn a_name_of_the_outline_selects_only_its_step_although_it_is_a_pattern() {
    let steps: [Step; 5] = [
        ("profile", None, 0, 100),
        ("SELECT id, name FROM users", Some(0), 1, 10),
        ("SELECT id, email, name FROM users", Some(0), 11, 50),
        ("SELECT * FROM roles", Some(0), 51, 60),
        ("SELECT rank FROM roles", Some(0), 61, 90),
    ];
    let sandbox = with_trace(&steps);
    let count = |option: &str, name: &str| {
        let dot = sandbox.stdout(&["draw", "t.jsonl", option, name, "-f", "dot"]);
        dot.matches("label=\"SELECT").count()
    };

    for name in ["SELECT id* name FROM users", "SELECT * FROM roles"] {
        assert!(run(&sandbox, "draw t.jsonl --outline").1.contains(name));
        assert_eq!((count("--hide", name), count("--show", name)), (3, 1), "{name}");
    }
    assert_eq!(count("--show", "SELECT ** FROM roles"), 2);
}

#[test]
fn beyond_the_depth_of_its_tree_draw_names_the_limit() {
    let name =
        |depth: usize| String::from_iter(depth.to_string().bytes().map(|it| char::from(it + 49)));
    let step =
        |depth: usize| (&*format!("rule_{}", name(depth)).leak(), depth.checked_sub(1), 0, 100);
    let mut traces = requests(&Vec::from_iter((0..600).map(step)), 1);
    traces.spans.truncate(600);

    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    let (code, printed) = output(&sandbox, "draw t.jsonl -o f.svg");
    assert_eq!(code, 0, "{printed}");
    expect![[r#"
        raftlens: warning: the chart is incomplete: beyond the limit of 500 levels of calls, spans are counted as `all further spans`
        raftlens: left out at least 429 steps; to choose the steps for --show, see `raftlens draw t.jsonl --outline`
        raftlens: wrote f.svg"#]].assert_eq(&lines_with(&printed, "raftlens:"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_released_picture_of_raft_reads_passes_until_a_stage_is_gone_medium_test() {
    // Release 0.1.5 drew it, with nodes for the response and for Raft's messages.
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "quorum_network", "--seeds", "1", "-o", "run"]);
    sandbox.write_text("reads.toml", include_str!("stored_chart/reads.toml"));
    sandbox.write_text("reads.svg", include_str!("stored_chart/reads.svg"));

    let (code, printed) = output(&sandbox, "check reads.toml");
    assert_eq!(code, 0, "{printed}");
    expect![[r#"raftlens: reads.toml:1: "response" is no recorded step, so it is not drawn; the map of the reads has every wait"#]].assert_eq(&lines_with(&printed, "\"response\""));

    let trace = sandbox.read_text("run/seed-1.otlp.jsonl");
    sandbox.write_text("run/seed-1.otlp.jsonl", &trace.replace("Peer::propose", "Peer::submit"));
    let (code, printed) = output(&sandbox, "check reads.toml");
    assert_eq!(code, 1, "{printed}");
    expect!["reads.toml:1: gone: the trace no longer has Peer::propose"]
        .assert_eq(&lines_with(&printed, "Peer::propose"));
}
