//! Finds the stalls and outages of the stores that serve requests, whether or not a request shows them.
//!
//! A store's own spans cannot show what those cost: a killed process loses them, and a paused one starts
//! the span of a request only when it reads its socket again.

use raftlens_model::TraceId;
use raftlens_model::internal::view::store_facts::FactKind;

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::attribution::timeline::states::{PeerRole, State};
use crate::attribution::timeline::store::OUTAGE_NS;
use crate::detect::raft::attempts::Attempt;
use crate::detect::raft::verdict::ReadBaseline;
use crate::requests::chain::ChainLink;
use crate::requests::explanation::{Explanation, Subject};
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::Place;
use crate::stats::periods::{Period, intersection, length, overlap};

/// A time in which a store served nothing.
#[derive(Clone, Debug)]
pub(crate) struct Outage {
    /// Its fault, with the period in which the store was stalled or silent.
    pub(crate) fault: ChainLink,
    /// Whether the store led until then, so that the requests of all stores needed it.
    pub(crate) was_leader: bool,
    pub(crate) at_fault: Vec<Place>,
    pub(crate) holdup: Option<Holdup>,
    pub(crate) headline: String,
    pub(crate) evidence: Vec<String>,
    pub(crate) confidence: Confidence,
    pub(crate) help: Option<&'static str>,
}

impl Walk<'_> {
    /// Explains a stall by the work that blocked the thread. Without any, it is the fault itself.
    fn of_stall(&self, store: i64, period: &Period) -> Option<WalkFault> {
        let mut fault = self.blocked(store, period)?;
        let Explanation { cause, subject, .. } = &fault.blame;
        if cause.is_coarse() || *cause == Cause::RuntimeStall && subject.is_none() {
            let sentence =
                format!("store {store} stalled (blocked worker, GC pause or CPU starvation)");
            fault.blame = Explanation::new(Cause::RuntimeStall, sentence);
            fault.chain.fault.cause = Cause::RuntimeStall;
        }
        Some(fault)
    }

    /// Returns the outage in which the request of this walk met a fault.
    fn outage(&self, WalkFault { blame, chain }: WalkFault) -> Outage {
        let period =
            intersection(&chain.fault.period, &(self.request.start_ns..self.request.end_ns()));
        let holdup = blame.holdup();

        // The finding on an outage has no chain, which is where the error of a stop stands.
        let mut evidence = blame.evidence;
        if matches!(blame.subject, Some(Subject::Error(_))) {
            evidence.push(chain.fault.text.clone());
        }

        // Only a holdup of all stores has none at fault, and the leader is one of those.
        let mut at_fault = vec![Place::Store(chain.fault.store)];
        if holdup.is_some() {
            at_fault = blame.at_fault;
        }
        let mut stores = at_fault.iter().filter_map(Place::store_id);
        let was_leader = at_fault.is_empty()
            || stores.any(|store| self.timelines.is_any_leader(store, period.start));

        Outage {
            was_leader,
            at_fault,
            holdup,
            evidence,
            fault: ChainLink { period, ..chain.fault },
            headline: blame.headline,
            confidence: blame.confidence,
            help: Some(blame.help).filter(|help| !help.is_empty()),
        }
    }
}

/// Returns the outages that overlap a period. Each is walked like a request that had waited for it.
pub(crate) fn outages(context: &ReadBaseline, within: &Period) -> Vec<Outage> {
    let timelines = &context.around.spans.timelines;
    let (states, liveness) = (&timelines.states, &timelines.liveness);
    let mut found = Vec::new();
    let mut add =
        |store, region, period: &Period, walk_back: &dyn Fn(&Walk<'_>) -> Option<WalkFault>| {
            if overlap(period, within) > 0 {
                let request = stand_in(store, region, period);
                let walk = Walk::new(Attempt::only(&request), context);
                found.extend(walk_back(&walk).map(|fault| walk.outage(fault)));
            }
        };

    let recorded = states.all(FactKind::Stall).map(|stall| (stall.store, stall.period.clone()));
    let of_timelines =
        timelines.stores().flat_map(|it| it.long_stalls().map(|period| (it.store, period)));
    for (store, period) in recorded.chain(of_timelines) {
        if length(&period) >= OUTAGE_NS && liveness.serves_requests(store, &period) {
            add(store, None, &period, &|walk| walk.of_stall(store, &period));
        }
    }

    for pause in long_runs(states.all(FactKind::Pause)) {
        if liveness.serves_requests(pause.store, &pause.period) {
            add(pause.store, None, &pause.period, &|walk| Some(walk.pause(pause)));
        }
    }
    for State { store, period, .. } in states.all(FactKind::RuntimeBlocked) {
        if length(period) >= OUTAGE_NS && liveness.serves_requests(*store, period) {
            add(*store, None, period, &|walk| walk.halted(*store, period));
        }
    }

    // A store that an error has stopped stays down, so it matters whatever it served.
    for stop in states.all(FactKind::Stop) {
        let Period { start, end } = states.downtime(stop);
        let end = end.min(liveness.last_heard_ns().unwrap_or(0)).max(start.saturating_add(1));
        add(stop.store, None, &(start..end), &|walk| walk.failed_store(stop.store, start));
    }

    let is_long = |state: &&State| length(&state.period) >= OUTAGE_NS;
    let silences = states.all(FactKind::Silence).filter(is_long);
    for silence in silences.filter(|it| it.role != PeerRole::Candidate) {
        if let Some(store) =
            silence.peer.filter(|peer| liveness.serves_requests(*peer, &silence.period))
        {
            add(store, silence.region, &silence.period, &|walk| {
                let fault = walk.of_silence(silence, &silence.period)?;
                (fault.blame.cause.fault_kind() == Cause::StoreUnreachable).then_some(fault)
            });
        }
    }

    for election in states.all(FactKind::Election).filter(is_long) {
        add(election.store, election.region, &election.period, &|walk| {
            // A leader behind a slow or cut link goes on running.
            walk.of_vanished_leader(election).filter(|fault| {
                !matches!(fault.blame.cause, Cause::QuorumNetwork | Cause::Partition)
            })
        });
    }
    found
}

/// Returns the pauses that add up to an outage, with those that they follow closely. A CPU quota or a garbage
/// collector leaves no single pause that long.
fn long_runs<'a>(pauses: impl Iterator<Item = &'a State>) -> Vec<&'a State> {
    /// Pauses of 1/N of the time hold up every Nth request, and so decide the p95.
    const PAUSED_DIVISOR: u64 = 20;

    let pauses = Vec::from_iter(pauses);
    let follows = |earlier: &&State, later: &&State| {
        // A busy machine lets one thread wait that often, while the others run.
        let is_starved = earlier.has_waited_for_cpu() || later.has_waited_for_cpu();
        let divisor = if is_starved { 1 } else { PAUSED_DIVISOR };

        let gap = earlier.period.end..later.period.start;
        earlier.store == later.store
            && length(&gap) / divisor < length(&earlier.period).min(length(&later.period))
    };

    let mut long = Vec::new();
    for run in pauses.chunk_by(follows) {
        if run.iter().map(|it| length(&it.period)).fold(0, u64::saturating_add) >= OUTAGE_NS {
            long.extend(run);
        }
    }
    long
}

/// Returns a request that waited on a store for a whole period.
fn stand_in(store: i64, region: Option<i64>, period: &Period) -> Attribution {
    Attribution {
        root: 0,
        trace_id: TraceId::default(),
        start_ns: period.start,
        duration_ns: length(period),
        shares: Vec::new(),
        facts: Facts { store: Some(store), region, ..Facts::default() },
        retried: Vec::new(),
    }
}
