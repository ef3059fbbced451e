//! Resolves chart nodes to source items by name, and computes reachability over their calls.

use std::collections::{HashMap, HashSet, VecDeque};

use crate::input::from_source::{CallKind, NameKind, SourceGraph, UnresolvedReason};

/// The source item that a node refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Item {
    /// Index in the source's functions.
    Function(usize),
    /// Index in the source's other names.
    Name(usize),
}

/// A source, indexed by name.
pub(super) struct SourceIndex<'s> {
    pub(super) source: &'s SourceGraph,
    by_name: HashMap<&'s str, Vec<Item>>,
    calls: Vec<Vec<(usize, usize)>>,
    mentions: Vec<Vec<usize>>,
    external: Vec<Vec<&'s str>>,
}

/// The items reachable from a set of functions.
pub(super) struct Reachable {
    /// Functions whose bodies are searched: the roots and their uncharted callees.
    bodies: Vec<usize>,
    items: HashSet<Item>,
}

impl Reachable {
    pub(super) fn contains(&self, item: Item) -> bool {
        self.items.contains(&item)
    }
}

impl<'s> SourceIndex<'s> {
    pub(super) fn new(source: &'s SourceGraph) -> SourceIndex<'s> {
        let mut by_name: HashMap<&str, Vec<Item>> = HashMap::new();
        for (index, function) in source.functions.iter().enumerate() {
            by_name.entry(&function.name).or_default().push(Item::Function(index));
        }
        for (index, name) in source.names.iter().enumerate() {
            by_name.entry(&name.name).or_default().push(Item::Name(index));
        }
        let count = source.functions.len();
        let (mut calls, mut mentions) = (vec![Vec::new(); count], vec![Vec::new(); count]);
        let mut external = vec![Vec::new(); count];
        for (index, call) in source.calls.iter().enumerate() {
            calls[call.from].push((call.to, index));
            // A node may also refer to the declaration.
            if let Some(declared) = call.declared.filter(|declared| *declared != call.to) {
                calls[call.from].push((declared, index));
            }
        }
        for mention in &source.mentions {
            mentions[mention.from].push(mention.to);
        }
        for call in &source.external {
            external[call.from].push(call.name.as_str());
        }
        SourceIndex { source, by_name, calls, mentions, external }
    }

    /// Resolves a node name. If types in several modules share the name, the node's owner in the
    /// chart disambiguates.
    pub(super) fn find_in(&self, name: &str, owner: &[String]) -> Vec<Item> {
        let mut found = self.find(name);
        let functions = &self.source.functions;
        let is_own = |item: &Item| {
            matches!(item, Item::Function(index)
            if functions[*index].name == name && functions[*index].owner.last() == owner.last())
        };
        if found.iter().any(is_own) {
            found.retain(|item| match item {
                Item::Function(index) => functions[*index].name != name || is_own(item),
                Item::Name(_) => true,
            });
        }
        found
    }

    /// Returns all items with this name. A trait method includes all its implementations.
    fn find(&self, name: &str) -> Vec<Item> {
        let mut found = self.by_name.get(name).cloned().unwrap_or_default();
        let Some((owner_name, short_name)) = name.rsplit_once("::") else { return found };
        let functions = &self.source.functions;
        let is_declared = found.iter().any(|item| match item {
            Item::Function(index) => functions[*index].of_trait.as_deref() == Some(owner_name),
            Item::Name(_) => false,
        });
        if is_declared {
            let is_match = |index: &usize| {
                let function = &functions[*index];
                function.of_trait.as_deref() == Some(owner_name)
                    && function.name.rsplit("::").next() == Some(short_name)
                    && function.name != name
            };
            found.extend((0..functions.len()).filter(is_match).map(Item::Function));
        }
        found
    }

    /// Returns the fields of a type, or only `field` if given.
    pub(super) fn fields(&self, owner_name: &str, field: Option<&str>) -> Vec<Item> {
        // A chart may write a field with its type.
        let field = field.map(|field| field.split_once(':').map_or(field, |(name, _)| name.trim()));
        let names = self.source.names.iter().enumerate().filter(|(_, name)| {
            name.kind == NameKind::Field
                && name
                    .name
                    .strip_prefix(owner_name)
                    .and_then(|rest| rest.strip_prefix("::"))
                    .is_some_and(|short_name| field.is_none_or(|wanted| wanted == short_name))
        });
        names.map(|(index, _)| Item::Name(index)).collect()
    }

    pub(super) fn file(&self, item: Item) -> &str {
        match item {
            Item::Function(index) => &self.source.functions[index].file,
            Item::Name(index) => &self.source.names[index].file,
        }
    }

    /// Returns the items reachable from `roots` through at most `max_hops` functions that are not
    /// `charted`.
    pub(super) fn reach(
        &self,
        roots: &[usize],
        max_hops: usize,
        charted: &HashSet<usize>,
    ) -> Reachable {
        let mut reach = Reachable { bodies: Vec::new(), items: HashSet::new() };
        let mut seen: HashSet<usize> = roots.iter().copied().collect();
        let mut queue: VecDeque<(usize, usize)> = roots.iter().map(|root| (*root, 0)).collect();
        while let Some((index, distance)) = queue.pop_front() {
            reach.bodies.push(index);
            reach.items.extend(self.mentions[index].iter().map(|name| Item::Name(*name)));
            for (next, _) in &self.calls[index] {
                reach.items.insert(Item::Function(*next));
                if distance < max_hops && !charted.contains(next) && seen.insert(*next) {
                    queue.push_back((*next, distance + 1));
                }
            }
        }
        reach
    }

    /// Whether a function calls a closure or a function pointer.
    pub(super) fn calls_value(&self, function: usize) -> bool {
        self.source
            .unresolved
            .iter()
            .any(|call| call.from == function && call.why == UnresolvedReason::Value)
    }

    /// Whether an external function with this name is called.
    pub(super) fn calls_external(&self, reach: &Reachable, name: &str) -> bool {
        reach.bodies.iter().any(|index| self.external[*index].contains(&name))
    }

    /// Returns the site of a direct, resolved call from one of `tails` to one of `heads`.
    pub(super) fn direct_call_site(&self, tails: &[usize], heads: &[usize]) -> Option<String> {
        let calls = tails.iter().flat_map(|tail| &self.calls[*tail]);
        let mut found = calls.filter(|(to, _)| heads.contains(to)).map(|(_, call)| call);
        found.find_map(|call| {
            let call = &self.source.calls[*call];
            let is_certain =
                matches!(call.kind, CallKind::Direct | CallKind::Method | CallKind::Closure);
            (is_certain && !call.is_by_name).then(|| format!("{}:{}", call.file, call.line))
        })
    }
}

/// Whether a source path and a chart path name the same file: the shorter is a suffix of the
/// longer.
pub(super) fn is_same_file(found: &str, documented: &str) -> bool {
    let parts = |path: &'_ str| -> Vec<String> {
        let parts = path.split(['/', '\\']).filter(|part| !part.is_empty() && *part != ".");
        parts.map(str::to_owned).collect()
    };
    let (found, documented) = (parts(found), parts(documented));
    let shorter = found.len().min(documented.len());
    shorter > 0 && found[found.len() - shorter..] == documented[documented.len() - shorter..]
}
