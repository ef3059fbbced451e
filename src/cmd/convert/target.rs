//! The destination of `convert`, and its format.

use std::io::{self, BufWriter, Write};
use std::path::Path;

use anyhow::{Context as _, Result};
use raftlens_net::internal::live::OtlpSender;
use raftlens_tracer::format::Format;

use crate::cmd::Usage;
use crate::cmd::convert::ConvertArgs;

/// The destination of a conversion.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    /// The file of `--output`, or standard output.
    File(Format),
    /// The OTLP/HTTP URL of a running Jaeger.
    Jaeger(&'a str),
}

impl<'a> Target<'a> {
    /// Returns the destination that the arguments name, or why it is unusable.
    pub(super) fn from_args(args: &'a ConvertArgs) -> Result<Target<'a>, Usage> {
        let Some(url) = &args.jaeger else { return file_format(args).map(Target::File) };

        // Reading a large input takes a while, so an invalid URL fails first.
        OtlpSender::new(url).map_err(|error| Usage(format!("--jaeger: {error}")))?;
        Ok(Target::Jaeger(url))
    }

    /// Returns the encoding of the traces.
    pub(super) fn format(self) -> Format {
        match self {
            Target::File(format) => format,
            Target::Jaeger(_) => Format::OtlpProtobuf,
        }
    }

    /// Whether the traces are for the Jaeger UI, by upload or over the network.
    pub(super) fn is_for_jaeger(self) -> bool {
        matches!(self, Target::File(Format::JaegerJson) | Target::Jaeger(_))
    }
}

fn file_format(args: &ConvertArgs) -> Result<Format, Usage> {
    let format = match &args.format {
        Some(name) => name.parse().map_err(|error| Usage(format!("-f {name}: {error}")))?,
        None if args.output == "-" => Format::OtlpJsonLines,
        None => Format::from_path(Path::new(&args.output)).ok_or_else(|| {
            Usage(format!(
                "-o {}: unknown file extension: use .otlp.jsonl, .otlp.json, .otlp.pb, \
                 .jaeger.json or .chrome.json, or pass -f",
                args.output
            ))
        })?,
    };
    if !format.is_writable() {
        let message =
            format!("{format} can be read but not written; use jaeger, chrome or an OTLP format");
        return Err(Usage(message));
    }
    if args.json && args.output == "-" {
        let message = "--json and -o - both write to standard output; pass a file to -o";
        return Err(Usage(message.to_owned()));
    }
    Ok(format)
}

/// Writes standard output, or a file that appears only when it is complete.
pub(super) fn write(
    output: &str,
    fill: &mut dyn FnMut(&mut (dyn Write + Send)) -> io::Result<()>,
) -> Result<()> {
    if output == "-" {
        return fill(&mut BufWriter::new(crate::output::Stdout)).context("standard output");
    }
    crate::output::file::stream(Path::new(output), fill)
}
