//! The waits of one read or write, as a table that adds up to its latency.

use std::ops::Range;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::Table;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_tracer::analysis::Request;
use raftlens_views::internal::waits::{Wait, attempts, waits};

use super::bar::bar;

/// A wait gets a row from 1/N of the request on: one cell of its bar.
const ROW_DIVISOR: u64 = 20;

/// Returns the table. The parts of a wait are indented below it.
pub(super) fn table(read: &Attribution, request: &Request) -> Table {
    let axis_ns = read.start_ns..read.start_ns.saturating_add(read.duration_ns);
    let mut table = Table::new([("time", Right), ("wait", Left), ("", Left)]);
    table.preformatted();

    let least_ns = read.duration_ns / ROW_DIVISOR;
    if read.retried.is_empty() {
        add_waits(&mut table, waits(read), least_ns, &axis_ns);
    } else {
        add_attempts(&mut table, attempts(read, request), least_ns, &axis_ns);
    }

    table.row([duration(read.duration_ns), "total".to_owned()]);
    table
}

fn add_waits(table: &mut Table, waits: Vec<Wait>, least_ns: u64, axis_ns: &Range<u64>) {
    for wait in fold(waits, least_ns) {
        // A wait with one part is that part.
        let name = match &wait.parts[..] {
            [only] => format!("{}: {}", wait.name, only.name),
            _ => wait.name.to_string(),
        };
        table.row([duration(wait.ns()), name, bar(wait.periods_ns.iter().cloned(), axis_ns)]);

        let has_parts = wait.parts.len() > 1;
        for part in fold(wait.parts, least_ns).into_iter().filter(|_| has_parts) {
            let name = format!("  {} {}", duration(part.ns()), part.name);
            table.row([String::new(), name, bar(part.periods_ns.into_iter(), axis_ns)]);
        }
    }
}

/// Adds each attempt and backoff, however short. Those from `least_ns` nanoseconds on have their parts.
fn add_attempts(table: &mut Table, attempts: Vec<Wait>, least_ns: u64, axis_ns: &Range<u64>) {
    for wait in attempts {
        let (ns, periods_ns) = (wait.ns(), wait.periods_ns.iter().cloned());
        table.row([duration(ns), wait.name.to_string(), bar(periods_ns, axis_ns)]);

        // The parts of a backoff are what happened meanwhile, and do not add up to it.
        let is_backoff = !wait.name.starts_with("attempt");
        let parts = if is_backoff { wait.parts } else { fold(wait.parts, least_ns) };
        for part in parts.into_iter().filter(|_| is_backoff || ns >= least_ns) {
            let name = format!("  {} {}", duration(part.ns()), part.name);
            table.row([String::new(), name, bar(part.periods_ns.into_iter(), axis_ns)]);
        }
    }
}

/// Joins the waits that are shorter than `least_ns` nanoseconds, if there are several.
fn fold(waits: Vec<Wait>, least_ns: u64) -> Vec<Wait> {
    let is_short = |wait: &Wait| wait.ns() < least_ns;
    if waits.iter().filter(|wait| is_short(wait)).count() < 2 {
        return waits;
    }

    let (short, mut long): (Vec<Wait>, Vec<Wait>) = waits.into_iter().partition(is_short);
    long.push(Wait::joined("everything else", short));
    long
}
