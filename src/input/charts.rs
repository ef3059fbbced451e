//! Loads DOT charts: the built-in ones of the read path, and files.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::results::figures;
use raftlens_formats::internal::format::TextDecoder;
use raftlens_import::internal::Chart;
use raftlens_import::internal::from_dot::included_files;
use raftlens_model::internal::text::with_line_feeds;
use raftlens_viz::{DotOptions, FlowGraph};

use crate::args::usage::Usage;
use crate::input::text_file;
use crate::output::{file, note};

/// Maximum warnings printed per DOT file: about one screen.
const MAX_WARNINGS: usize = 20;

/// The name of the one built-in chart without a recipe.
const HAND_WRITTEN: &str = "write";

/// The charts of `dot/`, by their `--chart` names.
const BUILT_IN: [(&str, &str); 9] = [
    ("async_snapshot", include_str!("../../dot/1_async_snapshot.dot")),
    ("router_send", include_str!("../../dot/2_router_send.dot")),
    ("inspect", include_str!("../../dot/3_inspect.dot")),
    ("read_local", include_str!("../../dot/4_read_local.dot")),
    ("read_index", include_str!("../../dot/5_read_index.dot")),
    ("apply_reads", include_str!("../../dot/6_apply_reads.dot")),
    ("renew_lease", include_str!("../../dot/7_renew_lease.dot")),
    ("transfer_leader", include_str!("../../dot/8_transfer_leader.dot")),
    (HAND_WRITTEN, include_str!("../../dot/9_write.dot")),
];

/// Returns the text of a built-in chart; `None` if the name is that of a file.
pub(crate) fn built_in(name: &str) -> Result<Option<&'static str>> {
    if let Some((_, text)) = BUILT_IN.iter().find(|(known, _)| *known == name) {
        return Ok(Some(text));
    }
    if Path::new(name).exists() {
        return Ok(None);
    }

    let known = BUILT_IN.map(|(known, _)| known).join(", ");
    Err(Usage(format!("--chart {name}: no such file or built-in chart; built in: {known}")).into())
}

/// Whether a name selects a built-in chart that has a recipe.
#[cfg(feature = "source")]
pub(crate) fn is_generated(name: &str) -> bool {
    name != HAND_WRITTEN && BUILT_IN.iter().any(|(known, _)| *known == name)
}

/// Replaces each directory among some names by its DOT files.
pub(crate) fn expand_directories(names: &[String]) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for name in names {
        match Path::new(name).is_dir() {
            true => all.extend(
                read_dir(Path::new(name))?.iter().map(|it| it.to_string_lossy().into_owned()),
            ),
            false => all.push(name.clone()),
        }
    }
    Ok(all)
}

/// Loads built-in charts, DOT files, and directories of those.
pub(crate) fn find_all(names: &[String]) -> Result<Vec<Chart>> {
    expand_directories(names)?.iter().map(|name| find(name)).collect()
}

/// Loads a built-in chart by name, or a DOT file.
pub(crate) fn find(name: &str) -> Result<Chart> {
    if let Some(text) = built_in(name)? {
        return Chart::parse(text).with_context(|| format!("the built-in chart {name}"));
    }
    let path = Path::new(name);
    let bytes = std::fs::read(path).with_context(|| format!("cannot open {name}"))?;
    let options = DotOptions { file: Some(path.to_owned()), ..DotOptions::default() };
    let bytes = text_file::decode(&bytes, path).0.into_bytes();
    protect(&bytes, &options);

    // Syntax errors include the file name; other errors do not.
    Chart::from_dot(&bytes, &options).with_context(|| name.to_owned())
}

/// Registers a DOT file, or standard input, and the files that it includes as inputs of the command.
fn protect(bytes: &[u8], options: &DotOptions) {
    file::protect(options.file.as_deref().unwrap_or(Path::new("-")));
    included_files(bytes, options).into_iter().for_each(file::protect);
}

/// Whether an input is DOT, by its extension or its first bytes. It consumes nothing, so a named
/// pipe needs the extension.
pub(crate) fn is_dot(input: &str) -> bool {
    let path = Path::new(input);
    if input == "-" {
        return std::io::stdin().lock().fill_buf().is_ok_and(begins_as_dot);
    }
    let is_file_of_dot = |file| BufReader::new(file).fill_buf().is_ok_and(begins_as_dot);
    has_dot_extension(path) || path.is_file() && File::open(path).is_ok_and(is_file_of_dot)
}

fn has_dot_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| {
        extension.eq_ignore_ascii_case("dot") || extension.eq_ignore_ascii_case("gv")
    })
}

/// Whether a text begins with `[strict] (graph | digraph) [ID] {`, after comments and directives.
fn begins_as_dot(bytes: &[u8]) -> bool {
    let text = with_line_feeds(TextDecoder::default().decode_all(bytes));
    let text = text.replace("\\\n", "").to_ascii_lowercase();
    let mut text = text.trim_start();
    let comments = [("/*", "*/"), ("//", "\n"), ("#", "\n")];
    while let Some((_, end)) = comments.iter().find(|(start, _)| text.starts_with(start)) {
        text = text.split_once(end).map_or("", |(_, rest)| rest).trim_start();
    }
    let text = text.strip_prefix("strict").unwrap_or(text).trim_start();
    let Some(text) = text.strip_prefix("di").unwrap_or(text).strip_prefix("graph") else {
        return false;
    };
    let after_name = match text.trim_start().strip_prefix('"') {
        Some(quoted) => quoted.split_once('"').map_or("", |(_, rest)| rest),
        None if text.starts_with(char::is_whitespace) => text
            .trim_start()
            .trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_'),
        None => text,
    };
    after_name.trim_start().starts_with('{')
}

/// Reads a DOT file as authored, and warns if it contains more than one graph.
pub(crate) fn read_authored(input: &str, include: &[PathBuf]) -> Result<FlowGraph> {
    let (file, mut bytes) = ((input != "-").then(|| PathBuf::from(input)), Vec::new());
    match &file {
        Some(path) => File::open(path).and_then(|mut file| file.read_to_end(&mut bytes)),
        None => std::io::stdin().read_to_end(&mut bytes),
    }
    .with_context(|| format!("cannot open {input}"))?;
    let options = DotOptions { file, include: include.to_vec() };
    let bytes = text_file::decode(&bytes, Path::new(input)).0.into_bytes();
    protect(&bytes, &options);

    let graph = FlowGraph::from_dot(&bytes, &options)?;
    if graph.left_out.more_graphs > 0 {
        let more = graph.left_out.more_graphs;
        note!("{input}: only the first graph is drawn; skipped {more} more");
    }
    for warning in graph.warnings().iter().take(MAX_WARNINGS) {
        note!("{input}: {warning}");
    }
    if let Some(more @ 1..) = graph.warnings().len().checked_sub(MAX_WARNINGS) {
        note!("{input}: {} not shown", figures::count(more, "more warning"));
    }
    Ok(graph)
}

/// The DOT files in a directory, sorted by name; not recursive.
fn read_dir(dir: &Path) -> Result<Vec<PathBuf>> {
    let name = dir.display();
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(dir).with_context(|| format!("cannot open {name}"))? {
        paths.push(entry.with_context(|| format!("cannot open {name}"))?.path());
    }
    paths.retain(|path| has_dot_extension(path));
    if paths.is_empty() {
        return Err(Usage(format!("{name}: no .dot or .gv file in this directory")).into());
    }
    paths.sort();
    Ok(paths)
}

/// The node IDs of a chart, which identify functions and branches.
pub(crate) fn node_ids(chart: &Chart) -> Vec<String> {
    chart.nodes.iter().map(|node| node.id.clone()).collect()
}
