//! The invariants of the reader of hand-written charts for arbitrary bytes. Shared by the fuzz target and the
//! `fuzz_seeds` test, which needs no fuzzer.

use std::collections::BTreeSet;

use raftlens_check::internal::{ChartFile, CheckOptions, Evidence, Run};
use raftlens_graph::DotOptions;
use raftlens_model::internal::text::with_line_feeds;
use raftlens_model::{Resource, Span, SpanId, TraceId, TraceSet};

/// The name of the target, and of its directory of seeds.
pub const TARGET: &str = "chart";

/// Reads `bytes` in each language, adds figures, and panics if that changes anything of the author's.
pub fn read(bytes: &[u8]) {
    for name in ["chart.mmd", "chart.dot", "chart.md"] {
        let (Some(before), Some(annotated)) = (parse(bytes, name), with_figures(bytes, name))
        else {
            continue;
        };

        let text = String::from_utf8_lossy(&annotated);
        let Some(after) = parse(&annotated, name) else {
            panic!("the figures broke {name}:\n{text}")
        };
        assert_eq!(after.text(), before.text(), "{text}");
        assert_eq!(
            with_figures(&annotated, name).as_ref(),
            Some(&annotated),
            "a second run differs:\n{text}"
        );

        // Other programs read the figures as a part of the chart.
        let Some(before) = parse_as_other_programs(before.text(), name) else { continue };
        let Some(whole) = parse_as_other_programs(&text, name) else {
            panic!("invalid figures in {name}:\n{text}")
        };
        assert_eq!(shapes(&whole), shapes(&before), "{text}");
        assert_eq!(whole.errors.len(), before.errors.len(), "{text}");
    }
}

/// Returns a file with the figures of a run that has a span for each label.
pub fn with_figures(bytes: &[u8], name: &str) -> Option<Vec<u8>> {
    let file = parse(bytes, name)?;
    let nodes = file.charts.iter().flat_map(|chart| &chart.chart.nodes);
    let names = BTreeSet::from_iter(nodes.flat_map(|node| [&node.title, &node.id]));

    let spans = (1_u64..).zip(names).map(|(id, name)| Span {
        trace_id: TraceId(id.into()),
        span_id: SpanId(id),
        name: name.as_str().into(),
        start_ns: id * 2_000,
        end_ns: id * 2_000 + 1_000,
        ..Span::default()
    });
    let traces = TraceSet { resources: vec![Resource::default()], spans: spans.collect() };

    // A file without nodes has no run.
    let run = Run::new(&traces, None).ok();
    let evidence = Evidence::new(None, run.as_ref());
    let findings =
        Vec::from_iter(file.charts.iter().map(|it| it.check(&evidence, CheckOptions::default())));
    file.with_figures(&findings).map(String::into_bytes)
}

fn parse(bytes: &[u8], name: &str) -> Option<ChartFile> {
    let text = with_line_feeds(String::from_utf8_lossy(bytes).into_owned());
    ChartFile::read(&text, &DotOptions { file: Some(name.into()), ..DotOptions::default() }).ok()
}

/// Parses a chart in which no comment means anything: neither those around the figures, nor a binding.
fn parse_as_other_programs(text: &str, name: &str) -> Option<ChartFile> {
    parse(text.replace("raftlens", "raftlenz").as_bytes(), name)
}

/// Returns the numbers of nodes and edges of each chart, and the frames of its nodes.
fn shapes(file: &ChartFile) -> Vec<(usize, Vec<Vec<String>>)> {
    let charts = file.charts.iter().map(|chart| &chart.chart);
    charts
        .map(|it| (it.edges.len(), it.nodes.iter().map(|node| node.owner.clone()).collect()))
        .collect()
}
