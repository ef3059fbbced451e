//! The page for time series: an overview of each cluster, and the table and plots of each incident.
//!
//! Figures are formatted here, by the code that writes the terminal's; only those on hover are not.
//! Times are milliseconds since
//! the Unix epoch. `page/src/dashboard/data.ts` declares the same types.

use std::ops::Range;

use raftlens_analysis::internal::results::SignalPlot;
use raftlens_tracer::analysis::{Analysis, Place, Unit};
use raftlens_views::internal::incident::{ChangeRow, IncidentList, Listed};
use serde::Serialize;

/// The HTML of the page without data. When served, it fetches the data.
pub const METRICS_SHELL: &str = include_str!("../../page/dist/metrics.html");
/// Placeholder for the data in the HTML.
const DATA_PLACEHOLDER: &str = "<!--data-->";

/// The content of the page.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MetricsPage {
    title: String,
    /// Whether the page asks for new data every few seconds.
    is_live: bool,
    clusters: Vec<Cluster>,
    /// The findings without a time, such as an exceeded guideline.
    remarks: Vec<String>,
}

#[derive(Serialize)]
struct Cluster {
    summary: Vec<String>,
    period: [u64; 2],
    members: Vec<String>,
    plot: Option<Plot>,
    failures: Option<Plot>,
    /// The periods without samples.
    blind: Vec<[u64; 2]>,
    columns: [String; 5],
    incidents: Vec<Incident>,
    notes: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Incident {
    period: [u64; 2],
    /// The period that its plots show.
    plotted: [u64; 2],
    is_ongoing: bool,
    cells: [String; 5],
    label: &'static str,
    headline: String,
    confidence: &'static str,
    at_fault: Vec<String>,
    rows: Vec<MetricRow>,
    notes: Vec<String>,
    help: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MetricRow {
    cells: [String; 4],
    is_cause: bool,
    remark: Option<String>,
    query: String,
    plot: Option<Plot>,
}

#[derive(Serialize)]
struct Plot {
    name: String,
    unit: Unit,
    /// The highest value, as a number and with its unit.
    highest: (f64, String),
    /// The powers of ten up to it, from the highest down.
    decades: Vec<(f64, String)>,
    curves: Vec<Curve>,
}

#[derive(Serialize)]
struct Curve {
    member: String,
    /// The start, the end and the value of each interval.
    steps: Vec<(u64, u64, f32)>,
}

impl MetricsPage {
    /// Returns whether an analysis has time series, and neither traces nor logs.
    pub fn fits(analysis: &Analysis) -> bool {
        let has_logs = analysis.logs().is_some_and(|logs| !logs.nodes.is_empty());
        !has_logs
            && analysis.report().budgets.iter().all(|budget| budget.requests == 0)
            && !IncidentList::all(analysis).is_empty()
    }

    /// Builds the page of an analysis.
    pub fn new(title: &str, analysis: &Analysis, is_live: bool) -> MetricsPage {
        let undated =
            analysis.report().findings.iter().filter(|finding| finding.windows_ns.is_empty());
        MetricsPage {
            title: title.to_owned(),
            is_live,
            clusters: IncidentList::all(analysis).iter().map(cluster).collect(),
            remarks: undated
                .map(|finding| format!("{} ({})", finding.headline, finding.confidence))
                .collect(),
        }
    }

    /// Returns the data that the served page fetches.
    pub fn json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the page as one file, which makes no requests.
    pub fn file(&self) -> String {
        // No text in the data may end its element.
        let json = self.json().replace('<', "\\u003c");
        let data = format!(r#"<script type="application/json" id="data">{json}</script>"#);
        METRICS_SHELL.replacen(DATA_PLACEHOLDER, &data, 1)
    }
}

fn milliseconds(period_ns: &Range<u64>) -> [u64; 2] {
    [period_ns.start, period_ns.end].map(|ns| ns / 1_000_000)
}

fn cluster(list: &IncidentList<'_>) -> Cluster {
    Cluster {
        summary: list.summary(),
        period: milliseconds(&list.period_ns),
        members: list.members().map(str::to_owned).collect(),
        plot: list.plot().map(plot),
        failures: list.failures().map(plot),
        blind: list.blind_ns().iter().map(milliseconds).collect(),
        columns: list.columns().map(str::to_owned),
        incidents: list.incidents.iter().map(|listed| incident(list, listed)).collect(),
        notes: list.notes().to_vec(),
    }
}

fn incident(list: &IncidentList<'_>, listed: &Listed<'_>) -> Incident {
    let row = |(row, own): (ChangeRow<'_>, Option<&SignalPlot>)| MetricRow {
        cells: row.cells,
        is_cause: row.change.is_cause,
        remark: row.change.remark.clone(),
        query: row.change.query.clone(),
        plot: own.map(plot),
    };
    Incident {
        period: milliseconds(&listed.period_ns),
        plotted: milliseconds(&listed.plotted_ns()),
        is_ongoing: listed.is_ongoing,
        cells: list.cells(listed),
        label: listed.label,
        headline: listed.headline.to_owned(),
        confidence: listed.confidence.as_str(),
        at_fault: listed.at_fault.iter().flat_map(Place::ends).map(Place::to_string).collect(),
        rows: listed.rows().into_iter().map(row).collect(),
        notes: listed.notes(),
        help: listed.help.to_vec(),
    }
}

fn plot(plot: &SignalPlot) -> Plot {
    /// The number of decades that a logarithmic axis may span.
    const DECADES: i32 = 6;

    let values = plot.curves.iter().flat_map(|curve| &curve.steps).map(|(_, value)| *value);
    let highest = values.fold(0.0, f64::max);
    let labelled = |value: f64| (value, plot.unit.format(value));
    let top = highest.max(f64::MIN_POSITIVE).log10().floor() as i32;

    let step = |(period_ns, value): &(Range<u64>, f64)| {
        let [start, end] = milliseconds(period_ns);
        (start, end, *value as f32)
    };
    let curves = plot.curves.iter().map(|curve| Curve {
        member: curve.member.clone(),
        steps: curve.steps.iter().map(step).collect(),
    });
    Plot {
        name: plot.name.clone(),
        unit: plot.unit,
        highest: labelled(highest),
        decades: (0..DECADES).map(|below| labelled(10_f64.powi(top - below))).collect(),
        curves: curves.collect(),
    }
}
