//! Shows the verdict on a slow or failed request: as tags of its root span, and as its first row.

use raftlens_analysis::internal::requests::Holdup;
use raftlens_analysis::{Explanation, Place};
use raftlens_model::Attribute;
use raftlens_model::internal::stored_verdicts;

use super::builder::{BuilderBar, TraceBuilder, text};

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
    builder.draw_stage(builder.root(), row);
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
