//! A call tree in which an author picks the steps of a chart. Spans and Rust source both give one.
//!
//! The tree of a source has no end, so it unfolds on demand. A step is addressed by its path: its position among
//! the roots, and then among the callees of each step on the way. Picking changes no path.

use thiserror::Error;

/// The call tree of one recipe, with what its chart draws.
pub trait CallOutline {
    /// Returns the callees of a step in their order, or the roots for an empty path.
    fn callees(&self, path: &[usize]) -> Vec<OutlineStep>;

    /// Returns the name by which a recipe means this step and no other.
    fn name(&self, path: &[usize]) -> Option<String>;

    /// Returns the indices of the chart's nodes that a name in a recipe means.
    fn nodes_named(&self, name: &str) -> Vec<usize>;

    /// Finds the functions whose name contains `text` in any case, the closest match first.
    fn search(&self, text: &str) -> Vec<Match>;

    /// Returns the lists of a recipe whose chart differs from this one only in that step and the way to it.
    ///
    /// # Errors
    /// Fails if there is no such step, or no recipe gives that chart.
    fn pick(&self, path: &[usize], presence: Presence) -> Result<Picks, PickError>;

    /// Returns the lists of a recipe that draws only the roots.
    fn pick_roots(&self) -> Picks;

    /// Returns the lists of a recipe without the stated edge at `position`; none if the same ones will do.
    fn pick_without_edge(&self, position: usize) -> Option<Picks>;

    /// Returns the titles of the steps from a root to the end of a path.
    fn titles(&self, path: &[usize]) -> Vec<String>;

    fn step(&self, path: &[usize]) -> Option<OutlineStep> {
        let (position, caller) = path.split_last()?;
        self.callees(caller).into_iter().nth(*position)
    }
}

/// How a chart has a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(
    feature = "stored-words",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "snake_case")
)]
pub enum Presence {
    /// It has a node.
    Drawn,
    /// It has no node, but some step below it has.
    Folded,
    /// Neither.
    #[default]
    Absent,
}

/// A call site of a source, or the spans of one operation below one caller.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize))]
pub struct OutlineStep {
    /// Its callee, with its number among several calls of that.
    pub title: String,
    pub presence: Presence,
    /// The indices of its nodes in the chart.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub nodes: Vec<usize>,
    /// The branches and loops around it, outermost first.
    pub conditions: Vec<String>,
    /// Such as `external`, `trait` or `hand-off`.
    pub remarks: Vec<String>,
    /// Whether it is a getter, a conversion, the use of a field or the like.
    pub is_minor: bool,
    /// Whether it cannot be removed by itself: a root of a source, a recursive call, the head of a stated edge, or a span's wait.
    pub is_fixed: bool,
    /// Whether the chart has its callees below it, and not below another call of its function.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub is_open: bool,
    /// The number of its callees, without the minor ones.
    pub callee_count: usize,
    /// Whether it has any callees.
    pub has_callees: bool,
    pub call_site: Option<SourceLines>,
    pub definition: Option<SourceLines>,
    /// Only spans have any.
    pub figures: Option<StepFigures>,
}

/// Some lines of a file, from 1.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize))]
pub struct SourceLines {
    pub file: String,
    pub line: u32,
    pub last_line: u32,
}

/// The spans of a step.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize))]
pub struct StepFigures {
    pub calls: u64,
    /// The time in which any of them was open.
    pub total_ns: u64,
    pub median_ns: u64,
}

/// A function that a search has found.
#[derive(Clone, Debug)]
pub struct Match {
    pub title: String,
    /// The paths to its calls, the shortest first. There is none if no root leads to it.
    pub routes: Vec<Vec<usize>>,
    /// Whether it has more than [`MAX_ROUTES`].
    pub has_more_routes: bool,
}

/// Most routes to one function, which are a screenful. Their number can grow exponentially with the depth.
pub const MAX_ROUTES: usize = 25;
/// Most functions that a search returns; a longer text finds the others.
pub const MAX_MATCHES: usize = 12;

/// Ranks a name that contains `text`, the best lowest: its last segment, the end of its path, or any other part.
pub fn match_rank(name: &str, text: &str) -> Option<(u8, usize)> {
    let (name, text) = (name.to_lowercase(), text.to_lowercase());
    let before = &name[..name.rfind(&text)?];

    let starts_segment = before.is_empty() || before.ends_with([':', '.']);
    let class = match (starts_segment, name.ends_with(&text)) {
        (true, true) => 0,
        (true, false) => 1,
        (false, _) => 2,
    };
    Some((class, name.len()))
}

/// What a pick changes in a recipe.
#[derive(Clone, Debug, Default)]
pub struct Picks {
    /// The whole new lists.
    pub show: Vec<String>,
    pub hide: Vec<String>,
    /// The names in notes, groups, edges and other keys whose step is gone.
    pub removed_names: Vec<String>,
    /// Those whose step needs another name, each with that.
    pub renamed: Vec<(String, String)>,
    /// Whether `show` now has the steps that `to` and `expand` added, which would bring back a removed one.
    pub is_complete: bool,
}

/// Why a step cannot be picked.
#[derive(Debug, Error)]
pub enum PickError {
    #[error("that step is no longer in the tree; reload the page")]
    NoSuchStep,
    #[error(
        "{0} is a root, a recursive call, or the head of a stated edge; change `root`, or remove its caller or that edge"
    )]
    Fixed(String),
    #[error("no name in a recipe tells {0} from the calls beside it; pick or remove those too")]
    Inexact(String),
}

#[cfg(test)]
mod tests {
    use super::match_rank;

    #[test]
    fn a_whole_name_ranks_before_its_start_and_that_before_any_part() {
        let mut names = ["Wal::resync", "Wal::sync_data", "a_long_module::Wal::Sync", "append"];
        names.sort_by_key(|name| match_rank(name, "sync").ok_or(()));
        assert_eq!(names, ["a_long_module::Wal::Sync", "Wal::sync_data", "Wal::resync", "append"]);
    }
}
