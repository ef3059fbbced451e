//! Paths for links, which are relative to the file that holds them.

use std::path::{Component, Path, PathBuf};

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
