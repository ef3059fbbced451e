//! Finds the operations that a name in a hand-written chart means, without comparing it with each of them.
//!
//! An inverted index maps the letters of each spelling of an operation to that operation. It only narrows the
//! search: the rules in `names.rs` decide among its candidates, so a new spelling there needs a key here.

use std::collections::{BTreeSet, HashMap, HashSet};

use raftlens_model::internal::client_names::first_table;
use raftlens_model::internal::pod_names::workload;
use raftlens_render::internal::{is_same_service, key, route_key};

use super::contexts::Operation;
use super::names::{
    frames, is_operation, is_other_spelling, is_owner, members, short_module, short_titles,
    shortened,
};
use crate::call_tree::names::WILDCARDS;

/// Some operations, by the keys of their names.
#[derive(Debug, Default)]
pub struct NameIndex {
    by_name: HashMap<String, Vec<usize>>,
    /// By their services, modules and types.
    by_owner: HashMap<String, Vec<usize>>,
    /// The titles that a frame around any of them may have.
    frames: HashSet<String>,
}

impl NameIndex {
    pub fn new(all: &[Operation]) -> NameIndex {
        let mut index = NameIndex::default();
        for (id, operation) in all.iter().enumerate() {
            for key in name_keys(operation) {
                index.by_name.entry(key).or_default().push(id);
            }
            for key in owner_keys(operation) {
                index.by_owner.entry(key).or_default().push(id);
            }
            index.frames.extend(frames(operation).map(key).filter(|key| !key.is_empty()));
        }
        index
    }

    /// Returns the operations among `all` that a name means, in order. A wildcard stands for itself.
    pub fn find(&self, all: &[Operation], name: &str, is_exact_only: bool) -> Vec<usize> {
        let lists = lookup_keys(name).into_iter().filter_map(|key| self.by_name.get(&key));
        let candidates = BTreeSet::from_iter(lists.flatten().copied());

        let is_exact = |one: &Operation| match name.contains(WILDCARDS) {
            true => one.node.title == name || shortened(&one.node.title, 0) == name,
            false => is_operation(one, name),
        };
        let found = Vec::from_iter(candidates.iter().copied().filter(|id| is_exact(&all[*id])));
        if is_exact_only || !found.is_empty() {
            return found;
        }

        // The name of a service, a module or a type is no other spelling of an operation.
        let mut owned = self.by_owner.get(&key(name)).into_iter().flatten().map(|id| &all[*id]);
        if owned.any(|one| is_owner(one, name) || is_same_service(name, &one.service)) {
            return found;
        }
        candidates.into_iter().filter(|id| is_other_spelling(&all[*id], name)).collect()
    }

    /// Whether the title of a frame names the service, type or module of any operation.
    pub fn has_frame(&self, title: &str) -> bool {
        self.frames.contains(&key(title))
    }
}

fn name_keys(operation: &Operation) -> HashSet<String> {
    let Operation { node, site, renamed_from, table, .. } = operation;
    let function = node.identity.rsplit("::").next().unwrap_or_default();
    let names = [&node.title, &node.identity, function, operation.recorded_name(), &site.name];

    let mut keys = HashSet::from(names.map(key));
    keys.extend(renamed_from.as_deref().map(key));
    keys.extend(table.as_deref().map(key));
    keys.extend(route_key(&node.title));
    keys.extend(members(operation).map(|(owner, own)| key(owner) + &key(own)));
    keys.extend(short_titles(&node.title).map(|title| key(&title)));
    keys.insert(key(&shortened(&node.title, 0)));
    keys
}

fn owner_keys(operation: &Operation) -> HashSet<String> {
    let Operation { node, module, service, .. } = operation;
    let names = [service, workload(service), module, short_module(module)];

    let mut keys = HashSet::from(names.map(key));
    keys.extend(node.owner.iter().map(|owner| key(owner)));
    keys.extend(module.match_indices("::").map(|(end, _)| key(&module[..end])));
    keys
}

/// Returns the keys of a name as a whole, without its line, parameter or module, as a route, and as a statement.
fn lookup_keys(name: &str) -> HashSet<String> {
    let without_line = name.rsplit_once(" (line ").map_or(name, |(name, _)| name);
    let without_input = name.split('(').next().unwrap_or(name);

    let mut keys = HashSet::new();
    for name in [name, without_line, without_input] {
        keys.insert(key(name));
        keys.extend(name.rsplit_once("::").map(|(_, function)| key(function)));
    }
    keys.extend(route_key(name));
    keys.extend(name.split_once(' ').map(|(_, rest)| key(first_table(name).unwrap_or(rest))));
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation(module: &str, title: &str) -> Operation {
        let mut operation = Operation::default();
        (operation.module, operation.service) = (module.to_owned(), "depot".to_owned());
        (operation.node.title, operation.node.identity) = (title.to_owned(), title.to_owned());
        operation.node.line = Some(7);
        operation
    }

    #[test]
    fn each_spelling_finds_its_operation() {
        let mut all = vec![
            operation("depot::yard", "park_tram"),
            operation("", "PUT /trams/{id}/route"),
            operation("", "com.example.transit.timetable.Departures/ListNext"),
            operation("", "DELETE depot.db"),
        ];
        all[3].table = Some("shifts".into());
        let spellings: [&[&str]; 4] = [
            &[
                "Park tram",
                "yard::park_tram",
                "park_tram (line 7)",
                "yard_park_tram",
                "Depot park tram",
            ],
            &["/trams/:tram/route", "put /trams/<n>/route?now=1"],
            &["Departures/ListNext", "list next", "Departures list next"],
            &["DELETE shifts", "delete from Shifts where id = 1"],
        ];

        let index = NameIndex::new(&all);
        for (id, names) in spellings.iter().enumerate() {
            for name in *names {
                assert_eq!(index.find(&all, name, false), [id], "{name}");
            }
        }
    }

    #[test]
    fn a_name_is_compared_only_with_its_namesakes() {
        let all =
            Vec::from_iter((0..500).map(|number| operation("yard", &format!("step_{number}"))));
        let index = NameIndex::new(&all);

        let lists = lookup_keys("Step 42").into_iter().filter_map(|key| index.by_name.get(&key));
        assert_eq!(Vec::from_iter(lists.flatten().copied()), [42]);
    }
}
