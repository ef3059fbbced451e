//! Indexes a source by name, and follows its calls in both directions.

use std::collections::{HashMap, HashSet, VecDeque};
use std::path::PathBuf;

use raftlens_callgraph::SourceGraph;
use raftlens_callgraph::internal::{find_data, find_functions};
use raftlens_render::internal::{has_same_words, letters};
use raftlens_source::internal::outline::Outlines;
use raftlens_source::{Call, NameKind, Unresolved};

use crate::names::last_segment;

/// An item of the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Item {
    /// An index into its functions.
    Function(usize),
    /// An index into its types, variants, fields and constants.
    Name(usize),
}

/// A source, indexed by name and by function.
pub(crate) struct Code<'s> {
    pub(super) graph: &'s SourceGraph,
    pub(super) outlines: &'s Outlines,
    /// The files and directories that it was read from, if they are known.
    pub(super) paths: &'s [PathBuf],
    /// By the letters of their names, with and without their types.
    by_letters: HashMap<String, Vec<Item>>,
    pub(super) bodies: Vec<CodeBody<'s>>,
}

/// What one function uses, and what uses it.
#[derive(Clone, Default)]
pub(super) struct CodeBody<'s> {
    /// Each callee with its call. A call through a trait also goes to the declaration.
    pub(super) calls: Vec<(usize, &'s Call)>,
    pub(super) callers: Vec<&'s Call>,
    pub(super) mentions: Vec<usize>,
    pub(super) external: Vec<&'s str>,
    pub(super) unresolved: Vec<&'s Unresolved>,
}

impl<'s> Code<'s> {
    pub(super) fn new(graph: &'s SourceGraph, outlines: &'s Outlines) -> Code<'s> {
        let mut bodies = vec![CodeBody::default(); graph.functions.len()];
        for call in &graph.calls {
            let declared = call.declared.filter(|declared| *declared != call.to);
            for callee in [call.to].into_iter().chain(declared) {
                bodies[call.from].calls.push((callee, call));
                bodies[callee].callers.push(call);
            }
        }
        graph.mentions.iter().for_each(|it| bodies[it.from].mentions.push(it.to));
        graph.external.iter().for_each(|it| bodies[it.from].external.push(&it.name));
        graph.unresolved.iter().for_each(|it| bodies[it.from].unresolved.push(it));

        let mut code = Code { graph, outlines, paths: &[], by_letters: HashMap::new(), bodies };
        for item in code.items() {
            let name = code.name(item);
            let keys = [name, last_segment(name)].map(|name| String::from_iter(letters(name)));
            for key in HashSet::from(keys) {
                code.by_letters.entry(key).or_default().push(item);
            }
        }
        code
    }

    pub(super) fn items(&self) -> impl Iterator<Item = Item> + use<> {
        let functions = (0..self.graph.functions.len()).map(Item::Function);
        functions.chain((0..self.graph.names.len()).map(Item::Name))
    }

    pub(super) fn name(&self, item: Item) -> &'s str {
        match item {
            Item::Function(index) => &self.graph.functions[index].name,
            Item::Name(index) => &self.graph.names[index].name,
        }
    }

    /// Returns the file and the line of an item.
    pub(crate) fn place(&self, item: Item) -> (&'s str, u32) {
        match item {
            Item::Function(at) => (&self.graph.functions[at].file, self.graph.functions[at].line),
            Item::Name(at) => (&self.graph.names[at].file, self.graph.names[at].line),
        }
    }

    /// Returns the items whose names differ from `name` at most in case and separators.
    pub(super) fn with_same_words(&self, name: &str) -> Vec<Item> {
        self.by_letters.get(&String::from_iter(letters(name))).cloned().unwrap_or_default()
    }

    /// Returns the items that have exactly this name, with or without their type, or that `--show` means by it.
    pub(super) fn find(&self, name: &str) -> Vec<Item> {
        let mut found = self.with_same_words(name);
        found.retain(|item| self.name(*item) == name || last_segment(self.name(*item)) == name);
        if !found.is_empty() || !name.contains([':', '_']) {
            return found;
        }

        found.extend(
            find_functions(self.graph, self.outlines, name).into_iter().map(Item::Function),
        );
        for real_name in find_data(self.graph, self.outlines, name) {
            let items = self.with_same_words(&real_name).into_iter();
            found.extend(items.filter(|item| self.name(*item) == real_name));
        }
        found
    }

    /// Adds the implementations of each trait method.
    pub(super) fn with_implementations(&self, mut items: Vec<Item>) -> Vec<Item> {
        for item in items.clone() {
            let name = self.name(item);
            let namesakes = self.with_same_words(last_segment(name)).into_iter();
            items.extend(namesakes.filter(|it| self.declaration(*it).as_deref() == Some(name)));
        }
        items.sort_unstable();
        items.dedup();
        items
    }

    /// Returns the name of the trait method that a function declares or implements.
    pub(super) fn declaration(&self, item: Item) -> Option<String> {
        let Item::Function(index) = item else { return None };
        let function = &self.graph.functions[index];
        Some(format!("{}::{}", function.of_trait.as_ref()?, function.short_name()))
    }

    pub(super) fn is_type(&self, item: Item) -> bool {
        matches!(item, Item::Name(index) if self.graph.names[index].kind == NameKind::Type)
    }

    /// Whether the source has a type of this name, in any case.
    pub(super) fn has_type(&self, name: &str) -> bool {
        self.with_same_words(name).into_iter().any(|item| self.is_type(item))
    }

    /// Whether the source has a module, or a type with methods, of this name.
    pub(super) fn has_scope(&self, name: &str) -> bool {
        self.graph.functions.iter().any(|function| {
            function.module.split("::").chain(function.name.split("::")).any(|part| part == name)
        })
    }

    /// Returns the module of a function. Any other item has only its file.
    pub(super) fn module(&self, item: Item) -> &'s str {
        match item {
            Item::Function(index) => &self.graph.functions[index].module,
            Item::Name(index) => &self.graph.names[index].file,
        }
    }

    /// Whether the innermost of some frames is the one in which a chart of the source draws a function.
    pub(super) fn has_owner(&self, item: Item, frames: &[String]) -> bool {
        let Item::Function(index) = item else { return false };
        !frames.is_empty() && self.graph.functions[index].owner.last() == frames.last()
    }

    /// Whether the title of a frame is the type of an item, or one of its modules, or its file.
    pub(super) fn is_in_frame(&self, item: Item, frame: &str) -> bool {
        let frame = frame.split('<').next().unwrap_or(frame);
        let owner = self.name(item).rsplit_once("::").map_or("", |(owner, _)| owner);
        if has_same_words(frame, owner) || is_same_file(self.place(item).0, frame) {
            return true;
        }

        let Item::Function(index) = item else { return false };
        let mut modules = self.graph.functions[index].module.split("::");
        modules.any(|module| has_same_words(last_segment(frame), module))
    }

    /// Returns the fields of a type, or only `field` if given.
    pub(super) fn fields(&self, owner: &str, field: Option<&str>) -> Vec<Item> {
        // A chart may write a field with its type.
        let field = field.map(|field| field.split_once(':').map_or(field, |(name, _)| name.trim()));

        let names = self.graph.names.iter().enumerate().filter(|(_, name)| {
            let Some((own_type, own)) = name.name.rsplit_once("::") else { return false };
            name.kind == NameKind::Field && own_type == owner && field.is_none_or(|it| it == own)
        });
        names.map(|(index, _)| Item::Name(index)).collect()
    }

    /// Returns `roots`, and their callees up to `hops` calls away. It does not enter those that are `drawn`.
    pub(super) fn below(&self, roots: &[usize], hops: usize, drawn: &HashSet<usize>) -> Vec<usize> {
        breadth_first(roots, hops, |function| {
            let callees = self.bodies[function].calls.iter().map(|(callee, _)| *callee);
            callees.filter(|callee| !drawn.contains(callee))
        })
    }

    /// Returns `roots`, and their callers up to `hops` calls away.
    pub(super) fn above(&self, roots: &[usize], hops: usize) -> Vec<usize> {
        breadth_first(roots, hops, |function| {
            self.bodies[function].callers.iter().map(|it| it.from)
        })
    }

    /// Whether one of `functions` calls or mentions one of `items`.
    pub(super) fn uses(&self, functions: &[usize], items: &[Item]) -> bool {
        functions.iter().map(|function| &self.bodies[*function]).any(|body| {
            body.calls.iter().any(|(callee, _)| items.contains(&Item::Function(*callee)))
                || body.mentions.iter().any(|name| items.contains(&Item::Name(*name)))
        })
    }
}

fn breadth_first<I: Iterator<Item = usize>>(
    roots: &[usize],
    hops: usize,
    neighbours: impl Fn(usize) -> I,
) -> Vec<usize> {
    let mut seen: HashSet<usize> = roots.iter().copied().collect();
    let mut queue: VecDeque<(usize, usize)> = roots.iter().map(|root| (*root, 0)).collect();

    let mut found = Vec::new();
    while let Some((function, distance)) = queue.pop_front() {
        found.push(function);
        if distance < hops {
            let new = neighbours(function).filter(|next| seen.insert(*next));
            queue.extend(new.map(|next| (next, distance + 1)));
        }
    }
    found
}

/// Returns the functions among some items.
pub(crate) fn functions(items: &[Item]) -> Vec<usize> {
    let functions = items.iter().filter_map(|item| match item {
        Item::Function(index) => Some(*index),
        Item::Name(_) => None,
    });
    functions.collect()
}

/// Whether a source path and a chart path name the same file: the shorter is a suffix of the longer.
pub(crate) fn is_same_file(found: &str, documented: &str) -> bool {
    let parts = |path: &'_ str| -> Vec<String> {
        let parts = path.split(['/', '\\']).filter(|part| !part.is_empty() && *part != ".");
        parts.map(str::to_owned).collect()
    };
    let (found, documented) = (parts(found), parts(documented));
    let shorter = found.len().min(documented.len());
    shorter > 0 && found[found.len() - shorter..] == documented[documented.len() - shorter..]
}
