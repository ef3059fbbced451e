//! Writes every output file, and keeps the inputs of the command from being overwritten.
//!
//! Whatever reads a file calls [`protect`] first. Files are compared by their identity, so no other
//! spelling, symbolic link or hard link gets past that. Only [`edit`] may replace an input.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result, bail};
use flate2::CrcWriter;
use raftlens_formats::internal::export::write_atomically;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::TraceSet;
use same_file::Handle;

use crate::args::usage::Usage;
use crate::output::paths;

/// The files that this process has read. They are process-wide, as its standard input is.
static INPUTS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Whether this process has read Rust source.
static HAS_READ_SOURCE: AtomicBool = AtomicBool::new(false);

/// The file that lists the outputs of this process, if any.
static OUTPUT_LIST: Mutex<Option<PathBuf>> = Mutex::new(None);

fn output_list() -> MutexGuard<'static, Option<PathBuf>> {
    OUTPUT_LIST.lock().unwrap_or_else(PoisonError::into_inner)
}

fn inputs() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    INPUTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Registers an input of the command; `-` is standard input.
pub(crate) fn protect(input: impl Into<PathBuf>) {
    inputs().insert(input.into());
}

/// Registers all Rust files and manifests as inputs. The reader of source follows modules and
/// dependencies into any directory.
pub(crate) fn protect_source() {
    HAS_READ_SOURCE.store(true, Ordering::Relaxed);
}

/// Writes a generated file. It keeps the line ends of a text that it replaces.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    refuse_input(path)?;
    edit(path, content)
}

/// Like [`write()`], for the author's own text with additions. It may replace that text.
pub(crate) fn edit(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let content = with_line_ends_of(path, content.as_ref());
    replace(path, |file| file.write_all(&content))
}

/// Writes a file of any size with `fill`.
pub(crate) fn stream(
    path: &Path,
    fill: impl FnOnce(&mut (dyn Write + Send)) -> io::Result<()>,
) -> Result<()> {
    refuse_input(path)?;
    replace(path, fill)
}

/// Appends the [`list_entry`] of each file that is written from now on to `list`; `None` ends that.
pub(crate) fn list_outputs_in(list: Option<PathBuf>) {
    *output_list() = list;
}

/// Returns the line of a file with the checksum `crc32` in a list of outputs.
pub(crate) fn list_entry(path: &Path, crc32: u32) -> String {
    format!("{crc32:08x} {}", path.file_name().unwrap_or_default().display())
}

fn replace(
    path: &Path,
    fill: impl FnOnce(&mut (dyn Write + Send)) -> io::Result<()>,
) -> Result<()> {
    let list = output_list().clone();
    let written = write_atomically(path, |file| {
        let Some(list) = list else { return fill(file) };
        let mut file = CrcWriter::new(file);
        fill(&mut file)?;

        // The entry precedes the file, so that neither a kill nor a full disk leaves a file without one.
        let line = list_entry(path, file.crc().sum()) + "\n";
        File::options().append(true).open(list)?.write_all(line.as_bytes())
    });
    written.with_context(|| cannot_write(path))
}

pub(crate) fn write_traces(path: &Path, traces: &TraceSet, format: Format) -> Result<()> {
    stream(path, |file| format::write(traces, file, format))
}

/// Whether writing `content` would leave the file as it is.
pub(crate) fn is_current(path: &Path, content: &[u8]) -> bool {
    fs::read(path).is_ok_and(|old| old == *with_line_ends_of(path, content))
}

fn cannot_write(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// Fails if `output` is one of the inputs.
fn refuse_input(output: &Path) -> Result<()> {
    let Some(identity) = identify(output) else { return Ok(()) };

    let real = paths::real(output);
    let is_source = real.extension().is_some_and(|it| it == "rs") || real.ends_with("Cargo.toml");
    let source = (is_source && HAS_READ_SOURCE.load(Ordering::Relaxed)).then_some(&real);

    for input in inputs().iter().chain(source) {
        let is_stdin = input == Path::new("-");
        let other = if is_stdin { Handle::stdin().ok() } else { identify(input) };
        if other.as_ref() != Some(&identity) {
            continue;
        }

        let name = if is_stdin { "on standard input".into() } else { input.to_string_lossy() };
        bail!(Usage(format!(
            "{} would overwrite the input {name}; choose another output",
            output.display()
        )));
    }
    Ok(())
}

/// Returns the identity of a regular file. Opening a pipe could block, and loses nothing by a write.
pub(crate) fn identify(path: &Path) -> Option<Handle> {
    if !path.is_file() {
        return None;
    }
    Handle::from_path(path).ok()
}

/// Gives a text the line ends CRLF if all lines of the file at `path` have them.
fn with_line_ends_of<'a>(path: &Path, content: &'a [u8]) -> Cow<'a, [u8]> {
    match str::from_utf8(content) {
        Ok(text) if path.is_file() && has_only_crlf(path).unwrap_or(false) => {
            Cow::Owned(text.replace("\r\n", "\n").replace('\n', "\r\n").into_bytes())
        }
        _ => Cow::Borrowed(content),
    }
}

fn has_only_crlf(path: &Path) -> io::Result<bool> {
    let mut file = BufReader::new(File::open(path)?);
    let (mut line, mut has_crlf) = (Vec::new(), false);
    while file.read_until(b'\n', &mut line)? > 0 {
        if line.ends_with(b"\r\n") {
            has_crlf = true;
        } else if line.ends_with(b"\n") {
            return Ok(false);
        }
        line.clear();
    }
    Ok(has_crlf)
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_new_file_has_default_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let [ours, other] = ["ours", "other"].map(|name| dir.path().join(name));
        write(&ours, "chart").unwrap();
        fs::write(&other, "chart").unwrap();
        let [ours, other] = [ours, other].map(|path| path.metadata().unwrap().permissions().mode());
        assert_eq!(ours, other);
    }

    #[test]
    fn a_text_gets_the_line_ends_that_all_old_lines_have() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chart");
        let cases: [(&[u8], &[u8], &[u8]); 5] = [
            (b"a\r\nb", b"a\r\nb\nc\n", b"a\r\nb\r\nc\r\n"),
            (b"a\nb\n", b"c\n", b"c\n"),
            (b"a\r\nb\n", b"a\r\nb\nc\n", b"a\r\nb\nc\n"),
            (b"", b"c\n", b"c\n"),
            (b"a\r\n", b"\x89PNG\n", b"\x89PNG\n"),
        ];
        for (old, content, expected) in cases {
            fs::write(&path, old).unwrap();
            write(&path, content).unwrap();
            assert_eq!(fs::read(&path).unwrap(), expected);
            assert!(is_current(&path, content));
        }
    }
}
