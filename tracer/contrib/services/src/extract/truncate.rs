//! Bounds the size of a sampled row, and keeps its counts and its times exact.
//!
//! The calls with the most time stay. So does one call of every kind, which then stands for the others of its
//! kind: it has their number and their critical-path time.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::prepare::{AttributeIds, FAILURE, NONE, WARNING};

use super::row::{Call, Row};
use super::series::ComponentKey;
use super::statements;

/// Most calls that a sampled row keeps for their time. The detectors of single requests see all.
pub(super) const CALLS_MAX: usize = 4_096;

/// What the tables tell calls apart by.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Kind {
    key: ComponentKey,
    has_failed: bool,
    is_failure_origin: bool,
    /// The attribute ids of its statement and its messages.
    texts: Vec<u32>,
}

impl Row {
    /// Leaves out the short calls of a row with more than [`CALLS_MAX`].
    pub(crate) fn truncate(&mut self, attributes: &AttributeIds) {
        if self.calls.len() <= CALLS_MAX {
            return;
        }

        let mut ranked = Vec::from_iter(0..self.calls.len());
        ranked.sort_by_key(|at| Reverse(self.calls[*at].subtree_ns));
        self.labels.sort_by_key(|label| Reverse(label.ns));
        self.labels.truncate(CALLS_MAX);

        let mut is_kept = vec![false; self.calls.len()];
        let labelled = self.labels.iter().map(|label| label.call as usize);
        for at in ranked.iter().copied().take(CALLS_MAX).chain(labelled) {
            self.keep(at, &mut is_kept);
        }

        // The longest call of each kind stands for the others. Beyond a bound, their texts do not count.
        let mut representatives: HashMap<Kind, usize, RandomState> = HashMap::default();
        let mut stand_ins = vec![0; self.calls.len()];
        for at in ranked {
            let mut kind = self.kind(&self.calls[at], attributes);
            if representatives.len() >= CALLS_MAX && !representatives.contains_key(&kind) {
                kind.texts.clear();
            }
            stand_ins[at] = *representatives.entry(kind).or_insert(at);
            self.keep(stand_ins[at], &mut is_kept);
        }

        for at in (0..self.calls.len()).filter(|at| !is_kept[*at]) {
            let ns = self.calls[at].path_ns.saturating_sub(self.calls[at].off_path_ns);
            let stand_in = &mut self.calls[stand_ins[at]];
            stand_in.omitted += 1;
            stand_in.omitted_ns = stand_in.omitted_ns.saturating_add(ns);
        }
        self.retain(&is_kept);
    }

    fn kind(&self, call: &Call, attributes: &AttributeIds) -> Kind {
        let is_text =
            |key: &str| statements::KEYS.contains(&key) || key == FAILURE || key == WARNING;
        let ids = self.span_ids(call).iter();
        Kind {
            key: ComponentKey::new(self, call),
            has_failed: call.has_failed,
            is_failure_origin: call.is_failure_origin(),
            texts: ids.filter_map(|id| attributes.find(&[*id], is_text)).collect(),
        }
    }

    /// Marks a call and its ancestors, each with the span that it calls.
    fn keep(&self, first: usize, is_kept: &mut [bool]) {
        let mut open = vec![first];
        while let Some(at) = open.pop() {
            if is_kept.get(at) == Some(&false) {
                is_kept[at] = true;
                open.extend([self.calls[at].parent, self.calls[at].callee].map(|it| it as usize));
            }
        }
    }

    /// Removes the calls that are not marked, and their attributes.
    fn retain(&mut self, is_kept: &[bool]) {
        // The number of kept calls before each index is its new index.
        let mut before = vec![0_u32];
        for (at, is_kept) in is_kept.iter().enumerate() {
            before.push(before[at] + u32::from(*is_kept));
        }
        let moved = |at: u32| match is_kept.get(at as usize) {
            Some(true) => before[at as usize],
            _ => NONE,
        };
        for label in &mut self.labels {
            label.call = moved(label.call);
        }

        let (calls, ids) = (std::mem::take(&mut self.calls), std::mem::take(&mut self.ids));
        let slice = |range: &Range<u32>| &ids[range.start as usize..range.end as usize];
        let mut processes = std::mem::take(&mut self.processes);
        for (_, range) in &mut processes {
            *range = self.push_ids(slice(range));
        }
        self.processes = processes;

        for (mut call, _) in calls.into_iter().zip(is_kept).filter(|(_, is_kept)| **is_kept) {
            (call.parent, call.callee) = (moved(call.parent), moved(call.callee));
            call.children =
                before[call.children.start as usize]..before[call.children.end as usize];
            call.attributes = self.push_ids(slice(&call.attributes));
            self.calls.push(call);
        }
    }
}
