//! An object around spans that has a name and times itself. Mostly it repeats what their root says; where they
//! leave most of its time open, it is their root.

use super::callees::holds_callees;
use super::record::Record;
use super::request_names::name_of;
use super::span::{Around, span};
use super::span_times::{FIRST_NS, Lasted, times};
use crate::format::builder::Builder;
use raftlens_model::Attribute;

/// Takes the object as the caller of the spans from `first` on, if it says more than they do; whether it does.
/// `inside` is what was known around those.
pub(super) fn take_as_root(
    entries: &[Attribute],
    inside: &Around,
    builder: &mut Builder,
    first: usize,
) -> bool {
    if !entries.iter().any(holds_callees) || !says_more(entries, builder, first) {
        return false;
    }
    let own: Vec<Attribute> = entries.iter().filter(|it| !holds_callees(it)).cloned().collect();
    let around = Around { is_part: true, start: None, ..inside.clone() };
    let Some((root, _)) = span(&own, &around, builder) else { return false };
    for span in builder.traces.spans[first..].iter_mut().filter(|it| it.trace_id == root.trace_id) {
        span.parent_span_id.get_or_insert(root.span_id);
    }
    builder.traces.spans.push(root);
    true
}

fn says_more(entries: &[Attribute], builder: &Builder, first: usize) -> bool {
    /// Less is what the recording itself takes.
    const LEAST_NS: u64 = 1_000_000;
    let record = Record::new(entries);
    let own = times(&record, &Around::default()).filter(|_| name_of(&record).is_some());
    let lasted_ns = own.and_then(|own| match own.lasted {
        Lasted::Known(lasted_ns) => Some(lasted_ns),
        Lasted::Until(end_ns) => end_ns.checked_sub(own.start_ns),
        Lasted::Open | Lasted::Plain { .. } => None,
    });
    let spans = &builder.traces.spans[first..];
    let (Some(lasted_ns), Some(one)) = (lasted_ns, spans.first()) else { return false };
    let (start_ns, end_ns) =
        spans.iter().fold((u64::MAX, 0), |all, it| (all.0.min(it.start_ns), all.1.max(it.end_ns)));
    // Until their unit is settled, nobody knows how long they took.
    !builder.plain_durations.is_open()
        && start_ns >= FIRST_NS
        && lasted_ns > LEAST_NS
        && end_ns.saturating_sub(start_ns) < lasted_ns / 2
        && spans.iter().all(|it| it.trace_id == one.trace_id)
        && spans.iter().any(|it| it.parent_span_id.is_none())
}
