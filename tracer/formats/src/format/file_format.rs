//! The standard trace file formats, with their names and file extensions.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

raftlens_model::enum_table! {
    /// A trace file format.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum Format {
        /// The OpenTelemetry file format: one JSON `ExportTraceServiceRequest` per line.
        OtlpJsonLines = ["otlp-jsonl", "otlp.jsonl", "OTLP JSON lines"],
        /// One `ExportTraceServiceRequest` as a JSON document.
        OtlpJson = ["otlp-json", "otlp.json", "OTLP JSON"],
        /// One `ExportTraceServiceRequest` as protobuf, or several concatenated ones.
        OtlpProtobuf = ["otlp-proto", "otlp.pb", "OTLP protobuf"],
        /// The JSON that Jaeger's UI uploads and downloads, and that its `/api/traces` returns.
        JaegerJson = ["jaeger", "jaeger.json", "Jaeger JSON"],
        /// Chrome's trace events, which Perfetto opens.
        ChromeJson = ["chrome", "chrome.json", "Chrome trace events"],
        /// Zipkin's version 2 span list; read-only.
        ZipkinJson = ["zipkin", "zipkin.json", "Zipkin JSON"],
    }

    /// All formats, in the order in which help texts list them.
    pub const ALL;
    /// Returns the name that [`FromStr`] accepts: `otlp-jsonl`, `otlp-json`, `otlp-proto`,
    /// `jaeger`, `chrome` or `zipkin`.
    pub fn name = 0;
    /// Returns the conventional file extension without the leading dot, such as `otlp.jsonl`.
    pub fn extension = 1;
    /// Returns its name in a sentence.
    fn description = 2;
}

impl Format {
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
        f.write_str(self.description())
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
