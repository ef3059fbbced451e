//! The invariants of the Rust source reader for arbitrary bytes. Shared by the fuzz target and the
//! `fuzz_source` test, which needs no fuzzer.

use raftlens_callgraph::{CallFlowOptions, FlowOptions, SourceGraph, SourceModel, flow_graph};
use raftlens_graph::{DotOptions, DrawOptions, FlowGraph, Format, draw};

/// Name of the target, and of the directory of seeds.
pub const TARGET: &str = "source";

/// Reads `bytes` as a single-file crate and returns its call graph. Panics if an invariant is
/// broken.
pub fn read(bytes: &[u8]) -> SourceGraph {
    let Ok(dir) = tempfile::tempdir() else { panic!("there is no room for files") };
    let file = dir.path().join("lib.rs");
    assert!(std::fs::write(&file, bytes).is_ok(), "there is no room for files");
    let graph = match SourceGraph::read(std::slice::from_ref(&file)) {
        Ok(graph) => graph,
        // A panic of the reader arrives here as an error, too.
        Err(error) => panic!("a file that is there cannot be read: {error}"),
    };
    check(&graph, bytes);
    let Ok(model) = SourceModel::read(std::slice::from_ref(&file)) else {
        panic!("the second reading failed")
    };
    assert!(graph == *model.graph(), "the same file was read in two ways");
    check_call_flows(&model);
    graph
}

/// The callees and the callers of the last function can be drawn.
fn check_call_flows(model: &SourceModel) {
    let Some(function) = model.graph().functions.last() else { return };
    let name = Some(function.name.clone());
    for ends in [(name.clone(), None), (None, name)] {
        let mut options = CallFlowOptions::default();
        (options.root, options.to) = ends;
        let Ok(flow) = model.call_flow(&options) else { panic!("no chart of {}", function.name) };
        assert!(draw(&flow.graph, &DrawOptions::default()).is_ok(), "{}", function.name);
    }
}

/// Checks that every reported position is inside the file, and that the graph can be drawn.
fn check(graph: &SourceGraph, bytes: &[u8]) {
    let lines = bytes.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
    let count = graph.functions.len();
    for left_out in &graph.left_out {
        let is_inside = (1..=lines).contains(&left_out.line) && left_out.column >= 1;
        assert!(is_inside && !left_out.why.is_empty(), "{left_out}");
    }
    for function in &graph.functions {
        assert!(!function.name.is_empty() && (1..=lines).contains(&function.line), "{function:?}");
    }
    for call in &graph.calls {
        let ends = [Some(call.from), Some(call.to), call.declared];
        assert!(ends.into_iter().flatten().all(|end| end < count), "{call:?}");
        assert!((1..=lines).contains(&call.line), "{call:?}");
    }
    for mention in &graph.mentions {
        assert!(mention.from < count && mention.to < graph.names.len(), "{mention:?}");
    }
    assert!(graph.external.iter().all(|external| external.from < count));
    assert!(graph.unresolved.iter().all(|unresolved| unresolved.from < count));
    let Ok(flow) = flow_graph(graph, &FlowOptions::default()) else {
        panic!("without a root nothing is looked for")
    };
    let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
    let Ok(text) = draw(&flow, &options) else { panic!("DOT needs no layout") };
    match FlowGraph::from_dot(text.as_bytes(), &DotOptions::default()) {
        Ok(again) => assert_eq!(flow.edge_count(), again.edge_count(), "{text}"),
        Err(error) => panic!("what was written cannot be read: {error}\n{text}"),
    }
}
