//! Finds the nodes of a chart in the spans of a run, and the calls between them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use raftlens_graph::internal::{Operation, is_frame};
use raftlens_model::internal::pod_names::workload;
use raftlens_render::internal::{Latency, key};

use super::EvidenceRelation;
use super::run::{Period, Run};
use crate::model::{ModelRole, WrittenChart};
use crate::names::{Match, Names, best_match, last_segment, prefer};

/// An undrawn step is worth a note if it has one part in this many of its caller's time.
const NOTABLE_PART: u128 = 3;

/// A chart beside a run.
pub(crate) struct InSpans<'a> {
    run: &'a Run,
    chart: &'a WrittenChart,
    /// The contexts of each node.
    pub(crate) matches: Vec<Match<usize>>,
    /// Whether each node is a whole service. Such a node overlaps those of its operations.
    pub(crate) is_service: Vec<bool>,
    /// The nodes of each context.
    nodes: Vec<Vec<usize>>,
    /// By node, and then by trace.
    extents: Vec<OnceCell<HashMap<usize, SpanExtent>>>,
    /// By caller and callee.
    pub(crate) calls: BTreeMap<(usize, usize), TracedCall>,
}

/// The calls from one node to another, with no further node between them.
#[derive(Clone, Debug, Default)]
pub(crate) struct TracedCall {
    pub(crate) count: u64,
    /// The contexts of the callee.
    contexts: BTreeSet<usize>,
    /// The undrawn contexts on the way.
    between: BTreeSet<usize>,
    /// Whether the spans record any of them as a call, and whether any has nothing between its ends.
    is_call: bool,
    pub(crate) is_direct: bool,
}

/// An undrawn step below a node.
pub(crate) struct UndrawnStep {
    pub(crate) caller: usize,
    pub(crate) name: String,
    pub(crate) calls: u64,
    pub(crate) latency: Latency,
    /// The time in which any of its spans is open, in nanoseconds.
    pub(crate) open_ns: u128,
}

impl<'a> InSpans<'a> {
    /// `functions` has the function of each node, if a source has decided that.
    pub(crate) fn new(
        run: &'a Run,
        chart: &'a WrittenChart,
        names: &[Names],
        functions: &[Option<&str>],
    ) -> InSpans<'a> {
        let (matches, is_service) = (Vec::new(), Vec::new());
        let nodes = vec![Vec::new(); run.contexts.len()];
        let extents = names.iter().map(|_| OnceCell::new()).collect();
        let mut in_spans =
            InSpans { run, chart, matches, is_service, nodes, extents, calls: BTreeMap::new() };

        for (node, names) in names.iter().enumerate() {
            let mut found = in_spans.find_node(node, names, functions[node]);
            let is_service = found.items.is_empty();
            if is_service {
                found = best_match(
                    names.all.iter().map(|it| in_spans.find_service(&it.text, it.is_weak)),
                );
            }
            in_spans.is_service.push(is_service && !found.items.is_empty());
            in_spans.matches.push(found);
        }

        in_spans.drop_overruled_matches();
        for (node, found) in in_spans.matches.iter().enumerate() {
            found.items.iter().for_each(|context| in_spans.nodes[*context].push(node));
        }
        (0..names.len()).for_each(|node| in_spans.add_calls(node));
        in_spans
    }

    fn find_node(&self, node: usize, names: &Names, function: Option<&str>) -> Match<usize> {
        let declared = &self.chart.chart.nodes[node];
        let identity = (names.is_declared && self.chart.nodes[node].binding.is_none())
            .then_some(&*declared.id);
        let known = Vec::from_iter(identity.into_iter().chain(function));
        let owner = known.first().and_then(|path| path.rsplit("::").nth(1));

        let exact = known.iter().map(|name| self.find(node, name, false, owner));
        let written = names.all.iter().map(|name| self.find(node, &name.text, name.is_weak, owner));

        // A span is often named like its function, without the type.
        let path = known.first().copied().or(names.claim.as_ref().map(|claim| claim.path.as_str()));
        let owner = path.and_then(|path| path.rsplit("::").nth(1));
        let short =
            owner.and(path).into_iter().map(|it| self.find(node, last_segment(it), true, owner));
        best_match(exact.chain(written).chain(short))
    }

    /// Returns the contexts that one name of a node means. If its type is known, those of others do not count.
    fn find(
        &self,
        node: usize,
        name: &str,
        mut is_weak: bool,
        owner: Option<&str>,
    ) -> Match<usize> {
        let all = &self.run.operations;
        let mut found = self.run.names.find(all, name, is_weak);
        found.retain(|it| !all[*it].is_rest && !all[*it].is_run);
        if let Some(owner) = owner {
            found.retain(|it| stated_owner(&all[*it]).is_none_or(|own| own == owner));
        }

        // Each frame counts, so that a type within a service is told from its namesake in another.
        let frames = &self.chart.chart.nodes[node].owner;
        let mut is_in_frame = false;
        for frame in frames.iter().rev() {
            is_in_frame |= prefer(&mut found, |it| is_frame(&all[*it], frame));
        }

        // The frame of another service or type speaks against the match.
        let is_known = |frame: &String| self.run.names.has_frame(frame);
        is_weak |= !is_in_frame && owner.is_none() && frames.iter().any(is_known);

        // A decision may be named like the step that it evaluates, and calls nothing.
        let written = &self.chart.nodes[node];
        is_weak |= written.role == ModelRole::Decision && written.binding.is_none();

        // The span of a stage has one name in several functions.
        prefer(&mut found, |it| all[*it].node.title == name);

        // The two ends of a remote call may have one name.
        prefer(&mut found, |it| !all[*it].is_client);
        prefer(&mut found, |it| all[*it].outer.is_none());

        let contexts = found.iter().flat_map(|operation| &self.run.by_operation[*operation]);
        let contexts = BTreeSet::from_iter(contexts.copied());
        Match::new(Vec::from_iter(contexts), |id| self.step_name(*id), is_weak)
    }

    /// Returns the name that tells the step of a context from all others.
    fn step_name(&self, context: usize) -> String {
        let Operation { node, service, module, .. } = self.run.operation(context);
        let service = workload(service);

        // A branch is one node of a chart, whichever function records it.
        if self.run.is_event(context) || module.is_empty() && service.is_empty() {
            return node.identity.clone();
        }
        match module.is_empty() || node.identity.contains("::") {
            true => format!("{} in {service}", node.identity),
            false => format!("{module}::{} in {service}", node.identity),
        }
    }

    /// Returns the contexts by which requests enter the service of this name.
    fn find_service(&self, name: &str, is_weak: bool) -> Match<usize> {
        let service = |id: &usize| workload(&self.run.operation(*id).service).to_owned();
        let entries = self.run.entries.get(&key(name));
        Match::new(entries.cloned().unwrap_or_default(), service, is_weak)
    }

    /// Drops a weak match if another node has that step too, and either is certain or has another name.
    fn drop_overruled_matches(&mut self) {
        let mut claims: HashMap<&str, Vec<usize>> = HashMap::new();
        for (node, found) in self.matches.iter().enumerate() {
            if let [step] = &found.steps[..] {
                claims.entry(step).or_default().push(node);
            }
        }

        let mut overruled = Vec::new();
        for nodes in claims.values() {
            let titles: HashSet<&str> = nodes.iter().map(|node| self.chart.title(*node)).collect();
            if titles.len() > 1 || nodes.iter().any(|node| self.matches[*node].is_certain()) {
                overruled.extend(nodes.iter().copied().filter(|node| self.matches[*node].is_weak));
            }
        }
        overruled.into_iter().for_each(|node| self.matches[node] = Match::default());
    }

    /// Walks from the contexts of a node down to the next drawn ones.
    fn add_calls(&mut self, from: usize) {
        let run = self.run;
        let starts = self.matches[from].items.clone();

        // Each entry has a context, the undrawn ones above it, and whether only calls have led there.
        let mut pending = Vec::from_iter(starts.iter().map(|start| (*start, Vec::new(), true)));
        let mut seen: HashSet<usize> = starts.into_iter().collect();
        while let Some((context, between, is_call)) = pending.pop() {
            for callee in &run.contexts[context].callees {
                let is_call = is_call && callee.is_call;
                for &to in &self.nodes[callee.context] {
                    let call = self.calls.entry((from, to)).or_default();
                    call.count += callee.count;
                    call.contexts.insert(callee.context);
                    call.between.extend(&between);
                    call.is_call |= is_call;
                    call.is_direct |= is_call && between.is_empty();
                }

                if !self.ends_walk(from, callee.context) && seen.insert(callee.context) {
                    let between = [&between[..], &[callee.context]].concat();
                    pending.push((callee.context, between, is_call));
                }
            }
        }
    }

    /// Whether the calls below a context are those of another node than `from`.
    fn ends_walk(&self, from: usize, context: usize) -> bool {
        let mut nodes = self.nodes[context].iter();
        nodes.any(|node| self.is_comparable(from, *node) && self.is_certain_step(*node))
    }

    /// Whether two nodes are both services, or both operations.
    pub(crate) fn is_comparable(&self, node: usize, other: usize) -> bool {
        self.is_service[node] == self.is_service[other]
    }

    /// Whether a node has spans, so that no edge passes through it.
    pub(crate) fn is_step(&self, node: usize) -> bool {
        self.matches[node].items.first().is_some_and(|context| !self.run.is_event(*context))
    }

    pub(crate) fn is_certain_step(&self, node: usize) -> bool {
        self.matches[node].is_certain() && self.is_step(node)
    }

    /// Whether two nodes are matched well enough to say that an edge between them is wrong or missing.
    fn can_judge(&self, from: usize, to: usize) -> bool {
        self.is_certain_step(from) && self.is_certain_step(to) && self.is_comparable(from, to)
    }

    /// Whether one node calls another. A service calls the operations by which it is entered.
    pub(crate) fn calls(&self, from: usize, to: usize) -> bool {
        let is_shared = |context: &usize| self.nodes[*context].contains(&to);
        self.calls.contains_key(&(from, to))
            || !self.is_comparable(from, to) && self.matches[from].items.iter().any(is_shared)
    }

    /// Whether a chart that has two nodes must have an edge for the calls between them.
    pub(crate) fn requires_edge(&self, from: usize, to: usize) -> bool {
        self.can_judge(from, to)
            && self.matches[from].steps != self.matches[to].steps
            && self.calls[&(from, to)].is_call
    }

    /// Returns what the spans say about an edge.
    pub(crate) fn relation(&self, from: usize, to: usize) -> EvidenceRelation {
        if self.calls(from, to) || self.calls_through_client(from, to) {
            return EvidenceRelation { calls: true, ..EvidenceRelation::default() };
        }
        if !self.is_step(from) || !self.is_step(to) {
            return EvidenceRelation::default();
        }

        let [tails, heads] = [from, to].map(|node| self.extents(node));
        let both = tails.iter().filter_map(|(trace, tail)| Some((tail, heads.get(trace)?)));
        let both = Vec::from_iter(both);

        let follows = both.iter().any(|(tail, head)| head.last_start_ns >= tail.first_end_ns);
        let is_always_before =
            both.iter().all(|(tail, head)| head.last_end_ns <= tail.first_start_ns);
        let precedes = !both.is_empty() && is_always_before && !follows && self.can_judge(from, to);
        EvidenceRelation { are_siblings: follows, precedes, ..EvidenceRelation::default() }
    }

    /// Whether a node calls another through a client span that is drawn too.
    fn calls_through_client(&self, from: usize, to: usize) -> bool {
        let is_client = |node: usize| self.run.operation(self.matches[node].items[0]).is_client;
        let mut callees =
            self.calls.range((from, 0)..(from + 1, 0)).map(|((_, callee), _)| *callee);
        callees.any(|callee| is_client(callee) && self.calls(callee, to))
    }

    /// Names the drawn callers of the head of an edge, if it runs only below those.
    pub(crate) fn other_callers(&self, from: usize, to: usize) -> Option<String> {
        if !self.can_judge(from, to) || self.run.reached_limit.is_some() || from == to {
            return None;
        }

        let (mut callers, mut reached) = (BTreeSet::new(), BTreeSet::<usize>::new());
        for (&(caller, callee), call) in &self.calls {
            if callee == to && caller != to && self.can_judge(caller, to) {
                callers.insert(self.chart.title(caller));
                reached.extend(&call.contexts);
            }
        }

        let is_explained = |id: &usize| reached.contains(id) && !self.run.contexts[*id].is_root;
        if !self.matches[to].items.iter().all(is_explained) {
            return None;
        }
        Some(Vec::from_iter(callers).join(", "))
    }

    /// Returns when the spans of a node ran, by trace.
    fn extents(&self, node: usize) -> &HashMap<usize, SpanExtent> {
        self.extents[node].get_or_init(|| {
            let mut extents: HashMap<usize, SpanExtent> = HashMap::new();
            for span in self.matches[node].items.iter().flat_map(|id| &self.run.contexts[*id].spans)
            {
                extents
                    .entry(span.trace)
                    .and_modify(|it| it.add(span))
                    .or_insert(SpanExtent::new(span));
            }
            extents
        })
    }

    /// Returns the count and the durations of a node. If its step is drawn several times, those are of the calls
    /// from its own `callers`.
    pub(crate) fn figures(
        &self,
        node: usize,
        callers: impl FnOnce() -> Vec<usize>,
    ) -> (u64, Latency) {
        let found = &self.matches[node];
        let mut contexts = BTreeSet::from_iter(found.items.iter().copied());

        let is_twin = |other: &usize| *other != node && self.matches[*other].steps == found.steps;
        if found.items.iter().any(|context| self.nodes[*context].iter().any(is_twin)) {
            let callers = callers();
            let calls = callers.iter().filter_map(|caller| self.calls.get(&(*caller, node)));
            let own = BTreeSet::from_iter(calls.flat_map(|call| call.contexts.iter().copied()));
            if !own.is_empty() || !callers.is_empty() {
                contexts = own;
            }
        }
        self.sum(&contexts)
    }

    /// Returns the durations of the calls from one node to another.
    pub(crate) fn latency(&self, call: &TracedCall) -> Latency {
        self.sum(&call.contexts).1
    }

    fn sum(&self, contexts: &BTreeSet<usize>) -> (u64, Latency) {
        let (mut calls, mut latency) = (0, Latency::new());
        for context in contexts.iter().map(|id| &self.run.contexts[*id]) {
            calls += context.calls;
            latency.merge(&context.latency);
        }
        (calls, latency)
    }

    /// Returns the names of the undrawn steps that a call passes, without client spans and branches.
    pub(crate) fn via(&self, call: &TracedCall) -> Vec<&str> {
        let mut names = Vec::new();
        for &context in call.between.iter().filter(|id| !self.run.is_event(**id)) {
            let operation = self.run.operation(context);
            if !operation.is_client && !names.contains(&operation.node.identity.as_str()) {
                names.push(&operation.node.identity);
            }
        }
        names
    }

    /// Returns the undrawn callees that have much of the time of a node, and that no edge stands for.
    pub(crate) fn undrawn_steps(
        &self,
        has_edge: impl Fn(usize, usize) -> bool,
    ) -> Vec<UndrawnStep> {
        let drawn_calls = self.calls.iter().filter(|((from, to), _)| has_edge(*from, *to));
        let on_edges: HashSet<usize> =
            drawn_calls.flat_map(|(_, call)| call.between.clone()).collect();
        let is_undrawn = |id: usize| self.nodes[id].is_empty() && !on_edges.contains(&id);

        let (mut steps, mut seen) = (Vec::new(), HashSet::new());
        for (caller, found) in self.matches.iter().enumerate() {
            if !found.is_certain() || self.is_service[caller] || !seen.insert(&found.steps) {
                continue;
            }
            let contexts = found.items.iter().map(|id| &self.run.contexts[*id]);
            let caller_ns: u128 = contexts.clone().map(|context| context.open_ns).sum();

            let mut callees: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
            for callee in contexts.flat_map(|context| &context.callees) {
                if callee.is_call
                    && is_undrawn(callee.context)
                    && !self.run.is_event(callee.context)
                {
                    let target = self.target(callee.context);
                    callees
                        .entry(&self.run.operation(target).node.identity)
                        .or_default()
                        .insert(target);
                }
            }

            for (name, contexts) in callees {
                let open_ns: u128 = contexts.iter().map(|id| self.run.contexts[*id].open_ns).sum();
                if open_ns > 0 && open_ns * NOTABLE_PART >= caller_ns {
                    let (calls, latency) = self.sum(&contexts);
                    steps.push(UndrawnStep {
                        caller,
                        name: name.to_owned(),
                        calls,
                        latency,
                        open_ns,
                    });
                }
            }
        }
        steps
    }

    /// Returns a context or, for a client span, its only server span.
    fn target(&self, context: usize) -> usize {
        match &self.run.contexts[context].callees[..] {
            [only] if self.run.operation(context).is_client => only.context,
            _ => context,
        }
    }
}

/// Returns the type that the spans of an operation state, or that a source has given them.
fn stated_owner(operation: &Operation) -> Option<&str> {
    operation.node.identity.rsplit("::").nth(1)
}

/// The first and the last times of some spans of one trace, in nanoseconds since the Unix epoch.
struct SpanExtent {
    first_start_ns: u64,
    first_end_ns: u64,
    last_start_ns: u64,
    last_end_ns: u64,
}

impl SpanExtent {
    fn new(&Period { start_ns, end_ns, .. }: &Period) -> SpanExtent {
        SpanExtent {
            first_start_ns: start_ns,
            first_end_ns: end_ns,
            last_start_ns: start_ns,
            last_end_ns: end_ns,
        }
    }

    fn add(&mut self, span: &Period) {
        self.first_start_ns = self.first_start_ns.min(span.start_ns);
        self.first_end_ns = self.first_end_ns.min(span.end_ns);
        self.last_start_ns = self.last_start_ns.max(span.start_ns);
        self.last_end_ns = self.last_end_ns.max(span.end_ns);
    }
}
