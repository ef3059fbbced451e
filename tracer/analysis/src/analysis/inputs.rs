//! Opens, checks and reads again the inputs of an analysis, for the CLI and the backends. These items
//! may change in any release.

pub use super::index::TraceSummary;
pub use super::missing_stages::missing_stages;
pub use super::replay::Replayed;
pub use super::single_pass::{PassEnd, read_in_chunks};
pub use crate::attribution::capabilities::{Capability, Coverage};
pub use crate::prepare::defects::{self, Defect};
pub use crate::prepare::inputs::directory::{Directory, files_below};
pub use crate::prepare::inputs::origin::Origin;
pub use crate::prepare::inputs::{
    InputNote, MAX_NAMED, Observer, Reader, describe_warning, list_names,
};
pub use crate::prepare::period::parse_moment;
pub use crate::prepare::request_spans::split_requests;
pub use crate::prepare::trace_query::TraceQuery;
pub use crate::prepare::wanted::{SLOWEST_PER_GROUP, TraceIds, Wanted};
pub use crate::prepare::window::trace_state::adjusted_count;

/// Whether the spans of a listed defect are sound, as those of a stream or of a cancelled request are.
pub fn is_benign(defect: &Defect) -> bool {
    defect.kind.is_benign()
}
