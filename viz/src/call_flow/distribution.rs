//! Collects the latencies of the calls that a finding affects, and of the others.

use std::collections::HashSet;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;
use raftlens_render::internal::{Distribution, PlotKind, Sample, Series};
use raftlens_tracer::analysis::{ComponentPart, Finding, Predicate, Test};
use raftlens_tracer::model::{Attribute, TraceId, Value, find};
use raftlens_views::internal::incident::{call_time_ns, plotted_part};

/// Minimum number of calls for a plot; fewer have no distribution.
const MIN_SAMPLES: usize = 10;
/// Bounds the search for the root span of a call, so that a deep trace takes linear time.
const MAX_DEPTH: usize = 64;

/// Measures the time of a call that a finding is about: its self time, its transit time, its queue
/// wait, or else its duration.
pub(super) fn measure(finding: &Finding, assembly: &Assembly<'_>, at: usize) -> Sample {
    let time_ns = call_time_ns(assembly, at, plotted_part(finding));
    let start_ns = assembly.traces().spans[at].start_ns;
    Sample { start_ns, duration_ns: time_ns.end - time_ns.start }
}

/// Splits samples into two named groups: the others, then the affected ones. Returns `None` if they
/// are too few.
pub(super) fn split(
    title: String,
    kind: PlotKind,
    names: [String; 2],
    samples: impl Iterator<Item = (Sample, bool)>,
) -> Option<Distribution> {
    let mut series = names.map(|name| Series { name, samples: Vec::new() });
    samples.for_each(|(sample, is_affected)| series[usize::from(is_affected)].samples.push(sample));
    let count: usize = series.iter().map(|series| series.samples.len()).sum();
    (count >= MIN_SAMPLES).then_some(Distribution { title, kind, series })
}

/// Names what [`measure`] measures.
pub(super) fn title(finding: &Finding) -> String {
    match (finding.component.to_string(), plotted_part(finding)) {
        (name, _) if name.is_empty() => "request latency".to_owned(),
        (name, ComponentPart::Queue) => format!("queue wait before {name}"),
        (name, ComponentPart::Transit) => format!("transit time of {name}"),
        (name, ComponentPart::SelfTime) if finding.component.backend.is_none() => {
            format!("self time of {name}")
        }
        (name, _) => format!("latency of {name}"),
    }
}

/// A call that a finding names, with what may set it apart.
pub(super) struct Call {
    sample: Sample,
    has_failed: bool,
    /// Whether the finding's predicate holds for it, and for any span of its trace.
    has_predicate: bool,
    trace_has_predicate: bool,
    /// Whether its request started in the finding's window.
    is_in_window: bool,
}

/// Measures the spans `named`.
pub(super) fn calls(finding: &Finding, assembly: &Assembly<'_>, named: &[usize]) -> Vec<Call> {
    let spans = &assembly.traces().spans;
    let test = |at: usize| test(finding.service().predicate.as_ref()?, assembly, at);
    let with_predicate: HashSet<TraceId> = (0..spans.len())
        .filter(|at| test(*at) == Some(true))
        .map(|at| spans[at].trace_id)
        .collect();

    let call = |&at: &usize| {
        let trace_has_predicate = with_predicate.contains(&spans[at].trace_id);
        let of_callee = || assembly.children(at).iter().find_map(|child| test(*child));
        let is_in_window = finding.service().window.is_some_and(|window| {
            let callers = std::iter::successors(Some(at), |at| assembly.parent(*at));
            let root = callers.take(MAX_DEPTH).last().unwrap_or(at);
            (window.since_ns..=window.until_ns.unwrap_or(u64::MAX)).contains(&spans[root].start_ns)
        });
        Call {
            sample: measure(finding, assembly, at),
            has_failed: spans[at].has_failed(),
            has_predicate: test(at).or_else(of_callee).unwrap_or(trace_has_predicate),
            trace_has_predicate,
            is_in_window,
        }
    };
    named.iter().map(call).collect()
}

/// Returns the distribution of `calls`, for a finding that sets some of them apart: by failure, by an
/// attribute such as an instance or a version, or by time.
pub(super) fn of_calls(finding: &Finding, calls: &[Call]) -> Option<Distribution> {
    let title = title(finding);
    let by = |kind, names: [&str; 2], is_affected: fn(&Call) -> bool| {
        let samples = calls.iter().map(|call| (call.sample, is_affected(call)));
        let found = split(title.clone(), kind, names.map(str::to_owned), samples);
        found.filter(|found| found.series.iter().all(|series| !series.samples.is_empty()))
    };
    if finding.is_counted() {
        return by(PlotKind::OverTime, ["succeeded", "failed"], |call| call.has_failed);
    }

    let by_predicate = finding.service().predicate.as_ref().and_then(|predicate| {
        let kind = if finding.service().window.is_some() {
            PlotKind::OverTime
        } else {
            PlotKind::Histograms
        };
        let names = ["others", &predicate.to_string()];
        // The same key may have another value on the call than on the request's root.
        by(kind, names, |call| call.has_predicate)
            .or_else(|| by(kind, names, |call| call.trace_has_predicate))
    });
    by_predicate.or_else(|| {
        let window = finding.service().window?;
        let others = if window.until_ns.is_some() { "other times" } else { "before" };
        by(PlotKind::OverTime, [others, &window.to_string()], |call| call.is_in_window)
    })
}

/// Evaluates a predicate on a span and its resource; `None` if neither has the attribute.
fn test(predicate: &Predicate, assembly: &Assembly<'_>, at: usize) -> Option<bool> {
    let traces = assembly.traces();
    let span = &traces.spans[at];
    let resource = traces
        .resources
        .get(span.resource as usize)
        .map_or(&[][..], |resource| &resource.attributes);
    let value = find(&span.attributes, &predicate.key).or_else(|| find(resource, &predicate.key));
    let number = |value: &Value| match value {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        _ => value.as_str()?.parse().ok(),
    };
    match (&predicate.test, value) {
        (Test::Equals(text), Some(Value::Str(value))) => Some(**value == **text),
        (Test::Equals(text), Some(Value::Bool(value))) => Some(value.to_string() == *text),
        (Test::Equals(text), Some(value)) => Some(number(value)? == text.parse::<f64>().ok()?),
        (Test::Equals(text), None) if predicate.key == "host" => {
            span.attributes.iter().find_map(url_authority).map(|authority| authority == text)
        }
        (Test::AtLeast(limit), value) => Some(number(value?)? >= *limit),
        (Test::Below(limit), value) => Some(number(value?)? < *limit),
        (Test::Equals(_), None) => None,
    }
}

/// Returns the host and port of an attribute that is a URL.
fn url_authority(attribute: &Attribute) -> Option<&str> {
    attribute.value.as_str()?.split_once("://")?.1.split(['/', '?']).next()
}
