//! Finds the spans and attributes that a store with TiKV's stage names leaves out, so that its waits are unknown.
//!
//! A crash or a full recorder may take some from any store. So one counts as missing only if no read has it.

use foldhash::HashMap;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Span, TraceId, TraceSet};

use crate::results::gap::Gap;

/// The number of reads or spans that need something, and that have it.
#[derive(Default)]
struct Need {
    needed: usize,
    found: usize,
}

impl Need {
    fn add(&mut self, is_found: bool) {
        self.needed += 1;
        self.found += usize::from(is_found);
    }

    fn is_missing(&self) -> bool {
        self.needed > 0 && self.found == 0
    }
}

/// A served read, and the stages in its trace.
struct ServedRead<'a> {
    root: &'a Span,
    /// Whether it has a read mode. After a retry, that is on its last attempt.
    has_mode: bool,
    has_route: bool,
    has_propose: bool,
    has_apply_reads: bool,
}

/// Returns a gap for each span or attribute of the five stages that the served reads need and lack.
pub fn missing_stages(traces: &TraceSet) -> Vec<Gap> {
    let mut reads = served_reads(traces);
    if reads.is_empty() {
        return Vec::new();
    }

    let [mut mailbox, mut applied_index, mut quorum] = std::array::from_fn(|_| Need::default());
    for span in &traces.spans {
        if span.has(Key::Mode)
            && let Some(read) = reads.get_mut(&span.trace_id)
        {
            read.has_mode = true;
        }

        let Some(role) = StageRole::of(&span.name) else { continue };
        let Some(read) = reads.get_mut(&span.trace_id) else { continue };
        match role {
            StageRole::Route => read.has_route = true,
            StageRole::Propose => {
                read.has_propose = true;
                mailbox.add(span.has(Key::Mailbox));
            }
            StageRole::ApplyReads => {
                read.has_apply_reads = true;
                applied_index.add(span.has(Key::AppliedIndex));

                // Under a lease, a read waits for no quorum.
                if matches!(read.root.text("read.mode"), None | Some("read_index" | "read_quorum"))
                {
                    quorum.add(span.has(Key::Quorum));
                }
            }
            _ => {}
        }
    }

    // A read with a mode may have ended early under a lease, or lost its trace context, which is another defect.
    let [mut propose, mut apply_reads] = std::array::from_fn(|_| Need::default());
    for read in reads.values().filter(|read| !read.has_mode || read.has_apply_reads) {
        if read.has_route {
            propose.add(read.has_propose);
        }
        if read.has_propose {
            apply_reads.add(read.has_apply_reads);
        }
    }

    let needs = [
        (propose, "the span propose", "the waits after route are unknown"),
        (mailbox, "wait.mailbox_ns on propose", "the mailbox wait is unknown"),
        (apply_reads, "the span apply_reads", "the waits after propose are unknown"),
        (applied_index, "raft.applied_index on apply_reads", "the waits after propose are unknown"),
        (quorum, "wait.quorum_ns on apply_reads", "the quorum wait is unknown"),
    ];
    let missing = needs.into_iter().filter(|(need, ..)| need.is_missing());
    missing.map(|(_, what, effect)| Gap::missing_from_stages(what, effect)).collect()
}

fn served_reads(traces: &TraceSet) -> HashMap<TraceId, ServedRead<'_>> {
    let name = StageRole::Request.name();
    let mut reads = HashMap::default();

    for root in traces.spans.iter().filter(|span| *span.name == *name) {
        if !root.has_failed() && !root.has(Key::WaitsIn) {
            let read = ServedRead {
                root,
                has_mode: false,
                has_route: false,
                has_propose: false,
                has_apply_reads: false,
            };
            reads.insert(root.trace_id, read);
        }
    }
    reads
}
