//! Generates single traces with the irregularities of real ones: overlaps, orphans, spans that only
//! enclose their siblings, polls, links and coarse clocks.

use raftlens_model::{Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

const US: u64 = 1_000;
const MS: u64 = 1_000_000;
const START_NS: u64 = 1_780_000_000_000 * MS;
const TRACE: TraceId = TraceId(0x7ace);
/// The ID of a parent that is not in the trace, plus that of the orphan.
const LOST: u64 = 1 << 32;
/// Spans at this depth have no children.
const MAX_DEPTH: usize = 3;

/// Returns the trace of a seed. Its first span is the root, and only polls share a name.
pub fn trace(seed: u64) -> TraceSet {
    let mut builder = Builder { random: SmallRng::seed_from_u64(seed), spans: Vec::new() };
    let root = builder.open(None, SpanKind::Server, START_NS);
    builder.fill(root, 0);

    // Node.js takes the start from a millisecond clock, and the duration from a precise one.
    if builder.random.random_bool(0.3) {
        for span in &mut builder.spans {
            let early_ns = span.start_ns % MS;
            (span.start_ns, span.end_ns) = (span.start_ns - early_ns, span.end_ns - early_ns);
        }
    }

    let resource = |name: &str| Resource {
        attributes: vec![Attribute { key: "service.name".into(), value: Value::Str(name.into()) }],
    };
    TraceSet { resources: ["front", "back"].map(resource).into(), spans: builder.spans }
}

struct Builder {
    random: SmallRng,
    spans: Vec<Span>,
}

impl Builder {
    fn time_ns(&mut self, from_ms: u64, to_ms: u64) -> u64 {
        self.random.random_range(from_ms * 1_000..to_ms * 1_000) * US
    }

    /// Adds a span that has not ended yet, and returns its index.
    fn open(&mut self, parent: Option<usize>, kind: SpanKind, start_ns: u64) -> usize {
        let at = self.spans.len();
        let name: String =
            at.to_string().bytes().map(|digit| char::from(digit - b'0' + b'a')).collect();

        self.spans.push(Span {
            trace_id: TRACE,
            span_id: SpanId(at as u64 + 1),
            parent_span_id: parent.map(|parent| self.spans[parent].span_id),
            resource: parent.map_or(0, |parent| self.spans[parent].resource),
            name: format!("step-{name}").into(),
            kind,
            start_ns,
            end_ns: start_ns,
            ..Span::default()
        });
        at
    }

    /// Gives an open span its stages, ends it, and returns its end.
    fn fill(&mut self, span: usize, depth: usize) -> u64 {
        let mut now = self.spans[span].start_ns;
        if depth >= MAX_DEPTH || depth > 0 && self.random.random_bool(0.5) {
            self.spans[span].end_ns = now + self.time_ns(20, 600);
            return self.spans[span].end_ns;
        }

        now += self.time_ns(2, 30);
        let mut last_ns = now;
        for _ in 0..self.random.random_range(1..4) {
            last_ns = self.stage(span, now, depth + 1);

            // The next stage starts at once, later, or while this one lingers.
            now = match self.random.random_range(0..3) {
                0 => last_ns,
                1 => last_ns + self.time_ns(0, 40),
                _ => last_ns - self.time_ns(0, 10),
            };
        }
        self.spans[span].end_ns = last_ns + self.time_ns(2, 30);
        self.spans[span].end_ns
    }

    /// Adds one stage of `parent`, and returns its end.
    fn stage(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        match self.random.random_range(0..9) {
            0 => self.call(parent, start_ns, depth),
            1 => self.parallel(parent, start_ns, depth),
            2 => self.orphan(parent, start_ns, depth),
            3 => self.enclosed(parent, start_ns, depth),
            4 => self.polled(parent, start_ns, depth),
            5 => self.linked(parent, start_ns, depth),
            _ => self.local(parent, start_ns, depth),
        }
    }

    fn local(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let span = self.open(Some(parent), SpanKind::Internal, start_ns);
        self.fill(span, depth)
    }

    fn call(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let client = self.open(Some(parent), SpanKind::Client, start_ns);
        let arrival_ns = start_ns + self.time_ns(2, 20);
        let server = self.open(Some(client), SpanKind::Server, arrival_ns);
        self.spans[server].resource ^= 1;

        self.spans[client].end_ns = self.fill(server, depth) + self.time_ns(2, 20);
        self.spans[client].end_ns
    }

    fn parallel(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let later_ns = start_ns + self.time_ns(0, 15);
        self.local(parent, start_ns, depth).max(self.call(parent, later_ns, depth))
    }

    fn orphan(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let span = self.open(Some(parent), SpanKind::Internal, start_ns);
        self.spans[span].parent_span_id = Some(SpanId(LOST + span as u64));
        self.fill(span, depth)
    }

    fn enclosed(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let outer = self.open(Some(parent), SpanKind::Internal, start_ns);
        let inner_ns = start_ns + self.time_ns(5, 60);

        self.spans[outer].end_ns = self.call(parent, inner_ns, depth) + self.time_ns(5, 60);
        self.spans[outer].end_ns
    }

    fn polled(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let end_ns = self.call(parent, start_ns, depth);
        let timeout_ns = (end_ns - start_ns) / self.random.random_range(5..9) + 7 * US;

        let (mut now, name) =
            (start_ns, format!("{}-receive", self.spans[self.spans.len() - 1].name));
        while now < end_ns {
            let poll = self.open(Some(parent), SpanKind::Internal, now);
            now += timeout_ns / US * US;
            (self.spans[poll].end_ns, self.spans[poll].name) = (now, (&*name).into());
        }
        now
    }

    /// Adds a message whose consumer links to its producer, and has no parent.
    fn linked(&mut self, parent: usize, start_ns: u64, depth: usize) -> u64 {
        let producer = self.open(Some(parent), SpanKind::Producer, start_ns);
        self.spans[producer].end_ns = start_ns + self.time_ns(2, 10);

        let delivery_ns = self.spans[producer].end_ns + self.time_ns(2, 200);
        let consumer = self.open(None, SpanKind::Consumer, delivery_ns);
        self.spans[consumer].links = vec![Link {
            trace_id: TRACE,
            span_id: self.spans[producer].span_id,
            trace_state: "".into(),
            attributes: Vec::new(),
            dropped_attributes: 0,
            flags: 0,
        }];
        self.fill(consumer, depth)
    }
}
