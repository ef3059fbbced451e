//! Fills the window of open traces from batches. Can run on another thread while input is read.

use std::collections::VecDeque;
use std::mem;

use raftlens_formats::Threads;
use raftlens_formats::internal::threads::Background;
use raftlens_model::TraceSet;
use raftlens_model::internal::profile::is_profile;
use raftlens_model::internal::stored_verdicts::Verdicts;

use crate::analysis::extensions;
use crate::analysis::rounds::{Round, Rounds};
use crate::prepare::defects::{Defects, workers};
use crate::prepare::modules::Modules;
use crate::prepare::node_records::NodeRecordFilter;
use crate::prepare::stored::Stored;
use crate::prepare::window::linked_traces::Parts;
use crate::prepare::window::open_traces::OpenTraces;
use crate::registry::Slot;

/// The size of a typical span of a profile, with four attributes, in bytes.
const SLICE_BYTES: usize = 320;

/// The window and the batches queued for it.
pub(super) struct Intake {
    pub(super) open: OpenTraces,
    pub(super) batches: VecDeque<TraceSet>,
    /// Verdicts stored with the reads received since the last round.
    stored_verdicts: Verdicts,
    /// What an export of slow requests has stored about its source.
    pub(super) stored: Stored,
    node_records: NodeRecordFilter,
    /// What the extension for logs has decoded since the last round.
    log_details: Slot,
    modules: Modules,
    /// The defects that are repaired on arrival.
    pub(super) defects: Defects,
    /// The batches of a profile so far, which are joined at the end. `None` once the input is known to be
    /// something else, or to exceed the window.
    profile: Option<TraceSet>,
    max_profile_spans: usize,
    /// Whether the input was one profile, and is now one batch.
    pub(super) is_whole_profile: bool,
    /// Whether the window is full and its round has not started.
    is_due: bool,
}

impl Intake {
    pub(super) fn new(window_bytes: usize) -> Self {
        let open = OpenTraces::new(window_bytes);
        Intake {
            open,
            batches: VecDeque::new(),
            stored_verdicts: Verdicts::default(),
            stored: Stored::default(),
            node_records: NodeRecordFilter::default(),
            log_details: Slot::default(),
            modules: Modules::default(),
            defects: Defects::default(),
            profile: Some(TraceSet::default()),
            max_profile_spans: window_bytes / SLICE_BYTES,
            is_whole_profile: false,
            is_due: false,
        }
    }

    /// Adds queued batches until none remain or the window is full. Returns whether it is full.
    pub(super) fn fill(&mut self) -> bool {
        while !self.is_due
            && let Some(batch) = self.batches.pop_front()
        {
            let Some(mut batch) = self.hold_profile(batch) else { continue };

            self.stored.take(&mut batch, &mut self.stored_verdicts, &|trace| {
                self.open.evicted.contains(trace)
            });
            let encoded = self.node_records.take(&mut batch);
            extensions::logs().decode(&mut self.log_details, &batch, &encoded);
            self.modules.qualify(&mut batch);
            workers::attach(&mut batch, self.is_whole_profile, &mut self.defects);
            self.open.add(batch, encoded);
            self.is_due = self.open.is_full();
        }
        self.is_due
    }

    /// Holds a batch back while the input is a profile, whose threads belong together. Otherwise returns
    /// the next batch to add.
    fn hold_profile(&mut self, batch: TraceSet) -> Option<TraceSet> {
        let Some(held) = &mut self.profile else { return Some(batch) };
        let is_slices = batch.spans.is_empty() || is_profile(&batch);

        if !is_slices || held.spans.len() + batch.spans.len() > self.max_profile_spans {
            self.batches.push_front(batch);
            self.release_profile();
        } else if held.spans.is_empty() {
            *held = batch;
        } else {
            held.append(batch);
        }
        None
    }

    /// Queues the held batches as one, and returns whether there are any.
    fn release_profile(&mut self) -> bool {
        let Some(held) = self.profile.take().filter(|held| !held.spans.is_empty()) else {
            return false;
        };
        self.batches.push_front(held);
        true
    }

    /// Ends the input, after its last batch has been taken.
    pub(super) fn end_profile(&mut self) {
        self.is_whole_profile = self.release_profile();
    }

    /// Builds a round from the traces that appear complete, or from all traces if `is_end`.
    pub(super) fn next_round(
        &mut self,
        is_end: bool,
        rounds: &mut Background<Rounds>,
        threads: &Threads,
    ) -> Round {
        self.is_due = false;
        let open = &mut self.open;
        open.plan(is_end);
        let resources = open.resource_ids();
        let (parts, due, staying) = (Parts::new(open), open.due(), open.staying());
        let records = match is_end {
            true => mem::take(&mut open.records),
            false => open.evict(mem::take(&mut rounds.get().spare)),
        };
        Round {
            records,
            parts,
            due,
            staying,
            attributes: open.attributes.take_new(),
            resources,
            stored_verdicts: mem::take(&mut self.stored_verdicts),
            has_recording: self.stored.has_recording,
            has_export: !self.stored.exports.is_empty(),
            log_details: mem::take(&mut self.log_details),
            duplicate_records: mem::take(&mut self.node_records.duplicates),
            whole: open.whole.take(),
            encoded_records: mem::take(&mut open.encoded_records),
            threads: threads.clone(),
        }
    }
}
