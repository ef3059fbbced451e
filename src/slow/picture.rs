//! `raftlens slow -o why.svg`: the call flow of the input, with its first finding marked.

use std::borrow::Cow;
use std::collections::HashSet;
use std::path::Path;

use anyhow::Result;
use raftlens_tracer::explain::{Explained, Finding};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::view::{Key, SpanView as _};
use raftlens_viz::{CallFlow, CallFlowOptions, Heat};

use crate::input::Inputs;
use crate::input_names::short_name;
use crate::input_options::InputOptions;
use crate::output::note;
use crate::picture::PictureArgs;
use crate::usage::Usage;

/// Maximum number of spans that are read again from an input that exceeded the window.
const MAX_SPANS: u64 = 200_000;

/// Whether the path is a diagram file instead of a directory.
pub(crate) fn is_picture(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
    !path.is_dir() && ["svg", "png", "pdf", "dot", "mmd"].contains(&extension)
}

/// Draws the call flow of the input.
pub(crate) fn draw(
    path: &Path,
    explained: &Explained,
    inputs: &[&str],
    options: &InputOptions,
) -> Result<()> {
    let findings = explained.report().findings;
    let examples =
        findings.iter().flat_map(|finding| finding.examples.iter().chain(&finding.culprits));
    let (traces, name) = spans(explained, inputs, &examples.copied().collect(), options)?;
    write(path, &traces, &findings, name)
}

/// Writes the call flow of `traces`, which `name` describes.
pub(super) fn write(
    path: &Path,
    traces: &TraceSet,
    findings: &[Finding],
    name: String,
) -> Result<()> {
    let mut options = CallFlowOptions::default();
    options.spans.title = name;
    let flow = CallFlow::new(traces, findings, &options)?;
    PictureArgs::to(&path.to_string_lossy()).write(&flow.graph, Heat::Share, None)
}

/// Returns the spans to draw, and a name for them. An input that exceeded the window is read again,
/// for the traces `wanted` and a uniform sample of the others.
pub(super) fn spans<'a>(
    explained: &'a Explained,
    inputs: &[&str],
    wanted: &HashSet<TraceId>,
    options: &InputOptions,
) -> Result<(Cow<'a, TraceSet>, String)> {
    let mut name = match inputs {
        [first, _, _, _, ..] => format!("{} and {} more", short_name(first), inputs.len() - 1),
        few => few.iter().map(|input| short_name(input)).collect::<Vec<_>>().join(", "),
    };
    let traces = match &explained.whole {
        Some(traces) => Cow::Borrowed(traces),
        None => {
            let one_in = explained.spans.div_ceil(MAX_SPANS).max(1);
            name = format!("a sample of {name}");
            Cow::Owned(read_again(inputs, wanted, one_in, options)?)
        }
    };
    if traces.spans.iter().all(|span| span.has(Key::LogEvent)) {
        let reason = "the input has only events and metrics of nodes, and no request to draw";
        return Err(Usage(format!("-o: {reason}; -f markdown writes the report")).into());
    }
    Ok((traces, name))
}

/// Rereads the inputs for the traces `wanted`, and for one in `one_in` of the others.
fn read_again(
    inputs: &[&str],
    wanted: &HashSet<TraceId>,
    one_in: u64,
    options: &InputOptions,
) -> Result<TraceSet> {
    if inputs.contains(&"-") {
        let reason = "an input larger than --window is read twice, so it must be a file";
        return Err(Usage(format!("-o: {reason}")).into());
    }
    // Fibonacci hashing, since some tracers number their traces.
    let hash =
        |id: TraceId| ((id.0 ^ (id.0 >> 64)) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let mut kept = TraceSet::default();
    let mut open = Inputs::open(inputs, usize::MAX, options)?;
    while let Some(mut batch) = open.next_batch()? {
        batch.spans.retain(|span| {
            wanted.contains(&span.trace_id) || hash(span.trace_id).is_multiple_of(one_in)
        });
        if !batch.spans.is_empty() {
            kept.append(batch);
        }
        if kept.spans.len() as u64 > 2 * MAX_SPANS {
            note!("-o: only the first {} spans are drawn", kept.spans.len());
            break;
        }
    }
    raftlens_tracer::explain::clocks::correct(&mut kept);
    Ok(kept)
}
