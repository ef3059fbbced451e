//! Connects the recorder to the running tree of the graph crate, which may not know each other.

use std::any::Any;

use raftlens_graph::internal::{ContextTree, RunningTree, Scope};
use raftlens_record::model::assemble::Assembly;
use raftlens_record::model::open_spans::{OpenSpans, UNPROVEN_CANCELLATION};
use raftlens_record::model::redact::Redaction;
use raftlens_record::model::request_names::ROUTE;
use raftlens_record::model::{Span, TraceSet};
use raftlens_record::recorder::{SinkSnapshot, SpanSink};

/// The tree that a recorder feeds.
#[derive(Clone, Default)]
pub(crate) struct Tree {
    current: RunningTree,
    /// In a test: all its spans, which are compared with a stored chart.
    spans: Option<Vec<Span>>,
}

/// The spans so far.
#[derive(Default)]
pub(crate) struct Recording {
    /// Their tree; `None` without any span.
    pub(crate) current: Option<ContextTree>,
    /// In a test: the spans themselves.
    pub(crate) spans: Vec<Span>,
}

impl Tree {
    pub(crate) fn for_test() -> Tree {
        Tree { current: RunningTree::default(), spans: Some(Vec::new()) }
    }
}

impl SpanSink for Tree {
    fn add(&mut self, spans: Vec<Span>, recorder: &dyn OpenSpans) {
        // Few text fields are recorded, but a name such as `otel.name` may hold a URL.
        let mut batch = TraceSet { resources: Vec::new(), spans };
        Redaction::SECRETS.apply(&mut batch);
        let spans = batch.spans;

        if let Some(all) = &mut self.spans {
            all.extend_from_slice(&spans);
        }
        self.current.add(spans, recorder);
    }

    fn boxed_clone(&self) -> Box<dyn SpanSink> {
        Box::new(self.clone())
    }
}

/// Adds the open spans of a snapshot to its copy of the tree.
pub(crate) fn finish(snapshot: SinkSnapshot) -> Recording {
    let SinkSnapshot { sink, open, recorder, unrecorded, .. } = snapshot;
    let Ok(mut tree) = (sink as Box<dyn Any>).downcast::<Tree>() else {
        return Recording::default();
    };

    for spans in open {
        tree.add(spans, &*recorder);
    }
    Recording {
        current: tree.current.finish(&*recorder, unrecorded),
        spans: tree.spans.unwrap_or_default(),
    }
}

/// Returns the tree that version 0.1.5 had for the spans of a test.
pub(crate) fn with_span_names(spans: Vec<Span>) -> Option<ContextTree> {
    let traces = TraceSet { resources: vec![Default::default()], spans };

    let mut tree = ContextTree::default();
    tree.keep_span_names();
    tree.add(&Assembly::new(&traces), &Scope::new(&traces, &Default::default(), |_| true).ok()?);
    Some(tree)
}

/// Returns the tree that version 0.1.4 had for the spans of a test.
pub(crate) fn released(mut spans: Vec<Span>) -> Option<ContextTree> {
    for span in &mut spans {
        span.attributes
            .retain(|attribute| !matches!(&*attribute.key, ROUTE | UNPROVEN_CANCELLATION));
    }

    let mut tree = with_span_names(spans)?;
    tree.use_released_words();
    Some(tree)
}

#[cfg(test)]
mod tests;
