//! What the time series of a cluster show: its incidents, and the curves that a timeline draws.

use std::ops::Range;
use std::sync::Arc;

use raftlens_model::ArcStr;

use crate::results::cause::Cause;
use crate::results::changes::{Change, MetricCause, Unit};
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::place::Place;

/// The metrics of one cluster. All values are finite, so equality is total.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MeasuredCluster {
    pub(crate) store: ArcStr,
    /// What tells it from other clusters of the store; empty if there are none.
    pub(crate) name: String,
    pub(crate) members: Vec<ArcStr>,
    /// The analyzed period that has samples; `None` for dumps, which have no time.
    pub(crate) period_ns: Option<Range<u64>>,
    /// The latency of requests, during the largest incident if there is one.
    pub(crate) latency: Option<LatencyChange>,
    /// The number of failed requests in the period, if failures are counted.
    pub(crate) failed: Option<u64>,
    /// Whether the latency of the members' disks is measured.
    pub(crate) has_devices: bool,
    /// The incidents, the largest first.
    pub(crate) incidents: Vec<Arc<MeasuredIncident>>,
    /// What the metrics lack, and changes that are too small for a finding.
    pub(crate) notes: Vec<String>,
    /// The curves of the whole period.
    pub(crate) plot: Option<Plot>,
}

impl Eq for MeasuredCluster {}

impl MeasuredCluster {
    /// Returns whether time series of requests or of disks would have shown a slow member.
    pub(crate) fn has_more_than_guidelines(&self) -> bool {
        self.period_ns.is_some() && (self.latency.is_some() || self.has_devices)
    }
}

/// A statistic of request latency, in seconds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LatencyChange {
    /// Such as `read p99`.
    pub(crate) name: String,
    pub(crate) before: Option<f64>,
    pub(crate) during: f64,
}

/// One cause in metrics, with the episodes in which it acted.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MeasuredIncident {
    pub(crate) store: ArcStr,
    pub(crate) cause: Cause,
    pub(crate) kind: Option<MetricCause>,
    pub(crate) confidence: Confidence,
    pub(crate) headline: String,
    pub(crate) at_fault: Vec<Place>,
    /// Whether the cause is itself a symptom of something that the metrics do not show.
    pub(crate) is_symptom: bool,
    /// The episodes in time order; none for dumps.
    pub(crate) windows_ns: Vec<Range<u64>>,
    /// The latency above the baseline, summed over all requests, in nanoseconds.
    pub(crate) excess_ns: u64,
    /// The changes in the largest episode, the most upstream first.
    pub(crate) changes: Vec<Change>,
    /// The changes that show the cause, as text.
    pub(crate) evidence: Vec<Evidence>,
    pub(crate) notes: Vec<String>,
    pub(crate) help: Vec<String>,
    pub(crate) plot: Option<Plot>,
}

impl Eq for MeasuredIncident {}

impl MeasuredIncident {
    /// Returns whether both are one incident, without comparing their curves.
    pub(crate) fn is_same(&self, other: &MeasuredIncident) -> bool {
        (&self.headline, &self.windows_ns, &self.evidence)
            == (&other.headline, &other.windows_ns, &other.evidence)
    }
}

/// The curves of a timeline: a symptom on top, and one signal in each member's lane.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Plot {
    pub(crate) time_ns: Range<u64>,
    pub(crate) latency: Option<SignalPlot>,
    pub(crate) signal: Option<SignalPlot>,
    pub(crate) members: Vec<MemberEvents>,
}

/// One signal on all members.
#[derive(Clone, Debug, PartialEq)]
pub struct SignalPlot {
    /// The name of the signal, such as `WAL fsync, mean`.
    pub name: String,
    /// The unit of its values.
    pub unit: Unit,
    /// One curve for each member that has the signal.
    pub curves: Vec<MemberCurve>,
}

/// One signal of one member.
#[derive(Clone, Debug, PartialEq)]
pub struct MemberCurve {
    /// The name of the member.
    pub member: String,
    /// The intervals between samples in nanoseconds since the Unix epoch, each with its value.
    pub steps: Vec<(Range<u64>, f64)>,
    /// The value before the incident, if it is known.
    pub before: Option<f64>,
    /// The value during the incident or, without one, in the whole period.
    pub during: Option<f64>,
}

/// What happened to one member, in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct MemberEvents {
    pub(crate) name: String,
    /// Whether it was the leader when the incident began, if that is known.
    pub(crate) is_leader: Option<bool>,
    pub(crate) elected_ns: Vec<u64>,
    /// The intervals in which requests failed on it.
    pub(crate) failures_ns: Vec<Range<u64>>,
    /// The intervals in which it could not be scraped.
    pub(crate) down_ns: Vec<Range<u64>>,
}
