//! Narrows a timeline to a short incident, and keeps the whole input as its overview.

use raftlens_analysis::Finding;
use raftlens_analysis::internal::stats::periods::{Period, hull, intersection, length, widened};

use super::model::{Incident, Overview, OverviewPlot};
use crate::request_view::Emphasis;

/// The context on either side is 1/N of the incident, which then fills two thirds of the plot.
const CONTEXT_DIVISOR: u64 = 4;
/// The least context on either side, in nanoseconds: two of the smallest steps of the time axis.
const MIN_CONTEXT_NS: u64 = 2_000_000;

/// Narrows the period and the dots to the finding, if that at least doubles the scale. Returns whether
/// it did; the lanes are then the caller's to update.
pub(super) fn to_finding(incident: &mut Incident, finding: &Finding) -> bool {
    // Logs and time series have no normal requests for an overview, and choose their own period.
    if finding.basis.is_logged() || finding.store().measured.is_some() {
        return false;
    }

    let Some(own_ns) = period_of(incident, finding) else { return false };
    let context_ns = (length(&own_ns) / CONTEXT_DIVISOR).max(MIN_CONTEXT_NS);
    let drawn_ns = intersection(&widened(&own_ns, context_ns), &incident.time_ns);
    if drawn_ns.is_empty() || length(&drawn_ns) > length(&incident.time_ns) / 2 {
        return false;
    }

    incident.overview = Some(Overview {
        time_ns: incident.time_ns.clone(),
        plot: OverviewPlot::Requests(incident.requests.clone()),
        incidents: vec![(own_ns, finding.label)],
    });
    for requests in &mut incident.requests {
        requests.dots.retain(|dot| drawn_ns.contains(&dot.time_ns.start));
    }
    incident.time_ns = drawn_ns;
    incident.notes.push("The tables count the whole range.".to_owned());
    true
}

/// Returns the period of the episodes of a finding, of its requests, and of the marks of its cause.
fn period_of(incident: &Incident, finding: &Finding) -> Option<Period> {
    let own = incident.requests.iter().find(|requests| requests.emphasis == Emphasis::Finding)?;
    let requests = own.dots.iter().map(|dot| &dot.time_ns);

    let marks = incident.lanes.iter().flat_map(|lane| &lane.marks);
    let causes = marks.filter(|mark| mark.is_cause).map(|mark| &mark.time_ns);
    requests.chain(causes).chain(&finding.windows_ns).cloned().reduce(hull)
}
