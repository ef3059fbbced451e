//! Aggregates critical-path time by call stack, in the folded format that flame graph tools read.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanSet;

use crate::attribution::critical_path::CriticalPath;

/// Maximum number of distinct stacks. Further ones are attributed to their longest known prefix.
const STACKS_MAX: usize = 100_000;
/// Maximum stack depth. Deeper calls are attributed to the last retained frame.
const DEPTH_MAX: usize = 200;

/// The parent index of a root frame.
const TOP: u32 = u32::MAX;

#[derive(Debug)]
struct Frame {
    above: u32,
    operation: u32,
    /// The number of frames in its stack.
    depth: usize,
    own_ns: u128,
}

/// Critical-path time per call stack.
#[derive(Debug, Default)]
pub(crate) struct Stacks {
    frames: Vec<Frame>,
    places: HashMap<(u32, u32), u32, RandomState>,
}

impl Stacks {
    /// Adds the steps of a path. `operation_of` maps a span to its operation id.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        path: &CriticalPath,
        mut operation_of: impl FnMut(usize) -> u32,
    ) {
        let mut known: HashMap<usize, u32, RandomState> = HashMap::default();
        let mut callers = Vec::new();
        for step in &path.steps {
            // Ascend to the root, or to an ancestor whose frame is known.
            let mut at = step.span;
            callers.clear();
            let mut above = loop {
                if let Some(place) = known.get(&at) {
                    break *place;
                }
                callers.push(at);
                match assembly.parent(at) {
                    Some(caller) if at != path.root => at = caller,
                    _ if at == path.root => break TOP,
                    // Attach a handed-off span directly to the root.
                    _ => at = path.root,
                }
            };
            while let Some(span) = callers.pop() {
                above = self.frame(above, operation_of(span));
                known.insert(span, above);
            }
            if let Some(frame) = self.frames.get_mut(above as usize) {
                frame.own_ns += u128::from(step.duration_ns());
            }
        }
    }

    fn frame(&mut self, above: u32, operation: u32) -> u32 {
        let next = self.frames.len() as u32;
        if let Some(place) = self.places.get(&(above, operation)) {
            return *place;
        }
        let depth = self.frames.get(above as usize).map_or(0, |caller| caller.depth) + 1;
        if depth > DEPTH_MAX || self.frames.len() >= STACKS_MAX && above != TOP {
            return above;
        }
        self.places.insert((above, operation), next);
        self.frames.push(Frame { above, operation, depth, own_ns: 0 });
        next
    }

    /// Calls `emit` with one line per stack: its operations from the root down, separated by `;`,
    /// followed by its self time in microseconds. The walk is depth-first, by name, and holds one line.
    pub(crate) fn each_line(&self, name_of: &dyn Fn(u32) -> String, emit: &mut dyn FnMut(&str)) {
        let mut names: HashMap<u32, String, RandomState> = HashMap::default();
        let mut callees: HashMap<u32, Vec<u32>, RandomState> = HashMap::default();
        for (index, frame) in (0..).zip(&self.frames) {
            callees.entry(frame.above).or_default().push(index);
            names.entry(frame.operation).or_insert_with(|| {
                name_of(frame.operation).replace(';', ",").replace(char::is_control, " ")
            });
        }
        let describe = |index: u32| {
            let frame = &self.frames[index as usize];
            (&names[&frame.operation], (frame.own_ns + 500) / 1_000)
        };
        // Each frame to visit, with the length of its callers' part of the line.
        let (mut pending, mut line) = (vec![(TOP, 0)], String::new());
        while let Some((index, length)) = pending.pop() {
            line.truncate(length);
            if index != TOP {
                let (name, own_us) = describe(index);
                line += name;
                if own_us > 0 {
                    emit(&format!("{line} {own_us}"));
                }
                line.push(';');
            }
            let mut next = callees.remove(&index).unwrap_or_default();
            next.sort_by_key(|callee| describe(*callee));
            pending.extend(next.into_iter().rev().map(|callee| (callee, line.len())));
        }
    }
}
