//! The viewer form of reads: one span per wait, with the original spans embedded.

use std::collections::{HashMap, HashSet};

use raftlens_analysis::internal::attribution::{Attribution, attribute, reads};
use raftlens_analysis::{Analysis, Options};
use raftlens_formats::Format;
use raftlens_formats::internal::format;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Span, SpanId, TraceId, TraceSet, Value, WaitState};
use raftlens_test_support::synthetic_reads::Reads;
use raftlens_views::internal::jaeger_export::{JaegerExport, jaeger_export};
use raftlens_views::internal::viewer;

fn recorded() -> TraceSet {
    let mut reads = Reads::new(7);
    reads.slow_percent = 20;
    let mut traces = reads.batch(160);
    // As the CLI records it: the response links to the read that caused it.
    let answers: HashMap<TraceId, SpanId> = traces
        .spans
        .iter()
        .filter(|span| &*span.name == "apply_reads")
        .map(|span| (span.trace_id, span.span_id))
        .collect();
    for span in traces.spans.iter_mut().filter(|span| &*span.name == "async_snapshot") {
        if let Some(answer) = answers.get(&span.trace_id) {
            span.links.push(raftlens_model::Link {
                trace_id: span.trace_id,
                span_id: *answer,
                trace_state: "".into(),
                attributes: Vec::new(),
                dropped_attributes: 0,
                flags: 0,
            });
        }
    }
    traces
}

fn attributed(traces: &TraceSet) -> HashMap<TraceId, Attribution> {
    let assembly = Assembly::new(traces);
    let all = reads(&assembly).into_iter().filter_map(|root| attribute(&assembly, root));
    all.map(|read| (read.trace_id, read)).collect()
}

fn service<'a>(traces: &'a TraceSet, span: &Span) -> &'a str {
    traces.resources[span.resource as usize].service_name().unwrap()
}

#[test]
fn a_viewer_shows_all_of_it() {
    let recorded = recorded();
    assert!(!viewer::check(&recorded).is_empty(), "as recorded, it does not");
    let view = jaeger_export(&recorded);
    assert_eq!((view.reads, view.requests), (160, 0));
    assert_eq!(view.recorded_spans, recorded.spans.len());
    assert_eq!(viewer::check(&view.traces), []);
    assert!(view.traces.spans.iter().all(|span| span.start_ns <= span.end_ns));
}

#[test]
fn waits_have_bars_of_their_length_that_cover_the_read() {
    let recorded = recorded();
    let truth = attributed(&recorded);
    let view = jaeger_export(&recorded).traces;
    let roots: HashMap<TraceId, &Span> = view
        .spans
        .iter()
        .filter(|span| span.parent_span_id.is_none())
        .map(|span| (span.trace_id, span))
        .collect();
    assert_eq!(roots.len(), truth.len());
    for (trace, read) in &truth {
        let root = roots[trace];
        let waits = || {
            view.spans
                .iter()
                .filter(|bar| bar.trace_id == *trace && bar.text("wait.state").is_some())
        };
        let mut by_state: HashMap<&str, u64> = HashMap::new();
        for bar in waits() {
            assert!(root.start_ns <= bar.start_ns && bar.end_ns <= root.end_ns, "{}", bar.name);
            let state = bar.text("wait.state").unwrap();
            // A stage encloses its engine calls.
            let inner = waits().filter(|inner| inner.parent_span_id == Some(bar.span_id));
            let inner_ns: u64 = inner.map(Span::duration_ns).sum();
            *by_state.entry(state).or_default() += bar.duration_ns() - inner_ns;
            let blames_caller = bar.text("raftlens.detail") == Some("thread off-CPU");
            assert_eq!(
                blames_caller,
                state == WaitState::Wake.as_str() && bar.duration_ns() >= 500_000,
                "every answer takes some time to its caller: {}, {} ns",
                bar.name,
                bar.duration_ns()
            );
        }
        for state in WaitState::ALL {
            let (drawn, ns) = (by_state.get(state.as_str()).copied(), read.in_state_ns(*state));
            // Bars are a microsecond apart, and each end is truncated to microseconds.
            assert!(ns.abs_diff(drawn.unwrap_or(0)) <= 2_000, "{state}: {ns} drawn as {drawn:?}");
        }
        let covered: u64 = by_state.values().sum();
        assert!(read.duration_ns < 1_000_000 || covered * 100 >= read.duration_ns * 95);
    }
}

#[test]
fn a_slow_quorum_shows_the_voter_on_its_store() {
    let recorded = recorded();
    let view = jaeger_export(&recorded).traces;
    let is_slow = |span: &&Span| {
        span.text("read.mode") == Some("read_index") && span.duration_ns() > 2_000_000
    };
    let root = view.spans.iter().find(is_slow).unwrap();
    assert_eq!((service(&view, root), root.text("cause")), ("store-1", Some("quorum_network")));

    // The cause has a row only if it is a finding. By default it is, as this input has no latency tail.
    let is_cause = |span: &&Span| span.trace_id == root.trace_id && span.name.starts_with("cause");
    assert!(view.spans.iter().any(|span| is_cause(&span)));
    let mut options = Options::default();
    options.threshold_ns = Some(1_000_000_000);
    let lenient =
        JaegerExport::new(&recorded, &Analysis::from_traces(recorded.clone(), &options)).traces;
    assert_eq!(lenient.spans.iter().find(is_cause), None);

    options.threshold_ns = Some(2_000_000);
    let strict =
        JaegerExport::new(&recorded, &Analysis::from_traces(recorded.clone(), &options)).traces;
    let cause = strict.spans.iter().find(is_cause).unwrap();
    assert_eq!((&*cause.name, cause.duration_ns()), ("cause: network delay or loss", 1_000));
    assert_eq!(cause.text("detail"), Some("network delay between store 1 and stores 2 and 3"));

    // Viewers order rows by their start, and search and compare traces by name.
    let rows = strict.spans.iter().filter(|span| span.parent_span_id == Some(root.span_id));
    assert_eq!(
        rows.filter(|row| row.trace_id == root.trace_id && row.start_ns <= cause.start_ns).count(),
        1
    );
    let mut roots = strict.spans.iter().filter(|span| span.parent_span_id.is_none());
    assert!(roots.all(|root| &*root.name == "async_snapshot"));

    assert!(root.text("cause.detail").unwrap().contains("stores 2 and 3"));
    let has_duration = |name: &str| [" ns", " µs", " ms"].iter().any(|unit| name.contains(unit));
    assert!(!view.spans.iter().any(|span| has_duration(&span.name)), "viewers group by name");
    assert!(root.text("cause.evidence.1").unwrap().contains("quorum"));
    assert_eq!(root.text("read.mode"), Some("read_index"));
    let of_trace = || view.spans.iter().filter(|span| span.trace_id == root.trace_id);
    let wait = of_trace().find(|span| &*span.name == "quorum wait").unwrap();
    let parts: Vec<_> =
        of_trace().filter(|span| span.parent_span_id == Some(wait.span_id)).collect();
    let last = parts.iter().max_by_key(|span| span.end_ns).unwrap();
    let ends = parts.iter().filter(|span| span.end_ns == last.end_ns).count();
    assert_eq!((service(&view, last), ends), ("store-2", 1), "who decided ends last, alone");
    assert_eq!(&*last.name, "last ack of the wait", "these spans record no quorum");
    let other = parts.iter().find(|span| service(&view, span) == "store-3").unwrap();
    assert_eq!(&*other.name, "later ack");
    assert_eq!(other.duration_ns(), 1_000, "a viewer adds up the self time of each store");
    let below =
        |bar: &Span| of_trace().filter(|child| child.parent_span_id == Some(bar.span_id)).count();
    assert!(below(last) > 0);
    assert_eq!(below(other), 0);
}

#[test]
fn every_reader_restores_the_recorded_spans() {
    let recorded = recorded();
    let view = jaeger_export(&recorded).traces;
    let sorted = |mut traces: TraceSet| {
        traces.spans.sort_by_key(|span| (span.trace_id, span.span_id));
        let resources = traces.resources;
        let with_resource = |mut span: Span| {
            let resource = resources[span.resource as usize].clone();
            span.resource = 0;
            (span, resource)
        };
        traces.spans.into_iter().map(with_resource).collect::<Vec<_>>()
    };
    let truth = sorted(recorded);
    for format in [Format::JaegerJson, Format::OtlpJsonLines, Format::OtlpProtobuf] {
        let mut bytes = Vec::new();
        format::write(&view, &mut bytes, format).unwrap();
        assert!(sorted(format::read(&bytes[..]).unwrap().traces) == truth, "{format}");
        let mut streamed = TraceSet::default();
        for batch in format::stream(&bytes[..]).unwrap() {
            let mut batch = batch.unwrap();
            let offset = streamed.resources.len() as u32;
            batch.spans.iter_mut().for_each(|span| span.resource += offset);
            streamed.resources.append(&mut batch.resources);
            streamed.spans.append(&mut batch.spans);
        }
        assert!(sorted(streamed) == truth, "{format}, in batches");
        let shown = format::read_shown_as(&bytes[..], format).traces;
        assert_eq!(shown.spans.len(), view.spans.len(), "{format}");
    }
}

#[test]
fn background_spans_are_hidden_but_preserved() {
    let mut recorded = recorded();
    let reads = recorded.spans.len();
    let template =
        recorded.spans.iter().find(|span| &*span.name == "async_snapshot").unwrap().clone();
    recorded.spans.extend((0..50_u64).map(|number| Span {
        trace_id: TraceId(u128::from(number) + 1),
        span_id: SpanId(number + 1),
        name: "collect_ready".into(),
        start_ns: template.start_ns + number * 1_000_000,
        end_ns: template.start_ns + number * 1_000_000 + 5_000,
        links: Vec::new(),
        // Half of them have no store id, like most spans that a store records.
        attributes: match number % 2 {
            0 => template.attributes.clone(),
            _ => vec![Attribute { key: "owner".into(), value: Value::Str("Peer".into()) }],
        },
        ..template.clone()
    }));
    let all = jaeger_export(&recorded);
    assert_eq!((all.reads, all.requests), (160, 25));
    let view = all.without_background();
    assert_eq!((view.reads, view.requests), (160, 0));
    assert!(view.traces.spans.iter().all(|span| &*span.name != "collect_ready"));
    assert_eq!(viewer::check(&view.traces), []);
    let mut bytes = Vec::new();
    format::write(&view.traces, &mut bytes, Format::JaegerJson).unwrap();
    let read = format::read(&bytes[..]).unwrap().traces;
    assert_eq!(read.spans.len(), reads + 50);
}

#[test]
fn a_damaged_record_leaves_the_visible_spans() {
    let mut view = jaeger_export(&recorded()).traces;
    for event in view.spans.iter_mut().flat_map(|span| &mut span.events) {
        event.attributes.iter_mut().for_each(|attribute| {
            if attribute.value.as_str().is_some() {
                attribute.value = Value::Str("H4sIAAAA".into());
            }
        });
    }
    let mut bytes = Vec::new();
    format::write(&view, &mut bytes, Format::JaegerJson).unwrap();
    let roots = view.spans.iter().filter(|span| span.parent_span_id.is_none()).count();
    assert_eq!(format::read(&bytes[..]).unwrap().traces.spans.len(), roots);
}

#[test]
fn spans_of_other_programs_are_unchanged() {
    let span =
        Span { trace_id: TraceId(1), span_id: SpanId(1), start_ns: 1_234, ..Span::default() };
    let traces = TraceSet { resources: vec![Default::default()], spans: vec![span] };
    let view = jaeger_export(&traces);
    assert!(view.traces == traces && view.reads == 0);
}

#[test]
fn a_caller_keeps_its_read() {
    let mut traces = recorded();
    let read = traces.spans.iter_mut().find(|span| &*span.name == "async_snapshot").unwrap();
    let caller = Span {
        span_id: SpanId(u64::MAX),
        parent_span_id: None,
        name: "GET /cart".into(),
        attributes: Vec::new(),
        links: Vec::new(),
        start_ns: read.start_ns - 5_000,
        ..read.clone()
    };
    read.parent_span_id = Some(caller.span_id);
    let trace = caller.trace_id;
    traces.spans.push(caller);
    let view = jaeger_export(&traces).traces;
    assert_eq!(viewer::check(&view), []);
    let of_trace: Vec<_> = view.spans.iter().filter(|span| span.trace_id == trace).collect();
    let caller = of_trace.iter().find(|span| &*span.name == "GET /cart").unwrap();
    let below = of_trace.iter().find(|span| span.parent_span_id == Some(caller.span_id)).unwrap();
    assert!(below.name.starts_with("async_snapshot"), "{}", below.name);
}

#[test]
fn links_lead_to_visible_spans() {
    let view = jaeger_export(&recorded()).traces;
    let shown: HashSet<_> = view.spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
    let links: Vec<_> = view.spans.iter().flat_map(|span| &span.links).collect();
    assert!(!links.is_empty(), "reads that shared a round are linked");
    assert!(links.iter().all(|link| shown.contains(&(link.trace_id, link.span_id))));
}
