//! Finds a store that does not pass on the trace context, so that its reads lack the stages on the Raft thread.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Span, TraceId, TraceSet};

use super::{Defect, DefectKind};
use crate::prepare::roles::Role;

/// Returns the defect if reads waited for a quorum or for the Raft thread, and none has its `propose`.
pub fn cut_off_stages(traces: &TraceSet) -> Option<Defect> {
    let with_role = |role: StageRole| {
        let name = role.name();
        traces.spans.iter().filter(move |span| *span.name == *name)
    };
    let traces_with = |role| -> HashSet<TraceId, RandomState> {
        with_role(role).map(|span| span.trace_id).collect()
    };

    // A read that failed may have been refused before it was proposed.
    let routed = traces_with(StageRole::Route);
    let was_proposed = |read: &&Span| {
        routed.contains(&read.trace_id) && read.has(Key::Mailbox) && !read.has_failed()
    };
    let retries =
        traces.spans.iter().filter(|span| Role::from_span(*span) == Some(Role::RetryAttempt));
    let reads: Vec<&Span> =
        with_role(StageRole::Request).chain(retries).filter(was_proposed).collect();
    let longest = reads.iter().max_by_key(|read| (read.duration_ns(), read.trace_id))?;

    let proposed = traces_with(StageRole::Propose);
    if reads.iter().any(|read| proposed.contains(&read.trace_id)) {
        return None;
    }

    Some(Defect {
        kind: DefectKind::CutOffStages,
        operation: longest.name.to_string(),
        description:
            "the traces of reads end at route, without propose and apply_reads, because the \
                      trace context is not passed to the Raft thread"
                .to_owned(),
        count: reads.len() as u64,
        example: longest.trace_id,
        size_ns: longest.duration_ns(),
    })
}
