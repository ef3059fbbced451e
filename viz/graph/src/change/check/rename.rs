//! Recognizes the new name of a node that is no longer in the code.
//!
//! A DOT chart does not record the bodies of its functions, so the evidence is its edges: the new
//! function must take the place of the old one in all of them. A similar name alone proves nothing.

use std::collections::HashSet;

use super::code::{Item, SourceIndex, is_same_file};
use super::{code_name, functions, is_backed_by_code};
use crate::input::chart::Chart;

/// Least normalized Levenshtein similarity of the two names: one short word more or less.
const MIN_SIMILARITY: f64 = 0.75;

/// Returns the name and the file of the only item that can be node `node`.
pub(super) fn find(
    chart: &Chart,
    index: &SourceIndex<'_>,
    node: usize,
    found: &[Vec<Item>],
    max_hops: usize,
) -> Option<(String, String)> {
    let (owner, name) = split(code_name(&chart.boxes[node]));
    let place = chart.boxes[node].url.as_deref().and_then(|url| url.split_once("#L"));
    let has_callee = chart.arrows.iter().any(|edge| edge.from == node);
    let charted: HashSet<usize> = found.iter().flat_map(|items| functions(items)).collect();

    let source = index.source;
    let all_functions = source
        .functions
        .iter()
        .enumerate()
        .map(|(at, item)| (Item::Function(at), &item.name, item.line));
    let all_names =
        source.names.iter().enumerate().map(|(at, item)| (Item::Name(at), &item.name, item.line));

    let mut candidates = Vec::new();
    for (item, full_name, line) in all_functions.chain(all_names) {
        let (new_owner, new_name) = split(full_name);
        let is_in_place = has_callee
            && place.is_some_and(|(file, old)| {
                old.parse() == Ok(line) && is_same_file(index.file(item), file)
            });
        let is_plausible = new_name == name
            || new_owner == owner
                && (is_in_place
                    || strsim::normalized_levenshtein(name, new_name) >= MIN_SIMILARITY);
        if !is_plausible || found.iter().any(|items| items.contains(&item)) {
            continue;
        }

        let mut renamed = found.to_vec();
        renamed[node] = vec![item];
        let edges = chart
            .arrows
            .iter()
            .enumerate()
            .filter(|(_, edge)| edge.from == node || edge.to == node);
        let backed: Vec<bool> = edges
            .filter_map(|(edge, _)| {
                is_backed_by_code(chart, index, edge, max_hops, &renamed, &charted)
            })
            .collect();
        if !backed.is_empty() && !backed.contains(&false) {
            candidates.push((full_name.clone(), index.file(item).to_owned()));
        }
    }
    candidates.pop().filter(|_| candidates.is_empty())
}

/// Splits a name into its type, which may be empty, and the rest.
fn split(name: &str) -> (&str, &str) {
    name.rsplit_once("::").unwrap_or(("", name))
}
