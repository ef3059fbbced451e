//! The queue's format version, stored as a decimal number in the file `format`.
//!
//! Format 1 consists of the segments of `record.rs` and the checkpoint of `recover.rs`. Its first
//! release wrote no version, so a directory without one has format 1.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use super::OpenError;

const VERSION: &str = "1";

/// Refuses a queue of another format without modifying it, and marks an unmarked one.
pub(super) fn check(directory: &Path) -> Result<(), OpenError> {
    let path = directory.join("format");
    let found = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    match String::from_utf8_lossy(&found).trim() {
        VERSION => {}
        // A queue on a full disk must still open, or it could never drain.
        "" => drop(fs::write(path, format!("{VERSION}\n"))),
        other => return Err(OpenError::Format(other.chars().take(20).collect())),
    }
    Ok(())
}
