//! The standard trace file formats, with their names and file extensions.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

/// A trace file format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Format {
    /// The OpenTelemetry file format: one JSON `ExportTraceServiceRequest` per line.
    OtlpJsonLines,
    /// One `ExportTraceServiceRequest` as a JSON document.
    OtlpJson,
    /// One `ExportTraceServiceRequest` as protobuf, or several concatenated ones.
    OtlpProtobuf,
    /// The JSON that Jaeger's UI uploads and downloads, and that its `/api/traces` returns.
    JaegerJson,
    /// Chrome's trace events, which Perfetto opens.
    ChromeJson,
    /// Zipkin's version 2 span list; read-only.
    ZipkinJson,
}

impl Format {
    /// All formats, in the order in which help texts list them.
    pub const ALL: [Format; 6] = [
        Format::OtlpJsonLines,
        Format::OtlpJson,
        Format::OtlpProtobuf,
        Format::JaegerJson,
        Format::ChromeJson,
        Format::ZipkinJson,
    ];

    /// Returns the name that [`FromStr`] accepts: `otlp-jsonl`, `otlp-json`, `otlp-proto`,
    /// `jaeger`, `chrome` or `zipkin`.
    pub fn name(self) -> &'static str {
        match self {
            Format::OtlpJsonLines => "otlp-jsonl",
            Format::OtlpJson => "otlp-json",
            Format::OtlpProtobuf => "otlp-proto",
            Format::JaegerJson => "jaeger",
            Format::ChromeJson => "chrome",
            Format::ZipkinJson => "zipkin",
        }
    }

    /// Returns the conventional file extension without the leading dot, such as `otlp.jsonl`.
    pub fn extension(self) -> &'static str {
        match self {
            Format::OtlpJsonLines => "otlp.jsonl",
            Format::OtlpJson => "otlp.json",
            Format::OtlpProtobuf => "otlp.pb",
            Format::JaegerJson => "jaeger.json",
            Format::ChromeJson => "chrome.json",
            Format::ZipkinJson => "zipkin.json",
        }
    }

    /// Infers the format from a file extension: [`Format::extension`], or `.jsonl`, `.pb` and
    /// similar. Returns `None` for plain `.json`, which four formats use.
    pub fn from_path(path: &Path) -> Option<Format> {
        const OTHERS: [(&str, Format); 6] = [
            (".jsonl", Format::OtlpJsonLines),
            (".ndjson", Format::OtlpJsonLines),
            (".pb", Format::OtlpProtobuf),
            (".binpb", Format::OtlpProtobuf),
            (".otlp", Format::OtlpProtobuf),
            (".perfetto.json", Format::ChromeJson),
        ];
        let name = path.file_name()?.to_string_lossy().to_ascii_lowercase();
        let usual = Format::ALL.into_iter().find(|format| {
            name.strip_suffix(format.extension()).is_some_and(|stem| stem.ends_with('.'))
        });
        let other = || OTHERS.iter().find(|(ending, _)| name.ends_with(ending));
        usual.or_else(|| other().map(|(_, format)| *format))
    }

    /// Returns whether [`write()`](super::write()) supports this format.
    pub fn is_writable(self) -> bool {
        self != Format::ZipkinJson
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Format::OtlpJsonLines => "OTLP JSON lines",
            Format::OtlpJson => "OTLP JSON",
            Format::OtlpProtobuf => "OTLP protobuf",
            Format::JaegerJson => "Jaeger JSON",
            Format::ChromeJson => "Chrome trace events",
            Format::ZipkinJson => "Zipkin JSON",
        })
    }
}

/// The error for an unknown format name.
#[derive(Debug, thiserror::Error)]
#[error(
    "unknown trace format {0:?}; expected one of otlp-jsonl, otlp-json, otlp-proto, jaeger, \
     chrome, zipkin"
)]
pub struct UnknownFormat(pub String);

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(name: &str) -> Result<Self, UnknownFormat> {
        Format::ALL
            .into_iter()
            .find(|format| format.name() == name)
            .ok_or_else(|| UnknownFormat(name.to_owned()))
    }
}
