//! The usage error for a request that needs a feature that is turned off.

use crate::args::usage::Usage;

/// Returns the error for a request that needs `feature`.
pub(crate) fn missing(feature: &str) -> anyhow::Error {
    let advice = "install the complete command with `cargo install --path .`";
    Usage(format!("this raftlens was built without the feature `{feature}`; {advice}")).into()
}
