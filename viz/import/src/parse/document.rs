//! A DOT graph with defaults applied: nodes, edges and subgraphs, following cgraph's model.
//!
//! A node or edge takes its defaults from the subgraph in which it is created; a later `node[...]`
//! affects only later nodes. A node belongs to every subgraph that mentions it.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::error::DotErrorKind;

/// Maximum number of nodes, and of subgraphs. Each takes a hundred times more space in memory than
/// in the file.
const MAX_NODES: usize = 1_000_000;
/// Maximum number of edges, including those generated between subgraphs.
const MAX_EDGES: usize = 2_000_000;
/// Maximum number of attributes with a default; DOT has about 180.
const MAX_DEFAULTS: usize = 250;

/// The maximum size of a graph. It is checked before the edges of a statement are built.
#[derive(Clone, Copy, Debug)]
pub struct DocumentLimits {
    /// Of nodes, and of subgraphs.
    pub nodes: usize,
    pub edges: usize,
}

impl Default for DocumentLimits {
    fn default() -> DocumentLimits {
        DocumentLimits { nodes: MAX_NODES, edges: MAX_EDGES }
    }
}

/// The value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// The unquoted text, with backslash escapes preserved, as in Graphviz.
    pub text: Rc<str>,
    /// Written in angle brackets.
    pub(crate) is_html: bool,
}

/// Attributes in file order; for duplicate names, the last wins.
pub(crate) type Attributes = Vec<(Rc<str>, Value)>;

/// An element's own attributes, layered over shared defaults.
#[derive(Clone, Debug, Default)]
pub struct LayeredAttributes {
    /// The edges of one statement share theirs.
    own: Rc<Attributes>,
    defaults: Rc<Attributes>,
}

impl LayeredAttributes {
    /// Returns the effective value.
    pub fn get(&self, name: &str) -> Option<&Value> {
        let own = self.own.iter().rev().find(|(key, _)| &**key == name);
        let found = own.or_else(|| self.defaults.iter().find(|(key, _)| &**key == name));
        found.map(|(_, value)| value)
    }

    /// Returns the length of all names and values, in bytes.
    pub fn text_length(&self) -> usize {
        let all = self.own.iter().chain(self.defaults.iter());
        all.map(|(name, value)| name.len() + value.text.len()).sum()
    }

    /// Returns all effective attributes, defaults first.
    pub(crate) fn all(&self) -> Attributes {
        let mut all = (*self.defaults).clone();
        for (key, value) in self.own.iter() {
            set(&mut all, key, value);
        }
        all
    }
}

/// A node.
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) name: Rc<str>,
    pub attributes: LayeredAttributes,
    /// The byte of the text at which it gets its label, or else is first named.
    pub offset: usize,
}

/// One end of an edge.
#[derive(Clone, Debug, PartialEq)]
pub struct EdgeEnd {
    /// Index of the node.
    pub node: usize,
    /// The text after the colon: a port, a compass point, or both.
    pub(crate) port: Option<Rc<str>>,
    /// The byte of the text at which it is named.
    pub(super) offset: usize,
}

/// An edge.
#[derive(Clone, Debug)]
pub struct Edge {
    pub tail: EdgeEnd,
    pub head: EdgeEnd,
    pub attributes: LayeredAttributes,
    /// The byte of the text at which its head is named.
    pub offset: usize,
}

/// A subgraph; the first one is the graph itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subgraph {
    /// Its name. An anonymous subgraph gets one that cannot occur in a file.
    pub(crate) name: Rc<str>,
    pub(crate) is_anonymous: bool,
    /// Its own and inherited attributes.
    pub(crate) attributes: Attributes,
    /// Its own attributes only.
    pub(crate) own: Attributes,
    pub(crate) parent: usize,
    pub(crate) children: Vec<usize>,
    /// Nodes that are named in it directly, in that order.
    pub(crate) nodes: Vec<usize>,
    node_set: HashSet<usize>,
    node_defaults: Rc<Attributes>,
    edge_defaults: Rc<Attributes>,
}

impl Subgraph {
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.attributes.iter().find(|(key, _)| &**key == name).map(|(_, value)| value)
    }
}

/// The target of an attribute statement.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum DefaultsTarget {
    Graph,
    Node,
    Edge,
}

/// A whole graph.
#[derive(Clone, Debug, Default)]
pub struct Document {
    pub is_directed: bool,
    pub(crate) is_strict: bool,
    pub nodes: Vec<Node>,
    pub edges: Vec<Edge>,
    /// The graph itself, then its subgraphs in the order of their first mention.
    pub(crate) subgraphs: Vec<Subgraph>,
    /// Number of graphs after the first in the file.
    pub more_graphs: u64,
    /// The byte of the text that has its closing brace.
    pub end: usize,
    limits: DocumentLimits,
    by_name: HashMap<Rc<str>, usize>,
    subgraph_by_name: HashMap<(usize, Rc<str>), usize>,
    // Edges that must be unique: all edges of a strict graph, and those with a `key`.
    unique_edges: HashMap<(usize, usize, Rc<str>), usize>,
}

impl Document {
    /// Returns, for each node, the sorted names of the ports that edges name at it.
    pub(crate) fn used_ports(&self) -> Vec<Vec<&str>> {
        let mut used = vec![Vec::new(); self.nodes.len()];
        for edge in &self.edges {
            for (end, attribute) in [(&edge.tail, "tailport"), (&edge.head, "headport")] {
                let stated = || edge.attributes.get(attribute).map(|value| &*value.text);
                let Some(port) = end.port.as_deref().or_else(stated) else { continue };
                used[end.node].push(port);
                // A compass point may follow the name.
                used[end.node].extend(port.rsplit_once(':').map(|(name, _)| name));
            }
        }
        for ports in &mut used {
            ports.sort();
            ports.dedup();
        }
        used
    }

    pub(super) fn new(
        is_strict: bool,
        is_directed: bool,
        name: Option<Rc<str>>,
        limits: DocumentLimits,
    ) -> Document {
        let is_anonymous = name.is_none();
        let root = Subgraph {
            name: name.unwrap_or_else(|| "".into()),
            is_anonymous,
            ..Subgraph::default()
        };
        Document { is_strict, is_directed, limits, subgraphs: vec![root], ..Document::default() }
    }

    /// Sets defaults in a subgraph, or its own attributes.
    pub(super) fn set_defaults(
        &mut self,
        subgraph: usize,
        kind: DefaultsTarget,
        list: &Attributes,
    ) -> Result<(), DotErrorKind> {
        let known = &mut self.subgraphs[subgraph];
        let target = match kind {
            DefaultsTarget::Graph => &mut known.attributes,
            DefaultsTarget::Node => Rc::make_mut(&mut known.node_defaults),
            DefaultsTarget::Edge => Rc::make_mut(&mut known.edge_defaults),
        };
        for (key, value) in list {
            set(target, key, value);
            if target.len() > MAX_DEFAULTS {
                return Err(DotErrorKind::TooManyDefaults { most: MAX_DEFAULTS });
            }
        }
        if kind == DefaultsTarget::Graph {
            for (key, value) in list {
                set(&mut known.own, key, value);
            }
        }
        Ok(())
    }

    /// Checks the size limits after an insertion.
    pub(super) fn check_limits(&self) -> Result<(), DotErrorKind> {
        let counts = [("nodes", self.nodes.len()), ("subgraphs", self.subgraphs.len())];
        match counts.into_iter().find(|(_, count)| *count > self.limits.nodes) {
            Some((what, _)) => Err(DotErrorKind::TooMany { what, most: self.limits.nodes }),
            None => Ok(()),
        }
    }

    /// The subgraph of this name in `parent`, made on its first mention.
    pub(super) fn subgraph(&mut self, parent: usize, name: Option<Rc<str>>) -> usize {
        if let Some(name) = &name
            && let Some(known) = self.subgraph_by_name.get(&(parent, name.clone()))
        {
            return *known;
        }
        let index = self.subgraphs.len();
        let is_anonymous = name.is_none();
        // The same form of name as Graphviz gives in its output.
        let name = name.unwrap_or_else(|| format!("%{index}").into());
        if !is_anonymous {
            self.subgraph_by_name.insert((parent, name.clone()), index);
        }
        let enclosing = &self.subgraphs[parent];
        let subgraph = Subgraph {
            name,
            is_anonymous,
            attributes: enclosing.attributes.clone(),
            parent,
            node_defaults: enclosing.node_defaults.clone(),
            edge_defaults: enclosing.edge_defaults.clone(),
            ..Subgraph::default()
        };
        self.subgraphs.push(subgraph);
        self.subgraphs[parent].children.push(index);
        index
    }

    /// The node of this name, made with the defaults of `subgraph` on its first mention.
    pub(super) fn node(&mut self, subgraph: usize, name: Rc<str>, offset: usize) -> usize {
        let nodes = &mut self.nodes;
        let defaults = &self.subgraphs[subgraph].node_defaults;
        let index = *self.by_name.entry(name).or_insert_with_key(|name| {
            let attributes = LayeredAttributes { own: Rc::default(), defaults: defaults.clone() };
            nodes.push(Node { name: name.clone(), attributes, offset });
            nodes.len() - 1
        });
        let known = &mut self.subgraphs[subgraph];
        if subgraph != 0 && known.node_set.insert(index) {
            known.nodes.push(index);
        }
        index
    }

    /// Sets a node's own attributes.
    pub(super) fn set_node(&mut self, end: &EdgeEnd, list: &Attributes) {
        let node = &mut self.nodes[end.node];
        for (key, value) in list {
            set(Rc::make_mut(&mut node.attributes.own), key, value);
            if &**key == "label" {
                node.offset = end.offset;
            }
        }
    }

    /// An edge from every tail to every head.
    pub(super) fn edges(
        &mut self,
        subgraph: usize,
        tails: &[EdgeEnd],
        heads: &[EdgeEnd],
        list: &Rc<Attributes>,
    ) -> Result<(), DotErrorKind> {
        if tails.len().saturating_mul(heads.len()).saturating_add(self.edges.len())
            > self.limits.edges
        {
            return Err(DotErrorKind::TooManyArrows { most: self.limits.edges });
        }
        let key = list.iter().rev().find(|(key, _)| &**key == "key").map(|(_, value)| &value.text);
        for tail in tails {
            for head in heads {
                self.edge(subgraph, tail, head, key, list);
            }
        }
        Ok(())
    }

    fn edge(
        &mut self,
        subgraph: usize,
        tail: &EdgeEnd,
        head: &EdgeEnd,
        key: Option<&Rc<str>>,
        list: &Rc<Attributes>,
    ) {
        if self.is_strict || key.is_some() {
            // In a strict graph, keys do not distinguish edges.
            let key = if self.is_strict { "".into() } else { key.cloned().unwrap_or_default() };
            let ends = match self.is_directed {
                true => (tail.node, head.node),
                false => (tail.node.min(head.node), tail.node.max(head.node)),
            };
            let next = self.edges.len();
            let known = *self.unique_edges.entry((ends.0, ends.1, key)).or_insert(next);
            if let Some(edge) = self.edges.get_mut(known) {
                let is_reversed = edge.tail.node != tail.node;
                let (tail, head) = if is_reversed { (head, tail) } else { (tail, head) };
                edge.tail.port = tail.port.clone().or(edge.tail.port.take());
                edge.head.port = head.port.clone().or(edge.head.port.take());
                for (key, value) in list.iter() {
                    set(Rc::make_mut(&mut edge.attributes.own), key, value);
                }
                return;
            }
        }
        let defaults = self.subgraphs[subgraph].edge_defaults.clone();
        let attributes = LayeredAttributes { own: list.clone(), defaults };
        self.edges.push(Edge {
            tail: tail.clone(),
            head: head.clone(),
            attributes,
            offset: head.offset,
        });
    }

    /// Returns all nodes of a subgraph and its descendants, in creation order.
    pub(crate) fn members(&self, subgraph: usize) -> BTreeSet<usize> {
        let mut members = BTreeSet::new();
        let mut stack = vec![subgraph];
        while let Some(next) = stack.pop() {
            members.extend(&self.subgraphs[next].nodes);
            stack.extend(&self.subgraphs[next].children);
        }
        members
    }
}

/// Sets one attribute in a short list.
fn set(list: &mut Attributes, key: &Rc<str>, value: &Value) {
    match list.iter_mut().find(|(known, _)| known == key) {
        Some((_, known)) => *known = value.clone(),
        None => list.push((key.clone(), value.clone())),
    }
}
