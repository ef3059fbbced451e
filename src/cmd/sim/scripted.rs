//! Sequence diagram of a script: all operations, leader changes, suspect leases, script remarks,
//! and selected message types.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_core::sim::script::{Played, play_with};
use raftlens_core::sim::{Happening, OpId, Scene, Story, Watch, World};
use raftlens_core::{LeaseState, RuleId, Tracer};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::simulated::Recorder;

use super::picture::Picture;
use super::propagation::RecordedPropagator;
use super::{explain, labels, proof};

/// The message types that a diagram shows.
pub(crate) type Shown<'a> = &'a [&'a str];

/// The message types shown for scripts.
const OF_SCRIPTS: Shown<'_> = &["MsgTimeoutNow", "MsgReadIndex", "MsgReadIndexResp"];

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
            Happening::Leads { .. } | Happening::StepsDown { .. } => true,
            Happening::Lease { state, .. } => *state == LeaseState::Suspect,
            Happening::Remark(_) | Happening::Crashed => true,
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

fn called(scene: &Scene) -> Option<OpId> {
    match &scene.what {
        Happening::Called(op) => Some(*op),
        _ => None,
    }
}

/// Runs a script file and writes its diagram and traces into `directory`. For a violation it also
/// writes that violation's trace, log and diagram.
pub(crate) fn run(
    path: &Path,
    rules_off: &[RuleId],
    directory: &Path,
) -> Result<(Played, Vec<PathBuf>)> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let watch = Watch { story: 0..u64::MAX, ..Watch::default() };
    let time = watch.time.clone();
    let recorder = Recorder::new(move || time.now_ns(), 0..u64::MAX);
    let played = recorder.record(|| {
        play_with(&text, &[], |config| {
            config.rules = rules_off.iter().fold(config.rules, |on, rule| on.without_id(*rule));
            config.tracer = Tracer::new(RecordedPropagator);
            config.watch = Some(watch.clone());
        })
    });
    let played = played.map_err(|error| crate::args::usage::Usage(format!("{name}: {error}")))?;
    if played.world.is_none() {
        let words = format!("{name}: the script has no command: its first one is `world`");
        return Err(crate::args::usage::Usage(words).into());
    }
    let mut written = Vec::new();
    if let Some(world) = &played.world {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let story = world.story();
        let title = path.file_name().map(|name| name.to_string_lossy().replace('_', " "));
        let title = labels::titled(&title.unwrap_or_default(), rules_off);
        let graph = diagram(world, &story, OF_SCRIPTS).graph(&title);
        explain::write_graph(&directory.join("script"), &graph, &mut written)?;
        let traces = recorder.take(explain::SERVICE);
        let path = directory.join("script.otlp.jsonl");
        format::write_file(&traces, &path, Format::OtlpJsonLines)?;
        written.push(path);
        if let Some(violation) = explain::clearest(&played.violations) {
            let watched = explain::watched(world, traces, violation);
            written.extend(explain::write(directory, &watched, violation, &title)?);
        }
    }
    Ok((played, written))
}
