//! Chooses and draws the keys of a timeline's legend.

use std::collections::BTreeMap;

use raftlens_layout::internal::{Point, Rect};
use raftlens_views::internal::incident::{Incident, MarkKind};
use raftlens_views::internal::request_view::Emphasis;

use super::lanes::{Style, draw_marks, unobserved};
use super::{latency, overview};
use crate::canvas::{EPISODE, GRID, Paint, Svg};
use crate::captions::Legend;

/// The shape that an entry of the legend explains.
pub(super) enum Key {
    FailedRequest(Paint),
    Mark(Style),
    Area(Paint),
    /// The frame in the overview.
    Frame,
}

/// Returns an entry for each style that occurs, in rows of `width` pixels.
pub(super) fn of(incident: &Incident, has_overview: bool, width: f64) -> Legend<Key> {
    let mut keys = Vec::new();
    for requests in incident.requests.iter().filter(|requests| requests.failed.count() > 0) {
        let name = match requests.emphasis {
            Emphasis::Critical => "failed request of another finding",
            _ => "failed request",
        };
        if keys.iter().all(|(_, known)| known != name) {
            keys.push((Key::FailedRequest(latency::paint_of_failures(requests)), name.to_owned()));
        }
    }

    // A key is orange only if all of its marks are.
    let mut styles: BTreeMap<(MarkKind, bool), bool> = BTreeMap::new();
    for mark in incident.lanes.iter().flat_map(|lane| &lane.marks) {
        *styles.entry((mark.kind, mark.is_inferred)).or_insert(true) &= mark.is_cause;
    }
    for ((kind, is_inferred), is_cause) in styles {
        let name = name_of(incident, kind);
        let name = if is_inferred { format!("{name} (inferred)") } else { name };
        keys.push((Key::Mark((is_cause, kind, is_inferred)), name));
    }

    if !incident.episodes.is_empty() {
        keys.push((Key::Area(EPISODE), "episode".to_owned()));
    }
    if incident.lanes.iter().any(|lane| !lane.unobserved.is_empty()) {
        keys.push((Key::Area(GRID), unobserved(incident).to_owned()));
    }
    if has_overview {
        keys.push((Key::Frame, "period of the timeline".to_owned()));
    }
    Legend::new(keys, width)
}

fn name_of(incident: &Incident, kind: MarkKind) -> String {
    let name = match kind {
        MarkKind::Bar => return format!("{} (height: duration; orange: cause)", incident.measure),
        MarkKind::Series => "all calls of one request, and their wait",
        MarkKind::Failure if incident.signal.is_some() => "failed requests",
        MarkKind::Failure => "failed call",
        MarkKind::Silence => "no response to its peers",
        MarkKind::Wait => "period of the fault",
        MarkKind::Fsync => "fsync (high: ≥ 10 ms)",
        MarkKind::Stall => "Raft loop late",
        MarkKind::Event => "event",
        MarkKind::Election => "election",
    };
    name.to_owned()
}

pub(super) fn draw_key(out: &mut Svg, key: &Key, square: Rect) {
    let centre = Point { x: square.x + square.width / 2.0, y: square.y + square.height / 2.0 };
    match key {
        Key::FailedRequest(paint) => latency::draw_crosses(out, &[centre], *paint),
        Key::Area(paint) => out.rect(&square, 0.0, *paint),
        Key::Frame => overview::draw_frame(out, &square),
        Key::Mark(style @ (_, kind, _)) => {
            // The mark of a moment is centred on its x.
            let (x, height) = match kind {
                MarkKind::Bar | MarkKind::Series | MarkKind::Wait => (square.x, square.height),
                MarkKind::Fsync | MarkKind::Stall => (square.x, 3.0),
                MarkKind::Failure => (centre.x, 6.0),
                MarkKind::Silence => (square.x, 6.0),
                MarkKind::Event | MarkKind::Election => (centre.x, 12.0),
            };
            draw_marks(out, *style, vec![Rect { x, y: centre.y - height / 2.0, height, ..square }]);
        }
    }
}
