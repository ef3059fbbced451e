//! The options that override format detection, and their process-wide value.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use raftlens_tracer::format::{InputFormat, Mapping};

use crate::help;
use crate::usage::Usage;

/// Size limit of a mapping file in bytes; a larger file is an input that was passed by mistake.
const MAX_MAPPING_BYTES: u64 = 1 << 20;

/// Set once, before a subcommand runs; it applies to all input files.
static SELECTED: OnceLock<InputFormat> = OnceLock::new();

/// The arguments of a subcommand that reads trace files.
#[derive(Debug, Args)]
pub(crate) struct WithInputFormat<A: Args> {
    #[command(flatten)]
    args: A,
    /// Read files in this format instead of detecting it. An unknown name lists all formats.
    #[arg(long, value_name = "NAME", help_heading = help::INPUT)]
    input_format: Option<InputFormat>,
    /// Read JSON or CSV files with this TOML mapping of their fields.
    #[arg(long, value_name = "FILE", conflicts_with = "input_format", help_heading = help::INPUT)]
    mapping: Option<PathBuf>,
}

impl<A: Args> WithInputFormat<A> {
    /// Applies the options to this process, and returns the other arguments.
    pub(crate) fn select_format(&self) -> Result<&A> {
        let format = match &self.mapping {
            Some(path) => load(path)?.into(),
            None => self.input_format.clone().unwrap_or_default(),
        };
        SELECTED.get_or_init(|| format);
        Ok(&self.args)
    }
}

/// Returns the format of this run's input files.
pub(crate) fn selected() -> &'static InputFormat {
    SELECTED.get_or_init(InputFormat::default)
}

/// Reads a mapping file. Our own diagnostics in it are ignored, so that the redirected stderr of a
/// run that inferred a mapping is a valid file.
fn load(path: &Path) -> Result<Mapping> {
    let option = format!("--mapping {}", path.display());
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(MAX_MAPPING_BYTES + 1).read_to_end(&mut bytes))
        .with_context(|| option.clone())?;
    ensure!(
        bytes.len() as u64 <= MAX_MAPPING_BYTES,
        Usage(format!("{option}: larger than 1 MiB; expected a TOML mapping"))
    );
    let text = String::from_utf8_lossy(&bytes);
    // Empty lines keep the line numbers of errors.
    let lines = text.lines().map(|line| if line.starts_with("raftlens: ") { "" } else { line });
    let toml = lines.collect::<Vec<_>>().join("\n");
    toml.parse().map_err(|error| Usage(format!("{option}: {error}")).into())
}
