//! The waits of one read or write, as a table that adds up to its latency.

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::Table;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_views::internal::waits::{Wait, waits};

use super::bar::bar;

/// A wait gets a row from 1/N of the request on: one cell of its bar.
const ROW_DIVISOR: u64 = 20;

/// Returns the table. The parts of a wait are indented below it.
pub(super) fn table(read: &Attribution) -> Table {
    let axis_ns = read.start_ns..read.start_ns.saturating_add(read.duration_ns);
    let mut table = Table::new([("time", Right), ("wait", Left), ("", Left)]);
    table.preformatted();

    let least_ns = read.duration_ns / ROW_DIVISOR;
    for wait in fold(waits(read), least_ns) {
        // A wait with one part is that part.
        let name = match &wait.parts[..] {
            [only] => format!("{}: {}", wait.name, only.name),
            _ => wait.name.to_owned(),
        };
        table.row([duration(wait.ns()), name, bar(wait.periods_ns.iter().cloned(), &axis_ns)]);

        let has_parts = wait.parts.len() > 1;
        for part in fold(wait.parts, least_ns).into_iter().filter(|_| has_parts) {
            let name = format!("  {} {}", duration(part.ns()), part.name);
            table.row([String::new(), name, bar(part.periods_ns.into_iter(), &axis_ns)]);
        }
    }

    table.row([duration(read.duration_ns), "total".to_owned()]);
    table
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
