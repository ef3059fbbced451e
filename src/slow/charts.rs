//! Draws one chart per group of slow reads, with edges coloured by latency.
//!
//! An input that exceeded the window is read a second time, for the traces of each group's slowest
//! reads.

use std::collections::HashSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use raftlens_tracer::Threads;
use raftlens_tracer::explain::{Explained, Group};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_viz::{DrawOptions, FlowGraph, Heat, Options, draw as picture, interactive};

use crate::input::Inputs;
use crate::output::{self, note};
use crate::usage::Usage;

/// Maximum number of reads drawn per group, for an input that exceeded the window.
const MAX_DRAWN: usize = 200;
/// Maximum number of spans retained across all groups.
const MAX_SPANS: usize = 200_000;

/// Draws all groups into `directory`.
pub(crate) fn draw(directory: &Path, explained: &Explained, inputs: &[&str]) -> Result<()> {
    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    let groups = explained.reads.groups();
    let again;
    let (traces, limit) = match &explained.whole {
        Some(traces) => (traces, usize::MAX),
        None => {
            again = read_again(&groups, inputs)?;
            (&again, MAX_DRAWN)
        }
    };
    for (name, group) in groups {
        let ids: HashSet<TraceId> = group.slowest_traces(limit).into_iter().collect();
        let spans = traces.spans.iter().filter(|span| ids.contains(&span.trace_id));
        let part =
            TraceSet { resources: traces.resources.clone(), spans: spans.cloned().collect() };
        let title = match group.count.min(ids.len()) {
            drawn if explained.whole.is_none() && drawn < group.count => {
                format!("{name}: the slowest {drawn} of {} reads", group.count)
            }
            _ => format!("{name}: {} reads", group.count),
        };
        let options = Options { title, ..Options::default() };
        let graph = FlowGraph::from_trace(&part, &options).context(name.to_owned())?;
        let svg = picture(&graph, &DrawOptions { heat: Heat::P99, ..DrawOptions::default() })?;
        let path = directory.join(format!("{}.svg", name.replace(' ', "_")));
        output::write_file(&path, interactive(&svg))?;
        note!("wrote {}", path.display());
    }
    Ok(())
}

/// Rereads the inputs for the spans of the reads to draw.
fn read_again(groups: &[(&str, &Group)], inputs: &[&str]) -> Result<TraceSet> {
    if inputs.contains(&"-") {
        let words = "-o: an input of this length must be a file, since it is read twice";
        return Err(Usage(words.to_owned()).into());
    }
    let ids: HashSet<TraceId> =
        groups.iter().flat_map(|(_, group)| group.slowest_traces(MAX_DRAWN)).collect();
    let mut kept = TraceSet::default();
    let mut open = Inputs::open(inputs, usize::MAX, &Threads::default())?;
    while let Some(mut batch) = open.next_batch()? {
        batch.spans.retain(|span| ids.contains(&span.trace_id));
        if !batch.spans.is_empty() {
            kept.append(batch);
        }
        if kept.spans.len() > MAX_SPANS {
            note!("-o: only the first {MAX_SPANS} spans are drawn");
            break;
        }
    }
    Ok(kept)
}
