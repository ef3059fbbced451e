//! The latencies of two groups of calls, which a chart plots beside its graph.

/// One call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    /// The start of the call, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// The duration of the call, in nanoseconds.
    pub duration_ns: u64,
}

/// A named group of calls.
#[derive(Clone, Debug, Default)]
pub struct Series {
    /// The label of the group in the plot.
    pub name: String,
    /// The calls of the group.
    pub samples: Vec<Sample>,
}

/// The form of a plot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlotKind {
    /// A scatter plot of latency against start time.
    OverTime,
    /// A histogram per group, on one latency axis.
    Histograms,
}

/// The latencies of the calls that a finding affects, and of the others.
#[derive(Clone, Debug)]
pub struct Distribution {
    /// The measured quantity, such as `latency of pricing GET /price`.
    pub title: String,
    /// The form of the plot.
    pub kind: PlotKind,
    /// The reference group, then the affected group.
    pub series: [Series; 2],
}
