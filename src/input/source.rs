//! Reads Rust source given on the command line, and reports what could not be read.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::results::figures;
use raftlens_viz::from_source::{
    Features, ScipIndex, SkippedSource, SourceError, SourceGraph, SourceModel,
};

use crate::args::usage::Usage;
use crate::output::{file, note};

/// Maximum number of items of one kind listed individually.
const MAX_LISTED: usize = 10;

/// Reads the source in `paths`, and corrects it by the index at `precise` if there is one. The caller must
/// [`report`] on it.
pub(crate) fn read_model(
    paths: &[PathBuf],
    precise: Option<&Path>,
    features: &Features,
) -> Result<SourceModel> {
    // Read the index first, to fail fast on a wrong path.
    let index = precise.map(read_index).transpose()?;
    file::protect_source();
    let mut model = SourceModel::read_cached(paths, features, cache_directory()).map_err(
        |error| match error {
            SourceError::NoSource { .. } => anyhow::Error::new(Usage(format!("--source: {error}"))),
            other => other.into(),
        },
    )?;
    if let Some((name, index)) = &index {
        correct(&mut model, name, index);
    }
    Ok(model)
}

/// Returns the directory for large sources, by the XDG base directory specification. An empty
/// `RAFTLENS_CACHE_DIR` turns the cache off.
fn cache_directory() -> Option<PathBuf> {
    if let Some(chosen) = env::var_os("RAFTLENS_CACHE_DIR") {
        return (!chosen.is_empty()).then(|| PathBuf::from(chosen).join("sources"));
    }

    let caches = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let caches = caches.or_else(|| Some(env::home_dir()?.join(".cache")))?;
    Some(caches.join("raftlens/sources"))
}

/// Reports what could not be read or resolved, followed by `remark`: in one line unless `verbose`.
pub(crate) fn report(read: &SourceGraph, verbose: bool, remark: Option<String>) {
    if verbose {
        report_details(read);
        remark.inspect(|remark| note!("{remark}"));
        return;
    }
    let mut parts = vec![format!("{} lines, {} functions", read.lines, read.functions.len())];
    if !read.unresolved.is_empty() {
        parts.push(format!("unresolved calls: {}", read.unresolved.len()));
    }
    match &read.left_out[..] {
        [] => {}
        [only] => parts.push(format!("skipped: {only}")),
        all => parts.push(format!("skipped locations: {}", all.len())),
    }
    let hint = if parts.len() > 1 { " (details: --verbose)" } else { "" };
    let remark = remark.map(|remark| format!("; {remark}")).unwrap_or_default();
    note!("{}{hint}{remark}", parts.join("; "));
}

fn report_details(read: &SourceGraph) {
    report_skipped(&read.left_out);
    let by_name = read.calls.iter().filter(|call| call.is_by_name).count();
    let mut reason_counts: BTreeMap<String, usize> = BTreeMap::new();
    for unresolved in &read.unresolved {
        let reason = match &unresolved.why {
            raftlens_viz::from_source::UnresolvedReason::Receiver { .. } => {
                "unknown receiver type, and several methods have that name".to_owned()
            }
            reason => reason.to_string(),
        };
        *reason_counts.entry(reason).or_default() += 1;
    }
    let (functions, calls) = (read.functions.len(), read.calls.len());
    note!(
        "{} lines, {functions} functions, {calls} calls ({by_name} resolved by name only)",
        read.lines
    );
    for (reason, count) in reason_counts {
        note!("{}: {reason}", figures::count(count, "unresolved call"));
    }
}

/// Prints each distinct read error once, with its first location.
fn report_skipped(skipped: &[SkippedSource]) {
    let mut reasons: Vec<(&SkippedSource, usize)> = Vec::new();
    for entry in skipped {
        match reasons.iter_mut().find(|(known, _)| known.why == entry.why) {
            Some((_, count)) => *count += 1,
            None => reasons.push((entry, 1)),
        }
    }
    for (first, count) in reasons.iter().take(MAX_LISTED) {
        let more = if *count > 1 {
            format!(" (and {})", figures::count(count - 1, "more location"))
        } else {
            String::new()
        };
        note!("skipped: {first}{more}");
    }
    if reasons.len() > MAX_LISTED {
        let more: usize = reasons.iter().skip(MAX_LISTED).map(|(_, count)| count).sum();
        note!("skipped {}", figures::count(more, "more location"));
    }
}

/// Reads the SCIP index and returns it with its display name.
fn read_index(path: &Path) -> Result<(String, ScipIndex)> {
    file::protect(path);
    let name = format!("--precise {}", path.display());
    let index = ScipIndex::read(path).with_context(|| name.clone())?;
    Ok((name, index))
}

fn correct(read: &mut SourceModel, name: &str, index: &ScipIndex) {
    let precise = read.correct(index);
    if precise.functions == 0 {
        note!("{name}: the index covers no file of this source, so it has no effect");
        return;
    }
    let (known, functions) = (precise.known, precise.functions);
    note!("{name}: the index matches {known} of {functions} functions in its files");
    if known * 10 < functions * 9 {
        note!(
            "{name}: the index is stale or was built with other features: run \
             `rust-analyzer scip .` again"
        );
    }
    note!(
        "{name}: calls confirmed: {}; newly resolved: {} ({} external); added: {}; removed: {}",
        precise.confirmed,
        precise.resolved + precise.resolved_outside,
        precise.resolved_outside,
        precise.added,
        precise.taken_back
    );
}

/// The source's name for titles.
pub(crate) fn short_name(paths: &[PathBuf]) -> String {
    let names = paths.iter().map(|path| {
        let full = path.canonicalize().unwrap_or_else(|_| path.clone());
        let own = full.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let above = full.parent().and_then(|above| above.file_name());
        match (own.as_str(), above) {
            ("src", Some(above)) => above.to_string_lossy().into_owned(),
            _ => own,
        }
    });
    names.collect::<Vec<_>>().join(", ")
}
