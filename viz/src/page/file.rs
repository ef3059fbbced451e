//! Exports the page as one self-contained offline file, with slow requests taking priority.
//!
//! Data is embedded as chunks of gzip-compressed, base64-encoded JSON, which the page decompresses
//! on demand. Timelines are chunked by a few dozen, so showing one does not decompress them all.

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde::Serialize;
use thiserror::Error;

use super::content::Content;
use super::document::{Chart, ChunkIndex, Timeline};
use super::incident::incident;
use super::overview::{MAX_ROWS, Rows};
use super::requests::Request;
use super::timeline::{diagram, timeline};
use super::{chart, search};

/// The page's HTML without data. When served, it fetches the data.
pub const SHELL: &str = include_str!("../../page/dist/page.html");

/// Placeholder for the data in the HTML.
const DATA_PLACEHOLDER: &str = "<!--parts-->";
const TITLE: &str = "<title>raftlens</title>";
/// Number of timelines per compressed chunk.
const TIMELINES_PER_CHUNK: usize = 32;
/// Number of chunks whose slow requests have a sequence diagram; the examples of findings always do.
const DIAGRAM_CHUNKS: usize = 12;
/// Fraction of the size budget for rows and their time breakdown.
const ROWS_SHARE: f64 = 0.5;
/// Fraction of the size budget for the search index.
const VALUES_SHARE: f64 = 0.2;
/// Assumed compression ratio of those values.
const COMPRESSION_RATIO: f64 = 3.0;
/// Maximum spans per request, since a file holds many requests.
const MAX_SPANS: usize = 4_000;
/// Number of slow requests per normal request included for comparison.
const SLOW_PER_NORMAL: usize = 4;
/// Maximum number of collapsed groups whose expanded chart is included.
const MAX_CHARTS: usize = 4;
/// Maximum number of findings with a timeline; `slow` lists as many.
const MAX_INCIDENTS: usize = 10;

/// A failure to export the page as a file.
#[derive(Debug, Error)]
pub enum FileError {
    /// Compression failed.
    #[error("the page's data could not be compressed: {0}")]
    Pack(#[from] io::Error),
    /// A part could not be written as JSON.
    #[error("the page's data could not be written: {0}")]
    Write(#[from] serde_json::Error),
}

pub(super) fn write(page: &Content, max_bytes: usize) -> Result<String, FileError> {
    let budget = max_bytes.saturating_sub(SHELL.len());
    let (rows, work) = fitting_rows(page, (budget as f64 * ROWS_SHARE) as usize)?;
    let threads = page.threads();
    let incidents = || -> Vec<_> {
        (0..MAX_INCIDENTS).map_while(|finding| incident(page, &rows, finding)).collect()
    };
    let values = || fitting_values(page, &rows, (budget as f64 * VALUES_SHARE) as usize);
    let (charts, (incidents, values)) =
        threads.both(|| compress(&charts(page, &rows)), || (incidents(), values()));
    let (charts, values) = (charts?, values?);
    let mut parts = vec![
        script_element("work", &work),
        script_element("charts", &charts),
        script_element("values", &values),
        script_element("incidents", &compress(&incidents)?),
    ];
    let overview_bytes = compress(&rows.overview(page))?.len();
    let used = parts.iter().map(String::len).sum::<usize>() + overview_bytes;
    let chunk_index = timelines(page, &rows, budget.saturating_sub(used), &mut parts)?;
    parts.push(script_element("places", &compress(&chunk_index)?));
    let mut overview = rows.overview(page);
    for (id, is_kept) in overview.rows.id.iter().zip(&mut overview.rows.kept) {
        *is_kept = chunk_index.contains_key(id).into();
    }
    parts.insert(0, script_element("overview", &compress(&overview)?));
    let title = format!("<title>{}</title>", escape_html(&page.title));
    Ok(SHELL.replacen(TITLE, &title, 1).replacen(DATA_PLACEHOLDER, &parts.join("\n"), 1))
}

/// Returns as many rows as fit, with their time breakdown, compressed.
fn fitting_rows(page: &Content, max_bytes: usize) -> Result<(Rows<'_>, String), FileError> {
    let mut max_rows = page.requests.len().clamp(1, MAX_ROWS);
    loop {
        let rows = Rows::select(page, max_rows);
        let work = compress(&rows.work(page))?;
        let bytes = work.len() + compress(&rows.overview(page))?.len();
        if bytes <= max_bytes || max_rows < 100 {
            return Ok((rows, work));
        }
        // A little less than what would fit if all rows were alike.
        max_rows = (max_rows as f64 * (max_bytes as f64 / bytes as f64) * 0.9) as usize;
    }
}

/// Returns as much of the search index as fits, compressed.
fn fitting_values(page: &Content, rows: &Rows<'_>, max_bytes: usize) -> Result<String, FileError> {
    let mut values = search::values(page, rows);
    let mut target_bytes = max_bytes as f64 * COMPRESSION_RATIO;
    loop {
        values = search::shrink_to(values, target_bytes as usize);
        let compressed = compress(&values)?;
        if compressed.len() <= max_bytes || values.keys.is_empty() {
            return Ok(compressed);
        }
        target_bytes *= max_bytes as f64 / compressed.len() as f64 * 0.9;
    }
}

/// Returns the call flow, and the expanded ones that the page can ask for.
fn charts(page: &Content, rows: &Rows<'_>) -> Vec<Chart> {
    let Some(first) = chart::chart(page, rows, chart::EXPAND_AUTO) else { return Vec::new() };
    let groups: Vec<&str> =
        first.boxes.iter().filter(|node| node.folded > 0).map(|node| &*node.identity).collect();
    let all = (!groups.is_empty()).then_some(chart::EXPAND_ALL);

    let expanded: Vec<&str> = groups.into_iter().take(MAX_CHARTS).chain(all).collect();
    let others = page.threads().map(&expanded, |open| chart::chart(page, rows, open));
    std::iter::once(first).chain(others.into_iter().flatten()).collect()
}

/// Adds as many timelines as fit.
fn timelines(
    page: &Content,
    rows: &Rows<'_>,
    budget: usize,
    parts: &mut Vec<String>,
) -> Result<ChunkIndex, FileError> {
    /// Chunks that a thread encodes ahead. Those beyond the budget are wasted.
    const CHUNKS_PER_THREAD: usize = 4;

    let requests = by_priority(page, &rows.requests);
    let chunks: Vec<_> = requests.chunks(TIMELINES_PER_CHUNK).enumerate().collect();
    let threads = page.threads();
    let encoded = threads.map_ahead(&chunks, CHUNKS_PER_THREAD, |(number, chunk)| {
        encode_chunk(page, rows, *number, chunk)
    });

    let mut chunk_index = ChunkIndex::new();
    let mut remaining = budget;
    for ((number, _), chunk) in encoded {
        let (ids, element) = chunk?;
        // An entry of `chunk_index` takes some 20 bytes more.
        let bytes = element.len() + ids.len() * 20;
        if bytes > remaining {
            break;
        }
        remaining -= bytes;
        chunk_index.extend(ids.into_iter().map(|id| (id, *number)));
        parts.push(element);
    }
    Ok(chunk_index)
}

/// Returns the IDs of the requests that have a timeline, and the script element with those.
fn encode_chunk(
    page: &Content,
    rows: &Rows<'_>,
    number: usize,
    chunk: &[&Request],
) -> Result<(Vec<String>, String), FileError> {
    let found = chunk.iter().filter_map(|request| {
        // Lanes would crowd out other requests.
        let has_lanes = request.reason.is_some();
        let mut found = timeline(page, request, MAX_SPANS, has_lanes)?;
        let findings = page.findings.iter();
        let mut examples = findings.filter_map(|finding| finding.examples.first());
        if number < DIAGRAM_CHUNKS && has_lanes || examples.any(|id| *id == request.trace_id) {
            found.sequence = diagram(page, request);
        }
        Some((rows.id(request.trace_id), found))
    });
    let found: BTreeMap<String, Timeline<'_>> = found.collect();

    let element = script_element(&format!("timelines-{number}"), &compress(&found)?);
    Ok((found.into_keys().collect(), element))
}

/// Orders requests round-robin by cause, slowest first, with normal ones interleaved evenly.
fn by_priority<'a>(page: &Content, requests: &[&'a Request]) -> Vec<&'a Request> {
    let mut by_cause: BTreeMap<&str, Vec<&Request>> = BTreeMap::new();
    let mut normal: Vec<&Request> = Vec::new();
    for request in requests.iter().copied().filter(|request| request.is_kept) {
        match &request.reason {
            Some(reason) => by_cause.entry(&reason.cause).or_default().push(request),
            None => normal.push(request),
        }
    }
    let mut causes: Vec<Vec<&Request>> = by_cause.into_values().collect();
    for cause in &mut causes {
        cause.sort_by_key(|request| request.duration_ns);
    }
    let mut slow = Vec::new();
    while causes.iter().any(|cause| !cause.is_empty()) {
        slow.extend(causes.iter_mut().filter_map(Vec::pop));
    }
    let mut spread = interleave(normal).into_iter();
    let mut order = Vec::new();
    for batch in slow.chunks(SLOW_PER_NORMAL) {
        order.extend(batch);
        order.extend(spread.next());
    }
    order.extend(spread);

    // The page opens with an example.
    order.sort_by_key(|request| {
        page.findings.iter().all(|finding| finding.examples.first() != Some(&request.trace_id))
    });
    order
}

/// Reorders so that any prefix samples the whole evenly: every 64th element first, then those
/// between.
fn interleave<T: Copy>(all: Vec<T>) -> Vec<T> {
    let mut order: Vec<usize> = (0..all.len()).collect();
    order.sort_by_key(|index| (std::cmp::Reverse(index.trailing_zeros().min(6)), *index));
    order.into_iter().filter_map(|index| all.get(index).copied()).collect()
}

fn script_element(name: &str, compressed: &str) -> String {
    format!("<script type=\"text/plain\" id=\"{name}\">{compressed}</script>")
}

fn compress(document: &impl Serialize) -> Result<String, FileError> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(6));
    encoder.write_all(&serde_json::to_vec(document)?)?;
    Ok(STANDARD.encode(encoder.finish()?))
}

/// Escapes text for HTML content.
fn escape_html(text: &str) -> String {
    let text = raftlens_render::internal::printable(text);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
