//! The invariants of the DOT parser for arbitrary bytes. Shared by the fuzz targets and the
//! `fuzz_seeds` test, which needs no fuzzer.

use raftlens_graph::{DotOptions, DrawOptions, FlowGraph, Format, draw};
use raftlens_render::internal::sized;

/// Target names, which are also the names of the seed directories.
pub const TARGETS: [&str; 2] = ["dot", "macros"];

/// Parses `bytes` as DOT and panics if an invariant is broken.
pub fn read(bytes: &[u8]) {
    match FlowGraph::from_dot(bytes, &DotOptions::default()) {
        Err(error) => {
            // A carriage return alone ends a line too.
            let lines = bytes.iter().filter(|byte| matches!(byte, b'\n' | b'\r')).count() + 1;
            // Positions in an included file refer to that file.
            assert!(error.file.is_some() || (1..=lines).contains(&error.line), "{error}");
            assert!(error.column >= 1 && !error.fault.to_string().is_empty(), "{error}");
        }
        Ok(graph) => check(&graph),
    }
}

/// Checks that a graph can be measured and round-trips through DOT.
fn check(graph: &FlowGraph) {
    let room = sized(graph);
    for sized in &room.nodes {
        assert!(sized.size.width.is_finite() && sized.size.height > 0.0, "{:?}", sized.size);
        for port in &sized.ports {
            let (right, bottom) = (port.area.right(), port.area.bottom());
            let is_inside = right <= sized.size.width + 0.5 && bottom <= sized.size.height + 0.5;
            assert!(is_inside && port.area.x >= -0.5 && port.area.y >= -0.5, "{:?}", port.area);
        }
    }
    let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
    let Ok(text) = draw(graph, &options) else { panic!("DOT needs no layout") };
    let again = match FlowGraph::from_dot(text.as_bytes(), &DotOptions::default()) {
        Ok(again) => again,
        Err(error) => panic!("what was written cannot be read: {error}\n{text}"),
    };
    let names = |graph: &FlowGraph| -> Vec<(String, Vec<String>)> {
        graph.nodes().map(|(_, node)| (node.identity.clone(), node.owner.clone())).collect()
    };
    assert_eq!(names(graph), names(&again), "{text}");
    assert_eq!(graph.edge_count(), again.edge_count(), "{text}");
}
