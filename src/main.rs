//! The `raftlens` CLI, with one module per subcommand in `cmd/`.
//!
//! Exit status: 0 for success, 1 for a failure, 2 for a usage error, 3 for a latency regression.

// A CLI has to print.
#![allow(clippy::print_stdout, clippy::print_stderr)]
// Helpers that only an absent feature uses are not gated one by one.
#![cfg_attr(
    not(all(feature = "net", feature = "pictures", feature = "sim", feature = "source")),
    allow(unused)
)]

mod analysis;
mod backend;
mod byte_size;
mod charts;
mod cmd;
mod demo;
mod help;
mod input;
mod input_format;
mod input_names;
mod interrupt;
mod output;
mod overlay;
mod picture;
mod progress;
mod propagation;
#[cfg(feature = "net")]
mod record;
mod redaction;
mod repairs;
mod report;
mod score;
#[cfg(feature = "sim")]
mod sim;
mod slow;
#[cfg(feature = "source")]
mod source;
mod span_mapping;
mod terminal;
mod trace_id;
mod two_reads;
mod usage;
#[cfg(feature = "net")]
mod view;
#[cfg(not(all(feature = "net", feature = "pictures", feature = "sim", feature = "source")))]
mod without;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use input_format::WithInputFormat;
use redaction::Redacted;
use span_mapping::Mapped;

/// Spans are allocated on one thread and freed on another, which is slow with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Find out why requests are slow, from traces (OTLP, Jaeger, Zipkin) or logs (etcd, TiDB, ...).
#[derive(Debug, Parser)]
#[command(name = "raftlens", version, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check charts against the source that they document, and against a run.
    Check(WithInputFormat<Redacted<Mapped<cmd::check::CheckArgs>>>),
    /// Print completions for a shell.
    Completions(cmd::completions::CompletionsArgs),
    /// Convert traces to another format, and report what it cannot hold.
    Convert(WithInputFormat<cmd::convert::ConvertArgs>),
    /// Inject faults into a three-node Raft cluster, and find them in its traces.
    Demo(cmd::demo::DemoArgs),
    /// Compare two runs or two charts: added, removed, slower, faster.
    Diff(WithInputFormat<Redacted<cmd::diff::DiffArgs>>),
    /// Draw a call-flow chart from traces, Rust source or DOT.
    Draw(Box<WithInputFormat<Redacted<cmd::draw::DrawArgs>>>),
    /// Show the cause and the span tree of one slow request.
    Explain(WithInputFormat<Redacted<Mapped<cmd::explain::ExplainArgs>>>),
    /// Write the man pages.
    Man(cmd::completions::ManArgs),
    /// Receive OTLP over gRPC and HTTP; write it to a file or forward it.
    Record(Redacted<cmd::record::RecordArgs>),
    /// Run deterministic cluster simulations with faults, and explain violations.
    Sim(cmd::sim::SimArgs),
    /// Rank the causes of slow and failed requests, from traces or logs (etcd, TiDB).
    Slow(WithInputFormat<Redacted<Mapped<cmd::slow::SlowArgs>>>),
    /// Explore requests in a browser: heatmap, causes, flame graph, waterfalls.
    View(WithInputFormat<Redacted<Mapped<cmd::view::ViewArgs>>>),
}

fn main() -> ExitCode {
    let args_text =
        help::short(Cli::command()).try_get_matches().unwrap_or_else(|error| exit_with(&error));
    let cli = Cli::from_arg_matches(&args_text).unwrap_or_else(|error| error.exit());
    let result = run(cli.command);
    repairs::print_pending();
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
        Command::Check(args) => cmd::check::run(args.select_format()?.select().select()),
        Command::Completions(args) => cmd::completions::completions(&args, Cli::command()),
        Command::Convert(args) => cmd::convert::run(args.select_format()?),
        Command::Demo(args) => cmd::demo::run(&args),
        Command::Diff(args) => cmd::diff::run(args.select_format()?.select()),
        Command::Draw(args) => cmd::draw::run(args.select_format()?.select()),
        Command::Explain(args) => cmd::explain::run(args.select_format()?.select().select()),
        Command::Man(args) => cmd::completions::man(&args, Cli::command()),
        Command::Record(args) => cmd::record::run(args.select()),
        Command::Sim(args) => cmd::sim::run(&args),
        Command::Slow(args) => cmd::slow::run(args.select_format()?.select().select()),
        Command::View(args) => cmd::view::run(args.select_format()?.select().select()),
    }
}

/// Prints help or a usage error and exits. A usage error repeats an argument, which may hold a secret.
fn exit_with(error: &clap::Error) -> ! {
    let message = error.to_string();
    let redacted = redaction::selected().text(&message);
    if !error.use_stderr() || redacted == message {
        error.exit();
    }
    eprintln!("{}", terminal::error_message(&redacted));
    std::process::exit(error.exit_code())
}
