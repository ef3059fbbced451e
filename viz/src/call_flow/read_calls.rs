//! The chart of the calls of Raft reads, for options that the map does not have. It is a chart of spans like
//! any other, which has only the reads and, unless it has room for more, only their stages.

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::results::wait_label;
use raftlens_graph::internal::{ContextId, Scope, StepError, TreeChart};
use raftlens_model::internal::assemble::Assembly;
use raftlens_tracer::analysis::WaitState;

use super::{CallFlowError, CallFlowOptions, ProgramFlow, Waits};

/// The most nodes that the stages of reads have with their waits and branches. A higher limit asks for functions.
const MAX_STAGE_NODES: usize = 30;
/// The name under which version 0.1.5 collapsed the functions without room. A recipe may expand it.
const FORMER_GROUP: &str = "other nodes";

/// Some Raft reads or writes, with the spans around them.
pub(super) struct Reads<'a> {
    /// It has the repairs of the analysis.
    pub(super) assembly: &'a Assembly<'a>,
    pub(super) scope: Scope<'a>,
    /// The indices of their root spans.
    pub(super) roots: Vec<usize>,
    pub(super) waits: Waits<'a>,
    /// Whether they are a chunk of a stream.
    pub(super) is_chunk: bool,
}

impl ProgramFlow {
    /// Prepares for spans that are all of Raft reads.
    pub(super) fn expect_reads(&mut self, options: &CallFlowOptions) {
        let asks_for_functions = options.max_nodes.is_some_and(|max| max > MAX_STAGE_NODES)
            || options.max_depth.is_some()
            || !options.expand.is_empty()
            || options.is_outline;

        if !asks_for_functions && options.edits.show.is_empty() {
            self.tree.keep_stages(&options.edits);
        }
    }

    /// Adds some reads with the shares of their waits. Returns the root span and the context of each.
    pub(super) fn add_reads(&mut self, mut reads: Reads<'_>) -> Vec<(usize, ContextId)> {
        let traces = reads.assembly.traces();
        reads.scope.select_below(traces, reads.roots.clone());

        let recorded = Assembly::new(traces);
        let contexts = match reads.is_chunk {
            true => self.tree.add_chunk(&recorded, &reads.scope),
            false => self.tree.add(&recorded, &reads.scope),
        };
        self.add_stages(traces, &reads.scope, &|at| contexts.get(at));

        let roots = reads.roots.iter().filter_map(|at| Some((*at, contexts.get(*at)?)));
        let roots = Vec::from_iter(roots);
        for (at, root) in roots.iter().copied() {
            if let Some(read) = (reads.waits)(reads.assembly, at) {
                self.add_shares(root, &read);
            }
        }
        roots
    }

    /// Adds the time of a read as the report divides it. Only a recorded wait has a node for its part.
    fn add_shares(&mut self, root: ContextId, read: &Attribution) {
        let has_leader_lease = read.facts.mode.as_deref() == Some("replica_lease");
        for (state, ns) in read.by_state() {
            let is_lease_wait = state == WaitState::Quorum && has_leader_lease;
            let title = if is_lease_wait { "leader lease wait" } else { wait_label(state) };

            // A logged request has no spans, and its waits are all that it says.
            let wait = match read.facts.logged {
                Some(_) if ns > 0 => {
                    Some(self.tree.add_logged_wait(root, read.facts.wait_label(state), ns))
                }
                _ => self.tree.wait_of(root, title),
            };
            self.tree.add_path_time(wait, ns, false);
        }
    }

    /// Grows a chart of reads. A name that only the chart of version 0.1.5 had gives a warning.
    pub(super) fn chart_of_reads(
        &self,
        options: &CallFlowOptions,
    ) -> Result<TreeChart, CallFlowError> {
        let mut options = options.clone();
        let mut warnings = Vec::new();
        options.expand.retain(|name| name != FORMER_GROUP);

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
