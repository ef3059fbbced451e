//! The conditions under which a step runs.

use raftlens_source::outline::{BlockKind, Exit};

use super::comments::{else_title, without_self};
use super::hand_offs::Site;
use super::program::Program;

impl Program<'_> {
    /// Returns the condition of a branch, or the header of a loop.
    pub(super) fn condition(&self, (function, block): Site) -> String {
        if let Some(method) = self.outline(function).blocks[block].fallback_of {
            return format!("fallback of {method}");
        }

        let text = self.text(&self.model.graph.functions[function].file);
        let code = |range| without_self(&text.code(range));
        match self.outline(function).blocks[block].kind {
            BlockKind::If(range) => format!("if {}", code(range)),
            BlockKind::ElseIf(range) => format!("else if {}", code(range)),
            BlockKind::Else(range) => else_title(&code(range)),
            BlockKind::Arm(range) => format!("{} =>", code(range)),
            BlockKind::Loop(range) => code(range),
            BlockKind::Spawn => "spawned task".to_owned(),
            BlockKind::Inline
            | BlockKind::Closure
            | BlockKind::FunctionArgument
            | BlockKind::Callback => "on error".to_owned(),
        }
    }

    /// Returns the condition of a branch, followed by its jump if it is a guard.
    pub(super) fn branch_title(&self, site: Site) -> String {
        let suffix = match self.outline(site.0).blocks[site.1].exit {
            Some(Exit::Return) => " · returns",
            Some(Exit::Break) => " · breaks",
            Some(Exit::Continue) => " · continues",
            None => "",
        };
        self.condition(site) + suffix
    }

    /// Returns the innermost guard between a body and one of its steps.
    pub(super) fn guard(&self, body: Site, step: usize) -> Option<Site> {
        let blocks = &self.outline(body.0).blocks;
        self.branches(body, step).into_iter().rfind(|(_, block)| blocks[*block].exit.is_some())
    }

    /// Returns the branches and loops between a body and one of its steps, outermost first.
    pub(super) fn branches(&self, (function, body): Site, step: usize) -> Vec<Site> {
        let outline = self.outline(function);
        let mut branches = Vec::new();
        for block in outline.ancestors(outline.steps[step].block).take_while(|block| *block != body)
        {
            if outline.is_framed(block) {
                branches.push((function, block));
            }
        }
        branches.reverse();
        branches
    }
}
