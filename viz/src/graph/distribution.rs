//! The latencies of two groups of calls, which a chart plots beside its graph.

/// One call: its start since the Unix epoch and its duration, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sample {
    pub(crate) start_ns: u64,
    pub(crate) duration_ns: u64,
}

/// A named group of calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    pub(crate) name: String,
    pub(crate) samples: Vec<Sample>,
}

/// The form of a plot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PlotKind {
    /// A scatter plot of latency against start time.
    OverTime,
    /// A histogram per group, on one latency axis.
    Histograms,
}

/// The latencies of the calls that a finding affects, and of the others.
#[derive(Clone, Debug)]
pub(crate) struct Distribution {
    /// The measured quantity, such as `latency of pricing GET /price`.
    pub(crate) title: String,
    pub(crate) kind: PlotKind,
    /// The reference group, then the affected group.
    pub(crate) series: [Series; 2],
}
