//! Aggregates critical-path time by call stack, in the folded format that flame graph tools read.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use crate::explain::critical_path::CriticalPath;
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::SpanSet;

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
            let mut depth = 0;
            while let Some(span) = callers.pop() {
                depth += 1;
                if depth <= DEPTH_MAX {
                    above = self.frame(above, operation_of(span));
                }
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
        if self.frames.len() >= STACKS_MAX && above != TOP {
            return above;
        }
        self.places.insert((above, operation), next);
        self.frames.push(Frame { above, operation, own_ns: 0 });
        next
    }

    /// Returns one line per stack: its operations from the root down, separated by `;`, followed by
    /// its self time in microseconds.
    pub(crate) fn lines(&self, name_of: &dyn Fn(u32) -> String) -> Vec<String> {
        let mut names: HashMap<u32, String, RandomState> = HashMap::default();
        let mut lines = Vec::new();
        for frame in self.frames.iter().filter(|frame| frame.own_ns >= 500) {
            let mut stack = Vec::new();
            let mut at = Some(frame);
            while let Some(frame) = at {
                let name = names.entry(frame.operation).or_insert_with(|| {
                    name_of(frame.operation).replace(';', ",").replace(char::is_control, " ")
                });
                stack.push(name.clone());
                at = self.frames.get(frame.above as usize);
            }
            stack.reverse();
            lines.push(format!("{} {}", stack.join(";"), (frame.own_ns + 500) / 1_000));
        }
        lines.order();
        lines
    }
}
