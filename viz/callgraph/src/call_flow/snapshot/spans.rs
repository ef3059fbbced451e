//! The snapshot of a chart of spans, and what has changed in a later trace.
//!
//! Other times may draw other steps, so the pictures are not compared. A drawn call must still be in the
//! trace, and a drawn step must not have a new callee that would be drawn.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::FlowGraph;
use raftlens_render::internal::{DrawnCalls, NamedCall};

use super::{Change, Snapshot, SnapshotChangeKind, VERSION, hash};

impl Snapshot {
    /// Returns the snapshot of a chart of spans, which was drawn from the text `recipe`, and stores it there.
    pub fn of_spans(graph: &mut FlowGraph, recipe: &str) -> Snapshot {
        let mut calls = *graph.annotations.calls.take().unwrap_or_default();
        for words in [&mut calls.words, &mut calls.earlier_words] {
            *words =
                std::mem::take(words).into_iter().map(|(call, text)| (call, hash(&text))).collect();
        }

        // Neither the layout of a recipe nor the paths of its inputs change the chart.
        let mut keys: BTreeMap<String, serde_json::Value> =
            toml::from_str(recipe).unwrap_or_default();
        keys.retain(|key, _| key != "trace" && key != "source");
        let digest = hash(&serde_json::to_string(&keys).unwrap_or_default());

        // The picture keeps only the calls of its own steps.
        let steps = drawn_steps(&calls);
        let mut stored = calls.clone();
        stored.recorded.retain(|call| steps.contains(&*call.0) && !calls.drawn.contains(call));

        let snapshot =
            Snapshot { digest, calls: Some(stored), version: VERSION, ..Snapshot::default() };
        snapshot.store(graph);
        Snapshot { calls: Some(calls), ..snapshot }
    }

    /// Returns the steps and calls that are gone or new in the chart of spans with the snapshot `current`.
    pub fn changes_in_trace(&self, current: &Snapshot) -> Vec<Change> {
        let Some((old, new)) = self.calls.as_ref().zip(current.calls.as_ref()) else {
            return Vec::new();
        };

        // Another recipe has other steps, whatever the trace.
        if self.digest != current.digest {
            return Vec::new();
        }

        if let Some(changes) = changes_in_stages(old, new) {
            return changes;
        }

        let steps = drawn_steps(old);
        let is_new = |call: &&NamedCall| {
            // The picture has no caller for a step some of whose calls only ran during that.
            let forms = [(*call).clone(), NamedCall(String::new(), call.1.clone())];
            steps.contains(&*call.0)
                && !forms.iter().any(|it| old.drawn.contains(it) || old.recorded.contains(it))
        };
        let gone =
            old.drawn.difference(&new.recorded).map(|call| change(SnapshotChangeKind::Gone, call));
        let added =
            new.drawn.iter().filter(is_new).map(|call| change(SnapshotChangeKind::New, call));

        // A span that has lost its place has lost its words too.
        let reworded = old
            .words
            .difference(&new.words)
            .filter(|entry| new.drawn.contains(&entry.0) && !new.earlier_words.contains(entry));
        let reworded = reworded.map(|(NamedCall(_, callee), _)| Change {
            kind: SnapshotChangeKind::Outdated,
            text: format!(
                "the source now has another note, condition, queue or field for {callee}"
            ),
        });
        gone.chain(added).chain(reworded).collect()
    }
}

/// Returns the names of the drawn steps, and the empty name of the caller of a root.
fn drawn_steps(calls: &DrawnCalls) -> BTreeSet<&str> {
    calls.drawn.iter().map(|call| call.1.as_str()).chain([""]).collect()
}

/// Returns the stages that are gone, if `old` is a picture of Raft reads of up to version 0.1.5. That lists its
/// nodes without callers. A name with a space is of a message, a group or the response, which are no steps.
fn changes_in_stages(old: &DrawnCalls, new: &DrawnCalls) -> Option<Vec<Change>> {
    let has_only_nodes = old.recorded.is_empty() && old.drawn.iter().all(|call| call.0.is_empty());
    if !has_only_nodes || new.steps_of_reads.is_empty() {
        return None;
    }

    let is_gone =
        |call: &&NamedCall| !call.1.contains(' ') && !new.steps_of_reads.contains(&call.1);
    Some(
        old.drawn
            .iter()
            .filter(is_gone)
            .map(|call| change(SnapshotChangeKind::Gone, call))
            .collect(),
    )
}

fn change(kind: SnapshotChangeKind, NamedCall(caller, callee): &NamedCall) -> Change {
    let text = match (kind == SnapshotChangeKind::New, caller.is_empty()) {
        (true, true) => format!("the trace now has {callee}"),
        (true, false) => format!("{caller} now calls {callee}"),
        (false, true) => format!("the trace no longer has {callee}"),
        (false, false) => format!("{caller} no longer calls {callee}"),
    };
    Change { kind, text }
}
