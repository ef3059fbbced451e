//! Gives the nodes of a chart labels that are short and differ from each other.

use std::collections::HashMap;

use raftlens_source::internal::cfg::ConditionId;

use super::program::{Program, ProgramNode};

/// Returns the labels for `node`, from the shortest to the most specific. `caller` is the function that
/// it is drawn below, and `line` the line that it links to. `edge_cfg` is the condition on its edge.
pub(super) fn candidates(
    program: &Program<'_>,
    node: &ProgramNode,
    caller: Option<usize>,
    name: String,
    line: u32,
    edge_cfg: Option<ConditionId>,
) -> Vec<String> {
    let (functions, mut labels) = (&program.model.graph.functions, Vec::new());
    if let ProgramNode::Function(index) = node {
        let function = &functions[*index];
        // The type is named where it changes.
        if caller.is_some_and(|caller| functions[caller].owner == function.owner) {
            labels.push(function.short_name().to_owned());
        }
        labels.push(name.clone());
        let modules: Vec<&str> = function.module.split("::").collect();
        labels.extend(
            (0..modules.len())
                .rev()
                .take(2)
                .map(|first| format!("{}::{name}", modules[first..].join("::"))),
        );
        labels.extend(function.of_trait.iter().map(|of_trait| format!("{name} ({of_trait})")));
        let condition = program.outline(*index).condition;
        if condition.is_some() && condition == edge_cfg {
            // The edge already tells the variants apart.
            return labels;
        }
        labels.extend(condition.map(|id| format!("{name} {}", program.condition_label(id))));
        labels.push(format!("{}::{name}", function.module));
    } else {
        labels.push(name.clone());
    }
    // The frames tell apart the places that return one variant.
    if !matches!(node, ProgramNode::Returned(..)) {
        labels.push(format!("{name} (line {line})"));
    }
    labels
}

/// Chooses for each node its first label that no other node could have, or else numbers it.
pub(super) fn choose(candidates: &[Vec<String>]) -> Vec<String> {
    let mut levels = vec![0; candidates.len()];
    loop {
        let mut holders: HashMap<&str, Vec<usize>> = HashMap::new();
        for (node, labels) in candidates.iter().enumerate() {
            holders.entry(&labels[levels[node]]).or_default().push(node);
        }
        let clashing = holders.values().filter(|nodes| nodes.len() > 1).flatten();
        let refinable: Vec<usize> =
            clashing.copied().filter(|node| levels[*node] + 1 < candidates[*node].len()).collect();
        if refinable.is_empty() {
            let label = |(node, labels): (usize, &Vec<String>)| match &holders
                [labels[levels[node]].as_str()][..]
            {
                [_] => labels[levels[node]].clone(),
                _ if labels.len() == 1 => labels[0].clone(),
                several => {
                    format!("{} #{}", labels[0], several.partition_point(|other| *other <= node))
                }
            };
            return candidates.iter().enumerate().map(label).collect();
        }
        refinable.into_iter().for_each(|node| levels[node] += 1);
    }
}

/// Returns the name of the function or type that a node of a call tree stands for.
pub(super) fn base_name(identity: &str) -> &str {
    identity.split(" #").next().unwrap_or(identity)
}
