//! Compares two requests: which calls are new, missing or slower in the second, and how much of the
//! difference each accounts for.
//!
//! Calls are matched by structure: by service and name under the same parent, then by name alone,
//! and across a parent that only one request has. Each counts its time on the critical path, so
//! the differences add up to that of the requests.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_analysis::ReasonKind;
use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::service_of;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView;
use raftlens_model::{Attribute, TraceSet, Value};
use raftlens_views::internal::one_request::{ComparedPart, Comparison, PartChange, TimeReason};

use super::single::time_reasons;

/// Most differing attributes that are listed.
const ATTRIBUTES_MAX: usize = 10;
/// Longer values are payloads, not labels.
const VALUE_MAX: usize = 100;
/// Calls deeper than this are compared as one.
const DEPTH_MAX: usize = 200;
/// Least share of the difference for a call to be named as its cause.
const REASON_MIN: f64 = 0.3;

/// The start of the name of a pause, before that of the operation that it delays.
const PAUSE: &str = "pause before ";

/// Calls of one operation by one caller.
#[derive(Debug, Default)]
struct Node {
    service: String,
    name: String,
    calls: u64,
    own_ns: u64,
    path_ns: u64,
    /// One of its spans, the one with the most self time.
    span: (u64, usize),
    called: Vec<usize>,
}

/// A request as a tree of operations; the root is the first node.
struct Tree {
    nodes: Vec<Node>,
    duration_ns: u64,
}

impl Tree {
    fn new(assembly: &Assembly<'_>, root: usize) -> Tree {
        let spans = assembly.traces();
        let request = PathBreakdown::new(assembly, root);
        let mut nodes: Vec<Node> = Vec::new();
        let mut places: HashMap<(usize, String, String), usize, RandomState> = HashMap::default();
        let mut node_of = vec![0; request.spans.len()];
        let mut depth_of = vec![0_usize; request.spans.len()];
        for (at, below) in request.spans.iter().enumerate() {
            let Some(span) = spans.spans.get(below.span) else { continue };
            let caller = request.parent(at);
            // Spans that were reached by a link are placed under the root.
            let above = caller.map_or(0, |caller| node_of[caller]);
            depth_of[at] = caller.map_or(0, |caller| depth_of[caller] + 1);
            if depth_of[at] > DEPTH_MAX {
                node_of[at] = above;
                nodes[above].own_ns += below.own_ns;
                continue;
            }
            let service = service_of(spans, span.resource).to_owned();
            let name = span.operation();
            let name = shape(&name).unwrap_or_else(|| name.to_string());
            let above_key = if at == 0 { usize::MAX } else { above };
            let key = (above_key, service.clone(), name.clone());
            let place = *places.entry(key).or_insert_with(|| {
                nodes.push(Node { service, name, ..Node::default() });
                let place = nodes.len() - 1;
                if at > 0 {
                    nodes[above].called.push(place);
                }
                place
            });
            node_of[at] = place;
            let node = &mut nodes[place];
            node.calls += 1;
            node.own_ns += below.own_ns;
            node.path_ns += below.path_ns;
            node.span = node.span.max((below.own_ns, below.span));
        }

        // A pause is compared like a call of the span that it delays.
        for pause in &request.pauses {
            let (late, span) = (node_of[pause.before], request.spans[pause.before].span);
            let name = format!("{PAUSE}{}", nodes[late].name);
            let place = *places.entry((late, String::new(), name.clone())).or_insert_with(|| {
                let place = nodes.len();
                nodes.push(Node { name, ..Node::default() });
                nodes[late].called.push(place);
                place
            });
            let node = &mut nodes[place];
            node.calls += 1;
            node.own_ns += pause.ns;
            node.path_ns += pause.ns;
            node.span = node.span.max((pause.ns, span));
        }
        Tree { nodes, duration_ns: request.duration_ns }
    }

    fn label(&self, at: usize) -> String {
        let Some(Node { service, name, .. }) = self.nodes.get(at) else { return String::new() };
        if service.is_empty() { name.clone() } else { format!("{service} {name}") }
    }
}

struct Match<'a> {
    trees: [&'a Tree; 2],
    more_ns: f64,
    parts: Vec<(ComparedPart, Option<usize>)>,
}

impl<'a> Match<'a> {
    /// Compares two nodes and what they called.
    fn both(&mut self, [before, after]: [usize; 2], path: &[String]) {
        let [old, new] = [&self.trees[0].nodes[before], &self.trees[1].nodes[after]];
        let mut path = path.to_vec();
        path.push(self.trees[1].label(after));
        self.parts.push((
            ComparedPart {
                change: PartChange::Both,
                path: path.clone(),
                calls: [old.calls, new.calls],
                own_ns: [old.own_ns, new.own_ns],
                share: (new.own_ns as f64 - old.own_ns as f64) / self.more_ns,
            },
            Some(new.span.1),
        ));
        self.called([old.called.clone(), new.called.clone()], &path);
    }

    fn called(&mut self, [mut before, mut after]: [Vec<usize>; 2], path: &[String]) {
        let [old, new] = self.trees;
        for by_service in [true, false] {
            let key = |node: &'a Node| (by_service.then_some(&*node.service), &*node.name);
            let mut known: HashMap<_, Vec<usize>, RandomState> = HashMap::default();
            for at in before.iter().rev() {
                known.entry(key(&old.nodes[*at])).or_default().push(*at);
            }
            let mut matched: HashSet<usize, RandomState> = HashSet::default();
            after.retain(|at| {
                let same = known.get_mut(&key(&new.nodes[*at])).and_then(Vec::pop);
                let Some(same) = same else { return true };
                matched.insert(same);
                self.both([same, *at], path);
                false
            });
            before.retain(|at| !matched.contains(at));
        }
        let mut rest = [before, after];
        self.behind_callers(1, &mut rest, path);
        self.behind_callers(0, &mut rest, path);
        let [before, after] = rest;
        for at in after {
            self.alone(1, at, new.nodes[at].path_ns, path);
        }
        for at in before {
            self.alone(0, at, old.nodes[at].path_ns, path);
        }
    }

    /// Matches calls of one request with those behind a caller that only the other one has, `of`.
    fn behind_callers(&mut self, of: usize, rest: &mut [Vec<usize>; 2], path: &[String]) {
        let (tree, others) = (self.trees[of], self.trees[1 - of]);
        let mut by_name: HashMap<&str, Vec<usize>, RandomState> = HashMap::default();
        for at in &rest[1 - of] {
            by_name.entry(&others.nodes[*at].name).or_default().push(*at);
        }
        let mut matched: HashSet<usize, RandomState> = HashSet::default();
        rest[of].retain(|at| {
            let caller = &tree.nodes[*at];
            let names = caller.called.iter().map(|callee| &*tree.nodes[*callee].name);
            let mut outside: Vec<usize> =
                names.filter_map(|name| by_name.remove(name)).flatten().collect();
            if outside.is_empty() {
                return true;
            }
            outside.sort();
            matched.extend(&outside);
            let path = self.alone(of, *at, caller.own_ns, path);
            let mut pair = [caller.called.clone(), caller.called.clone()];
            pair[1 - of] = outside;
            self.called(pair, &path);
            false
        });
        rest[1 - of].retain(|at| !matched.contains(at));
    }

    /// A part that only one of the requests has: the first, or the second.
    fn alone(&mut self, of: usize, at: usize, ns: u64, path: &[String]) -> Vec<String> {
        let mut path = path.to_vec();
        path.push(self.trees[of].label(at));
        let node = &self.trees[of].nodes[at];
        let (mut calls, mut own_ns) = ([0; 2], [0; 2]);
        (calls[of], own_ns[of]) = (node.calls, ns);
        let sign = if of == 1 { 1.0 } else { -1.0 };
        let part = ComparedPart {
            change: if of == 1 { PartChange::New } else { PartChange::Missing },
            path: path.clone(),
            calls,
            own_ns,
            share: sign * ns as f64 / self.more_ns,
        };
        self.parts.push((part, (of == 1).then_some(node.span.1)));
        path
    }
}

/// Compares the request at span `before.1` with the one at `after.1`.
pub(crate) fn compare_requests(
    before: (&Assembly<'_>, usize),
    after: (&Assembly<'_>, usize),
) -> Comparison {
    let trees = [before, after].map(|(assembly, root)| Tree::new(assembly, root));
    let duration_ns = [trees[0].duration_ns, trees[1].duration_ns];
    let more_ns = duration_ns[1] as f64 - duration_ns[0] as f64;
    let mut matched = Match {
        trees: [&trees[0], &trees[1]],
        more_ns: if more_ns == 0.0 { 1.0 } else { more_ns },
        parts: Vec::new(),
    };
    if !trees.iter().any(|tree| tree.nodes.is_empty()) {
        matched.both([0, 0], &[]);
    }
    let mut parts = matched.parts;
    parts.sort_by(|a, b| b.0.share.total_cmp(&a.0.share));
    let (reason, evidence) = reason(duration_ns, &parts, after);
    let attributes = attributes([before, after]);
    let mut parts: Vec<ComparedPart> = parts.into_iter().map(|(part, _)| part).collect();
    parts.sort_by_key(|part| Reverse(part.own_ns[0].abs_diff(part.own_ns[1])));
    Comparison { duration_ns, reason, evidence, parts, attributes }
}

/// Why the second request took another time than the first one.
fn reason(
    [old_ns, new_ns]: [u64; 2],
    parts: &[(ComparedPart, Option<usize>)],
    after: (&Assembly<'_>, usize),
) -> (String, Vec<String>) {
    let [old, new, more] = [old_ns, new_ns, new_ns.abs_diff(old_ns)].map(write_duration);
    if old_ns == new_ns {
        return (format!("both took {old}"), Vec::new());
    }
    let sign = if new_ns > old_ns { '+' } else { '-' };
    let whole = format!("{old} -> {new} ({sign}{more})");
    let Some((part, span)) = parts.first().filter(|(part, _)| part.share >= REASON_MIN) else {
        return (format!("{whole}; the difference is spread over many calls"), Vec::new());
    };
    let name = part.path.last().map_or("", String::as_str);
    let percent = (part.share.min(1.0) * 100.0).round();
    let [calls_before, calls_after] = part.calls;
    let what = match part.change {
        _ if name.starts_with(PAUSE) => format!("the {name}"),
        PartChange::New => format!("{name}, which the first did not call"),
        PartChange::Missing => format!("{name}, which the second did not call"),
        PartChange::Both if calls_before != calls_after => {
            format!("{name}, {calls_before} -> {calls_after} calls")
        }
        PartChange::Both => format!("time in {name}"),
    };
    let mut evidence = Vec::new();
    let mut words = format!("{whole}: {percent:.0}% of that is {what}");
    if new_ns > old_ns {
        let reasons = time_reasons(after.0, after.1);
        // A pattern says more than the name of the call.
        let of_part = |reason: &&TimeReason| {
            Some(reason.span) == *span
                || reason.what == name && reason.kind != ReasonKind::SlowOperation
        };
        if let Some(found) = reasons.iter().find(of_part) {
            words = format!("{words}; {}", found.sentence);
            evidence.extend(found.evidence.iter().cloned());
        }
        let others =
            reasons.iter().filter(|reason| Some(reason.span) != *span && reason.what != name);
        evidence.extend(others.take(2).map(|reason| reason.sentence.clone()));
    }
    (words, evidence)
}

/// Attributes that both requests have, with one value each, that differ; no ids.
fn attributes(requests: [(&Assembly<'_>, usize); 2]) -> Vec<String> {
    let [before, after] =
        requests.map(|(assembly, root)| values(assembly.traces(), assembly, root));
    let differs = |(key, old): (&String, &String)| {
        let new = after.get(key)?;
        let is_id = shape(&format!("/{old}")).is_some() && shape(&format!("/{new}")).is_some();
        (old != new && !is_id && !old.is_empty() && !new.is_empty())
            .then(|| format!("{key}: {old} -> {new}"))
    };
    before.iter().filter_map(differs).take(ATTRIBUTES_MAX).collect()
}

/// The attributes of a request's spans and resources; empty for those with several values.
fn values(spans: &TraceSet, assembly: &Assembly<'_>, root: usize) -> BTreeMap<String, String> {
    let mut values: BTreeMap<String, String> = BTreeMap::new();
    let mut open = vec![root];
    let mut resources = Vec::new();
    while let Some(at) = open.pop() {
        open.extend(assembly.children(at));
        let Some(span) = spans.spans.get(at) else { continue };
        span.attributes.iter().for_each(|attribute| note(&mut values, attribute));
        if !resources.contains(&span.resource) {
            resources.push(span.resource);
            let resource = spans.resources.get(span.resource as usize);
            resource
                .iter()
                .flat_map(|resource| &resource.attributes)
                .for_each(|attribute| note(&mut values, attribute));
        }
    }
    values
}

fn note(values: &mut BTreeMap<String, String>, Attribute { key, value }: &Attribute) {
    let text = match value {
        Value::Str(text) if text.len() <= VALUE_MAX => text.to_string(),
        Value::Bool(truth) => truth.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Str(_) | Value::Bytes(_) | Value::Array(_) | Value::Map(_) => return,
    };
    let known = values.entry(key.to_string()).or_insert_with(|| text.clone());
    if *known != text {
        known.clear();
    }
}
