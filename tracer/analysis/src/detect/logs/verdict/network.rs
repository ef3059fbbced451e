//! Rules for the network between members: lost connections and dropped messages.

use raftlens_model::Happening;

use super::{Case, MOMENT_NS, NEAR_NS};
use crate::detect::logs::events::{Event, Window};
use crate::detect::logs::node_log::NodeLog;
use crate::detect::logs::trial::Claim;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::Diagnosis;

/// A node that notices a lost connection this many nanoseconds after its peers was stalled.
const NOTICED_LATE_NS: u64 = 1_000_000_000;

impl Case<'_> {
    /// Cites an event in which a peer names the serving node.
    fn named_by_peer(&self, kind: Happening, window: Window, text: &str) -> Option<Evidence> {
        let is_about_node = |event: &&Event| {
            let peer = event.peer.as_deref().and_then(|id| self.logs.member(id));
            peer.is_some_and(|peer| peer.name == self.node.name)
        };
        self.logs.others_with(kind, &self.node.name).find_map(|peer| {
            let event = peer.during(kind, self.node, window).find(is_about_node)?;
            Some(self.cite(peer, event, &format!("{text} {}", self.name(self.node))))
        })
    }

    /// Cites a peer that dropped messages to the serving node shortly before the request.
    pub(super) fn dropped_messages(&self) -> Option<Evidence> {
        self.named_by_peer(
            Happening::FullBuffer,
            self.window.wider(2 * NEAR_NS, 0),
            "dropped messages to",
        )
    }

    /// The serving node was disconnected shortly before the request.
    pub(super) fn reconnected(&self) -> Option<Diagnosis> {
        let (window, name) = (self.window.wider(2 * NEAR_NS, 0), self.name(self.node));
        let lost = || self.named_by_peer(Happening::LostPeer, window, "lost the connection to");
        let line = self.dropped_messages().or_else(lost)?;
        if !self.is_leader(self.node) {
            let summary = format!("{name} was disconnected and had to catch up");
            return Some(
                Diagnosis::possible(Cause::ApplyLagReplica, summary)
                    .cite([line])
                    .or([Cause::QuorumNetwork]),
            );
        }
        // A leader has nothing to catch up with, but it waits for the messages that were lost.
        let own = self.cite(
            self.node,
            self.first(self.node, Happening::LostPeer, window)?,
            "lost a peer",
        );
        let summary = format!("the leader, {name}, had just lost its connections");
        Some(
            Diagnosis::possible(Cause::QuorumNetwork, summary)
                .cite([own, line])
                .or([Cause::RuntimeStall]),
        )
    }

    /// A needed member lost a connection during the request.
    pub(super) fn lost_peer(&self) -> Option<Diagnosis> {
        let (node, Claim { event, outcomes }) = self.needed().find_map(|node| {
            let claim = self.claim(node, Happening::LostPeer)?;
            (!self.can_do_without(node, claim.event)).then_some((node, claim))
        })?;
        // A stalled node loses its peers when it resumes, long after they have lost it.
        let before =
            Window::new(event.start_ns.saturating_sub(NOTICED_LATE_NS), 0).wider(2 * NEAR_NS, 0);
        if node.name == self.node.name
            && self.named_by_peer(Happening::LostPeer, before, "").is_some()
        {
            return None;
        }
        let peer = self.peer_name(event);
        let is_late = self
            .candidates(Happening::LateHeartbeat)
            .any(|node| self.longest(node, Happening::LateHeartbeat, self.near()).is_some());
        let confidence = if is_late { Confidence::Possible } else { Confidence::Likely };
        let summary = format!("the connection between {} and {peer} was lost", self.name(node));
        let line = self.cite(node, event, &format!("lost {peer}"));
        Some(
            Diagnosis::new(Cause::QuorumNetwork, confidence, summary)
                .on(peer)
                .on(&node.name.name)
                .cite([line])
                .or([Cause::RuntimeStall])
                .tested(outcomes),
        )
    }

    /// Returns whether `node` is a leader that keeps its quorum without the lost peer, and that peer
    /// did not serve the request.
    fn can_do_without(&self, node: &NodeLog, lost: &Event) -> bool {
        let peer = lost.peer.as_deref().and_then(|id| self.logs.member(id));
        let is_serving = peer.is_none_or(|peer| peer.name == self.node.name);
        let is_lost = |other: &&NodeLog| {
            let mut events =
                node.during(Happening::LostPeer, self.node, self.window.wider(2 * NEAR_NS, 0));
            events.any(|event| event.peer.as_deref() == Some(other.member()))
        };
        let (lost, left): (Vec<_>, Vec<_>) = self.logs.others(&node.name).partition(is_lost);
        self.is_leader(node) && !is_serving && left.len() >= lost.len()
    }

    /// A needed member dropped messages, because the peer was down or the connection was saturated.
    pub(super) fn full_buffer(&self) -> Option<Diagnosis> {
        let window = self.window.wider(MOMENT_NS, MOMENT_NS);
        let (node, event) = self
            .needed()
            .find_map(|node| Some((node, self.longest(node, Happening::FullBuffer, window)?)))?;
        let (name, peer) = (self.name(node), self.peer_name(event));
        let diagnosis = if event.has_tag("peer inactive") {
            Diagnosis::possible(Cause::QuorumNetwork, format!("member {peer} is down or unreachable from {name}"))
                .note("remote-peer-active is false: there is no connection, so the network is not overloaded")
                .with_topic("dead_peer")
        } else {
            let summary =
                format!("{name} dropped messages to {peer}: the network or {peer} was overloaded");
            Diagnosis::possible(Cause::QuorumNetwork, summary)
                .or([Cause::RuntimeStall, Cause::DiskSync])
        };
        // A dead peer is a fact, but it need not explain a request: the others may form a quorum.
        let is_subject = event.has_tag("peer inactive") && event.line == self.logged.line;
        let confidence = if is_subject { Confidence::Likely } else { Confidence::Possible };
        Some(Diagnosis { confidence, ..diagnosis }.on(peer).cite([self.cite(
            node,
            event,
            &format!("dropped messages to {peer}"),
        )]))
    }
}
