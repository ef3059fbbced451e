//! Tells from file names alone that spans are not of a source, which may take many seconds to read.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use raftlens_tracer::model::conventions::FILE;
use raftlens_tracer::model::{TraceSet, find};

/// Returns why no span can have a place in the source at `paths`, and what to do, if that is certain.
pub(crate) fn mismatch(traces: &TraceSet, paths: &[PathBuf]) -> Option<String> {
    // The reader of the source reports a wrong path.
    if paths.is_empty() || !paths.iter().all(|path| path.exists()) {
        return None;
    }

    let languages =
        traces.resources.iter().map(|it| find(&it.attributes, "telemetry.sdk.language")?.as_str());
    let languages = languages.collect::<Option<BTreeSet<&str>>>().unwrap_or_default();
    if let Some(language) = languages.first()
        && !languages.contains("rust")
    {
        return Some(format!(
            "their language is {language:?}, and --source reads only Rust; draw without it"
        ));
    }

    // A span without a file may still be placed by its name.
    let files =
        traces.spans.iter().map(|span| span.text(FILE).or_else(|| span.text("code.filepath")));
    let files: BTreeSet<&str> = files.collect::<Option<_>>()?;
    let names = files.iter().filter_map(|file| file.rsplit(['/', '\\']).next()).collect();

    let example = files.first()?;
    if paths.iter().any(|path| path.is_file() || has_any_file(path, &names)) {
        return None;
    }
    Some(format!(
        "it has none of their files, such as {example:?}; pass the Rust crate that made them"
    ))
}

/// Whether a directory has a file with one of `names`, at any depth. One that cannot be searched may.
fn has_any_file(directory: &Path, names: &BTreeSet<&str>) -> bool {
    let Ok(entries) = fs::read_dir(directory) else { return true };
    entries.flatten().any(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => {
                !name.starts_with('.') && name != "target" && has_any_file(&entry.path(), names)
            }
            Ok(kind) if kind.is_file() => names.contains(&*name),
            _ => true,
        }
    })
}
