//! `raftlens slow -o DIR/`: a call flow per group of slow reads and per other finding, and a
//! timeline per finding on a cluster.

use std::collections::HashSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::prepare::SLOWEST_PER_GROUP;
use raftlens_analysis::internal::results::figures;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::incident::Incident;

use super::picture::{self, Kind};
use crate::output::picture::file_name;

/// Maximum number of charts of findings that are no group of reads; `slow` lists as many by default.
const MAX_FINDINGS: usize = 10;

/// Draws all groups and findings into `directory`; without any, one chart of the whole input.
pub(crate) fn draw(
    directory: &Path,
    kind: Option<Kind>,
    analysis: &mut Analysis,
    inputs: &[&str],
) -> Result<()> {
    let limit = if analysis.is_streamed() { SLOWEST_PER_GROUP } else { usize::MAX };
    let groups = &analysis.breakdown().reads.groups;
    let wanted = groups.iter().flat_map(|group| group.traces.iter().take(limit)).copied().collect();
    let drawn = picture::Drawn::new(analysis, inputs, wanted)?;

    let analysis = drawn.analysis;
    let (groups, findings) = (&analysis.breakdown().reads.groups, &analysis.report().findings);

    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    let path = |name: &str| directory.join(format!("{}.svg", file_name(name)));

    let mut pictures = 0;
    for index in 0..findings.len().clamp(1, MAX_FINDINGS) {
        let finding = findings.get(index);
        if kind.map_or(Incident::is_of_cluster(analysis, finding), |kind| kind == Kind::Timeline) {
            let name = finding
                .map(|finding| format!("{} {}", index + 1, finding.label))
                .unwrap_or_default();
            let incident = Incident::new(analysis, drawn.traces().ok(), finding.map(|_| index));
            picture::write_timeline(&path(&format!("timeline {name}")), &incident)?;
            pictures += 1;
        }
        if kind != Some(Kind::Timeline) {
            let name =
                format!("read path {} {}", index + 1, finding.map_or("", |finding| finding.label));
            pictures += usize::from(picture::write_read_budget(&path(&name), finding)?);
        }
    }

    // Events and metrics have no other call flow.
    if pictures > 0 && (kind == Some(Kind::Timeline) || drawn.traces().is_err()) {
        return Ok(());
    }
    let traces = drawn.traces()?;

    for group in groups {
        let name = &group.name;
        let ids: HashSet<TraceId> = group.traces.iter().take(limit).copied().collect();
        let spans = analysis
            .traces()
            .unwrap_or(traces)
            .spans
            .iter()
            .filter(|span| ids.contains(&span.trace_id));
        let part =
            TraceSet { resources: traces.resources.clone(), spans: spans.cloned().collect() };
        // An event of a node's log may stand in for a request.
        if part.spans.iter().all(|span| span.has(Key::LogEvent)) {
            continue;
        }
        let reads = figures::count(group.count, "read");
        let title = match ids.len() < group.count && analysis.is_streamed() {
            true => format!("{name}: the slowest {} of {reads}", ids.len()),
            false => format!("{name}: {reads}"),
        };
        let own: Vec<_> =
            findings.iter().filter(|finding| finding.label == *name).cloned().collect();
        drawn.write(&path(name), &part, &own, &title)?;
    }
    let is_group = |label: &str| groups.iter().any(|group| group.name == label);
    let others = (1..).zip(findings).filter(|(_, finding)| !is_group(finding.label));
    for (rank, finding) in others.take(MAX_FINDINGS) {
        let name = format!("{rank} {}", finding.label);
        drawn.write(&path(&name), traces, std::slice::from_ref(finding), &drawn.name)?;
    }
    if groups.is_empty() && findings.is_empty() {
        drawn.write(&path("call_flow"), traces, &[], &drawn.name)?;
    }
    Ok(())
}
