//! The sequence diagram of a script: its requests, leader changes, suspect leases, remarks and selected
//! message types.

use std::collections::BTreeSet;

use raftlens_core::LeaseState;
use raftlens_store_sim::{NodeEvent, OpId, Scene, Story, World};

use super::picture::Picture;
use super::proof;

/// The message types that a diagram shows.
pub(crate) type Shown<'a> = &'a [&'a str];

/// Builds the diagram of a story. If clients observed a stale read, its edge is red.
pub(crate) fn diagram<'a>(world: &World, story: &'a Story, shown: Shown<'_>) -> Picture<'a> {
    let mut picture = Picture::new(story, world.story_began_ns());
    let regions: BTreeSet<u64> = story.scenes.iter().map(|scene| scene.region).collect();
    // Region 0 means no region.
    if regions.into_iter().filter(|region| *region != 0).count() > 1 {
        picture.show_regions();
    }
    for scene in &story.scenes {
        let is_shown = match &scene.what {
            NodeEvent::Leads { .. } | NodeEvent::StepsDown { .. } => true,
            NodeEvent::Lease { state, .. } => *state == LeaseState::Suspect,
            NodeEvent::Remark(_) | NodeEvent::Crashed => true,
            _ => false,
        };
        if is_shown {
            picture.scene(scene);
        }
    }
    let asked = story.scenes.iter().filter_map(called);
    asked.for_each(|op| picture.operation(op));
    picture.messages(|message| {
        let kind = message.kind.as_str();
        // Show only heartbeats sent for a read, not the periodic ones.
        let is_idle = kind.starts_with("MsgHeartbeat") && !message.is_for_read;
        shown.contains(&kind) && !is_idle
    });
    for violation in world.violations() {
        let Some(proof) = proof::proof(&violation.operations) else { continue };
        let id = |op| world.operation_ids(std::slice::from_ref(op)).first().copied();
        if let (Some(newer), Some(stale)) = (id(proof.newer), id(proof.stale))
            && let (Some(from), Some(to)) = (picture.answer_of(newer), picture.answer_of(stale))
        {
            picture.wrong(from, to, proof.lines());
        }
    }
    picture
}

/// Returns the request that a scene submits.
pub(super) fn called(scene: &Scene) -> Option<OpId> {
    match &scene.what {
        NodeEvent::Called(op) => Some(*op),
        _ => None,
    }
}
