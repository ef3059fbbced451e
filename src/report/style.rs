//! The options that choose how reports look, and their process-wide value.

use std::io::IsTerminal as _;
use std::sync::OnceLock;

use clap::{Args, ColorChoice};

use crate::help;

/// Line width when standard output is not a terminal, in columns; rustfmt's default.
const PIPE_WIDTH: usize = 100;
/// Narrower terminals get this width, because tables do not shrink further.
const MIN_WIDTH: usize = 40;

static SELECTED: OnceLock<(Style, bool)> = OnceLock::new();

/// The output format of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// Text wrapped to `width` columns, optionally with ANSI colours.
    Text { width: usize, has_color: bool },
    /// GitHub Flavored Markdown.
    Markdown,
}

impl Style {
    /// The style of this run.
    pub(crate) fn selected() -> Style {
        SELECTED.get().map_or_else(|| Style::text(ColorChoice::Auto), |(style, _)| *style)
    }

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

/// Whether `--verbose` was given.
pub(crate) fn is_verbose() -> bool {
    SELECTED.get().is_some_and(|(_, is_verbose)| *is_verbose)
}

/// The options of every subcommand that prints a report.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Print all details and evidence.
    #[arg(short, long, help_heading = help::OUTPUT)]
    verbose: bool,
    /// When to use colour. `auto` uses it on a terminal, unless NO_COLOR is set.
    #[arg(long, value_name = "WHEN", default_value = "auto", help_heading = help::OUTPUT)]
    color: ColorChoice,
}

impl ReportArgs {
    /// Applies the options to this process.
    pub(crate) fn select(&self, is_markdown: bool) {
        let style = if is_markdown { Style::Markdown } else { Style::text(self.color) };
        SELECTED.get_or_init(|| (style, self.verbose));
    }
}
