//! Writes OTLP protobuf files with the standard library alone.
//!
//! This is all that the flight recorder needs for a dump, and all that remains of the crate without
//! its feature `full`. It must not use the other modules or any dependency but the span model.

mod atomic_file;
pub(crate) mod grouping;
pub(crate) mod otlp_protobuf;
pub(crate) mod rotating_files;
#[cfg_attr(not(feature = "full"), path = "temporary_std.rs")]
mod temporary;

use std::path::{Path, PathBuf};
use std::{fmt, io};

use raftlens_model::TraceSet;

pub use atomic_file::write_atomically;

/// Writes `traces` to `path` atomically, as OTLP protobuf.
///
/// # Errors
///
/// Returns [`WriteFileError`], which names the file.
pub fn write_otlp_protobuf(traces: &TraceSet, path: &Path) -> Result<(), WriteFileError> {
    write_atomically(path, |output| otlp_protobuf::document(traces, output))
        .map_err(|source| WriteFileError { path: path.to_owned(), source })
}

/// Writes parts of a trace set as one file, without holding them all. The first error ends it.
///
/// # Errors
///
/// Returns [`WriteFileError`], which names the file.
pub fn write_otlp_protobuf_parts(
    parts: &mut dyn Iterator<Item = io::Result<TraceSet>>,
    path: &Path,
) -> Result<(), WriteFileError> {
    // In protobuf, messages in a row are one message with all their repeated fields.
    let written = write_atomically(path, |output| {
        for part in parts {
            otlp_protobuf::document(&part?, &mut *output)?;
        }
        Ok(())
    });
    written.map_err(|source| WriteFileError { path: path.to_owned(), source })
}

/// Writes `traces` as OTLP protobuf, for a caller that manages its own files.
///
/// # Errors
///
/// Returns those of `output`.
pub fn encode_otlp_protobuf(traces: &TraceSet, output: &mut dyn io::Write) -> io::Result<()> {
    otlp_protobuf::document(traces, output)
}

/// An error while writing a trace file. No partial file is left behind.
#[derive(Debug)]
pub struct WriteFileError {
    /// The destination path.
    pub path: PathBuf,
    /// The underlying I/O error.
    pub source: io::Error,
}

impl fmt::Display for WriteFileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} could not be written: {}; check that the directory exists, is writable and has \
             free space",
            self.path.display(),
            self.source
        )
    }
}

impl std::error::Error for WriteFileError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.source)
    }
}
