//! The graph that a chart is selected from: functions, closures, data and boundary calls, joined by
//! calls and hand-offs. The edges of a node are computed on first use.

mod edges;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

use raftlens_source::UnresolvedReason;
use raftlens_source::internal::cfg::ConditionId;
use raftlens_source::internal::outline::{NameId, Outline, Step, StepKind};

use super::comments::SourceText;
use super::dispatch::shown_methods;
use super::fields::find_fields;
use super::hand_offs::{HandOffs, Site};
use super::names::{Pattern, last_segment};
use super::relevance::{Noise, Rating, Relevance};
use super::site_names::SiteName;
use super::{CallFlowOptions, SourceModel};

/// The name under which [`CallFlowOptions::expand`] restores wrappers.
pub(super) const WRAPPERS: &str = "wrappers";
/// Maximum number of wrappers that one edge runs through.
const MAX_WRAPPERS: usize = 8;
/// Maximum number of calls between the function that builds a message and the one that sends it.
const MAX_SEND_DEPTH: usize = 2;
/// Factor for a struct that is built to be returned.
const RESULT: f64 = 0.5;
/// Weight of a message that has a receiver.
const MESSAGE: f64 = 1.0;
/// Factor for a call that the default build does not have.
const OTHER_BUILD: f64 = 0.5;

/// A node of the graph.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum ProgramNode {
    Function(usize),
    /// A provided method of a trait, called on this type. It is drawn as its function.
    Provided(usize, NameId),
    /// A trait method that stands for all its implementations. It is drawn as its declaration.
    Method(usize),
    /// The `match` arm that receives a message. It is drawn as its function.
    Handler(Site),
    /// A closure that is stored and runs later.
    Callback(Site),
    /// A struct or a message variant that is built.
    Data(NameId),
    /// A variant that is returned from this block.
    Returned(Site, NameId),
    /// A field of a struct that is read or written.
    Field(NameId),
    /// A function outside the source: one node for all its calls.
    Boundary(External),
    /// A call that could not be resolved: its caller, and the callee as written.
    Gap(usize, String),
}

/// A function outside the source.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct External {
    /// Its type, trait or module, if known.
    pub(super) owner: Option<String>,
    pub(super) name: String,
    /// The field or variable that it is called on, where the owner is unknown or says little: two
    /// mutexes are two nodes.
    pub(super) receiver: Option<String>,
}

impl ProgramNode {
    /// Returns the node that represents this one in the chart.
    pub(super) fn displayed_as(&self) -> ProgramNode {
        self.function().map_or_else(|| self.clone(), ProgramNode::Function)
    }

    /// Returns the function that it is drawn as.
    pub(super) fn function(&self) -> Option<usize> {
        match self {
            ProgramNode::Function(function)
            | ProgramNode::Provided(function, _)
            | ProgramNode::Method(function)
            | ProgramNode::Handler((function, _)) => Some(*function),
            _ => None,
        }
    }

    /// Whether it is called, and not built or stored.
    pub(super) fn is_call(&self) -> bool {
        self.function().is_some() || matches!(self, ProgramNode::Boundary(_))
    }

    /// Returns the block whose steps are this node's edges.
    pub(super) fn body(&self) -> Option<Site> {
        match self {
            ProgramNode::Function(function) | ProgramNode::Provided(function, _) => {
                Some((*function, 0))
            }
            ProgramNode::Handler(site) | ProgramNode::Callback(site) => Some(*site),
            _ => None,
        }
    }
}

/// The kind of control or data flow along an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum ProgramRelation {
    Call,
    /// To one of several implementations of a trait method.
    Dispatch,
    /// To the only function of that name; the receiver's type is unknown.
    ByName,
    /// To one of the functions that an unresolved call could name, on a path that an author asks for.
    Inferred,
    /// Builds or returns a value.
    Build,
    /// A call that runs later or on another task. In a map, that is any in a closure.
    Deferred,
    /// From a function to the callback that it creates.
    Store,
    /// From a message to its receiver; inferred.
    Receive,
    /// From a function to a stored callback that it may invoke; inferred.
    Invoke,
    /// From a function to a field that it reads or writes.
    Use,
    /// From a field to the record of its type.
    Holds,
    /// An author says so; the source does not show it.
    Stated,
}

/// An edge, with the step that causes it.
#[derive(Clone, Debug)]
pub(super) struct ProgramEdge {
    pub(super) to: ProgramNode,
    pub(super) kind: ProgramRelation,
    /// Index of the step in its outline; none for an edge that leaves a message.
    pub(super) step: Option<usize>,
    /// Importance relative to the tail, between 0 and 1.
    pub(super) weight: f64,
    /// Why it is collapsed.
    pub(super) noise: Option<Noise>,
    /// The `cfg` condition under which it exists.
    pub(super) condition: Option<ConditionId>,
    /// The collapsed functions that it runs through, outermost first.
    pub(super) via: Vec<usize>,
}

impl ProgramEdge {
    pub(super) fn new(
        to: ProgramNode,
        kind: ProgramRelation,
        (weight, noise): Rating,
    ) -> ProgramEdge {
        ProgramEdge { to, kind, step: None, weight, noise, condition: None, via: Vec::new() }
    }
}

/// A source seen as a graph of [`ProgramNode`]s.
pub(super) struct Program<'a> {
    pub(super) model: &'a SourceModel,
    pub(super) relevance: Relevance<'a>,
    hand_offs: &'a HandOffs,
    /// The functions that the chart starts at.
    roots: Vec<usize>,
    /// The names of the plumbing that has edges; `None` for all.
    restored: Option<Vec<&'a str>>,
    /// The fields that the options name. The others have edges only if all plumbing has.
    fields: BTreeSet<NameId>,
    /// The names in `show` that pick among the calls of a callee. Its other calls have no edge.
    pub(super) picks: Vec<SiteName<'a>>,
    /// The other names in `show`.
    unpicked: Vec<SiteName<'a>>,
    /// The trait methods whose implementations are one node if they are many; `None` for all.
    pub(super) joined_methods: Option<Vec<usize>>,
    /// For a map: the functions that `show` names.
    pub(super) named_functions: Vec<usize>,
    pub(super) is_map: bool,
    /// Kinds of noise that are drawn like other calls.
    shown: Vec<Noise>,
    /// The functions that are drawn even if they are wrappers; `None` for all.
    kept_wrappers: Option<Vec<usize>>,
    texts: RefCell<HashMap<&'a str, Rc<SourceText<'a>>>>,
    ranks: RefCell<HashMap<usize, Rc<[usize]>>>,
    all_edges: RefCell<HashMap<ProgramNode, Rc<[ProgramEdge]>>>,
    direct_edges: RefCell<HashMap<ProgramNode, Rc<[ProgramEdge]>>>,
    edges: RefCell<HashMap<ProgramNode, Rc<[ProgramEdge]>>>,
}

impl<'a> Program<'a> {
    pub(super) fn new(model: &'a SourceModel, options: &'a CallFlowOptions) -> Program<'a> {
        let collapses_wrappers =
            options.is_draft() && !options.expand.iter().any(|name| name == WRAPPERS);
        let names = options.show.iter().flat_map(|entry| SiteName::chain(model, entry));
        let (picks, unpicked) = names.partition(SiteName::is_specific);
        let restored = options.required_names().chain(options.anchor_names());

        Program {
            model,
            picks,
            unpicked,
            joined_methods: (!options.is_draft()).then(|| shown_methods(model, options)),
            named_functions: options
                .required_names()
                .flat_map(|name| model.find_functions(name))
                .collect(),
            is_map: options.is_map(),
            relevance: Relevance::new(model),
            hand_offs: model.memo.hand_offs.get_or_init(|| HandOffs::new(model)),
            roots: options.roots().flat_map(|root| Pattern::new(model, root).functions).collect(),
            fields: options.required_names().flat_map(|name| find_fields(model, name)).collect(),
            restored: Some(restored.map(last_segment).collect()),
            shown: options.expand.iter().filter_map(|name| Noise::from_name(name)).collect(),
            kept_wrappers: collapses_wrappers.then(|| {
                options.required_names().flat_map(|name| model.find_functions(name)).collect()
            }),
            texts: RefCell::default(),
            ranks: RefCell::default(),
            all_edges: RefCell::default(),
            direct_edges: RefCell::default(),
            edges: RefCell::default(),
        }
    }

    /// Returns a program that, unlike that of a chart, has every external call and every use of a field.
    pub(super) fn with_every_call(
        model: &'a SourceModel,
        options: &'a CallFlowOptions,
    ) -> Program<'a> {
        Program { restored: None, ..Program::new(model, options) }
    }

    pub(super) fn outline(&self, function: usize) -> &'a Outline {
        &self.model.outlines.functions[function]
    }

    /// Returns the position of each step of a function in the order of execution.
    pub(super) fn ranks(&self, function: usize) -> Rc<[usize]> {
        let compute = || self.outline(function).execution_ranks().into();
        Rc::clone(self.ranks.borrow_mut().entry(function).or_insert_with(compute))
    }

    /// Returns the first step of the call that a step belongs to; a call through a trait has several.
    pub(super) fn call_of(&self, function: usize, step: usize) -> usize {
        self.outline(function).steps[step].context.dispatch.unwrap_or(step)
    }

    /// Returns the lines of a source file.
    pub(super) fn text(&self, file: &'a str) -> Rc<SourceText<'a>> {
        let text = self.model.outlines.texts.get(file).map_or("", String::as_str);
        Rc::clone(
            self.texts.borrow_mut().entry(file).or_insert_with(|| Rc::new(SourceText::new(text))),
        )
    }

    /// Returns the qualified name of a node, such as `Queue::push`.
    pub(super) fn name(&self, node: &ProgramNode) -> String {
        let graph = &self.model.graph;
        match node {
            ProgramNode::Function(function)
            | ProgramNode::Provided(function, _)
            | ProgramNode::Method(function)
            | ProgramNode::Handler((function, _)) => graph.functions[*function].typed_name(),
            ProgramNode::Callback((function, _)) => {
                format!("{}::{{closure}}", graph.functions[*function].name)
            }
            ProgramNode::Data(id) | ProgramNode::Returned(_, id) => graph.names[*id].name.clone(),
            ProgramNode::Field(id) => self.field_name(*id),
            ProgramNode::Boundary(External { owner: Some(owner), name, .. }) => {
                format!("{owner}::{name}")
            }
            ProgramNode::Boundary(External { name, .. }) => name.clone(),
            ProgramNode::Gap(_, callee) => format!("{callee} ?"),
        }
    }

    /// Returns a condition as it is written: `cfg(unix)`.
    pub(super) fn condition_label(&self, id: ConditionId) -> String {
        format!("cfg({})", self.model.outlines.conditions[id].text)
    }

    /// Returns the callee of a step of `function` that leaves the source, as far as it is written.
    pub(super) fn written_callee(&self, function: usize, step: &Step) -> String {
        let StepKind::Boundary(boundary) = &step.kind else {
            let all = &self.model.graph.unresolved;
            let first = all.partition_point(|call| (call.from, call.line) < (function, step.line));
            let mut on_line = all[first..]
                .iter()
                .take_while(|call| (call.from, call.line) == (function, step.line));
            let value = on_line.find(|call| call.why == UnresolvedReason::Value);
            return format!("{}()", value.map_or("closure", |call| &call.text));
        };
        match (&boundary.receiver, &boundary.owner) {
            (Some(receiver), _) => format!("{receiver}.{}", boundary.name),
            (None, Some(owner)) => format!("{owner}::{}", boundary.name),
            (None, None) => {
                format!("{}{}", if boundary.is_method { "." } else { "" }, boundary.name)
            }
        }
    }

    /// Whether the source has a receiver for a struct, or for an enum or one of its variants.
    pub(super) fn is_received(&self, id: NameId) -> bool {
        let variants =
            self.model.outlines.data.get(&id).into_iter().flat_map(|data| &data.variants);
        variants.chain([&id]).any(|id| self.hand_offs.receivers.contains_key(id))
    }

    /// Whether a later function has the same name and position. A macro declares such copies, as for
    /// tuples of each length, and the last one stands for all.
    pub(super) fn is_copy(&self, function: usize) -> bool {
        let (this, later) =
            (&self.model.graph.functions[function], &self.model.graph.functions[function + 1..]);
        let mut on_line =
            later.iter().take_while(|other| other.line == this.line && other.file == this.file);
        this.of_trait.is_some() && on_line.any(|other| other == this)
    }

    pub(super) fn without_copies(&self, functions: &[usize]) -> Vec<usize> {
        functions.iter().copied().filter(|function| !self.is_copy(*function)).collect()
    }
}
