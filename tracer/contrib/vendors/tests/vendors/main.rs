//! Reading traces that are in no standard format.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod exported_spans;
mod generic;
mod jobs_and_builds;
mod mappings;
mod missing_fields;
mod tables;
mod vendor_formats;

/// Returns the stem and the text of each of the `count` files in a directory of `samples/`.
fn samples(directory: &str, count: usize) -> Vec<(String, String)> {
    let files = std::fs::read_dir(format!("tests/vendors/samples/{directory}")).unwrap();
    let read = |path: std::path::PathBuf| {
        let stem = path.file_stem().unwrap().to_str().unwrap().to_owned();
        (stem, std::fs::read_to_string(path).unwrap())
    };
    let samples: Vec<_> = files.map(|file| read(file.unwrap().path())).collect();
    assert_eq!(samples.len(), count, "{directory}");
    samples
}
mod rejected_files;

// Linking it registers the readers of all contrib crates.
use raftlens_logs as _;
