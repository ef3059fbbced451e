//! Estimates clock skew between nodes, and shifts spans so that no message is received before it
//! was sent.
//!
//! A node is a store (`raft.store_id`), or else the host, instance or service of a span's resource.
//! A process with one store has one clock for all of its spans. In a process with several, a span
//! without a store id inherits the node of its parent. These
//! relations between spans on different nodes count as messages:
//!
//! | relation | constraint |
//! |---|---|
//! | `message` link, or producer-consumer link | the receiver did not start before the sender |
//! | parent and child | the child did not start before the parent |
//! | successful client span and server child | the server did not start after the client ended |
//!
//! If the clocks are skewed in any case, the server is also assumed not to end after the client.
//! That alone is no evidence of skew, because some servers keep working after they respond.
//!
//! Across all traces, the constraints give an interval for the offset of each pair of clocks. The
//! estimate is zero if the interval contains zero, and otherwise its midpoint, or its only bound if
//! it is one-sided. If the interval would become empty and the newer messages alone are consistent,
//! they replace the older ones. If no interval remains, the clocks drift or were stepped (`drift.rs`).
//! With too few messages for that, spans are adjusted per trace, as in Jaeger: each node's spans shift
//! just enough not to start before their cause.

mod bounds;
mod drift;
mod tree;

use std::collections::{BTreeSet, HashMap};

use foldhash::fast::RandomState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{Resource, SpanKind, TraceId, TraceSet, find};

use crate::prepare::clocks::bounds::Bounds;
use crate::prepare::clocks::tree::{Samples, Tree};
use crate::prepare::processes::Processes;

pub(crate) use crate::prepare::clocks::bounds::Interval;

/// Maximum number of nodes whose clocks are compared.
const MAX_NODES: usize = 128;
/// Sentinel for a span whose node is not compared.
const NO_NODE: usize = usize::MAX;
/// Maximum number of node-to-node hops followed in per-trace adjustment.
const MAX_HOPS: usize = 8;
/// Resource attributes that identify a node, with their labels, in order of preference.
const NODE_KEYS: [(&str, &str); 3] =
    [("host.name", "host"), ("service.instance.id", "instance"), ("service.name", "service")];

/// The estimated skew between two clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockPair {
    /// The node whose offset is given.
    pub node: String,
    /// The reference node.
    pub against: String,
    /// The bounds on the offset, from direct messages between the two nodes.
    pub interval: Interval,
    /// The estimated offset in nanoseconds, positive if `node` is ahead. `None` if the messages are
    /// inconsistent.
    pub ahead_ns: Option<i64>,
    /// Whether the offset changed during the input.
    pub has_moved: bool,
}

/// The skew estimates for all nodes seen so far.
#[derive(Debug, Default)]
pub struct Clocks {
    names: Vec<String>,
    ids: HashMap<String, usize>,
    /// The store ID of each node that is a store.
    store_ids: HashMap<usize, i64>,
    bounds: Bounds,
    /// Bounds that ignore server end times, since some servers keep working after they respond.
    lenient: Bounds,
    /// The bounds in effect for each pair, chosen from `bounds` and `lenient`.
    used: Bounds,
    moved: BTreeSet<(usize, usize)>,
    contradictory: Vec<(usize, usize)>,
    offsets: Vec<i64>,
    /// Replaces `offsets` while those are contradictory.
    tree: Option<Tree>,
    has_left_out: bool,
}

/// The messages of a span set, accumulated part by part.
#[derive(Debug, Default)]
struct Messages {
    processes: Processes,
    newer: Bounds,
    lenient: Bounds,
    /// The node index of each store id.
    stores: HashMap<i64, usize, RandomState>,
    /// The node index of each resource of the set.
    resources: Option<Vec<usize>>,
}

/// The node index of each span of a part.
struct ClockNodes(Vec<usize>);

/// The skew correction of each span of a set, in nanoseconds.
#[derive(Debug)]
pub struct Shifts(pub(crate) Vec<i64>);

impl Clocks {
    /// Records the messages received by the spans for which `is_new` holds, and returns the
    /// corrections for the set, if it needs any. The cost is linear in the number of spans.
    pub fn observe<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        is_new: impl Fn(usize) -> bool,
    ) -> Option<Shifts> {
        self.observe_parts(std::slice::from_ref(assembly), |_, at| is_new(at))?.pop()
    }

    /// Like [`observe`](Self::observe), for parts that share their resources.
    pub(crate) fn observe_parts<S: SpanSet>(
        &mut self,
        parts: &[Assembly<'_, S>],
        is_new: impl Fn(&S, usize) -> bool,
    ) -> Option<Vec<Shifts>> {
        let mut messages = Messages { processes: Processes::new(parts), ..Messages::default() };
        let collect = |part: &Assembly<'_, S>| {
            self.collect_messages(&mut messages, part, |at| is_new(part.traces(), at))
        };
        let nodes: Vec<ClockNodes> = parts.iter().map(collect).collect();
        let earlier = self.tree.take();
        if !self.settle(&messages) {
            return None;
        }

        // A short last round keeps the tracks of the one before.

        if !self.contradictory.is_empty() {
            self.tree = Tree::fit(samples(parts, &nodes)).or(earlier);
        }
        Some(parts.iter().zip(&nodes).map(|(part, nodes)| self.shifts(part, nodes)).collect())
    }

    /// Collects the messages received by the spans of one part for which `is_new` holds. Returns
    /// the node of each span.
    fn collect_messages<S: SpanSet>(
        &mut self,
        messages: &mut Messages,
        assembly: &Assembly<'_, S>,
        is_new: impl Fn(usize) -> bool,
    ) -> ClockNodes {
        let nodes = self.nodes_of(assembly, messages);
        // Messages need at least two nodes.
        let receivers = if self.names.len() < 2 { 0..0 } else { 0..nodes.len() };
        for to in receivers.filter(|node| is_new(*node)) {
            each_message(assembly, &nodes, to, |from, start_ns, answer| {
                let (from, to) = (nodes[from], nodes[to]);
                messages.newer.message(from, to, start_ns);
                messages.lenient.message(from, to, start_ns);
                if let Some(answer) = answer {
                    messages.newer.message(to, from, answer.since_end_ns);
                    messages.lenient.message(to, from, answer.since_start_ns);
                }
            });
        }
        ClockNodes(nodes)
    }

    /// Updates the estimates with the messages of all parts. Returns whether spans need shifting.
    fn settle(&mut self, messages: &Messages) -> bool {
        if !messages.newer.is_empty() {
            self.bounds.merge(&messages.newer);
            self.moved.extend(self.lenient.merge(&messages.lenient));
            self.used = self.bounds.or_lenient(&self.lenient);
            self.solve();
        }
        self.offsets.iter().any(|offset| *offset != 0) || !self.contradictory.is_empty()
    }

    fn solve(&mut self) {
        let pairs = self.used.pairs();
        let is_possible = |(a, b): &(usize, usize)| self.used.between(*b, *a).is_possible();
        self.contradictory = pairs.iter().copied().filter(|pair| !is_possible(pair)).collect();
        let solve = |bounds: &Bounds| bounds.offsets(self.names.len(), &self.contradictory);
        let pinned = self.used.without_unmeasured_transit(&self.bounds);
        let offsets = solve(&pinned).or_else(|| solve(&self.used));
        self.offsets = offsets.unwrap_or_else(|| {
            // The contradiction is in a cycle of three or more nodes, so no single pair is at
            // fault.
            self.contradictory = pairs;
            vec![0; self.names.len()]
        });
    }

    /// Returns the estimate for each pair of nodes that exchanged messages.
    pub fn pairs(&self) -> Vec<ClockPair> {
        let offset = |node: usize| self.offsets.get(node).copied().unwrap_or(0);
        let name = |node: usize| self.names.get(node).cloned().unwrap_or_default();
        if let Some(Tree(tracks)) = &self.tree {
            let pairs = tracks.iter().map(|(node, (against, track))| ClockPair {
                node: name(*node),
                against: name(*against),
                interval: track.first_interval(),
                ahead_ns: Some(track.first_interval().estimate_ns()),
                has_moved: track.has_moved(),
            });
            return pairs.collect();
        }

        let pair = |(against, node): (usize, usize)| {
            let key = (against.min(node), against.max(node));
            ClockPair {
                node: name(node),
                against: name(against),
                interval: self.used.between(node, against),
                ahead_ns: (!self.contradictory.contains(&key))
                    .then(|| offset(node) - offset(against)),
                has_moved: self.moved.contains(&key),
            }
        };
        self.ordered_pairs().into_iter().map(pair).collect()
    }

    /// Whether any message arrived before it was sent.
    pub(crate) fn is_skewed(&self) -> bool {
        self.offsets.iter().any(|offset| *offset != 0)
            || !self.contradictory.is_empty()
            || !self.moved.is_empty()
    }

    /// Returns the most by which the corrected clock of a store can be ahead of that of another, in
    /// nanoseconds. It is `None` if no message bounds that, or if any offset has jumped: the corrections of
    /// all nodes depend on each other.
    pub(crate) fn max_lead_ns(&self, store: i64, against: i64) -> Option<u64> {
        if !self.moved.is_empty() || !self.contradictory.is_empty() {
            return None;
        }

        let [store, against] = [store, against].map(|id| format!("store {id}"));
        let pairs = self.pairs();
        let pair = pairs.iter().find(|it| {
            [&it.node, &it.against].iter().all(|name| [&store, &against].contains(name))
        })?;

        let ahead_ns = pair.ahead_ns?;
        let lead_ns = if pair.node == store {
            pair.interval.at_most_ns?.saturating_sub(ahead_ns)
        } else {
            ahead_ns.saturating_sub(pair.interval.at_least_ns?)
        };
        u64::try_from(lead_ns).ok()
    }

    /// Returns the reference and the other node of each pair. A store that appears late has a high
    /// number, so stores are ordered by their IDs instead.
    fn ordered_pairs(&self) -> Vec<(usize, usize)> {
        let store = |node: usize| self.store_ids.get(&node).copied();

        let mut pairs = self.used.pairs();
        for (against, node) in &mut pairs {
            if store(*node).is_some() && store(*node) < store(*against) {
                std::mem::swap(against, node);
            }
        }
        pairs.sort_by_key(|(against, node)| (store(*against), *against, store(*node), *node));
        pairs
    }

    fn id_of_store(&mut self, store: i64) -> usize {
        let node = self.id(format!("store {store}"));
        self.store_ids.insert(node, store);
        node
    }

    /// Returns the rate at which the offset of a pair grows, in parts per million, if it does.
    pub fn drift_ppm(&self, pair: &ClockPair) -> Option<f64> {
        let (_, track) = self.tree.as_ref()?.0.get(self.ids.get(&pair.node)?)?;
        (track.drift != 0.0).then_some(track.drift * 1e6)
    }

    /// Whether some nodes were skipped because the node limit was reached.
    pub fn has_left_out(&self) -> bool {
        self.has_left_out
    }

    fn id(&mut self, name: String) -> usize {
        if let Some(id) = self.ids.get(&name) {
            return *id;
        }
        if self.names.len() >= MAX_NODES {
            self.has_left_out = true;
            return NO_NODE;
        }
        let id = self.names.len();
        self.names.push(name.clone());
        self.ids.insert(name, id);
        id
    }

    /// Returns the node index of each resource. Without stores, the clock of the first root span is the
    /// reference. The others go by name, since the order of the resources is that of the input.
    fn number_resources(&mut self, assembly: &Assembly<'_, impl SpanSet>) -> Vec<usize> {
        let spans = assembly.traces();
        let names = Vec::from_iter(spans.resources().iter().map(node_name));
        let first = assembly.roots().next().and_then(|root| spans.view(root));
        let first = first.and_then(|root| names.get(root.resource() as usize));
        for name in first.into_iter().chain(BTreeSet::from_iter(&names)) {
            self.id(name.clone());
        }
        names.into_iter().map(|name| self.id(name)).collect()
    }

    /// Returns the node index of each span.
    fn nodes_of<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        messages: &mut Messages,
    ) -> Vec<usize> {
        let spans = assembly.traces();
        let Messages { stores, resources, processes, .. } = messages;
        let store_of = |span: S::View<'_>| {
            span.number(Key::Store).or_else(|| processes.only_store(span.resource()))
        };
        let span_stores = Vec::from_iter(spans.views().map(store_of));

        // The first node is the reference clock, so stores are numbered in the order of their IDs.
        let new_stores = span_stores.iter().flatten().filter(|store| !stores.contains_key(store));
        for store in BTreeSet::from_iter(new_stores) {
            stores.insert(*store, self.id_of_store(*store));
        }
        let mut own = Vec::from_iter(span_stores.iter().map(|store| Some(stores[store.as_ref()?])));

        let named = resources.get_or_insert_with(|| self.number_resources(assembly));
        let unknown = || named.first().copied().unwrap_or(NO_NODE);
        let resource = |at: usize| spans.view(at).map(SpanView::resource);
        let mut walked = Vec::new();
        for start in 0..spans.count() {
            let mut at = start;
            // Ascend to a span with a known node, or to the process boundary.
            let node = loop {
                if let Some(node) = own[at] {
                    break node;
                }
                walked.push(at);
                match assembly.parent(at).filter(|parent| resource(*parent) == resource(at)) {
                    Some(parent) => at = parent,
                    None => {
                        let of_resource = resource(at).and_then(|index| named.get(index as usize));
                        break of_resource.copied().unwrap_or_else(unknown);
                    }
                }
            };
            for span in walked.drain(..) {
                own[span] = Some(node);
            }
        }
        own.into_iter().map(|node| node.unwrap_or(NO_NODE)).collect()
    }

    /// Returns the corrections for a part whose messages have been collected.
    fn shifts<S: SpanSet>(&self, assembly: &Assembly<'_, S>, nodes: &ClockNodes) -> Shifts {
        let ClockNodes(nodes) = nodes;
        if let Some(tree) = &self.tree {
            let spans = assembly.traces().views().zip(nodes);
            return Shifts(
                spans.map(|(span, node)| tree.shift_ns(*node, span.start_ns())).collect(),
            );
        }

        let offset = |node: &usize| self.offsets.get(*node).map_or(0, |offset| -offset);
        let mut shifts: Vec<i64> = nodes.iter().map(offset).collect();
        if !self.contradictory.is_empty() {
            let alone = self.alone(assembly, nodes, &shifts);
            let spans = assembly.traces().views();
            for ((shift, span), node) in shifts.iter_mut().zip(spans).zip(nodes) {
                *shift += alone.get(&(span.trace_id(), *node)).copied().unwrap_or(0);
            }
        }
        Shifts(shifts)
    }

    /// Computes a shift in nanoseconds per trace and node, for clocks with unknown offsets. Works
    /// outwards from the node of the root span and shifts as little as possible.
    fn alone<S: SpanSet>(
        &self,
        assembly: &Assembly<'_, S>,
        nodes: &[usize],
        shifts: &[i64],
    ) -> HashMap<(TraceId, usize), i64> {
        let spans = assembly.traces();
        let trace = |span: usize| spans.view(span).map(SpanView::trace_id).unwrap_or_default();
        let place = |span: usize| (trace(span), nodes[span]);
        let mut settled: HashMap<(TraceId, usize), i64> = HashMap::new();
        let mut begun = BTreeSet::new();
        for root in assembly.roots().filter(|root| begun.insert(trace(*root))) {
            settled.insert(place(root), 0);
        }
        for _ in 0..MAX_HOPS {
            let mut needs: HashMap<(TraceId, usize), i64> = HashMap::new();
            for to in (0..spans.count()).filter(|to| !settled.contains_key(&place(*to))) {
                each_message(assembly, nodes, to, |from, start_ns, _| {
                    let (a, b) = (nodes[from].min(nodes[to]), nodes[from].max(nodes[to]));
                    let Some(before) = settled.get(&place(from)) else { return };
                    let seems = start_ns + shifts[to] - shifts[from] - before;
                    let needed = match self.contradictory.contains(&(a, b)) {
                        true => (-seems).max(0),
                        false => *before,
                    };
                    let need = needs.entry(place(to)).or_default();
                    *need = needed.max(*need);
                });
            }
            if needs.is_empty() {
                break;
            }
            settled.extend(needs);
        }
        settled
    }
}

impl Shifts {
    /// Shifts the spans of the observed set and their events.
    pub fn apply(&self, traces: &mut TraceSet) {
        for (span, shift) in traces.spans.iter_mut().zip(&self.0) {
            span.start_ns = span.start_ns.saturating_add_signed(*shift);
            span.end_ns = span.end_ns.saturating_add_signed(*shift);
            for event in &mut span.events {
                event.time_ns = event.time_ns.saturating_add_signed(*shift);
            }
        }
    }

    /// Returns a zero shift for each of `spans` spans.
    pub(crate) fn none(spans: usize) -> Shifts {
        Shifts(vec![0; spans])
    }

    /// Copies in the shifts of one part; `spans` holds the indices of its spans in the whole set.
    pub(crate) fn set(&mut self, spans: &[u32], of_part: &Shifts) {
        for (span, shift) in spans.iter().zip(&of_part.0) {
            if let Some(at) = self.0.get_mut(*span as usize) {
                *at = *shift;
            }
        }
    }

    /// Returns the shift of each span, in nanoseconds.
    pub(crate) fn each(&self) -> &[i64] {
        &self.0
    }
}

/// The apparent time from a server span's end, and from its start, to the end of its client span,
/// in nanoseconds.
#[derive(Clone, Copy)]
struct Response {
    since_end_ns: i64,
    since_start_ns: i64,
}

/// Calls `take` for each message that span `to` received from another node, with the sending span,
/// the apparent latency in nanoseconds, and the timing of the response, if any.
fn each_message<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    nodes: &[usize],
    to: usize,
    mut take: impl FnMut(usize, i64, Option<Response>),
) {
    let spans = assembly.traces();
    let Some(callee) = spans.view(to) else { return };
    let is_other =
        |from: usize| nodes[from] != nodes[to] && nodes[from] != NO_NODE && nodes[to] != NO_NODE;
    if let Some(from) = assembly.parent(to).filter(|parent| is_other(*parent))
        && let Some(caller) = spans.view(from)
    {
        let answered = caller.kind() == SpanKind::Client
            && callee.kind() == SpanKind::Server
            && !caller.has_failed()
            && caller.end_ns() >= caller.start_ns()
            && callee.end_ns() >= callee.start_ns();
        let answer = answered.then(|| Response {
            since_end_ns: difference(caller.end_ns(), callee.end_ns()),
            since_start_ns: difference(caller.end_ns(), callee.start_ns()),
        });
        take(from, difference(callee.start_ns(), caller.start_ns()), answer);
    }
    for hand_over in assembly.follows(to).iter().filter(|link| is_other(link.from)) {
        let Some(sender) = spans.view(hand_over.from) else { continue };
        let kinds = (sender.kind(), callee.kind());
        if hand_over.kind == Some("message") || kinds == (SpanKind::Producer, SpanKind::Consumer) {
            take(hand_over.from, difference(callee.start_ns(), sender.start_ns()), None);
        }
    }
}

/// Collects the messages of all parts with their times.
fn samples<S: SpanSet>(parts: &[Assembly<'_, S>], nodes: &[ClockNodes]) -> Samples {
    let mut samples = Samples::default();
    for (assembly, ClockNodes(nodes)) in parts.iter().zip(nodes) {
        for (to, span) in assembly.traces().views().enumerate() {
            each_message(assembly, nodes, to, |from, ns, response| {
                samples.add(nodes[from], nodes[to], span.start_ns(), ns);
                if let Some(Response { since_end_ns, .. }) = response {
                    samples.add(
                        nodes[to],
                        nodes[from],
                        span.end_ns().saturating_add_signed(since_end_ns),
                        since_end_ns,
                    );
                }
            });
        }
    }
    samples
}

/// Returns `later - earlier` in nanoseconds, clamped so that sums do not overflow.
fn difference(later: u64, earlier: u64) -> i64 {
    const MAX: i128 = i64::MAX as i128 / 8;
    (i128::from(later) - i128::from(earlier)).clamp(-MAX, MAX) as i64
}

pub fn node_name(resource: &Resource) -> String {
    let named = NODE_KEYS.iter().find_map(|(key, kind)| {
        let name = find(&resource.attributes, key)?.as_str()?;
        Some(format!("{kind} {name}"))
    });
    named.unwrap_or_else(|| "an unnamed process".to_owned())
}

/// Corrects clock skew in a whole set, so that no message arrives before it was sent. Returns the
/// skew estimates.
pub fn correct(traces: &mut TraceSet) -> Clocks {
    let mut clocks = Clocks::default();
    let shifts = clocks.observe(&Assembly::new(traces), |_| true);
    if let Some(shifts) = shifts {
        shifts.apply(traces);
    }
    clocks
}
