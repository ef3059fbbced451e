//! The options of every subcommand that reads traces, and the value that carries them to the readers.

use std::fs::File;
use std::io::Read as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use raftlens_tracer::Threads;
use raftlens_tracer::analysis::{Options, Retain, SpanMapping};
use raftlens_tracer::format::InputFormat;

use crate::args::byte_size::ByteSize;
use crate::args::help;
use crate::args::usage::Usage;
use crate::output::redaction::RedactionArgs;
use crate::output::repairs::RepairLog;

/// Size limit of a mapping file in bytes; a larger file is an input that was passed by mistake.
const MAX_MAPPING_BYTES: u64 = 1 << 20;

/// Minimum window size in bytes, enough for several typical traces.
const MIN_WINDOW: usize = 1 << 20;

/// The options that apply to all inputs of a run. Clones share the threads and the repair log.
#[derive(Clone)]
pub(crate) struct InputOptions {
    pub(crate) format: InputFormat,
    /// The mapping of a store's own span names to the Raft span convention.
    pub(crate) raft_spans: Option<SpanMapping>,
    /// The thread budget of parsing and analysis.
    pub(crate) threads: Threads,
    window_bytes: usize,
    pub(crate) repairs: RepairLog,
}

impl InputOptions {
    /// Returns the options of an analysis that reads as these say.
    pub(crate) fn analysis(&self, retain: Retain) -> Options {
        let mut options = Options::default();
        options.retain = retain;
        options.window_bytes = self.window_bytes;
        options.format = self.format.clone();
        options.raft_spans.clone_from(&self.raft_spans);
        options.redaction = crate::output::redaction::selected();
        options.threads = self.threads.clone();
        options.observer = Some(crate::input::OBSERVER);
        options
    }
}

/// The arguments that control parsing.
#[derive(Debug, Args)]
pub(crate) struct ParseArgs {
    /// Read files in this format instead of detecting it. An unknown name lists all formats.
    #[arg(long, value_name = "NAME", help_heading = help::INPUT)]
    input_format: Option<InputFormat>,
    /// Read JSON or CSV files with this TOML mapping of their fields.
    #[arg(long, value_name = "FILE", conflicts_with = "input_format", help_heading = help::INPUT)]
    mapping: Option<PathBuf>,
    /// Number of threads. The default is one per CPU; the results are the same.
    #[arg(short, long, value_name = "N", help_heading = help::INPUT)]
    jobs: Option<NonZeroUsize>,
    /// Memory for spans, e.g. 200MiB. A larger input is streamed, and a trace whose spans are further
    /// apart is analyzed in part.
    #[arg(long = "window", value_name = "SIZE", default_value_t = ByteSize(Options::default().window_bytes), help_heading = help::INPUT)]
    window_bytes: ByteSize,
}

impl ParseArgs {
    /// Returns the options, after loading the mapping file if there is one.
    pub(crate) fn options(&self) -> Result<InputOptions> {
        let format = match &self.mapping {
            Some(path) => load(path)?,
            None => self.input_format.clone().unwrap_or_default(),
        };
        let threads = self.jobs.map_or_else(Threads::available, Threads::new);
        Ok(InputOptions {
            format,
            raft_spans: None,
            threads,
            window_bytes: self.window_bytes.0.max(MIN_WINDOW),
            repairs: RepairLog::default(),
        })
    }
}

/// The arguments of a subcommand that analyzes traces: its own, and those that its siblings share.
#[derive(Debug, Args)]
pub(crate) struct WithInput<A: Args> {
    #[command(flatten)]
    args: A,
    /// Map your span names to the Raft convention. Example: raft.read=get,raft.apply_wait=wait_applied.
    #[arg(long, value_name = "ROLE=NAME,...", help_heading = help::INPUT)]
    raft_spans: Option<SpanMapping>,
    #[command(flatten)]
    parse: ParseArgs,
    #[command(flatten)]
    redaction: RedactionArgs,
}

impl<A: Args> WithInput<A> {
    /// Runs the subcommand, and then prints the repairs that its report did not show.
    pub(crate) fn run(
        &self,
        subcommand: fn(&A, &InputOptions) -> Result<ExitCode>,
    ) -> Result<ExitCode> {
        self.redaction.select();
        let options = InputOptions { raft_spans: self.raft_spans.clone(), ..self.parse.options()? };
        let result = subcommand(&self.args, &options);
        options.repairs.print_pending();
        result
    }
}

/// Reads a mapping file. Our own diagnostics in it are ignored, so that the redirected stderr of a
/// run that inferred a mapping is a valid file.
fn load(path: &Path) -> Result<InputFormat> {
    let option = format!("--mapping {}", path.display());
    crate::output::file::protect(path);
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(MAX_MAPPING_BYTES + 1).read_to_end(&mut bytes))
        .with_context(|| option.clone())?;
    ensure!(
        bytes.len() as u64 <= MAX_MAPPING_BYTES,
        Usage(format!("{option}: larger than 1 MiB; expected a TOML mapping"))
    );
    let (text, _) = super::text_file::decode(&bytes, path);
    // Empty lines keep the line numbers of errors.
    let lines = text.lines().map(|line| if line.starts_with("raftlens: ") { "" } else { line });
    let toml = lines.collect::<Vec<_>>().join("\n");
    parse_mapping(&toml).map_err(|error| Usage(format!("{option}: {error}")).into())
}

#[cfg(feature = "vendors")]
fn parse_mapping(toml: &str) -> Result<InputFormat> {
    Ok(toml.parse::<raftlens_vendors::mapping::Mapping>()?.into())
}

#[cfg(not(feature = "vendors"))]
fn parse_mapping(_: &str) -> Result<InputFormat> {
    Err(crate::args::without::missing("vendors"))
}
