//! Records the `tracing` spans of a Rust program, reads traces and logs, and finds out why requests were
//! slow.
//!
//! This is one of the three parts of raftlens, beside the store (`raftlens-cluster`) and viz (`raftlens-viz`).
//! `examples/cluster_to_cause.rs` in the repository uses all three.
//!
//! [`analyze`] reads files and directories in any supported format, in bounded memory. The
//! [`Analysis`](analysis::Analysis) says where the time went and why, and displays as the report of
//! `raftlens slow`. The module [`analysis`] has all types that this takes.
//!
//! ```
//! use raftlens_tracer::analysis::{Options, analyze};
//! # let directory = tempfile::tempdir()?;
//! # let path = directory.path().join("shop.log");
//! # std::fs::write(&path, "checkout:pay: close time.busy=9ms time.idle=0ns\n\
//! #     checkout: close time.busy=10ms time.idle=0ns\n")?;
//!
//! let analysis = analyze([path], &Options::default())?;
//! println!("{analysis}");
//! # assert_eq!(analysis.report().budgets[0].time_ns, 10_000_000);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | to | use |
//! |---|---|
//! | keep slow and failed traces in production | `recorder::FlightRecorder`, a `tracing` subscriber |
//! | export every span through OpenTelemetry | `init` |
//! | mark a handoff through a queue, a callback or a message | [`TraceContext`]; [`conventions`] has the names that place a span in a chart |
//! | read and write trace files | [`mod@format`], whose readers give a [`TraceSet`](model::TraceSet) |
//! | remove secrets | [`redact`] |
//! | draw | the crate `raftlens-viz` |
//!
//! # When a span ends
//!
//! A span ends at its last exit, or at its last event if that is later. A span that was never
//! entered ends when its last handle is dropped. To measure a wait, hold the span without entering
//! it.
//!
//! # Features
//!
//! | feature | default | adds |
//! |---|---|---|
//! | `otel` | yes | recording through `tracing-opentelemetry` |
//! | `recorder` | yes | the flight recorder, which needs no OpenTelemetry |
//! | `logs` | yes | the logs of etcd, Kubernetes, TiDB, TiKV, Vault, Nomad and NATS; it links `metrics` and `vendors` too |
//! | `metrics` | yes | Prometheus metrics, which describe the nodes of `logs` |
//! | `services` | yes | findings on requests other than Raft reads and writes |
//! | `vendors` | yes | vendor formats, CSV, YAML and mappings |
//! | `simulated` | no | recording with the clock of a simulation |
//! | `tower` | no | layers for axum and tonic that propagate W3C Trace Context |
//! | `otlp`, `otlp-grpc` | no | export to a collector or Jaeger; the HTTP client more than doubles the build time |
//!
//! `backends`, `live` and `receiver` serve the `raftlens` command.
//!
//! # Guarantees
//!
//! Recording never blocks the program on a file or a receiver and never makes it fail. Data that
//! does not fit the buffers is dropped and counted (`Guard::counts`). No input makes a reader panic.

// A contrib crate registers itself, but only a crate that is named gets linked.
#[cfg(feature = "logs")]
use raftlens_logs as _;
#[cfg(feature = "services")]
use raftlens_services as _;
#[cfg(feature = "vendors")]
use raftlens_vendors as _;

pub use raftlens_analysis as analysis;
pub use raftlens_analysis::analyze;
pub use raftlens_formats as format;
pub use raftlens_formats::Threads;
pub use raftlens_model as model;
pub use raftlens_model::{conventions, redact};
#[cfg(feature = "otlp")]
pub use raftlens_record::Destination;
#[cfg(feature = "recorder")]
pub use raftlens_record::TimeSource;
#[cfg(feature = "simulated")]
pub use raftlens_record::simulated;
#[cfg(feature = "tower")]
pub use raftlens_record::tower;
#[cfg(feature = "otel")]
pub use raftlens_record::{
    Counts, ExportError, Guard, Init, InitError, MemoryHandle, init, otel_resource, span_data,
};
#[cfg(all(feature = "otel", feature = "recorder"))]
pub use raftlens_record::{InitRecorder, ToExporter, ToProcessor};
pub use raftlens_record::{TraceContext, TraceParentError};
#[cfg(feature = "recorder")]
pub use raftlens_record::{kind, recorder};

/// Compiles the example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
