//! Reports the transfers, splits, merges, flashbacks and membership changes that did not happen.
//!
//! These commands take no time, so that a script can act while they are in progress. Their outcome is
//! put beneath their line when the script has ended.

use crate::command::Command;
use crate::script::stage::Stage;
use crate::world::requests::{OpId, OpResult};

/// A change that a line has asked for.
#[derive(Debug)]
pub(super) struct Change {
    op: OpId,
    transfer: Option<Transfer>,
    /// Whether `wait` or `result` has printed its response.
    is_printed: bool,
}

#[derive(Debug)]
struct Transfer {
    region: u64,
    to: u64,
    /// The first term in which `to` counts as the new leader.
    from_term: u64,
}

impl Stage {
    /// Names the nodes of a command that have no peer to remove or to lead. The store never hears of them.
    pub(super) fn absent_peers(&self, command: &Command) -> Vec<String> {
        let (region, nodes) = match command {
            Command::Transfer { region, to } => (*region, vec![*to]),
            Command::Change { region, changes } => {
                let removed = changes.iter().filter(|member| member.role.is_none());
                (*region, removed.map(|member| member.node).collect())
            }
            _ => return Vec::new(),
        };

        let absent = nodes.into_iter().filter(|node| self.world.peer_meta(region, *node).is_none());
        absent.map(|node| format!("no effect on n{node}: it has no peer of r{region}")).collect()
    }

    /// Notes the request of a command, unless it is a read or write.
    pub(super) fn watch_change(&mut self, command: &Command, op: OpId) {
        let transfer = match *command {
            Command::Read { .. } | Command::Write { .. } => return,
            Command::Transfer { region, to } => {
                let leader = self.world.replica(self.world.request(op).node, region);
                Some(Transfer { region, to, from_term: leader.map_or(0, |leader| leader.term) })
            }
            _ => None,
        };
        self.changes.push(Change { op, transfer, is_printed: false });
    }

    /// Notes that a line prints the result of a request.
    pub(super) fn note_printed(&mut self, op: OpId) {
        let has_response = self.world.answer(op).is_some();
        for change in self.changes.iter_mut().filter(|change| change.op == op) {
            change.is_printed |= has_response;
        }
    }

    /// Says why the change at `index` did not happen; `None` if it did, or if a line has said so.
    pub(super) fn failure_of_change(&self, index: usize) -> Option<String> {
        let change = &self.changes[index];
        match self.world.result(change.op) {
            OpResult::Written => {}
            _ if change.is_printed => return None,
            // It may have taken effect, as when a leader removes itself before it can respond.
            OpResult::Failed(error) if error.is_undetermined() => {
                return Some(format!("outcome unknown: {error}"));
            }
            _ => return Some(self.answer(change.op)),
        }

        // A store accepts a transfer before it knows whether the target will campaign.
        let Transfer { region, to, from_term } = *change.transfer.as_ref()?;
        let has_led = self.world.oracles.elections.has_led(region, to, from_term);
        (!has_led).then(|| format!("accepted, but n{to} has not become the leader"))
    }
}
