//! Repairs instrumentation defects in the inputs, and reports each repair once: in the text report
//! if there is one, and otherwise on stderr.

use std::sync::{Mutex, PoisonError};

use raftlens_tracer::explain::defects::Defect;
use raftlens_tracer::format::Warning;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::model::repair::{Repairs, repair, untraced_callers};

use crate::output::note;
use crate::report::Report;
use crate::report::figures::{count, duration};

/// Most defects in a report on something else.
const DEFECTS_MAX: usize = 3;

/// The repairs that have not been reported yet.
static PENDING: Mutex<Option<Repairs>> = Mutex::new(None);
static DEFECTS: Mutex<Vec<Defect>> = Mutex::new(Vec::new());

/// Repairs `traces`. Returns whether trace ids changed.
pub(crate) fn apply(traces: &mut TraceSet) -> bool {
    let mut pending = PENDING.lock().unwrap_or_else(PoisonError::into_inner);
    let repairs = pending.get_or_insert_default();
    let before: usize = repairs.truncated_ids.values().sum();
    repair(traces, repairs);
    repairs.truncated_ids.values().sum::<usize>() > before
}

/// Adds defects of the instrumentation to those that the next report shows.
pub(crate) fn note_defects(defects: &[Defect]) {
    DEFECTS.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(defects);
}

/// Adds the most frequent defects to a report, and the fix for each kind.
fn render_defects(report: &mut Report) {
    let defects = std::mem::take(&mut *DEFECTS.lock().unwrap_or_else(PoisonError::into_inner));
    let (listed, more) = defects.split_at(defects.len().min(DEFECTS_MAX));
    for (at, defect) in listed.iter().enumerate() {
        let times =
            if defect.count > 1 { format!(" ({} times)", defect.count) } else { String::new() };
        report.warning(format!("{}{times}: {}", defect.kind.label(), defect.description));
        if listed[..at].iter().all(|other| other.kind != defect.kind) {
            report.detail(format!("fix: {}", defect.kind.help()));
        }
    }
    if !more.is_empty() {
        let more = count(more.len(), "more instrumentation defect");
        report.note(format!("{more}; `raftlens check --trace` lists all"));
    }
}

fn take_notes() -> Vec<String> {
    let pending = PENDING.lock().unwrap_or_else(PoisonError::into_inner).take();
    let Repairs { truncated_ids, kept_open } = pending.unwrap_or_default();
    let truncated = truncated_ids.into_iter().map(|(service, spans)| {
        format!("{service} truncates trace ids to 64 bits; rejoined {}", count(spans, "span"))
    });
    let kept_open = kept_open.into_iter().map(|(name, (spans, longest_ns))| {
        format!(
            "{name} was kept open for up to {} after the response ({}), probably by a pooled \
             connection; that time is not counted",
            duration(longest_ns),
            count(spans, "span")
        )
    });
    truncated.chain(kept_open).collect()
}

/// Adds the pending repairs to a report. They change its figures, so they belong near the top.
pub(crate) fn render(report: &mut Report) {
    for note in take_notes() {
        report.note(note);
    }
    render_defects(report);
}

/// Prints the repairs that no report has shown.
pub(crate) fn print_pending() {
    take_notes().iter().for_each(|line| note!("{line}"));
}

/// Describes a warning about `traces`. Orphans that are the root span of every request are no sign
/// of an incomplete input.
pub(crate) fn describe(warning: &Warning, traces: &TraceSet) -> String {
    let services = matches!(warning, Warning::WithoutParent(_)).then(|| untraced_callers(traces));
    let Some(services) = services.flatten() else { return warning.to_string() };
    let services: Vec<_> =
        services.into_iter().map(|(service, all)| format!("{service} ({all} of {all})")).collect();
    format!(
        "every request of {} names a parent span that is not in the input: the caller is not \
         traced, or a middleware generates the parent ID",
        services.join(", ")
    )
}
