//! The bars of one request: spans that are made for people, each on the store that it tells of.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use crate::show::viewer::enclosed::{SCOPE, enclose};
use raftlens_formats::logs::{is_of_log, name_after_node};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{
    ArcStr, Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};

/// Viewers show microseconds.
pub(super) const US: u64 = 1_000;
/// What the recorded service was called; the store has taken its place.
const SERVICE_NAMESPACE: &str = "service.namespace";

/// A store, or what the recorded service was called where there is none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Service {
    pub(super) store: Option<i64>,
    /// The recorded service, as an index into the resources of the record.
    pub(super) recorded: u32,
    /// For spans that stay as they were recorded.
    is_kept: bool,
}

/// The set that is being made, with a resource for each store.
pub(super) struct Services<'a> {
    recorded: &'a [Resource],
    places: HashMap<Service, u32, RandomState>,
    pub(super) traces: TraceSet,
}

impl<'a> Services<'a> {
    pub(super) fn new(recorded: &'a [Resource]) -> Self {
        Services { recorded, places: HashMap::default(), traces: TraceSet::default() }
    }

    fn place_of(&mut self, service: &Service) -> u32 {
        if let Some(place) = self.places.get(service) {
            return *place;
        }
        let place = self.traces.resources.len() as u32;
        let recorded = self.recorded.get(service.recorded as usize);
        self.traces.resources.push(match service.store {
            None if service.is_kept => recorded.cloned().unwrap_or_default(),
            None => recorded.map(of_node).unwrap_or_default(),
            Some(store) => {
                let name = recorded.and_then(Resource::service_name);
                let namespace = name.map(|name| text(SERVICE_NAMESPACE, name));
                let service = text(SERVICE_NAME, format!("store-{store}"));
                Resource { attributes: [Some(service), namespace].into_iter().flatten().collect() }
            }
        });
        self.places.insert(service.clone(), place);
        place
    }

    /// A span that stays as it was recorded; at another time if the clock of its node was corrected, with
    /// the recorded one inside.
    pub(super) fn keep(&mut self, recorded: &TraceSet, span: &Span, corrected: &Span) {
        let resource =
            self.place_of(&Service { store: None, recorded: span.resource, is_kept: true });
        let mut kept = Span { resource, ..corrected.clone() };
        if corrected != span {
            kept.scope_name = SCOPE.into();
            kept.events.extend(enclose(recorded, &[span], corrected.start_ns));
        }
        self.traces.spans.push(kept);
    }
}

/// A node whose log was read is a service of its own, as a store is.
fn of_node(recorded: &Resource) -> Resource {
    let mut resource = recorded.clone();
    if is_of_log(recorded) {
        name_after_node(&mut resource);
    }
    resource
}

/// An attribute that is text.
pub(super) fn text(key: impl Into<ArcStr>, value: impl Into<ArcStr>) -> Attribute {
    Attribute { key: key.into(), value: Value::Str(value.into()) }
}

/// A bar to be drawn.
pub(super) struct Bar {
    pub(super) name: ArcStr,
    pub(super) store: Option<i64>,
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    pub(super) attributes: Vec<Attribute>,
    pub(super) links: Vec<Link>,
}

impl Bar {
    pub(super) fn new(name: impl Into<ArcStr>, store: Option<i64>, time_ns: (u64, u64)) -> Self {
        let (from_ns, to_ns) = time_ns;
        let (attributes, links) = (Vec::new(), Vec::new());
        Bar { name: name.into(), store, from_ns, to_ns, attributes, links }
    }
}

/// The bars of one request.
pub(super) struct Sheet<'a, 'b> {
    pub(super) services: &'b mut Services<'a>,
    trace_id: TraceId,
    root: SpanId,
    /// The recorded service of the request.
    recorded: u32,
    /// Parts of a wait that are shorter are not drawn: a fiftieth of the request.
    pub(super) least_part_ns: u64,
    bars: u64,
}

impl<'a, 'b> Sheet<'a, 'b> {
    /// Begins with the span that stands for the whole request, and keeps its ids.
    pub(super) fn begin(services: &'b mut Services<'a>, root: Span, store: Option<i64>) -> Self {
        let recorded = root.resource;
        let resource = services.place_of(&Service { store, recorded, is_kept: false });
        let (trace_id, root_id) = (root.trace_id, root.span_id);
        let least_part_ns = (root.duration_ns() / 50).max(10 * US);
        services.traces.spans.push(Span {
            resource,
            scope_name: SCOPE.into(),
            scope_version: ArcStr::default(),
            start_ns: whole(root.start_ns),
            end_ns: whole(root.end_ns),
            ..root
        });
        Sheet { services, trace_id, root: root_id, recorded, least_part_ns, bars: 0 }
    }

    /// The span that stands for the whole request.
    pub(super) fn root(&self) -> SpanId {
        self.root
    }

    /// Draws a bar under another one; none if it is shorter than what viewers show. With `is_before`,
    /// something begins where it ends: then it ends a microsecond earlier, since Jaeger's critical path
    /// leaves out what ends in the very microsecond in which its successor begins.
    pub(super) fn draw(&mut self, parent: SpanId, bar: Bar, is_before: bool) -> Option<SpanId> {
        let gap_ns = if is_before { US } else { 0 };
        let (start_ns, end_ns) = (whole(bar.from_ns), whole(bar.to_ns).saturating_sub(gap_ns));
        if end_ns <= start_ns {
            return None;
        }
        self.bars += 1;
        let span_id = id(self.root, self.bars);
        let service = Service { store: bar.store, recorded: self.recorded, is_kept: false };
        let resource = self.services.place_of(&service);
        self.services.traces.spans.push(Span {
            trace_id: self.trace_id,
            span_id,
            parent_span_id: Some(parent),
            name: bar.name,
            kind: SpanKind::Internal,
            start_ns,
            end_ns,
            resource,
            scope_name: SCOPE.into(),
            attributes: bar.attributes,
            links: bar.links,
            ..Span::default()
        });
        Some(span_id)
    }
}

/// The start of the microsecond.
fn whole(ns: u64) -> u64 {
    ns / US * US
}

/// An id that the same request always gives the same bar (SplitMix64).
fn id(root: SpanId, number: u64) -> SpanId {
    let mut mixed = root.0.wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    SpanId((mixed ^ (mixed >> 31)).max(1))
}
