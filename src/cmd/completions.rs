//! `raftlens completions` and `raftlens man`: shell completions and man pages, generated from the
//! clap definitions.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Args, Command};
use clap_complete::Shell;

use crate::output;

/// The description in the main man page.
const DESCRIPTION: &str = "raftlens tells you why requests were slow, and draws the answer.

`raftlens slow INPUT` ranks the causes in traces, logs or the Prometheus at HOST:9090. `raftlens explain \
INPUT` shows where the time of one request went. `raftlens draw --source DIR --root FUNCTION` draws Rust \
source. Add `-o FILE.svg` to any of them for a picture.

The exit status is 0 on success, 1 for an error or a difference, 2 for invalid usage, 3 for a regression \
and 4 for an ongoing incident.

The manual begins at share/doc/raftlens/index.md in a binary archive, and at docs/index.md in the source.";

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

    // Building gives each subcommand its full name.
    let mut command = command.long_about(DESCRIPTION).disable_help_subcommand(true);
    command.build();

    let source = format!("raftlens {}", env!("CARGO_PKG_VERSION"));
    let subcommands = command.get_subcommands().filter(|own| !own.is_hide_set());
    for page in subcommands.chain([&command]) {
        let page = clap_mangen::Man::new(page.clone()).source(&source);
        output::file::stream(&args.directory.join(page.get_filename()), |file| page.render(file))?;
    }
    Ok(ExitCode::SUCCESS)
}
