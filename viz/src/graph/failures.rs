//! Formats error counts: failed executions of a node and failed traversals of an edge.

use crate::graph::flow_graph::FlowGraph;

/// Suffix of the label line that reports failures of a node or edge.
const FAILED: &str = " failed";

/// Whether `line` is the failure line of an element with this failure count. User notes may have
/// the same suffix.
pub(crate) fn is_told_by(line: &str, failures: u64) -> bool {
    failures > 0 && line.ends_with(FAILED)
}

/// Returns the graph with failure rates added to its labels; `None` if it has no failures.
pub(crate) fn written(graph: &FlowGraph) -> Option<FlowGraph> {
    if !graph.has_failures() {
        return None;
    }
    let mut written = graph.clone();
    for (id, flow_box) in graph.nodes() {
        if let Some(words) = words(graph.failures(id), flow_box.calls) {
            let note = &mut written.flow_box_mut(id).note;
            *note = Some(match note.take() {
                Some(note) => format!("{note}\n{words}"),
                None => words,
            });
        }
    }
    for (id, .., arrow) in graph.edges() {
        if let Some(words) = words(graph.edge_failures(id), arrow.count) {
            written.arrow_mut(id).words.push(words);
        }
    }
    Some(written)
}

/// Formats an error rate such as `3 % failed`. A small nonzero rate is not rounded to zero.
fn words(failures: u64, all: u64) -> Option<String> {
    if failures == 0 {
        return None;
    }
    let percent = failures as f64 / all.max(failures) as f64 * 100.0;
    let share = match percent {
        0.0..0.1 => "under 0.1".to_owned(),
        // Report 100% only if everything failed.
        99.5..100.0 => "over 99".to_owned(),
        0.1..9.95 => format!("{percent:.1}").trim_end_matches(".0").to_owned(),
        _ => format!("{percent:.0}"),
    };
    Some(format!("{share} %{FAILED}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_short_and_never_round_to_none_or_all() {
        let table = [
            (0, 10, None),
            (1, 1, Some("100 % failed")),
            (1, 100, Some("1 % failed")),
            (3, 200, Some("1.5 % failed")),
            (1, 3, Some("33 % failed")),
            (1, 100_000, Some("under 0.1 % failed")),
            (999, 1_000, Some("over 99 % failed")),
            (2, 0, Some("100 % failed")),
        ];
        for (failures, all, expected) in table {
            assert_eq!(words(failures, all).as_deref(), expected, "{failures} of {all}");
        }
    }
}
