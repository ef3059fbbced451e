//! Reads hand-written charts, and the source and the trace that they are checked against.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use raftlens_check::internal::{ChartFile, Evidence, Findings, Run};
use raftlens_tracer::model::TraceSet;
use raftlens_viz::from_source::{CallFlowOptions, SourceModel};
use raftlens_viz::{DotOptions, SpanSource};

use crate::args::feature_args::FeatureArgs;
use crate::input::input_options::InputOptions;
use crate::input::logs::join;
use crate::input::text_file::{self, TextFormat};
use crate::input::{self, charts, source};
use crate::output::input_names::source_names;
use crate::output::{file, note};

/// A file with charts, and its name in a report.
pub(crate) struct NamedFile {
    pub(crate) path: PathBuf,
    pub(crate) file: ChartFile,
    /// The whole text, with any figures.
    pub(crate) text: String,
    pub(crate) format: TextFormat,
}

/// The options that name a source and a trace.
pub(crate) struct EvidenceArgs<'a> {
    pub(crate) source: &'a [PathBuf],
    /// A SCIP index that corrects the source's call graph.
    pub(crate) precise: Option<&'a Path>,
    pub(crate) features: &'a FeatureArgs,
    pub(crate) traces: &'a [String],
    /// Whether to list the parts of the source that could not be read.
    pub(crate) verbose: bool,
}

/// What charts are checked against.
#[derive(Default)]
pub(crate) struct Inputs {
    pub(crate) source: Option<Arc<SourceModel>>,
    source_paths: Vec<PathBuf>,
    run: Option<Run>,
}

impl NamedFile {
    /// Reads a file. A DOT file may include others from the directories in `include`.
    pub(crate) fn read(path: &Path, include: &[PathBuf]) -> Result<NamedFile> {
        let bytes =
            std::fs::read(path).with_context(|| format!("cannot open {}", path.display()))?;
        let named = NamedFile::parse(path, &bytes, include)?;

        file::protect(path);
        named.file.included.iter().for_each(file::protect);
        Ok(named)
    }

    /// Reads the built-in chart or the file of this name.
    pub(crate) fn find(name: &str, include: &[PathBuf]) -> Result<NamedFile> {
        match charts::built_in(name)? {
            Some(text) => NamedFile::parse(Path::new(name), text.as_bytes(), include),
            None => NamedFile::read(Path::new(name), include),
        }
    }

    /// Reads `bytes` as the file `path`.
    pub(crate) fn parse(path: &Path, bytes: &[u8], include: &[PathBuf]) -> Result<NamedFile> {
        let (text, format) = text_file::decode(bytes, path);
        let options = DotOptions { file: Some(path.to_owned()), include: include.to_vec() };
        let file = ChartFile::read(&text, &options)?;
        Ok(NamedFile { path: path.to_owned(), file, text, format })
    }

    /// Returns the file with the figures of each of its charts, in its own encoding.
    pub(crate) fn with_figures(&self, findings: &[Findings]) -> Result<Vec<u8>> {
        let text = self.file.with_figures(findings).with_context(|| {
            format!(
                "{}: the chart ends in an included file; write an SVG instead",
                self.path.display()
            )
        })?;
        Ok(self.format.encode(&text, &self.path)?)
    }

    /// Whether it has no block of a chart, valid or not.
    pub(crate) fn is_empty(&self) -> bool {
        self.file.charts.is_empty() && self.file.skipped.is_empty() && self.file.errors.is_empty()
    }

    /// Says on standard error what was not read.
    pub(crate) fn report_skipped(&self) {
        if self.format.is_lossy && self.text.contains(char::REPLACEMENT_CHARACTER) {
            note!(
                "{}: warning: read its invalid bytes as U+FFFD; save it as UTF-8",
                self.path.display()
            );
        }
        self.file.errors.iter().for_each(|error| note!("{error}"));
        for (line, what) in &self.file.skipped {
            note!("{}:{line}: {what}", self.path.display());
        }
    }
}

impl Inputs {
    pub(crate) fn read(args: &EvidenceArgs<'_>, options: &InputOptions) -> Result<Inputs> {
        let mut inputs = Inputs { source: None, source_paths: args.source.to_vec(), run: None };
        if !args.source.is_empty() {
            let model = source::read_model(args.source, args.precise, &args.features.selected())?;
            source::report(model.graph(), args.verbose, None);
            inputs.source = Some(Arc::new(model));
        }
        if args.traces.is_empty() {
            return Ok(inputs);
        }

        let mut traces = input::read_all(args.traces, options)?;
        join(&mut traces);
        let placed_in = inputs.source.clone().map(|it| it.span_source(&CallFlowOptions::default()));
        inputs.run = Some(run(&traces, placed_in).with_context(|| source_names(args.traces))?);
        Ok(inputs)
    }

    /// Takes spans that have been read, without a source.
    pub(crate) fn of_traces(traces: &TraceSet) -> Result<Inputs> {
        Ok(Inputs { source: None, source_paths: Vec::new(), run: Some(run(traces, None)?) })
    }

    pub(crate) fn evidence(&self) -> Evidence<'_> {
        Evidence::new(self.source.as_deref(), self.run.as_ref())
            .with_source_paths(&self.source_paths)
    }

    /// Like [`Inputs::evidence`], without the source.
    pub(crate) fn evidence_of_run(&self) -> Evidence<'_> {
        Evidence::new(None, self.run.as_ref())
    }

    /// Returns its name in a sentence.
    pub(crate) fn noun(&self) -> &'static str {
        match (&self.source, &self.run) {
            (Some(_), Some(_)) => "the code or the trace",
            (None, Some(_)) => "the trace",
            (_, None) => "the code",
        }
    }
}

fn run(traces: &TraceSet, source: Option<SpanSource>) -> Result<Run> {
    let run = Run::new(traces, source)?;
    if let Some(limit) = &run.reached_limit {
        note!("warning: the trace has more than {limit}, so counts may be too low");
    }
    Ok(run)
}
