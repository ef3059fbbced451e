//! The options that choose how reports look.

use std::io::IsTerminal as _;

use clap::{Args, ColorChoice};
use raftlens_analysis::internal::show::document::{
    DocumentOptions, ExplainCommand, PIPE_WIDTH, Style,
};

use crate::args::help;
use crate::output::input_names::{backend, to_paste};

/// Narrower terminals get this width, because tables do not shrink further.
const MIN_WIDTH: usize = 40;

/// Text for standard output. `NO_COLOR` is honoured as <https://no-color.org> specifies.
fn text_style(color: ColorChoice) -> Style {
    let stdout = std::io::stdout();
    let has_color = match color {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        ColorChoice::Auto => {
            stdout.is_terminal()
                && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
                && std::env::var_os("TERM").is_none_or(|value| value != "dumb")
        }
    };
    let size = terminal_size::terminal_size_of(stdout);
    let width = size.map_or(PIPE_WIDTH, |(width, _)| usize::from(width.0).max(MIN_WIDTH));
    Style::Text { width, has_color }
}

/// The option of every subcommand that prints colored text.
#[derive(Debug, Args)]
pub(crate) struct ColorArgs {
    /// When to use color. `auto` uses it on a terminal, unless NO_COLOR is set.
    #[arg(long, value_name = "WHEN", default_value = "auto", help_heading = help::OUTPUT)]
    color: ColorChoice,
}

impl ColorArgs {
    /// Returns the options of a text for standard output.
    pub(crate) fn options(&self) -> DocumentOptions {
        DocumentOptions { style: text_style(self.color), is_verbose: false }
    }
}

/// The options of every subcommand that prints a report.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Print all details and evidence.
    #[arg(short, long, help_heading = help::OUTPUT)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    color: ColorArgs,
}

impl ReportArgs {
    /// Returns the options of a report in Markdown, or else as text for standard output.
    pub(crate) fn options(&self, is_markdown: bool) -> DocumentOptions {
        let style = if is_markdown { Style::Markdown } else { self.color.options().style };
        DocumentOptions { style, is_verbose: self.verbose }
    }
}

/// Returns the `raftlens explain` command for `inputs`, with `options` that decide what is slow.
pub(crate) fn explain_command<T: AsRef<str>>(inputs: &[T], options: String) -> ExplainCommand {
    let needs_full_id = inputs.iter().any(|input| backend(input.as_ref()).is_some());
    ExplainCommand {
        inputs: to_paste(inputs),
        options,
        needs_full_id,
        trace_url: crate::input::backend::trace_url(inputs),
    }
}
