//! Follows the spans of a test through a stored chart, and lists where the two differ.
//!
//! Namesakes below one caller look alike in a file. So a span goes to all the nodes that fit it, as in a
//! nondeterministic automaton, and the counts are compared by name.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::profile::RUN;
use raftlens_model::internal::request_names::ROUTE;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::internal::view::store_facts::StoreFact;
use raftlens_record::model::conventions::{
    EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE, FUNCTION, LINE, QUEUE, TITLE,
};
use raftlens_record::model::{Span, SpanKind, find};

use super::{Counts, NodeId, OmittedRoots, StoredChart};

/// A chart of this many nodes may have had no room for a further root. A page has about twice as many rows.
const FULL_PAGE_NODES: usize = 20;

/// Returns one line for each difference between the calls of `spans` and those of a chart.
pub(super) fn changes(chart: &StoredChart, spans: &[Span], counts: Counts) -> Vec<String> {
    let mut comparison = Comparison::new(chart, spans);
    comparison.follow_spans();
    comparison.compare_counts(counts);
    comparison.compare_order();
    comparison.changes.into_iter().collect()
}

/// Returns for each span the index of its parent, or else of the source of its link.
pub(super) fn callers(spans: &[Span]) -> Vec<Option<usize>> {
    let indices: HashMap<_, _> =
        spans.iter().enumerate().map(|(at, span)| (span.span_id, at)).collect();
    let caller = |span: &Span| {
        let sources = span.links.iter().filter_map(|link| indices.get(&link.span_id));
        let mut earlier = sources.filter(|at| spans[**at].start_ns < span.start_ns);
        span.parent_span_id.and_then(|id| indices.get(&id)).or_else(|| earlier.next()).copied()
    };
    spans.iter().map(caller).collect()
}

struct Comparison<'a> {
    chart: &'a StoredChart,
    spans: &'a [Span],
    /// By span: its parent or else the source of its link, and the reverse by start time.
    callers: Vec<Option<usize>>,
    callees: BTreeMap<Option<usize>, Vec<usize>>,
    /// By span: the span above it, without the rounds of a recursion.
    outer: Vec<Option<usize>>,
    /// By span: the nodes that fit it.
    nodes_of: Vec<Vec<NodeId>>,
    /// The number of spans and events that have a node, by its name.
    counts: HashMap<&'a str, u64>,
    /// By node: the names of the callees that have none.
    undrawn: HashMap<NodeId, HashSet<String>>,
    changes: BTreeSet<String>,
}

impl<'a> Comparison<'a> {
    fn new(chart: &'a StoredChart, spans: &'a [Span]) -> Self {
        let callers = callers(spans);

        // The state of a Raft store is no call.
        let mut by_start =
            Vec::from_iter((0..spans.len()).filter(|at| StoreFact::of(&spans[*at]).is_none()));
        by_start.sort_by_key(|at| spans[*at].start_ns);
        let mut callees: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        by_start.into_iter().for_each(|at| callees.entry(callers[at]).or_default().push(at));

        Comparison {
            chart,
            spans,
            callers,
            callees,
            outer: vec![None; spans.len()],
            nodes_of: vec![Vec::new(); spans.len()],
            counts: HashMap::new(),
            undrawn: HashMap::new(),
            changes: BTreeSet::new(),
        }
    }

    /// Finds the nodes of each span, callers first.
    fn follow_spans(&mut self) {
        let mut open = self.callees.get(&None).cloned().unwrap_or_default();
        while let Some(at) = open.pop() {
            let span = &self.spans[at];
            let mut nodes = self.find_nodes(at);

            // A recursive call is counted in the node of an outer one, even from a step that has no node.
            self.outer[at] = self.callers[at];
            if let Some(target) = self.recursion_target(at).filter(|_| nodes.is_empty()) {
                self.outer[at] = self.outer[target];
                nodes.clone_from(&self.nodes_of[target]);
            }

            if let Some(first) = nodes.first() {
                *self.counts.entry(count_key(&self.chart.nodes[*first].name)).or_default() += 1;
                self.nodes_of[at] = nodes;
                self.add_events(span);
            } else if let Some(caller) = self.callers[at].filter(|_| self.is_edge(at)) {
                self.nodes_of[at] = self.nodes_of[caller].clone();
            } else {
                self.add_undrawn(at);
            }
            open.extend(self.callees.get(&Some(at)).into_iter().flatten());
        }
    }

    /// Returns the span that a call returns to: its caller if that is its namesake, or else the nearer of two
    /// namesakes above it. Every version has folded recursion by that rule.
    fn recursion_target(&self, at: usize) -> Option<usize> {
        let place = |at: usize| (shape_of(&self.spans[at]), self.spans[at].attribute(LINE));
        let (caller, own) = (self.callers[at]?, place(at));
        let mut namesakes = std::iter::successors(Some(caller), |it| self.outer[*it])
            .filter(|it| place(*it) == own);

        let nearest = namesakes.next()?;
        (nearest == caller || namesakes.next().is_some()).then_some(nearest)
    }

    /// Whether a span may be drawn as only the edge to its server span.
    fn is_edge(&self, at: usize) -> bool {
        self.spans[at].kind == SpanKind::Client && self.callees.contains_key(&Some(at))
    }

    fn find_nodes(&self, at: usize) -> Vec<NodeId> {
        let nodes = &self.chart.nodes;
        let Some(caller) = self.callers[at] else {
            return self.best_fits(at, (0..nodes.len()).filter(|id| nodes[*id].is_entry));
        };

        // A queue stands between a caller and its callee.
        let direct = self.nodes_of[caller].iter().flat_map(|id| &nodes[*id].callees);
        let queued =
            direct.clone().filter(|id| nodes[**id].is_data).flat_map(|id| &nodes[*id].callees);
        self.best_fits(at, direct.chain(queued).copied())
    }

    /// Returns those of some nodes whose names fit a span best.
    fn best_fits(&self, at: usize, candidates: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
        let nodes = &self.chart.nodes;
        let candidates = BTreeSet::from_iter(candidates.filter(|id| !nodes[*id].is_data));
        let fits = Vec::from_iter(
            candidates.iter().filter_map(|id| Some((fit(&nodes[*id].name, &self.spans[at])?, *id))),
        );

        let best = fits.iter().map(|(fit, _)| *fit).max();
        fits.into_iter().filter(|(fit, _)| Some(*fit) == best).map(|(_, id)| id).collect()
    }

    /// Counts the branches, values and records of a span that has a node.
    fn add_events(&mut self, span: &'a Span) {
        let drawn = span
            .events
            .iter()
            .filter(|it| [EVENT_CASE, EVENT_VARIABLE, EVENT_STRUCT].contains(&&*it.name));
        for title in drawn.filter_map(|event| find(&event.attributes, TITLE)?.as_str()) {
            let key = count_key(title);
            if self.chart.nodes.iter().any(|node| count_key(&node.name) == key) {
                *self.counts.entry(key).or_default() += 1;
            } else if self.chart.nodes.iter().all(|node| node.undrawn == 0) {
                self.changes.insert(format!("{} now records {title}", span.name));
            }
        }
    }

    /// Reports a span without a node, unless the chart says that it leaves such spans out.
    fn add_undrawn(&mut self, at: usize) {
        let (nodes, name) = (&self.chart.nodes, &self.spans[at].name);
        let Some(caller) = self.callers[at] else {
            if !self.may_lack_root(at) {
                self.changes.insert(format!("the test now calls {name}"));
            }
            return;
        };

        let Some(node) = self.nodes_of[caller].iter().max_by_key(|id| nodes[**id].undrawn) else {
            return;
        };
        let names = self.undrawn.entry(*node).or_default();
        names.insert(shape_of(&self.spans[at]));

        if names.len() > self.nodes_of[caller].iter().map(|id| nodes[*id].undrawn).sum() {
            self.changes.insert(format!("{} now calls {name}", self.spans[caller].name));
        }
    }

    fn may_lack_root(&self, at: usize) -> bool {
        let StoredChart { nodes, omitted_roots } = self.chart;
        if *omitted_roots == OmittedRoots::Any
            || nodes.len() >= FULL_PAGE_NODES
            || nodes.iter().any(|it| it.undrawn > 0)
        {
            return true;
        }

        let roots = || self.callees.get(&None).into_iter().flatten().map(|root| &self.spans[*root]);
        let is_repeated =
            |span: &Span| roots().filter(|other| other.name == span.name).nth(1).is_some();
        *omitted_roots == OmittedRoots::SetUp
            && !nodes.iter().any(|node| node.name == RUN)
            && !is_repeated(&self.spans[at])
            && roots()
                .find(|root| is_repeated(root))
                .is_some_and(|first| self.spans[at].start_ns < first.start_ns)
    }

    fn compare_counts(&mut self, counts: Counts) {
        let attributes = self.spans.iter().flat_map(|span| {
            span.links.iter().map(|link| &link.attributes).chain([&span.attributes])
        });
        let queues: HashSet<&str> =
            attributes.filter_map(|list| find(list, QUEUE)?.as_str()).collect();

        // The whole run, a wait and a queue are no spans or events.
        let mut stored: BTreeMap<&str, u64> = BTreeMap::new();
        for node in &self.chart.nodes {
            let is_wait = node.name.ends_with(" wait") || node.name.contains(" wait of ");
            let key = count_key(&node.name);
            if self.counts.contains_key(key)
                || node.name != RUN && !is_wait && !queues.contains(&*node.name)
            {
                *stored.entry(key).or_default() += node.calls;
            }
        }

        let has_other_callers = self.chart.nodes.iter().any(|node| node.is_called_elsewhere);
        for (name, before) in stored {
            match self.counts.get(name).copied().unwrap_or(0) {
                0 => self.changes.insert(format!("{name} is no longer called there")),
                _ if counts == Counts::Ignored => continue,
                now if now == before || now < before && has_other_callers => continue,
                now => self.changes.insert(format!("{name} is called {now}× instead of {before}×")),
            };
        }
    }

    /// Reports the callees that always run in the reverse of their stored order.
    fn compare_order(&mut self) {
        // For each node, those that may follow it: they end after its start, in a caller that has both.
        let mut followers: HashMap<NodeId, BTreeSet<NodeId>> = HashMap::new();
        let mut first_starts: HashMap<NodeId, u64> = HashMap::new();
        for callees in self.callees.values() {
            let mut first_calls: BTreeMap<NodeId, &Span> = BTreeMap::new();
            for at in callees.iter().filter(|at| !self.is_edge(**at)) {
                if let [node] = self.nodes_of[*at][..] {
                    first_calls.entry(node).or_insert(&self.spans[*at]);
                }
            }

            for (node, span) in &first_calls {
                let start_ns = first_starts.entry(*node).or_insert(span.start_ns);
                *start_ns = span.start_ns.min(*start_ns);

                let later = first_calls.iter().filter(|(_, next)| span.start_ns < next.end_ns);
                followers.entry(*node).or_default().extend(later.map(|(next, _)| next));
            }
        }

        // Concurrent calls stand in the order of their names, and earlier versions ordered by the very first calls.
        let nodes = &self.chart.nodes;
        for caller in nodes {
            let callees = Vec::from_iter(
                caller.callees.iter().copied().filter(|id| !nodes[*id].is_unordered),
            );
            for (position, upper) in callees.iter().enumerate() {
                for lower in &callees[position + 1..] {
                    if followers.get(lower).is_some_and(|later| later.contains(upper))
                        && first_starts[lower] < first_starts[upper]
                        && !leads_to(&followers, *upper, *lower)
                    {
                        self.changes.insert(format!(
                            "{} now runs before {}",
                            nodes[*lower].name, nodes[*upper].name
                        ));
                    }
                }
            }
        }
    }
}

/// Whether any chain of followers leads from one node to another. In a cycle, no order is wrong.
fn leads_to(followers: &HashMap<NodeId, BTreeSet<NodeId>>, from: NodeId, to: NodeId) -> bool {
    let (mut open, mut reached) = (vec![from], HashSet::new());
    while let Some(node) = open.pop() {
        open.extend(
            followers.get(&node).into_iter().flatten().filter(|next| reached.insert(**next)),
        );
    }
    reached.contains(&to)
}

/// Returns the name of a span without its IDs.
pub(super) fn shape_of(span: &Span) -> String {
    shape(&span.name).unwrap_or_else(|| span.name.to_string())
}

/// How well the name of a node fits a span, the best last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// It has wildcards, and this many bytes.
    Pattern(usize),
    /// It has a module that the span's name lacks, or lacks its package.
    Title,
    Name,
    /// It has the route, or an attribute that tells the spans of one name apart.
    Attribute,
}

fn fit(name: &str, span: &Span) -> Option<Fit> {
    let value = name.strip_prefix(&*span.name).and_then(|rest| rest.strip_prefix(' '));
    let has_value = value.is_some() && span.attributes.iter().any(|it| it.value.as_str() == value);
    if has_value || span.text(ROUTE) == Some(name) {
        return Some(Fit::Attribute);
    }

    let operation = span.operation();
    let own_names =
        [&*span.name, &*operation].into_iter().chain(span.text(FUNCTION)).chain(span.text(ROUTE));
    let fits = own_names.filter_map(|own| {
        let lacks_package = own.strip_suffix(name).is_some_and(|package| package.ends_with('.'));
        if own == name {
            Some(Fit::Name)
        } else if count_key(own) == count_key(name) && !(own.contains("::") && name.contains("::"))
            || lacks_package
        {
            Some(Fit::Title)
        } else {
            matches(name, own).then_some(Fit::Pattern(name.len()))
        }
    });
    fits.max()
}

/// Returns a name without its module or type, which a title has only if it needs them.
fn count_key(name: &str) -> &str {
    name.rsplit("::").next().unwrap_or(name)
}

/// Whether a text matches a pattern that has `*` or `…`.
fn matches(pattern: &str, text: &str) -> bool {
    let mut pieces = pattern.split(['*', '…']);
    let Some(mut rest) = pieces.next().and_then(|first| text.strip_prefix(first)) else {
        return false;
    };
    let Some(last) = pieces.next_back() else { return false };

    for piece in pieces {
        let Some((_, after)) = rest.split_once(piece) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}
