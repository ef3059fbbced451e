//! The annotations that only reports use: quoted messages, unrecognized warnings and the like.

use raftlens_formats::internal::format::EVENT;
use raftlens_model::{Span, TraceSet, Value};

use crate::readers::messages::schema::EventKind;

pub use raftlens_model::internal::view::LOGGED_AUDIT_ID as AUDIT_ID;

/// The common prefix of the detail attributes.
pub const PREFIX: &str = "log.detail.";
/// The message of a node event as logged, or the template of unrecognized warnings.
pub const MESSAGE: &str = "log.detail.message";
/// A label that refines an event or a request, such as `peer inactive` or [`UNDIVIDED_WAIT`].
pub const TAG: &str = "log.detail.tag";
/// The admission webhook that a request called.
pub const WEBHOOK: &str = "log.detail.webhook";
/// The released span name of a request, which exports have in place of its verb.
pub(crate) const EXPORTED_NAME: &str = "log.detail.exported_name";

/// The pod, host or stream that the envelopes of a node's lines name. It is a resource attribute.
pub const LABEL: &str = "log.detail.label";
/// The name that the path of its file gives a node. It is a resource attribute.
pub const FILE_NODE: &str = "log.detail.file_node";
/// Marks a node whose timestamps have no year, and so are in the current one. It is a resource attribute.
pub const YEAR_ASSUMED: &str = "log.detail.year_assumed";
/// The name of the node that stands for several members whose lines cannot be told apart.
pub const UNIDENTIFIED_MEMBER: &str = "an unidentified member";

/// The tag of a request whose logged wait is queue time plus snapshot time.
pub const UNDIVIDED_WAIT: &str = "undivided wait";

/// The tag of an API request that spent most of its time in authorization.
pub const AUTHORIZATION: &str = "authorization";

/// The tag of an API request that spent most of its time in authentication.
pub const AUTHENTICATION: &str = "authentication";

/// The tag of unrecognized lines whose level is error or higher.
pub const ERROR_LEVEL: &str = "error";
/// The tag of an event whose line is also a request.
pub const IMPLIED: &str = "implied by a request";
/// The peer of an event that is about the node that logged it.
pub const SELF: &str = "self";
/// The text between the path of a request and its client's address.
pub const FROM_CLIENT: &str = " from client ";

/// Removes the attributes `log.detail.*` and the spans that only annotate a log, which leaves the
/// requests and events. Exports use it, so that their content is the same in every version.
pub fn strip_details(traces: &mut TraceSet) {
    if !traces.resources.iter().any(raftlens_model::conventions::is_of_log) {
        return;
    }
    traces.spans.retain(|span| !is_annotation(span));
    for span in &mut traces.spans {
        if let Some(Value::Str(name)) = span.attribute(EXPORTED_NAME).cloned() {
            span.name = name;
        }
    }

    let of_resources = traces.resources.iter_mut().map(|resource| &mut resource.attributes);
    for attributes in traces.spans.iter_mut().map(|span| &mut span.attributes).chain(of_resources) {
        attributes.retain(|attribute| !attribute.key.starts_with(PREFIX));
    }
}

/// Returns whether a span only annotates a log.
pub fn is_annotation(span: &Span) -> bool {
    let name = span.attribute(EVENT).and_then(Value::as_str);
    EventKind::ANNOTATIONS.iter().any(|kind| name == Some(kind.as_str()))
}
