//! The inputs of an analysis, and what can be wrong with them.

pub(crate) mod batches;
pub(crate) mod directory;
pub(crate) mod origin;

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use raftlens_formats::internal::format;
use raftlens_formats::{FormatError, InputFormat, ReadOptions, SpanStream, Threads, Warning};
use raftlens_model::TraceSet;
use raftlens_model::internal::repair::untraced_callers;
use raftlens_model::redact::Redaction;

use crate::prepare::mapping::SpanMapping;
use crate::results::figures::count;

/// A stream of bytes.
pub type Reader = Box<dyn BufRead + Send>;

/// One input of [`analyze`](crate::analysis::analyze). Any path converts to it.
#[non_exhaustive]
pub enum Input {
    /// A file with traces, logs or metrics, or a directory of such files.
    Path(PathBuf),
    /// The content of such a file, after its name for messages.
    Reader(String, Reader),
    /// Spans that are in memory, after their name for messages.
    Traces(String, TraceSet),
}

impl<P: AsRef<Path>> From<P> for Input {
    fn from(path: P) -> Input {
        Input::Path(path.as_ref().to_owned())
    }
}

impl Input {
    fn name(&self) -> String {
        match self {
            Input::Path(path) => path.display().to_string(),
            Input::Reader(name, _) | Input::Traces(name, _) => name.clone(),
        }
    }
}

/// The reason that inputs cannot be analyzed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum InputError {
    /// A file or directory cannot be opened.
    #[error("cannot open {input}: {error}")]
    Open {
        /// Its path.
        input: String,
        /// The error of the operating system.
        error: io::Error,
    },
    /// An input is truncated or corrupt, or no input has a known format.
    #[error("{input}: {error}")]
    Format {
        /// Its name.
        input: String,
        /// What is wrong, and where.
        error: FormatError,
    },
    /// A directory has no file in a known format.
    #[error("{input}: no traces or logs found in {}", count(*.files, "file"))]
    NoFiles {
        /// Its path.
        input: String,
        /// The number of files in it.
        files: usize,
    },
    /// No input has a span.
    #[error("{inputs}: no spans found")]
    NoSpans {
        /// Their names, or their number if there are many.
        inputs: String,
    },
}

impl InputError {
    /// Whether the input has nothing to analyze, which is no reason to give up on other inputs.
    pub fn is_unrelated(&self) -> bool {
        match self {
            InputError::Format { error, .. } => error.is_unrelated(),
            other => matches!(other, InputError::NoFiles { .. } | InputError::NoSpans { .. }),
        }
    }

    /// Returns the note for an [unrelated](Self::is_unrelated) input.
    pub fn skipped(&self) -> String {
        match self {
            InputError::Format { input, error: FormatError::Empty } => {
                format!("{input}: skipped an empty file")
            }
            InputError::Format { input, .. } => {
                format!("{input}: skipped, because it has no trace or log line that raftlens knows")
            }
            other => format!("{other}; skipped"),
        }
    }
}

/// A message about what was skipped, assumed or counted once while reading.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InputNote {
    /// One line.
    Line(String),
    /// The names of inputs, and the TOML mapping that was inferred for them.
    Mapping(String, String),
}

/// Lets a program follow the reading, such as for a progress bar.
#[derive(Clone, Copy, Debug)]
pub struct Observer {
    /// Wraps each file that is opened, given its name.
    pub wrap: fn(&str, File) -> Reader,
    /// Takes each note at once, so that an error does not lose it.
    pub note: fn(&InputNote),
}

/// How inputs are read.
#[derive(Clone, Debug)]
pub(crate) struct Reading {
    pub(crate) format: InputFormat,
    pub(crate) raft_spans: Option<SpanMapping>,
    pub(crate) request_spans: Vec<String>,
    pub(crate) redaction: Redaction,
    pub(crate) threads: Threads,
    /// The size in bytes that one item, such as a span, may have if that is above the default.
    pub(crate) max_item_bytes: usize,
    pub(crate) observer: Option<Observer>,
}

impl Reading {
    fn open(&self, path: &Path) -> Result<Reader, InputError> {
        let file = File::open(path).map_err(|error| open_error(path, error))?;
        Ok(match self.observer {
            Some(observer) => (observer.wrap)(&path.to_string_lossy(), file),
            None => Box::new(BufReader::new(file)),
        })
    }

    fn stream(&self, name: &str, reader: Reader) -> Result<SpanStream<Reader>, InputError> {
        let mut limits = ReadOptions::default();
        limits.most_item_bytes = limits.most_item_bytes.max(self.max_item_bytes);
        format::stream_as(reader, &self.format, limits)
            .map(|stream| stream.with_path(name))
            .map_err(|error| InputError::Format { input: name.to_owned(), error })
    }

    fn map_spans(&self, batch: &mut TraceSet) {
        if let Some(mapping) = &self.raft_spans {
            mapping.apply(batch);
        }
    }
}

fn open_error(path: &Path, error: io::Error) -> InputError {
    InputError::Open { input: path.display().to_string(), error }
}

/// Maximum number of inputs listed individually in a message.
pub const MAX_NAMED: usize = 3;

/// Returns the names of inputs for a message, or just their number if there are many.
pub fn list_names<T: AsRef<str>>(names: &[T]) -> String {
    match names {
        [] => "no input".to_owned(),
        _ if names.len() > MAX_NAMED => format!("{} files", names.len()),
        _ => names.iter().map(AsRef::as_ref).collect::<Vec<_>>().join(", "),
    }
}

/// Describes a warning about `traces`. Orphans that are the root span of every request are no sign
/// of an incomplete input.
pub fn describe_warning(warning: &Warning, traces: &TraceSet) -> String {
    let services = matches!(warning, Warning::WithoutParent(_)).then(|| untraced_callers(traces));
    let Some(services) = services.flatten() else { return warning.to_string() };
    let services: Vec<_> =
        services.into_iter().map(|(service, all)| format!("{service} ({all} of {all})")).collect();
    format!(
        "every request of {} names a parent span that is not in the input: the caller is not \
         traced, or a middleware generates the parent ID",
        services.join(", ")
    )
}
