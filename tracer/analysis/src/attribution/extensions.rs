//! What the attribution asks the contrib crate for logs.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanSet;
use raftlens_model::{TraceSet, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::registry::registered;
use crate::results::cause::Cause;

/// The waits of logged requests.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogAttribution: Sync {
    /// Divides the time of the logged request at span `root` among its waits.
    fn attribute(&self, assembly: &Assembly<'_>, root: usize) -> Option<Attribution> {
        None
    }

    /// The same in the compact spans of a round.
    fn attribute_part(
        &self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        root: usize,
    ) -> Option<Attribution> {
        None
    }

    /// Returns the name of a wait state in a request, unless that is the usual one.
    fn wait_label(&self, facts: &Facts, state: WaitState) -> Option<&'static str> {
        None
    }

    /// Returns the advice for the cause of a logged request, in its store and version.
    fn next_step(&self, facts: &Facts, cause: Cause) -> Option<&'static str> {
        None
    }
}

impl LogAttribution for () {}
inventory::collect!(&'static dyn LogAttribution);

pub(crate) fn logs() -> &'static dyn LogAttribution {
    registered::<dyn LogAttribution>().unwrap_or(&())
}

/// The sets of spans that may have logged requests. A trait object has one method for each.
pub trait Spans: SpanSet + Sized {
    /// Calls that method.
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution>;
}

impl Spans for TraceSet {
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution> {
        logs().attribute(assembly, root)
    }
}

impl Spans for LinkedTracePart<'_> {
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution> {
        logs().attribute_part(assembly, root)
    }
}
