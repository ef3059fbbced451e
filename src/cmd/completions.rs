//! `raftlens completions` and `raftlens man`: shell completions and man pages, generated from the
//! clap definitions.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Args, Command};
use clap_complete::Shell;

use crate::output;

/// Arguments of `raftlens completions`.
#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// The shell to generate completions for.
    shell: Shell,
}

/// Arguments of `raftlens man`.
#[derive(Debug, Args)]
pub(crate) struct ManArgs {
    /// Directory for the man pages, one per subcommand.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

pub(crate) fn completions(args: &CompletionsArgs, mut command: Command) -> Result<ExitCode> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command, "raftlens", &mut script);
    output::text(&String::from_utf8(script).context("the completion script is not UTF-8")?);
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn man(args: &ManArgs, command: Command) -> Result<ExitCode> {
    let shown = args.directory.display();
    std::fs::create_dir_all(&args.directory).with_context(|| format!("cannot create {shown}"))?;
    clap_mangen::generate_to(command, &args.directory)
        .with_context(|| format!("cannot write to {shown}"))?;
    Ok(ExitCode::SUCCESS)
}
