//! The block of `docs/own-store.md` on openraft compiles.
#![allow(dead_code, reason = "only compiled")]

use std::error::Error;

use raftlens_openraft::Listener;
use raftlens_record::recorder::{DumpTo, FlightRecorder};

#[rustfmt::skip]
fn serve(id: u64, logger: tracing_subscriber::Registry) -> Result<(), Box<dyn Error>> {
    let recorder = FlightRecorder::builder().service_name(format!("store-{id}")).build();
    let listener = Listener::new(&recorder);
    listener.install(logger)?;
    tokio::spawn(listener.watch_runtime(tokio::time::sleep));
    // At the end:
    recorder.dump(&DumpTo::otlp_protobuf(format!("store-{id}.otlp.pb")))?;
    Ok(())
}
