//! Recognizes the new name of a node that is no longer in the code.
//!
//! A chart does not record the bodies of its functions, so the evidence is its edges: the new function must
//! take the place of the old one in all of them. A similar name alone proves nothing.

use super::code::{Item, functions, is_same_file};
use super::in_code::InCode;

/// Least normalized Levenshtein similarity of the two names: one short word more or less.
const MIN_SIMILARITY: f64 = 0.75;

impl InCode<'_> {
    /// Returns the name and the file of the only item that can be the node with the name `path`.
    pub(super) fn new_name(&self, node: usize, path: &str) -> Option<(String, String)> {
        let (owner, name) = split(path);
        let url = self.chart.chart.nodes[node].url.as_deref();
        let has_callee = self.chart.edges.iter().any(|edge| edge.from == node);
        let linked = url.and_then(|url| url.split_once("#L")).filter(|_| has_callee);

        let mut candidates = Vec::new();
        for item in self.code.items() {
            let (new_owner, new_name) = split(self.code.name(item));
            let (file, line) = self.code.place(item);

            let is_in_place =
                || linked.is_some_and(|it| it.1.parse() == Ok(line) && is_same_file(file, it.0));
            let is_plausible = new_name == name
                || (new_owner == owner || owner.is_empty())
                    && (is_similar(name, new_name) || is_in_place());
            if is_plausible && self.can_replace(node, item) {
                // A name without its type stays so.
                let new_name = if owner.is_empty() { new_name } else { self.code.name(item) };
                candidates.push((new_name.to_owned(), file.to_owned()));
            }
        }
        candidates.pop().filter(|_| candidates.is_empty())
    }

    /// Whether an item is not drawn yet, and has the calls of all edges of a node that can be checked.
    fn can_replace(&self, node: usize, item: Item) -> bool {
        if self.matches.iter().any(|found| found.is_certain() && found.items.contains(&item)) {
            return false;
        }
        let items = |end: usize| match &self.matches[end] {
            _ if end == node => vec![item],
            found if found.steps.len() == 1 => found.items.clone(),
            _ => Vec::new(),
        };

        let mut count = 0;
        for edge in self.chart.edges.iter().filter(|edge| edge.from == node || edge.to == node) {
            let (tails, heads) = (functions(&items(edge.from)), items(edge.to));
            if !edge.meaning.is_solid() || tails.is_empty() || heads.is_empty() {
                continue;
            }
            if !self.code.uses(&self.code.below(&tails, self.through, &self.drawn), &heads) {
                return false;
            }
            count += 1;
        }
        count > 0
    }
}

fn is_similar(name: &str, other: &str) -> bool {
    // The lengths rule out most names at no cost.
    let [shorter, longer] = [name.len().min(other.len()), name.len().max(other.len())];
    shorter as f64 >= longer as f64 * MIN_SIMILARITY
        && strsim::normalized_levenshtein(name, other) >= MIN_SIMILARITY
}

/// Splits a name into its type, which may be empty, and the rest.
fn split(name: &str) -> (&str, &str) {
    name.rsplit_once("::").unwrap_or(("", name))
}
