//! Rules for work on the data: the request's own, and the node's maintenance that blocked it.

use raftlens_formats::logs::EventKind;
use raftlens_model::{Happening, WaitState};

use super::{Case, MOMENT_NS};
use crate::detect::logs::events::Window;
use crate::detect::logs::incidents::{DAMAGED, FOREIGN, NO_SPACE, REFUSED, TOO_MANY};
use crate::detect::logs::trial::Claim;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;

/// A response is large from this many bytes or keys on.
const LARGE_BYTES: i64 = 1 << 20;
const LARGE_KEYS: i64 = 1_000;
/// A read of this many keys is a list, and no point read.
const LIST_KEYS: i64 = 100;
/// A replica that lags by this many entries has a backlog.
const BACKLOG_ENTRIES: i64 = 20;
/// Compacting a revision takes microseconds; this many nanoseconds per revision are disk waits.
const SLOW_REVISION_NS: u64 = 2_000_000;
/// A revocation of this many nanoseconds is longer than any fsync that etcd does not log.
const MANY_KEYS_NS: u64 = 1_000_000_000;
const MINUTE_NS: u64 = 60_000_000_000;
const LEASE_REVOCATION: EventKind = EventKind::Named("lease revocation");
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

impl Case<'_> {
    fn is_large(&self) -> bool {
        self.logged.bytes.is_some_and(|bytes| bytes >= LARGE_BYTES)
            || self.logged.keys.is_some_and(|keys| keys >= LARGE_KEYS)
    }

    /// The request failed with an error that names its cause.
    pub(super) fn refused(&self) -> Option<Diagnosis> {
        let error = self.request.facts.error.as_deref()?;
        let (_, cause, text) = REFUSALS.iter().find(|(part, ..)| error.contains(part))?;
        Some(Diagnosis::confirmed(*cause, format!("{} {text}", self.name(self.node))))
    }

    /// Most of the time was spent in the storage engine.
    pub(super) fn own_work(&self) -> Option<Diagnosis> {
        if !self.is_mostly(&[WaitState::EngineRead]) {
            return None;
        }
        let large = || self.is_large().then(|| self.large_range(Confidence::Confirmed));
        let found = self
            .defragmentation()
            .or_else(large)
            .or_else(|| self.compaction())
            .or_else(|| self.passwords())
            .or_else(|| self.lease_revocation());
        if found.is_some() || self.entries_behind() >= BACKLOG_ENTRIES {
            return found;
        }
        Some(self.resumed().or_else(|| self.slow_list()).unwrap_or_else(|| self.not_shown()))
    }

    /// A list spent its time reading keys. Below the size of a large range, that takes many at once.
    fn slow_list(&self) -> Option<Diagnosis> {
        let is_list =
            !self.logged.is_write && self.logged.keys.is_some_and(|keys| keys >= LIST_KEYS);
        let has_slow_disk = self.first(self.node, Happening::SlowSync, self.near()).is_some();

        (is_list && !has_slow_disk).then(|| {
            self.large_range(Confidence::Possible)
                .note("one such list takes milliseconds, unless many run at once or the member lacks CPU")
                .or([Cause::RuntimeStall, Cause::DiskSync])
        })
    }

    /// A defragmentation ran during much of the request.
    fn defragmentation(&self) -> Option<Diagnosis> {
        let blocked = |event| {
            let summary =
                format!("defragmentation blocked all requests on {}", self.name(self.node));
            let line = self.cite(self.node, event, "defragmentation");
            Diagnosis::confirmed(Cause::Defragmentation, summary).cite([line])
        };

        let ended =
            self.longest(self.node, Happening::Defragmentation, self.window.wider(0, MOMENT_NS));
        if ended.is_some_and(|event| event.took_ns.is_some()) {
            let Claim { event, outcomes } = self.claim(self.node, Happening::Defragmentation)?;
            return Some(blocked(event).tested(outcomes));
        }

        // Without its duration, nothing shows how much of the request it covers.
        let event = ended
            .or_else(|| self.longest(self.node, Happening::DefragmentationBegan, self.window))?;
        Some(blocked(event).at_most(Confidence::Likely))
    }

    /// A compaction ran during much of the request.
    fn compaction(&self) -> Option<Diagnosis> {
        let (node, name) = (self.node, self.name(self.node));
        let Claim { event, outcomes } = self.claim(node, Happening::Compaction)?;
        let line = [self.cite(node, event, "compaction")];
        let previous = node.events(Happening::Compaction).term_before(event.term_number());
        if let Some(revisions) =
            previous.and_then(|previous| event.term_number().checked_sub(previous))
            && event.took_ns? / revisions.max(1) > SLOW_REVISION_NS
        {
            let diagnosis = Diagnosis::likely(
                Cause::DiskSync,
                format!("slow disk on {name}, which also slowed a compaction"),
            )
            .on(name);
            return Some(
                diagnosis
                    .cite(line)
                    .note(format!("the compaction covered only {revisions} revisions"))
                    .or([Cause::Compaction]),
            );
        }
        let mut diagnosis = Diagnosis::likely(
            Cause::Compaction,
            format!("a compaction blocked requests on {name}"),
        )
        .cite(line);
        if let Some(version) = WITHOUT_PAUSES.iter().find(|version| **version == node.version()) {
            diagnosis = diagnosis.note(format!(
                "etcd {version} does not pause between compaction batches; 3.5.19 fixes that"
            ));
        }
        Some(diagnosis.tested(outcomes))
    }

    /// A lease was revoked during most of the request. That deletes all its keys in one transaction.
    fn lease_revocation(&self) -> Option<Diagnosis> {
        let Claim { event, outcomes } = self.claim(self.node, LEASE_REVOCATION)?;

        // Behind a slow disk any write is slow to apply, and revocations are among the most frequent.
        let mut others =
            [Happening::SlowSync, Happening::SlowApply, Happening::LateHeartbeat].into_iter();
        let around = self.window.wider(MINUTE_NS, MINUTE_NS);
        if event.took_ns? < MANY_KEYS_NS
            || others.any(|kind| self.first(self.node, kind, around).is_some())
        {
            return None;
        }

        let summary = format!(
            "revoking one lease blocked {}: it may have very many keys",
            self.name(self.node)
        );
        let diagnosis =
            Diagnosis::possible(Cause::LargeWrite, summary).with_topic("lease_revocation");
        Some(
            diagnosis
                .cite([self.cite(self.node, event, "lease revocation")])
                .or([Cause::DiskSync])
                .tested(outcomes),
        )
    }

    /// Maintenance on the serving node blocked the apply that the request waited for.
    pub(super) fn apply_blocked(&self) -> Option<Diagnosis> {
        // Up to 3.3 the log has no steps.
        let waits =
            [WaitState::ApplyLag, WaitState::Agreement, WaitState::Quorum, WaitState::Unattributed];
        if !self.is_mostly(&waits) {
            return None;
        }
        self.defragmentation()
            .or_else(|| self.compaction())
            .or_else(|| self.passwords())
            .or_else(|| self.snapshot(self.window.wider(0, MOMENT_NS)))
            .or_else(|| self.lease_revocation())
    }

    fn snapshot(&self, window: Window) -> Option<Diagnosis> {
        let line =
            self.cite_longest(self.node, Happening::SnapshotApplied, window, "snapshot applied")?;
        let summary =
            format!("{} was so far behind that it had to install a snapshot", self.name(self.node));
        Some(Diagnosis::likely(Cause::SnapshotInstall, summary).cite([line]))
    }

    /// Password checks, which run in the apply loop, covered much of the request.
    fn passwords(&self) -> Option<Diagnosis> {
        let Claim { outcomes, .. } = self.claim(self.node, Happening::PasswordCheck)?;
        let line =
            self.cite_longest(self.node, Happening::PasswordCheck, self.near(), "password check");
        let summary = format!("{} was busy with bcrypt password checks", self.name(self.node));
        Some(Diagnosis::likely(Cause::Authentication, summary).cite(line).tested(outcomes))
    }

    fn large_range(&self, confidence: Confidence) -> Diagnosis {
        let keys = self.logged.keys.unwrap_or(0);
        let size = self
            .logged
            .bytes
            .filter(|bytes| *bytes > 0)
            .map(|bytes| format!(", {:.1} MB", bytes as f64 / 1e6));
        let noun = if keys == 1 { "key" } else { "keys" };
        Diagnosis::large(
            confidence,
            "large range read",
            format!("{keys} {noun}{}", size.unwrap_or_default()),
        )
    }

    /// The serving node's applied index was behind the read index.
    pub(super) fn apply_lag(&self) -> Option<Diagnosis> {
        let behind = self.entries_behind();
        if !self.is_mostly(&[WaitState::ApplyLag]) && behind < BACKLOG_ENTRIES {
            return None;
        }
        let disk = self.slow_fsync().or_else(|| self.backlog_behind_fsyncs());
        disk.or_else(|| self.snapshot(self.near())).or_else(|| {
            let cause = if self.is_leader(self.node) {
                Cause::ApplyLagLeader
            } else {
                Cause::ApplyLagReplica
            };

            // Alone, the lag is only where it waited: a lossy link and a slow disk both cause it.
            let dropped = self.dropped_messages();
            let confidence =
                if dropped.is_some() { Confidence::Likely } else { Confidence::Possible };
            let diagnosis =
                Diagnosis::new(cause, confidence, format!("apply lag on {}", self.name(self.node)));
            let note = format!("its applied index was {behind} entries behind the read index");
            Some(diagnosis.cite(dropped).note(note).or([Cause::DiskSync, Cause::RuntimeStall]))
        })
    }

    /// The response was large, and no step accounts for the time.
    pub(super) fn large_response(&self) -> Option<Diagnosis> {
        (self.is_large() && !self.waits_for_quorum()).then(|| self.large_range(Confidence::Likely))
    }
}
