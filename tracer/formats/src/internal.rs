//! What the other crates of raftlens share, by the module that has it. It may change in any release.

#[cfg(feature = "full")]
pub mod calendar {
    pub use crate::calendar::year_of;
}

#[cfg(feature = "full")]
pub mod delimited {
    pub use crate::delimited::{SEPARATORS, cells, row};
}

pub mod export {
    pub use crate::export::rotating_files::{
        RotatingFiles, Segment, ignore_missing, is_taken, write_partial,
    };
    pub use crate::export::write_atomically;
    pub use crate::export::{encode_otlp_protobuf, write_otlp_protobuf, write_otlp_protobuf_parts};
}

#[cfg(feature = "full")]
pub mod extensions {
    pub use crate::extensions::{Feature, Registration};
}

#[cfg(feature = "full")]
pub mod format {
    pub use crate::format::builder::parent_references::{ParentReferences, Reference, Relation};
    pub use crate::format::builder::relative_clocks::RelativeTimes;
    pub use crate::format::builder::span_parts::{new_event, new_link, new_span};
    pub use crate::format::builder::unitless_durations::{Anchor, Unitless};
    pub use crate::format::builder::{AnyMapping, Builder};
    pub use crate::format::detect::embedded::{EmbeddedJson, STORE_LOG};
    pub use crate::format::detect::{
        GENERIC, INFER, Kind, PREFIX_BYTES, TABLE, allows_inference, has_spans, known_kind,
    };
    pub use crate::format::error::UNCLOSED_SPANS;
    pub use crate::format::extension::Extension;
    pub use crate::format::fields::names::{
        ATTRIBUTES, DURATION, END, KIND, NAME, PARENT_ID, RESOURCE, RUN_ID, SCOPE, SCOPE_VERSION,
        SERVICE, SPAN_ID, SPAN_ID_ALONE, START, STATUS_MESSAGE, TRACE_ID, URL_KEYS, holds_parts,
        names_time, unit_named, unit_of_duration, unit_of_offset, unit_of_time, unit_suffix,
    };
    pub use crate::format::fields::record::{Record, RecordField, read_single};
    pub use crate::format::fields::values::{
        in_union, inside, list, parse_kind, untyped, url_path,
    };
    pub use crate::format::files::{FileList, FileSet, IN_ARCHIVE, Overlap, describe_overlaps};
    pub use crate::format::input::archive::Member;
    pub use crate::format::input::text::{TextDecoder, has_byte_order_mark};
    pub use crate::format::log_source::SkipCounts;
    pub use crate::format::node_spans::{
        EVENT, FILE, INSTANCE, KUBERNETES, MEMBER, RELEASES, TOOK, id_of, resource, shared, text,
    };
    pub use crate::format::normalized_log::NormalizedLog;
    pub use crate::format::notice_collector::{LineCounts, Meaning, Notices, abbreviate};
    pub use crate::format::parse::MAX_DEPTH;
    pub use crate::format::parse::chunk::Chunk;
    pub use crate::format::parse::ids::{bare_id, fnv1a_128, foreign_span_id, keep_foreign_ids};
    pub use crate::format::parse::keys::{key_matches, normalize_key};
    pub use crate::format::parse::loose::LenientParser;
    pub use crate::format::parse::normalize::{normalized, of_message};
    pub use crate::format::parse::scalars::{integer, text_of};
    pub use crate::format::printed_lines::{LineReader, plain};
    pub use crate::format::probe::prefix::{InputPrefix, TopKeys};
    pub use crate::format::reader::{Reader, advance_by_lines, advance_by_objects, separators};
    pub use crate::format::time::dates::{date, is_year_ambiguous, parse_date};
    pub use crate::format::time::timestamps::{
        LogTime, parse_duration, parse_time_field, parse_timestamp, split_timestamp, year_after,
    };
    pub use crate::format::time::values::{counted, duration_ns, timestamp};
    pub use crate::format::time::{FIRST_NS, LAST_NS, MAX_SPAN_NS, Unit, advice_for};
    pub use crate::format::tracing_log::json::SpanLog;
    pub use crate::format::{
        ChunkWriter, Compression, Detail, Format, FormatError, Interner, LogSource, Loss, Losses,
        Notice, Preservation, ReadReport, Warning, anomalies, count_spans, date_ns, detect,
        foreign_trace_id, losses, moment_ns, name_after_node, read, read_as, read_as_with_notices,
        read_partial, read_request, read_shown_as, read_with, read_with_notices, read_with_threads,
        remove_duplicates, split_shared_ids, stream, stream_as, stream_with, tell_nodes_apart,
        write, write_file,
    };

    pub mod enclosed {
        pub use crate::format::enclosed::{EVENT, Embedding, SCOPE, damaged, enclose, open};
    }

    pub mod node_spans {
        pub use crate::format::node_spans::number;
    }

    pub mod otlp {
        pub mod json_read {
            pub use crate::format::otlp::json_read::{OtlpJson, document};
        }
    }

    pub mod outcome {
        pub use crate::format::outcome::{
            FAULT, Outcome, RESULT, STATUS, SUCCESS, WORDS, contains_failure_word,
            ends_with_failure, from_attributes, is_failure_word, is_false_flag, is_fault,
            is_harmless, is_negative, parse_status, parse_status_word, was_not_started,
        };
    }

    pub mod scalars {
        pub use crate::format::parse::scalars::number;
    }

    pub mod tracing_log {
        pub mod text {
            pub use crate::format::tracing_log::text::{SpanTextLog, recognizes};
        }
    }

    pub mod values {
        pub use crate::format::time::values::date_ns;
    }
}

#[cfg(feature = "full")]
pub mod parents {
    pub use crate::parents::{Parents, Places, by_trace, places, truncate_to_us};
}

#[cfg(feature = "full")]
pub mod threads {
    pub use crate::threads::Background;
}
