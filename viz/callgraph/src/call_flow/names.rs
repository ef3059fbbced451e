//! Matches the names that people type with the nodes of a program.

use raftlens_graph::internal::{is_path_named, similar_names};
use raftlens_source::internal::outline::{NameId, StepKind};

use super::SourceModel;
use super::fields::find_fields;
use super::program::{External, Program, ProgramEdge, ProgramNode};
use crate::aliases;
use crate::aliases::ends_with;

/// System calls, and the functions of std that make them under another name on Linux.
const SYSTEM_CALLS: [(&str, &str); 8] = [
    ("fsync", "sync_all"),
    ("fdatasync", "sync_data"),
    ("ftruncate", "File::set_len"),
    ("unlink", "remove_file"),
    ("pread", "read_at"),
    ("pread", "read_exact_at"),
    ("pwrite", "write_at"),
    ("pwrite", "write_all_at"),
];

/// A name as it was typed: the end of a path, a re-export, `field.method`, `Type.field` or a system call.
pub(super) struct Pattern<'a> {
    pub(super) text: &'a str,
    /// The functions of the source that it names.
    pub(super) functions: Vec<usize>,
    /// The trait methods that it names.
    pub(super) declarations: Vec<usize>,
    /// The names of the structs and variants that it names through an import or a type alias.
    aliased_data: Vec<String>,
    /// For `Type.field`: the fields that it names.
    pub(super) fields: Vec<NameId>,
    /// For `field.method`: the field or variable, and the foreign types that it has anywhere.
    pub(super) receiver: Option<&'a str>,
    receiver_types: Vec<Option<String>>,
}

/// The items of a source that have a name. The fields are those of a [`Pattern`].
#[derive(Clone)]
pub(super) struct Definitions {
    pub(super) declarations: Vec<usize>,
    functions: Vec<usize>,
    aliased_data: Vec<String>,
    fields: Vec<NameId>,
}

impl Definitions {
    pub(super) fn of(model: &SourceModel, text: &str) -> Definitions {
        model.memo.definitions.get(text.to_owned(), || {
            let name = aliases::without_decoration(text);
            let declarations = aliases::find_functions(&model.graph, &model.outlines, text);
            Definitions {
                functions: model.with_implementations(declarations.clone()),
                declarations,
                aliased_data: aliases::find_data(&model.graph, &model.outlines, name),
                fields: find_fields(model, name),
            }
        })
    }
}

/// Returns a name without its path or receiver.
pub(super) fn last_segment(name: &str) -> &str {
    let name = aliases::without_decoration(name);
    name.rsplit([':', '.']).next().unwrap_or(name)
}

impl<'a> Pattern<'a> {
    pub(super) fn new(model: &SourceModel, text: &'a str) -> Pattern<'a> {
        let name = aliases::without_decoration(text);
        let Definitions { declarations, functions, aliased_data, fields } =
            Definitions::of(model, text);
        let mut pattern = Pattern {
            text,
            functions,
            declarations,
            aliased_data,
            fields,
            receiver: None,
            receiver_types: Vec::new(),
        };

        if let Some((fields, method)) = name.rsplit_once('.').filter(|_| !text.ends_with(" ?")) {
            pattern.add_calls_on(model, fields.rsplit('.').next().unwrap_or(fields), method);
        }
        pattern
    }

    /// Makes it name whatever the source calls as `receiver.method`.
    fn add_calls_on(&mut self, model: &SourceModel, receiver: &'a str, method: &str) {
        let steps = model.outlines.functions.iter().flat_map(|outline| &outline.steps);
        for step in steps.filter(|step| step.receiver.as_deref() == Some(receiver)) {
            match &step.kind {
                StepKind::Call { to, declared, .. }
                    if model.graph.functions[*to].short_name() == method =>
                {
                    self.functions.push(*to);
                    self.declarations.extend(declared);
                }
                StepKind::Boundary(call) if call.name == method => {
                    self.receiver_types.push(call.owner.clone());
                }
                _ => continue,
            }
            self.receiver = Some(receiver);
        }
    }

    /// Whether it names the callee of an edge of `tail`, and the receiver of that call if it has one.
    pub(super) fn matches_call(
        &self,
        program: &Program<'_>,
        tail: &ProgramNode,
        edge: &ProgramEdge,
    ) -> bool {
        let step = tail
            .body()
            .zip(edge.step)
            .map(|((function, _), step)| &program.outline(function).steps[step]);
        let is_on_receiver =
            |receiver| step.is_none_or(|step| step.receiver.as_deref() == Some(receiver));
        self.matches(program, &edge.to) && self.receiver.is_none_or(is_on_receiver)
    }

    pub(super) fn matches(&self, program: &Program<'_>, node: &ProgramNode) -> bool {
        let (graph, text) = (&program.model.graph, aliases::without_decoration(self.text));
        match node {
            ProgramNode::Function(index)
            | ProgramNode::Provided(index, _)
            | ProgramNode::Handler((index, _)) => {
                self.functions.contains(index) || is_path_named(&graph.functions[*index].name, text)
            }
            ProgramNode::Method(index) => {
                self.declarations.contains(index)
                    || is_path_named(&graph.functions[*index].name, text)
            }
            ProgramNode::Callback((index, _)) => {
                let owner = text.strip_suffix("::{closure}").or(text.strip_prefix("closure in "));
                owner.is_some_and(|owner| ends_with(&graph.functions[*index].name, owner))
            }
            ProgramNode::Data(id) | ProgramNode::Returned(_, id) => {
                let name = &graph.names[*id].name;
                is_path_named(name, text) || self.aliased_data.contains(name)
            }
            ProgramNode::Field(id) => self.fields.contains(id),
            ProgramNode::Gap(_, callee) => {
                let is_on_receiver = self.receiver.is_some() && text.ends_with(callee.as_str());
                callee == self.text.trim_end_matches(" ?")
                    || last_segment(callee) == text
                    || is_on_receiver
            }
            ProgramNode::Boundary(external) => {
                let name = program.name(node);
                // The modules of a foreign path are not recorded, so `std::fs::write` is `fs::write`.
                let is_longer = external.receiver.is_none()
                    && self.functions.is_empty()
                    && ends_with(text, &name);
                let is_on_receiver = self.receiver_types.contains(&external.owner)
                    && external.name == last_segment(text)
                    && external.receiver.as_deref().is_none_or(|own| Some(own) == self.receiver);
                is_path_named(&name, text)
                    || is_on_receiver
                    || is_longer
                    || program.label(node) == text
                    || SYSTEM_CALLS
                        .iter()
                        .any(|(call, function)| *call == text && ends_with(&name, function))
            }
        }
    }

    /// As [`Pattern::matches`], but a function of the source excludes foreign ones of the same name.
    pub(super) fn is_target(&self, program: &Program<'_>, node: &ProgramNode) -> bool {
        match node.displayed_as() {
            ProgramNode::Function(index) => self.functions.contains(&index),
            _ => self.functions.is_empty() && self.matches(program, node),
        }
    }

    /// Whether it names the node, its type or one of its modules.
    pub(super) fn covers(&self, program: &Program<'_>, node: &ProgramNode) -> bool {
        let index = node.function().or(node.body().map(|(function, _)| function));
        let function = index.map(|index| &program.model.graph.functions[index]);
        let plain = function.map(|function| format!("{}::{}", function.module, function.name));
        let mut paths = plain.into_iter().chain([program.name(node)]);
        self.matches(program, node)
            || paths.any(|path| format!("::{path}::").contains(&format!("::{}::", self.text)))
    }

    /// Returns the only function, struct or variant of the source that it names.
    pub(super) fn definition(&self, program: &Program<'_>) -> Option<ProgramNode> {
        let data = program.model.outlines.data.keys().map(|id| ProgramNode::Data(*id));
        let mut found: Vec<ProgramNode> =
            data.filter(|node| program.name(node) == self.text).collect();
        found.extend(self.functions.iter().copied().map(ProgramNode::Function));
        found.pop().filter(|_| found.is_empty())
    }

    /// Returns the most similar names among `nodes`, best first.
    pub(super) fn similar<'n>(
        &self,
        program: &Program<'_>,
        nodes: impl Iterator<Item = &'n ProgramNode>,
    ) -> Vec<String> {
        // A field that no name means has no node, so a misspelled one is compared with those of its type.
        let owner =
            self.text.rsplit_once('.').map(|(owner, _)| format!("{}.", last_segment(owner)));
        let fields = program.model.outlines.fields.keys().filter(|_| owner.is_some());
        let mut labels: Vec<String> = fields.map(|id| program.field_name(*id)).collect();
        labels.retain(|name| owner.as_ref().is_some_and(|owner| name.starts_with(owner)));
        labels.sort_unstable();

        if labels.is_empty() {
            labels.extend(nodes.map(|node| program.label(node)));
        }
        similar_names(self.text, labels.iter().map(String::as_str))
    }
}

impl Program<'_> {
    /// Returns the name by which an author would ask for a node.
    pub(super) fn label(&self, node: &ProgramNode) -> String {
        match node {
            ProgramNode::Boundary(External { receiver: Some(receiver), name, .. }) => {
                format!("{receiver}.{name}")
            }
            _ => self.name(node),
        }
    }

    /// Whether `predicate` holds for any function of the source, or for anything that one calls or builds.
    pub(super) fn has_node(&self, predicate: impl Fn(&ProgramNode) -> bool) -> bool {
        let functions = || (0..self.model.graph.functions.len()).map(ProgramNode::Function);
        functions().any(|node| predicate(&node))
            || functions().any(|node| self.edges(&node).iter().any(|edge| predicate(&edge.to)))
    }
}
