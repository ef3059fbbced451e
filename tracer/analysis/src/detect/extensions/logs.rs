//! What the detectors ask the contrib crate for logs.

use std::any::Any;
use std::fmt::Debug;
use std::ops::{Deref, DerefMut, Range};

use raftlens_model::{ArcStr, TraceId, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::attribution::timeline::history::History;
use crate::prepare::period::Moment;
use crate::registry::registered;
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;
use crate::results::logs::NodeBreakdown;

/// The rules for logged requests.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogDetection: Sync {
    /// Creates the detector for one judge.
    fn detector(&self) -> Box<dyn LogDetector> {
        Box::new(())
    }

    /// Returns the node on which a logged request spent its longest time in a wait state.
    fn wait_place(&self, facts: &Facts, state: WaitState) -> Option<ArcStr> {
        None
    }

    /// Returns whether a wait state is a client's whole call to its store.
    fn is_storage_call(&self, facts: &Facts, state: WaitState) -> bool {
        false
    }

    /// Returns whether a request is from the log of a store's client, and so is judged after the store's own.
    fn is_of_caller(&self, request: &Attribution) -> bool {
        false
    }
}

impl LogDetection for () {}
inventory::collect!(&'static dyn LogDetection);

pub(crate) fn logs() -> &'static dyn LogDetection {
    registered::<dyn LogDetection>().unwrap_or(&())
}

/// The events of the logs. The judge of reads and that of writes each have their own instance.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogDetector: Any + Debug + Send + Sync {
    /// Sets the user's threshold for "slow", in nanoseconds.
    fn set_threshold(&mut self, threshold_ns: Option<u64>) {}

    /// Reports only on a period, in nanoseconds since the Unix epoch.
    fn set_period(&mut self, period_ns: &Range<u64>) {}

    /// Sets the time whose incident comes first.
    fn set_moment(&mut self, at: Option<Moment>) {}

    /// Prepares the events so far for the verdicts on a block of requests.
    fn prepare(&mut self) {}

    /// Explains and counts a slow request, if it is logged. One whose cause `is_kept` rejects may lack evidence.
    fn judge(
        &mut self,
        request: &Attribution,
        is_kept: &dyn Fn(Cause) -> bool,
    ) -> Option<Explanation> {
        None
    }

    /// Drops what it has kept for a request that is judged.
    fn forget(&mut self, trace: TraceId) {}

    /// Returns the name of the leader at the start of a logged request.
    fn leader(&self, request: &Attribution) -> Option<ArcStr> {
        None
    }

    /// Adds every node that has a log or metrics to the timelines.
    fn add_history(&self, history: &mut History) {}

    /// Returns the figures of those nodes.
    fn node_breakdown(&self) -> NodeBreakdown {
        NodeBreakdown::default()
    }

    /// Returns the diagnosis of the slowest request with a cause.
    fn slowest_diagnosis(&self, cause: Cause) -> Option<Diagnosis> {
        None
    }

    /// Returns a warning for each part of the input that exceeds a limit.
    fn input_warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

impl LogDetector for () {}

/// The detector for logs of this build.
#[derive(Debug)]
pub struct LogState(pub Box<dyn LogDetector>);

impl Default for LogState {
    fn default() -> LogState {
        LogState(logs().detector())
    }
}

impl Deref for LogState {
    type Target = dyn LogDetector;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl DerefMut for LogState {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}
