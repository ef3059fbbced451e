//! Attributes of spans that were read from a log, including the file and node names.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::{mem, ptr};

pub use raftlens_model::conventions::is_of_log;
use raftlens_model::conventions::{SERVICE_NAME, SOURCE};
use raftlens_model::static_interner::intern_static;
use raftlens_model::{ArcStr, Attribute, Resource, Span, TraceSet, Value, find};

/// Resource attribute for the file name, as defined by OpenTelemetry.
pub(super) const FILE: &str = "log.file.name";
/// Placeholder prefix for the path of an archive member, until [`name_file`] supplies the archive's
/// name.
#[doc(hidden)]
pub const IN_ARCHIVE: &str = "(archive)/";
/// Resource attribute for the node name.
pub(super) const INSTANCE: &str = "service.instance.id";
/// Span attribute for the type of a node event.
pub(super) const EVENT: &str = "log.event";
/// Span attribute for the event's duration in nanoseconds, if it was logged.
pub(super) const TOOK: &str = "log.took_ns";
/// The version of the store that a node runs.
pub(super) const VERSION: &str = "service.version";
/// The releases that match a node's log format, if it does not log its version.
pub(super) const RELEASES: &str = "log.releases";
/// The id of a member of the store.
pub(super) const MEMBER: &str = "raft.member_id";

/// Interns a static string. Log spans mostly have the same keys, and the analysis recognizes a
/// string by its address.
pub(super) fn shared(text: &'static str) -> ArcStr {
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

pub(super) fn text(key: &'static str, value: impl Into<ArcStr>) -> Attribute {
    Attribute { key: shared(key), value: Value::Str(value.into()) }
}

pub(super) fn number(key: &'static str, value: u64) -> Attribute {
    let value = i64::try_from(value).unwrap_or(i64::MAX);
    Attribute { key: shared(key), value: Value::Int(value) }
}

/// Records the log file that `traces` were read from, so that evidence can cite it. A node that
/// does not log its name is named after the file and, since many files are called `etcd.log`, after
/// its directory. Traces that are not from a log are unchanged.
pub fn name_file(traces: &mut TraceSet, name: &str) {
    for resource in traces.resources.iter_mut().filter(|resource| is_of_log(resource)) {
        if find(&resource.attributes, FILE).is_some() {
            name_archive(resource, name);
            continue;
        }
        if find(&resource.attributes, INSTANCE).is_none() {
            resource.attributes.push(text(INSTANCE, node_of(name)));
        }
        resource.attributes.push(text(FILE, name));
    }
}

/// Puts the name of the archive into the file and node names of one of its members.
fn name_archive(resource: &mut Resource, path: &str) {
    for Attribute { key, value } in &mut resource.attributes {
        let archive = match &**key {
            FILE => path,
            INSTANCE => path.rsplit('/').next().unwrap_or(path),
            _ => continue,
        };
        if let Some(member) = value.as_str().and_then(|text| text.strip_prefix(IN_ARCHIVE)) {
            *value = Value::Str(format!("{archive}/{member}").into());
        }
    }
}

/// Derives the node name from a file path.
pub(super) fn node_of(path: &str) -> String {
    let (directories, file) = path.rsplit_once('/').unwrap_or(("", path));
    // `pods/POD/CONTAINER/...` of a must-gather, and `pods/NAMESPACE_POD_ID/CONTAINER/0.log` of a node.
    let mut parts = directories.split('/').skip_while(|part| *part != "pods").skip(1);
    if let Some(pod) = parts.next().filter(|pod| !pod.is_empty()) {
        return pod.split('_').nth(1).unwrap_or(pod).to_owned();
    }
    let stem = stem_of(file);
    let directory = directories.rsplit('/').next().filter(|name| !matches!(*name, "" | "." | ".."));
    directory.map_or(stem.to_owned(), |directory| format!("{directory}/{stem}"))
}

/// Strips the extensions and the rotation number or timestamp from a file name.
fn stem_of(file: &str) -> &str {
    let mut stem = file;
    loop {
        let shorter = [".gz", ".zst", ".log", ".txt", ".json"]
            .into_iter()
            .find_map(|ending| stem.strip_suffix(ending))
            .or_else(|| {
                let (before, ending) = stem.rsplit_once('.')?;
                let is_number = ending.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
                (is_number && before.contains(".log")).then_some(before)
            });
        match shorter.filter(|stem| !stem.is_empty()) {
            Some(shorter) => stem = shorter,
            None => return without_rotation_time(stem),
        }
    }
}

/// Strips the time that lumberjack, the log rotation of etcd, TiDB and PD, puts before the extension.
fn without_rotation_time(stem: &str) -> &str {
    const PATTERN: &[u8] = b"-0000-00-00T00-00-00.000";
    let fits = |(byte, expected): (u8, &u8)| {
        byte == *expected || *expected == b'0' && byte.is_ascii_digit()
    };
    match stem.split_at_checked(stem.len().saturating_sub(PATTERN.len())) {
        Some((name, time)) if !name.is_empty() && time.bytes().zip(PATTERN).all(fits) => name,
        _ => stem,
    }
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
#[doc(hidden)]
pub fn name_after_node(resource: &mut Resource) {
    let Some(node) = find(&resource.attributes, INSTANCE).cloned() else { return };
    let service = resource.attributes.iter_mut().find(|attribute| &*attribute.key == SERVICE_NAME);
    let Some(service) = service else { return };
    let store = mem::replace(&mut service.value, node);
    resource.attributes.push(Attribute { key: "service.namespace".into(), value: store });
}

/// The resource of a node.
pub(super) fn resource(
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_called_after_its_node() {
        for (path, node) in [
            ("n1.log", "n1"),
            ("./n1.log.2.gz", "n1"),
            ("tidb-slow-2026-03-14T07-20-00.125.log.gz", "tidb-slow"),
            ("n1/etcd.log", "n1/etcd"),
            ("n1/etcd.log.20260314-072000.gz", "n1/etcd"),
            ("mg/namespaces/openshift-etcd/pods/etcd-kiwi/etcd/etcd/logs/current.log", "etcd-kiwi"),
            ("/var/log/pods/kube-system_etcd-kiwi_7f/etcd/0.log", "etcd-kiwi"),
        ] {
            assert_eq!(node_of(path), node, "{path}");
        }
    }
}
