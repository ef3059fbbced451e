//! The bars of a request that is no read, such as a write: the stages of its critical path.
//!
//! A stage is what ran between two hand-overs: the functions that one thread called for the request.

use super::sheet::{Bar, Services, Sheet, text};
use super::words;
use crate::explain::{Doing, critical_path};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::Key;
use raftlens_model::{Span, SpanEvent, SpanKind};

/// A stretch of the path: a stage, or the wait for one.
#[derive(PartialEq)]
struct Stretch {
    /// The first span of the stage.
    stage: usize,
    /// How it was handed over, if it had not begun yet.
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
    let store =
        |at: usize| spans.get(at).and_then(|span| span.attribute(Key::Store.as_str())?.as_int());
    let own = store(root).or_else(|| assembly.descendants(root).into_iter().find_map(store));
    let whole = Span {
        name: words::request_name(&recorded.name).into(),
        kind: SpanKind::Server,
        attributes: words::readable(&recorded.attributes).collect(),
        links: Vec::new(),
        events,
        ..recorded.clone()
    };
    let mut sheet = Sheet::begin(services, whole, own);
    let mut stretches: Vec<(Stretch, u64, u64)> = Vec::new();
    for step in critical_path(assembly, root).steps {
        let stage = stage(assembly, step.span);
        let waits_for = match step.doing {
            Doing::Running => None,
            Doing::HandedOver { from } => {
                let hand_over = assembly.follows(step.span).iter().find(|it| it.from == from);
                let kind = hand_over.and_then(|it| it.kind).unwrap_or("hand-over");
                Some(kind.replace('_', " "))
            }
        };
        let stretch = Stretch { stage, waits_for };
        match stretches.last_mut() {
            Some((last, _, to_ns)) if *last == stretch => *to_ns = step.to_ns,
            _ => stretches.push((stretch, step.from_ns, step.to_ns)),
        }
    }
    let parent = sheet.root();
    let last = stretches.len().saturating_sub(1);
    let name_of = |at: usize| spans.get(at).map_or("", |span| &*span.name);
    let mut is_proposed = false;
    for (at, (Stretch { stage, waits_for }, from, to)) in stretches.into_iter().enumerate() {
        let name = match &waits_for {
            Some(kind) => format!("wait: {kind}"),
            // What the raft threads do for a write is work for many, and no span of its trace.
            None if stage == root && is_proposed => "wait: commit and apply".to_owned(),
            None if stage == root => continue,
            None => name_of(stage).to_owned(),
        };
        is_proposed |= name_of(stage) == "propose";
        let mut bar = Bar::new(name, store(stage).or(own), (from, to));
        let message = spans.get(stage).and_then(|span| span.text(Key::MessageType.as_str()));
        bar.attributes.extend(message.map(|kind| text(Key::MessageType.as_str(), kind)));
        sheet.draw(parent, bar, at < last);
    }
}

/// The first span of the stage that a span is part of.
fn stage(assembly: &Assembly<'_>, mut at: usize) -> usize {
    while let Some(parent) = assembly.parent(at) {
        at = parent;
    }
    at
}
