//! Gives each member one name, although logs refer to it by its id, its address and its gossip name.
//!
//! The names form a disjoint-set forest whose root is the most readable name of each member.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::ArcStr;

use super::node_log::NodeLog;
use crate::readers::EventKind;
use crate::readers::details::SELF;

/// The names of the members of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Members {
    /// A more readable name of the same member.
    parents: BTreeMap<ArcStr, ArcStr>,
    /// The names of the nodes whose logs were read.
    nodes: BTreeSet<ArcStr>,
}

impl Members {
    /// Returns the one name of the member that `alias` refers to.
    pub(super) fn name(&self, alias: &ArcStr) -> ArcStr {
        let names = std::iter::successors(Some(alias), |name| self.parents.get(*name));
        names.last().unwrap_or(alias).clone()
    }

    /// Learns the aliases in the logs, and renames the members in their events.
    pub(super) fn rename(&mut self, nodes: &mut [&mut NodeLog]) {
        self.nodes.extend(nodes.iter().map(|node| node.name.name.clone()));

        // What a node says about itself comes first: an address may pass to another member.
        for node in nodes.iter() {
            self.link_own_names(node);
        }

        let aliases = aliases_of_peers(nodes);
        for (name, alias) in &aliases {
            self.link(name, alias);
        }
        for name in aliases.iter().flat_map(|(name, alias)| [name, alias]) {
            if let Some(node) = self.node_with_host_name(name) {
                self.link(&node, name);
            }
        }

        for node in nodes {
            let own = node.name.name.clone();
            node.rename_members(|peer| if **peer == *SELF { own.clone() } else { self.name(peer) });
        }
    }

    /// Links a node to the names that its log gives it.
    fn link_own_names(&mut self, node: &NodeLog) {
        let own = &node.name.name;
        self.link(own, &node.member().into());

        for (name, alias) in logged_aliases(node) {
            if **name == *SELF {
                self.link(own, alias);
            }
        }
    }

    /// Returns the node whose file is named after the host of `name`. Nomad calls the node of `n1.log`
    /// `n1.global`.
    fn node_with_host_name(&self, name: &str) -> Option<ArcStr> {
        let host = name.split('.').next();
        self.nodes.iter().find(|node| node.rsplit('/').next() == host).cloned()
    }

    /// Records that two names denote one member, unless each has its own log.
    fn link(&mut self, one: &ArcStr, other: &ArcStr) {
        if one.is_empty() || other.is_empty() {
            return;
        }

        let mut roots = [one, other].map(|name| self.name(name));
        let have_own_logs = roots.iter().all(|root| self.nodes.contains(root));
        if roots[0] == roots[1] || have_own_logs {
            return;
        }

        roots.sort_by_key(|name| (!self.nodes.contains(name), NameKind::of(name), name.clone()));
        let [parent, child] = roots;
        self.parents.insert(child, parent);
    }
}

/// Returns each name and alias that the log of a node states.
fn logged_aliases(node: &NodeLog) -> impl Iterator<Item = (&ArcStr, &ArcStr)> {
    node.all(EventKind::ALIAS)
        .iter()
        .filter_map(|event| event.peer.as_ref().zip(event.term.as_ref()))
}

/// Returns each name and alias that the logs have for other members. A peer is also its own alias.
fn aliases_of_peers(nodes: &[&mut NodeLog]) -> Vec<(ArcStr, ArcStr)> {
    let mut aliases = Vec::new();
    let mut peers: BTreeSet<&ArcStr> = BTreeSet::new();
    for node in nodes {
        for (name, alias) in logged_aliases(node) {
            if **name != *SELF {
                aliases.push((name.clone(), alias.clone()));
            }
        }
        peers.extend(node.peers());
    }

    for peer in peers {
        aliases.extend(parts(peer).map(|part| (peer.clone(), part.into())));
        aliases.push((peer.clone(), peer.clone()));
    }
    aliases
}

/// Returns the id and the address in `{Voter ID ADDRESS}`.
fn parts(server: &str) -> impl Iterator<Item = &str> {
    let inner = server.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    inner.unwrap_or_default().split(' ').skip(1)
}

/// The kinds of names, the most readable first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NameKind {
    /// A host name or a short ID.
    Short,
    Address,
    Uuid,
    /// A whole `raft.Server`: `{Voter ID ADDRESS}`.
    Server,
}

impl NameKind {
    fn of(name: &str) -> NameKind {
        if name.starts_with('{') {
            return NameKind::Server;
        }
        if name.len() == 36 && name.matches('-').count() == 4 {
            return NameKind::Uuid;
        }
        if name.contains(':') { NameKind::Address } else { NameKind::Short }
    }
}
