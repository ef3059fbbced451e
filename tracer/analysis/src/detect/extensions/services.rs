//! What the detectors ask the contrib crate for services.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::{Deref, DerefMut, Range};

use raftlens_formats::Threads;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{TraceId, TraceSet};

use crate::attribution::path_breakdown::PathBreakdown;
use crate::detect::paths::path_totals::PathTotals;
use crate::detect::paths::workload::OperationName;
use crate::prepare::attributes::{AttributeIds, Attributes};
use crate::prepare::defects::Defect;
use crate::prepare::wanted::{TraceIds, Wanted};
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::registry::registered;
use crate::requests::reasons::Reasons;

/// The conditions of a search for causes.
#[derive(Debug, Default)]
pub struct Search {
    /// Whether to skip the search for a change point.
    pub is_stationary: bool,
    /// Whether a period or a filter has left out requests.
    pub is_restricted: bool,
    /// Whether findings list their requests.
    pub keeps_requests: bool,
    /// The traces with a slow Raft read that has a specific verdict.
    pub judged_reads: BTreeSet<TraceId>,
    pub defects: Vec<Defect>,
}

/// The rules for every request other than a Raft read or write.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait ServiceDetection: Sync {
    /// Creates a detector with the user's threshold for "slow", if there is one.
    fn start(&self, threshold_ns: Option<u64>, threads: &Threads) -> Box<dyn ServiceDetector> {
        Box::new(())
    }

    /// Explains the slowest request, if there are too few to compare, or the steps of a profile.
    fn explain_few(&self, paths: &mut PathTotals, whole: Option<&TraceSet>) {}
}

impl ServiceDetection for () {}
inventory::collect!(&'static dyn ServiceDetection);

pub(crate) fn services() -> &'static dyn ServiceDetection {
    registered::<dyn ServiceDetection>().unwrap_or(&())
}

pub(crate) fn has_services() -> bool {
    registered::<dyn ServiceDetection>().is_some()
}

/// The detector for one input. Times are in nanoseconds.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait ServiceDetector: Any + Debug + Send + Sync {
    /// Sets the thresholds that a backend computed, by the service and name of the root span.
    fn set_counted_thresholds(&mut self, limits_ns: &[([String; 2], u64)]) {}

    /// Explains only the requests that start in a period; earlier ones are the baseline.
    fn set_period(&mut self, period_ns: Range<u64>) {}

    /// Keeps every request instead of a sample.
    fn keep_all(&mut self) {}

    /// Sets the requests that the sample must have.
    fn prefer(&mut self, wanted: Option<Wanted>) {}

    /// Adds a request with its weight. `median_ns` gives the median latency so far.
    fn add(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        request: (&PathBreakdown, f64),
        attributes: Attributes<'_>,
        median_ns: &dyn Fn() -> u64,
    ) {
    }

    /// Ends the stream. `operations` are in the order of their IDs.
    fn finish(&mut self, operations: &[OperationName], attributes: AttributeIds, median_ns: u64) {}

    /// Makes another input the baseline.
    fn set_baseline(&mut self, baseline: &dyn ServiceDetector) {}

    /// Returns the findings, with the counts of slow and failed requests.
    fn analyze(&self, search: &Search) -> Reasons {
        Reasons::default()
    }

    /// Returns the traces of the sample.
    fn sampled_traces(&self) -> TraceIds {
        TraceIds::default()
    }
}

impl ServiceDetector for () {}

/// The detector for services of this build.
#[derive(Debug)]
pub(crate) struct ServiceState(pub Box<dyn ServiceDetector>);

impl Default for ServiceState {
    fn default() -> ServiceState {
        ServiceState(services().start(None, &Threads::default()))
    }
}

impl Deref for ServiceState {
    type Target = dyn ServiceDetector;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl DerefMut for ServiceState {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}
