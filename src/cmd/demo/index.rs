//! The demo's start page, which opens with the map and the findings, and then links to its files.

use raftlens_tracer::analysis::Finding;
use raftlens_viz::internal::Markup;

/// The page, and the markers of the parts that depend on the run.
const PAGE: &str = include_str!("index.html");
const OVERVIEW_MARKER: &str = "<!-- overview -->";
const FINDINGS_MARKER: &str = "<!-- findings -->";
const SLOW_READ_MARKER: &str = "<!-- slow read -->";
const SLOW_READ: &str = r#"<a href="slow_read.svg"><img src="slow_read.svg" alt="One slow read, message by message"></a>"#;

/// Returns the page. A run without a slow read has no diagram of one.
///
/// The script of a chart would take the wheel for zooming, and an image runs none. The `overview` has links,
/// so it is inline SVG without a script.
pub(super) fn page(overview: &str, findings: &[Finding], has_slow_read: bool) -> String {
    let element = overview.find("<svg").map_or(overview, |start| &overview[start..]);
    PAGE.replace(SLOW_READ_MARKER, if has_slow_read { SLOW_READ } else { "" })
        .replace(FINDINGS_MARKER, &list(findings))
        .replace(OVERVIEW_MARKER, element)
}

/// Lists the findings in the order of the report.
fn list(findings: &[Finding]) -> String {
    let mut html = Markup::new();
    html.open("ol", &[]);
    for finding in findings {
        html.open("li", &[]);
        html.element("div", &[], &finding.headline);

        let details =
            [finding.label.to_owned()].into_iter().chain(finding.evidence.first().cloned());
        html.element("small", &[], &Vec::from_iter(details).join(": "));
        html.close("li");
    }
    html.close("ol");
    html.finish()
}
