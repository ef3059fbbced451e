//! The `raftlens` CLI, with one module per subcommand in `cmd/`.
//!
//! The subcommands read through `input/` and write through `output/`, and `args/` has the parts of the
//! command line that they share. Each directory imports only those after it in this description.
//!
//! Exit status: 0 for success, 1 for a failure, 2 for a usage error, 3 for a latency regression,
//! 4 for an ongoing incident.
//!
//! This library has no API. It exists so that a package of tests can link the command without compiling
//! it again.

// A CLI has to print.
#![allow(clippy::print_stdout, clippy::print_stderr)]
// Helpers that only an absent feature uses are not gated one by one.
#![cfg_attr(
    not(all(feature = "net", feature = "pictures", feature = "sim", feature = "source")),
    allow(unused)
)]

mod args;
mod cmd;
mod input;
mod output;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use raftlens_analysis::internal::show::terminal;

use crate::args::help;
use crate::input::input_options::WithInput;
use crate::input::suggest;
use crate::output::{progress, redaction};

/// Spans are allocated on one thread and freed on another, which is slow with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Draw call flows, inspect traces in Jaeger, and debug slow Raft reads and other requests.
#[derive(Debug, Parser)]
#[command(name = "raftlens", version = env!("RAFTLENS_VERSION"), propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Look up a label of a report: its meaning, evidence and fix.
    Cause(cmd::cause::CauseArgs),
    /// Check charts against the source that they document, and against a run.
    Check(WithInput<cmd::check::CheckArgs>),
    /// Print completions for a shell.
    Completions(cmd::completions::CompletionsArgs),
    /// Export traces for the Jaeger UI, or convert them to another format.
    Convert(cmd::convert::ConvertArgs),
    /// Inject faults into a three-node Raft cluster, and find them in its traces.
    Demo(cmd::demo::DemoArgs),
    /// Compare two runs or two charts: added, removed, slower, faster.
    Diff(WithInput<cmd::diff::DiffArgs>),
    /// Draw a call-flow chart from traces, Rust source, recipes or DOT.
    Draw(Box<WithInput<cmd::draw::DrawArgs>>),
    /// Show the cause and the span tree of one slow request.
    #[command(override_usage = "raftlens explain [OPTIONS] <INPUT>... [TRACE_ID]")]
    Explain(WithInput<cmd::explain::ExplainArgs>),
    /// Write the man pages.
    Man(cmd::completions::ManArgs),
    /// Draw the chart recipes of a book, as an mdBook preprocessor.
    Mdbook(WithInput<cmd::mdbook::MdbookArgs>),
    /// Receive OTLP over gRPC and HTTP; write it to a file or forward it.
    Record(cmd::record::RecordArgs),
    /// Simulate a cluster: run your own script, inject a cause, or search for violations.
    Sim(cmd::sim::SimArgs),
    /// Rank the causes of slow and failed requests, from traces, logs or metrics.
    Slow(WithInput<cmd::slow::SlowArgs>),
    /// Explore requests in a browser: heatmap, causes, flame graph, waterfalls.
    View(WithInput<cmd::view::ViewArgs>),
}

impl Command {
    /// Returns the text of its progress line. The other commands are quick, or show their own progress.
    fn work(&self) -> Option<&'static str> {
        match self {
            Command::Check(_) => Some("checking"),
            Command::Convert(_) => Some("converting"),
            Command::Draw(_) | Command::Mdbook(_) => Some("drawing"),
            #[cfg(feature = "sim")]
            Command::Sim(args) if args.has_script() => Some("simulating"),
            Command::Diff(_) | Command::Explain(_) | Command::Slow(_) | Command::View(_) => {
                Some("analyzing")
            }
            _ => None,
        }
    }
}

/// Runs the command on the arguments of this process.
#[doc(hidden)]
pub fn main() -> ExitCode {
    let listed = help::Listed::from_arguments(std::env::args_os());
    let matches = help::short(Cli::command(), listed)
        .try_get_matches()
        .unwrap_or_else(|error| exit_with(&suggest::add_tip(error, &Cli::command())));
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    if let Some(work) = cli.command.work() {
        progress::start(work);
    }
    let result = run(cli.command);
    progress::stop();

    match result {
        Ok(code) => code,
        Err(error) => {
            output::error(&error);
            ExitCode::from(error.downcast_ref::<cmd::Usage>().map_or(1, |_| 2))
        }
    }
}

fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Cause(args) => cmd::cause::run(&args),
        Command::Check(args) => args.run(cmd::check::run),
        Command::Completions(args) => cmd::completions::completions(&args, Cli::command()),
        Command::Convert(args) => cmd::convert::run(&args),
        Command::Demo(args) => cmd::demo::run(&args),
        Command::Diff(args) => args.run(cmd::diff::run),
        Command::Draw(args) => args.run(cmd::draw::run),
        Command::Explain(args) => args.run(cmd::explain::run),
        Command::Man(args) => cmd::completions::man(&args, Cli::command()),
        Command::Mdbook(args) => args.run(cmd::mdbook::run),
        Command::Record(args) => cmd::record::run(&args),
        Command::Sim(args) => cmd::sim::run(&args),
        Command::Slow(args) => args.run(cmd::slow::run),
        Command::View(args) => args.run(cmd::view::run),
    }
}

/// Prints help or a usage error and exits. A usage error repeats an argument, which may hold a secret.
fn exit_with(error: &clap::Error) -> ! {
    let message = error.to_string();
    let redacted = redaction::selected().text(&message);
    if !error.use_stderr() || redacted == message {
        error.exit();
    }
    output::stderr(&(terminal::error_message(&redacted) + "\n"));
    std::process::exit(error.exit_code())
}

#[cfg(all(test, feature = "sim"))]
mod tests {
    use super::*;

    #[test]
    fn a_script_has_a_progress_line_and_a_search_keeps_its_own_bar() {
        let work =
            |option, value| Cli::parse_from(["raftlens", "sim", option, value]).command.work();
        assert_eq!(work("--script", "a.sim"), Some("simulating"));
        assert_eq!(work("--seeds", "1..9"), None);
    }
}
