//! What the other crates of raftlens share, by the module that has it. It may change in any release.

#[cfg(feature = "live")]
pub mod live {
    pub use crate::live::client::trace_ids;
    pub use crate::live::{
        Api, CLICKHOUSE_SCHEME, Fetched, JaegerQuery, LiveError, OtlpSender, PROMETHEUS_SCHEME,
        SCHEME, SendError, SendProgress, TEMPO_SCHEME, dump_url,
    };

    pub mod gather {
        pub use crate::live::gather::{
            Backend, GatherError, Gathered, Page, Purpose, Search, gather, whole_id,
        };
    }

    pub mod http {
        pub use crate::live::http::{Http, headers};
    }

    pub mod time {
        pub use crate::live::time::{CLOCK_TOLERANCE_NS, SECOND_NS, ns, rfc3339};
    }
}

#[cfg(any(feature = "live", feature = "receiver"))]
pub mod otlp {
    pub use crate::otlp::{
        Backoff, Batch, Destination, Encoding, ExportOutcome, Failure, MAX_BATCH_BYTES,
        MAX_RESPONSE_BYTES, NextStep, Outbox, Part, classify,
    };
}

#[cfg(feature = "receiver")]
pub mod receiver {
    pub use crate::receiver::files::is_at;
    pub use crate::receiver::sink::{
        ForwardSink, Monitor, Request, span_count, write_metric_header,
    };
    pub use crate::receiver::{
        Connections, Counts, ForwardHooks, Listen, Reason, Receiver, ReceiverError, Settings,
        Signal,
    };
}
