//! Matches the names that people type with the nodes of a program.

use super::SourceModel;
use super::program::{External, Node, Program};
use crate::input::from_source::aliases::ends_with;
use crate::input::from_trace::similar_names;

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

/// A name as it was typed: the end of a path, a re-export, `field.method` or a system call.
pub(super) struct Pattern<'a> {
    pub(super) text: &'a str,
    /// The functions of the source that it names.
    pub(super) functions: Vec<usize>,
}

/// Returns a name without its path or receiver.
pub(super) fn last_segment(name: &str) -> &str {
    name.rsplit([':', '.']).next().unwrap_or(name).trim_end_matches("()")
}

impl<'a> Pattern<'a> {
    pub(super) fn new(model: &SourceModel, text: &'a str) -> Pattern<'a> {
        Pattern { text, functions: model.with_implementations(model.find_functions(text)) }
    }

    pub(super) fn matches(&self, program: &Program<'_>, node: &Node) -> bool {
        let (graph, text) = (&program.model.graph, self.text.trim_end_matches("()"));
        match node {
            Node::Function(index) | Node::Handler((index, _)) => {
                self.functions.contains(index) || ends_with(&graph.functions[*index].name, text)
            }
            Node::Callback((index, _)) => {
                let owner = text.strip_suffix("::{closure}").or(text.strip_prefix("closure in "));
                owner.is_some_and(|owner| ends_with(&graph.functions[*index].name, owner))
            }
            Node::Data(id) | Node::Returned(_, id) => ends_with(&graph.names[*id].name, text),
            Node::Gap(_, callee) => {
                callee == self.text.trim_end_matches(" ?") || last_segment(callee) == text
            }
            Node::Boundary(external) => {
                let name = program.name(node);
                // The modules of a foreign path are not recorded, so `std::fs::write` is `fs::write`.
                let is_longer = external.receiver.is_none()
                    && self.functions.is_empty()
                    && ends_with(text, &name);
                ends_with(&name, text)
                    || is_longer
                    || program.label(node) == text
                    || SYSTEM_CALLS
                        .iter()
                        .any(|(call, function)| *call == text && ends_with(&name, function))
            }
        }
    }

    /// As [`Pattern::matches`], but a function of the source excludes foreign ones of the same name.
    pub(super) fn is_target(&self, program: &Program<'_>, node: &Node) -> bool {
        match node.displayed_as() {
            Node::Function(index) => self.functions.contains(&index),
            _ => self.functions.is_empty() && self.matches(program, node),
        }
    }

    /// Whether it names the node, its type or one of its modules.
    pub(super) fn covers(&self, program: &Program<'_>, node: &Node) -> bool {
        let function = node.body().map(|(function, _)| &program.model.graph.functions[function]);
        let plain = function.map(|function| format!("{}::{}", function.module, function.name));
        let mut paths = plain.into_iter().chain([program.name(node)]);
        self.matches(program, node)
            || paths.any(|path| format!("::{path}::").contains(&format!("::{}::", self.text)))
    }

    /// Returns the only function, struct or variant of the source that it names.
    pub(super) fn definition(&self, program: &Program<'_>) -> Option<Node> {
        let data = program.model.outlines.data.keys().map(|id| Node::Data(*id));
        let mut found: Vec<Node> = data.filter(|node| program.name(node) == self.text).collect();
        found.extend(self.functions.iter().copied().map(Node::Function));
        found.pop().filter(|_| found.is_empty())
    }

    /// Returns the most similar names among `nodes`, best first.
    pub(super) fn similar<'n>(
        &self,
        program: &Program<'_>,
        nodes: impl Iterator<Item = &'n Node>,
    ) -> Vec<String> {
        let labels: Vec<String> = nodes.map(|node| program.label(node)).collect();
        similar_names(self.text, labels.iter().map(String::as_str))
    }
}

impl Program<'_> {
    /// Returns the name by which an author would ask for a node.
    pub(super) fn label(&self, node: &Node) -> String {
        match node {
            Node::Boundary(External { receiver: Some(receiver), name, .. }) => {
                format!("{receiver}.{name}")
            }
            _ => self.name(node),
        }
    }

    /// Whether `predicate` holds for any function of the source, or for anything that one calls or builds.
    pub(super) fn has_node(&self, predicate: impl Fn(&Node) -> bool) -> bool {
        let functions = || (0..self.model.graph.functions.len()).map(Node::Function);
        functions().any(|node| predicate(&node))
            || functions().any(|node| self.edges(&node).iter().any(|edge| predicate(&edge.to)))
    }
}
