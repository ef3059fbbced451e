//! The released renderers that take spans, and analyze them first.

use raftlens_model::{TraceId, TraceSet};

use crate::analysis::Analysis;
use crate::analysis::options::Options;
use crate::show::selection::{Selected, Selection};
use crate::show::sequence::Sequence;

impl Sequence {
    /// Analyzes `traces` and returns the diagram of one of them; `None` if there is no such trace.
    ///
    /// The other traces supply the baseline, the findings and the work that blocked this one.
    pub fn from_trace(traces: &TraceSet, id: TraceId) -> Option<Sequence> {
        Sequence::new(&Analysis::from_traces(traces.clone(), &Options::embedded()), Some(id))
    }

    /// Analyzes `traces` and returns the diagram of the example of the first finding, or else of the
    /// slowest request; `None` if there is no request.
    pub fn from_first_finding(traces: &TraceSet) -> Option<Sequence> {
        Sequence::new(&Analysis::from_traces(traces.clone(), &Options::embedded()), None)
    }
}

impl Selection {
    /// Applies the filter to `traces`.
    pub fn of(&self, traces: &TraceSet) -> Selected {
        let analysis = self.slow.map(|_| Analysis::from_traces(traces.clone(), &self.options()));
        self.apply(traces, analysis.as_ref())
    }
}
