//! Formats error counts: failed executions of a node and failed traversals of an edge.

use crate::graph::flow_graph::Flowchart;

/// Suffix of the label line that reports failures of a node or edge.
const FAILED: &str = " failed";

/// Whether `line` is the failure line of an element with this failure count. User notes may have
/// the same suffix.
pub(crate) fn is_failure_line(line: &str, failures: u64) -> bool {
    failures > 0 && line.ends_with(FAILED)
}

/// Returns the graph with failure rates added to its labels; `None` if it has no failures.
pub(crate) fn with_error_rates(graph: &Flowchart) -> Option<Flowchart> {
    if !graph.has_failures() || graph.annotations.omits_counts {
        return None;
    }
    let mut labelled = graph.clone();
    for (id, node) in graph.nodes() {
        if let Some(line) = format_error_rate(graph.failures(id), node.calls) {
            labelled.node_mut(id).add_note(line);
        }
    }
    // The node already shows the rate of an edge that brings all of its calls.
    for (id, _, _, edge) in graph.edges().filter(|edge| edge.3.count != graph.node(edge.2).calls) {
        if let Some(line) = format_error_rate(graph.edge_failures(id), edge.count) {
            labelled.edge_mut(id).words.push(line);
        }
    }
    Some(labelled)
}

/// Formats an error rate such as `3% failed`. A small nonzero rate is not rounded to zero.
fn format_error_rate(failures: u64, total: u64) -> Option<String> {
    if failures == 0 {
        return None;
    }
    let percent = failures as f64 / total.max(failures) as f64 * 100.0;
    let rate = match percent {
        0.0..0.1 => "<0.1".to_owned(),
        // Report 100% only if everything failed.
        99.5..100.0 => ">99".to_owned(),
        0.1..9.95 => format!("{percent:.1}").trim_end_matches(".0").to_owned(),
        _ => format!("{percent:.0}"),
    };
    Some(format!("{rate}%{FAILED}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_rates_never_round_to_0_or_100_percent() {
        let table = [
            (0, 10, None),
            (1, 1, Some("100% failed")),
            (1, 100, Some("1% failed")),
            (3, 200, Some("1.5% failed")),
            (1, 3, Some("33% failed")),
            (1, 100_000, Some("<0.1% failed")),
            (999, 1_000, Some(">99% failed")),
            (2, 0, Some("100% failed")),
        ];
        for (failures, total, expected) in table {
            assert_eq!(
                format_error_rate(failures, total).as_deref(),
                expected,
                "{failures} of {total}"
            );
        }
    }
}
