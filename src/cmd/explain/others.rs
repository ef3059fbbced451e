//! Ranks the traces by duration, and lists the slowest when no ID is given.

use std::collections::HashMap;

use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{Attribution, is_store_work, last_end_ns};
use raftlens_tracer::model::TraceId;
use raftlens_tracer::sorting::Order as _;
use serde_json::{Value, json};

use crate::report::Align::{Left, Right};
use crate::report::figures::{duration, short_id};
use crate::report::{Report, Table};

/// Maximum number of other traces listed.
const LISTED: usize = 5;

/// A trace with the duration of its longest request.
pub(super) struct Listed {
    pub(super) id: TraceId,
    name: String,
    duration_ns: u64,
}

/// All traces, slowest first. If there are reads, other store work is ignored.
pub(super) fn by_duration(assembly: &Assembly<'_>, reads: &[Attribution]) -> Vec<Listed> {
    let spans = &assembly.traces().spans;
    let of_read = |read: &Attribution| (read.root, read.duration_ns);
    let of_root = |root: usize| {
        let start_ns = spans.get(root).map_or(0, |span| span.start_ns);
        (root, last_end_ns(assembly, root).saturating_sub(start_ns))
    };
    let others =
        assembly.roots().filter(|root| reads.is_empty() || !is_store_work(assembly, *root));
    let others = others
        .filter(|root| spans.get(*root).is_some_and(|span| span.attribute("log.event").is_none()));
    let requests = reads.iter().map(of_read).chain(others.map(of_root));
    let mut longest: HashMap<TraceId, (u64, usize)> = HashMap::new();
    for (root, duration_ns) in requests {
        let Some(span) = spans.get(root) else { continue };
        let known = longest.entry(span.trace_id).or_insert((duration_ns, root));
        if duration_ns > known.0 {
            *known = (duration_ns, root);
        }
    }
    let listed = |(id, (duration_ns, root)): (TraceId, (u64, usize))| Listed {
        id,
        name: spans.get(root).map_or_else(String::new, |span| span.name.to_string()),
        duration_ns,
    };
    let mut all: Vec<Listed> = longest.into_iter().map(listed).collect();
    all.order_by_key(|trace| (std::cmp::Reverse(trace.duration_ns), trace.id));
    all
}

/// Lists the traces that were not explained. `is_slowest` is set if the explained one was slower.
pub(super) fn render(report: &mut Report, others: &[Listed], is_slowest: bool) {
    let mut table = Table::new([("trace", Left), ("duration", Right), ("operation", Left)]);
    for Listed { id, name, duration_ns } in others.iter().take(LISTED) {
        table.row([&short_id(*id), &duration(*duration_ns), name]);
    }
    if !others.is_empty() {
        let traces = others.len() + 1;
        report.heading(match is_slowest {
            true => format!("this was the slowest of {traces} traces; next:"),
            false => {
                format!("this was an example of the first finding; the slowest of {traces} traces:")
            }
        });
        report.table(table);
    }
}

/// The other traces as JSON.
pub(super) fn as_json(others: &[Listed]) -> Vec<Value> {
    let other = |listed: &Listed| json!({"trace_id": listed.id.to_string(), "operation": listed.name, "duration_ns": listed.duration_ns});
    others.iter().map(other).collect()
}
