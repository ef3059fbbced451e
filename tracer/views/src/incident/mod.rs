//! The incident timeline: when requests were slow, and what each member did at that time.
//!
//! This module builds the content, and `raftlens_viz::incident_timeline` writes it as SVG. The lanes
//! of a Raft cluster come from its history (`members.rs`) or its time series (`series.rs`), and those of other services from their
//! spans (`operations.rs`).

mod list;
mod measure;
mod members;
mod model;
mod operations;
mod rows;
mod series;
mod subtitle;
mod zoom;

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{Plot, Recency};
use raftlens_analysis::internal::stats::periods::{Period, hull, length, overlap, widened};
use raftlens_analysis::{Analysis, Finding};
use raftlens_model::TraceSet;
use raftlens_model::internal::duration::write_duration as duration;

use super::request_view::Emphasis;
use super::request_view::wording::capitalized;

pub use list::{IncidentList, Listed};
pub use measure::{call_time_ns, plotted_part};
pub use model::{Incident, Lane, Mark, MarkKind, Overview, OverviewPlot, Requests};
pub use rows::ChangeRow;
pub use rows::change_rows;

/// Maximum number of lanes that are not at fault: a Raft group of seven, and its links.
const MAX_OTHER_LANES: usize = 12;
/// The number of lanes that fit a window of 800 pixels. With more, those at fault come first.
const VISIBLE_LANES: usize = 7;
/// Maximum number of lanes at fault.
const MAX_FAULTY_LANES: usize = 60;

impl Incident {
    /// Returns the timeline of a finding, given by its index in the report, or else of the whole
    /// input. Only the lanes of services need `traces`, which may be a sample.
    pub fn new(analysis: &Analysis, traces: Option<&TraceSet>, index: Option<usize>) -> Incident {
        let finding = index.and_then(|index| analysis.report().findings.get(index));
        let is_of_cluster = Incident::is_of_cluster(analysis, finding);
        let mut incident = match is_of_cluster {
            true => members::draw(analysis, finding),
            false => operations::draw(analysis, traces, index),
        };

        if let Some(plot) = plot(analysis, finding) {
            series::draw(&mut incident, plot, finding);
            incident.overview = index.and_then(|index| series::overview(analysis, index));
        }

        incident.episodes = finding.map(|finding| finding.windows_ns.clone()).unwrap_or_default();
        if incident.signal.is_some() {
            incident.episodes.retain(|episode| overlap(episode, &incident.time_ns) > 0);
        }

        // A tint behind everything would tell nothing.
        if incident.episodes.iter().map(length).fold(0, u64::saturating_add)
            > length(&incident.time_ns) / 4 * 3
        {
            incident.episodes.clear();
        }
        if let ([first, second], Some(index)) = (&analysis.report().findings[..], index)
            && first.label != second.label
            && let Some(others) =
                incident.requests.iter_mut().find(|series| series.emphasis == Emphasis::Critical)
        {
            others.name = if index == 0 { second.label } else { first.label };
        }

        if let Some(logs) = analysis.logs()
            && let Some((from_ns, to_ns)) = logs.period_ns
        {
            incident.date_style = logs.date_style(&(from_ns..to_ns));
        }
        incident.limit_lanes();
        incident.add_titles(finding);

        // That it is a sample qualifies every figure, so it comes first.
        incident.subtitle.splice(..0, subtitle::sample(analysis, is_of_cluster));
        for requests in &incident.requests {
            incident.failures.extend(subtitle::failures(requests, incident.requests.len() == 1));
        }
        incident
    }

    /// Whether the lanes of a finding, or of an input without one, are the members of a cluster.
    pub fn is_of_cluster(analysis: &Analysis, finding: Option<&Finding>) -> bool {
        finding.map_or(!analysis.history.places.is_empty(), Finding::is_on_store)
    }

    /// Returns the period of all requests.
    fn request_period(&self) -> Option<Period> {
        let dots = self.requests.iter().flat_map(|requests| &requests.dots);
        dots.map(|dot| dot.time_ns.clone()).reduce(hull)
    }

    /// Draws a period, with a margin that keeps its first and last marks off the frame.
    fn set_period(&mut self, period: Option<Period>) {
        self.time_ns =
            period.map_or(0..0, |period| widened(&period, (length(&period) / 100).max(1_000)));
    }

    fn limit_lanes(&mut self) {
        if self.lanes.len() > VISIBLE_LANES {
            self.lanes.sort_by_key(|lane| !lane.is_at_fault());
        }

        let (mut faulty, mut others) = (0, 0);
        self.lanes.retain(|lane| {
            let (seen, limit) = if lane.is_at_fault() {
                (&mut faulty, MAX_FAULTY_LANES)
            } else {
                (&mut others, MAX_OTHER_LANES)
            };
            *seen += 1;
            *seen <= limit
        });

        if faulty > MAX_FAULTY_LANES {
            self.notes.push(format!(
                "Not drawn: {} at fault.",
                count(faulty - MAX_FAULTY_LANES, "more lane")
            ));
        }
        if others > MAX_OTHER_LANES {
            self.notes.push(format!(
                "Not drawn: {} without a fault.",
                count(others - MAX_OTHER_LANES, "more lane")
            ));
        }
    }

    fn add_titles(&mut self, finding: Option<&Finding>) {
        self.title = match finding {
            Some(finding) if finding.is_on_store() => {
                format!("{}: {}", finding.label, finding.headline)
            }
            Some(finding) => format!("{}: {}", capitalized(finding.label), finding.headline),
            None => "No significant cause of slow requests".to_owned(),
        };

        // The figures of a fault in traces are in the tables, and the period of the picture is on its axis.
        if let Some(finding) = finding.filter(|it| it.is_on_store() && !it.basis.is_logged()) {
            self.title = format!("{}: {}", finding.label, finding.qualified_headline());
            self.subtitle = vec![subtitle::of_fault(finding)];
            self.notes
                .splice(..0, finding.remarks().iter().map(|remark| capitalized(remark) + "."));
            return;
        }

        if let Some(finding) = finding {
            self.subtitle = summary(finding);
        }
        if !self.time_ns.is_empty() {
            let period = self.date_style.time_range(self.time_ns.start, self.time_ns.end);
            self.subtitle.extend((!period.is_empty()).then_some(period));
        }
    }
}

/// Returns the time series of a finding or, without one, of the first cluster that has any.
fn plot<'a>(analysis: &'a Analysis, finding: Option<&'a Finding>) -> Option<&'a Plot> {
    let plot = match finding {
        Some(finding) => &finding.store().measured.as_ref()?.plot,
        None => &analysis.logs()?.clusters.first()?.plot,
    };
    plot.as_ref().filter(|plot| !plot.time_ns.is_empty())
}

/// Returns the confidence, the size and the episodes of a finding, and what a fix would gain.
pub fn summary(finding: &Finding) -> Vec<String> {
    let mut parts = vec![finding.confidence.to_string()];
    if finding
        .store()
        .measured
        .as_ref()
        .is_some_and(|incident| incident.recency == Recency::Ongoing)
    {
        parts.push("ongoing".to_owned());
    }

    parts.extend(finding.size());
    if finding.windows_ns.len() > 1 {
        let period = finding
            .impact
            .period_ns
            .map(|ns| format!(", every {}", duration(ns)))
            .unwrap_or_default();
        parts.push(format!("{}{period}", count(finding.windows_ns.len(), "episode")));
    }
    parts
}
