//! Attaches an author's edges, notes and groups to the calls that they name.

use std::collections::BTreeSet;
use std::collections::HashMap;

use raftlens_graph::internal::no_frame_around;
use raftlens_render::internal::StatedEdge;

use super::{Call, SideEdge, UnfoldCluster, UnfoldFrame, Unfolder};
use crate::call_flow::CallFlowError;
use crate::call_flow::program::{ProgramEdge, ProgramNode, ProgramRelation};
use crate::call_flow::site_names::SiteName;

/// The calls of one branch or loop, or a single call outside of any.
struct AuthoredItem<'m, 'a> {
    calls: &'m [usize],
    is_framed: bool,
    /// The title of the group that all of its calls belong to.
    group: Option<&'a str>,
}

impl<'a> Unfolder<'a, '_> {
    /// Adds the stated edges, and what is drawn only because one of them leads to it.
    pub(super) fn add_stated_edges(&mut self) -> Result<(), CallFlowError> {
        // An edge may start below the head of another, so repeat until none can be added.
        let mut pending: Vec<&StatedEdge> = self.options.edges.iter().collect();
        loop {
            let mut waiting = Vec::new();
            for edge in &pending {
                if !self.add_stated_edge(edge)? {
                    waiting.push(*edge);
                }
            }
            if waiting.len() == pending.len() {
                break;
            }
            pending = waiting;
        }

        for edge in pending {
            let error = self.find(&edge.from).and_then(|_| self.find(&edge.to)).err();
            self.errors.extend(error);
        }
        Ok(())
    }

    /// Returns whether both ends of the edge were found.
    fn add_stated_edge(&mut self, edge: &StatedEdge) -> Result<bool, CallFlowError> {
        let Ok(mut tails) = self.find(&edge.from) else { return Ok(false) };
        let label = edge.text();

        let mut placed = Vec::new();
        let head = if let Ok(heads) = self.find(&edge.to) {
            // An unresolved call has given it its place already.
            for head in &heads {
                let call = &mut self.tree.calls[*head];
                let is_placed =
                    call.relation() == Some(ProgramRelation::Stated) && call.step().is_some();
                if is_placed && call.parent.is_some_and(|parent| tails.contains(&parent)) {
                    call.labels.push(label.clone());
                    placed.extend(call.parent);
                }
            }
            tails.retain(|tail| !placed.contains(tail));

            // Of several calls, the edge leads to the one that has the body.
            heads.iter().copied().find(|head| self.tree.calls[*head].is_open).unwrap_or(heads[0])
        } else {
            let Some(node) = self.stated_head(edge, &self.tree.calls[tails[0]].node) else {
                return Ok(false);
            };
            let (parent, head) = (tails.remove(0), self.tree.calls.len());
            let stated = ProgramEdge::new(node, ProgramRelation::Stated, (1.0, None));
            let mut call = Call::new(&self.tree.calls[parent].node, stated);
            call.parent = Some(parent);
            call.labels.push(label.clone());
            self.tree.add_sites(std::slice::from_ref(&call));
            self.add_subtree(call)?;
            head
        };

        let side_edge = |from| SideEdge { from, to: head, label: label.clone() };
        self.tree.side_edges.extend(tails.into_iter().map(side_edge));
        Ok(true)
    }

    /// Returns the head of an edge, if the selection has reached it through that edge.
    fn stated_head(&self, edge: &StatedEdge, tail: &ProgramNode) -> Option<ProgramNode> {
        let name = SiteName::new(self.program.model, &edge.to);
        let heads = self.selection.named.get(name.callee.text)?;
        let is_linked =
            |head: &&ProgramNode| self.selection.links.contains(&(tail.clone(), (*head).clone()));
        heads.iter().find(is_linked).cloned()
    }

    /// Finds the ends of the edges that an author removes.
    pub(super) fn add_hidden_edges(&mut self) {
        if !self.options.is_map() && !self.options.hidden_edges.is_empty() {
            let warning = "`hide-edges` needs `style = \"map\"`; to remove a call, put \"caller > callee\" in `hide`";
            return self.tree.warnings.push(warning.to_owned());
        }

        for edge in &self.options.hidden_edges {
            let [tails, heads] =
                [&edge.from, &edge.to].map(|end| self.find_or_report(end).unwrap_or_default());
            self.tree.hidden_edges.push((tails, heads));
        }
    }

    /// Puts each note on the calls that it names. Of several calls, those on an error path get it only
    /// if there is no other, and then with a warning.
    pub(super) fn add_notes(&mut self) {
        // A note for one call replaces the note for all calls of its callee.
        let mut notes: Vec<(&String, &String)> = self.options.authored_notes.iter().collect();
        notes.sort_by_cached_key(|(entry, _)| SiteName::new(self.program.model, entry).has_pick());

        for (entry, note) in notes {
            let Some(mut calls) = self.find_or_report(entry) else { continue };

            let is_detour =
                |index: &usize| self.tree.ancestors(Some(*index)).any(|call| call.is_detour);
            if !calls.iter().all(is_detour) {
                calls.retain(|index| !is_detour(index));
            } else if calls.len() > 1 && !note.is_empty() {
                self.tree.warnings.push(format!(
                    "the note for {entry:?} is on {} calls, each before an early return or after an error; pick one, as in \"{entry} #1\"",
                    calls.len()
                ));
            }

            for index in calls {
                self.tree.calls[index].note = Some(note.clone());
            }
        }
    }

    /// Renames calls, and the frames directly around calls. A frame keeps its condition.
    pub(super) fn add_titles(&mut self) {
        for (entry, title) in &self.options.titles {
            let calls = self.find_or_report(entry).unwrap_or_default();
            self.tree.titles.extend(calls.into_iter().map(|call| (call, title.clone())));
        }

        for (entry, title) in &self.options.frame_titles {
            let Some(calls) = self.find_or_report(entry) else { continue };
            let ids = BTreeSet::from_iter(
                calls.iter().filter_map(|call| Some(self.tree.calls[*call].frames.last()?.id)),
            );
            if ids.is_empty() || self.options.is_map() {
                self.tree.warnings.push(no_frame_around(entry));
            }

            let frames = self.tree.calls.iter_mut().flat_map(|call| &mut call.frames);
            for frame in frames.filter(|frame| ids.contains(&frame.id)) {
                frame.title = format!("{title}\n{}", frame.title);
            }
        }
    }

    /// Frames the calls of each group, with all calls below them. In a map, a group has only its members.
    pub(super) fn add_groups(&mut self) {
        let mut groups: HashMap<usize, &'a str> = HashMap::new();
        for (title, entries) in &self.options.groups {
            for entry in entries {
                let calls = self.find_or_report(entry).unwrap_or_default();
                let mut others = calls.into_iter().filter_map(|index| groups.insert(index, title));
                if others.any(|other| other != title) {
                    self.errors.push(CallFlowError::InTwoGroups { name: entry.clone() });
                }
            }
        }
        if groups.is_empty() || self.options.is_map() {
            let cluster =
                |(call, title): (usize, &str)| (call, UnfoldCluster::Group(title.to_owned()));
            self.tree.clusters.extend(groups.into_iter().map(cluster));
            return;
        }

        let mut stack = vec![(self.tree.roots.clone(), None)];
        while let Some((siblings, outer)) = stack.pop() {
            // A group is not repeated inside itself.
            let own =
                |index: &usize| groups.get(index).copied().filter(|title| Some(*title) != outer);
            self.frame_groups(&siblings, &own);

            for index in siblings {
                stack.push((self.tree.calls[index].children.clone(), own(&index).or(outer)));
            }
        }
    }

    /// Frames each run of siblings of one group. A group never splits a branch or a loop: it lies around
    /// a frame whose calls all belong to it, and otherwise inside.
    fn frame_groups(&mut self, siblings: &[usize], group: &dyn Fn(&usize) -> Option<&'a str>) {
        let mut stack = vec![(siblings.to_vec(), 0)];
        while let Some((members, depth)) = stack.pop() {
            let items = self.items_at(&members, depth, group);

            for run in items.chunk_by(|a, b| a.group.is_some() && a.group == b.group) {
                // A frame without a neighbour of its group gets the group inside.
                if let [AuthoredItem { calls, is_framed: true, .. }] = run {
                    stack.push((calls.to_vec(), depth + 1));
                    continue;
                }

                let Some(title) = run[0].group else { continue };
                let frame =
                    UnfoldFrame { is_group: true, ..self.frame_ids.frame(title.to_owned()) };
                for index in run.iter().flat_map(|item| item.calls) {
                    self.tree.calls[*index].frames.insert(depth, frame.clone());
                }
            }
        }
    }

    /// Divides siblings into the frames at one depth, and the single calls between them.
    fn items_at<'m>(
        &self,
        members: &'m [usize],
        depth: usize,
        group: &dyn Fn(&usize) -> Option<&'a str>,
    ) -> Vec<AuthoredItem<'m, 'a>> {
        let frame = |index: &usize| self.tree.calls[*index].frames.get(depth).map(|frame| frame.id);

        let mut items = Vec::new();
        for calls in members.chunk_by(|a, b| frame(a).is_some() && frame(a) == frame(b)) {
            let first = group(&calls[0]);
            let group = first.filter(|_| calls.iter().all(|index| group(index) == first));
            items.push(AuthoredItem { calls, is_framed: frame(&calls[0]).is_some(), group });
        }
        items
    }

    pub(super) fn find_or_report(&mut self, entry: &str) -> Option<Vec<usize>> {
        self.find(entry).map_err(|error| self.errors.push(error)).ok()
    }
}
