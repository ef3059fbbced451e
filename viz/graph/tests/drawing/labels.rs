//! Picks the words of a drawn chart, without its geometry.

/// Returns the distinct lines of text in an SVG or DOT chart that have `key`, for an inline snapshot.
#[track_caller]
pub(crate) fn labels_with(chart: &str, key: &str) -> String {
    let drawing = chart.split("<script").next().unwrap();
    let lines = drawing.split(['"', '<', '>', '\n']).flat_map(|text| text.split("\\n"));
    let mut lines = Vec::from_iter(lines.filter(|line| line.contains(key)));
    assert!(!lines.is_empty(), "no text has `{key}`:\n{drawing}");
    lines.sort_unstable();
    lines.dedup();
    lines.join("\n")
}
