//! Reads and writes that the log of a store tells, as [`logs`](raftlens_formats::logs) makes spans of it: where
//! their time went, and why.
//!
//! A log tells little of each request, but much of the nodes. So the verdict on one is found in what
//! happened to the nodes meanwhile ([`Logs`]), and every such thing is named by file and line
//! (`verdict.rs`). A store that tells each step of a request is asked for the longest one first (`waits.rs`,
//! `steps.rs`).

mod events;
mod happened;
mod kube;
mod logs;
mod measured;
mod memo;
mod next_step;
mod next_step_databases;
mod next_step_tidb;
mod occurrences;
mod steps;
mod troubles;
mod verdict;
mod waits;
mod waits_of_node;

pub use logs::{Logs, NodeName};
pub use next_step::next_step;
pub(super) use next_step::next_step_of;
pub use occurrences::Occurrence;
pub(super) use troubles::troubles;
pub use waits::{LoggedWait, LoggedWaits};
pub(super) use waits_of_node::WaitsOfNodes;

use crate::explain::{Attribution, Facts, Verdict};
use raftlens_formats::logs::STORE_REQUEST;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, Value, find};

/// How traces call the API server of Kubernetes.
const KUBERNETES: &str = "kube-apiserver";

/// How [`Facts::mode`] says that a member applied a write which others may tell as a whole.
pub(crate) const APPLY: &str = "apply";

/// Whether this is only a part of a request: every member applies a write, and a statement asks many stores.
pub(crate) fn is_part(mode: &str) -> bool {
    matches!(mode, APPLY | STORE_REQUEST)
}

/// What a log says of one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logged {
    /// The store, such as `etcd`.
    pub store: ArcStr,
    /// The node that was asked.
    pub node: NodeName,
    /// The line that tells it.
    pub line: i64,
    /// It wrote, and did not only read.
    pub is_write: bool,
    /// How many bytes it gave back.
    pub bytes: Option<i64>,
    /// How many keys it gave back.
    pub keys: Option<i64>,
}

/// Whether a span is a request that a log tells.
pub(super) fn is_request<'a>(span: impl SpanView<'a>) -> bool {
    span.has(Key::LogRequest)
}

/// Where the time of the request at span `root` went: its waits are its children.
pub(super) fn attribute<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
) -> Option<Attribution> {
    let spans = assembly.traces();
    let span = spans.view(root)?;
    let (start_ns, end_ns) = (span.start_ns(), span.end_ns().max(span.start_ns()));
    let (shares, waits) = waits::lay(assembly, root, (start_ns, end_ns));
    let resource = spans.resources().get(span.resource() as usize);
    let logged = Logged {
        store: resource.and_then(|it| it.service_name()).unwrap_or_default().into(),
        node: NodeName::of(resource),
        line: span.number(Key::LogLine).unwrap_or(0),
        // Statements are compared with one another, whether they write or not.
        is_write: span
            .text(Key::LogRequest)
            .is_some_and(|it| !matches!(&**it, "read" | "statement" | STORE_REQUEST)),
        bytes: span.number(Key::ResponseBytes),
        keys: span.number(Key::Keys),
    };
    let facts = Facts {
        read_index: span.number(Key::ReadIndex),
        applied_index: span.number(Key::AppliedIndex),
        error: span.text(Key::Error).cloned(),
        mode: span.text(Key::LogRequest).filter(|it| is_part(it)).cloned(),
        region: waits.as_ref().and_then(|it| it.longest.first()?.region),
        logged: Some(Box::new(logged)),
        waits: waits.map(Box::new),
        version: resource.and_then(|it| {
            let mut names = ["service.version", "log.releases"].into_iter();
            match names.find_map(|name| find(&it.attributes, name))? {
                Value::Str(told) => Some(ArcStr::clone(told)),
                _ => None,
            }
        }),
        ..Facts::default()
    };
    let (trace_id, duration_ns) = (span.trace_id(), end_ns - start_ns);
    Some(Attribution { root, trace_id, start_ns, duration_ns, shares, facts })
}

/// Why the request took its time, or failed.
pub(super) fn judge(read: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    match &read.facts.waits {
        Some(waits) => steps::judge(read, logged, waits, logs),
        None if happened::is_it(read, logged) => happened::judge(read, logged, logs),
        None if *logged.store == *KUBERNETES => kube::judge(read, logged, logs),
        None => verdict::judge(read, logged, logs),
    }
}
