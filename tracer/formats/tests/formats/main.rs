//! Reading and writing trace files.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod chrome;
mod conversions;
mod exported_spans;
mod generic;
mod jobs_and_builds;
mod mappings;
mod missing_fields;
mod otlp_json;
mod otlp_protobuf;
mod rejected_files;
mod round_trips;
mod streams;
mod tables;
mod third_party_files;
mod threads;
mod tracing_logs;
mod vendor_formats;
mod zipkin;

/// Returns the stem and the text of each of the `count` files in a directory of `samples/`.
fn samples(directory: &str, count: usize) -> Vec<(String, String)> {
    let files = std::fs::read_dir(format!("tests/formats/samples/{directory}")).unwrap();
    let read = |path: std::path::PathBuf| {
        let stem = path.file_stem().unwrap().to_str().unwrap().to_owned();
        (stem, std::fs::read_to_string(path).unwrap())
    };
    let samples: Vec<_> = files.map(|file| read(file.unwrap().path())).collect();
    assert_eq!(samples.len(), count, "{directory}");
    samples
}
