//! Mermaid's own parser must find the same nodes, edges and clusters in our Mermaid output.
//! `make test-browser` runs this if Node is installed and `RAFTLENS_MERMAID` names a directory with
//! the packages `mermaid` and `jsdom`. Otherwise it prints a notice and is skipped.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test stops, and says what it skips"
)]

use std::path::{Path, PathBuf};
use std::process::Command;

use raftlens_graph::{DotOptions, DrawOptions, FlowGraph, Format, draw};
use serde_json::Value;

use crate::labelled::labelled;

/// Labels that contain Mermaid, HTML or Markdown syntax.
const LABELS: [&str; 24] = [
    "\"",
    "#quot;",
    "#35;",
    "&amp;",
    "</div><b>",
    "`code`",
    "end",
    "%% no comment",
    "%%{init: {}}%%",
    "a\nb",
    "]",
    "{{x}}",
    "a --> b",
    "|x|",
    "subgraph s",
    "click b0",
    ":::class",
    "\\",
    "读取 🦀 קריאה",
    "graph TD;",
    "style b0 fill:#f00",
    "* list",
    "$$x^2$$",
    " ",
];

/// Returns the directory with the Node packages, or prints a notice if it or Node is missing.
fn packages() -> Option<PathBuf> {
    let home = || {
        let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
        cache.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".cache")))
    };
    let dir = std::env::var_os("RAFTLENS_MERMAID").map(PathBuf::from);
    let dir = dir.or_else(|| Some(home()?.join("raftlens/mermaid")))?;
    let has = |package: &str| dir.join("node_modules").join(package).is_dir();
    let has_node = Command::new("node").arg("--version").output().is_ok();
    let is_present = has_node && has("mermaid") && has("jsdom");
    if !is_present {
        eprintln!(
            "SKIPPED: NOTHING was read by Mermaid's parser: install Node, and in {} run \
             `npm install mermaid@11 jsdom`, or name a directory by RAFTLENS_MERMAID",
            dir.display()
        );
    }
    is_present.then_some(dir)
}

/// What Mermaid finds in each text.
fn read(dir: &Path, texts: &[String]) -> Vec<Value> {
    let scratch = tempfile::tempdir().unwrap();
    let file = scratch.path().join("texts.json");
    std::fs::write(&file, serde_json::to_string(texts).unwrap()).unwrap();
    let output = Command::new("node")
        // A module passed this way resolves packages from the working directory.
        .args(["--input-type=module", "--eval", include_str!("count.mjs"), "--"])
        .arg(&file)
        .current_dir(dir)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn mermaid(graph: &FlowGraph) -> String {
    let source_url = Some("https://example.com/{file}#L{line}".to_owned());
    let options = DrawOptions { format: Format::Mermaid, source_url, ..DrawOptions::default() };
    draw(graph, &options).unwrap()
}

/// The documented charts, and charts with odd labels, by name.
fn charts() -> Vec<(String, FlowGraph)> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(Path::new(".").join("../../dot"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|file| file.extension().is_some_and(|extension| extension == "dot"))
        .collect();
    files.sort();
    assert!(files.len() >= 6, "{files:?}");
    let documented = files.into_iter().map(|file| {
        let bytes = std::fs::read(&file).unwrap();
        (file.display().to_string(), FlowGraph::from_dot(&bytes, &DotOptions::default()).unwrap())
    });
    documented.chain(LABELS.map(|text| (format!("{text:?}"), labelled(text)))).collect()
}

/// How many nodes, edges and clusters there are.
fn counts(graph: &FlowGraph, text: &str) -> [u64; 3] {
    // The graph's clusters are private to its crate, so count their lines in the output.
    let clusters = text.lines().filter(|line| line.trim_start().starts_with("subgraph c")).count();
    [graph.node_count() as u64, graph.edge_count() as u64, clusters as u64]
}

#[test]
#[ignore = "needs Node and Mermaid: make test-browser"]
fn mermaid_parses_every_chart_to_the_same_graph() {
    let Some(dir) = packages() else { return };
    let charts = charts();
    let texts: Vec<String> = charts.iter().map(|(_, graph)| mermaid(graph)).collect();
    let found = read(&dir, &texts);
    assert_eq!(found.len(), charts.len());
    let mut violations = Vec::new();
    for (((name, graph), text), found) in charts.iter().zip(&texts).zip(&found) {
        let seen = ["boxes", "arrows", "clusters"].map(|key| found[key].as_u64());
        if seen != counts(graph, text).map(Some) {
            violations.push(format!("{name}: {found}\n{text}"));
        }
    }
    assert!(
        violations.is_empty(),
        "{} of {}:\n{}",
        violations.len(),
        charts.len(),
        violations.join("\n")
    );
}

/// Guards against a parser that accepts everything.
#[test]
#[ignore = "needs Node and Mermaid: make test-browser"]
fn mermaid_rejects_invalid_input() {
    let Some(dir) = packages() else { return };
    let right = mermaid(&labelled("x"));
    let wrong =
        [right.replace("\"]", "]"), right.replacen("  end\n", "", 1), "no chart".to_owned()];
    let found = read(&dir, &wrong);
    assert!(found.iter().all(|item| item["refused"].is_string()), "{found:?}");
}

#[test]
#[ignore = "needs Node and Mermaid: make test-browser"]
fn mermaid_finds_the_same_graph_in_a_chart_with_figures() {
    let Some(dir) = packages() else { return };
    let mut texts = Vec::from_iter(charts().iter().map(|(_, graph)| mermaid(graph)));
    texts.push(include_str!("../../../../tests/fuzz/seeds/chart/shapes.mmd").to_owned());

    let with_figures = |text: &String| crate::chart::with_figures(text.as_bytes(), "chart.mmd");
    let annotated = Vec::from_iter(
        texts.iter().map(|text| String::from_utf8(with_figures(text).unwrap()).unwrap()),
    );
    assert!(annotated.iter().filter(|text| text.contains("1× · ")).count() > texts.len() / 2);
    assert_eq!(read(&dir, &annotated), read(&dir, &texts));
}
