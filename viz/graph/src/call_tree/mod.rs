//! The callees of one caller as a tree of blocks: a *process tree*.
//!
//! `miner.rs` finds it in recorded runs, `cuts.rs` has the divisions that it tries, and `loops.rs` says which
//! recurrences are loops. A source gives it by its control flow. For both, `names.rs` finds the steps that an author
//! names, `select.rs` chooses those that fit, `frames.rs` frames them, `outline.rs` lists them, and `picker.rs`
//! lets an author pick them.

mod cuts;
pub(crate) mod frames;
mod loops;
mod miner;
pub(crate) mod names;
pub(crate) mod outline;
pub(crate) mod picker;
pub(crate) mod select;
#[cfg(test)]
mod tests;

pub(crate) use miner::Miner;

/// A callee. Where the runs leave an order open, the smaller number comes first.
pub(crate) type Callee = usize;

/// The callees of a caller in the order of their starts, and how often that sequence was recorded.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    pub(crate) callees: Vec<Callee>,
    pub(crate) count: u64,
}

/// A part of a caller's body. It is optional if it has a smaller count than the block around it.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    /// How often it ran.
    pub(crate) count: u64,
    pub(crate) kind: BlockKind,
}

#[derive(Clone, Debug)]
pub(crate) enum BlockKind {
    /// One or more calls in a row of the same callee.
    Call(Callee),
    Sequence(Vec<Block>),
    /// No run has two of these blocks. It `is_proven` if chance does not explain that.
    Choice {
        branches: Vec<Block>,
        is_proven: bool,
    },
    /// A loop, with the steps that only run between two of its rounds.
    Repeat {
        round: Box<Block>,
        between: Option<Box<Block>>,
    },
    /// The inner block holds for the first call of each callee, in their usual order.
    Unordered(Box<Block>),
}

impl Block {
    pub(crate) fn children(&self) -> Vec<&Block> {
        match &self.kind {
            BlockKind::Call(_) => Vec::new(),
            BlockKind::Sequence(blocks) | BlockKind::Choice { branches: blocks, .. } => {
                blocks.iter().collect()
            }
            BlockKind::Repeat { round, between } => {
                std::iter::once(&**round).chain(between.as_deref()).collect()
            }
            BlockKind::Unordered(inner) => vec![inner],
        }
    }

    /// Returns its callees in reading order. Each stands once in a tree.
    pub(crate) fn callees(&self) -> Vec<Callee> {
        match self.kind {
            BlockKind::Call(callee) => vec![callee],
            _ => self.children().into_iter().flat_map(Block::callees).collect(),
        }
    }
}
