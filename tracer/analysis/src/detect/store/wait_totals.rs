//! Adds up the time of reads or writes by wait state and place, for their time budget.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use foldhash::fast::RandomState;
use raftlens_model::{ArcStr, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::ReadKind;
use crate::detect::extensions;
use crate::results::budget::BudgetRow;
use crate::results::finding::Component;
use crate::results::wait_labels::{STORAGE_CALL, wait_label};

/// Maximum number of sums with a place; further places are pooled.
const MAX_SUMS: usize = 4_096;

/// Where a request waited.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum WaitSite {
    Unknown,
    Store(i64),
    /// A follower whose ReadIndex request has no spans on the leader.
    Follower(i64),
    /// The link from one store to another.
    Link(i64, i64),
    /// A node in a log.
    Node(ArcStr),
    /// A client in a log, during a call to its store.
    Client(ArcStr),
}

impl WaitSite {
    /// Returns the place at which `read` waited in `state`.
    pub(crate) fn new(read: &Attribution, state: WaitState) -> WaitSite {
        // No store has a request between two attempts.
        if state == WaitState::Backoff && !read.retried.is_empty() {
            return WaitSite::Unknown;
        }

        let longest = read.retried.iter().max_by_key(|attempt| attempt.in_state_ns(state));
        let facts = &longest.unwrap_or(read).facts;
        match (extensions::logs().wait_place(facts, state), state, facts.store, facts.leader) {
            (Some(node), ..) if extensions::logs().is_storage_call(facts, state) => {
                WaitSite::Client(node)
            }
            (Some(node), ..) => WaitSite::Node(node),
            (_, WaitState::HopMailbox, own, _) => {
                let longest = facts.hop_stays.iter().max_by_key(|stay| stay.wait_ns);
                longest
                    .and_then(|stay| stay.store)
                    .or(own)
                    .map_or(WaitSite::Unknown, WaitSite::Store)
            }
            (_, WaitState::AskLeader, Some(store), Some(leader)) => WaitSite::Link(store, leader),
            (_, WaitState::LeaderAnswer, Some(store), Some(leader)) => {
                WaitSite::Link(leader, store)
            }
            (_, WaitState::Quorum, Some(store), None) if facts.asked_leader() => {
                WaitSite::Follower(store)
            }
            (_, WaitState::Quorum, _, Some(store)) | (_, _, Some(store), _) => {
                WaitSite::Store(store)
            }
            _ => WaitSite::Unknown,
        }
    }

    /// Returns the name of a wait state here.
    fn label(&self, state: WaitState) -> &'static str {
        if matches!(self, WaitSite::Client(_)) { STORAGE_CALL } else { wait_label(state) }
    }

    /// Names a wait here, such as `quorum wait on store 1`.
    pub(crate) fn describe(&self, state: WaitState) -> String {
        let label = self.label(state);
        match self {
            WaitSite::Unknown => label.to_owned(),
            WaitSite::Follower(_) => format!("ReadIndex wait on {self} (link or quorum)"),
            WaitSite::Link(..) => format!("{label}, {self}"),
            WaitSite::Store(_) | WaitSite::Node(_) => format!("{label} on {self}"),
            WaitSite::Client(_) => format!("{label} from {self}"),
        }
    }
}

impl fmt::Display for WaitSite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WaitSite::Unknown => Ok(()),
            WaitSite::Store(store) | WaitSite::Follower(store) => write!(f, "store {store}"),
            WaitSite::Link(from, to) => write!(f, "store {from} -> store {to}"),
            WaitSite::Node(name) | WaitSite::Client(name) => f.write_str(name),
        }
    }
}

/// The number of requests that entered a wait state, and their time in it in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    count: u64,
    ns: u128,
}

/// The time by kind of read, wait state and place, of the normal and of the slow requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct WaitTotals {
    sums: HashMap<(ReadKind, WaitState, WaitSite), [Sum; 2], RandomState>,
    /// The numbers of normal and of slow requests.
    requests: BTreeMap<ReadKind, [u64; 2]>,
}

impl WaitTotals {
    pub(crate) fn add(&mut self, read: &Attribution, is_slow: bool) {
        let (kind, group) = (read.facts.asked, usize::from(is_slow));
        self.requests.entry(kind).or_default()[group] += 1;
        if read.retried.is_empty() {
            return self.add_waits(kind, group, waits(read));
        }

        // Each attempt waits on its own store, and the request counts once there.
        let mut all = BTreeMap::from_iter(
            read.by_state()
                .filter(|(_, ns)| *ns > 0)
                .map(|(state, ns)| ((state, WaitSite::Unknown), ns)),
        );
        for (state, site, ns) in read.retried.iter().flat_map(waits) {
            all.entry((state, WaitSite::Unknown)).and_modify(|rest_ns| *rest_ns -= ns);
            *all.entry((state, site)).or_default() += ns;
        }
        all.retain(|_, ns| *ns > 0);
        self.add_waits(kind, group, all.into_iter().map(|((state, site), ns)| (state, site, ns)));
    }

    fn add_waits(
        &mut self,
        kind: ReadKind,
        group: usize,
        waits: impl Iterator<Item = (WaitState, WaitSite, u64)>,
    ) {
        for (state, site, ns) in waits {
            let mut key = (kind, state, site);
            if self.sums.len() >= MAX_SUMS && !self.sums.contains_key(&key) {
                key.2 = WaitSite::Unknown;
            }
            let sum = &mut self.sums.entry(key).or_default()[group];
            *sum = Sum { count: sum.count + 1, ns: sum.ns + u128::from(ns) };
        }
    }

    /// Whether most requests of some kind enter a wait state.
    pub(crate) fn is_usual(&self, state: WaitState) -> bool {
        let entered = self.by_state(&[0, 1]);
        self.requests.iter().any(|(kind, [normal, slow])| {
            entered.get(&(*kind, state)).is_some_and(|sum| sum.count * 2 > normal + slow)
        })
    }

    /// Returns the nanoseconds in each wait state, summed over all places and the given groups.
    fn by_state(&self, groups: &[usize]) -> BTreeMap<(ReadKind, WaitState), Sum> {
        let mut all: BTreeMap<_, Sum> = BTreeMap::new();
        for ((kind, state, _), sums) in &self.sums {
            let total = all.entry((*kind, *state)).or_default();
            for sum in groups.iter().map(|group| sums[*group]) {
                *total = Sum { count: total.count + sum.count, ns: total.ns + sum.ns };
            }
        }
        all
    }

    /// Returns a row for each wait state and place.
    ///
    /// The excess time of a wait state is that of the slow requests, less what as many normal ones
    /// of their kind spend there; with a baseline, that of all requests, less the baseline's. The
    /// expected time is divided among the places by their number of requests.
    pub(crate) fn rows(&self, baseline: Option<&WaitTotals>) -> Vec<BudgetRow> {
        let own = (self.by_state(&[1]), self.by_state(&[0]));
        let compared =
            baseline.map(|baseline| (self.by_state(&[0, 1]), baseline.by_state(&[0, 1])));
        let mut rows: BTreeMap<(WaitState, &WaitSite), [f64; 3]> = BTreeMap::new();
        let sorted: BTreeMap<_, _> = self.sums.iter().collect();
        for ((kind, state, place), [normal, slow]) in sorted {
            let all = Sum { count: normal.count + slow.count, ns: normal.ns + slow.ns };
            let [normals, slows] = self.requests.get(kind).copied().unwrap_or_default();
            let before = baseline.and_then(|baseline| baseline.requests.get(kind));
            let (target, (targets, references), counts) = match before.zip(compared.as_ref()) {
                Some((before, compared)) => {
                    (all, compared, [normals + slows, before[0] + before[1]])
                }
                None => (*slow, &own, [slows, normals]),
            };
            let of =
                |sums: &BTreeMap<_, Sum>| sums.get(&(*kind, *state)).copied().unwrap_or_default();
            let expected_ns = of(references).ns as f64 * counts[0] as f64 / counts[1].max(1) as f64;
            let fraction = target.count as f64 / of(targets).count.max(1) as f64;
            let values =
                [all.ns as f64, target.ns as f64 - expected_ns * fraction, all.count as f64];
            let row = rows.entry((*state, place)).or_default();
            row.iter_mut().zip(values).for_each(|(total, value)| *total += value);
        }
        if baseline.is_some() {
            limit_to_net_excess(&mut rows);
        }
        let row = |((state, place), totals): ((WaitState, &WaitSite), [f64; 3])| {
            // A negative excess becomes zero.
            let [time_ns, excess_ns, calls] = totals.map(|total| total.round() as u64);
            let (label, service) = (place.label(state), place.to_string());
            let name = place.describe(state);
            let component =
                Component { service, operation: label.to_owned(), ..Component::default() };
            let wait_state = Some(state);
            BudgetRow {
                operations: None,
                name,
                component,
                wait_state,
                time_ns,
                excess_ns,
                after_response_ns: 0,
                calls,
                findings: Vec::new(),
            }
        };
        rows.into_iter().map(row).collect()
    }
}

/// Iterates over the wait states of one attempt, each with its place and its nanoseconds.
fn waits(attempt: &Attribution) -> impl Iterator<Item = (WaitState, WaitSite, u64)> {
    let entered = attempt.by_state().filter(|(_, ns)| *ns > 0);
    entered.map(|(state, ns)| (state, WaitSite::new(attempt, state), ns))
}

/// Scales the excess time of each wait state's places so that it adds up to that of the state. The
/// baseline is pooled over places, because the leader may have moved; a place that has always been
/// slower than the others is no excess.
fn limit_to_net_excess(rows: &mut BTreeMap<(WaitState, &WaitSite), [f64; 3]>) {
    let mut states: BTreeMap<WaitState, (f64, f64)> = BTreeMap::new();
    for ((state, _), [_, excess_ns, _]) in &*rows {
        let (net_ns, positive_ns) = states.entry(*state).or_default();
        (*net_ns, *positive_ns) = (*net_ns + excess_ns, *positive_ns + excess_ns.max(0.0));
    }
    for ((state, _), [_, excess_ns, _]) in rows {
        let (net_ns, positive_ns) = states.get(state).copied().unwrap_or_default();
        *excess_ns *= net_ns.max(0.0) / positive_ns.max(1.0);
    }
}
