//! Rules for work on the data: the request's own, and the node's maintenance that blocked it.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::{NodeEvent, WaitState};

use super::{MOMENT_NS, VerdictCase};
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::events::{Event, Window};
use crate::rules::evidence_kind::EvidenceKind;
use crate::rules::incidents::{DAMAGED, FOREIGN, NO_SPACE, REFUSED, TOO_MANY};
use crate::rules::trial::test_response;

/// A response is large from this many bytes or keys on.
const LARGE_BYTES: i64 = 1 << 20;
const LARGE_KEYS: i64 = 1_000;
/// A replica that lags by this many entries has a backlog.
const BACKLOG_ENTRIES: i64 = 20;
/// Compacting a revision takes microseconds; this many nanoseconds per revision are disk waits.
const SLOW_REVISION_NS: u64 = 2_000_000;
/// A password check explains at most this many nanoseconds: ten times its usual 100 ms of CPU time.
const LONGEST_CHECK_NS: u64 = 1_000_000_000;
/// The releases that do not pause between compaction batches.
const WITHOUT_PAUSES: [&str; 3] = ["3.5.16", "3.5.17", "3.5.18"];
/// Errors that name their cause, with the text that follows the node's name.
const REFUSALS: [(&str, Cause, &str); 5] = [
    (NO_SPACE, Cause::OutOfSpace, "has exceeded its backend quota and rejects writes"),
    (
        FOREIGN,
        Cause::ForeignMember,
        "and its peers have different cluster IDs: one was started with other data",
    ),
    (REFUSED, Cause::Certificate, "and a peer or client failed TLS certificate verification"),
    (
        DAMAGED,
        Cause::DamagedData,
        "has corrupt or missing data, as after a power failure or an emptied data directory",
    ),
    (
        TOO_MANY,
        Cause::ApplyLagLeader,
        "rejected requests because apply lags thousands of entries behind commit",
    ),
];

impl VerdictCase<'_> {
    /// The request failed with an error that names its cause.
    pub(super) fn refused(&self) -> Option<Diagnosis> {
        for (error, cause, text) in REFUSALS {
            if let Some(evidence_kind) = EvidenceKind::own_error(self.request, &[error]) {
                let summary = format!("{} {text}", self.name(self.node));
                return Some(Diagnosis::new(evidence_kind, cause, summary));
            }
        }
        None
    }

    /// Most of the time was spent in the storage engine.
    pub(super) fn own_work(&self) -> Option<Diagnosis> {
        let step = EvidenceKind::mostly_in(self.request, &[WaitState::EngineRead])?;

        // A defragmentation blocks a read of any size.
        if let Some(diagnosis) = self.defragmentation() {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = self.large_range(step) {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = self.busy_apply_loop() {
            return Some(diagnosis);
        }

        // A backlog is left to `apply_lag`.
        if self.entries_behind() >= BACKLOG_ENTRIES {
            return None;
        }
        Some(self.resumed().unwrap_or_else(|| self.not_shown()))
    }

    /// A compaction, or else password checks, ran during much of the request.
    fn busy_apply_loop(&self) -> Option<Diagnosis> {
        if let Some(diagnosis) = self.compaction() {
            return Some(diagnosis);
        }
        self.passwords()
    }

    /// A defragmentation ran during much of the request.
    fn defragmentation(&self) -> Option<Diagnosis> {
        let node = self.node;
        let (event, evidence_kind) = match self.claim(node, NodeEvent::Defragmentation) {
            Some(claim) => claim,
            None => self.defragmentation_without_duration()?,
        };

        let summary = format!("defragmentation blocked all requests on {}", self.name(node));
        let line = self.cite(node, event, "defragmentation");
        Some(Diagnosis::new(evidence_kind, Cause::Defragmentation, summary).cite([line]))
    }

    /// Tests the period from the start of a defragmentation to its end, and returns the event to cite.
    /// Before etcd 3.5 the end has no duration, and any log may stop before the end.
    fn defragmentation_without_duration(&self) -> Option<(&Event, EvidenceKind)> {
        let node = self.node;
        let began =
            node.events(NodeEvent::DefragmentationBegan).last_ending_by(self.window.to_ns)?;

        let ended = node.events(NodeEvent::Defragmentation).first_ending_from(began.end_ns);
        let (event, to_ns) = match ended {
            // `claim` has already tested an end that has a duration.
            Some(ended) if ended.took_ns.is_some() => return None,
            Some(ended) => (ended, ended.end_ns),
            // An old start without an end does not show that the defragmentation still runs.
            None if began.end_ns < self.near().from_ns => return None,
            None => (began, self.window.to_ns),
        };

        let evidence_kind =
            self.trial().test_period(node, Window { from_ns: began.end_ns, to_ns })?;
        Some((event, evidence_kind))
    }

    /// A compaction ran during much of the request.
    fn compaction(&self) -> Option<Diagnosis> {
        let (node, name) = (self.node, self.name(self.node));
        let (event, evidence_kind) = self.claim(node, NodeEvent::Compaction)?;

        // A compaction that had little to do was itself held up by something else.
        let previous = node.events(NodeEvent::Compaction).term_before(event.term_number());
        if let Some(previous) = previous
            && let Some(revisions) = event.term_number().checked_sub(previous)
            && event.took_ns? / revisions.max(1) > SLOW_REVISION_NS
        {
            return None;
        }

        let summary = format!("a compaction blocked requests on {name}");
        let mut diagnosis = Diagnosis::likely(evidence_kind, Cause::Compaction, summary)
            .cite([self.cite(node, event, "compaction")]);
        if let Some(version) = WITHOUT_PAUSES.iter().find(|version| **version == node.version()) {
            diagnosis = diagnosis.note(format!(
                "etcd {version} does not pause between compaction batches; 3.5.19 fixes that"
            ));
        }
        Some(diagnosis)
    }

    /// Maintenance on the serving node blocked the apply that the request waited for.
    pub(super) fn apply_blocked(&self) -> Option<Diagnosis> {
        // Up to 3.3 the log has no steps.
        let waits =
            [WaitState::ApplyLag, WaitState::Agreement, WaitState::Quorum, WaitState::Unattributed];
        if !self.is_mostly(&waits) {
            return None;
        }

        if let Some(diagnosis) = self.defragmentation() {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = self.busy_apply_loop() {
            return Some(diagnosis);
        }
        self.snapshot()
    }

    /// The member could apply nothing until it had installed a snapshot.
    fn snapshot(&self) -> Option<Diagnosis> {
        let window = self.window.wider(0, MOMENT_NS);
        let applied = self.node.during(NodeEvent::SnapshotApplied, self.node, window).last()?;
        let evidence_kind =
            self.trial().test_state(Window { from_ns: 0, to_ns: applied.end_ns })?;

        let summary = format!("{} had to install a snapshot to catch up", self.name(self.node));
        let line = self.cite(self.node, applied, "snapshot applied");
        Some(Diagnosis::likely(evidence_kind, Cause::SnapshotInstall, summary).cite([line]))
    }

    /// Password checks, which run in the apply loop, covered much of the request.
    fn passwords(&self) -> Option<Diagnosis> {
        let (_, evidence_kind) = self.claim(self.node, NodeEvent::PasswordCheck)?;

        // A login of many seconds was itself held up by something else.
        let mut checks = self.node.during(NodeEvent::PasswordCheck, self.node, self.near());
        let whole_checks = (self.request.duration_ns / LONGEST_CHECK_NS) as usize;
        checks.nth(whole_checks)?;

        let line =
            self.cite_longest(self.node, NodeEvent::PasswordCheck, self.near(), "password check");
        let summary = format!("{} was busy with bcrypt password checks", self.name(self.node));
        Some(Diagnosis::likely(evidence_kind, Cause::Authentication, summary).cite(line))
    }

    /// The response had many keys or bytes.
    fn large_range(&self, evidence_kind: EvidenceKind) -> Option<Diagnosis> {
        let (keys, bytes) = (self.logged.keys, self.logged.bytes.filter(|bytes| *bytes > 0));
        if keys < Some(LARGE_KEYS) && bytes < Some(LARGE_BYTES) {
            return None;
        }

        let keys = keys.map(|keys| format!("{keys} {}", if keys == 1 { "key" } else { "keys" }));
        let bytes = bytes.map(|bytes| format!("{:.1} MB", bytes as f64 / 1e6));
        let size: Vec<String> = keys.into_iter().chain(bytes).collect();
        Some(Diagnosis::large(evidence_kind, "large range read", size.join(", ")))
    }

    /// The serving node's applied index was behind the read index.
    pub(super) fn apply_lag(&self) -> Option<Diagnosis> {
        let behind = self.entries_behind();
        if !self.is_mostly(&[WaitState::ApplyLag]) && behind < BACKLOG_ENTRIES {
            return None;
        }

        // A logged reason for the lag says more than the lag.
        if let Some(diagnosis) = self.slow_fsync() {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = self.backlog_behind_fsyncs() {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = self.snapshot() {
            return Some(diagnosis);
        }

        // The lag is only where the request waited: a lossy link and a slow disk both cause it.
        let cause =
            if self.is_leader(self.node) { Cause::ApplyLagLeader } else { Cause::ApplyLagReplica };
        let fact = format!("{} waited for apply", self.name(self.node));
        let diagnosis = self.not_shown_on(self.node, cause, &fact).cite(self.nearby());
        let note = format!("its applied index was {behind} entries behind the read index");
        Some(diagnosis.note(note))
    }

    /// The response was large, and no step accounts for the time.
    pub(super) fn large_response(&self) -> Option<Diagnosis> {
        let evidence_kind = test_response(self.logged, self.request.duration_ns)?;

        // A wait for the quorum does not depend on the size of the response.
        if self.waits_for_quorum() {
            return None;
        }
        self.large_range(evidence_kind)
    }
}
