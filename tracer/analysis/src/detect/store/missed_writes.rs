//! Finds the reads that missed an acknowledged write.
//!
//! If a write was acknowledged before a read began, that read must be served at or after the write's index.
//! Each read is compared with the writes of its region as it is judged. Whether "before" holds is decided at
//! the end, when all messages have bounded the offsets between the clocks.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::view::store_facts::{FactKind, FactReason};
use raftlens_model::{SpanId, TraceId};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::acknowledged::AcknowledgedWrite;
use crate::prepare::clocks::Clocks;
use crate::requests::missed_write::MissedWrite;
use crate::requests::request::Election;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::figures::count;
use crate::results::finding::Finding;
use crate::results::place::{Place, list_stores};
use crate::stats::bursts::Bursts;

/// Maximum number of candidates, of 200 bytes each. Beyond it, the half with the shortest gaps is forgotten.
const MAX_CANDIDATES: usize = 1 << 17;

/// The reads that missed a write, if the timestamps are taken at their word.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidates {
    all: Vec<Candidate>,
    /// Whether any were forgotten.
    is_incomplete: bool,
    /// The most by which a store's own spans are out of order, in nanoseconds. Its applied index never goes
    /// back while it runs, so its clock was set back.
    step_ns: BTreeMap<i64, u64>,
    /// The stores that were created more than once, and so belong to several clusters.
    recreated: BTreeSet<i64>,
}

#[derive(Clone, Debug)]
struct Candidate {
    missed: MissedWrite,
    is_one_process: bool,
}

impl Candidates {
    /// Compares a request with the writes so far. `span_id` is its outermost span.
    pub(crate) fn add(&mut self, request: &Attribution, span_id: SpanId, timelines: &Timelines) {
        let (attempt, facts) = (request.last_attempt(), &request.last_attempt().facts);
        let (Some(store), Some(applied_index)) = (facts.store, facts.log_index) else { return };
        if facts.is_write() || facts.is_stale_read() || request.facts.error.is_some() {
            return;
        }

        // The reads of a batch may share the snapshot of its arrival.
        let start_ns = attempt.start_ns.saturating_sub(facts.batch_age_ns.unwrap_or(0));
        let lacking = timelines.acknowledged.beyond(facts.region, applied_index);
        let earlier = lacking.filter(|write| write.period.end <= start_ns);
        let Some(write) = earlier.min_by_key(|write| write.period.end) else { return };
        if !self.is_of_same_log(write, (store, start_ns), timelines) {
            return;
        }

        if write.store == store
            && facts.batch_age_ns.is_none()
            && !has_restarted(write, start_ns, timelines)
        {
            let step_ns = self.step_ns.entry(store).or_default();
            *step_ns = (*step_ns).max(start_ns - write.period.end);
            return;
        }

        // A batch and a write that took no time may be in either order.
        if facts.batch_age_ns.is_some() && write.period.end == start_ns {
            return;
        }

        let holder = if facts.has_lease_of_leader() { facts.leader } else { Some(store) };
        let has_lease = facts.has_lease_of_leader()
            || matches!(facts.mode.as_deref(), Some("lease_local" | "lease_shared" | "read_local"));
        let left_ns = facts.lease_remaining_ns.and_then(|ns| u64::try_from(ns).ok());
        let missed = MissedWrite {
            write: write.clone(),
            trace_id: request.trace_id,
            span_id,
            store,
            region: facts.region,
            period: start_ns..attempt.end_ns(),
            applied_index,
            mode: facts.mode.clone(),
            lease: holder.zip(left_ns).filter(|_| has_lease),
            election: election_of(write, facts.region, timelines).filter(|_| write.store != store),
        };
        self.push(Candidate {
            missed,
            is_one_process: timelines.share_process(store, write.store),
        });
    }

    /// Whether a write and a later read on a store are of one cluster. Each cluster counts its indexes anew.
    fn is_of_same_log(
        &mut self,
        write: &AcknowledgedWrite,
        (store, at_ns): (i64, u64),
        timelines: &Timelines,
    ) -> bool {
        let mut is_same = true;
        for store in [write.store, store] {
            let starts = timelines.states.on_store(FactKind::Start, store, &(0..u64::MAX));
            let mut creations = starts.filter(|start| start.reason != FactReason::Restart);

            let is_later = |start_ns| (write.period.end..=at_ns).contains(&start_ns);
            is_same &= creations.next().is_none_or(|start| !is_later(start.period.start));
            if creations.next().is_some() {
                self.recreated.insert(store);
            }
        }
        is_same
    }

    fn push(&mut self, candidate: Candidate) {
        self.all.push(candidate);
        if self.all.len() >= MAX_CANDIDATES {
            self.all.sort_by_key(|it| (Reverse(it.missed.gap_ns()), it.missed.trace_id));
            self.all.truncate(MAX_CANDIDATES / 2);
            self.is_incomplete = true;
        }
    }

    /// Iterates over the traces of the candidates and of their writes.
    pub(super) fn traces(&self) -> impl Iterator<Item = TraceId> {
        self.all.iter().flat_map(|it| [it.missed.trace_id, it.missed.write.trace_id])
    }

    /// Iterates over the candidates whose gap no error of the clocks can explain.
    pub(crate) fn decided<'a>(
        &'a self,
        clocks: &'a Clocks,
    ) -> impl Iterator<Item = &'a MissedWrite> {
        let mut margins_ns = BTreeMap::new();
        let decided = self.all.iter().filter(move |candidate| {
            let stores = [candidate.missed.write.store, candidate.missed.store];
            let margin_ns = *margins_ns
                .entry((stores, candidate.is_one_process))
                .or_insert_with(|| self.margin_ns(stores, candidate.is_one_process, clocks));
            margin_ns.is_some_and(|ns| candidate.missed.gap_ns() >= ns)
        });
        decided.map(|candidate| &candidate.missed)
    }

    /// Returns the shortest gap that puts a read on the second store after a write on the first, in
    /// nanoseconds; `None` if none does.
    fn margin_ns(
        &self,
        [writer, reader]: [i64; 2],
        is_one_process: bool,
        clocks: &Clocks,
    ) -> Option<u64> {
        if self.recreated.contains(&writer) || self.recreated.contains(&reader) {
            return None;
        }

        // A step shows only in the reads that met it, so it may have been larger.
        let steps_ns =
            self.step_ns.values().max().map_or(0, |ns| ns.saturating_mul(2).saturating_add(1));
        if writer == reader || is_one_process && !clocks.is_skewed() {
            return Some(steps_ns);
        }
        Some(steps_ns.saturating_add(clocks.max_lead_ns(reader, writer)?))
    }

    /// Returns the finding on the decided candidates, if there are any.
    pub(crate) fn finding(&self, clocks: &Clocks) -> Option<Finding> {
        let all = Vec::from_iter(self.decided(clocks));

        // The first read after the write makes the shortest diagram.
        let example = all.iter().min_by_key(|it| (it.period.start, it.trace_id))?;
        let stores = Vec::from_iter(BTreeSet::from_iter(all.iter().map(|it| it.store)));
        let reads = if all.len() == 1 { "a read that" } else { "reads that" };
        let headline =
            format!("{} served {reads} missed an acknowledged write", list_stores(&stores));

        let cause = Cause::LinearizabilityViolation;
        let mut finding = Finding::from_cause(cause, headline, Confidence::Confirmed);
        finding.at_fault = stores.into_iter().map(Place::Store).collect();
        finding.impact.affected = all.len() as u64;
        finding.requests = all.iter().map(|it| it.trace_id).collect();
        finding.examples = vec![example.trace_id];
        finding.help = vec![cause.next_step().to_owned()];

        let mut bursts = Bursts::default();
        all.iter().for_each(|it| bursts.add(it.period.clone()));
        finding.windows_ns = bursts.windows_ns();

        let at_least = if self.is_incomplete { "at least " } else { "" };
        finding.evidence = vec![format!("{at_least}{}", count(all.len(), "read"))];
        finding.evidence.extend(example.evidence());
        Some(finding)
    }
}

/// Whether the store of a write was started again before a time. It may then have lost what it had applied.
fn has_restarted(write: &AcknowledgedWrite, until_ns: u64, timelines: &Timelines) -> bool {
    let since = write.period.end..until_ns;
    timelines.states.on_store(FactKind::Start, write.store, &since).next().is_some()
}

/// Returns the last election before a write, if its store won that from another leader.
fn election_of(
    write: &AcknowledgedWrite,
    region: Option<i64>,
    timelines: &Timelines,
) -> Option<Election> {
    let last = timelines.states.elections_around(write.store, region, write.period.end)[0]?;
    (last.leader == Some(write.store) && last.peer.is_some()).then(|| Election::from(last))
}
