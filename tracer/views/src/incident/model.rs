//! The content of an incident timeline, without coordinates.

use std::cmp::Reverse;
use std::ops::Range;

use raftlens_analysis::Place;
use raftlens_analysis::internal::results::{DateStyle, SignalPlot};
use raftlens_analysis::internal::stats::{Peaks, RequestsByOutcome};
use raftlens_model::TraceId;
use raftlens_model::sketch::Sketch;

use crate::request_view::Emphasis;

/// Request latency above lanes, on one time axis in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default)]
pub struct Incident {
    pub title: String,
    pub subtitle: Vec<String>,
    /// For each series with failed requests, their number and their errors.
    pub failures: Vec<String>,
    /// The period that is drawn; empty for dumps, which have no timestamps.
    pub time_ns: Range<u64>,
    /// The parts of its date that the input states.
    pub date_style: DateStyle,
    /// The requests of the finding, of other findings, and the rest, as far as there are any.
    pub requests: Vec<Requests>,
    /// The mean latency of each member, if metrics have it.
    pub latency: Option<SignalPlot>,
    /// The signal in the lanes of the members, if they draw metrics.
    pub signal: Option<SignalPlot>,
    /// The whole range of the input, if the timeline shows one incident in it.
    pub overview: Option<Overview>,
    /// The episodes of the finding.
    pub episodes: Vec<Range<u64>>,
    pub lanes: Vec<Lane>,
    /// What a [`MarkKind::Bar`] is, such as `fsync`.
    pub measure: &'static str,
    /// The length from which a bar counts as slow, in nanoseconds.
    pub limit_ns: Option<u64>,
    /// What was not observed or not drawn.
    pub notes: Vec<String>,
}

/// The latency in a whole range, with every incident.
#[derive(Clone, Debug)]
pub struct Overview {
    pub time_ns: Range<u64>,
    pub plot: OverviewPlot,
    /// The period and the label of each incident; the first is the one that the timeline shows.
    pub incidents: Vec<(Range<u64>, &'static str)>,
}

/// The latency that an [`Overview`] shows.
#[derive(Clone, Debug)]
pub enum OverviewPlot {
    /// The time series of each member.
    Series(SignalPlot),
    /// Single requests, as in [`Incident::requests`].
    Requests(Vec<Requests>),
}

/// One request of the latency plot.
#[derive(Clone, Debug)]
pub struct Dot {
    pub time_ns: Range<u64>,
    pub trace: TraceId,
    pub has_failed: bool,
}

/// One series of the latency plot.
#[derive(Clone, Debug)]
pub struct Requests {
    pub name: &'static str,
    pub emphasis: Emphasis,
    /// The latencies of all.
    pub latencies: Sketch,
    /// Up to a few thousand of them, with the slowest of each moment.
    pub dots: Vec<Dot>,
    /// The latencies of those that failed.
    pub failed: Sketch,
    /// The name of each error with its number of requests, the most frequent first. A name may be empty.
    pub(super) errors: Vec<(String, u64)>,
}

impl Requests {
    /// Returns the series of the finding, of other findings and of the rest, without empty ones.
    pub(super) fn series(all: [RequestsByOutcome; 3]) -> Vec<Requests> {
        let is_alone = all[0].is_empty() && all[1].is_empty();
        let kinds = [
            ("this finding", Emphasis::Finding),
            ("other findings", Emphasis::Critical),
            (if is_alone { "all" } else { "others" }, Emphasis::Context),
        ];

        let mut series = Vec::new();
        for ((name, emphasis), requests) in kinds.into_iter().zip(all) {
            if !requests.is_empty() {
                series.push(Requests::new(name, emphasis, requests));
            }
        }
        series
    }

    fn new(name: &'static str, emphasis: Emphasis, requests: RequestsByOutcome) -> Requests {
        let (mut failed, mut errors) = (Peaks::scatter(), Vec::new());
        for (error, peaks) in requests.failed {
            failed.merge(&peaks);
            errors.push((error, peaks.lengths.count()));
        }
        errors.sort_by_key(|(error, count)| (error.is_empty(), Reverse(*count)));

        let mut dots = Vec::new();
        for (peaks, has_failed) in [(&requests.succeeded, false), (&failed, true)] {
            for peak in peaks.iter() {
                dots.push(Dot { time_ns: peak.period(), trace: peak.trace_id, has_failed });
            }
        }

        let mut latencies = requests.succeeded.lengths;
        latencies.merge(&failed.lengths);
        Requests { name, emphasis, latencies, dots, failed: failed.lengths, errors }
    }
}

/// A member, a link, or an operation of a service.
#[derive(Clone, Debug, Default)]
pub struct Lane {
    pub name: String,
    /// The second line of its name, such as `leader`; may be empty.
    pub role: String,
    pub place: Option<Place>,
    /// The operation, on the lane of a service.
    pub operation: Option<String>,
    /// The resource attribute and the value that identify it, if its service has several instances.
    pub instance: Option<(&'static str, String)>,
    /// What is wrong with it; empty if it is not at fault.
    pub fault: String,
    /// Its metrics, and the log lines without a mark.
    pub details: Vec<String>,
    pub marks: Vec<Mark>,
    /// The lengths of all that its bars stand for.
    pub lengths: Sketch,
    /// The periods in which it recorded nothing.
    pub unobserved: Vec<Range<u64>>,
}

impl Lane {
    pub fn is_at_fault(&self) -> bool {
        !self.fault.is_empty()
    }
}

/// An interval or a moment on a lane.
#[derive(Clone, Debug)]
pub struct Mark {
    pub time_ns: Range<u64>,
    /// The time that the height of a bar shows, if that is only a part of it, in nanoseconds.
    pub part_ns: Option<u64>,
    pub kind: MarkKind,
    /// Whether it shows the finding.
    pub is_cause: bool,
    /// Whether its time or its place was concluded, and not recorded.
    pub is_inferred: bool,
    /// Its text; empty for most.
    pub label: String,
}

impl Mark {
    pub(super) fn new(time_ns: Range<u64>, kind: MarkKind) -> Mark {
        Mark {
            time_ns,
            part_ns: None,
            kind,
            is_cause: false,
            is_inferred: false,
            label: String::new(),
        }
    }
}

/// The shape of a [`Mark`], in the order of drawing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MarkKind {
    /// The peers of the member missed its messages.
    Silence,
    /// The wait of a request that blames the lane, or the outage that it met.
    Wait,
    /// An fsync, where the bars measure something else.
    Fsync,
    /// The repeated calls of one request together, with the wait before them.
    Series,
    /// One of the [`Incident::measure`]; its height shows its length.
    Bar,
    /// A stall, where the bars measure something else.
    Stall,
    /// The end of a failed call.
    Failure,
    /// A log line, or the restart of a traced store.
    Event,
    /// The member became the leader.
    Election,
}
