//! The Rust names and blocks of the docs compile. Cargo builds the examples with every test run.
//!
//! The adapters compile theirs in their own tests, since they need another Raft library.

use std::fs;

use crate::tidy::rust_files;

/// Returns the lines of code, without indentation and comments.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("//"))
}

#[test]
#[ignore = "medium: slow without optimization"]
fn each_rust_block_of_the_docs_is_in_a_compiled_file_medium_test() {
    let files = rust_files();
    let pages = fs::read_dir("docs").unwrap().map(|entry| entry.unwrap().path());
    let pages = pages.filter(|path| path.extension().is_some_and(|it| it == "md"));

    let mut count = 0;
    for page in pages.chain(["README.md".into()]) {
        for block in fs::read_to_string(&page).unwrap().split("```rust\n").skip(1) {
            let block = block.split_once("```").unwrap().0;
            let has_block = |text: &str| code_lines(block).all(|line| text.contains(line));
            assert!(files.iter().any(|(_, text)| has_block(text)), "{}: {block}", page.display());
            count += 1;
        }
    }
    assert!(count > 10);
}

#[allow(dead_code, unused_variables, reason = "only compiled")]
#[rustfmt::skip]
mod blocks {
    use std::error::Error;
    use std::time::Duration;

    use tracing::{Span, info_span};
    use tracing_subscriber::fmt::format::FmtSpan;

    struct Job {
        span: Span,
    }

    fn serve() {}

    async fn checkout() {}

    fn queue(job: &Job) {
        let span = info_span!(parent: &job.span, "resize", raftlens.queue = "Pool.jobs");
    }

    fn logger() {
        tracing_subscriber::fmt().with_span_events(FmtSpan::CLOSE).init();
    }

    fn recorder() -> Result<(), Box<dyn Error>> {
        use raftlens_record::recorder::{DumpTo, FlightRecorder};

        let recorder = FlightRecorder::builder()
            .service_name("shop")
            .keep_slower_than("request", Duration::from_millis(100))
            .build();
        tracing::subscriber::set_global_default(recorder.clone())?;
        serve();
        recorder.dump(&DumpTo::otlp_protobuf("slow.otlp.pb"))?;
        Ok(())
    }

    #[ignore = "its chart is in the reader's repository"]
    #[tokio::test]
    async fn the_chart_in_the_docs_is_current() {
        let chart = raftlens_chart::TestChart::start();
        checkout().await;
        chart.assert_matches("docs/checkout.svg");
    }

    #[tracing::instrument(name = "raft.write", skip_all)]
    fn write() {}

    #[tracing::instrument(name = "raft.read", skip_all)]
    fn read(map: &std::collections::HashMap<String, String>, key: &str) {
        let value = tracing::info_span!("raft.storage_read").in_scope(|| map.get(key).cloned());
    }
}

#[allow(dead_code, unused_imports, reason = "only compiled")]
mod names {
    use std::error::Error;
    use std::time::Duration;

    use raftlens_chart::TestChart;
    use raftlens_cluster::{
        ClusterError, TraceSet, TracedCluster, save, start, start_with_otlp, tracer,
    };
    use raftlens_core::{Client, Cluster, ClusterConfig, Config, ReadFrom, ReadMode, StoreId};
    use raftlens_graph::{DrawOptions, FlowGraph, draw};
    use raftlens_record::recorder::{Builder, DumpTo, FlightRecorder, Reason, Reasons};
    use raftlens_tracer::analysis::{Analysis, Options, analyze};
    use raftlens_tracer::format::Format;
    use raftlens_tracer::model::Span;
    use raftlens_tracer::redact::Redaction;
    use raftlens_tracer::tower::{ClientLayer, ServerLayer};
    use raftlens_tracer::{TraceContext, init};
    use raftlens_viz::call_flow;
    use tracing::level_filters::LevelFilter;
    use tracing_subscriber::Registry;

    fn store() {
        let _ = (Cluster::start, Cluster::wait_for_leaders, Cluster::client, Cluster::stop);
        let _ =
            (Cluster::delay_link, Cluster::slow_disk, Cluster::leader, Cluster::transfer_leader);
        let _ = (Cluster::stop_store, Cluster::restart_store);
        let _ = ClusterConfig::new("data", Vec::new()).with_lease(Duration::MAX);
        let _ = (Client::read, Client::write, Client::get, Client::put);
        let _ = (ReadMode::as_str, raftlens_core::Error::code);
        let _ = (TracedCluster::stop, TracedCluster::stop_and_keep);
    }

    fn analysis() {
        let _ = (Analysis::from_traces, Span::duration_ns, Redaction::apply);
        let _ = (FlowGraph::call_flow, FlowGraph::from_trace, raftlens_graph::Format::Dot);
        let _ = (raftlens_graph::Options::default(), raftlens_viz::Options::default());
    }

    fn chart() {
        use raftlens_chart::Options;

        let _ = (
            Options::memory_bytes,
            Options::exact_counts,
            Options::exit_timeout,
            Options::test_chart,
        );
        let options = Options::default().level(tracing::Level::INFO).request_span("request");
        let _ = options.chart("flow.svg").save_spans("spans.otlp.pb");
        let _ = raftlens_chart::chart_beside("flow.svg", Registry::default());
    }

    fn record(recorder: FlightRecorder) -> Result<(), Box<dyn Error>> {
        let _ =
            (FlightRecorder::dump, FlightRecorder::dump_on_panic, FlightRecorder::dump_on_signal);
        let _ = (FlightRecorder::counts, FlightRecorder::kept, FlightRecorder::kept_traces);
        let _ = (
            FlightRecorder::kept_ids_since,
            FlightRecorder::keep_traces,
            FlightRecorder::keep_all_for,
        );
        let _ = (recorder.tee(Registry::default()), recorder.beside(Registry::default()));
        let _ =
            tracing_subscriber::layer::SubscriberExt::with(Registry::default(), recorder.layer());
        let _ = (Builder::baseline_per_second, Builder::memory_bytes, Reasons::has);
        let _ = FlightRecorder::builder().request_span("request").level(LevelFilter::INFO);
        let _ = (TraceContext::of, TraceContext::continue_from);
        recorder.install(Registry::default())?;

        let exporter = init().service_name("shop").file("spans.json", Format::JaegerJson);
        let _ = exporter.recorder(FlightRecorder::builder()).install()?;
        Ok(())
    }
}
