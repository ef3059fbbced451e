//! The account that a report on logs gives of its input: the nodes, and the lines of each source.

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{DateStyle, LogReport};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_formats::internal::format::LogSource;
use raftlens_model::ArcStr;

use crate::readers::{KUBERNETES_CLIENT, UNKNOWN_PROGRAM};

/// Says how many nodes of each store have a log, and how many have metrics.
pub(super) fn counts(found: &LogReport) -> String {
    let of_store = |(store, nodes): (&ArcStr, &usize)| match &**store {
        KUBERNETES_CLIENT => count(*nodes, KUBERNETES_CLIENT),
        _ => count(*nodes, &format!("{store} node")),
    };

    // Clients come last.
    let mut stores: Vec<_> = found.nodes.iter().collect();
    stores.sort_by_key(|(store, _)| ***store == *KUBERNETES_CLIENT);
    let mut parts: Vec<String> = stores.into_iter().map(of_store).collect();
    parts.extend((found.dumps > 0).then(|| format!("metrics of {}", count(found.dumps, "node"))));
    parts.join(", ")
}

/// Lists every source with its program, its period and its lines.
pub(super) fn add_table(document: &mut Document, sources: &[LogSource]) {
    if sources.is_empty() {
        return;
    }

    let mut table = Table::new([
        ("program", Left),
        ("period", Left),
        ("used", Right),
        ("ignored", Right),
        ("unreadable", Right),
        ("source", Left),
    ]);
    let mut sources: Vec<&LogSource> = sources.iter().collect();
    sources
        .sort_by_key(|source| (!is_known(source), &source.program, &source.file, &source.labels));
    for source in sources {
        let style = if source.is_year_assumed { DateStyle::WithoutYear } else { DateStyle::Full };
        let period = source.period_ns.map(|(from_ns, to_ns)| style.time_range(from_ns, to_ns));
        table.row([
            if is_known(source) { source.program.clone() } else { UNKNOWN_PROGRAM.to_owned() },
            period.unwrap_or_else(|| "-".to_owned()),
            source.used.to_string(),
            source.ignored().to_string(),
            source.unreadable.to_string(),
            format!("{} {}", source.file, source.labels).trim_end().to_owned(),
        ]);
    }
    document.heading("lines of each source:").table(table);
}

fn is_known(source: &LogSource) -> bool {
    !["", UNKNOWN_PROGRAM].contains(&&*source.program)
}
