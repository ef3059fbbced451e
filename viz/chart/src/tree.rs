//! Connects the recorder to the running tree of the graph crate, which may not know each other.

use std::any::Any;

use raftlens_graph::internal::{ContextTree, RunningTree};
use raftlens_model::internal::open_spans::OpenSpans;
use raftlens_record::internal::{SinkSnapshot, SpanSink};
use raftlens_record::model::redact::Redaction;
use raftlens_record::model::{Span, TraceSet};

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

#[cfg(test)]
mod tests;
