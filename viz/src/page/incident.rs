//! The incident timeline of a finding, with what a click on its dots and lanes selects.

use raftlens_layout::internal::Rect;
use raftlens_views::internal::incident::{Incident, Lane};

use super::content::Content;
use super::document::{IncidentLane, IncidentPicture};
use super::overview::Rows;
use super::search::place_name;
use crate::incident::{Frame, draw};

/// The room for the timeline in a window of 1440 x 800 pixels.
pub(super) const FRAME: Frame =
    Frame { width: 1_110.0, height: 400.0, margin: 2.0, has_title: false };

/// Returns the timeline of the finding with this index; for 0, that of an input without any.
pub(super) fn incident(page: &Content, rows: &Rows<'_>, finding: usize) -> Option<IncidentPicture> {
    let (batch, index) = match page.origins.get(finding) {
        Some(origin) => (page.batch(origin.batch)?, Some(origin.index)),
        None if finding == 0 => (&**page.batches.back()?, None),
        None => return None,
    };
    let incident = Incident::new(&batch.analysis, Some(&batch.representative()), index);
    let picture = draw(&incident, &FRAME);

    Some(IncidentPicture {
        svg: picture.svg,
        width: FRAME.width,
        height: picture.height,
        plot: [picture.scale.left, picture.scale.right],
        time_ns: [incident.time_ns.start, incident.time_ns.end].map(|ns| ns.to_string()),
        dots: picture
            .dots
            .iter()
            .map(|(point, trace)| (point.x, point.y, rows.id(*trace)))
            .collect(),
        lanes: incident
            .lanes
            .iter()
            .zip(&picture.lanes)
            .filter_map(|(lane, rect)| selectable(lane, rect))
            .collect(),
        title: incident.title,
    })
}

/// A lane selects the requests that called it or blame it. A healthy store took part in nearly all.
fn selectable(lane: &Lane, rect: &Rect) -> Option<IncidentLane> {
    let (key, value) = match (lane.place.as_ref()?, &lane.operation) {
        (place, Some(operation)) => ("calls", format!("{place} {operation}").trim().to_owned()),
        _ if !lane.is_at_fault() && lane.instance.is_none() => return None,
        (place, _) => ("at_fault", place_name(place)),
    };
    let (key, value) = lane.instance.clone().unwrap_or((key, value));
    Some(IncidentLane {
        name: format!("{} {}", lane.name, lane.role),
        key,
        value,
        y: rect.y,
        h: rect.height,
    })
}
