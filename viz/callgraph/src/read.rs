//! Builds a [`SourceGraph`] from what `raftlens-source` reads.

use raftlens_source::internal::outline::Outlines;
use raftlens_source::internal::read::Source;

use super::SourceGraph;

pub(crate) fn split(source: Source) -> (SourceGraph, Outlines) {
    let mut graph = SourceGraph {
        functions: source.functions,
        names: source.names,
        calls: source.calls,
        mentions: source.mentions,
        external: source.external,
        unresolved: source.unresolved,
        left_out: source.skipped,
        lines: source.lines,
    };
    graph.sort_and_dedup();

    (graph, source.outlines)
}

impl SourceGraph {
    /// Sorts calls by caller and source order, and deduplicates them per line.
    pub(super) fn sort_and_dedup(&mut self) {
        self.calls.sort_by_key(|call| (call.from, call.line, call.to, call.kind, call.is_by_name));
        self.calls.dedup_by_key(|call| (call.from, call.line, call.to, call.kind));
        self.mentions.sort_by_key(|mention| (mention.from, mention.line, mention.to));
        self.mentions.dedup();
        self.external.sort_by(|a, b| (a.from, a.line, &a.name).cmp(&(b.from, b.line, &b.name)));
        self.external.dedup();
        self.unresolved.sort_by(|a, b| (a.from, a.line, &a.text).cmp(&(b.from, b.line, &b.text)));
    }
}
