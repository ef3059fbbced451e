//! Finds the nodes of a chart in a source, and decides which of the others are missing from it.

use std::collections::HashSet;

use raftlens_render::internal::{NodeKind, has_same_words};
use raftlens_source::internal::generators::DERIVED_METHODS;

use super::code::{Code, Item, functions, is_same_file};
use super::code_text::CodeTextSearch;
use super::unread::MissingName;
use crate::model::{ModelRole, WrittenChart, has_class};
use crate::names::{Claim, Match, Name, Names, best_match, last_segment, linked_file, prefer};

/// A chart beside a source.
pub(crate) struct InCode<'a> {
    pub(crate) code: &'a Code<'a>,
    pub(super) chart: &'a WrittenChart,
    pub(super) names: &'a [Names],
    /// By node.
    pub(crate) matches: Vec<Match<Item>>,
    /// The functions that are certainly drawn.
    pub(super) drawn: HashSet<usize>,
    /// The maximum number of undrawn functions along an edge.
    pub(super) through: usize,
}

/// How a node differs from the source.
pub(crate) enum WrongNode {
    /// Its name exists nowhere. It may have a probable new name, in a file.
    Missing(Option<(String, String)>),
    /// It links to the first file, and is defined in the second.
    Moved(String, String),
    /// Its name is not in what was read, and this end of a sentence says what else may define it.
    Unread(String),
}

impl<'a> InCode<'a> {
    pub(crate) fn new(
        code: &'a Code<'a>,
        chart: &'a WrittenChart,
        names: &'a [Names],
        through: usize,
    ) -> InCode<'a> {
        let (matches, drawn) = (Vec::new(), HashSet::new());
        let mut in_code = InCode { code, chart, names, matches, drawn, through };

        for (node, names) in names.iter().enumerate() {
            let found = best_match(names.all.iter().map(|name| in_code.find(node, name)));
            in_code.matches.push(found);
        }

        let doubtful = Vec::from_iter((0..names.len()).filter(|node| in_code.is_mere_word(*node)));
        doubtful.into_iter().for_each(|node| in_code.matches[node].is_weak = true);

        let certain = in_code.matches.iter().filter(|found| found.is_certain());
        in_code.drawn = certain.flat_map(|found| functions(&found.items)).collect();
        in_code
    }

    /// Whether a node is one word, such as `state`, and neither a frame nor a call shows that it means the member
    /// of that name.
    fn is_mere_word(&self, node: usize) -> bool {
        let (code, found, names) = (self.code, &self.matches[node], &self.names[node]);
        let is_word = names
            .claim
            .as_ref()
            .is_some_and(|claim| !claim.is_code && !claim.path.contains(['_', '.']));
        if !is_word
            || names.is_declared
            || !found.is_certain()
            || !code.name(found.items[0]).contains("::")
        {
            return false;
        }

        let frames = &self.chart.chart.nodes[node].owner;
        let is_in_frame = |item: &Item| frames.iter().any(|frame| code.is_in_frame(*item, frame));
        let mut edges = self.chart.edges.iter().filter(|edge| edge.from == node || edge.to == node);
        !found.items.iter().any(is_in_frame) && !edges.any(|edge| self.calls(edge.from, edge.to))
    }

    /// Returns the items that one name of a node means.
    fn find(&self, node: usize, name: &Name) -> Match<Item> {
        let (code, declared) = (self.code, &self.chart.chart.nodes[node]);
        let is_declared = self.names[node].is_declared;

        // A question may have the words of a variant or a getter. A file is not the function of its name.
        let is_question = self.chart.nodes[node].role == ModelRole::Decision && !is_declared;
        let is_code = name.text.contains(['_', ':']) && !name.text.contains(' ');
        if declared.is_external() || is_question && !is_code || name.text.ends_with(".rs") {
            return Match::default();
        }

        let (mut items, mut is_weak) = (code.find(&name.text), name.is_weak || is_question);
        if items.is_empty() && !is_declared && !is_weak && !name.text.contains(['=', '?', '>']) {
            items = code.with_same_words(&name.text);

            // `Start` or `Parse` is a word of the language, and only by chance a function.
            is_weak = !name.text.contains([' ', '_', '.', ':']);
        }
        if is_declared {
            prefer(&mut items, |item| code.name(*item) == name.text);
        }

        // A link selects a module, and not a file: one node stands for the alternatives of all platforms.
        let mut is_in_frame = prefer(&mut items, |item| code.has_owner(*item, &declared.owner));
        if let Some(file) = linked_file(declared).filter(|_| !is_in_frame) {
            let linked = items.iter().filter(|item| is_same_file(code.place(**item).0, file));
            let modules = Vec::from_iter(linked.map(|item| code.module(*item)));
            prefer(&mut items, |item| modules.contains(&code.module(*item)));
        }
        if !is_declared && !is_in_frame {
            let mut frames = declared.owner.iter().rev();
            is_in_frame =
                frames.any(|frame| prefer(&mut items, |item| code.is_in_frame(*item, frame)));
        }

        if !is_declared && !prefer(&mut items, |item| matches!(item, Item::Function(_))) {
            prefer(&mut items, |item| code.is_type(*item));
        }

        // A frame with the name of a type says that a bare name is a member of that type.
        let is_bare = |item: &Item| !code.is_type(*item) && is_short_name(code, *item, &name.text);
        let is_elsewhere = !is_declared
            && !is_in_frame
            && items.iter().any(is_bare)
            && self.has_type_as_frame(node);

        let mut found = self.to_match(code.with_implementations(items), is_weak);
        found.is_weak |= is_elsewhere && !found.is_ambiguous();
        found
    }

    /// Groups items into steps. A trait method is one with its implementations.
    fn to_match(&self, items: Vec<Item>, is_weak: bool) -> Match<Item> {
        let code = self.code;
        let names: HashSet<&str> = items.iter().map(|item| code.name(*item)).collect();

        let step = |item: &Item| {
            // A file that is included twice has each of its functions twice.
            let item = items
                .iter()
                .find(|it| {
                    code.place(**it) == code.place(*item) && code.name(**it) == code.name(*item)
                })
                .unwrap_or(item);
            let declaration = code.declaration(*item).filter(|it| names.contains(it.as_str()));
            let name = declaration.unwrap_or_else(|| code.name(*item).to_owned());
            match *item {
                Item::Function(index) if !name.contains("::") => {
                    format!("{}::{name}", code.graph.functions[index].module)
                }
                _ => name,
            }
        };
        Match::new(items.clone(), step, is_weak)
    }

    /// Returns the item that has the name of a step, such as the declaration among its implementations.
    pub(crate) fn main_item(&self, items: &[Item], step: &str) -> Item {
        *items.iter().find(|item| self.code.name(**item) == step).unwrap_or(&items[0])
    }

    fn has_type_as_frame(&self, node: usize) -> bool {
        self.chart.chart.nodes[node].owner.last().is_some_and(|frame| self.code.has_type(frame))
    }

    /// Whether a node is a function, so that no edge passes through it.
    pub(crate) fn is_step(&self, node: usize) -> bool {
        let found = &self.matches[node];
        !found.is_weak && found.items.iter().any(|item| matches!(item, Item::Function(_)))
    }

    /// Whether a node is a function for certain, and its author has not declared it a value or a branch.
    pub(crate) fn is_function(&self, node: usize) -> bool {
        let declared = &self.chart.chart.nodes[node];
        let is_value = self.names[node].is_declared && declared.kind != NodeKind::Function;
        self.is_step(node) && self.matches[node].is_certain() && !is_value
    }

    /// Whether the name that a node shows as code is that of one item.
    pub(crate) fn has_claimed_item(&self, node: usize) -> bool {
        let (found, claim) = (&self.matches[node], self.names[node].claim.as_ref());
        let Some(claim) = claim.filter(|claim| claim.is_code && found.steps.len() == 1) else {
            return false;
        };
        self.code.find(&claim.path).contains(&found.items[0])
    }

    /// Returns the name of the only function that a node stands for.
    pub(crate) fn function_name(&self, node: usize) -> Option<&'a str> {
        let found = &self.matches[node];
        let function = *functions(&found.items).first().filter(|_| found.is_certain())?;
        Some(self.code.name(Item::Function(function)))
    }

    /// Returns, for each node, how it differs from the source.
    pub(crate) fn wrong_nodes(&self) -> Vec<Option<WrongNode>> {
        let nodes = 0..self.matches.len();
        let claims = Vec::from_iter(nodes.clone().map(|node| self.unmatched_claim(node)));

        let paths = claims.iter().flatten().map(|claim| claim.path.as_str());
        let mut search =
            CodeTextSearch::new(paths.flat_map(|path| path.split([':', '.']).chain([path])));
        self.code.search(&mut search);

        let wrong_node = |node: usize| match claims[node] {
            Some(claim) => self.missing(node, claim, &search),
            None => self.moved(node),
        };
        let mut wrong = Vec::from_iter(nodes.map(wrong_node));

        // Only a name that would be reported is worth a search of the other files.
        let mut missing = Vec::new();
        for (node, claim) in claims.iter().enumerate() {
            if let (Some(claim), Some(WrongNode::Missing(_))) = (claim, &wrong[node]) {
                let file = linked_file(&self.chart.chart.nodes[node]);
                missing.push((node, MissingName { path: &claim.path, file }));
            }
        }

        let (nodes, names): (Vec<_>, Vec<_>) = missing.into_iter().unzip();
        for (node, place) in nodes.into_iter().zip(self.code.possible_definitions(&names)) {
            if let Some(place) = place {
                wrong[node] = Some(WrongNode::Unread(place));
            }
        }
        wrong
    }

    /// Returns the path of a node that could be an item of the source, and is not.
    fn unmatched_claim(&self, node: usize) -> Option<&'a Claim> {
        let (declared, names) = (&self.chart.chart.nodes[node], &self.names[node]);
        let claim = names.claim.as_ref()?;

        // A call tree has nodes for closures, and for calls that it could not resolve.
        let is_unnamed = claim.path.ends_with("{closure}") || claim.path.ends_with(" ?");
        let is_symbol = self.chart.nodes[node].role != ModelRole::Step && !names.is_declared;
        let is_exempt = is_unnamed || is_symbol || declared.is_external();

        // An ID or a single word does not make up for a label that names something else.
        let found = &self.matches[node];
        let is_unmatched = found.items.is_empty()
            || found.is_weak && claim.is_code && self.code.find(&claim.path).is_empty();
        (is_unmatched && !is_exempt).then_some(claim)
    }

    fn missing(&self, node: usize, claim: &Claim, search: &CodeTextSearch) -> Option<WrongNode> {
        let declared = &self.chart.chart.nodes[node];
        let is_stated = linked_file(declared).is_some() || has_class(declared, "function");
        if !is_stated && self.exists(&claim.path, search) {
            return None;
        }

        // A lone word may be prose, unless the source shows that it once was a name.
        let now = self.new_name(node, &claim.path);
        let owner = claim.path.split_once('_').map(|(owner, _)| owner);
        let is_type = |name: &str| self.code.find(name).iter().any(|it| self.code.is_type(*it));
        let is_member = match claim.path.starts_with(char::is_uppercase) {
            true => owner.is_some_and(is_type),
            false => self.has_type_as_frame(node) && !claim.path.contains('.'),
        };
        (is_stated || claim.is_code || is_member || now.is_some())
            .then_some(WrongNode::Missing(now))
    }

    /// Whether the source may have what a path names, although it has no such item.
    fn exists(&self, path: &str, search: &CodeTextSearch) -> bool {
        if search.has_found(path) {
            return true;
        }

        // A receiver is beyond the reader, so only its method must exist. Another crate may have any member.
        let member = last_segment(path);
        let owner = path.rsplit("::").nth(1);
        if !owner.is_some_and(|owner| self.code.has_type(owner)) {
            return match owner {
                Some(owner) => {
                    search.has_found(owner)
                        && (search.has_found(member) || !self.code.has_scope(owner))
                }
                None => search.has_found(member),
            };
        }

        // A type has the methods of its traits, also of those in other crates.
        if DERIVED_METHODS.contains(&member) {
            return true;
        }
        let code = self.code;
        let is_provided = |item: Item| code.declaration(item).as_deref() == Some(code.name(item));
        let is_unresolved = code.graph.unresolved.iter().any(|it| last_segment(&it.text) == member);
        let is_called = is_unresolved || code.graph.external.iter().any(|call| call.name == member);
        let namesakes = code.find(member);
        namesakes.iter().any(|it| is_provided(*it)) || is_called && namesakes.is_empty()
    }

    fn moved(&self, node: usize) -> Option<WrongNode> {
        let (declared, found) = (&self.chart.chart.nodes[node], &self.matches[node]);
        let linked = linked_file(declared).filter(|_| found.is_certain())?;

        // In a call tree, a returned variant links to the line that returns it.
        if has_class(declared, "step") && declared.kind == NodeKind::Variable {
            return None;
        }
        let mut files = found.items.iter().map(|item| self.code.place(*item).0);
        if files.clone().any(|file| is_same_file(file, linked)) {
            return None;
        }
        Some(WrongNode::Moved(linked.to_owned(), files.next()?.to_owned()))
    }
}

/// Whether a name is that of an item without its type.
fn is_short_name(code: &Code<'_>, item: Item, name: &str) -> bool {
    has_same_words(last_segment(code.name(item)), name)
}
