//! Paths in recipes, which are relative to the file that holds them.

use std::path::{Path, PathBuf};

use raftlens_callgraph::internal::recipe::Recipe;

pub(crate) use crate::output::paths::{real, relative};

/// Returns the directory of a file.
pub(crate) fn directory(file: &Path) -> &Path {
    file.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}

/// Makes the paths of a recipe, which are relative to the directory `from`, relative to `to`.
pub(crate) fn rebase(recipe: &mut Recipe, from: &Path, to: &Path) {
    for path in recipe.source.iter_mut().chain(&mut recipe.precise) {
        *path = relative(&from.join(&path), to).into();
    }
    if let Some(trace) = &mut recipe.trace {
        *trace = relative(&from.join(&trace), to);
    }
}

/// Returns the directory that a code host shows `file` below: its Git repository, or else its outermost package.
pub(crate) fn repository(file: &Path) -> Option<PathBuf> {
    let file = real(file);
    let git = file.ancestors().find(|directory| directory.join(".git").exists());
    git.or_else(|| {
        file.ancestors().filter(|directory| directory.join("Cargo.toml").exists()).last()
    })
    .map(Path::to_owned)
}
