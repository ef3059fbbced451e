//! Measures the time of a call that a finding is about, so that pictures plot what the text says.

use std::ops::Range;

use raftlens_analysis::{ComponentPart, Finding, Pattern, ReasonKind};
use raftlens_model::internal::assemble::Assembly;

/// Returns which time of its calls shows a finding. Failures, and patterns of several calls, are about
/// whole calls.
pub fn plotted_part(finding: &Finding) -> ComponentPart {
    use Pattern::{CallsInSequence, OneSlowOfMany, RepeatedCalls, Retries};
    let is_whole = finding.is_counted()
        || finding.is_on_store()
        || finding.kind == ReasonKind::OtherCalls
        || matches!(
            finding.service().pattern,
            Some(RepeatedCalls | Retries | CallsInSequence | OneSlowOfMany)
        );

    if is_whole { ComponentPart::Request } else { finding.component.part }
}

/// Returns one part of the time of the span `at`, in nanoseconds since the Unix epoch. Self time and
/// transit time may consist of several intervals; they are laid out from the start of the span.
pub fn call_time_ns(assembly: &Assembly<'_>, at: usize, part: ComponentPart) -> Range<u64> {
    let spans = &assembly.traces().spans;
    let Some(span) = spans.get(at) else { return 0..0 };

    let ns = match (part, assembly.children(at)) {
        (ComponentPart::Queue | ComponentPart::Pause, _) => {
            let sender = assembly.parent(at).or_else(|| Some(assembly.follows(at).first()?.from));
            let sent_ns = sender.map_or(span.start_ns, |sender| spans[sender].end_ns);
            return sent_ns.min(span.start_ns)..span.start_ns;
        }
        (ComponentPart::Request, _) => span.duration_ns(),
        // A difference of durations is immune to clock skew.
        (ComponentPart::Transit, [server]) => {
            span.duration_ns().saturating_sub(spans[*server].duration_ns())
        }
        (ComponentPart::Transit | ComponentPart::SelfTime, _) => assembly.self_ns(at),
    };
    span.start_ns..span.start_ns + ns
}
