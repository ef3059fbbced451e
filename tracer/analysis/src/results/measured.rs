//! What the metrics of a cluster show: its incidents, and the curves that a timeline draws.

use std::ops::Range;
use std::sync::Arc;

use raftlens_model::ArcStr;

use crate::results::causality::{Outcomes, Rejected};
use crate::results::cause::Cause;
use crate::results::changes::{Change, Unit};
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::place::Place;
use crate::results::read_budget::ReadBudget;

/// The metrics of one cluster. All values are finite, so equality is total.
#[derive(Clone, Debug, PartialEq)]
pub struct MeasuredCluster {
    pub store: ArcStr,
    /// What tells it from other clusters of the store; empty if there are none.
    pub name: String,
    pub members: Vec<MeasuredMember>,
    /// The analyzed period that has samples; `None` for dumps, which have no time.
    pub period_ns: Option<Range<u64>>,
    /// The latency of requests in that period.
    pub latency: Option<Latency>,
    /// The parts of the range in which no member has samples, in time order.
    pub blind_ns: Vec<Range<u64>>,
    /// Whether the last of them lasts to the end of the range.
    pub has_blind_end: bool,
    /// The number of failed requests in the period, if failures are counted.
    pub failed: Option<u64>,
    /// The incidents, the most [urgent](MeasuredIncident::urgency) first.
    pub incidents: Vec<Arc<MeasuredIncident>>,
    /// What the metrics lack, and changes that are too small for a finding.
    pub notes: Vec<String>,
    /// The curves of the whole period.
    pub plot: Option<Plot>,
}

impl Eq for MeasuredCluster {}

/// The figures of one member in the analyzed period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MeasuredMember {
    pub name: ArcStr,
    /// Its latencies, their tails and its counters of trouble, each as text.
    pub facts: Vec<String>,
    /// Whether any of these shows slow or failed requests.
    pub has_trouble: bool,
}

/// A statistic of request latency, in seconds.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub struct LatencyChange {
    /// Such as `read p99`.
    pub name: String,
    /// Its value before the incident, if the input has that time.
    pub before: Option<f64>,
    /// Its value during the incident.
    pub during: f64,
}

/// A statistic of request latency, with its values as precisely as they are known.
#[derive(Clone, Debug, PartialEq)]
pub struct Latency {
    pub change: LatencyChange,
    /// Such as `<= 25 ms -> <= 1 s`: a percentile is known only to its bucket.
    pub text: String,
    /// Whether it is the same as before, as far as it is known.
    pub is_unchanged: bool,
}

/// When an incident ended, relative to the end of the analyzed period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recency {
    Past,
    JustEnded,
    Ongoing,
}

/// One period in which requests suffered from one cause.
#[derive(Clone, Debug, PartialEq)]
pub struct MeasuredIncident {
    /// The number of its finding, which the incidents of one cluster, cause and place share.
    pub finding: usize,
    pub store: ArcStr,

    // What.
    pub id: Cause,
    pub headline: String,
    /// The headline without its figures, for a list.
    pub title: String,
    /// Whether the cause is itself a symptom of something that the metrics do not show.
    pub is_symptom: bool,
    /// Whether it rests on a value that is too high for any cluster, and on no change.
    pub is_guideline: bool,
    /// Whether it is a lasting state that clients did not notice for most of its time.
    pub is_condition: bool,
    /// Whether it is such a state, and a current incident began during it.
    pub is_background: bool,

    // Where and when.
    pub at_fault: Vec<Place>,
    /// The members in those places, the most suspect first.
    pub members: Vec<ArcStr>,
    /// `None` for dumps.
    pub period_ns: Option<Range<u64>>,
    /// The parts of a condition in which requests suffered; `None` if any part may have.
    pub harmed_ns: Option<Vec<Range<u64>>>,
    pub recency: Recency,
    /// Whether it is at the time that the user asked about.
    pub is_selected: bool,

    // How much.
    /// The latency above the baseline, summed over all requests, in nanoseconds.
    pub excess_ns: u64,
    /// The same, with a timeout for each failed request.
    pub harm_ns: u64,
    /// The longest request that it can explain, in nanoseconds.
    pub reach_ns: u64,
    pub latency: Option<Latency>,
    /// The number of failed requests, if failures are counted.
    pub failed: Option<u64>,

    // How sure.
    pub confidence: Confidence,
    /// The tests of its cause; `None` without one.
    pub outcomes: Option<Outcomes>,
    /// The more upstream candidates that failed a test.
    pub rejected: Vec<Rejected>,

    // Evidence and advice.
    /// The time of each kind of read by stage, the most harmed first; empty if the store has none.
    pub budgets: Vec<ReadBudget>,
    /// The changes, the most upstream first.
    pub changes: Vec<Change>,
    /// The changes that show the cause, as text.
    pub evidence: Vec<Evidence>,
    pub notes: Vec<String>,
    /// The key of the store's advice, if that is not the cause. It applies if `help` is empty.
    pub topic: Option<&'static str>,
    pub help: Vec<String>,
    pub plot: Option<Plot>,
}

impl Eq for MeasuredIncident {}

impl MeasuredIncident {
    /// Returns its rank: what was asked about, what is going on, and then what did the most harm.
    pub fn urgency(&self) -> (bool, Recency, u64) {
        let recency = if self.is_background { Recency::Past } else { self.recency };
        (self.is_selected, recency, self.harm_ns)
    }

    /// Says how its cause fared in the tests, and why each more upstream candidate was rejected.
    pub fn tests(&self) -> impl Iterator<Item = String> {
        let own = self
            .outcomes
            .iter()
            .map(|outcomes| format!("tests of {}: {outcomes}", self.id.as_str()));
        own.chain(self.rejected.iter().map(ToString::to_string))
    }

    /// Returns whether it names what changed, so that logged requests and events are its symptoms.
    pub fn is_root_cause(&self) -> bool {
        !self.is_symptom && !self.is_guideline
    }

    /// Returns whether a period is in or near it. Dumps may cover any time.
    pub fn is_near(&self, period_ns: &Range<u64>) -> bool {
        match &self.harmed_ns {
            Some(harmed_ns) => harmed_ns.iter().any(|own_ns| is_near(own_ns, period_ns)),
            None => self.period_ns.as_ref().is_none_or(|own_ns| is_near(own_ns, period_ns)),
        }
    }
}

/// Returns whether something that was logged in `logged_ns` belongs to an incident in `incident_ns`.
pub fn is_near(incident_ns: &Range<u64>, logged_ns: &Range<u64>) -> bool {
    /// A request is counted when it ends, and etcd gives up on it after this many nanoseconds.
    const REQUEST_TIMEOUT_NS: u64 = 7_000_000_000;

    incident_ns.start.saturating_sub(REQUEST_TIMEOUT_NS) <= logged_ns.end
        && logged_ns.start <= incident_ns.end.saturating_add(REQUEST_TIMEOUT_NS)
}

/// The curves of a timeline: a symptom on top, and one signal in each member's lane.
#[derive(Clone, Debug, PartialEq)]
pub struct Plot {
    pub time_ns: Range<u64>,
    pub latency: Option<SignalPlot>,
    pub signal: Option<SignalPlot>,
    /// The share of failed requests in a whole period, if any failed.
    pub failures: Option<SignalPlot>,
    pub members: Vec<MemberEvents>,
    /// The plot of each of an incident's changes, in their order.
    pub changes: Vec<Option<Arc<SignalPlot>>>,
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
pub struct MemberEvents {
    pub name: String,
    /// Whether it was the leader when the incident began, if that is known.
    pub is_leader: Option<bool>,
    pub elected_ns: Vec<u64>,
    /// The intervals in which requests failed on it.
    pub failures_ns: Vec<Range<u64>>,
    /// The intervals in which it could not be scraped.
    pub down_ns: Vec<Range<u64>>,
}
