//! The options that choose how reports look.

use std::io::IsTerminal as _;

use clap::{Args, ColorChoice};

use crate::help;

/// Line width when standard output is not a terminal, in columns; rustfmt's default.
const PIPE_WIDTH: usize = 100;
/// Narrower terminals get this width, because tables do not shrink further.
const MIN_WIDTH: usize = 40;

/// The format of a report and its level of detail.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReportOptions {
    pub(super) style: Style,
    pub(super) is_verbose: bool,
}

/// The output format of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// Text wrapped to `width` columns, optionally with ANSI colours.
    Text { width: usize, has_color: bool },
    /// GitHub Flavored Markdown.
    Markdown,
}

impl Style {
    /// The same format, independent of the terminal.
    pub(super) fn for_file(self) -> Style {
        match self {
            Style::Text { .. } => Style::Text { width: PIPE_WIDTH, has_color: false },
            Style::Markdown => Style::Markdown,
        }
    }

    /// Text for standard output. `NO_COLOR` is honoured as <https://no-color.org> specifies.
    fn text(color: ColorChoice) -> Style {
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
}

/// The options of every subcommand that prints a report.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Print all details and evidence.
    #[arg(short, long, help_heading = help::OUTPUT)]
    pub(crate) verbose: bool,
    /// When to use color. `auto` uses it on a terminal, unless NO_COLOR is set.
    #[arg(long, value_name = "WHEN", default_value = "auto", help_heading = help::OUTPUT)]
    color: ColorChoice,
}

impl ReportArgs {
    /// Returns the options of a report in Markdown, or else as text for standard output.
    pub(crate) fn options(&self, is_markdown: bool) -> ReportOptions {
        let style = if is_markdown { Style::Markdown } else { Style::text(self.color) };
        ReportOptions { style, is_verbose: self.verbose }
    }
}
