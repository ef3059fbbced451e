//! Connects the recorder to the running tree of the graph crate, which may not know each other.

use std::any::Any;

use raftlens_graph::internal::{ContextTree, RunningTree};
use raftlens_record::model::Span;
use raftlens_record::model::open_spans::OpenSpans;
use raftlens_record::recorder::{FlightRecorder, SinkSnapshot, SpanSink};

/// The tree that a recorder feeds.
#[derive(Clone, Default)]
pub(crate) struct Tree(RunningTree);

impl SpanSink for Tree {
    fn add(&mut self, spans: Vec<Span>, recorder: &dyn OpenSpans) {
        self.0.add(spans, recorder);
    }

    fn boxed_clone(&self) -> Box<dyn SpanSink> {
        Box::new(self.clone())
    }
}

/// The reason that there is no tree.
#[derive(Debug)]
pub(crate) enum NoTree {
    NoSpan,
    /// Another thread has held the tree for seconds.
    Stuck,
}

/// Returns the tree of all spans so far. Those that are open end now.
pub(crate) fn snapshot(recorder: &FlightRecorder) -> Result<ContextTree, NoTree> {
    let SinkSnapshot { sink, open, recorder, lost } =
        recorder.sink_snapshot().ok_or(NoTree::Stuck)?;
    let Tree(mut tree) = *(sink as Box<dyn Any>).downcast().map_err(|_| NoTree::NoSpan)?;

    for spans in open {
        tree.add(spans, &*recorder);
    }
    tree.finish(&*recorder, lost).ok_or(NoTree::NoSpan)
}

#[cfg(test)]
mod tests;
