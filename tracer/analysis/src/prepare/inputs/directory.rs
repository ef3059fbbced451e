//! Finds the files of a directory that have traces, logs or metrics.

use std::fs::{self, File};
use std::io::{BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use raftlens_formats::internal::format;
use raftlens_formats::{InputFormat, ReadOptions};

use super::open_error;
use crate::prepare::inputs::InputError;

/// The readable files of a directory.
pub struct Directory {
    /// Their paths, sorted.
    pub files: Vec<PathBuf>,
    /// The note on the files that were skipped, if any were.
    pub note: Option<String>,
}

impl Directory {
    /// Searches a directory recursively.
    ///
    /// # Errors
    /// Fails if it cannot be listed, or has no file in a known format.
    pub fn search(directory: &Path, format: &InputFormat) -> Result<Directory, InputError> {
        let all = visible_files(directory)?;
        let total = all.len();

        let (mut files, mut inferred, mut damaged) = (Vec::new(), Vec::new(), Vec::new());
        for path in all {
            let file = match File::open(&path) {
                Ok(file) => file,
                Err(error) => {
                    // A dangling link or a socket has no data to lose.
                    damaged.extend((error.kind() == ErrorKind::PermissionDenied).then_some(path));
                    continue;
                }
            };
            let mut spans =
                match format::stream_as(BufReader::new(file), format, ReadOptions::default()) {
                    Ok(spans) => spans,
                    Err(error) => {
                        // Reading it reports the damage.
                        damaged.extend(error.is_loss().then_some(path));
                        continue;
                    }
                };

            // A chosen format opens any file, so only reading it shows whether it has spans.
            if format.is_detected() && (spans.is_inferred() || spans.is_access_log()) {
                inferred.push(path);
            } else if format.is_detected() || matches!(spans.next(), Some(Ok(_))) {
                files.push(path);
            }
        }

        // Next to real trace files, one whose format was only inferred is probably a report or log.
        if files.is_empty() {
            files = inferred;
        }
        files.append(&mut damaged);

        let input = directory.display().to_string();
        if files.is_empty() {
            return Err(InputError::NoFiles { input, files: total });
        }

        files.sort_by(|one, other| one.as_os_str().cmp(other.as_os_str()));
        let skipped = total - files.len();
        let note = (skipped > 0).then(|| match skipped {
            1 => format!("{input}: skipped 1 file that is not a trace or log"),
            _ => format!("{input}: skipped {skipped} files that are not traces or logs"),
        });
        Ok(Directory { files, note })
    }
}

/// Returns the paths of the files among some inputs, and below those that are directories.
pub fn files_below<'a>(inputs: impl IntoIterator<Item = &'a Path>) -> Vec<String> {
    let files = inputs.into_iter().flat_map(|path| match path.is_dir() {
        // Reading the directory reports its error.
        true => visible_files(path).unwrap_or_default(),
        false => vec![path.to_owned()],
    });
    files.map(|path| path.display().to_string()).collect()
}

/// Lists the files below a directory, without hidden ones and without following links to directories.
fn visible_files(directory: &Path) -> Result<Vec<PathBuf>, InputError> {
    let mut files = Vec::new();
    let mut pending = vec![directory.to_owned()];
    while let Some(inner) = pending.pop() {
        for entry in fs::read_dir(&inner).map_err(|error| open_error(&inner, error))? {
            let entry = entry.map_err(|error| open_error(&inner, error))?;
            if entry.file_name().to_string_lossy().starts_with('.') {
                continue;
            }

            let path = entry.path();
            if !path.is_dir() {
                files.push(path);
            } else if !path.is_symlink() {
                pending.push(path);
            }
        }
    }
    Ok(files)
}
