//! The span tree of one request as a table, with a bar on the request's time axis.

use raftlens_analysis::internal::attribution::CriticalPath;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::Table;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::model::Span;
use raftlens_views::internal::request_view::{RequestView, TreeOptions, ViewRow};
use unicode_width::UnicodeWidthStr as _;

use super::bar::bar;
use crate::output::columns::truncate_among;

/// Maximum number of spans shown, without and with `--verbose`.
const MAX_ROWS: [usize; 2] = [16, 500];
/// Widths in columns, so that a row fits into 100. The column `critical` takes its width from the names.
const NAME_WIDTH: usize = 56;
const CRITICAL_WIDTH: usize = 10;
/// The indentation leaves at least this many columns for a name and its suffix.
const MIN_NAME_WIDTH: usize = 26;

/// Returns the tree of the request with this critical path, on a time axis up to `end_ns`.
/// `shows_critical` is false for the waits of a Raft request, which are its critical path.
pub(super) fn table(
    assembly: &Assembly<'_>,
    path: &CriticalPath,
    end_ns: u64,
    is_verbose: bool,
    shows_critical: bool,
) -> Table {
    let options = TreeOptions {
        duration_ns: path.duration_ns(),
        max_rows: MAX_ROWS[usize::from(is_verbose)],
        is_verbose,
    };
    let RequestView { rows, time_ns, .. } = RequestView::of_path(assembly, path, options);
    let axis_ns = time_ns.start..end_ns.max(time_ns.start.saturating_add(1));

    // Without parallel work, the time on the critical path is the self time.
    let has_critical =
        shows_critical && rows.iter().any(|row| duration(row.self_ns) != duration(row.critical_ns));
    let width = if has_critical { NAME_WIDTH - CRITICAL_WIDTH } else { NAME_WIDTH };
    let mut columns = vec![("total", Right), ("self", Right), ("span", Left), ("", Left)];
    if has_critical {
        columns.insert(2, ("critical", Right));
    }

    // A deep tree gets narrower levels, so that its structure stays visible.
    let depth = rows.iter().map(|row| row.is_last.len()).max().unwrap_or(0);
    let level_width = ((width - MIN_NAME_WIDTH) / depth.max(1)).clamp(1, 3);

    let mut table = Table::new(columns);
    table.preformatted();
    let names: Vec<&str> = rows.iter().map(|row| &*row.name).collect();
    for row in &rows {
        let mut cells = vec![duration(row.total_ns), duration(row.self_ns)];
        if has_critical {
            cells.push(if row.critical_ns == 0 {
                "-".to_owned()
            } else {
                duration(row.critical_ns)
            });
        }

        // The self times of hidden parallel spans would exceed the total beside them.
        if has_critical && row.is_collapsed {
            cells[1].clear();
        }

        let prefix = branches(&row.is_last, level_width, width - MIN_NAME_WIDTH);
        cells.push(name(prefix, row, &names, if is_verbose { usize::MAX } else { width }));
        cells.push(bar(row.bars.iter().map(|bar| bar.time_ns.clone()), &axis_ns));
        table.row(cells);
    }
    table
}

/// The service and operation of a span: `shop SELECT items`.
pub(super) fn label(assembly: &Assembly<'_>, span: &Span) -> String {
    let resource = assembly.traces().resources.get(span.resource as usize);
    let service = resource.and_then(|resource| resource.service_name()).unwrap_or("");
    format!("{service} {}", span.operation()).trim().to_owned()
}

/// Returns the name of a row after its branches, in about `width` columns.
fn name(prefix: String, row: &ViewRow, names: &[&str], width: usize) -> String {
    let room = width.saturating_sub(prefix.width() + row.suffix.width()).max(MIN_NAME_WIDTH / 3);
    prefix + &truncate_among(&row.name, names, room) + &row.suffix
}

/// The lines that connect a row to its ancestors. Each level takes `level_width` columns, and all of them
/// at most `max_width`.
fn branches(is_last: &[bool], level_width: usize, max_width: usize) -> String {
    let Some((own, above)) = is_last.split_last() else { return String::new() };

    let mut lines = String::new();
    for is_last in above.iter().take(max_width / level_width) {
        lines += &format!("{:level_width$}", if *is_last { ' ' } else { '│' });
    }
    lines + if *own { "└─ " } else { "├─ " }
}
