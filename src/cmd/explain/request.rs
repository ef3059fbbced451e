//! Explains requests of any service: latency causes and critical path.

use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{
    CriticalPath, Doing, Step, last_end_ns, request_path, time_reasons, whole_path,
};
use raftlens_tracer::model::Span;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::write_duration;
use serde_json::{Value, json};

use crate::output::say;

/// Maximum number of critical path steps shown; the shortest are omitted.
const STEPS: usize = 30;
/// Maximum number of root spans reported per trace, longest first.
const ROOTS_MAX: usize = 5;
/// Maximum number of operations listed for async work after the response.
const LATE_PARTS: usize = 2;

/// The requests of one trace: usually one, plus one for each orphan span.
pub(super) struct Requests<'a> {
    assembly: &'a Assembly<'a>,
    /// Critical paths, longest first, each with its async time after the response in nanoseconds.
    all: Vec<(CriticalPath, u64)>,
}

impl<'a> Requests<'a> {
    /// Computes the critical path of each root span.
    pub(super) fn new(assembly: &'a Assembly<'a>, roots: impl Iterator<Item = usize>) -> Self {
        let mut all: Vec<_> = roots.map(|root| request_path(assembly, root)).collect();
        all.order_by_key(|(path, _)| std::cmp::Reverse(path.duration_ns()));
        Requests { assembly, all }
    }

    /// The critical path of the longest request.
    pub(super) fn longest(&self) -> Option<&CriticalPath> {
        self.all.first().map(|(path, _)| path)
    }

    /// Prints each request with its findings and critical path.
    pub(super) fn print(&self) {
        let spans = &self.assembly.traces().spans;
        if self.all.len() > 1 {
            let roots = || self.all.iter().filter_map(|(path, _)| spans.get(path.root));
            let start_ns = roots().map(|span| span.start_ns).min().unwrap_or(0);
            let ends = self.all.iter().map(|(path, _)| last_end_ns(self.assembly, path.root));
            let time = write_duration(ends.max().unwrap_or(0).saturating_sub(start_ns));
            say!("the trace took {time} and has {} beginnings:", self.all.len());
            for span in roots().take(ROOTS_MAX) {
                let after = write_duration(span.start_ns.saturating_sub(start_ns));
                let why = match span.parent_span_id {
                    Some(_) => ", whose caller was not recorded",
                    None => "",
                };
                let time = write_duration(span.duration_ns());
                say!("  {}, after {after}, for {time}{why}", span.name);
            }
            let more = self.all.len().saturating_sub(ROOTS_MAX);
            if more > 0 {
                say!("  and {more} that took less");
            }
            say!("");
        }
        for (path, outlasted_ns) in self.all.iter().take(ROOTS_MAX) {
            self.print_request(path, *outlasted_ns);
        }
    }

    /// Prints one request, largest time contributor first.
    fn print_request(&self, path: &CriticalPath, outlasted_ns: u64) {
        let Some(span) = self.assembly.traces().spans.get(path.root) else { return };
        let time = write_duration(path.duration_ns());
        say!("request {} of trace {}: {time}", span.name, span.trace_id);
        if path.duration_ns() > span.duration_ns() {
            let own = write_duration(span.duration_ns());
            say!("  {} itself ended after {own}; what it began is followed to its end", span.name);
        }
        let reasons = time_reasons(self.assembly, path.root);
        for reason in &reasons {
            say!("{:5.1} %  {}", reason.share * 100.0, reason.sentence);
            for line in &reason.evidence {
                say!("         - {line}");
            }
        }
        if reasons.is_empty() {
            say!(
                "its time is spread over many operations: no pattern, and none with a third of it"
            );
        }
        say!("");
        print_path(self.assembly, path);
        if outlasted_ns > 0 {
            let more = write_duration(outlasted_ns);
            let mut behind = whole_path(self.assembly, path.root);
            behind.steps.retain(|step| step.to_ns > span.end_ns);
            let what = late_work(self.assembly, &behind);
            say!("\nwork that it caused went on for {more} when it had ended{what}:");
            print_path(self.assembly, &behind);
        }
        say!("");
    }

    /// All requests as JSON.
    pub(super) fn as_json(&self) -> Vec<Value> {
        let request = |(path, outlasted_ns): &(CriticalPath, u64)| {
            let span = self.assembly.traces().spans.get(path.root);
            json!({
                "operation": span.map(|span| span.name.to_string()),
                "start_ns": span.map(|span| span.start_ns),
                "duration_ns": path.duration_ns(),
                "outlasted_ns": outlasted_ns,
                "has_unknown_caller": span.is_some_and(|span| span.parent_span_id.is_some()),
                "reasons": time_reasons(self.assembly, path.root),
                "critical_path": steps_as_json(self.assembly, path),
            })
        };
        self.all.iter().map(request).collect()
    }
}

/// Describes async work after the response: its first operation and the longest ones within it.
fn late_work(assembly: &Assembly<'_>, behind: &CriticalPath) -> String {
    let traces = assembly.traces();
    let ran = || behind.steps.iter().filter(|step| step.doing == Doing::Running);
    let first = ran().find(|step| step.span != behind.root).map(|step| step.span);
    let Some((at, first)) = first.and_then(|at| Some((at, traces.spans.get(at)?))) else {
        return String::new();
    };
    let mut inside: Vec<(u64, &str)> = Vec::new();
    for step in ran().filter(|step| step.span != at && step.span != behind.root) {
        let name = traces.spans.get(step.span).map_or("", |span| &*span.name);
        match inside.iter_mut().find(|(_, known)| *known == name) {
            Some((ns, _)) => *ns += step.duration_ns(),
            None => inside.push((step.duration_ns(), name)),
        }
    }
    inside.order_by_key(|(ns, _)| std::cmp::Reverse(*ns));
    let longest = inside.iter().take(LATE_PARTS);
    let longest: Vec<String> =
        longest.map(|(ns, name)| format!("{} {name}", write_duration(*ns))).collect();
    let inside = match longest.is_empty() {
        true => String::new(),
        false => format!(" ({} in it)", longest.join(", ")),
    };
    let service =
        traces.resources.get(first.resource as usize).and_then(|resource| resource.service_name());
    let service = service.map(|service| format!("{service} ")).unwrap_or_default();
    let took = write_duration(first.duration_ns());
    format!(", {service}{} for {took}{inside}", first.name)
}

pub(super) fn print_path(assembly: &Assembly<'_>, path: &CriticalPath) {
    let spans = &assembly.traces().spans;
    let resources = &assembly.traces().resources;
    let service = |span: &Span| resources.get(span.resource as usize)?.service_name();
    let home = spans.get(path.root).and_then(service);
    let name = |span: usize| {
        let Some(span) = spans.get(span) else { return String::new() };
        match service(span).filter(|other| home.is_some_and(|home| home != *other)) {
            Some(service) => format!("{service} {}", span.name),
            None => span.name.to_string(),
        }
    };
    let start = path.steps.first().map_or(0, |step| step.from_ns);
    let mut shown: Vec<usize> = (0..path.steps.len()).collect();
    let duration = |at: usize| path.steps.get(at).map_or(0, |step| step.duration_ns());
    shown.order_by_key(|at| std::cmp::Reverse(duration(*at)));
    shown.truncate(STEPS);
    shown.sort_unstable();
    say!("critical path, {} of {} steps:", shown.len(), path.steps.len());
    for step in shown.iter().filter_map(|at| path.steps.get(*at)) {
        let words = match step.doing {
            Doing::Running => name(step.span),
            Doing::HandedOver { from } => format!("{} -> {}", name(from), name(step.span)),
        };
        let at = write_duration(step.from_ns.saturating_sub(start));
        say!("  {at:>9}  {:>9}  {words}", write_duration(step.duration_ns()));
    }
}

/// The steps of a critical path as JSON.
pub(super) fn steps_as_json(assembly: &Assembly<'_>, path: &CriticalPath) -> Vec<Value> {
    let spans = &assembly.traces().spans;
    let name = |span: usize| spans.get(span).map(|span| span.name.to_string());
    let step = |step: &Step| {
        let from = match step.doing {
            Doing::Running => None,
            Doing::HandedOver { from } => name(from),
        };
        json!({
            "operation": name(step.span), "handed_over_by": from,
            "from_ns": step.from_ns, "to_ns": step.to_ns,
        })
    };
    path.steps.iter().map(step).collect()
}
