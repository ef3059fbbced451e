//! Keeps a copy of standard input or a pipe, so that it can be read twice.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Cursor, Read, Seek as _, Write as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::prepare::Reader;
use raftlens_formats::internal::format;
use raftlens_tracer::format::{InputFormat, ReadOptions};

use crate::output::input_names::source_name;
use crate::output::progress;

/// The size up to which a copy stays in memory, in bytes: twice what format detection reads of a log.
const MEMORY_BYTES: u64 = 16 << 20;

/// The copies, by the argument that names their input. Like standard input, they belong to the process.
static COPIES: Mutex<BTreeMap<String, Spooled>> = Mutex::new(BTreeMap::new());

enum Spooled {
    Memory(Arc<[u8]>),
    /// A file without a name, which the operating system removes however the process ends.
    File(File),
}

fn copies() -> MutexGuard<'static, BTreeMap<String, Spooled>> {
    COPIES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Copies an input from `reader`, and returns the size of the copy in bytes.
pub(crate) fn copy(input: &str, mut reader: impl Read, format: &InputFormat) -> Result<u64> {
    let mut head = Vec::new();
    let size = reader.by_ref().take(MEMORY_BYTES).read_to_end(&mut head);
    let size = size.with_context(|| format!("cannot read {}", source_name(input)))? as u64;

    // An input in no known format may be endless, and its head gives the same error.
    if size < MEMORY_BYTES
        || format::stream_as(&head[..], format, ReadOptions::default())
            .is_err_and(|error| error.is_unrelated())
    {
        copies().insert(input.to_owned(), Spooled::Memory(head.into()));
        return Ok(size);
    }

    let mut to_file = || -> io::Result<u64> {
        let mut file = tempfile::tempfile()?;
        file.write_all(&head)?;
        let rest = io::copy(&mut reader, &mut file)?;
        copies().insert(input.to_owned(), Spooled::File(file));
        Ok(size + rest)
    };
    to_file().with_context(|| {
        format!(
            "cannot copy {} to a temporary file; pass a file, or set TMPDIR",
            source_name(input)
        )
    })
}

/// Opens the copy of an input from its start, if there is one. Earlier readers must have finished.
pub(crate) fn open(input: &str) -> io::Result<Option<Reader>> {
    Ok(match copies().get(input) {
        None => None,
        Some(Spooled::Memory(bytes)) => Some(Box::new(Cursor::new(Arc::clone(bytes)))),
        Some(Spooled::File(file)) => {
            let mut file = file.try_clone()?;
            file.rewind()?;
            let bytes = file.metadata()?.len();
            Some(Box::new(BufReader::new(progress::reading(&source_name(input), bytes, file))))
        }
    })
}
