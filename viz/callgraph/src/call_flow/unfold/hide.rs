//! Decides which calls `hide` removes.

use std::cell::RefCell;
use std::collections::BTreeSet;

use crate::call_flow::CallFlowError;
use crate::call_flow::program::{Program, ProgramEdge, ProgramNode};
use crate::call_flow::select::Selection;
use crate::call_flow::site_names::SiteName;

pub(super) struct Hidden<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    names: Vec<SiteName<'a>>,
    /// The nodes that an author has named, and those on the way to them.
    required: BTreeSet<ProgramNode>,
    /// The entries that have hidden a call.
    used: RefCell<BTreeSet<&'a str>>,
    /// The nodes that have a hidden call.
    nodes: RefCell<BTreeSet<ProgramNode>>,
    /// The nodes below which something is drawn, even if they are hidden themselves.
    with_visible_calls: BTreeSet<ProgramNode>,
}

impl<'a, 'm> Hidden<'a, 'm> {
    pub(super) fn new(
        program: &'a Program<'m>,
        selection: &'a Selection,
        entries: &'a [String],
    ) -> Hidden<'a, 'm> {
        let names = entries.iter().map(|entry| SiteName::new(program.model, entry)).collect();
        let mut hidden = Hidden {
            program,
            selection,
            names,
            required: selection.required(),
            used: RefCell::default(),
            nodes: RefCell::default(),
            with_visible_calls: BTreeSet::new(),
        };
        if !entries.is_empty() {
            hidden.find_visible_calls();
        }
        hidden
    }

    /// Fills `with_visible_calls` by iterating to a fixed point, callees first.
    fn find_visible_calls(&mut self) {
        loop {
            let known = self.with_visible_calls.len();
            for (node, _) in self.selection.nodes.iter().rev() {
                if self.calls(node).iter().any(|edge| self.leaves_node(node, edge)) {
                    self.with_visible_calls.insert(node.displayed_as());
                }
            }
            if self.with_visible_calls.len() == known {
                break;
            }
        }

        // Only the calls that the chart reaches count as hidden.
        self.nodes.take();
    }

    /// Returns the calls that take the place of a hidden node. A draft keeps only those that lead to a
    /// node which the author has named.
    pub(super) fn calls(&self, hidden: &ProgramNode) -> Vec<ProgramEdge> {
        let mut edges = self.selection.calls(self.program, hidden);
        if self.selection.is_draft {
            edges.retain(|edge| self.required.contains(&edge.to));
        }
        edges
    }

    /// Whether a call is drawn, or something takes its place.
    pub(super) fn leaves_node(&self, tail: &ProgramNode, edge: &ProgramEdge) -> bool {
        !self.hides(tail, edge) || self.with_visible_calls.contains(&edge.to.displayed_as())
    }

    /// Returns the nodes that had a hidden call.
    pub(super) fn take_nodes(&self) -> BTreeSet<ProgramNode> {
        self.nodes.take()
    }

    /// Whether the call that `edge` of `tail` stands for is hidden.
    pub(super) fn hides(&self, tail: &ProgramNode, edge: &ProgramEdge) -> bool {
        let mut used = self.used.borrow_mut();
        let mut is_hidden = false;
        for name in self.names.iter().filter(|name| self.covers(name, tail, edge)) {
            used.insert(name.entry);
            self.nodes.borrow_mut().insert(edge.to.clone());
            is_hidden = true;
        }
        is_hidden
    }

    fn covers(&self, name: &SiteName<'_>, tail: &ProgramNode, edge: &ProgramEdge) -> bool {
        let program = self.program;
        if name.is_specific() {
            return name.matches(program, tail, edge);
        }

        // Hiding a type spares those of its functions that are asked for by name.
        if self.selection.is_named(&edge.to) && !name.callee.matches(program, &edge.to) {
            return false;
        }
        let wrappers = edge.via.iter().map(|wrapper| ProgramNode::Function(*wrapper));
        wrappers.chain([edge.to.clone()]).any(|node| name.callee.covers(program, &node))
    }

    /// Returns an error for each entry that has hidden nothing, unless it names something in the source.
    pub(super) fn errors(&self) -> Vec<CallFlowError> {
        let (program, used) = (self.program, self.used.borrow());
        let mut errors = Vec::new();
        for SiteName { entry, callee, .. } in
            self.names.iter().filter(|name| !used.contains(name.entry))
        {
            let is_drawn = self.selection.selected.iter().any(|node| callee.covers(program, node));
            let name = (*entry).to_owned();

            if is_drawn && *entry != callee.text {
                errors.push(CallFlowError::NoSuchCall { name });
            } else if !is_drawn && !program.has_node(|node| callee.covers(program, node)) {
                let near = callee.similar(program, self.selection.displayed.iter());
                errors.push(CallFlowError::NothingToHide { name, near });
            }
        }
        errors
    }
}
