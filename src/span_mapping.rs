//! The option `--raft-spans`, which maps a store's own span names to the Raft span convention.

use std::sync::OnceLock;

use clap::Args;
use raftlens_tracer::explain::SpanMapping;
use raftlens_tracer::model::TraceSet;

use crate::help;

/// Set once, before a subcommand runs, and applied to every input.
static SELECTED: OnceLock<SpanMapping> = OnceLock::new();

/// The arguments of a subcommand that explains Raft reads.
#[derive(Debug, Args)]
pub(crate) struct Mapped<A: Args> {
    #[command(flatten)]
    args: A,
    /// Treat your spans as those of the Raft convention: raft.read=get,raft.apply_wait=wait_applied
    #[arg(long, value_name = "ROLE=NAME,...", help_heading = help::INPUT)]
    raft_spans: Option<SpanMapping>,
}

impl<A: Args> Mapped<A> {
    /// Applies the option to this process, and returns the other arguments.
    pub(crate) fn select(&self) -> &A {
        if let Some(mapping) = &self.raft_spans {
            SELECTED.get_or_init(|| mapping.clone());
        }
        &self.args
    }
}

/// Renames the spans and attributes that the option names.
pub(crate) fn apply(traces: &mut TraceSet) {
    if let Some(mapping) = SELECTED.get() {
        mapping.apply(traces);
    }
}
