//! The logs of all nodes, indexed by name, member id and kind of event.
//!
//! Each file may be a node of its own, and each request is judged by the events of all nodes. With
//! the indexes a verdict visits only the nodes that logged the kind of event that a rule looks for.

use std::collections::BTreeMap;

use raftlens_model::ArcStr;

use super::node_log::NodeLog;
use crate::readers::EventKind;

/// The node logs in order of their first event. The indexes hold positions in that order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Nodes {
    logs: Vec<NodeLog>,
    by_name: BTreeMap<ArcStr, usize>,
    /// The first node with each member id. Like `by_kind`, it is built by [`Nodes::reindex`].
    by_member: BTreeMap<String, usize>,
    by_kind: BTreeMap<EventKind, Vec<usize>>,
}

impl Nodes {
    pub(super) fn all(&self) -> &[NodeLog] {
        &self.logs
    }

    /// Returns the logs for changes that keep their names and order; call `reindex` afterwards.
    pub(super) fn all_mut(&mut self) -> &mut [NodeLog] {
        &mut self.logs
    }

    /// Returns the log of the node `name`, which `new` creates if there is none yet.
    pub(super) fn entry(&mut self, name: ArcStr, new: impl FnOnce() -> NodeLog) -> &mut NodeLog {
        let index = *self.by_name.entry(name).or_insert_with(|| {
            self.logs.push(new());
            self.logs.len() - 1
        });
        &mut self.logs[index]
    }

    /// Rebuilds the indexes of member ids and events.
    pub(super) fn reindex(&mut self) {
        self.by_member.clear();
        self.by_kind.clear();
        for (index, log) in self.logs.iter().enumerate() {
            if !log.member().is_empty() {
                self.by_member.entry(log.member().to_owned()).or_insert(index);
            }
            for kind in log.kinds() {
                self.by_kind.entry(kind).or_default().push(index);
            }
        }
    }

    pub(super) fn named(&self, name: &ArcStr) -> Option<&NodeLog> {
        self.logs.get(*self.by_name.get(name)?)
    }

    pub(super) fn member(&self, id: &str) -> Option<&NodeLog> {
        self.logs.get(*self.by_member.get(id)?)
    }

    /// Returns the nodes that have an event of this kind, in order.
    pub(super) fn with(&self, kind: EventKind) -> impl Iterator<Item = &NodeLog> + Clone {
        self.by_kind.get(&kind).into_iter().flatten().map(|index| &self.logs[*index])
    }
}
