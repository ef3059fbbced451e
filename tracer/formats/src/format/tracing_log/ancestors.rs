//! Recovers the ancestors of the spans of a JSON log of `tracing`, which its text log states.
//!
//! The list `spans` of a line is the *context*: the span that the logging thread is in, with its
//! ancestors. A span has been exited when it closes, so the context of its close event is usually its
//! parent. For a spawned task or the span of a worker thread it is empty or unrelated. But the lines
//! logged inside such a span have the span itself as their context, and each is a *sighting* of it.
//!
//! Sightings and closed spans are paired by greedy bipartite matching. The cost is the distance of a
//! sighting from the start or the end of the span, because a first child starts with its parent and a
//! last child ends with it. A span that gets a parent in this way is a sighting of that parent in the
//! next round. A span without a sighting keeps the context of its close event.
//!
//! The greedy choice may leave a request without its task. One augmenting step, as in Kuhn's matching
//! algorithm, then moves the sighting that took that task to another span.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use raftlens_model::{ArcStr, Attribute, Span};

use super::scope::{Fields, MAX_ANCESTORS, Parent, Path, TracingLogScope, overwritten};
use super::tree::{LOGGING_NS, MAX_PARENTS, earliest_ns, rounding_ns};

/// Maximum number of spans that stay candidates for one sighting. It bounds memory.
const MAX_CANDIDATES: usize = 8;

/// The name of a span and its fields, sorted by key, as an entry of `span` or `spans` has them.
pub(super) struct Label {
    pub(super) name: ArcStr,
    pub(super) fields: Arc<[Attribute]>,
}

/// The number of a distinct [`Label`].
type LabelId = usize;

/// The number of a distinct span with its ancestors.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Context(usize);

/// A span in a context. The nodes form a trie.
struct AncestorNode {
    parent: Option<Context>,
    label: LabelId,
    path: Path,
}

/// A time range, in nanoseconds.
#[derive(Clone, Copy)]
pub(super) struct Interval {
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
}

impl Interval {
    fn duration_ns(self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }
}

/// Evidence that the innermost span of a context was open.
#[derive(Clone, Copy)]
struct Sighting {
    context: Context,
    /// The time of the event or the child; `None` without timestamps.
    interval: Option<Interval>,
    /// The number of spans that closed before its line.
    closed_before: usize,
}

/// A span that has closed.
struct ClosedAncestor {
    label: LabelId,
    interval: Option<Interval>,
    parent: Option<Context>,
    /// Whether a sighting has confirmed or replaced `parent`.
    is_matched: bool,
}

/// A closed span that a sighting may be of. Candidates order by their cost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    cost_ns: u64,
    closed: usize,
}

/// The contexts of a log, and its spans in the order in which they closed.
#[derive(Default)]
pub(super) struct Ancestors {
    labels: Vec<Label>,
    label_ids: HashMap<String, LabelId>,
    /// For each label, the times of the lines whose context ends in it, in nanoseconds.
    shown_ns: Vec<Vec<u64>>,
    nodes: Vec<AncestorNode>,
    contexts: HashMap<(Option<Context>, LabelId), Context>,
    sightings: Vec<Sighting>,
    closed: Vec<ClosedAncestor>,
    closed_by_name: HashMap<ArcStr, Vec<usize>>,
}

impl Ancestors {
    /// Returns the context of the span `label` below `parent`.
    pub(super) fn context(&mut self, parent: Option<Context>, label: Label) -> Context {
        let path = self.path(parent).child(&label.name);
        let label = self.label_id(label);
        *self.contexts.entry((parent, label)).or_insert_with(|| {
            self.nodes.push(AncestorNode { parent, label, path });
            Context(self.nodes.len() - 1)
        })
    }

    fn label_id(&mut self, label: Label) -> LabelId {
        // Values cannot be hashed, but their text can.
        let key = format!("{:?}{:?}", label.name, label.fields);
        *self.label_ids.entry(key).or_insert_with(|| {
            self.labels.push(label);
            self.shown_ns.push(Vec::new());
            self.labels.len() - 1
        })
    }

    fn path(&self, context: Option<Context>) -> Path {
        context.map_or(Path::of_process(""), |context| self.nodes[context.0].path)
    }

    fn label(&self, context: Context) -> &Label {
        &self.labels[self.nodes[context.0].label]
    }

    /// Returns whether the innermost span of a context has this name and these fields.
    pub(super) fn ends_in(&self, context: Context, label: &Label) -> bool {
        let innermost = self.label(context);
        innermost.name == label.name && innermost.fields == label.fields
    }

    /// Records a line that was logged in `context`, for an event or a child that lasted `interval`.
    pub(super) fn add_sighting(&mut self, context: Context, interval: Option<Interval>) {
        self.sightings.push(Sighting { context, interval, closed_before: self.closed.len() });
        self.shown_ns[self.nodes[context.0].label].extend(interval.map(|it| it.end_ns));
    }

    /// Records a close event that was logged in `context`, with its span if it has a timestamp.
    pub(super) fn add_closed(
        &mut self,
        label: Label,
        context: Option<Context>,
        dated_span: Option<&Span>,
    ) {
        let interval =
            dated_span.map(|span| Interval { start_ns: span.start_ns, end_ns: span.end_ns });
        self.closed_by_name.entry(label.name.clone()).or_default().push(self.closed.len());
        let label = self.label_id(label);
        self.closed.push(ClosedAncestor { label, interval, parent: context, is_matched: false });
        if let Some(context) = context {
            self.add_sighting(context, interval);
        }
    }

    /// Gives each closed span the ancestors of its sighting.
    pub(super) fn resolve(&mut self) {
        self.shown_ns.iter_mut().for_each(|times| times.sort_unstable());

        // A span is matched only once, so the rounds end.
        let mut sightings = std::mem::take(&mut self.sightings);
        while !sightings.is_empty() {
            sightings = self.match_round(&sightings);
        }
    }

    /// Matches sightings with spans, and returns the sightings of the parents that this reveals.
    fn match_round(&mut self, sightings: &[Sighting]) -> Vec<Sighting> {
        let mut revealed = Vec::new();
        for (index, sighting) in self.matching(sightings) {
            self.closed[index].is_matched = true;

            let context = sightings[sighting].context;
            if self.has_path(index, context) {
                continue;
            }
            let (parent, closed) = (self.nodes[context.0].parent, &mut self.closed[index]);
            closed.parent = parent;
            revealed.extend(parent.map(|context| Sighting {
                context,
                interval: closed.interval,
                closed_before: index + 1,
            }));
        }
        revealed
    }

    /// Returns the index of the sighting that each closed span gets.
    fn matching(&self, sightings: &[Sighting]) -> BTreeMap<usize, usize> {
        let mut pairs = Vec::new();
        for (index, sighting) in sightings.iter().enumerate() {
            pairs.extend(self.candidates(sighting).into_iter().map(|candidate| (candidate, index)));
        }
        pairs.sort_unstable();

        let (mut is_used, mut matches) = (vec![false; sightings.len()], BTreeMap::new());
        for (Candidate { closed, .. }, sighting) in pairs {
            if !is_used[sighting] && !matches.contains_key(&closed) {
                is_used[sighting] = true;
                matches.insert(closed, sighting);
            }
        }

        // A span has a sighting for each line inside it, so only a context without any match lacks one.
        let mut seen: HashSet<Context> =
            matches.values().map(|at| sightings[*at].context).collect();
        for (index, sighting) in sightings.iter().enumerate() {
            if seen.insert(sighting.context) {
                self.augment(index, sightings, &mut matches);
            }
        }
        matches
    }

    /// Gives the sighting at `index` a span that another request took, if a different span fits that one.
    fn augment(&self, index: usize, sightings: &[Sighting], matches: &mut BTreeMap<usize, usize>) {
        let is_available = |candidate: &Candidate, to: usize| match matches.get(&candidate.closed) {
            Some(holder) => self.may_be_same(sightings[*holder].context, sightings[to].context),
            None => true,
        };

        // The context may differ from a matched one only by a field that was recorded in between.
        let wanted = self.candidates(&sightings[index]);
        if wanted.iter().any(|candidate| is_available(candidate, index)) {
            return;
        }

        for Candidate { closed, .. } in wanted {
            let Some(&holder) = matches.get(&closed) else { continue };
            let mut others = self.candidates(&sightings[holder]).into_iter();
            if let Some(other) = others.find(|it| it.closed != closed && is_available(it, holder)) {
                matches.entry(other.closed).or_insert(holder);
                matches.insert(closed, index);
                return;
            }
        }
    }

    /// Returns whether two contexts differ at most by fields that were added.
    fn may_be_same(&self, one: Context, other: Context) -> bool {
        let mut pairs = self.ancestry(one).zip(self.ancestry(other));
        pairs.all(|(one, other)| one.may_become(&other) || other.may_become(&one))
    }

    /// Returns the fields of the spans of a context, the innermost first.
    fn ancestry(&self, context: Context) -> impl Iterator<Item = Fields> {
        let upwards = std::iter::successors(Some(context), |below| self.nodes[below.0].parent);
        upwards.take(MAX_ANCESTORS).map(|span| Fields::Json(self.label(span).fields.clone()))
    }

    /// Returns whether the closed span at `index` already has the path of `context`.
    fn has_path(&self, index: usize, context: Context) -> bool {
        self.path(self.closed[index].parent) == self.path(self.nodes[context.0].parent)
    }

    /// Returns the spans that a sighting may be matched with, the best first.
    fn candidates(&self, sighting: &Sighting) -> Vec<Candidate> {
        let mut candidates = self.open_spans(sighting);
        let has_path = |candidate: &Candidate| self.has_path(candidate.closed, sighting.context);
        let closed = |candidate: &Candidate| &self.closed[candidate.closed];

        // A span that closed in another context is moved only if nothing else explains the sighting.
        let is_plausible = |it: &Candidate| has_path(it) || closed(it).parent.is_none();
        if candidates.iter().any(is_plausible) {
            candidates.retain(is_plausible);
        }

        // A root stays a root unless it fits better than every span that has the path.
        let best_ns = candidates.iter().filter(|it| has_path(it)).map(|it| it.cost_ns).min();
        candidates.retain(|it| has_path(it) || best_ns.is_none_or(|best_ns| it.cost_ns < best_ns));

        candidates.retain(|it| !closed(it).is_matched);
        candidates.sort_unstable();
        candidates.truncate(MAX_CANDIDATES);
        candidates
    }

    /// Returns the spans that have the name and the fields of a sighting, and were open during it.
    fn open_spans(&self, sighting: &Sighting) -> Vec<Candidate> {
        let candidate = |closed: usize| {
            let cost_ns = cost_ns(sighting.interval, self.closed[closed].interval)?;
            Some(Candidate { cost_ns, closed })
        };
        let same_fields = self.namesakes(sighting).filter(|(_, replaced)| *replaced == 0);
        let open = same_fields.filter_map(|(closed, _)| candidate(closed));

        // Without timestamps, only the next span to close is known to have been open.
        let limit = if sighting.interval.is_some() { MAX_PARENTS } else { 1 };
        let open: Vec<Candidate> = open.take(limit).collect();
        if !open.is_empty() {
            return open;
        }
        self.with_replaced_values(sighting).and_then(candidate).into_iter().collect()
    }

    /// Returns the spans with the name and the keys of a sighting that close after it, each with the
    /// number of values that differ.
    fn namesakes(&self, sighting: &Sighting) -> impl Iterator<Item = (usize, usize)> {
        let seen = self.label(sighting.context);
        let all = self.closed_by_name.get(&seen.name).map_or(&[][..], Vec::as_slice);
        let later = &all[all.partition_point(|at| *at < sighting.closed_before)..];
        later.iter().take(MAX_PARENTS).filter_map(|&closed| {
            let fields = &self.labels[self.closed[closed].label].fields;
            Some((closed, overwritten(&seen.fields, fields)?))
        })
    }

    /// Returns the span of a sighting if `Span::record` has replaced values since. The sighted span may
    /// instead never have closed, so the other values must single out one span that was open.
    fn with_replaced_values(&self, sighting: &Sighting) -> Option<usize> {
        let seen = sighting.interval?;
        let had_started = |(closed, _): &(usize, usize)| {
            self.closed[*closed].interval.is_some_and(|span| {
                span.start_ns.saturating_sub(rounding_ns(span.duration_ns())) <= seen.end_ns
            })
        };
        let mut open: Vec<(usize, usize)> = self.namesakes(sighting).filter(had_started).collect();
        let fewest = open.iter().map(|(_, replaced)| *replaced).min()?;
        open.retain(|(_, replaced)| *replaced == fewest);

        let [(only, _)] = open[..] else { return None };
        (!self.was_shown(only, seen.start_ns)).then_some(only)
    }

    /// Returns whether a line showed the final fields of a span between its start and `time_ns`.
    fn was_shown(&self, index: usize, time_ns: u64) -> bool {
        let ClosedAncestor { label, interval: Some(span), .. } = self.closed[index] else {
            return false;
        };

        let times = &self.shown_ns[label];
        let first = times.get(times.partition_point(|ns| *ns < span.start_ns));
        first.is_some_and(|ns| *ns < time_ns)
    }

    /// Returns the scope of the closed span at `index`, and its parent.
    pub(super) fn scopes(&self, index: usize) -> (TracingLogScope, Option<Parent>) {
        let ClosedAncestor { label, interval, parent, .. } = self.closed[index];
        let Label { name, fields } = &self.labels[label];
        let own = TracingLogScope {
            path: self.path(parent).child(name),
            fields: Fields::Json(fields.clone()),
        };

        (own, parent.map(|context| self.as_parent(context, interval, index + 1)))
    }

    /// Returns the fields of the ancestors of the span that an event was logged in, the parent first.
    pub(super) fn ancestry_of_event(
        &self,
        context: Context,
        interval: Option<Interval>,
        closed_before: usize,
    ) -> Arc<[Fields]> {
        let Some(parent) = self.nodes[context.0].parent else { return Arc::default() };
        self.as_parent(parent, interval, closed_before).ancestry
    }

    /// Returns the innermost span of a context as the parent of a span that was open during `interval`.
    fn as_parent(
        &self,
        context: Context,
        interval: Option<Interval>,
        closed_before: usize,
    ) -> Parent {
        let (path, fields) = self.lasting(context, interval, closed_before);
        let above = self.ancestry(context).skip(1);
        Parent { path, ancestry: std::iter::once(Fields::Json(fields)).chain(above).collect() }
    }

    /// Returns the path of the innermost span of a context, and fields that it still has when it
    /// closes. The context is that of an event or a child that lasted `interval`.
    pub(super) fn lasting(
        &self,
        context: Context,
        interval: Option<Interval>,
        closed_before: usize,
    ) -> (Path, Arc<[Attribute]>) {
        let (path, seen) = (self.path(Some(context)), &self.label(context).fields);
        if seen.is_empty() {
            return (path, seen.clone());
        }

        let open = self.open_spans(&Sighting { context, interval, closed_before });
        let fields = match open[..] {
            [only] if self.has_path(only.closed, context) => {
                &self.labels[self.closed[only.closed].label].fields
            }
            _ => seen,
        };

        // Fields that were only added need no correction.
        let is_replaced = overwritten(seen, fields) != Some(0);
        (path, if is_replaced { fields.clone() } else { seen.clone() })
    }
}

/// Returns the distance of a sighting from the nearer end of a span, in nanoseconds; `None` if it
/// began before the span.
fn cost_ns(sighting: Option<Interval>, span: Option<Interval>) -> Option<u64> {
    let (Some(seen), Some(span)) = (sighting, span) else { return Some(0) };
    if seen.start_ns < earliest_ns(span.start_ns, span.duration_ns()) {
        return None;
    }

    // An end is logged exactly. A start is computed from rounded durations, and a task waits to be run.
    let from_start_ns = seen.start_ns.abs_diff(span.start_ns).saturating_add(LOGGING_NS);
    Some(seen.end_ns.abs_diff(span.end_ns).min(from_start_ns))
}
