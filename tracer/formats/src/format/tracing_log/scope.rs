//! How a line of a `tracing` log refers to a span without an ID: by its path and its fields so far.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use foldhash::quality::FixedState;
use raftlens_model::Attribute;

/// The hash of a process and of the span names from the root down.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Path(u64);

impl Path {
    /// Returns the path above the root spans of a process.
    pub(super) fn of_process(instance: &str) -> Path {
        Path(0).child(instance)
    }

    /// Returns the path of the span `name` below this one.
    pub(super) fn child(self, name: &str) -> Path {
        Path(FixedState::default().hash_one((self.0, name)))
    }
}

/// The fields that a span has at the time of a line.
#[derive(Clone)]
pub(super) enum Fields {
    /// Those of a text log, to which `Span::record` appends.
    Text(Box<str>),
    /// Those of a JSON log, sorted by key, into which `Span::record` inserts.
    Json(Arc<[Attribute]>),
}

impl Fields {
    /// Returns whether a span with these fields can have the fields `later` by recording more.
    pub(super) fn may_become(&self, later: &Fields) -> bool {
        match (self, later) {
            (Fields::Text(early), Fields::Text(later)) => later
                .strip_prefix(&**early)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(' ') || early.is_empty()),
            (Fields::Json(early), Fields::Json(later)) => overwritten(early, later) == Some(0),
            _ => false,
        }
    }
}

/// Counts the fields of `early` that have another value in `later`. Returns `None` if one is missing
/// there. Both are sorted by key.
pub(super) fn overwritten(early: &[Attribute], later: &[Attribute]) -> Option<usize> {
    let mut later = later.iter();
    let differs = |field: &Attribute| {
        let same_key = later.find(|other| other.key == field.key)?;
        Some(usize::from(same_key.value != field.value))
    };
    early.iter().map(differs).sum()
}

/// Maximum number of ancestors whose fields are compared. It bounds memory on crafted input.
pub(super) const MAX_ANCESTORS: usize = 32;

/// The parent of a span, as the close event of that span names it.
pub(super) struct Parent {
    pub(super) path: Path,
    /// The fields of the parent and of its ancestors, the nearest first.
    pub(super) ancestry: Arc<[Fields]>,
}

/// A span as its close event names it.
#[derive(Clone)]
pub(super) struct TracingLogScope {
    pub(super) path: Path,
    pub(super) fields: Fields,
}
