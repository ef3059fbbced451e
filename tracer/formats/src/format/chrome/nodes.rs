//! Maps the nodes that spans refer to onto the processes of an output file.

use std::collections::HashMap;

use super::NODE_KEYS;
use super::lanes::Parents;
use super::value::label;
use raftlens_model::{Attribute, TraceSet, find};

/// A node: a resource, or a part of one that span attributes distinguish.
pub(super) struct Node {
    /// Index of the resource.
    pub(super) resource: u32,
    /// The display name, unique within a file.
    pub(super) name: String,
}

/// The nodes of a set, and for each span the index of its node.
pub(super) fn nodes(traces: &TraceSet, parents: &Parents) -> (Vec<Node>, Vec<usize>) {
    let labels = labels(traces, parents);
    let mut nodes: Vec<Node> = Vec::new();
    let mut indexes = HashMap::new();
    let mut names = HashMap::new();
    let mut node_of = Vec::with_capacity(traces.spans.len());
    for (span, label) in traces.spans.iter().zip(labels) {
        let next = nodes.len();
        let node = *indexes.entry((span.resource, label.clone())).or_insert(next);
        if node == next {
            let name = unused(name_of(traces, span.resource, label.as_deref()), &mut names);
            nodes.push(Node { resource: span.resource, name });
        }
        node_of.push(node);
    }
    (nodes, node_of)
}

/// Returns each span's node label, inherited if necessary from the nearest ancestor in the same
/// resource.
fn labels(traces: &TraceSet, parents: &Parents) -> Vec<Option<String>> {
    let spans = &traces.spans;
    let mut labels: Vec<Option<Option<String>>> = vec![None; spans.len()];
    for first in 0..spans.len() {
        let mut path = Vec::new();
        let mut at = first;
        let found = loop {
            if let Some(known) = &labels[at] {
                break known.clone();
            }
            path.push(at);
            if let Some(own) = node_label(&spans[at].attributes) {
                break Some(own);
            }
            let parent = parents.parent(at).filter(|parent| {
                parents.is_rooted(at) && spans[*parent].resource == spans[at].resource
            });
            match parent {
                Some(parent) => at = parent,
                None => break None,
            }
        };
        for span in path {
            labels[span] = Some(found.clone());
        }
    }
    labels.into_iter().map(Option::flatten).collect()
}

fn node_label(attributes: &[Attribute]) -> Option<String> {
    NODE_KEYS.iter().find_map(|(key, before)| {
        let text = label(find(attributes, key)?)?;
        Some(format!("{before}{text}"))
    })
}

fn name_of(traces: &TraceSet, resource: u32, of_span: Option<&str>) -> String {
    let resource = traces.resources.get(resource as usize);
    let service =
        resource.and_then(|resource| resource.service_name()).unwrap_or("unknown-service");
    let of_resource = resource.and_then(|resource| node_label(&resource.attributes));
    let parts = [Some(service), of_resource.as_deref(), of_span];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// Returns `name`, with a numeric suffix if it is taken.
fn unused(name: String, taken: &mut HashMap<String, usize>) -> String {
    let mut number = taken.get(&name).copied().unwrap_or(0);
    loop {
        number += 1;
        let candidate = if number == 1 { name.clone() } else { format!("{name} ({number})") };
        if number == 1 || !taken.contains_key(&candidate) {
            // Reserve the candidate too, since a later node may have that name.
            taken.insert(candidate.clone(), 1);
            taken.insert(name, number);
            return candidate;
        }
    }
}
