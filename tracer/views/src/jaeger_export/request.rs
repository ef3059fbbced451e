//! Draws a request other than a read, such as a write, as the stages of its critical path.
//!
//! A stage is the work between two handoffs: the functions that one thread ran for the request.

use raftlens_analysis::internal::attribution::{StepKind, awaited_path};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Span, SpanEvent, SpanKind};

use super::builder::{BuilderBar, Services, TraceBuilder, text};
use super::names;

/// A segment of the critical path: a stage, or the wait for one.
#[derive(PartialEq)]
struct Segment {
    /// The first span of the stage.
    stage: usize,
    /// The kind of handoff, if this is the wait before the stage.
    waits_for: Option<String>,
}

/// Draws the request below the recorded span `root`.
pub(super) fn draw(
    services: &mut Services<'_>,
    assembly: &Assembly<'_>,
    (root, recorded): (usize, &Span),
    events: Vec<SpanEvent>,
) {
    let spans = &assembly.traces().spans;
    let store = |at: usize| spans.get(at)?.number(Key::Store);
    let own = store(root).or_else(|| assembly.descendants(root).into_iter().find_map(store));
    let whole = Span {
        name: names::request_name(&recorded.name).into(),
        kind: SpanKind::Server,
        attributes: names::readable(&recorded.attributes).collect(),
        links: Vec::new(),
        events,
        ..recorded.clone()
    };
    let mut builder = TraceBuilder::begin(services, whole, own);
    let mut intervals: Vec<(Segment, u64, u64)> = Vec::new();
    for step in awaited_path(assembly, root).steps {
        let stage = stage(assembly, step.span);
        let waits_for = match step.doing {
            StepKind::Running => None,
            StepKind::HandedOver { from } => {
                let hand_over = assembly.follows(step.span).iter().find(|link| link.from == from);
                let kind = hand_over.and_then(|link| link.kind).unwrap_or("handoff");
                Some(kind.replace('_', " "))
            }
        };
        let stretch = Segment { stage, waits_for };
        match intervals.last_mut() {
            Some((last, _, to_ns)) if *last == stretch => *to_ns = step.to_ns,
            _ => intervals.push((stretch, step.from_ns, step.to_ns)),
        }
    }
    let parent = builder.root();
    let last = intervals.len().saturating_sub(1);
    let name_of = |at: usize| spans.get(at).map_or("", |span| &*span.name);
    let mut is_proposed = false;
    for (at, (Segment { stage, waits_for }, from, to)) in intervals.into_iter().enumerate() {
        let name = match &waits_for {
            Some(kind) => format!("{kind} wait"),
            // Raft threads process writes in batches, so this work has no span in the write's
            // trace.
            None if stage == root && is_proposed => "commit and apply wait".to_owned(),
            None if stage == root => continue,
            None => name_of(stage).to_owned(),
        };
        is_proposed |= StageRole::of(name_of(stage)) == Some(StageRole::Propose);
        let mut bar = BuilderBar::new(name, store(stage).or(own), (from, to));
        let message = spans.get(stage).and_then(|span| span.text(Key::MessageType.as_str()));
        bar.attributes.extend(message.map(|kind| text(Key::MessageType.as_str(), kind)));
        builder.draw(parent, bar, at < last);
    }
    builder.finish();
}

/// The first span of the stage that a span is part of.
fn stage(assembly: &Assembly<'_>, mut at: usize) -> usize {
    while let Some(parent) = assembly.parent(at) {
        at = parent;
    }
    at
}
