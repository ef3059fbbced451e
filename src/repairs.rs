//! Repairs instrumentation defects in the inputs, and reports each repair once: in the text report
//! if there is one, and otherwise on stderr.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftlens_tracer::explain::defects::Defect;
use raftlens_tracer::format::Warning;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::model::repair::{Repairs, repair, untraced_callers};

use crate::output::note;
use crate::report::Report;
use crate::report::figures::{count, duration};

/// Most defects in a report on something else.
const DEFECTS_MAX: usize = 3;

/// The repairs and defects that have not been reported yet. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct RepairLog(Arc<Mutex<Pending>>);

#[derive(Default)]
struct Pending {
    repairs: Repairs,
    defects: Vec<Defect>,
}

impl RepairLog {
    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Repairs `traces`. Returns whether trace ids changed.
    pub(crate) fn apply(&self, traces: &mut TraceSet) -> bool {
        let repairs = &mut self.pending().repairs;
        let before: usize = repairs.truncated_ids.values().sum();
        repair(traces, repairs);
        repairs.truncated_ids.values().sum::<usize>() > before
    }

    /// Adds defects of the instrumentation to those that the next report shows.
    pub(crate) fn add_defects(&self, defects: &[Defect]) {
        self.pending().defects.extend_from_slice(defects);
    }

    /// Adds what is pending to a report. Repairs change its figures, so they belong near the top.
    pub(crate) fn render(&self, report: &mut Report) {
        let Pending { repairs, defects } = std::mem::take(&mut *self.pending());
        for note in notes(repairs) {
            report.note(note);
        }
        render_defects(report, &defects);
    }

    /// Prints the repairs that no report has shown.
    pub(crate) fn print_pending(&self) {
        let repairs = std::mem::take(&mut self.pending().repairs);
        notes(repairs).iter().for_each(|line| note!("{line}"));
    }
}

/// Adds the most frequent defects to a report, and the fix for each kind.
fn render_defects(report: &mut Report, defects: &[Defect]) {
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

fn notes(Repairs { truncated_ids, kept_open }: Repairs) -> Vec<String> {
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
