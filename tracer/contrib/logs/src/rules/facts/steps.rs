//! Adds up the time of the requests of one kind by step.

use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::{Attribution, Logged};
use raftlens_analysis::internal::results::{STORAGE_CALL, StepTime};
use raftlens_model::ArcStr;

use crate::rules::attribution::waits::LoggedWaitExt as _;
use crate::rules::steps::step_name;

/// Maximum number of pairs of a step and a node, as in a time budget. The time of further ones is
/// left to the row for all other steps.
const STEPS_MAX: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// The span name of a step that the log itemizes.
    Logged(ArcStr),
    /// The name of a wait state.
    Wait(&'static str),
}

/// The time in nanoseconds by step, and by the node on which it took place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StepTimes(BTreeMap<(Step, ArcStr), u64>);

impl StepTimes {
    pub(super) fn add(&mut self, request: &Attribution, logged: &Logged) {
        // Where the log names its steps, they keep those names.
        if let Some(waits) = &request.facts.waits {
            for wait in &waits.longest {
                self.add_time((Step::Logged(wait.step.clone()), wait.node(logged)), wait.ns);
            }
            return;
        }

        for (state, ns) in request.by_state().filter(|(_, ns)| *ns > 0) {
            let step = Step::Wait(request.facts.wait_label(state));
            self.add_time((step, logged.node.name.clone()), ns);
        }
    }

    fn add_time(&mut self, key: (Step, ArcStr), ns: u64) {
        if self.0.len() < STEPS_MAX || self.0.contains_key(&key) {
            let total_ns = self.0.entry(key).or_default();
            *total_ns = total_ns.saturating_add(ns);
        }
    }

    /// Returns a row for each step and node, with its name and its time.
    pub(super) fn rows(&self) -> Vec<StepTime> {
        let mut rows = Vec::new();
        for ((step, node), time_ns) in &self.0 {
            let name = match step {
                Step::Logged(step) => format!("{} on {node}", step_name(step)),
                Step::Wait(STORAGE_CALL) => format!("{STORAGE_CALL} from {node}"),
                Step::Wait(label) => format!("{label} on {node}"),
            };
            rows.push(StepTime { name, time_ns: *time_ns });
        }
        rows
    }
}
