//! Rules that use etcd's metrics. These cover more time than one request, so they confirm nothing.

use raftlens_model::Happening;

use super::Case;
use crate::detect::logs::dumps::Dump;
use crate::detect::logs::etcd_metrics;
use crate::detect::logs::node_log::NodeLog;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;

/// A request waits for at most this many fsyncs or round trips in sequence.
const SEQUENTIAL_MAX: u64 = 4;

impl Case<'_> {
    /// Returns the metrics of the needed members by name, or else all metrics.
    fn dumps(&self) -> Vec<(&str, &Dump)> {
        let node_resource = |node| Some((self.name(node), self.logs.dump_of(node)?));
        let mut dumps: Vec<_> = self.needed().filter_map(node_resource).collect();
        if dumps.is_empty() {
            dumps.extend(self.logs.dumps().iter().map(|dump| (&*dump.name.name, dump)));
        }

        // Time series say what happened at the time of the request, which their totals do not.
        dumps.retain(|(_, dump)| !dump.is_timed);
        dumps
    }

    /// Returns whether a latency of `ns` can account for the request's duration.
    fn explains(&self, ns: u64) -> bool {
        ns.saturating_mul(SEQUENTIAL_MAX) >= self.request.duration_ns
    }

    pub(super) fn measured_throttling(&self) -> Option<Diagnosis> {
        self.dumps().into_iter().find_map(|(name, dump)| {
            let line = dump.cite(etcd_metrics::throttling(&dump.metrics)?);
            Some(
                Diagnosis::likely(Cause::RuntimeStall, format!("{name} was CPU throttled"))
                    .on(name)
                    .cite([line]),
            )
        })
    }

    pub(super) fn measured_disk(&self) -> Option<Diagnosis> {
        self.dumps().into_iter().find_map(|(name, dump)| {
            let (_, text) = etcd_metrics::slow_disk(&dump.metrics)?;
            self.explains(etcd_metrics::typical_disk_ns(&dump.metrics)).then(|| {
                Diagnosis::likely(Cause::DiskSync, format!("slow disk on {name}"))
                    .on(name)
                    .cite([dump.cite(text)])
            })
        })
    }

    pub(super) fn measured_rtt(&self) -> Option<Diagnosis> {
        let diagnosis = self.dumps().into_iter().find_map(|(name, dump)| {
            let rtt = etcd_metrics::highest_rtt(&dump.metrics)
                .filter(|rtt| rtt.is_evidence() && self.explains(rtt.p99.at_most_ns))?;
            let peer = self.logs.member_name(&rtt.peer.into());
            // The requests of a follower with a slow link are slow; those of its leader need not be.
            let ends = if *peer == *self.node.name.name { [&*peer, name] } else { [name, &*peer] };
            let summary = format!("network delay between {name} and {peer}");
            Some(
                Diagnosis::likely(Cause::QuorumNetwork, summary)
                    .cite([dump.cite(format!("RTT to {peer} {rtt}"))])
                    .on(ends[0])
                    .on(ends[1]),
            )
        })?;
        // Probes to a stalled or disconnected member take long, too.
        let is_late = self
            .leader
            .is_some_and(|leader| self.dominant(leader, Happening::LateHeartbeat).is_some());
        let limit = if is_late { Confidence::Possible } else { Confidence::Likely };
        self.reconnected()
            .is_none()
            .then(|| diagnosis.at_most(limit).or([Cause::RuntimeStall, Cause::DiskSync]))
    }

    /// Returns whether a node's metrics rule out its disk.
    pub(super) fn has_fast_disk(&self, node: &NodeLog) -> bool {
        self.logs.dump_of(node).is_some_and(|dump| etcd_metrics::has_fast_disk(&dump.metrics))
    }
}
