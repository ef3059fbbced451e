//! Warnings on stderr. They bypass `tracing`, so that they never enter the host's logs.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use crate::background::write_to_stderr;
use crate::fork::ForkMutex;

/// Prints a warning to stderr, once per distinct text.
pub(crate) fn warn(text: &str) {
    static WARNED: LazyLock<ForkMutex<BTreeSet<String>>> = LazyLock::new(ForkMutex::default);
    if WARNED.lock().insert(text.to_owned()) {
        write_to_stderr(&format!("raftlens-tracer: {text}\n"));
    }
}
