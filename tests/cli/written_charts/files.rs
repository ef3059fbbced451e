//! The files of hand-written charts: the blocks of a page, encodings, line ends and limits.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::Value;

use super::{LOAN, Project, stderr};

/// A chart whose one edge is missing, so that it fails if it is read.
const INCOMPLETE: &str = "graph LR\n  a[POST /loans]\n  check_card\n";

/// A DOT chart that lacks the call of `weigh_flour`, and the same with that edge.
const UNFIXED: &str = "digraph {\n  // Café\n  bake -> mix; // Agreed\n  weigh_flour;\n}\n";
const FIXED: &str = "digraph {\n  // Café\n  bake -> mix; // Agreed\n  mix -> weigh_flour [class=\"call\"];\n  weigh_flour;\n}\n";

fn with_margin(margin: &str, text: &str) -> String {
    text.lines().flat_map(|line| [margin, line, "\n"]).collect()
}

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(to_bytes).collect()
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|it| u8::try_from(it).unwrap()).collect()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_chart_is_checked_and_gets_its_figures_in_any_container_medium_test() {
    let backticks = ("```mermaid", "```");
    let containers = [
        ("=== \"Loans\"\n\n", "    ", backticks),
        ("!!! tip\n", "    ", backticks),
        ("??? tip\n\n\t=== \"Loans\"\n\n", "\t\t", ("~~~ { .mermaid }", "~~~")),
        ("- Loans\n\n    !!! tip\n\n", "        ", backticks),
        ("1. Loans\n\n", "   ", backticks),
        ("> !!! tip\n>\n", ">     ", backticks),
        ("<details>\n", "", backticks),
        ("Loans\n", "", ("::: mermaid", ":::")),
        ("", "> ", (":::mermaid", ":::")),
        ("::::{note}\n", "", (":::{mermaid}", ":::")),
    ];

    let project = Project::new();
    for (head, margin, (open, close)) in containers {
        let block = with_margin(margin, &format!("{open}\n{INCOMPLETE}{close}"));
        let page = format!("{head}{block}\nThe end.\n");

        let result = project.check("page.md", &page, &["--trace", "run.json"]);
        assert_eq!(result["faults"][0]["line"], head.lines().count() + 3, "{page}");

        let drawn = project.draw("page.md", "figures.md");
        let end = format!("\n{margin}  %% end of raftlens figures\n{margin}{close}\n\nThe end.\n");
        assert!(drawn.ends_with(&end), "{drawn}");
        assert_eq!(project.draw("figures.md", "figures.md"), drawn);
    }
}

#[test]
fn an_example_or_a_comment_is_no_chart_and_one_in_html_is_named() {
    let block = format!("```mermaid\n{INCOMPLETE}```\n");
    let example = format!("````markdown\n{block}::: mermaid\n{INCOMPLETE}:::\n````\n");
    let indented = with_margin("    ", &example);
    let page = format!(
        "<pre class=\"mermaid\">\n</pre>\n\n{example}\n!!! tip\n\n{indented}\n<!--\n{block}-->\n\n```mermaid\n{LOAN}```\n"
    );

    let project = Project::new();
    project.write("page.md", &page);
    let output = project.run(&["check", "page.md", "--trace", "run.json"]);
    assert!(output.status.success(), "{output:?}");
    expect!["raftlens: page.md:1: skipped: a chart in HTML or in a shortcode is not read; put it in a code block"].assert_eq(&lines_with(&stderr(&output), "page.md:1:"));
}

#[test]
fn a_recipe_in_a_tab_is_drawn_and_checked() {
    let project = Project::new();
    let recipe = with_margin("    ", "```raftlens\nsource = \"lib.rs\"\nroot = \"bake\"\n```");
    let page = format!("=== \"Baking\"\n\n{recipe}");
    project.write_bytes("page.md", &utf16(&page, u16::to_le_bytes));

    for _ in 0..2 {
        assert!(project.run(&["draw", "page.md"]).status.success());
    }
    let with_image = format!("{page}\n    ![bake](page-bake.svg)\n");
    assert_eq!(project.read_bytes("page.md"), utf16(&with_image, u16::to_le_bytes));

    assert!(project.run(&["check", "page.md"]).status.success());
    project.write("lib.rs", "pub fn bake() { rest(); }\nfn rest() {}\n");
    assert_eq!(project.run(&["check", "page.md"]).status.code(), Some(1));
}

#[test]
fn a_file_that_cannot_be_read_is_named_and_stops_no_other() {
    let project = Project::new();
    project.write("docs/broken.dot", "digraph { a -> ");
    project.write("docs/loan.mmd", LOAN);
    project.write_bytes("docs/old.md", b"Gr\xfc\xdfe\n");
    project.write_bytes(
        "docs/part/loan.md",
        &utf16(&format!("```mermaid\n{LOAN}```\n"), u16::to_be_bytes),
    );
    project.write("docs/part/deeper.mmd", LOAN);

    let output = project.run(&["check", "gone.md", "docs", "--trace", "run.json", "--json"]);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let checked = report["charts"].as_array().unwrap().iter().map(|chart| &chart["chart"]);

    assert_eq!(Vec::from_iter(checked), ["docs/loan.mmd", "docs/part/loan.md"]);
    assert_eq!(output.status.code(), Some(1));
    for text in ["cannot open gone.md", "docs/broken.dot: line 1"] {
        assert!(stderr(&output).contains(text), "{}", stderr(&output));
    }
    expect!["raftlens: docs: skipped 1 DOT or Mermaid file in its subdirectories; name those to check them"].assert_eq(&lines_with(&stderr(&output), "skipped"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_edit_keeps_the_encoding_and_the_line_ends_medium_test() {
    let formats: [fn(&str) -> Vec<u8>; 6] = [
        |text| text.replace('\n', "\r\n").into_bytes(),
        |text| text.replace('\n', "\r").into_bytes(),
        |text| format!("\u{feff}{text}").into_bytes(),
        |text| utf16(&text.replace('\n', "\r\n"), u16::to_le_bytes),
        |text| utf16(text, u16::to_be_bytes),
        |text| latin1(&text.replacen('{', "{ charset=latin1", 1)),
    ];

    let project = Project::new();
    let loan = "digraph {\n  check_card // Café\n  print_slip\n}\n";
    project.write("loan.dot", loan);
    let with_figures = project.draw("loan.dot", "loan.dot");

    for format in formats {
        project.write_bytes("c.dot", &format(UNFIXED));
        let output = project.run(&["check", "c.dot", "--source", "lib.rs", "--fix"]);
        assert_eq!(project.read_bytes("c.dot"), format(FIXED), "{output:?}");
        assert!(project.run(&["draw", "c.dot", "-o", "c.svg"]).status.success());

        project.write_bytes("c.dot", &format(loan));
        let output =
            project.run(&["draw", "--chart", "c.dot", "--trace", "run.json", "-o", "c.dot"]);
        assert_eq!(project.read_bytes("c.dot"), format(&with_figures), "{output:?}");
    }
}

#[test]
fn a_file_with_invalid_bytes_is_checked_and_never_edited() {
    let project = Project::new();
    let recipe = "Café\n\n```raftlens\nsource = \"lib.rs\"\nroot = \"bake\"\n```\n";
    let page = format!("Café\n\n```mermaid\n{LOAN}```\n");
    let edits: [(&str, &str, &[&str]); 3] = [
        ("c.dot", UNFIXED, &["check", "c.dot", "--source", "lib.rs", "--fix"]),
        ("r.md", recipe, &["draw", "r.md"]),
        ("c.md", &page, &["draw", "--chart", "c.md", "--trace", "run.json", "-o", "c.md"]),
    ];

    let mut errors = Vec::new();
    for (name, text, arguments) in edits {
        project.write_bytes(name, &latin1(text));
        let output = project.run(arguments);

        assert!(!output.status.success(), "{output:?}");
        errors.push(lines_with(&stderr(&output), "not edited"));
        assert_eq!(project.read_bytes(name), latin1(text));
    }
    expect![[r#"
        raftlens: c.dot: not edited, because it has invalid bytes or line ends, which would change; save it as UTF-8
        raftlens: r.md: not edited, because it has invalid bytes or line ends, which would change; save it as UTF-8
        raftlens: c.md: not edited, because it has invalid bytes or line ends, which would change; save it as UTF-8"#]].assert_eq(&errors.join("\n"));
    assert!(project.run(&["check", "c.md", "--trace", "run.json"]).status.success());
}

#[test]
fn a_fix_keeps_the_figures_and_renames_their_nodes() {
    let project = Project::new();
    project.write(
        "c.dot",
        "digraph {\n  check_card [label=\"check_card\"];\n  lend -> check_card;\n}\n",
    );
    let with_figures = project.draw("c.dot", "c.dot");
    assert!(with_figures.contains("4× · p50 9.00 ms"), "{with_figures}");

    project.write("lib.rs", "pub fn lend() { check_cards(); }\nfn check_cards() {}\n");
    let output = project.run(&["check", "c.dot", "--source", "lib.rs", "--fix"]);
    assert_eq!(
        project.read("c.dot"),
        with_figures.replace("check_card", "check_cards"),
        "{output:?}"
    );
}

#[test]
fn the_limits_hold_for_a_whole_file_before_its_edges_are_built() {
    let names = |count: usize, separator: &str| {
        Vec::from_iter((0..count).map(|number| format!("n{number}"))).join(separator)
    };
    let dot = |count: usize| format!("digraph {{ {{{0}}} -> {{{0}}} }}", names(count, " "));
    let mermaid = format!("```mermaid\ngraph TD\n{0} --> {0}\n```\n", names(141, " & "));
    let files = [
        ("c.dot", dot(1_400)),
        ("blocks.md", format!("```dot\n{}\n```\n{mermaid}", dot(20))),
        (
            "labels.dot",
            dot(100).replacen('{', &format!("{{ edge [label={}]", "x".repeat(50_000)), 1),
        ),
    ];

    let project = Project::new();
    let mut errors = String::new();
    for (name, text) in files {
        project.write(name, &text);
        let output = project.run(&["check", name, "--trace", "run.json"]);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0), "{name}");
        errors += &lines_with(&stderr(&output), "20000");
        errors.push('\n');
    }
    expect![[r#"
        raftlens: c.dot: line 1, column 11: the charts of this file have more than 20000 nodes or edges, or expand to more than 16 MB; split it
        raftlens: blocks.md: line 5, column 1: the charts of this file have more than 20000 nodes or edges, or expand to more than 16 MB; split it
        raftlens: labels.dot: line 1, column 1: the charts of this file have more than 20000 nodes or edges, or expand to more than 16 MB; split it
    "#]].assert_eq(&errors);
}
