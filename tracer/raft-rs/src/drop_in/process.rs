//! The replicas and the history of one process, which are a source of its flight recorder.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Once, OnceLock, Weak};

use raftlens_record::internal::background::write_to_stderr;
use raftlens_record::internal::fork::ForkMutex;
use raftlens_record::internal::{DumpTime, SpanSource};
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;

use super::facts::{Fact, Place, Stall};
use super::history::{History, Record, RequestId, Snapshot, snapshot};
use super::node::Node;
use super::spans::{self, RoundTrips};
use super::stalls::Stalls;
use super::{LONG_NS, length, meter};

/// Maximum number of unfinished requests in a dump: as many as the history has slow ones.
const MAX_OPEN_REQUESTS: usize = 8_192;
/// A state that has lasted this long is a condition and no longer an incident, in nanoseconds.
const MAX_INCIDENT_NS: u64 = 60_000_000_000;

/// The recording that [`record`](crate::record) has started.
pub(super) static GLOBAL: OnceLock<Recording> = OnceLock::new();

/// A flight recorder, and what the adapter keeps in it.
#[derive(Clone)]
pub(super) struct Recording {
    pub(super) recorder: FlightRecorder,
    pub(super) process: Arc<Process>,
}

/// All that the adapter keeps for one recorder.
pub(super) struct Process {
    pub(super) history: ForkMutex<History>,
    registry: ForkMutex<Registry>,
    /// Makes the IDs of this process's own traces unique.
    pub(super) salt: u64,
}

/// The replicas. Each holds the recorder, which holds this, so the references are weak.
#[derive(Default)]
struct Registry {
    /// By group and store.
    nodes: BTreeMap<(Option<i64>, i64), Weak<Node>>,
    stores: BTreeMap<i64, Weak<Stalls>>,
    /// Stand in for the replica of a request: if none has its IDs, and if several have.
    stand_ins: [Weak<Node>; 2],
    first_store: Option<i64>,
}

impl Default for Process {
    fn default() -> Process {
        let salt = RandomState::new().hash_one("trace ids");
        Process { history: ForkMutex::default(), registry: ForkMutex::default(), salt }
    }
}

impl Recording {
    pub(super) fn new(recorder: FlightRecorder) -> Option<Recording> {
        Some(Recording { process: recorder.source()?, recorder })
    }

    /// Calls `act` with the global recording, or else with that of this thread's subscriber.
    pub(super) fn with_current<T>(act: impl FnOnce(&Recording) -> Option<T>) -> Option<T> {
        match GLOBAL.get() {
            Some(recording) => act(recording),
            None => act(&Recording::new(FlightRecorder::current()?)?),
        }
    }

    /// Adds a replica; `None` if another has its IDs. `has_run` says that it has a vote from an earlier run.
    pub(super) fn register(
        &self,
        store: i64,
        group: Option<i64>,
        has_run: bool,
    ) -> Option<Arc<Node>> {
        let mut registry = self.process.registry.lock();
        if registry.nodes.contains_key(&(group, store)) {
            return None;
        }

        // The first replica of a store starts it.
        let now_ns = self.recorder.monotonic_ns();
        let running = registry.stores.get(&store).and_then(Weak::upgrade);
        let start = running.is_none().then_some(Fact::Start { at_ns: now_ns, is_restart: has_run });
        let stalls = running.unwrap_or_else(|| Arc::new(Stalls::new(now_ns)));
        registry.stores.insert(store, Arc::downgrade(&stalls));
        registry.first_store.get_or_insert(store);

        let place = Place { store: Some(store), group };
        let node = Arc::new(Node::new(place, self.clone(), stalls, registry.nodes.len()));
        node.state().facts.extend(start);
        registry.nodes.insert((group, store), Arc::downgrade(&node));
        Some(node)
    }

    /// Removes a replica.
    pub(super) fn deregister(&self, place: Place) {
        let Some(store) = place.store else { return };
        let mut registry = self.process.registry.lock();
        registry.nodes.remove(&(place.group, store));
        registry.stores.retain(|_, stalls| stalls.strong_count() > 0);
    }

    /// Returns the one replica that has the IDs which `wanted` gives, or else the stand-in.
    pub(super) fn find(&self, wanted: Place) -> Arc<Node> {
        let mut registry = self.process.registry.lock();
        let last_group = wanted.group.or(Some(i64::MAX));
        let in_groups = registry.nodes.range((wanted.group, i64::MIN)..=(last_group, i64::MAX));
        let mut found =
            in_groups.filter(|((_, store), _)| wanted.store.is_none_or(|it| it == *store));

        let (first, is_ambiguous) = (found.next(), found.next().is_some());
        if let Some(node) = first.filter(|_| !is_ambiguous).and_then(|(_, node)| node.upgrade()) {
            return node;
        }

        let slot = &mut registry.stand_ins[usize::from(is_ambiguous)];
        let stand_in = slot.upgrade().unwrap_or_else(|| {
            // Nothing is known of its loop, so it is never silent. One that has not started has no leader.
            let stalls = Arc::new(Stalls::new(u64::MAX));
            let node = Node::new(Place::default(), self.clone(), stalls, 0);
            node.state().has_leader = is_ambiguous;
            Arc::new(node)
        });
        *slot = Arc::downgrade(&stand_in);
        drop(registry);

        if is_ambiguous {
            static WARNED: Once = Once::new();
            warn(
                &WARNED,
                "this process has several replicas, so requests have no waits; name theirs with `Replica`",
            );
        }
        stand_in
    }
}

impl Process {
    /// Returns the ID of the first store that has run here.
    pub(super) fn first_store(&self) -> Option<i64> {
        self.registry.lock().first_store
    }

    /// Returns whether an incident has ended since the last call, or goes on.
    pub(super) fn take_incident(&self, now_ns: u64) -> bool {
        let is_recent = |fact: &Fact| now_ns.saturating_sub(fact.period().start) < MAX_INCIDENT_NS;
        let mut open = self.open_records(now_ns, 1).into_iter().map(|record| record.fact);

        // The latest stall of a store is among these, also if it has ended.
        let goes_on =
            open.any(|fact| fact.is_incident() && is_recent(&fact) && fact.period().end == now_ns);
        self.history.lock().take_incident() || goes_on
    }

    /// Returns the records from position `start` of the history, followed by those that have not ended.
    pub(super) fn snapshot(&self, start: u64, now_ns: u64) -> Snapshot {
        let open = self.open_records(now_ns, MAX_OPEN_REQUESTS);
        let mut snapshot = snapshot(&self.history, start);

        // Work that began after the time of the dump has a negative length.
        let has_begun = |record: &Record| {
            length(&record.fact.period()) > 0 || matches!(record.fact, Fact::Stall(_))
        };
        snapshot.records.extend(open.into_iter().filter(has_begun));

        // A request that ended between the two copies is in both.
        let ended = snapshot
            .records
            .iter()
            .filter(|record| !record.is_open() && record.fact.period().end >= now_ns);
        let ended: HashSet<RequestId> = ended.filter_map(Record::request_id).collect();
        snapshot.records.retain(|record| {
            !record.is_open() || record.request_id().is_none_or(|id| !ended.contains(&id))
        });

        spans::cut_work_at_stalls(&mut snapshot.records);
        snapshot
    }

    /// Flushes all replicas, and returns what is not in the history yet.
    fn open_records(&self, now_ns: u64, mut max_requests: usize) -> Vec<Record> {
        let nodes: Vec<Arc<Node>> = {
            let registry = self.registry.lock();
            registry.nodes.values().chain(&registry.stand_ins).filter_map(Weak::upgrade).collect()
        };

        let mut records = Vec::new();
        let mut stores: BTreeMap<i64, (&Stalls, Stall)> = BTreeMap::new();
        for node in &nodes {
            let Some(open) = node.open_facts(now_ns, max_requests) else { continue };
            max_requests -= open.facts.iter().filter(|it| matches!(it, Fact::Request(_))).count();
            records.extend(open.facts.into_iter().map(|fact| Record::open(node.place, fact)));

            // A store has the longest stall that any of its groups shows, or else an empty one.
            let Some(store) = node.place.store else { continue };
            let (_, longest) = stores.entry(store).or_insert((&node.stalls, Stall::marker(now_ns)));
            if let Some(stall) = open.stall.filter(|it| it.since_ns < longest.since_ns) {
                *longest = stall;
            }
        }

        for (store, (stalls, ongoing)) in stores {
            let place = Place { store: Some(store), group: None };
            let facts = stalls.latest().into_iter().chain([Fact::Stall(Box::new(ongoing))]);
            records.extend(facts.map(|fact| Record::open(place, fact)));
        }
        records
    }
}

impl SpanSource for Process {
    fn add_to(&self, dump: &mut TraceSet, now: DumpTime) {
        let snapshot = self.snapshot(0, now.monotonic_ns);
        let context = spans::Context { now, salt: self.salt, is_sample: snapshot.is_sample };
        spans::add(dump, &snapshot.records, context, &mut RoundTrips::default());
        spans::add_totals(dump, &snapshot);
    }

    /// Records a pause on each store, if the thread woke late. This is the probe of Gil Tene's jHiccup.
    fn on_wake(&self, recorder: &FlightRecorder, due_ns: u64) {
        let period = due_ns..meter::lap(recorder);
        if length(&period) < LONG_NS {
            return;
        }

        let usage = meter::latest_usage(period.end);
        let mut facts = vec![Fact::Pause { period: period.clone(), usage: usage.map(Box::new) }];

        // One thread that waited for a CPU says nothing of the Raft loop.
        if usage.as_ref().map_or(0, meter::run_queue_ns) <= length(&period) / 2 {
            let stall = Stall { is_pause: true, ..Stall::new(period, due_ns) };
            facts.push(Fact::Stall(Box::new(stall)));
        }

        let stores = Vec::from_iter(self.registry.lock().stores.keys().copied());
        for store in stores {
            let place = Place { store: Some(store), group: None };
            self.history.lock().extend(place, facts.iter().cloned());
        }
    }
}

/// Prints a warning to stderr, once.
pub(super) fn warn(once: &Once, text: &str) {
    once.call_once(|| write_to_stderr(&format!("raftlens-raft-rs: {text}\n")));
}
