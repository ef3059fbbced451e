//! The redaction options for reports, charts, pages and exports, and their process-wide value.

use std::sync::OnceLock;

use clap::Args;
use raftlens_tracer::redact::Redaction;

use crate::args::help;

/// Set once, before a subcommand runs, so that no input or message can bypass it. Like a logger, it
/// is process-wide because any code may print a diagnostic.
static SELECTED: OnceLock<Redaction> = OnceLock::new();

/// The options of a subcommand whose output is meant for sharing.
#[derive(Debug, Args)]
pub(crate) struct RedactionArgs {
    /// Show passwords, tokens, cookies and API keys instead of REDACTED.
    #[arg(long, help_heading = help::OUTPUT)]
    no_redact: bool,
    /// Replace the literals and comments of SQL statements by `?`.
    #[arg(long, help_heading = help::OUTPUT)]
    mask_sql: bool,
}

impl RedactionArgs {
    /// Applies the options to this process.
    pub(crate) fn select(&self) {
        let secrets = if self.no_redact { Redaction::NONE } else { Redaction::SECRETS };
        SELECTED.get_or_init(|| if self.mask_sql { secrets.with_sql_literals() } else { secrets });
    }

    /// Whether they ask for more than the default, which then also applies to a copy.
    pub(crate) fn masks_sql(&self) -> bool {
        self.mask_sql
    }
}

/// Returns what this run redacts: secrets, unless its options say otherwise.
pub(crate) fn selected() -> Redaction {
    SELECTED.get().copied().unwrap_or_default()
}

/// Returns the default options of a chart of inputs, which were redacted as they were read.
pub(crate) fn span_options() -> raftlens_viz::Options {
    raftlens_viz::Options { redaction: Redaction::NONE, ..Default::default() }
}
