//! The Rust names in the prose of the docs compile. `standalone/` builds their blocks.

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

    fn replay() {
        let _ = (
            raftlens_replay::scenario_of,
            raftlens_replay::predict,
            raftlens_replay::Change::parse,
        );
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
