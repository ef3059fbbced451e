//! The incidents in time series as a list, which the text, the JSON, the picture and the page share.

use std::cmp::Reverse;
use std::ops::Range;

use raftlens_analysis::internal::results::figures::{
    count, date, dated_time_range, time_of_day, time_range,
};
use raftlens_analysis::internal::results::{
    LatencyChange, MeasuredCluster, MeasuredIncident, Plot, Recency, SignalPlot,
};
use raftlens_analysis::internal::stats::periods::length;
use raftlens_analysis::{Analysis, Confidence, Finding, Place};

use super::rows::{ChangeRow, change_rows};

const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: u64 = 86_400 * SECOND_NS;

/// The incidents of one cluster.
pub struct IncidentList<'a> {
    cluster: &'a MeasuredCluster,
    /// The analyzed period, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// The most urgent incident, and then the others from the latest to the earliest.
    pub incidents: Vec<Listed<'a>>,
}

/// One incident. Where logs explain it better, the label and the texts are theirs.
pub struct Listed<'a> {
    measured: &'a MeasuredIncident,
    /// The index of its finding in the report.
    pub finding: Option<usize>,
    /// Its period, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// Whether it still goes on at the end of the analyzed period.
    pub is_ongoing: bool,
    /// Whether it is a lasting state, such as a member that is down, that clients mostly did not notice.
    pub is_condition: bool,
    pub label: &'static str,
    pub headline: &'a str,
    /// The headline without its figures.
    pub title: &'a str,
    pub confidence: Confidence,
    pub at_fault: &'a [Place],
    pub latency: Option<&'a LatencyChange>,
    /// The number of failed requests, if failures are counted.
    pub failed: Option<u64>,
    pub help: &'a [String],
}

impl<'a> IncidentList<'a> {
    /// Returns a list for each cluster that has time series, that of the first finding first.
    pub fn all(analysis: &'a Analysis) -> Vec<IncidentList<'a>> {
        let findings = &analysis.report().findings;
        let clusters = analysis.logs().map_or(&[][..], |logs| &logs.clusters);

        let mut lists: Vec<IncidentList<'a>> =
            clusters.iter().map(|cluster| IncidentList::new(cluster, findings)).collect();
        lists.sort_by_key(|list| {
            list.incidents.first().and_then(|first| first.finding).unwrap_or(usize::MAX)
        });
        lists
    }

    fn new(cluster: &'a MeasuredCluster, findings: &'a [Finding]) -> IncidentList<'a> {
        let mut incidents: Vec<Listed<'a>> = cluster
            .incidents
            .iter()
            .filter_map(|incident| Listed::new(incident, findings))
            .collect();
        if let Some((_, others)) = incidents.split_first_mut() {
            others.sort_by_key(|other| Reverse((other.is_ongoing, other.period_ns.start)));
        }
        IncidentList {
            cluster,
            period_ns: cluster.period_ns.clone().unwrap_or_default(),
            incidents,
        }
    }

    pub fn store(&self) -> &'a str {
        &self.cluster.store
    }

    /// Returns what tells the cluster from others of its store; empty if there are none.
    pub fn name(&self) -> &'a str {
        &self.cluster.name
    }

    pub fn members(&self) -> impl Iterator<Item = &'a str> {
        self.cluster.members.iter().map(|member| &*member.name)
    }

    /// Returns what the metrics lack or leave unexplained.
    pub fn notes(&self) -> &'a [String] {
        &self.cluster.notes
    }

    /// Returns the latency of each member in the whole period or, without any, its first stage.
    pub fn plot(&self) -> Option<&'a SignalPlot> {
        self.cluster.plot.as_ref().and_then(symptom)
    }

    /// Returns the share of failed requests on each member in the whole period, if any failed.
    pub fn failures(&self) -> Option<&'a SignalPlot> {
        self.cluster.plot.as_ref()?.failures.as_ref()
    }

    /// Returns the periods in which no member has samples, in nanoseconds since the Unix epoch.
    pub fn blind_ns(&self) -> &'a [Range<u64>] {
        &self.cluster.blind_ns
    }

    /// Returns whether the last of them lasts to the end of the range.
    pub fn has_blind_end(&self) -> bool {
        self.cluster.has_blind_end
    }

    /// Says when no member has samples.
    fn blind_periods(&self) -> Option<String> {
        let (last, earlier) = self.blind_ns().split_last()?;
        let when = match self.has_blind_end() {
            true => format!("since {} ({})", self.time(last.start), rounded(length(last))),
            false => format!("at {}", time_range(last.start, last.end)),
        };
        Some(match earlier.len() {
            0 => format!("no samples {when}"),
            more => format!("no samples {when}, and in {}", count(more, "earlier period")),
        })
    }

    /// Returns the fields of the line that summarizes the cluster.
    pub fn summary(&self) -> Vec<String> {
        let IncidentList { cluster, period_ns, incidents } = self;
        let name = format!("{} {}", cluster.store, cluster.name);
        let mut fields =
            vec![format!("{}, {}", name.trim_end(), count(cluster.members.len(), "member"))];
        fields.extend(
            (!period_ns.is_empty()).then(|| dated_time_range(period_ns.start, period_ns.end)),
        );
        fields.extend(self.blind_periods());

        let conditions = incidents.iter().filter(|incident| incident.is_condition).count();
        let counts = [(incidents.len() - conditions, "incident"), (conditions, "condition")];
        let counts = counts.into_iter().filter(|(number, _)| *number > 0);
        let all =
            counts.map(|(number, noun)| count(number, noun)).collect::<Vec<_>>().join(" and ");
        fields.extend(match incidents.iter().filter(|incident| incident.is_ongoing).count() {
            _ if incidents.is_empty() => {
                cluster.latency.as_ref().map(|own| format!("{} {}", own.change.name, own.text))
            }
            0 if cluster.has_blind_end => Some(all),
            0 => Some(format!("{all}, none ongoing")),
            ongoing => Some(format!("{all}, {ongoing} ongoing")),
        });
        fields.extend(cluster.failed.map(|failed| format!("{failed} failed")));
        fields
    }

    /// Returns the titles of the columns of the list.
    pub fn columns(&self) -> [&'a str; 5] {
        let first = self.cluster.incidents.iter().find_map(|incident| incident.latency.as_ref());
        let latency = first.or(self.cluster.latency.as_ref());
        ["from", "for", latency.map_or("latency", |own| &own.change.name), "failed", "cause"]
    }

    /// Returns the row of an incident. A figure that is not measured is `-`.
    pub fn cells(&self, incident: &Listed<'_>) -> [String; 5] {
        let [_, _, statistic, ..] = self.columns();
        let latency =
            incident.measured.latency.as_ref().map(|own| match own.change.name == statistic {
                true => own.text.clone(),
                false => format!("{} {}", own.change.name, own.text),
            });

        let plus = if incident.is_ongoing { "+" } else { "" };
        let remark = match (incident.is_ongoing, incident.is_condition) {
            (true, true) => " (ongoing condition)",
            (true, false) => " (ongoing)",
            (false, true) => " (condition)",
            (false, false) => "",
        };
        [
            self.time(incident.period_ns.start),
            format!("{}{plus}", rounded(length(&incident.period_ns))),
            latency.unwrap_or_else(|| "-".to_owned()),
            incident.failed.map_or("-".to_owned(), |failed| failed.to_string()),
            format!("{}{remark}", incident.title),
        ]
    }

    /// Writes a time, with its date if the time of day occurs twice in the period.
    pub fn time(&self, ns: u64) -> String {
        match self.period_ns.end.saturating_sub(ns.min(self.period_ns.start)) < DAY_NS {
            true => time_of_day(ns),
            false => format!("{} {}", date(ns), time_of_day(ns)),
        }
    }
}

impl<'a> Listed<'a> {
    /// Returns `None` for a guideline, which has no period.
    fn new(measured: &'a MeasuredIncident, findings: &'a [Finding]) -> Option<Listed<'a>> {
        let is_own = |finding: &Finding| {
            finding.store().measured.as_ref().is_some_and(|own| own.finding == measured.finding)
        };
        let mut listed = Listed {
            measured,
            finding: findings.iter().position(is_own),
            period_ns: measured.period_ns.clone()?,
            is_ongoing: measured.recency == Recency::Ongoing,
            is_condition: measured.is_condition,
            label: measured.id.as_str(),
            headline: &measured.headline,
            title: &measured.title,
            confidence: measured.confidence,
            at_fault: &measured.at_fault,
            latency: measured.latency.as_ref().map(|own| &own.change),
            failed: measured.failed,
            help: &measured.help,
        };

        // A finding tells only one of its incidents.
        let is_told = |finding: &&Finding| {
            finding.store().measured.as_ref().is_some_and(|own| own.period_ns == measured.period_ns)
        };
        if let Some(finding) = listed.finding.map(|index| &findings[index]).filter(is_told) {
            if finding.headline != measured.headline {
                listed.title = &finding.headline;
            }
            (listed.label, listed.headline, listed.confidence) =
                (finding.label, &finding.headline, finding.confidence);
            (listed.at_fault, listed.help) = (&finding.at_fault, &finding.help);
        }
        Some(listed)
    }

    /// Returns the rows of its table `what changed`, each with its plot.
    pub fn rows(&self) -> Vec<(ChangeRow<'a>, Option<&'a SignalPlot>)> {
        let plot =
            |row: &ChangeRow<'_>| self.measured.plot.as_ref()?.changes.get(row.index)?.as_deref();
        let rows = change_rows(&self.measured.changes, false).into_iter();
        rows.map(|row| (plot(&row), row)).map(|(plot, row)| (row, plot)).collect()
    }

    /// Returns the period that its plots show, in nanoseconds since the Unix epoch.
    pub fn plotted_ns(&self) -> Range<u64> {
        self.measured.plot.as_ref().map_or(self.period_ns.clone(), |plot| plot.time_ns.clone())
    }

    /// Returns its notes, and the results of the tests of its cause.
    pub fn notes(&self) -> Vec<String> {
        self.measured.notes.iter().cloned().chain(self.measured.tests()).collect()
    }
}

fn symptom(plot: &Plot) -> Option<&SignalPlot> {
    plot.latency.as_ref().or(plot.signal.as_ref())
}

/// Writes the length of an incident, which is known only to a scrape interval.
fn rounded(ns: u64) -> String {
    match ns.saturating_add(SECOND_NS / 2) / SECOND_NS {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", (seconds + 30) / 60),
        seconds => format!("{} h", (seconds + 1_800) / 3_600),
    }
}
