//! Paths in recipes and links, which are relative to the file that holds them.

use std::path::{Component, Path, PathBuf};

use raftlens_viz::from_source::recipe::Recipe;

/// Returns the directory of a file.
pub(crate) fn directory(file: &Path) -> &Path {
    file.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}

/// Returns the absolute path without symbolic links, as far as it exists.
pub(crate) fn real(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path
        .ancestors()
        .find_map(|start| Some(start.canonicalize().ok()?.join(path.strip_prefix(start).ok()?)));
    let mut real = PathBuf::new();
    for part in resolved.unwrap_or(path).components() {
        match part {
            Component::ParentDir => _ = real.pop(),
            part => real.push(part),
        }
    }
    real
}

/// Returns the path that leads from the directory `base` to `path`, with `/` between its parts. Paths that
/// share only the root stay absolute.
pub(crate) fn relative(path: &Path, base: &Path) -> String {
    let (path, base) = (real(path), real(base));
    let shared = path.iter().zip(&base).take_while(|(a, b)| a == b).count();
    if shared <= 1 {
        return path.to_string_lossy().into_owned();
    }

    let up = base.iter().skip(shared).map(|_| "..".into());
    let parts: Vec<_> =
        up.chain(path.iter().skip(shared).map(|part| part.to_string_lossy())).collect();
    if parts.is_empty() { ".".to_owned() } else { parts.join("/") }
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
