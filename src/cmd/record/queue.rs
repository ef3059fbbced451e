//! Default directory of the forwarding queue: next to the output file, or in the system's state
//! directory.

use std::env;
use std::path::{Path, PathBuf};

/// The default queue directory; `None` if the environment names no state directory.
pub(crate) fn directory(output: Option<&Path>) -> Option<PathBuf> {
    if let Some(output) = output {
        let mut name = output.as_os_str().to_owned();
        name.push(".queue");
        return Some(name.into());
    }
    let variable =
        |name: &str| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    // systemd sets this one, and it may list several directories.
    let state = variable("STATE_DIRECTORY").filter(|dir| dir.is_absolute() && dir.is_dir());
    let state = state.or_else(|| variable("XDG_STATE_HOME"));
    let state = state.or_else(|| Some(variable("HOME")?.join(".local/state")));
    state.map(|dir| dir.join("raftlens/forward"))
}
