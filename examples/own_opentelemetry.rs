//! Runs a cluster below your own `tracing-opentelemetry` layer and OTLP exporter, and slows its last reads.
//! `cargo run --example own_opentelemetry` sends to `OTEL_EXPORTER_OTLP_ENDPOINT`, or to localhost:4317.
//!
//! In a package of your own, it needs:
//!
//! ```sh
//! cargo add tokio --features macros,rt-multi-thread,time
//! cargo add tempfile tracing tracing-subscriber
//! cargo add opentelemetry@0.33 opentelemetry_sdk@0.33 tracing-opentelemetry@0.34
//! cargo add opentelemetry-otlp@0.33 --no-default-features --features grpc-tonic,trace
//! cargo add --git REPOSITORY raftlens-cluster
//! ```

use std::time::Duration;

use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::{Resource, trace::SdkTracerProvider};
use raftlens_cluster::{Cluster, ClusterConfig, ReadFrom, StoreId};
use tracing::{Instrument as _, info_span, level_filters::LevelFilter};
use tracing_subscriber::prelude::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let exporter = opentelemetry_otlp::SpanExporter::builder().with_tonic().build()?;
    let service = Resource::builder().with_service_name("shop").build();
    let provider = SdkTracerProvider::builder().with_resource(service);
    let provider = provider.with_batch_exporter(exporter).build();
    let layer = tracing_opentelemetry::layer().with_tracer(provider.tracer("shop"));
    tracing_subscriber::registry().with(layer).with(LevelFilter::INFO).init();

    // With this tracer, the context of a read reaches the Raft thread.
    let directory = tempfile::tempdir()?;
    let mut config = ClusterConfig::new(directory.path(), Vec::new());
    config.tracer = raftlens_cluster::tracer();
    let cluster = Cluster::start(config).await?;
    cluster.wait_for_leaders(Duration::from_secs(30)).await?;

    let client = cluster.client();
    for count in 0..100 {
        if count == 90 {
            cluster.delay_link(StoreId(1), StoreId(2), Duration::from_millis(400));
            cluster.delay_link(StoreId(1), StoreId(3), Duration::from_millis(400));
        }
        client.read(b"key", ReadFrom::LeaderQuorum).instrument(info_span!("checkout")).await?;
    }

    cluster.stop().await;
    Ok(provider.shutdown()?)
}
