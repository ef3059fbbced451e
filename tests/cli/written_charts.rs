//! Hand-written charts: `check` against a source or a trace, and the figures that `draw --chart` adds.

mod files;
mod unread_code;

use std::fs;
use std::process::{Command, Output};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program;

const SOURCE: &str = "
pub struct Oven { log: Vec<u8> }
pub struct Mixer;
impl Mixer {
    pub fn mix(&self) { self.weigh_flour(); }
    fn weigh_flour(&self) {}
    pub fn clean(&self) {}
}
impl Oven {
    pub fn bake(&mut self, mixer: &Mixer) { mixer.mix(); self.preheat(); self.load_tray(); self.clean(); }
    fn preheat(&mut self) { self.log.push(1); }
    fn load_tray(&self) {}
    fn clean(&self) {}
}
pub fn sweep() { tools::find().clean(); }
const CHORES: &[fn()] = &[wash_up];
fn wash_up() {}
pub fn do_chores() { for chore in CHORES { chore(); } }
";

/// The spans of one request: service, name, parent, start and end in milliseconds, and kind.
const SPANS: [(&str, &str, usize, u64, u64, u8); 8] = [
    ("desk", "POST /loans", 0, 0, 100, 2),
    ("desk", "check_card", 1, 1, 10, 1),
    ("desk", "POST", 1, 11, 50, 3),
    ("shelf", "POST /copies/{isbn}", 3, 12, 49, 2),
    ("shelf", "UPDATE copies.db", 4, 13, 20, 3),
    ("desk", "print_slip", 1, 51, 90, 1),
    ("desk", "render <\"page\"]", 6, 52, 89, 1),
    ("desk", "close_drawer", 1, 91, 99, 1),
];

const LOAN: &str = "flowchart LR
  loan[\"POST /loans\"] --> card[Check card]
  loan -->|by HTTP| copy[\"POST /copies/:id\"] --> db[(UPDATE copies)]
  loan --> slip[print_slip] --> stamp[stamp_date]
";

/// A directory with a source, and a trace of four requests.
struct Project(TempDir);

impl Project {
    fn new() -> Project {
        let mut resources = Vec::new();
        for (request, (index, span)) in
            (1..=4_u64).flat_map(|it| SPANS.iter().enumerate().map(move |span| (it, span)))
        {
            let (service, name, parent, start_ms, end_ms, kind) = *span;
            let id = |number: usize| format!("{request:08x}{number:08x}");
            let at = |ms: u64| ((request * 1_000 + ms) * 1_000_000).to_string();
            let attribute =
                |key: &str, text: &str| json!({ "key": key, "value": { "stringValue": text } });

            let statement = name
                .starts_with("UPDATE")
                .then(|| attribute("db.statement", "UPDATE copies SET n = 1"));
            let span = json!({
                "traceId": format!("{request:032x}"), "spanId": id(index + 1), "name": name, "kind": kind,
                "parentSpanId": if parent == 0 { String::new() } else { id(parent) },
                "startTimeUnixNano": at(start_ms), "endTimeUnixNano": at(end_ms),
                "attributes": Vec::from_iter(statement),
            });
            let resource = json!({ "attributes": [attribute("service.name", service)] });
            resources.push(json!({ "resource": resource, "scopeSpans": [{ "spans": [span] }] }));
        }

        let project = Project(tempfile::tempdir().unwrap());
        project.write("lib.rs", SOURCE);
        project.write("run.json", &json!({ "resourceSpans": resources }).to_string());
        project
    }

    fn write(&self, name: &str, text: &str) {
        self.write_bytes(name, text.as_bytes());
    }

    fn write_bytes(&self, name: &str, bytes: &[u8]) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }

    fn read_bytes(&self, name: &str) -> Vec<u8> {
        fs::read(self.0.path().join(name)).unwrap()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn run(&self, arguments: &[&str]) -> Output {
        program::command(self.0.path()).args(arguments).output().unwrap()
    }

    /// Returns the result for the first chart of a file, which must agree with the exit code.
    fn check(&self, name: &str, chart: &str, evidence: &[&str]) -> Value {
        self.write(name, chart);
        let output = self.run(&[&["check", name, "--json"], evidence].concat());
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();

        assert_eq!(report["charts"][0]["passes"], output.status.success(), "{report:#}");
        report["charts"][0].clone()
    }

    fn in_trace(&self, chart: &str) -> Value {
        self.check("c.mmd", chart, &["--trace", "run.json"])
    }

    fn in_source(&self, statements: &str) -> Value {
        self.check("c.mmd", &format!("graph TD\n{statements}"), &["--source", "lib.rs"])
    }

    fn draw(&self, chart: &str, output: &str) -> String {
        let drawn = self.run(&["draw", "--chart", chart, "--trace", "run.json", "-o", output]);
        assert!(drawn.status.success(), "{}", String::from_utf8_lossy(&drawn.stderr));
        self.read(output)
    }
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Returns the remarks of one kind as `LINE: TEXT`.
fn remarks(result: &Value, kind: &str) -> Vec<String> {
    let remarks = result[kind].as_array().unwrap().iter();
    remarks.map(|it| format!("{}: {}", it["line"], it["text"].as_str().unwrap())).collect()
}

#[test]
fn labels_routes_and_statements_match_their_spans() {
    let result = Project::new().in_trace(LOAN);

    assert_eq!(
        [&result["boxes"], &result["arrows"], &result["not_checked"]],
        [5, 4, 1],
        "{result:#}"
    );
    assert_eq!(remarks(&result, "faults"), [""; 0]);
    assert_eq!(remarks(&result, "unknown_nodes"), ["4: node stamp_date has no span"]);
    assert_eq!(
        remarks(&result, "notes"),
        ["4: print_slip calls render <\"page\"] (4× · p50 37.0 ms), which is not drawn"]
    );
}

#[test]
fn a_call_that_the_run_did_not_make_is_unknown() {
    let project = Project::new();
    for arrow in ["-->", "-->|damaged|", "-.->"] {
        let result = project.in_trace(&format!("{LOAN}  slip {arrow} db\n"));
        assert_eq!(
            (&result["passes"], &result["not_checked"]),
            (&json!(true), &json!(2)),
            "{arrow}"
        );

        // Only a plain arrow says nothing of a condition.
        let output = project.run(&["check", "c.mmd", "--trace", "run.json"]);
        let warning = "c.mmd:5: warning: edge print_slip -> UPDATE copies is unknown: in this trace, \
                       UPDATE copies runs only below POST /copies/:id";
        assert_eq!(stderr(&output).contains(warning), arrow == "-->", "{}", stderr(&output));
    }

    let chart = "digraph { \"POST /loans\" -> { check_card print_slip }; print_slip -> check_card [class=call] }";
    assert_eq!(project.check("c.dot", chart, &["--trace", "run.json"])["passes"], true);

    // The caller that the chart lacks may be the one that it means.
    let result = project.in_trace("graph LR\n  check_card --> a[\"POST /loans\"]");
    assert!(
        remarks(&result, "faults").iter().all(|fault| !fault.contains("edge check_card")),
        "{result:#}"
    );
}

#[test]
fn an_undrawn_call_fails_unless_it_is_allowed() {
    let (project, chart) = (Project::new(), format!("{LOAN}  close_drawer\n"));
    assert_eq!(
        remarks(&project.in_trace(&chart), "faults"),
        ["2: traced call POST /loans -> close_drawer (4×) has no edge in the chart"]
    );
    assert_eq!(
        project.check("c.mmd", &chart, &["--trace", "run.json", "--allow-undrawn"])["passes"],
        true
    );
}

#[test]
fn a_fix_removes_no_edge_that_only_a_trace_contradicts() {
    let project = Project::new();
    let unmade_call = "digraph {\n  \"POST /loans\" -> { check_card print_slip }\n  print_slip -> check_card\n}\n";
    let wrong_order = "digraph {\n  check_card -> close_drawer\n  close_drawer -> print_slip\n}\n";

    for (chart, code) in [(unmade_call, 0), (wrong_order, 1)] {
        project.write("c.dot", chart);
        let output = project.run(&["check", "c.dot", "--trace", "run.json", "--fix"]);
        assert_eq!((output.status.code(), &*project.read("c.dot")), (Some(code), chart));
    }
}

#[test]
fn a_sequence_is_checked_by_the_order_of_its_spans() {
    let project = Project::new();
    let chart = |steps: &str| format!("graph TD\n  a[POST /loans] --> {steps}");

    let right =
        project.in_trace(&chart("check_card --> q{valid?} --> print_slip --> close_drawer"));
    assert_eq!((&right["passes"], &right["arrows"]), (&json!(true), &json!(4)), "{right:#}");

    let wrong = project.in_trace(&chart("check_card --> close_drawer --> print_slip"));
    let reason = "is not in the trace, where print_slip always ends before close_drawer starts";
    assert_eq!(remarks(&wrong, "faults"), [format!("2: edge close_drawer -> print_slip {reason}")]);

    let reversed = project.in_trace(&chart("close_drawer --> print_slip --> check_card"));
    assert_eq!(remarks(&reversed, "faults").len(), 2);

    // The run took the first way to that step, which says nothing about the second.
    for second in ["print_slip", "again[print_slip]"] {
        let steps = format!(
            "check_card --> print_slip\n  check_card --> close_drawer -->|jammed| {second}"
        );
        assert_eq!(remarks(&project.in_trace(&chart(&steps)), "faults"), [""; 0]);
    }
}

#[test]
fn a_labelled_edge_may_lead_to_the_outcome_of_a_step() {
    let chart = |arrow: &str| format!("{LOAN}  slip {arrow} close_drawer\n");
    let project = Project::new();

    assert_eq!(project.in_trace(&chart("-->|printed|"))["passes"], true);
    assert_eq!(project.in_trace(&chart("-->"))["faults"][0]["kind"], "taken");
}

#[test]
fn services_are_nodes_too() {
    let project = Project::new();
    assert_eq!(project.in_trace("graph LR\n  Reader --> Desk --> Shelf")["arrows"], 1);
    assert_eq!(project.in_trace("graph LR\n  Shelf --> Desk")["faults"][0]["kind"], "taken");
}

#[test]
fn a_chart_of_which_nothing_is_known_fails_until_it_is_bound_or_skipped() {
    let (project, chart) = (Project::new(), "graph LR\n  a[Arrive] --> b[Leave]\n");
    assert_eq!(project.in_trace(chart)["passes"], false);

    let bound = format!("{chart}  %% raftlens: a = POST /loans\n  %% raftlens: b = close_drawer\n");
    assert_eq!(project.in_trace(&bound)["arrows"], 1);

    project.write("c.mmd", &format!("{chart}  %% raftlens: skip\n"));
    assert!(project.run(&["check", "c.mmd", "--trace", "run.json"]).status.success());
}

#[test]
fn a_function_is_found_by_its_label_its_type_or_its_frame() {
    let result = Project::new().in_source(
        "  subgraph Oven\n    bake --> clean & a[\"self.preheat()\"] & b[Load tray]\n  end\n  bake --> Mixer_mix\n  a --> log_push",
    );
    assert_eq!(
        [&result["passes"], &result["boxes"], &result["arrows"]],
        [&json!(true), &json!(5), &json!(5)]
    );
}

#[test]
fn an_ambiguous_name_is_unknown_with_its_candidates() {
    let result = Project::new().in_source("  Oven_preheat --> clean");

    assert_eq!(result["unknown_nodes"][0]["candidates"], json!(["Mixer::clean", "Oven::clean"]));
    assert_eq!(remarks(&result, "faults"), [""; 0]);
}

#[test]
fn only_a_name_that_is_written_as_code_can_be_missing() {
    let result = Project::new().in_source(
        "  bake --> a[Let it rise] & b{is_golden} & Timer\n  bake --> load_trays & glaze_buns",
    );
    expect![[r#"
        3: node load_trays is not in the code; was it renamed to load_tray in lib.rs?
        3: node glaze_buns is not in the code; correct or remove it"#]]
    .assert_eq(&remarks(&result, "faults").join("\n"));
}

#[test]
fn a_label_may_start_with_its_function() {
    let result =
        Project::new().in_source("  a[load_tray fills it] --> b[glaze_buns makes them shine]");

    assert_eq!(result["boxes"], 1);
    expect!["2: node glaze_buns makes them shine is not in the code; correct or remove it"]
        .assert_eq(&remarks(&result, "faults").join("\n"));
}

#[test]
fn a_question_a_file_or_a_mere_id_is_no_function() {
    assert_eq!(
        Project::new().in_source("  bake --> load_tray[Oven::cool]")["faults"][0]["kind"],
        "no-code"
    );
    assert_eq!(Project::new().in_source("  sweep --> log")["boxes"], 1);

    let result = Project::new()
        .in_source("  Oven_bake --> a{load<br>tray?} --> sweep\n  b[preheat.rs] --> sweep");
    assert_eq!((&result["boxes"], &result["passes"]), (&json!(2), &json!(true)), "{result:#}");
}

#[test]
fn a_page_passes_with_a_legend_beside_a_chart() {
    let page = format!("```mermaid\ngraph LR\n  Red --- Blue\n```\n\n```mermaid\n{LOAN}```\n");
    assert_eq!(Project::new().check("README.md", &page, &["--trace", "run.json"])["passes"], true);
}

#[test]
fn only_a_fully_resolved_caller_contradicts_an_edge() {
    let project = Project::new();
    let faults = |edge: &str| {
        remarks(&project.in_source(&format!("  bake --> preheat & load_tray\n  {edge}")), "faults")
    };

    expect!["3: edge load_tray -> sweep has no call in the code"]
        .assert_eq(&faults("load_tray --> sweep").join("\n"));
    expect!["3: edge load_tray -> bake has no call in the code"]
        .assert_eq(&faults("load_tray --> bake").join("\n"));
    assert_eq!(faults("sweep --> Mixer_clean"), [""; 0]);
    assert_eq!(faults("do_chores --> wash_up"), [""; 0]);
    assert_eq!(faults("load_tray -->|returns| bake"), [""; 0]);
}

#[test]
fn figures_follow_the_text_of_the_author_and_a_second_run_replaces_them() {
    let project = Project::new();
    project.write("c.mmd", &LOAN.replace('\n', "\r\n"));

    let first = project.draw("c.mmd", "c.mmd");
    assert!(first.starts_with(&LOAN.replace('\n', "\r\n")), "{first}");
    assert!(first.contains("\r\n  db[(\"UPDATE copies<br>4× · p50 7.00 ms\")]\r\n"), "{first}");
    assert!(!first.contains("stamp_date<br>"), "{first}");

    project.write("c.mmd", &first.replace("4×", "9×"));
    assert_eq!(project.draw("c.mmd", "c.mmd"), first);
}

#[test]
fn a_macro_is_not_expanded_again_in_the_figures() {
    let project = Project::new();
    let chart = "#define reader reader()\n#define BOX shape=box\n\
                 digraph {\n  check_card [BOX label=\"check_card\nreader\"]\n}\n";
    project.write("c.dot", chart);

    let with_figures = project.draw("c.dot", "figures.dot");
    assert!(!with_figures.contains("#undef BOX"), "{with_figures}");

    // Without its marks, the block is read as other programs read it.
    project.write("whole.dot", &with_figures.replace("raftlens figures", "figures"));
    let picture = project.draw("whole.dot", "whole.svg");
    assert!(picture.contains(">reader()<"), "{picture}");
}

#[test]
fn a_fence_with_a_trailing_tab_closes_its_chart() {
    let project = Project::new();
    let end = "\n```\t\n\nThe text (and more) after it.\n";
    project.write("c.md", &format!("```mermaid\nflowchart TD\n  check_card{end}"));

    let with_figures = project.draw("c.md", "figures.md");
    assert!(with_figures.ends_with(&format!("%% end of raftlens figures{end}")), "{with_figures}");
}

#[test]
fn a_page_keeps_the_lines_of_its_later_charts() {
    let project = Project::new();
    let later = "> ```dot\n> digraph {\n>   print_slip -> check_card; \"POST /loans\" -> { print_slip check_card }\n> }\n> ```\n";
    project.write("README.md", &format!("# Loans\n\n```mermaid\n{LOAN}```\n\n{later}"));

    let page = project.draw("README.md", "README.md");
    assert!(page.contains("\n>   \"check_card\" [label=\"\\N\\n4× · p50 9.00 ms\"];\n"), "{page}");

    let line = page.lines().position(|line| line.contains("print_slip -> check_card")).unwrap() + 1;
    let output = project.run(&["check", "README.md", "--trace", "run.json"]);
    let report = stderr(&output);
    let warning = lines_with(&report, &format!("README.md:{line}: "));
    expect!["raftlens: README.md:19: warning: edge print_slip -> check_card is unknown: in this trace, check_card runs only below POST /loans"].assert_eq(&warning);
}

#[test]
fn a_picture_keeps_the_labels_and_calls_nothing_unexecuted() {
    let project = Project::new();
    project.write("c.mmd", LOAN);

    let svg = project.draw("c.mmd", "c.svg");
    for text in [">Check card<", ">by HTTP<", ">4× · p50 9.00 ms<", ">stamp_date<"] {
        assert!(svg.contains(text), "{text}");
    }
    assert!(!svg.contains("not executed"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_name_of_a_span_stays_text_in_both_languages_medium_test() {
    let project = Project::new();
    project.write("c.mmd", "graph LR\n  print_slip --> r[\"render #lt;#quot;page#quot;]\"]\n");
    project.write("c.dot", "digraph { print_slip -> \"render <\\\"page\\\"]\" }");

    for (chart, output) in
        [("c.mmd", "a.mmd"), ("c.mmd", "b.dot"), ("c.dot", "c2.dot"), ("c.dot", "d.mmd")]
    {
        let text = project.draw(chart, output);
        assert!(text.contains("4× · p50 37.0 ms"), "{text}");
        assert_eq!(project.check(output, &text, &["--trace", "run.json"])["arrows"], 1, "{text}");

        // Graphviz is the judge where it is installed.
        let rendered = Command::new("dot").arg("-Tsvg").arg(project.0.path().join(output)).output();
        if let (Ok(rendered), true) = (rendered, output.ends_with(".dot")) {
            assert!(
                String::from_utf8_lossy(&rendered.stdout).contains("render &lt;&quot;page&quot;]"),
                "{text}"
            );
        }
    }
}

#[test]
fn broken_input_gets_its_line_and_column() {
    let project = Project::new();
    let cases = [
        ("c.mmd", "graph LR\n  a --> b[open\n", "c.mmd: line 2, column 10"),
        (
            "c.md",
            "Text\n\n> ```mermaid\n> graph LR\n>   a --> b[open\n> ```\n",
            "c.md: line 5, column 12",
        ),
        (
            "c.mmd",
            "graph LR\n  a --> b\n  %% raftlens: c = bake\n",
            "c.mmd: line 3, column 1: no node has the ID \"c\"",
        ),
    ];

    for (name, text, message) in cases {
        project.write(name, text);
        let output = project.run(&["check", name, "--trace", "run.json"]);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && error.contains(message), "{error}");
    }
}

#[test]
fn a_broken_block_fails_its_page_and_hides_no_other_chart() {
    let project = Project::new();
    project.write(
        "README.md",
        &format!("```mermaid\ngraph LR\n  a[f(x)]\n```\n\n```mermaid\n{LOAN}```\n"),
    );

    let output = project.run(&["check", "README.md", "--trace", "run.json"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8(output.stderr).unwrap().contains("README.md: line 3"));
    expect!["README.md:7: confirmed: 5 nodes and 4 edges match the trace; unknown: 1 node and 1 edge; no mismatches"].assert_eq(&lines_with(&String::from_utf8(output.stdout).unwrap(), "5 nodes"));
}

#[test]
fn show_takes_the_same_names() {
    let project = Project::new();
    let output =
        project.run(&["draw", "run.json", "--show", "Check card,POST /copies/:id", "-f", "dot"]);

    let dot = String::from_utf8(output.stdout).unwrap();
    assert!(
        dot.contains("check_card") && dot.contains("/copies/") && !dot.contains("print_slip"),
        "{dot}"
    );
}
