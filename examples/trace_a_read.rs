//! Traces one ReadIndex read through the five stages of the read path, prints their durations,
//! and draws the read.
//!
//! `cargo run --example trace_a_read > read.svg`

#![allow(clippy::print_stdout, clippy::print_stderr)]

use std::time::Duration;

use raftlens_core::{Cluster, ClusterConfig, HandOver, Propagator, ReadFrom, Tracer};
use raftlens_tracer::model::{SpanId, TraceId};
use raftlens_tracer::{TraceContext, init};
use raftlens_viz::{FlowGraph, Options, draw};
use tracing::Span;
use tracing::level_filters::LevelFilter;

const STAGES: [&str; 5] = ["async_snapshot", "route", "propose", "inspect", "apply_reads"];

/// Lets the store link its spans across threads. It knows only the `tracing` facade, which has no ids.
#[derive(Debug)]
struct Links;

impl Propagator for Links {
    fn context_of(&self, span: &Span) -> Option<raftlens_core::TraceContext> {
        let TraceContext { trace_id, span_id, flags } = TraceContext::of(span)?;
        Some(raftlens_core::TraceContext { trace_id: trace_id.0, span_id: span_id.0, flags })
    }

    fn link(&self, span: &Span, from: raftlens_core::TraceContext, kind: HandOver) {
        TraceContext::link(span, convert(from), kind.as_str());
    }

    fn follow(&self, span: &Span, from: raftlens_core::TraceContext, kind: HandOver) {
        TraceContext::follow(span, convert(from), kind.as_str());
    }
}

fn convert(from: raftlens_core::TraceContext) -> TraceContext {
    TraceContext {
        trace_id: TraceId(from.trace_id),
        span_id: SpanId(from.span_id),
        flags: from.flags,
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let recording = init().service_name("store").level(LevelFilter::OFF).memory().install()?;
    let directory = tempfile::tempdir()?;
    let mut config = ClusterConfig::new(directory.path(), Vec::new());
    config.tracer = Tracer::new(Links);
    let cluster = Cluster::start(config).await?;
    cluster.wait_for_leaders(Duration::from_secs(10)).await?;
    let client = cluster.client();
    client.write(b"city", Some(b"Lisbon".to_vec())).await?;

    recording.set_level(LevelFilter::INFO);
    // A lease read would end in the second stage.
    client.read(b"city", ReadFrom::LeaderQuorum).await?;
    cluster.stop().await;

    let traces = recording.memory().take();
    for stage in STAGES {
        let span = traces.spans.iter().rfind(|span| &*span.name == stage).ok_or(stage)?;
        eprintln!("{stage:<15} {:>6} µs", span.duration_ns() / 1_000);
    }
    let (title, root) = ("One ReadIndex read".to_owned(), Some(STAGES[0].to_owned()));
    let graph = FlowGraph::from_trace(&traces, &Options { title, root, ..Options::default() })?;
    println!("{}", draw(&graph, &Default::default())?);
    Ok(())
}
