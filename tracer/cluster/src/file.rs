//! Saves a recording for the `raftlens` command.

use std::path::Path;

use raftlens_formats::WriteFileError;
use raftlens_formats::internal::export::write_otlp_protobuf;
use raftlens_record::model::TraceSet;

/// Writes a recording as OTLP protobuf, whose conventional extension is `.otlp.pb`. It creates the directory.
///
/// # Errors
/// [`WriteFileError`], which names the file.
pub fn save(traces: &TraceSet, path: impl AsRef<Path>) -> Result<(), WriteFileError> {
    let path = path.as_ref();
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)
            .map_err(|source| WriteFileError { path: path.to_owned(), source })?;
    }
    write_otlp_protobuf(traces, path)
}
