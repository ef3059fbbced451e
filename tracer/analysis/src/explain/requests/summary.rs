//! What is kept of one request, as far as no other one has a say in it: so it is made on any thread.

use super::attributes::NONE;
use super::patterns::{Found, Pattern, patterns};
use super::request::{Below, Request};
use super::totals::Kept;
use super::{Seen, add_up};
use crate::explain::critical_path::CriticalPath;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

/// With so many calls beside it, the slow one is compared.
const SIBLINGS_MAX: usize = 100;
/// Most requests have no more different attributes.
const USUAL_IDS: usize = 128;

/// A request, ready to be counted.
pub(crate) struct Summary {
    /// Without its patterns, which get their ids when they are counted.
    pub(super) kept: Kept,
    /// Each with what sets the slow one of many calls apart.
    pub(super) patterns: Vec<(Found, Vec<u32>)>,
}

impl Summary {
    /// Of a request whose operations are numbered.
    pub(crate) fn new<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        request: &Request,
        path: &CriticalPath,
        seen: Seen<'_>,
    ) -> Self {
        let spans = assembly.traces();
        let root = spans.view(path.root);
        let has_failed = root.is_some_and(SpanView::has_failed);
        let mut own_ns = request.spans.iter().map(|it| (it.operation, it.own_ns)).collect();
        add_up(&mut own_ns, |sum, ns| *sum += ns);
        let kept = Kept {
            trace_id: root.map(SpanView::trace_id).unwrap_or_default(),
            root: request.spans.first().map_or(0, |it| it.operation),
            duration_ns: request.duration_ns,
            whole_ns: request.duration_ns,
            attributes: attributes_of(spans, request, seen),
            own_ns,
            patterns: Vec::new(),
            failed: has_failed.then(|| failed_first(spans, request)).flatten(),
        };
        let with_marks = |found: Found| {
            let marks = match found.pattern {
                Pattern::OneSlowOfMany => marks_of(spans, request, found.at, seen.resources),
                _ => Vec::new(),
            };
            (found, marks)
        };
        let patterns = patterns(assembly, request, path).into_iter().map(with_marks).collect();
        Summary { kept, patterns }
    }
}

/// The ids of all spans of a request and of their resources: see [`Kept::attributes`].
fn attributes_of<S: SpanSet>(spans: &S, request: &Request, seen: Seen<'_>) -> Vec<u32> {
    let views = || request.spans.iter().filter_map(|it| spans.view(it.span));
    let mut resources: Vec<u32> = views().map(SpanView::resource).collect();
    resources.sort_unstable();
    resources.dedup();
    let of_resources = resources.iter().filter_map(|it| seen.resources.get(*it as usize));
    let lists = views().map(SpanView::attribute_ids).chain(of_resources.map(|it| &it.0[..]));
    let (mut ids, mut places) = (Vec::with_capacity(USUAL_IDS), Vec::new());
    // Spans have much in common, and what is left out here need not be sorted.
    let mut recent = [NONE; 256];
    for id in lists.flatten().copied() {
        if std::mem::replace(&mut recent[usize::from(id as u8)], id) == id {
            continue;
        }
        match seen.attributes.place(id) {
            Some((key, place)) => leave_highest(&mut places, (key, place, id)),
            None => ids.push(id),
        }
    }
    ids.extend(places.iter().map(|(.., id)| *id));
    ids.sort_unstable();
    ids.dedup();
    // It may be kept for long.
    ids.to_vec()
}

/// Of the places of one key, each with its id, leaves the highest alone; sorted by key.
fn leave_highest(places: &mut Vec<(u32, i32, u32)>, new: (u32, i32, u32)) {
    match places.binary_search_by_key(&new.0, |(key, ..)| *key) {
        Ok(at) => places[at] = places[at].max(new),
        Err(at) => places.insert(at, new),
    }
}

/// Attributes that one of many calls has alone, with those of what it called and of where that runs.
fn marks_of<S: SpanSet>(
    spans: &S,
    request: &Request,
    slow: usize,
    resources: &[(Vec<u32>, u64)],
) -> Vec<u32> {
    let ids_of = |at: usize| {
        let called = request.called(at).map(|(_, below)| below);
        let both = request.spans.get(at).into_iter().chain(called);
        let mut ids = Vec::new();
        for span in both.filter_map(|it| spans.view(it.span)) {
            ids.extend(span.attribute_ids());
            let of_resource = resources.get(span.resource() as usize);
            ids.extend(of_resource.iter().flat_map(|it| &it.0));
        }
        ids
    };
    let mut ids = ids_of(slow);
    let operation = request.spans.get(slow).map(|it| it.operation);
    let Some(caller) = request.caller(slow) else { return Vec::new() };
    for (at, beside) in request.called(caller).take(SIBLINGS_MAX) {
        if at != slow && Some(beside.operation) == operation {
            let others = ids_of(at);
            ids.retain(|id| !others.contains(id));
        }
    }
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// The operation that failed first in a request, below which nothing failed.
fn failed_first<S: SpanSet>(spans: &S, request: &Request) -> Option<u32> {
    let has_failed = |span: usize| spans.view(span).is_some_and(SpanView::has_failed);
    let is_origin = |(at, below): &(usize, &Below)| {
        has_failed(below.span) && !request.called(*at).any(|(_, called)| has_failed(called.span))
    };
    let origins = request.spans.iter().enumerate().filter(is_origin);
    let end_ns = |(_, below): &(usize, &Below)| spans.view(below.span).map(SpanView::end_ns);
    origins.min_by_key(end_ns).map(|(_, below)| below.operation)
}
