//! Checks of generated charts, and the fuzz target of written ones on its seeds and on seeded mutations.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../../../../tests/fuzz/src/chart.rs"]
#[allow(unreachable_pub, reason = "it is a crate of its own for the fuzzer")]
mod chart;
#[path = "../../../graph/tests/drawing/labelled.rs"]
mod labelled;
mod mermaid_parser;
#[path = "../../../graph/tests/drawing/mutated.rs"]
mod mutated;

use raftlens_callgraph::{CallFlowOptions, SourceModel};
use raftlens_check::internal::{ChartFile, Evidence};
use raftlens_graph::{DrawOptions, Format, draw};

/// The number of mutations.
const ROUNDS: usize = 4_000;

#[test]
fn a_chart_of_source_saved_as_dot_passes_the_check() {
    let directory = tempfile::tempdir().unwrap();
    let source = include_str!("../../../callgraph/src/call_flow/tests/bakery.txt");
    std::fs::write(directory.path().join("lib.rs"), source).unwrap();
    let model = SourceModel::read(&[directory.path().to_owned()]).unwrap();

    let name = |name: &str| (!name.is_empty()).then(|| name.to_owned());
    for (root, to) in [("Shop::take", ""), ("start", ""), ("Shop::ring", "greet"), ("", "brown")] {
        let mut options = CallFlowOptions::default();
        (options.root, options.to) = (name(root), name(to));
        let graph = model.call_flow(&options).unwrap().graph;
        let dot =
            draw(&graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() }).unwrap();

        let file = ChartFile::read(&dot, &Default::default()).unwrap();
        let evidence = Evidence::new(Some(&model), None);
        assert_eq!(file.charts[0].check(&evidence, Default::default()).report.faults, []);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn any_written_chart_keeps_its_text_or_is_rejected_long_test() {
    let mermaid = [
        "-->",
        "-.->",
        "---",
        "&",
        "(",
        ")",
        "@{",
        "%%",
        "`",
        "end\n",
        "subgraph ",
        "\r\n",
        "> ",
        "```\n",
    ];
    let dictionary = [&mutated::DOT_TOKENS[..], &mermaid].concat();
    mutated::replay(chart::TARGET, &dictionary, ROUNDS, chart::read);
}
