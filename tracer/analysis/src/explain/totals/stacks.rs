//! Where the time of many critical paths went, as stacks: each operation below those that called it,
//! as tools for flame graphs read them.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use crate::explain::critical_path::CriticalPath;
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::SpanSet;

/// Different stacks that are kept; the time of others is with the part of them that is known.
const STACKS_MAX: usize = 100_000;
/// Deeper stacks are cut: the innermost calls of a longer one stand at its last place.
const DEPTH_MAX: usize = 200;

/// No operation stands above.
const TOP: u32 = u32::MAX;

#[derive(Debug)]
struct Frame {
    above: u32,
    operation: u32,
    own_ns: u128,
}

/// Time by stack.
#[derive(Debug, Default)]
pub(crate) struct Stacks {
    frames: Vec<Frame>,
    places: HashMap<(u32, u32), u32, RandomState>,
}

impl Stacks {
    /// Adds the steps of a path; `operation_of` numbers the operations of spans.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        path: &CriticalPath,
        mut operation_of: impl FnMut(usize) -> u32,
    ) {
        let mut known: HashMap<usize, u32, RandomState> = HashMap::default();
        let mut callers = Vec::new();
        for step in &path.steps {
            // Up to the root, or to a caller whose place is known.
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
                    // It was handed over: it stands below the root.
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

    /// One line a stack, its operations from the root on separated by `;`, then its microseconds.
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
