//! Classifies the retained requests, once their thresholds are known.

use std::collections::{BTreeMap, HashMap};
use std::mem;

use foldhash::fast::RandomState;
use raftlens_model::TraceId;

use super::{PathTotals, Unclassified};
use crate::requests::request::{Class, Request};
use crate::results::budget::Population;
use crate::tuning::TUNING;

impl PathTotals {
    /// Moves the retained requests out, and classifies them. Of those that were not in the sample, it
    /// returns the ones that `is_needed` accepts; their findings are unknown.
    pub(crate) fn take_requests(
        &mut self,
        is_needed: Option<&dyn Fn(&Request) -> bool>,
    ) -> Vec<Request> {
        let mut all = mem::take(&mut self.requests);
        let sample = is_needed.map(|is_needed| (self.services.sampled_traces(), is_needed));
        let limits_ns = self.limits_ns();

        // The analyzer lists a trace once for each slow request in it. Those are its longest.
        let mut slow: HashMap<TraceId, usize, RandomState> = HashMap::default();
        for trace in &self.reasons().slow_requests {
            *slow.entry(*trace).or_default() += 1;
        }
        all.sort_by_key(|request| std::cmp::Reverse(request.duration_ns));

        let mut requests = Vec::new();
        for one in all {
            let left = slow.get_mut(&one.trace_id).filter(|left| **left > 0);
            let is_listed = left.map(|left| *left -= 1).is_some();
            let Some((sampled, is_needed)) = &sample else {
                requests.push(self.classify(one, is_listed));
                continue;
            };

            let limit_ns = limits_ns.get(one.operation as usize).copied().unwrap_or(u64::MAX);
            let request = self.classify(
                one,
                is_listed || one.duration_ns.saturating_add(one.late_ns) >= limit_ns,
            );
            if sampled.contains(&one.trace_id) || is_needed(&request) {
                requests.push(request);
            }
        }
        requests
    }

    /// Returns the slow threshold of each operation, in nanoseconds.
    pub(super) fn limits_ns(&self) -> Vec<u64> {
        let limits = self.reasons().limits.iter();
        let known: BTreeMap<_, u64> =
            limits.map(|limit| (&limit.identity, limit.limit_ns)).collect();
        let identities = self.operations.iter().map(|operation| operation.to_name().identity());
        identities.map(|identity| known.get(&identity).copied().unwrap_or(u64::MAX)).collect()
    }

    fn classify(&self, one: Unclassified, is_slow: bool) -> Request {
        let peers =
            self.on_paths.begun.get(&one.operation).map_or(u64::MAX, |all| all.durations.count());
        let has_threshold =
            peers >= TUNING.min_median_requests as u64 || self.threshold_ns.is_some();
        let class = match (one.has_failed, is_slow, has_threshold) {
            (true, _, _) => Class::Failed,
            (_, true, _) => Class::Slow,
            (_, _, true) => Class::Normal,
            _ => Class::Unclassified,
        };

        Request {
            class,
            reaches_threshold: is_slow,
            p50_ns: self.p50_ns(one.operation).filter(|_| !self.reasons().budget.is_tail_sampled),
            ..Request::new(
                (one.trace_id, one.span_id),
                Population::Requests,
                one.start_ns,
                one.duration_ns,
            )
        }
    }
}
