//! Counts the slow operations of all logs and finds their bursts, without judging them.
//!
//! `requests.rs` counts requests as they are read, and `steps.rs` their time. The events that are slow
//! operations are added here.

pub(crate) mod requests;
mod steps;

use std::cmp::Reverse;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::results::{Burst, KUBERNETES, LogFacts};
use raftlens_model::NodeEvent;

use super::cluster::Logs;
use super::node_log::NodeLog;
use super::tables::{self, Effect};
use crate::readers::details::IMPLIED;
use crate::readers::{EventKind, KUBERNETES_CLIENT, rank};
use requests::{RequestOperation, SlowRequests};

impl Logs {
    /// Returns the facts of the selected period.
    pub(super) fn facts(&self) -> LogFacts {
        let mut all = self.requests.clone();
        for node in self.all() {
            self.count_events(node, &mut all);
        }

        let mut bursts = all.bursts();
        bursts.sort_by_key(|(burst, total_ns)| {
            Reverse((*total_ns, burst.requests.values().sum::<u64>()))
        });
        let bursts: Vec<Burst> = bursts.into_iter().map(|(burst, _)| burst).collect();
        LogFacts {
            operations: all.operations(),
            errors: all.errors(),
            bursts,
            uncounted_parts: all.uncounted_parts,
            has_fast_failure: all.has_fast_failure,
        }
    }

    /// Notes a part of a request that is not judged as a request itself.
    pub(crate) fn skip_part(&mut self, part: &Attribution) {
        self.requests.uncounted_parts +=
            u64::from(self.is_slow(part) || part.facts.error.is_some());
    }

    /// Counts the events of a node that are slow operations, or errors of a request.
    fn count_events(&self, node: &NodeLog, all: &mut SlowRequests) {
        for (kind, meaning) in tables::events() {
            let Some(name) = &meaning.operations else { continue };
            let is_error = matches!(meaning.effect, Some(Effect::Failed | Effect::Retried));

            // A kubelet may share its host's name with an etcd member, and k3s its process.
            let is_of_client =
                *kind == NodeEvent::HeldBack || *kind == EventKind::Named("slow operation");
            let program = if is_of_client && rank(&node.store) > rank(KUBERNETES) {
                KUBERNETES_CLIENT.into()
            } else {
                node.store.clone()
            };

            // The line of an implied event is already counted, as a request.
            let events = node.all(*kind).iter().filter(|event| {
                (is_error || event.took_ns.is_some())
                    && !event.has_tag(IMPLIED)
                    && self.is_selected(event.window(), event.took_ns)
            });
            for event in events {
                all.add(&RequestOperation {
                    program: &program,
                    name,
                    period_ns: event.start_ns..event.end_ns,
                    count: event.count,
                    took_ns: event.took_ns,
                    error: is_error.then(|| event.message.as_deref().unwrap_or(meaning.label())),
                    is_request: meaning.effect.is_some(),
                });
            }
        }
    }
}
