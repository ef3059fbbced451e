//! Warnings on stderr. They bypass `tracing`, so that they never enter the host's logs.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::LazyLock;

use crate::fork::ForkMutex;

/// Prints a warning to stderr, once per distinct text.
pub(crate) fn warn(text: &str) {
    static WARNED: LazyLock<ForkMutex<BTreeSet<String>>> = LazyLock::new(ForkMutex::default);
    if WARNED.lock().insert(text.to_owned()) {
        // Ignore a closed stderr.
        let _ = writeln!(std::io::stderr(), "raftlens-tracer: {text}");
    }
}
