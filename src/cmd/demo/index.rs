//! The demo's start page. It opens with one incident, and then has the three uses and the other faults.

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::wait_label;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_render::internal::Markup;
use raftlens_tracer::analysis::{Analysis, Population, Request};
use raftlens_views::internal::jaeger_export::JaegerExport;

use super::conditions::disk::FSYNC_DELAY;
use super::faults::{self, Fault, Found};
use super::incident::Incident;
use super::jaeger_rows;
use super::results::TRACES;

/// The page, with a comment for each part that depends on the run.
const PAGE: &str = include_str!("index.html");

/// The CSS class of each column of the table of faults.
const FAULT_CLASSES: [&str; 4] = ["", "number", "number", ""];
const SLOW_READ: &str = r#"<a href="slow_read.svg"><img src="slow_read.svg" alt="One slow read, message by message"></a>"#;

/// What the page shows of a run.
pub(super) struct Index<'a> {
    pub(super) analysis: &'a Analysis,
    pub(super) view: &'a JaegerExport,
    pub(super) faults: &'a [Fault],
    /// `None` if the analysis missed it.
    pub(super) incident: Option<&'a Incident<'a>>,
    /// The HTML on the replay of that incident; empty without the simulator.
    pub(super) what_if: String,
    /// The SVG of the incident's map, or else of all reads.
    pub(super) map: &'a str,
    pub(super) has_diagram: bool,
}

impl Index<'_> {
    /// Returns the page.
    ///
    /// The script of a chart would take the wheel for zooming, and an image runs none. The map has links,
    /// so it is inline SVG without a script.
    pub(super) fn html(&self) -> String {
        let read = self.incident.map(|incident| incident.read.trace_id);
        let id = read.map(|id| format!(" {id}")).unwrap_or_default();
        let spans = read.map(|id| jaeger_rows::table(&self.view.traces, id));
        let map = self.map.find("<svg").map_or(self.map, |start| &self.map[start..]);

        let parts = [
            ("run", self.run()),
            ("finding", self.finding()),
            ("map", map.to_owned()),
            ("draw command", command(&format!("draw {TRACES} -o flow.svg"))),
            ("spans", spans.unwrap_or_default()),
            (
                "convert command",
                command(&format!("convert {TRACES} --jaeger http://localhost:4318")),
            ),
            ("slow read", if self.has_diagram { SLOW_READ.to_owned() } else { String::new() }),
            ("explain command", command(&format!("explain {TRACES}{id} -o read.svg"))),
            ("what if", self.what_if.clone()),
            ("faults", self.faults()),
        ];

        let mut page = PAGE.to_owned();
        for (name, html) in parts {
            page = page.replace(&format!("<!-- {name} -->"), &html);
        }
        page
    }

    /// Says what ran, and what was injected.
    fn run(&self) -> String {
        let reads = self.analysis.report().budget(Population::Reads).map_or(0, |all| all.requests);
        let leader = self.faults.first().map_or(0, |fault| fault.first_leader.0);
        format!(
            "A Raft cluster of three nodes, on real threads, served {}. The demo injected {}. \
             The first: <b>several fsyncs of the Raft log took {} ms longer on the leader, store {leader}</b>, \
             while bursts of reads arrived.",
            count(reads, "read"),
            count(self.faults.len(), "fault"),
            FSYNC_DELAY.as_millis(),
        )
    }

    /// States the incident's finding, and the longest wait of one of its reads.
    fn finding(&self) -> String {
        let mut html = Markup::new();
        let Some(Incident { finding, read, .. }) = self.incident else {
            let text = "It did not find that fault in this run, so the map has all reads.";
            html.element("p", &[], text);
            return html.finish();
        };

        html.element("h2", &[], &finding.qualified_headline());
        html.element("p", &[("id", "read")], &describe(read));
        html.finish()
    }

    /// Returns the table of all faults, and a line on what was found besides.
    fn faults(&self) -> String {
        let mut html = Markup::new();
        html.open("table", &[]);
        add_row(&mut html, "th", faults::TITLES.map(str::to_owned), FAULT_CLASSES);
        for fault in self.faults {
            add_row(&mut html, "td", Found::cells(&fault.find(self.analysis)), FAULT_CLASSES);
        }
        html.close("table");

        if let Some(line) = faults::describe(&faults::unplanned(self.faults, self.analysis)) {
            html.element("p", &[("class", "detail")], &line);
        }
        html.finish()
    }
}

/// Gives the latency of a read and its longest wait.
fn describe(read: &Request) -> String {
    let mut text = format!("For example, one read took {}", duration(read.duration_ns));
    if let Some(ns) = read.p50_ns {
        text += &format!(", where the median of its kind is {}", duration(ns));
    }
    if let Some((state, ns)) = read.waits().and_then(|waits| waits.largest()) {
        text += &format!(". It spent {} in the {}", duration(ns), wait_label(state));
    }
    text + "."
}

/// Adds a row whose two middle cells are figures.
pub(super) fn add_row<const N: usize>(
    html: &mut Markup,
    cell: &str,
    texts: [String; N],
    classes: [&str; N],
) {
    html.open("tr", &[]);
    for (text, class) in texts.iter().zip(classes) {
        html.element(cell, &[("class", class)], text);
    }
    html.close("tr");
}

fn command(arguments: &str) -> String {
    let mut html = Markup::new();
    html.element("pre", &[], &format!("raftlens {arguments}"));
    html.finish()
}
