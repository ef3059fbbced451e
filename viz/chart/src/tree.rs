//! Connects the recorder to the running tree of the graph crate, which may not know each other.

use std::any::Any;

use raftlens_graph::internal::{ContextTree, RunningTree};
use raftlens_record::model::Span;
use raftlens_record::model::open_spans::{OpenSpans, UNPROVEN_CANCELLATION};
use raftlens_record::model::request_names::ROUTE;
use raftlens_record::recorder::{SinkSnapshot, SpanSink};

/// The tree that a recorder feeds.
#[derive(Clone, Default)]
pub(crate) struct Tree {
    current: RunningTree,
    /// In a test: the tree that version 0.1.4 would have, whose chart may be the stored one.
    released: Option<RunningTree>,
}

/// The trees of all spans so far; `None` without any span.
#[derive(Default)]
pub(crate) struct FinishedTrees {
    pub(crate) current: Option<ContextTree>,
    pub(crate) released: Option<ContextTree>,
}

impl Tree {
    pub(crate) fn for_test() -> Tree {
        Tree { current: RunningTree::default(), released: Some(RunningTree::default()) }
    }
}

impl SpanSink for Tree {
    fn add(&mut self, spans: Vec<Span>, recorder: &dyn OpenSpans) {
        if let Some(released) = &mut self.released {
            let mut spans = spans.clone();
            for span in &mut spans {
                span.attributes.retain(|it| !matches!(&*it.key, ROUTE | UNPROVEN_CANCELLATION));
            }
            released.add(spans, recorder);
        }
        self.current.add(spans, recorder);
    }

    fn boxed_clone(&self) -> Box<dyn SpanSink> {
        Box::new(self.clone())
    }
}

/// Adds the open spans of a snapshot to its copy of the tree.
pub(crate) fn finish(snapshot: SinkSnapshot) -> FinishedTrees {
    let SinkSnapshot { sink, open, recorder, unrecorded, .. } = snapshot;
    let Ok(mut tree) = (sink as Box<dyn Any>).downcast::<Tree>() else {
        return FinishedTrees::default();
    };

    for spans in open {
        tree.add(spans, &*recorder);
    }
    FinishedTrees {
        current: tree.current.finish(&*recorder, unrecorded),
        released: tree.released.and_then(|tree| tree.finish(&*recorder, unrecorded)),
    }
}

#[cfg(test)]
mod tests;
