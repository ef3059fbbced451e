//! Shows the verdict on a slow or failed request: as tags of its root span, and as its first row.

use raftlens_analysis::internal::requests::Holdup;
use raftlens_analysis::{Cause, Explanation, MissedWrite, Place};
use raftlens_model::Attribute;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::stored_verdicts;

use super::builder::{BuilderBar, TraceBuilder, text};
use super::read::link;

/// Returns the tags of the root span. Those that only programs read come last.
pub(super) fn tags(explanation: &Explanation, label: Option<&'static str>) -> Vec<Attribute> {
    let mut tags = Vec::from_iter(label.map(|label| text(stored_verdicts::CAUSE, label)));
    tags.push(text(stored_verdicts::DETAIL, explanation.headline.as_str()));
    tags.extend(evidence(stored_verdicts::EVIDENCE, explanation));
    tags.push(text("cause.next_step", explanation.help));
    tags.push(text(stored_verdicts::AT_FAULT, serde_json::json!(explanation.at_fault).to_string()));

    // One fault can look different to each request, as apply lag does to a leader and to a follower.
    if label != Some(explanation.label) {
        tags.push(text(stored_verdicts::LABEL, explanation.label));
    }
    tags
}

/// Draws the cause as the first row. It gets the first microsecond, so that it adds little to a
/// viewer's statistics.
///
/// The row is on a store at fault, or else on the `own` store of the request, as for a link. Its
/// name has no place, so there are only as many names as causes and holdups.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    explanation: &Explanation,
    label: &'static str,
    own: Option<i64>,
) {
    let at_fault = || explanation.at_fault.iter().filter_map(Place::store_id);
    let store = at_fault().find(|store| Some(*store) == own).or(at_fault().min()).or(own);

    let name = explanation.holdup().map_or(explanation.cause.traced_name(), Holdup::name);
    let mut row = BuilderBar::new(format!("cause: {name}"), store, (0, 0));

    row.attributes.push(text(stored_verdicts::CAUSE, label));
    row.attributes.push(text("detail", explanation.headline.as_str()));
    row.attributes.extend(evidence("evidence.", explanation));
    row.attributes.push(text("next_step", explanation.help));
    for (number, other) in (1..).zip(&explanation.others) {
        let (lost, headline) = (write_duration(other.lost_ns), &other.explanation.headline);
        row.attributes.push(text(format!("other_cause.{number}"), format!("{lost}: {headline}")));
    }
    builder.draw_stage(builder.root(), row);
}

/// Draws a read's violation of linearizability as its first rows: the write that it lacks, and how it was served.
pub(super) fn draw_missed_write(builder: &mut TraceBuilder<'_, '_>, missed: &MissedWrite) {
    let (cause, write) = (Cause::LinearizabilityViolation, &missed.write);
    let mut row = BuilderBar::new(format!("cause: {}", cause.name()), Some(missed.store), (0, 0));
    row.attributes.push(text(stored_verdicts::CAUSE, cause.as_str()));
    row.attributes.push(text("detail", missed.headline()));
    row.attributes.extend(
        (1..).zip(missed.evidence()).map(|(at, line)| text(format!("evidence.{at}"), line)),
    );
    row.attributes.push(text("next_step", cause.next_step()));
    let row = builder.draw_stage(builder.root(), row);

    let earlier = match missed.gap_ns() {
        0 => "just before".to_owned(),
        ns => format!("{} before", write_duration(ns)),
    };
    let mut acknowledged = BuilderBar::new(
        format!("acknowledged index {} {earlier}", write.index),
        Some(write.store),
        (0, 0),
    );
    acknowledged.links.push(link((write.trace_id, write.span_id), "missed_write"));
    builder.draw_stage(row, acknowledged);

    let lease = if missed.lease.is_some() { " under a lease" } else { "" };
    let served = format!("served at index {}{lease}", missed.applied_index);
    builder.draw_stage(row, BuilderBar::new(served, Some(missed.store), (0, 0)));
}

/// Returns a numbered attribute for each line of evidence.
fn evidence<'a>(
    prefix: &'a str,
    explanation: &'a Explanation,
) -> impl Iterator<Item = Attribute> + 'a {
    // Viewers sort by key, and `10` sorts before `2`.
    let digits = explanation.evidence.len().to_string().len();
    let lines = (1..).zip(&explanation.evidence);
    lines.map(move |(number, line)| text(format!("{prefix}{number:0digits$}"), line.as_str()))
}
