//! The typed records of a node: the events in its log, its time series, and its metrics dumps.
//!
//! A `TraceSet` and an export hold these encoded as spans (see [`readers`](crate::readers)). This is the only
//! decoder of that encoding, and runs before the spans of requests enter the analysis.

use raftlens_analysis::internal::results::{NodeName, resource_text};
use raftlens_formats::internal::format::{EVENT, MEMBER, TOOK};
use raftlens_metrics::readers::{PANEL, SERIES, TargetSeries};
use raftlens_metrics::rules::join::Scraped;
use raftlens_metrics::rules::snapshots::Snapshots;
use raftlens_metrics::rules::store_of_panel;
use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::{ArcStr, NodeEvent, Resource, Span, Value};

use super::dumps::{Dump, dump_stem};
use super::events::Event;
use super::tables;
use crate::readers::EventKind;
use crate::readers::details::{MESSAGE, TAG};

/// What an input says about a node, apart from its requests.
#[derive(Clone, Debug)]
pub(super) enum NodeRecord {
    Event(NodeIdentity, EventKind, Event),
    Series(Box<Scraped>),
    Dump(Box<Dump>),
}

/// The node that wrote a file. A field is empty if the file does not state it.
#[derive(Clone, Debug)]
pub(super) struct NodeIdentity {
    pub(super) name: NodeName,
    /// The service name of its store.
    pub(super) store: ArcStr,
    pub(super) member: ArcStr,
    pub(super) version: ArcStr,
}

impl NodeIdentity {
    fn new(resource: Option<&Resource>) -> NodeIdentity {
        NodeIdentity {
            name: NodeName::from_resource(resource),
            store: resource_text(resource, "service.name"),
            member: resource_text(resource, MEMBER),
            version: resource_text(resource, "service.version"),
        }
    }
}

/// Decodes the records in `spans`, apart from events of an unknown kind.
pub(super) fn decode(spans: &[Span], resources: &[Resource]) -> Vec<NodeRecord> {
    let nodes: Vec<NodeIdentity> =
        resources.iter().map(|resource| NodeIdentity::new(Some(resource))).collect();

    let record = |span: &Span| {
        let node = nodes.get(span.resource as usize).cloned();
        decode_one(span, node.unwrap_or_else(|| NodeIdentity::new(None)))
    };
    spans.iter().filter_map(record).collect()
}

fn decode_one(span: &Span, node: NodeIdentity) -> Option<NodeRecord> {
    let kind = event_kind(span.text(EVENT)?)?;

    if let Some(series) = span.text(SERIES).and_then(TargetSeries::parse) {
        return Some(NodeRecord::Series(Box::new(Scraped { file: node.name.file, series })));
    }
    if kind == NodeEvent::Measured {
        let snapshots = Snapshots::parse(span.text("log.metrics").unwrap_or_default());
        return Some(NodeRecord::Dump(Box::new(dump(node, snapshots))));
    }

    let text = |key| match span.attribute(key)? {
        Value::Str(text) => Some(text.clone()),
        _ => None,
    };
    let count = |key| u64::try_from(span.attribute(key)?.as_int()?).ok();
    let event = Event {
        start_ns: span.start_ns,
        end_ns: span.end_ns,
        file: node.name.file.clone(),
        line: SpanView::number(span, Key::LogLine).unwrap_or(0),
        took_ns: count(TOOK),
        peer: text("log.peer"),
        term: text("log.term"),
        region: SpanView::number(span, Key::Region),
        message: text(MESSAGE),
        tag: text(TAG),
        count: count("log.count").unwrap_or(1),
    };
    Some(NodeRecord::Event(node, kind, event))
}

fn dump(node: NodeIdentity, snapshots: Snapshots) -> Dump {
    let NodeIdentity { mut name, mut store, member, .. } = node;
    if *store == *PANEL {
        store = store_of_panel(snapshots.legends()).into();
    }

    let stem = dump_stem(&name.name);
    if !stem.is_empty() {
        name.name = stem.clone();
    }
    Dump { name, store, member, stem, snapshots: Some(snapshots), position: None }
}

/// Looks up a kind by the value of `log.event`.
fn event_kind(name: &str) -> Option<EventKind> {
    let mut named = tables::events().iter().map(|(kind, _)| *kind).chain(EventKind::ANNOTATIONS);
    NodeEvent::of(name).map(EventKind::from).or_else(|| named.find(|kind| kind.as_str() == name))
}
