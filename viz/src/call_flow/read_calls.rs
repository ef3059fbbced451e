//! The chart of the calls of Raft reads, for options that the map does not have. It is a chart of spans like
//! any other, which has only the reads and, unless it has room for more, only their stages.

use raftlens_graph::internal::{StepError, TreeChart};
use raftlens_tracer::analysis::WaitState;
use raftlens_tracer::analysis::spans::wait_label;

use super::{CallFlowError, CallFlowOptions, ProgramFlow};

/// The most nodes that the stages of reads have with their waits and branches. A higher limit asks for functions.
const MAX_STAGE_NODES: usize = 30;

impl ProgramFlow {
    /// Prepares for spans that are all of Raft reads.
    pub(super) fn expect_reads(&mut self, options: &CallFlowOptions) {
        let asks_for_functions = options.max_nodes.is_some_and(|max| max > MAX_STAGE_NODES)
            || options.max_depth.is_some()
            || !options.expand.is_empty();

        self.is_of_reads = true;
        if !asks_for_functions && options.edits.show.is_empty() {
            self.tree.keep_stages(&options.edits);
        }
    }

    /// Grows a chart of reads. A name that only the chart of version 0.1.5 had gives a warning.
    pub(super) fn chart_of_reads(
        &self,
        options: &CallFlowOptions,
    ) -> Result<TreeChart, CallFlowError> {
        let mut options = options.clone();
        let mut warnings = Vec::new();

        loop {
            match self.plain_chart(&options) {
                Err(CallFlowError::Step(StepError::Unknown { name, .. }))
                    if is_only_on_map(&name) && options.edits.remove_step(&name) =>
                {
                    warnings.push(format!(
                        "{name:?} is no recorded step, so it is not drawn; the map of the reads has every wait"
                    ));
                }
                Err(error) => return Err(error),
                Ok(mut chart) => {
                    chart.graph.annotations.warnings.extend(warnings);
                    return Ok(chart);
                }
            }
        }
    }
}

/// Whether a name is that of the response, of a Raft message, or of a wait that only an analysis finds.
fn is_only_on_map(name: &str) -> bool {
    name == "response"
        || name.ends_with(" of a read")
        || name.rsplit(' ').next().is_some_and(|word| word.starts_with("Msg"))
        || WaitState::ALL.iter().any(|state| wait_label(*state) == name)
}
