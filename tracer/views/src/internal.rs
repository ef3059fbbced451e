//! What the other crates of raftlens use of this one. It may change in any release.

pub mod incident {
    pub use crate::incident::{
        ChangeRow, Incident, IncidentList, Lane, Listed, Mark, MarkKind, Overview, OverviewPlot,
        Requests, call_time_ns, change_rows, plotted_part, summary,
    };
}

pub mod jaeger_export {
    pub use crate::jaeger_export::{JaegerExport, jaeger_export, write_file};
}

pub mod one_request {
    pub use crate::one_request::extensions::{Explained, RequestAt, ServiceExplanation};
    pub use crate::one_request::problems::{Problem, ProblemKind, failure, problems};
    pub use crate::one_request::reasons::{
        Lead, MainRequest, RequestReasons, compare_only_requests, first_failure, main_request,
        request_reasons,
    };
    pub use crate::one_request::results::{
        ComparedPart, Comparison, PartChange, TimeReason, TimeRow,
    };
    pub use crate::one_request::rows::{TimeTable, rows, sum_of_rows};
}

pub mod request_view {
    pub use crate::request_view::extensions::LogDrawing;
    pub use crate::request_view::wording::{
        NOT_SLOW, capitalized, strength, timed, trace, verdict_title,
    };
    pub use crate::request_view::{
        Activation, ActivationKind, Emphasis, LABEL_DIVISOR, Label, Lifeline, Loop, MAX_LIFELINES,
        Message, MessageKind, RequestView, TreeOptions, ViewRow,
    };
}

pub mod selection {
    pub use crate::selection::{Selected, Selection, Slow, typical_traces};
}

pub mod statement_rows {
    pub use crate::statement_rows::add_statement_rows;
}

pub mod viewer {
    pub use crate::viewer::{DisplayError, Fault, check, hide_ambiguous_links, with_links};
}

pub mod waits {
    pub use crate::waits::{Wait, attempts, median, subject, waits};
}
