//! What the other crates of raftlens share. It may change in any release.

pub mod adoption {
    pub use crate::adoption::{adopt, is_request};

    pub mod orphans {
        pub use crate::adoption::orphans::{adopt, is_of_store};
    }
}

pub mod assemble {
    pub use crate::assemble::{Assembly, HandOver, InferredParent, Place, remove_superseded};
}

pub mod client_names {
    pub use crate::client_names::{
        ClientSpanNames, STATEMENT_KEYS, derived_name, first_table, http_method,
    };
}

pub mod coverage {
    pub use crate::coverage::{Coverage, covered_ns};
}

pub mod duration {
    pub use crate::duration::{parse_duration, parse_lookback, write_duration};
}

pub mod fault {
    pub use crate::fault::{Fault, FaultKind, Parsed};
}

pub mod fingerprint {
    pub use crate::fingerprint::Fingerprinter;
}

pub mod histogram {
    pub use crate::histogram::{Histogram, nearest_rank};
}

pub mod mutex {
    pub use crate::mutex::lock;
}

pub mod open_spans {
    pub use crate::open_spans::{
        OPEN, OpenSpans, SpanIds, SpanState, UNPROVEN_CANCELLATION, Unrecorded,
    };
}

pub mod operation {
    pub use crate::operation::operation_of;
}

pub mod operation_names {
    pub use crate::operation_names::{NAMES_MAX, OperationName, has_word, is_name_of, shape};
}

pub mod order {
    pub use crate::order::compare;
}

pub mod parts {
    pub use crate::parts::{MAX_BYTES, first_part, join, split};
}

pub mod pod_names {
    pub use crate::pod_names::workload;
}

pub mod profile {
    pub use crate::profile::{
        CATEGORY, INFERRED, RUN, TASK, THREAD, inferred_link, is_inferred, is_profile, is_slice,
        join, lane_of, module_of,
    };
}

pub mod read_stages {
    pub use crate::read_stages::Stage;
}

pub mod repair {
    pub use crate::repair::{Repairs, repair, untraced_callers};
}

pub mod request_names {
    pub use crate::request_names::{METHOD_KEYS, ROUTE, ROUTE_KEYS, is_middleware_name};
}

pub mod routes {
    pub use crate::routes::{RequestCount, is_route_of, routes, shared_routes};
}

pub mod shared_ids {
    pub use crate::shared_ids::{Call, calls};
}

pub mod static_interner {
    pub use crate::static_interner::intern_static;
}

pub mod store_step {
    pub use crate::store_step::StoreStep;
}

pub mod stored_verdicts {
    pub use crate::stored_verdicts::{
        AT_FAULT, CAUSE, DETAIL, EVIDENCE, IS_SLOW, LABEL, StoredVerdict, Verdicts, extract, take,
        to_resource,
    };
}

pub mod stream_roots {
    pub use crate::stream_roots::{SESSION_NS, is_declared, is_session};
}

pub mod text {
    pub use crate::text::{byte_prefix, truncated, with_line_feeds};
}

pub mod view {
    pub use crate::view::targets::{Target, is_peer_key};
    pub use crate::view::{
        GRPC_CODES, Gap, Key, LOGGED_AUDIT_ID, LinkView, ResponseCode, Sampling, SpanSet, SpanView,
        failure_of, integer, logged_problem, longest_gap, masked_warnings, parse_integer,
    };

    pub mod polls {
        pub use crate::view::polls::{
            CANCELLED, CREATED_BEFORE, FIRST_ENTRY, LONGEST_POLL, OUTCOME, PANICKED,
            PARENT_RESUMED, Polls, SPAWNED, TASK, WAKE_UP_NS, nanoseconds, resume_limit_ns,
        };
    }

    pub mod quorum {
        pub use crate::view::quorum::{COMPLETED_BY, RecordedQuorum};
    }

    pub mod recorded {
        pub use crate::view::recorded::{
            BUSY, DROPPED_ENTRIES, DROPPED_TRACES, Dropped, IDLE, KEPT, MESSAGE_BYTES, SAMPLED,
            UNSEEN, busy_percent, bytes,
        };
    }

    pub mod store_facts {
        pub use crate::view::store_facts::{
            ELAPSED, FactKind, FactReason, StoreFact, THREAD_CPU, ThreadTimes,
        };
    }
}
