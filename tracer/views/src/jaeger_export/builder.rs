//! Builds the bars of one request: synthetic spans, each attributed to the store that it describes.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_formats::internal::format::enclosed::{Embedding, SCOPE};
use raftlens_formats::internal::format::name_after_node;
use raftlens_model::conventions::{SERVICE_NAME, is_of_log};
use raftlens_model::internal::parts;
use raftlens_model::{
    ArcStr, Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};

use super::bar_facts::{BarFacts, BarKind};
use super::names::STALL_NS;
use super::{Audience, resolution};

/// One microsecond in nanoseconds: the resolution of viewers.
pub(super) const US: u64 = 1_000;
/// The number of spans that the Jaeger UI 2.20 shows without scrolling, in a window of 1440 by 800 pixels.
const MAX_ROWS: usize = 18;
/// A detail with 1/N of its request or more stays, even beyond [`MAX_ROWS`]. The overview of reads
/// draws a wait from the same share.
const MAJOR_DETAIL_DIVISOR: u64 = 20;
/// The shortest work of a Raft thread that our store attributes a wait to, in nanoseconds.
const MIN_QUEUEING_NS: u64 = 20 * US;
/// Holds the recorded service name, which the store's name replaces.
const SERVICE_NAMESPACE: &str = "service.namespace";

/// The service of an output span: a store, or the recorded service if there is no store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Service {
    pub(super) store: Option<i64>,
    /// The recorded service, as an index into the recorded resources.
    pub(super) recorded: u32,
    /// For spans that stay as they were recorded.
    is_kept: bool,
}

/// The output trace set under construction, with a resource for each store.
pub(super) struct Services<'a> {
    recorded: &'a [Resource],
    audience: Audience,
    places: HashMap<Service, u32, RandomState>,
    pub(super) traces: TraceSet,
    /// The facts of the bars, if they are drawn for lifelines.
    pub(super) facts: HashMap<SpanId, BarFacts, RandomState>,
}

impl<'a> Services<'a> {
    pub(super) fn new(recorded: &'a [Resource], audience: Audience) -> Self {
        let (places, facts) = (HashMap::default(), HashMap::default());
        Services { recorded, audience, places, traces: TraceSet::default(), facts }
    }

    fn place_of(&mut self, service: &Service) -> u32 {
        if let Some(place) = self.places.get(service) {
            return *place;
        }
        let place = self.traces.resources.len() as u32;
        let recorded = self.recorded.get(service.recorded as usize);
        self.traces.resources.push(match service.store {
            None if service.is_kept => recorded.cloned().unwrap_or_default(),
            None => recorded.map(node_resource).unwrap_or_default(),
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

    /// Copies a recorded span. If clock skew correction moved it, the original is embedded in the
    /// copy.
    pub(super) fn keep(
        &mut self,
        recorded: &TraceSet,
        span: &Span,
        corrected: &Span,
        embedding: Embedding<'_>,
    ) {
        let resource =
            self.place_of(&Service { store: None, recorded: span.resource, is_kept: true });
        let mut kept = Span { resource, ..corrected.clone() };
        if corrected != span {
            kept.scope_name = SCOPE.into();
            kept.events.extend(embedding.enclose(recorded, &[span], corrected.start_ns));
        }
        self.traces.spans.push(kept);
    }
}

/// Makes a node whose spans come from a log a service of its own, like a store.
fn node_resource(recorded: &Resource) -> Resource {
    let mut resource = recorded.clone();
    if is_of_log(recorded) {
        name_after_node(&mut resource);
    }
    resource
}

/// Builds a string attribute for display, truncated to what backends store.
pub(super) fn text(key: impl Into<ArcStr>, value: impl Into<ArcStr>) -> Attribute {
    let mut value: ArcStr = value.into();
    if value.len() > parts::MAX_BYTES {
        value = parts::first_part(&value).into();
    }
    Attribute { key: key.into(), value: Value::Str(value) }
}

/// A bar to be drawn.
pub(super) struct BuilderBar {
    pub(super) name: ArcStr,
    pub(super) store: Option<i64>,
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    pub(super) attributes: Vec<Attribute>,
    pub(super) links: Vec<Link>,
    pub(super) facts: Option<BarFacts>,
}

impl BuilderBar {
    pub(super) fn new(name: impl Into<ArcStr>, store: Option<i64>, time_ns: (u64, u64)) -> Self {
        let (from_ns, to_ns) = time_ns;
        let (attributes, links) = (Vec::new(), Vec::new());
        BuilderBar { name: name.into(), store, from_ns, to_ns, attributes, links, facts: None }
    }

    /// Says what the bar stands for, and its exact times.
    pub(super) fn of_kind(self, kind: BarKind, time_ns: Period) -> Self {
        BuilderBar { facts: Some(BarFacts { kind, store: self.store, time_ns }), ..self }
    }
}

/// The bars of one request.
pub(super) struct TraceBuilder<'a, 'b> {
    pub(super) services: &'b mut Services<'a>,
    trace_id: TraceId,
    root: SpanId,
    /// The recorded service of the request.
    recorded: u32,
    /// Minimum duration of a drawn part of a wait: 2% of the request, and at least 10 µs.
    pub(super) min_part_ns: u64,
    bars: u64,
    /// The index of the root span in the output. The bars follow it.
    first: usize,
    /// The stages and main waits. All other bars are details.
    kept: Vec<SpanId>,
}

impl<'a, 'b> TraceBuilder<'a, 'b> {
    /// Starts a request with its root span, whose ids are preserved.
    pub(super) fn begin(services: &'b mut Services<'a>, root: Span, store: Option<i64>) -> Self {
        let recorded = root.resource;
        let resource = services.place_of(&Service { store, recorded, is_kept: false });
        let (trace_id, root_id) = (root.trace_id, root.span_id);
        let min_part_ns = (root.duration_ns() / 50).max(10 * US);
        let first = services.traces.spans.len();
        services.traces.spans.push(Span {
            resource,
            scope_name: SCOPE.into(),
            scope_version: ArcStr::default(),
            start_ns: floor_to_us(root.start_ns),
            end_ns: floor_to_us(root.end_ns),
            ..root
        });
        let kept = vec![root_id];
        TraceBuilder {
            services,
            trace_id,
            root: root_id,
            recorded,
            min_part_ns,
            bars: 0,
            first,
            kept,
        }
    }

    /// Returns the id of the root span.
    pub(super) fn root(&self) -> SpanId {
        self.root
    }

    /// Draws a bar under `parent`. Returns `None` if it is shorter than the viewer's resolution.
    ///
    /// Set `is_before` if another bar starts where this one ends. It then ends a [gap](Self::gap_ns) earlier.
    pub(super) fn draw(
        &mut self,
        parent: SpanId,
        bar: BuilderBar,
        is_before: bool,
    ) -> Option<SpanId> {
        // A lifeline has no resolution.
        if self.is_for_lifelines() {
            return Some(
                self.push(parent, BuilderBar { to_ns: bar.to_ns.max(bar.from_ns), ..bar }),
            );
        }

        let gap_ns = if is_before { self.gap_ns() } else { 0 };
        let to_ns = bar.to_ns.saturating_sub(gap_ns);
        if floor_to_us(to_ns) <= floor_to_us(bar.from_ns) {
            return None;
        }
        Some(self.push(parent, BuilderBar { to_ns, ..bar }))
    }

    /// Draws a step of the request under `parent`, even if it took no time.
    pub(super) fn draw_stage(&mut self, parent: SpanId, bar: BuilderBar) -> SpanId {
        let stage = self.push(parent, bar);
        self.keep(stage);
        stage
    }

    /// Whether a trace viewer shows the request. That compares two requests by the names of their bars.
    pub(super) fn is_for_viewer(&self) -> bool {
        self.services.audience == Audience::Viewer
    }

    /// Returns the time between two successive bars, in nanoseconds. Jaeger's critical path skips a span that
    /// ends in the microsecond in which its successor starts. Our own outputs have the true times.
    pub(super) fn gap_ns(&self) -> u64 {
        if self.is_for_viewer() { US } else { 0 }
    }

    pub(super) fn is_for_lifelines(&self) -> bool {
        self.services.audience == Audience::Lifelines
    }

    /// Returns the shortest queueing that is drawn within a wait, in nanoseconds. For a viewer, it is the
    /// same in a slow request as in a fast one.
    pub(super) fn min_queueing_ns(&self) -> u64 {
        if self.is_for_viewer() { MIN_QUEUEING_NS } else { self.min_part_ns }
    }

    /// Returns the shortest work of a Raft thread that is drawn below a wait, in nanoseconds. Jaeger matches
    /// no span that has children with one that has none, so there it must explain a slow request.
    pub(super) fn min_thread_work_ns(&self) -> u64 {
        if !self.is_for_viewer() {
            return self.min_part_ns;
        }
        let request_ns = self.services.traces.spans[self.first].duration_ns();
        (request_ns / MAJOR_DETAIL_DIVISOR).max(STALL_NS)
    }

    /// Ends the request.
    pub(super) fn finish(self) {
        if self.is_for_viewer() {
            resolution::fit(&mut self.services.traces.spans[self.first..]);
        }
    }

    /// Whether the request has a bar with this parent, name and store.
    pub(super) fn has(&mut self, parent: SpanId, bar: &BuilderBar) -> bool {
        let service = Service { store: bar.store, recorded: self.recorded, is_kept: false };
        let resource = self.services.place_of(&service);
        self.services.traces.spans[self.first..].iter().any(|span| {
            span.parent_span_id == Some(parent)
                && span.name == bar.name
                && span.resource == resource
        })
    }

    /// Exempts a bar from [`drop_shortest_details`](Self::drop_shortest_details).
    pub(super) fn keep(&mut self, bar: SpanId) {
        self.kept.push(bar);
    }

    /// Removes minor details without children, the shortest first, until the request fits a screen. One
    /// with two screens of steps, such as a retried read, stays whole.
    pub(super) fn drop_shortest_details(&mut self) {
        if self.is_for_lifelines() {
            return;
        }

        let spans = &mut self.services.traces.spans;
        let major_ns = spans[self.first].duration_ns() / MAJOR_DETAIL_DIVISOR;
        while spans.len() - self.first > MAX_ROWS && self.kept.len() < 2 * MAX_ROWS {
            let bars = &spans[self.first..];
            let is_detail = |bar: &Span| {
                bar.duration_ns() < major_ns
                    && !self.kept.contains(&bar.span_id)
                    && bars.iter().all(|child| child.parent_span_id != Some(bar.span_id))
            };

            let details = bars.iter().enumerate().filter(|(_, bar)| is_detail(bar));
            let Some((at, _)) = details.min_by_key(|(_, bar)| bar.duration_ns()) else { return };
            spans.remove(self.first + at);
        }
    }

    fn push(&mut self, parent: SpanId, bar: BuilderBar) -> SpanId {
        self.bars += 1;
        let span_id = id(self.root, self.bars);
        if self.is_for_lifelines() {
            self.services.facts.extend(bar.facts.map(|facts| (span_id, facts)));
        }

        let service = Service { store: bar.store, recorded: self.recorded, is_kept: false };
        let resource = self.services.place_of(&service);
        self.services.traces.spans.push(Span {
            trace_id: self.trace_id,
            span_id,
            parent_span_id: Some(parent),
            name: bar.name,
            kind: SpanKind::Internal,
            start_ns: floor_to_us(bar.from_ns),
            end_ns: floor_to_us(bar.to_ns),
            resource,
            scope_name: SCOPE.into(),
            attributes: bar.attributes,
            links: bar.links,
            ..Span::default()
        });
        span_id
    }
}

/// Rounds nanoseconds down to a whole microsecond.
fn floor_to_us(ns: u64) -> u64 {
    ns / US * US
}

/// Derives a deterministic span id from the root span id and the bar's number (SplitMix64).
fn id(root: SpanId, number: u64) -> SpanId {
    let mut mixed = root.0.wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    SpanId((mixed ^ (mixed >> 31)).max(1))
}
