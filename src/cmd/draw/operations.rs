//! Draws one chart per root operation.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::sorting::Order as _;
use raftlens_viz::{DEFAULT_MAX_NODES, FlowGraph, Options, RootOperation, root_operations};

use super::{DrawArgs, collapse, default_title};
use crate::input_names::source_name;
use crate::output::note;
use crate::report::figures;

/// Maximum number of undrawn operations listed.
const MAX_LISTED: usize = 5;
/// Maximum length of a listed name, in characters.
const MAX_NAME_CHARS: usize = 60;
/// Maximum number of charts written to a directory; operations with the most total time come first.
const MAX_CHARTS: usize = 100;
/// Maximum length of a file name stem, in characters.
const MAX_FILE_NAME_CHARS: usize = 80;

/// If there are several operations, charts the one with the most total time and lists the others.
pub(super) fn largest(
    args: &DrawArgs,
    traces: &TraceSet,
    options: Options,
) -> Result<Option<FlowGraph>> {
    let mut operations = root_operations(traces);
    // An operation without child spans makes no useful chart, however long it took.
    operations.order_by_key(RootOperation::has_no_child_spans);
    let [first, others @ ..] = operations.as_slice() else { return Ok(None) };
    if others.is_empty() || first.has_no_child_spans() {
        return Ok(None);
    }
    if let Some((run, actions)) = first.with_workers(traces) {
        note!(
            "{actions} parentless traces ran during {}: each is drawn under the phase that \
             contains it (--root NAME draws one operation alone)",
            first.name
        );
        return chart(args, &run, first, options).map(Some);
    }
    let total_ns: u128 = operations.iter().map(|operation| operation.total_ns).sum();
    let listed: Vec<String> =
        others.iter().take(MAX_LISTED).map(|operation| truncate(&operation.name)).collect();
    let more = if others.len() > MAX_LISTED { ", ..." } else { "" };
    note!(
        "{} root operations; drew {} ({:.0}% of total time). Others: \
         {}{more} (--root NAME draws one of them, -o DIR/ draws each)",
        operations.len(),
        first.name,
        first.total_ns as f64 / total_ns.max(1) as f64 * 100.0,
        listed.join(", ")
    );
    chart(args, traces, first, options).map(Some)
}

/// Truncates a name for use in a list.
fn truncate(name: &str) -> String {
    match name.char_indices().nth(MAX_NAME_CHARS) {
        Some((at, _)) => format!("{}...", &name[..at]),
        None => name.to_owned(),
    }
}

/// Writes one chart per operation to the output directory.
pub(super) fn draw_each(args: &DrawArgs, traces: &TraceSet, options: &Options) -> Result<ExitCode> {
    let dir = Path::new(&args.picture.output);
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let operations = root_operations(traces);
    let mut names: Vec<String> = Vec::new();
    for operation in operations.iter().take(MAX_CHARTS) {
        let graph =
            collapse(args, chart(args, traces, operation, options.clone())?, DEFAULT_MAX_NODES)?;
        let name = file_name(&operation.name);
        let same = names.iter().filter(|known| **known == name).count();
        let number = if same > 0 { format!("-{}", same + 1) } else { String::new() };
        let path = dir.join(format!("{name}{number}.{}", args.picture.extension()));
        names.push(name);
        args.picture.write_to(&path.to_string_lossy(), &graph, args.heat.into(), None)?;
        note!("wrote {}", path.display());
    }
    if operations.len() > MAX_CHARTS {
        let more = operations.len() - MAX_CHARTS;
        note!("skipped the {} with the least total time", figures::count(more, "operation"));
    }
    Ok(ExitCode::SUCCESS)
}

fn chart(
    args: &DrawArgs,
    traces: &TraceSet,
    operation: &RootOperation,
    options: Options,
) -> Result<FlowGraph> {
    let RootOperation { name, traces: ids, .. } = operation;
    let title = args.picture.title.clone().unwrap_or_else(|| {
        format!("{name}: {} in {}", figures::count(ids.len(), "request"), default_title(args))
    });
    FlowGraph::from_operation(traces, operation, &Options { title, ..options })
        .with_context(|| source_name(args.input()))
}

/// Sanitizes a name into a portable file name.
fn file_name(name: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '_');
    let plain: String =
        name.chars().map(|character| if is_plain(character) { character } else { '_' }).collect();
    let parts: Vec<&str> = plain.split('_').filter(|part| !part.is_empty()).collect();
    let short: String = parts.join("_").chars().take(MAX_FILE_NAME_CHARS).collect();
    if short.is_empty() { "chart".to_owned() } else { short }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_name_their_files() {
        assert_eq!(file_name("GET /product/*"), "GET_product");
        assert_eq!(file_name("../../etc/passwd"), "etc_passwd");
        assert_eq!(file_name("/"), "chart");
    }
}
