//! Measures the effective font size of whole-system charts fitted to a laptop screen: ours as
//! `raftlens draw` collapses it, and `dot`'s layout of the same graph.

use raftlens_graph::internal::CollapseOptions;
use raftlens_graph::{DrawOptions, FlowGraph, Format, Options as TraceOptions, draw};
use raftlens_model::{Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use raftlens_render::internal::fitted_font_size;

use crate::corpus::Random;
use crate::table::{Row, Table};
use crate::{Options, peers};

/// Size of a laptop screen, and font size of a node name, in points.
const SCREEN: (f64, f64) = (1440.0, 800.0);
const FONT_SIZE: f64 = 12.0;
const REQUESTS: u64 = 20;

/// A tiered system: each tier calls the next one.
struct System {
    name: &'static str,
    /// The number of services per tier.
    tiers: &'static [usize],
    /// The number of operations per service.
    operations: usize,
    /// Internal spans of an operation before its outgoing calls.
    steps: &'static [&'static str],
    /// Fan-out to the next tier.
    calls: usize,
}

const SYSTEMS: [System; 6] = [
    // Shapes of public traces: a shop of ten services, one of forty, and one with steps of a framework.
    System { name: "shop of 10", tiers: &[1, 4, 5], operations: 3, steps: &[], calls: 4 },
    System {
        name: "tickets of 40",
        tiers: &[1, 9, 14, 16],
        operations: 3,
        steps: &["Controller.query"],
        calls: 3,
    },
    System {
        name: "demo of 18",
        tiers: &[1, 1, 8, 8],
        operations: 4,
        steps: &["prepare"],
        calls: 4,
    },
    System {
        name: "middlewares",
        tiers: &[1, 1],
        operations: 8,
        steps: &["query", "expressInit", "session", "jsonParser", "router", "request handler"],
        calls: 6,
    },
    System {
        name: "build of 300 actions",
        tiers: &[1, 1],
        operations: 300,
        steps: &[],
        calls: 300,
    },
    System { name: "build by phases", tiers: &[1, 1, 1, 1], operations: 40, steps: &[], calls: 12 },
];

pub(crate) fn measure(_: &Options, table: &mut Table) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for system in &SYSTEMS {
        let traces = traces(system);
        let graph = FlowGraph::from_trace(&traces, &TraceOptions::default()).expect("spans");
        let folded = graph.collapsed(&CollapseOptions::default()).expect("nothing to open");
        let ours = fitted_font_size(&folded).expect("a layout");
        let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
        let text = draw(&folded, &options).expect("a file");
        let file = peers::dot::file(dir.path(), system.name, &text);
        let peer = peers::dot::run(&file, "json", false)
            .output
            .and_then(|output| peers::dot::size(&output));
        let peer = peer.map_or(f64::NAN, |(width, height)| {
            FONT_SIZE * (SCREEN.0 / width).min(SCREEN.1 / height).min(1.0)
        });
        let case = format!("legibility: {}", system.name);
        table.row(&Row { case: &case, ours, peer, peer_name: "dot", unit: "pt", runs: 1 });
    }
}

/// An operation of a service, and those that it calls.
struct Operation {
    service: u32,
    name: String,
    calls: Vec<usize>,
}

fn traces(system: &System) -> TraceSet {
    let mut random = Random::new(37);
    let (operations, first) = operations(system, &mut random);
    let service = |number: usize| {
        let value = Value::Str(format!("{}-service-{number}", NOUNS[number % NOUNS.len()]).into());
        Resource { attributes: vec![Attribute { key: "service.name".into(), value }] }
    };
    let mut traces = TraceSet {
        resources: (0..system.tiers.iter().sum()).map(service).collect(),
        spans: Vec::new(),
    };
    for request in 0..REQUESTS {
        let start_ns = request * 1_000_000_000;
        let root = first[request as usize % first.len()];
        let mut generator = Generator {
            system,
            operations: &operations,
            trace: request + 1,
            spans: &mut traces.spans,
        };
        generator.run(root, None, (start_ns, start_ns + 900_000_000));
    }
    traces
}

const NOUNS: [&str; 12] = [
    "order", "travel", "basic", "seat", "station", "price", "contact", "food", "security",
    "payment", "route", "user",
];

/// Returns all operations and the root operations.
fn operations(system: &System, random: &mut Random) -> (Vec<Operation>, Vec<usize>) {
    let mut all: Vec<Operation> = Vec::new();
    let mut tiers: Vec<Vec<usize>> = Vec::new();
    let mut service = 0;
    for (tier, services) in system.tiers.iter().enumerate() {
        let mut of_tier = Vec::new();
        for _ in 0..*services {
            let operations = if tier == 0 { 3 } else { system.operations };
            for number in 0..operations {
                let noun = random.pick(&NOUNS);
                let name =
                    format!("/api/v1/{noun}/{}{number}", random.pick(&["query", "list", "save"]));
                all.push(Operation { service, name, calls: Vec::new() });
                of_tier.push(all.len() - 1);
            }
            service += 1;
        }
        tiers.push(of_tier);
    }
    for pair in tiers.windows(2) {
        for caller in &pair[0] {
            let calls = (0..system.calls).map(|_| pair[1][random.below(pair[1].len())]);
            all[*caller].calls = calls.collect();
        }
    }
    (all, tiers.swap_remove(0))
}

/// Generates the spans of one request.
struct Generator<'a> {
    system: &'a System,
    operations: &'a [Operation],
    trace: u64,
    spans: &'a mut Vec<Span>,
}

impl Generator<'_> {
    fn run(&mut self, operation: usize, parent: Option<SpanId>, (start_ns, end_ns): (u64, u64)) {
        let Operation { service, name, calls } = &self.operations[operation];
        let mut parent = self.span((*service, name, SpanKind::Server), parent, (start_ns, end_ns));
        for step in self.system.steps {
            parent =
                self.span((*service, step, SpanKind::Internal), Some(parent), (start_ns, end_ns));
        }
        let part_ns = (end_ns - start_ns) / (calls.len() as u64 + 1);
        for (number, called) in (0..).zip(calls) {
            let start_ns = start_ns + number * part_ns;
            self.run(*called, Some(parent), (start_ns, start_ns + part_ns));
        }
    }

    fn span(
        &mut self,
        (resource, name, kind): (u32, &str, SpanKind),
        parent_span_id: Option<SpanId>,
        (start_ns, end_ns): (u64, u64),
    ) -> SpanId {
        let span_id = SpanId(self.spans.len() as u64 + 1);
        let trace_id = TraceId(self.trace.into());
        let name = name.into();
        self.spans.push(Span {
            trace_id,
            span_id,
            parent_span_id,
            name,
            kind,
            start_ns,
            end_ns,
            resource,
            ..Span::default()
        });
        span_id
    }
}
