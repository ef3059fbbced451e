//! The attributes and IDs of spans that stand for a node's log lines or metrics.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::{mem, ptr};

pub(crate) use raftlens_model::conventions::is_of_log;
use raftlens_model::conventions::{SERVICE_NAME, SOURCE};
use raftlens_model::internal::static_interner::intern_static;
use raftlens_model::{ArcStr, Attribute, Resource, Span, TraceSet, Value, find};

/// Resource attribute for the file name, as defined by OpenTelemetry.
pub const FILE: &str = "log.file.name";
/// Resource attribute for the node name.
pub const INSTANCE: &str = "service.instance.id";
/// Span attribute for the type of a node event.
pub const EVENT: &str = "log.event";
/// Span attribute for the event's duration in nanoseconds, if it was logged.
pub const TOOK: &str = "log.took_ns";
/// The version of the store that a node runs.
pub(crate) const VERSION: &str = "service.version";
/// The releases that match a node's log format, if it does not log its version.
pub const RELEASES: &str = "log.releases";
/// The id of a member of the store.
pub const MEMBER: &str = "raft.member_id";
/// The service name of the Kubernetes API server.
pub const KUBERNETES: &str = "kube-apiserver";

/// Interns a static string. Log spans mostly have the same keys, and the analysis recognizes a
/// string by its address.
pub fn shared(text: &'static str) -> ArcStr {
    /// Log2 of the table size, which exceeds the number of such strings.
    const PLACES_LOG2: u32 = 10;
    type Known = Option<(&'static str, ArcStr)>;
    thread_local! {
        static KNOWN: RefCell<Vec<Known>> = RefCell::new(vec![None; 1 << PLACES_LOG2]);
    }
    let mixed = (text.as_ptr() as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let place = (mixed >> (u64::BITS - PLACES_LOG2)) as usize;
    KNOWN.with_borrow_mut(|known| match known.get_mut(place) {
        Some(Some((known, shared))) if ptr::eq(*known, text) => shared.clone(),
        Some(place) => place.insert((text, intern_static(text.into()))).1.clone(),
        None => text.into(),
    })
}

pub fn text(key: &'static str, value: impl Into<ArcStr>) -> Attribute {
    Attribute { key: shared(key), value: Value::Str(value.into()) }
}

pub fn number(key: &'static str, value: u64) -> Attribute {
    let value = i64::try_from(value).unwrap_or(i64::MAX);
    Attribute { key: shared(key), value: Value::Int(value) }
}

/// Prepares traces for a chart, which distinguishes services but not nodes. If there are logs of
/// several nodes, or spans of several etcd members, each node becomes a service. Node events without
/// a duration are dropped.
pub fn tell_nodes_apart(traces: &mut TraceSet) {
    let is_short = |span: &Span| span.attribute(EVENT).is_some() && span.attribute(TOOK).is_none();
    traces.spans.retain(|span| !is_short(span));
    let is_node =
        |resource: &Resource| is_of_log(resource) || resource.service_name() == Some("etcd");
    let logs = traces.resources.iter().filter(|resource| is_node(resource));
    let nodes: BTreeSet<Option<&str>> =
        logs.map(|resource| find(&resource.attributes, INSTANCE).and_then(Value::as_str)).collect();
    if nodes.len() > 1 {
        traces.resources.iter_mut().filter(|resource| is_node(resource)).for_each(name_after_node);
    }
}

/// Renames the service of a log's resource after its node. The store's name becomes the service
/// namespace.
pub fn name_after_node(resource: &mut Resource) {
    let Some(node) = find(&resource.attributes, INSTANCE).cloned() else { return };
    let service = resource.attributes.iter_mut().find(|attribute| &*attribute.key == SERVICE_NAME);
    let Some(service) = service else { return };
    let store = mem::replace(&mut service.value, node);
    resource.attributes.push(Attribute { key: "service.namespace".into(), value: store });
}

/// The resource of a node.
pub fn resource(
    service: &str,
    instance: Option<&str>,
    member: Option<&str>,
    version: Option<&str>,
) -> Resource {
    let mut attributes = vec![text(SERVICE_NAME, service), text(SOURCE, "log")];
    attributes.extend(instance.map(|instance| text(INSTANCE, instance)));
    attributes.extend(member.map(|member| text(MEMBER, member)));
    attributes.extend(version.map(|version| text(VERSION, version)));
    Resource { attributes }
}

/// Returns a deterministic id, the FNV-1a hash of `parts`.
pub fn id_of(parts: &[&[u8]]) -> u128 {
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
    let mut hash = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d_u128;
    for byte in parts.iter().flat_map(|part| part.iter().chain(&[0xff])) {
        hash = (hash ^ u128::from(*byte)).wrapping_mul(PRIME);
    }
    hash.max(1)
}
