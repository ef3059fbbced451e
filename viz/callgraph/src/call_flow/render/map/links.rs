//! The edges of a map: calls, hand-offs, the uses of fields, and values.

use std::collections::{HashMap, HashSet};

use raftlens_render::internal::{EdgeKind, FlowEdge, TREE_TEXT_SIZE, wrap_at_spaces};
use raftlens_source::internal::outline::NameId;

use super::{Nodes, TEXT_WIDTH};
use crate::call_flow::fields::Transfer;
use crate::call_flow::program::{ProgramEdge, ProgramNode, ProgramRelation};
use crate::call_flow::render::Renderer;
use crate::call_flow::render::edges::relation_edge;
use crate::call_flow::render::nodes::field_row;
use crate::call_flow::unfold::Call;
use crate::call_flow::values::{PassedValue, passed_values};

/// Width of the label of an edge, in points. It widens the gap between two ranks.
const LABEL_WIDTH: f64 = 90.0;
/// Most kinds of use that the edge to a field names; a longer list would hide the edge.
const MAX_USES: usize = 2;

/// All the places in the code that join two nodes in one way.
pub(super) struct Link {
    /// Positions among the nodes.
    pub(super) from: usize,
    pub(super) to: usize,
    /// None for a value.
    pub(super) relation: Option<ProgramRelation>,
    /// The field of a record at which it starts, and that at which it ends.
    from_field: Option<NameId>,
    field: Option<NameId>,
    /// The hidden functions that it runs through.
    pub(super) via: Vec<usize>,
    /// Whether all its calls are in closures that a function of the source receives, and may run later.
    is_in_closure: bool,
    /// The `cfg` condition of each of its calls; empty if any build has one of them.
    conditions: Vec<String>,
    /// The number of its first numbered call.
    pub(super) number: Option<usize>,
    /// For the use of a field: which way it moves values.
    transfer: Transfer,
    labels: Vec<String>,
}

impl Link {
    fn new(from: usize, to: usize, relation: Option<ProgramRelation>) -> Link {
        Link {
            from,
            to,
            relation,
            from_field: None,
            field: None,
            via: Vec::new(),
            is_in_closure: false,
            conditions: Vec::new(),
            number: None,
            transfer: Transfer::Unknown,
            labels: Vec::new(),
        }
    }
}

/// Where a function takes values out of a field, its other uses of that field have no edge, unless they
/// put values in. An arrow back would say so.
fn remove_uses_against_the_flow(links: &mut Vec<Link>) {
    let taken = links.iter().filter(|link| link.transfer == Transfer::Out);
    let against: HashSet<_> = taken.map(|link| (link.to, link.from, link.from_field)).collect();

    links.retain(|link| {
        let is_other_use =
            link.relation == Some(ProgramRelation::Use) && link.transfer == Transfer::Unknown;
        !is_other_use || !against.contains(&(link.from, link.to, link.field))
    });
}

/// An author's edge replaces the guess that an unresolved call leads to the same node.
fn remove_guesses_beside_stated(links: &mut Vec<Link>) {
    let stated = links.iter().filter(|link| link.relation == Some(ProgramRelation::Stated));
    let stated: HashSet<_> = stated.map(|link| (link.from, link.to)).collect();

    links.retain(|link| {
        link.relation != Some(ProgramRelation::Inferred) || !stated.contains(&(link.from, link.to))
    });
}

/// Joins the links that differ only in their labels.
fn merged(all: Vec<Link>) -> Vec<Link> {
    let mut links: Vec<Link> = Vec::new();
    let mut positions = HashMap::new();

    for new in all {
        let key = (new.from, new.to, new.relation, new.from_field, new.field);
        let position = *positions.entry(key).or_insert(links.len());
        let Some(known) = links.get_mut(position) else {
            links.push(new);
            continue;
        };

        // One edge stands for a direct call and for any through hidden functions.
        if new.via.len() < known.via.len() {
            known.via = new.via;
        }
        known.is_in_closure &= new.is_in_closure;
        for label in new.labels {
            if !known.labels.contains(&label) {
                known.labels.push(label);
            }
        }

        // One call without a condition puts the edge into every build.
        let is_unconditional = known.conditions.is_empty() || new.conditions.is_empty();
        known.conditions.extend(new.conditions);
        if is_unconditional {
            let conditions = std::mem::take(&mut known.conditions);
            known.labels.retain(|label| !conditions.contains(label));
        }
    }
    links
}

impl Renderer<'_, '_> {
    pub(super) fn links(&mut self, nodes: &Nodes) -> Vec<Link> {
        let mut links = Vec::new();
        for (index, call) in self.tree.calls.iter().enumerate() {
            let own = match self.options.root.is_none() {
                true => self.caller_links(nodes, index),
                false => self.call_links(nodes, index, call),
            };
            links.extend(own);
        }

        for edge in &self.tree.side_edges {
            let link = Link::new(
                nodes.of_call[edge.from],
                nodes.of_call[edge.to],
                Some(ProgramRelation::Stated),
            );
            links.push(Link { labels: vec![edge.label.clone()], ..link });
        }

        let values = passed_values(self.program, self.selection, self.tree);
        let ends = |value: &PassedValue<'_>| (nodes.of_call[value.from], nodes.of_call[value.to]);
        for value in &values {
            let (from, to) = ends(value);
            let mut link = Link::new(from, to, None);

            // Of several values between two steps, the first names the edge.
            let mut beside = values.iter().filter(|other| ends(other) == (from, to));
            link.labels.extend(beside.find_map(PassedValue::label));

            // Otherwise the edge would say that the step itself uses the field.
            let is_stored = matches!(self.tree.calls[value.to].node, ProgramNode::Field(_));
            link.labels.extend(is_stored.then(|| "result is stored".to_owned()));
            link.field = self.field_in_record(nodes, value.to).or(value.field).filter(|id| {
                let owner = self.program.model.outlines.fields.get(id).map(|field| field.owner);
                owner.map(ProgramNode::Data).as_ref() == Some(&nodes.all[link.to].node)
            });
            if link.from != link.to {
                links.push(link);
            }
        }

        links.extend(self.conversions(nodes));
        remove_uses_against_the_flow(&mut links);
        remove_guesses_beside_stated(&mut links);
        self.remove_hidden(nodes, &mut links);
        merged(links)
    }

    /// Returns a link from each drawn variant that a `match` arm takes to the one that it returns.
    fn conversions(&self, nodes: &Nodes) -> Vec<Link> {
        let position = |id: &NameId| {
            nodes.all.iter().position(
                |members| matches!(members.node, ProgramNode::Returned(_, own) if own == *id),
            )
        };
        let is_stated = |link: &Link| {
            let mut stated = self.tree.side_edges.iter();
            stated.any(|edge| {
                (nodes.of_call[edge.from], nodes.of_call[edge.to]) == (link.from, link.to)
            })
        };

        let mut links = Vec::new();
        for (index, call) in self.tree.calls.iter().enumerate() {
            let (ProgramNode::Returned((function, arm), _), to) =
                (&call.node, nodes.of_call[index])
            else {
                continue;
            };
            let taken =
                self.program.outline(*function).blocks[*arm].variants.iter().filter_map(position);
            links.extend(taken.filter(|from| *from != to).map(|from| Link::new(from, to, None)));
        }
        links.retain(|link| !is_stated(link));
        links
    }

    fn remove_hidden(&mut self, nodes: &Nodes, links: &mut Vec<Link>) {
        let has =
            |calls: &[usize], node: usize| calls.iter().any(|call| nodes.of_call[*call] == node);

        for ((tails, heads), edge) in self.tree.hidden_edges.iter().zip(&self.options.hidden_edges)
        {
            let before = links.len();

            // An author who hides an edge and states it too replaces it.
            links.retain(|link| {
                link.relation == Some(ProgramRelation::Stated)
                    || !(has(tails, link.from) && has(heads, link.to))
            });
            if links.len() == before {
                let warning =
                    format!("`hide-edges`: no edge leads from {:?} to {:?}", edge.from, edge.to);
                self.graph.annotations.warnings.push(warning);
            }
        }
    }

    /// Returns the links into the node of a call.
    fn call_links(&self, nodes: &Nodes, index: usize, call: &Call) -> Vec<Link> {
        let (Some(parent), Some(edge)) = (call.parent, &call.edge) else { return Vec::new() };

        // The default body of a trait's method is one of its implementations, and has the same node.
        let caller = &self.tree.calls[parent].node;
        if matches!(caller, ProgramNode::Method(_))
            && caller.displayed_as() == call.node.displayed_as()
        {
            return Vec::new();
        }

        // A value that is taken out of a field flows against the call.
        let transfer = call
            .step()
            .map_or(Transfer::Unknown, |(function, step)| self.program.transfer(function, step));
        let is_taken = transfer == Transfer::Out;
        let link = |user: usize| {
            let (from, to) = if is_taken { (index, user) } else { (user, index) };
            Link {
                from_field: self.field_in_record(nodes, from),
                field: self.field_in_record(nodes, to),
                transfer,
                ..Link::new(nodes.of_call[from], nodes.of_call[to], Some(edge.kind))
            }
        };

        // A drawn method stands for what it does with the field that it is called on.
        let methods = self.methods_on_field(call);
        if !methods.is_empty() {
            return methods.into_iter().map(link).collect();
        }

        let mut labels = Vec::from_iter(call.number.map(|number| number.to_string()));
        let conditions = Vec::from_iter(edge.condition.map(|id| self.program.condition_label(id)));
        labels.extend_from_slice(&conditions);
        labels.extend(self.telling_receiver(call).map(str::to_owned));
        match call.step() {
            Some((function, step)) => {
                labels.extend(self.program.field_use(function, step).map(str::to_owned))
            }
            None => labels.extend_from_slice(&call.labels),
        }
        let is_in_closure = call.closure_for.is_some();
        vec![Link {
            via: edge.via.clone(),
            is_in_closure,
            conditions,
            number: call.number,
            labels,
            ..link(parent)
        }]
    }

    /// Returns the drawn calls of the method that is called on the field which `call` uses.
    fn methods_on_field(&self, call: &Call) -> Vec<usize> {
        let method = call.step().and_then(|(function, step)| {
            Some((function, self.program.method_on_field(function, step)?))
        });
        let (Some(method), Some(parent)) = (method, call.parent) else { return Vec::new() };

        let is_method = |sibling: &usize| {
            let sibling = &self.tree.calls[*sibling];
            let site = sibling.step().map(|(own, step)| (own, self.program.call_of(own, step)));
            sibling.node.is_call() && site == Some(method)
        };
        self.tree.calls[parent].children.iter().copied().filter(is_method).collect()
    }

    /// Returns the links that leave a function in a map of callers, whose tree has only one of them.
    fn caller_links(&self, nodes: &Nodes, index: usize) -> Vec<Link> {
        let link = |edge: &ProgramEdge| {
            let callee = self.tree.bodies.get(&edge.to.displayed_as())?;
            Some(Link::new(nodes.of_call[index], nodes.of_call[*callee], Some(edge.kind)))
        };
        self.program.edges(&self.tree.calls[index].node).iter().filter_map(link).collect()
    }

    /// Returns the field that a call uses, if its node is the whole record.
    fn field_in_record(&self, nodes: &Nodes, call: usize) -> Option<NameId> {
        match (&self.tree.calls[call].node, &nodes.all[nodes.of_call[call]].node) {
            (ProgramNode::Field(id), ProgramNode::Data(_)) => Some(*id),
            _ => None,
        }
    }

    /// Returns the position of the field at which a link meets a node.
    pub(super) fn row_of(&self, link: &Link, node: usize) -> Option<usize> {
        let field = if link.to == node { link.field } else { link.from_field };
        Some(self.program.model.outlines.fields.get(&field?)?.position)
    }

    /// Names one hidden function. Several are in the tooltip.
    pub(super) fn via_label(&self, via: &[usize]) -> Option<String> {
        let [only] = via else { return None };
        Some(format!("via {}", self.program.model.graph.functions[*only].short_name()))
    }

    /// Returns the edge of a link. `names_via` is false if the note of its head names the hidden functions.
    pub(super) fn map_edge(&self, link: &Link, names_via: bool) -> FlowEdge {
        let mut edge = match link.relation {
            Some(relation) => relation_edge(relation),
            None => FlowEdge { via: Some("value".to_owned()), ..FlowEdge::new(EdgeKind::Data) },
        };

        let mut labels = std::mem::take(&mut edge.words);
        if link.relation == Some(ProgramRelation::Use) && link.labels.len() > MAX_USES {
            labels.push("uses".to_owned());
        } else {
            labels.extend_from_slice(&link.labels);
        }
        labels.extend(link.is_in_closure.then(|| "in a closure".to_owned()));

        // Beside another label, the hidden function is left to the tooltip.
        let has_room = labels.is_empty();
        labels.extend(self.via_label(&link.via).filter(|_| names_via && has_room));

        // A stated edge is dotted instead.
        if link.relation == Some(ProgramRelation::Stated) {
            labels.retain(|label| label != "stated");
            labels
                .iter_mut()
                .for_each(|label| *label = label.trim_end_matches(" (stated)").to_owned());
        }
        edge.words = wrap_at_spaces(&labels.join(", "), TREE_TEXT_SIZE, LABEL_WIDTH);

        if !link.via.is_empty() {
            let functions = &self.program.model.graph.functions;
            let names = link.via.iter().map(|function| functions[*function].typed_name());
            edge.via =
                Some(edge.via.take().into_iter().chain(names).collect::<Vec<_>>().join(", "));
        }

        let row = |id| Some(field_row(&self.program.field_declaration(id)?, TEXT_WIDTH));
        (edge.from_port, edge.to_port) = (link.from_field.and_then(row), link.field.and_then(row));
        edge
    }
}
