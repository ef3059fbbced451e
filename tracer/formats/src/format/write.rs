//! Writes a trace set in any writable format.

use std::io::{self, BufWriter, Write};
use std::path::Path;

use raftlens_model::TraceSet;

use super::file_format::Format;
use super::{chrome, jaeger, otlp};
use crate::export::{WriteFileError, otlp_protobuf, write_atomically};

/// Writes `traces` in `format`.
///
/// # Errors
///
/// Returns the I/O errors of `output`. Serializing the model itself cannot fail.
pub fn write(traces: &TraceSet, mut output: impl Write, format: Format) -> io::Result<()> {
    write_to(traces, &mut output, format)
}

/// Non-generic to avoid compiling the serializers once per writer type. The internal buffer makes
/// dynamic dispatch cheap.
fn write_to(traces: &TraceSet, output: &mut dyn Write, format: Format) -> io::Result<()> {
    let mut room = BufWriter::with_capacity(1 << 14, output);
    let output = &mut room;
    let written = match format {
        Format::OtlpJsonLines => otlp::json_write::lines(traces, output),
        Format::OtlpJson => otlp::json_write::document(traces, output),
        Format::OtlpProtobuf => otlp_protobuf::document(traces, output),
        Format::JaegerJson => jaeger::write::document(traces, output),
        Format::ChromeJson => chrome::write(traces, output),
        Format::ZipkinJson => {
            Err(io::Error::new(io::ErrorKind::Unsupported, format!("{format} is not written")))
        }
    };
    let written = written.and_then(|()| room.flush());
    // Discard the buffer, so that a failed write is not retried on drop.
    let _ = room.into_parts();
    written
}

/// Writes `traces` to `path` atomically: a temporary file in the same directory is renamed on
/// success and removed on failure.
///
/// # Errors
///
/// Returns [`WriteFileError`], which names the file.
pub fn write_file(traces: &TraceSet, path: &Path, format: Format) -> Result<(), WriteFileError> {
    write_atomically(path, |output| write(traces, output, format))
        .map_err(|source| WriteFileError { path: path.to_owned(), source })
}

/// Writes one file from chunks of complete traces. Only a single OTLP JSON document and Chrome events
/// are collected until the end.
pub struct ChunkWriter<'a> {
    output: &'a mut (dyn Write + Send),
    format: Format,
    /// The number of Jaeger traces so far.
    written: usize,
    collected: TraceSet,
}

impl<'a> ChunkWriter<'a> {
    /// Starts the file.
    pub fn new(output: &'a mut (dyn Write + Send), format: Format) -> io::Result<Self> {
        if format == Format::JaegerJson {
            output.write_all(jaeger::write::HEAD)?;
        }
        Ok(ChunkWriter { output, format, written: 0, collected: TraceSet::default() })
    }

    /// Adds traces.
    pub fn write(&mut self, traces: TraceSet) -> io::Result<()> {
        match self.format {
            // Concatenated protobuf messages are one message.
            Format::OtlpJsonLines | Format::OtlpProtobuf => {
                write_to(&traces, self.output, self.format)
            }
            Format::JaegerJson => {
                let mut buffered: BufWriter<&mut dyn Write> = BufWriter::new(self.output);
                self.written = jaeger::write::items(&traces, self.written, &mut &mut buffered)?;
                buffered.flush()
            }
            _ => {
                self.collected.append(traces);
                Ok(())
            }
        }
    }

    /// Ends the file.
    pub fn finish(self) -> io::Result<()> {
        match self.format {
            Format::OtlpJsonLines | Format::OtlpProtobuf => self.output.flush(),
            Format::JaegerJson => jaeger::write::tail(self.written, self.output),
            _ => write_to(&self.collected, self.output, self.format),
        }
    }
}
