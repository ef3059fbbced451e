//! Totals of the slow requests of a log by cause and by statement digest, in bounded memory.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, EVENT, Logged};
use raftlens_analysis::internal::results::{
    Diagnosis, DigestTotals, Example, RecordKind, SlowestRequest, TIDB, dated_hull,
};
use raftlens_analysis::internal::stats::Bursts;
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::redact::Redaction;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, WaitState};

use crate::readers::STORE_REQUEST;
use crate::rules::attribution::details::Detail;
use crate::rules::attribution::{APPLY, FactsExt as _, LoggedExt as _};
use crate::rules::diagnosis::DiagnosisExt as _;

/// Maximum number of digests per cause; further ones are merged under an empty digest.
const DIGESTS_MAX: usize = 2_000;
/// Maximum number of pairs of a wait state and a node per cause.
const WAITS_MAX: usize = 64;

/// The slow requests with one cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CauseTotals {
    /// The diagnosis of the slowest.
    pub(super) diagnosis: Diagnosis,
    pub(super) example: Example,
    /// The store that served the slowest.
    pub(super) store: ArcStr,
    pub(super) durations: BTreeMap<RecordKind, Sketch>,
    /// The number of those that failed.
    pub(super) failed: u64,
    /// By digest or, without one, by statement.
    pub(super) digests: BTreeMap<ArcStr, DigestTotals>,
    /// The longest wait state of each request, with its node.
    pub(super) waits: Vec<(WaitState, ArcStr)>,
    pub(super) bursts: Bursts,
    /// Whether these only stand in for events or metrics, which have findings of their own.
    pub(super) is_stand_in: bool,
}

/// A cause, the number of its finding in the metrics if it is from there, and the store if only a wait
/// is shown. What a cause explains is never counted with what merely waited in the same place.
pub(super) type CauseKey = (Cause, Option<usize>, Option<ArcStr>, Option<WaitState>);

pub(super) fn key_of(diagnosis: &Diagnosis, store: &ArcStr) -> CauseKey {
    let finding = diagnosis.incident.as_ref().map(|incident| incident.finding);
    let store = diagnosis.is_not_shown().then(|| store.clone());

    // Without a cause, a headline names the wait, which must be that of all its requests.
    let wait = diagnosis.longest_wait.filter(|_| diagnosis.id == Cause::Unknown);
    (diagnosis.id.counted_as(), finding, store, wait.map(|(state, _)| state))
}

/// The slow requests of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    pub(super) causes: BTreeMap<CauseKey, CauseTotals>,
    /// When the store's own requests had each cause, and its surest diagnosis.
    of_store: BTreeMap<Cause, (Bursts, Diagnosis)>,
    pub(super) failed: u64,
    /// The durations of the requests that are part of the ordinary latency tail.
    pub(super) ordinary: BTreeMap<RecordKind, Sketch>,
    /// The store of each node that served a request, by node name.
    pub(super) nodes: BTreeMap<ArcStr, ArcStr>,
    /// The first start and the last end, in nanoseconds since the Unix epoch.
    pub(super) period_ns: Option<Period>,
    pub(super) slowest: Option<SlowestRequest>,
}

impl Summary {
    /// Notes the diagnosis of a request in the store's own log.
    pub(super) fn add_of_store(&mut self, request: &Attribution, diagnosis: &Diagnosis) {
        if diagnosis.is_not_shown() || diagnosis.cause.is_coarse() {
            return;
        }

        let (bursts, surest) = self
            .of_store
            .entry(diagnosis.id.counted_as())
            .or_insert_with(|| (Bursts::default(), diagnosis.clone()));
        bursts.add(request.start_ns..request.end_ns());
        if diagnosis.confidence > surest.confidence {
            surest.clone_from(diagnosis);
        }
    }

    /// Returns the diagnosis of the store's own requests that overlap a caller's request the most.
    pub(super) fn of_store(&self, request: &Attribution) -> Option<&Diagnosis> {
        let wait = request.start_ns..request.end_ns();
        let overlaps =
            self.of_store.values().map(|(bursts, diagnosis)| (bursts.overlap_ns(&wait), diagnosis));
        let (ns, diagnosis) =
            overlaps.max_by_key(|(ns, diagnosis)| diagnosis.confidence.discount(*ns))?;

        // The store does not log the time that a large response takes to reach its caller.
        (ns > request.duration_ns / 10).then_some(diagnosis)
    }

    /// Returns whether a request would become the example of its cause.
    pub(super) fn is_slowest(&self, request: &Attribution, cause: &CauseKey) -> bool {
        self.causes.get(cause).is_none_or(|totals| is_slower(request, &totals.example))
    }

    /// Counts a request, whatever its cause.
    fn add_request(&mut self, request: &Attribution, logged: &Logged, detail: &Detail) {
        self.nodes.entry(logged.node.name.clone()).or_insert_with(|| logged.store.clone());
        self.failed += u64::from(request.facts.error.is_some());

        let own_ns = request.start_ns..request.end_ns();
        self.period_ns = Some(dated_hull(self.period_ns.take().unwrap_or(own_ns.clone()), own_ns));

        if self.slowest.as_ref().is_none_or(|slowest| is_slower(request, &slowest.example)) {
            let line =
                logged.cite(request, format!("took {}", write_duration(request.duration_ns)));
            self.slowest = Some(SlowestRequest { example: example(request, detail), line });
        }
    }

    pub(super) fn add(
        &mut self,
        request: &Attribution,
        logged: &Logged,
        detail: Detail,
        diagnosis: Diagnosis,
        is_stand_in: bool,
    ) {
        let kind = match request.facts.mode.as_deref() {
            Some(EVENT) => RecordKind::Event,
            Some(APPLY) => RecordKind::Apply,
            Some(STORE_REQUEST) => RecordKind::StoreRequest,
            _ if *logged.store == *TIDB => RecordKind::Statement,
            _ if logged.is_write => RecordKind::Write,
            _ => RecordKind::Read,
        };
        let (start_ns, duration_ns) = (request.start_ns, request.duration_ns);
        let end_ns = start_ns.saturating_add(duration_ns);
        if kind != RecordKind::Event {
            self.add_request(request, logged, &detail);
        }
        if diagnosis.is_ordinary() {
            return self.ordinary.entry(kind).or_default().add(duration_ns);
        }
        let (cause, wait_ns) =
            (key_of(&diagnosis, &logged.store), diagnosis.longest_wait.map_or(0, |(_, ns)| ns));
        let wait = diagnosis
            .longest_wait
            .and_then(|(state, _)| Some((state, request.facts.logged_place(state)?)));
        if self.is_slowest(request, &cause) {
            let example = example(request, &detail);
            let store = logged.store.clone();
            let old = self.causes.remove(&cause);
            let failed = old.as_ref().map_or(0, |totals| totals.failed);
            let (durations, digests, waits, bursts) =
                old.map(|it| (it.durations, it.digests, it.waits, it.bursts)).unwrap_or_default();
            let totals = CauseTotals {
                diagnosis,
                example,
                store,
                durations,
                failed,
                digests,
                waits,
                bursts,
                is_stand_in,
            };
            self.causes.insert(cause.clone(), totals);
        }
        let Some(totals) = self.causes.get_mut(&cause) else { return };
        totals.durations.entry(kind).or_default().add(duration_ns);
        totals.failed += u64::from(kind != RecordKind::Event && request.facts.error.is_some());
        totals.bursts.add(start_ns..end_ns);
        let wait =
            wait.filter(|wait| totals.waits.len() < WAITS_MAX && !totals.waits.contains(wait));
        totals.waits.extend(wait);
        if kind == RecordKind::Statement {
            let digest =
                totals.digest(detail.digest, detail.request.as_deref().unwrap_or_default());
            digest.durations.add(duration_ns);
            digest.wait_ns = digest.wait_ns.saturating_add(wait_ns);
        }
    }
}

fn is_slower(request: &Attribution, other: &Example) -> bool {
    (request.duration_ns, Reverse(request.start_ns)) > other.slowness()
}

fn example(request: &Attribution, detail: &Detail) -> Example {
    Example {
        trace_id: request.trace_id,
        operation: detail.operation.clone(),
        request: detail.request.clone(),
        start_ns: request.start_ns,
        duration_ns: request.duration_ns,
    }
}

impl CauseTotals {
    /// Returns the totals of a statement's digest.
    fn digest(&mut self, digest: Option<ArcStr>, sql: &str) -> &mut DigestTotals {
        let normalized = || {
            let masked = Redaction::default().with_sql_literals().text(sql);
            masked.trim_end_matches(';').split_whitespace().collect::<Vec<_>>().join(" ")
        };
        let key = digest.clone().unwrap_or_else(|| normalized().into());
        let is_counted = self.digests.len() < DIGESTS_MAX || self.digests.contains_key(&key);
        let key = if is_counted { key } else { ArcStr::from("(other statements)") };
        self.digests.entry(key).or_insert_with_key(|key| DigestTotals {
            digest: digest.filter(|_| is_counted).unwrap_or_default(),
            statement: if is_counted { normalized() } else { key.to_string() },
            durations: Sketch::default(),
            wait_ns: 0,
            cause: self.diagnosis.cause,
            id: self.diagnosis.id.counted_as(),
        })
    }
}
