//! Lists the files that a demo wrote, with their checksums, so that the next one replaces no others.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use flate2::Crc;

use crate::output::file;

/// File name of the list. It is hidden, so that a reader of the directory passes over it.
const MANIFEST: &str = ".raftlens-demo";

/// Fails if one of the files `names` in `directory` is not as a demo left it.
pub(super) fn check(directory: &Path, names: &[String]) -> Result<()> {
    let manifest = fs::read_to_string(directory.join(MANIFEST)).unwrap_or_default();

    for path in existing(directory, names) {
        let entry = entry(&path)?;
        if !manifest.lines().any(|line| line == entry) {
            bail!(
                "the demo would overwrite {}, which is changed or is not on the list of its files; \
                 move that away, or pass another directory with -o",
                path.display()
            );
        }
    }
    Ok(())
}

/// Calls `write`, and lists each file before it appears. The files `names` must have passed [`check`].
pub(super) fn record<T>(
    directory: &Path,
    names: &[String],
    write: impl FnOnce() -> Result<T>,
) -> Result<T> {
    save(directory, names)?;
    file::list_outputs_in(Some(directory.join(MANIFEST)));
    let written = write();
    file::list_outputs_in(None);

    let written = written?;
    save(directory, names)?;
    Ok(written)
}

/// Lists those of the files `names` that exist, and no others.
fn save(directory: &Path, names: &[String]) -> Result<()> {
    let mut manifest = String::new();
    for path in existing(directory, names) {
        manifest += &entry(&path)?;
        manifest.push('\n');
    }
    file::write(&directory.join(MANIFEST), manifest)
}

fn existing(directory: &Path, names: &[String]) -> impl Iterator<Item = PathBuf> {
    names.iter().map(|name| directory.join(name)).filter(|path| path.is_file())
}

/// Returns the line of a file in the list.
fn entry(path: &Path) -> Result<String> {
    let content = fs::read(path).with_context(|| format!("cannot open {}", path.display()))?;
    let mut crc = Crc::new();
    crc.update(&content);
    Ok(file::list_entry(path, crc.sum()))
}
