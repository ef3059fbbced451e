//! Critical paths as call stacks, for the flame graph. A Raft read has its wait states instead.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_analysis::internal::attribution::{Attribution, RequestSteps};
use raftlens_model::internal::assemble::Assembly;

use super::document::DocumentFrame;

/// Maximum number of distinct stacks, and their depth; beyond these, time goes to the caller.
const MAX_FRAMES: usize = 20_000;
const MAX_DEPTH: usize = 64;

/// The distinct stacks of all requests. A parent comes before its children.
#[derive(Clone, Debug, Default)]
pub(super) struct Frames {
    pub(super) list: Vec<DocumentFrame>,
    ids: HashMap<DocumentFrame, u32>,
}

impl Frames {
    /// Returns the number of a stack, or that of its parent if there are too many.
    fn intern(&mut self, frame: DocumentFrame) -> u32 {
        if let Some(known) = self.ids.get(&frame) {
            return *known;
        }
        let (DocumentFrame::Call(parent, _) | DocumentFrame::Wait(parent, ..)) = frame;
        match u32::try_from(parent) {
            Ok(parent) if self.list.len() >= MAX_FRAMES => parent,
            _ => {
                self.ids.insert(frame, self.list.len() as u32);
                self.list.push(frame);
                self.list.len() as u32 - 1
            }
        }
    }

    /// Returns the nanoseconds of a read in each wait state, below its `operation`.
    pub(super) fn add_read(&mut self, read: &Attribution, operation: u32) -> Vec<(u32, u64)> {
        let root = self.intern(DocumentFrame::Call(-1, operation)) as i32;
        let waits = read.by_state().filter(|(_, ns)| *ns > 0);
        waits
            .map(|(state, ns)| {
                (
                    self.intern(DocumentFrame::Wait(root, operation, read.facts.wait_label(state))),
                    ns,
                )
            })
            .collect()
    }

    /// Returns the self time of each stack on a critical path, in nanoseconds. `operations` has the
    /// operation of each span.
    pub(super) fn add_path(
        &mut self,
        assembly: &Assembly<'_>,
        steps: &RequestSteps,
        operations: &[u32],
    ) -> Vec<(u32, u64)> {
        let path = &steps.path;
        let operation = |span: usize| operations.get(span).copied().unwrap_or_default();
        let root = (self.intern(DocumentFrame::Call(-1, operation(path.root))), 0);
        // The stack and depth of each span.
        let mut known: HashMap<usize, (u32, usize)> = HashMap::new();
        known.insert(path.root, root);
        let mut times = Vec::new();
        for (step, wait) in steps.iter() {
            let span = step.span;
            let ancestors = std::iter::successors(Some(span), |span| assembly.parent(*span));
            let new: Vec<usize> = ancestors.take_while(|span| !known.contains_key(span)).collect();
            let parent = new.last().map_or(Some(span), |top| assembly.parent(*top));
            // A span that was handed off has no parent, and goes below the root.
            let (mut frame, mut depth) =
                parent.and_then(|span| known.get(&span).copied()).unwrap_or(root);
            for span in new.into_iter().rev() {
                if depth < MAX_DEPTH {
                    (frame, depth) = (
                        self.intern(DocumentFrame::Call(frame as i32, operation(span))),
                        depth + 1,
                    );
                }
                known.insert(span, (frame, depth));
            }
            if let Some(wait) = wait {
                frame = self.intern(DocumentFrame::Wait(frame as i32, operation(span), wait));
            }
            times.push((frame, step.duration_ns()));
        }
        times.sort_unstable();
        times.dedup_by(|next, sum| {
            let is_same = next.0 == sum.0;
            sum.1 += if is_same { next.1 } else { 0 };
            is_same
        });
        times.shrink_to_fit();
        times
    }
}
