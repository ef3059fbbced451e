//! What the other crates of raftlens share, by the module that has it. It may change in any release.

pub mod analysis {
    pub use crate::analysis::breakdown::{Breakdown, NodeBreakdown, SlowGroup, SlowRequest};
    pub use crate::analysis::choice::{ChosenTrace, WhyChosen};
    pub use crate::analysis::extensions::LogIntake;
    pub use crate::analysis::index::TraceSummary;
    pub use crate::analysis::missing_stages::missing_stages;
    pub use crate::analysis::pipeline::Pipeline;
    pub use crate::analysis::replay::Replayed;
    pub use crate::analysis::rounds::{Round, Rounds, is_selected, top};
    pub use crate::analysis::single_pass::{PassEnd, read_in_chunks};
    pub use crate::analysis::two_runs::{Pair, TwoRuns};
    pub use crate::analysis::{Predicate, Subject};

    pub mod backend {
        pub use crate::analysis::backend::detect;
    }
}

pub mod attribution {
    pub use crate::attribution::SpanKey;
    pub use crate::attribution::capabilities::{Capability, Coverage};
    pub use crate::attribution::critical_path::{
        CriticalPath, Step, StepKind, awaited_path, critical_path, last_end_ns, request_path,
        whole_path,
    };
    pub use crate::attribution::extensions::LogAttribution;
    pub use crate::attribution::one_way_tasks::is_one_way_task;
    pub use crate::attribution::path_breakdown::queues::{
        QueueWait, RequestSteps, budgeted_steps, late_start_ns, queue_wait,
    };
    pub use crate::attribution::path_breakdown::repair::assemble;
    pub use crate::attribution::path_breakdown::{PathBreakdown, Pause};
    pub use crate::attribution::raft::attribution::{
        Attribution, Share, attribute, is_read, is_store_span, is_store_work, is_write, reads,
        reads_and_writes,
    };
    pub use crate::attribution::raft::client_side::{BACKOFF, READ_POOL, SAFE_TS};
    pub use crate::attribution::raft::engine::EngineUse;
    pub use crate::attribution::raft::errors::STORE_DOWN;
    pub use crate::attribution::raft::facts::{
        Ack, Facts, MailboxWait, RETRIED, ReadKind, ThreadActivity,
    };
    pub use crate::attribution::raft::logged::{EVENT, Logged, LoggedWait, LoggedWaits};
    pub use crate::attribution::raft::quorum::Quorum;
    pub use crate::attribution::raft::shared_rounds::SharedRounds;
    pub use crate::attribution::raft::stages::Stages;
    pub use crate::attribution::timeline::Timelines;
    pub use crate::attribution::timeline::history::{History, Judged, PlaceHistory, Track};
    pub use crate::attribution::timeline::node_work::NodeWork;
    pub use crate::attribution::timeline::store::{Activity, ActivityKind, LONG_NS};
    pub use crate::attribution::what_if::{WhatIf, WhatIfOutcome};
}

pub mod detect {
    pub use crate::detect::extensions::{
        LogDetection, LogDetector, LogState, Search, ServiceDetection, ServiceDetector,
    };
    pub use crate::detect::paths::path_totals::PathTotals;
    pub use crate::detect::paths::workload::OperationName;
    pub use crate::detect::raft::surroundings::SpanContext;
    pub use crate::detect::raft::verdict::{ReadBaseline, explain_traced};
    pub use crate::detect::store::contrast::contrast;
    pub use crate::detect::store::judge::{Pending, ReadJudge};
    pub use crate::detect::store::read_totals::JudgedRead;
    pub use crate::detect::totals::Totals;
}

pub mod prepare {
    pub use crate::prepare::attributes::{
        AttributeIds, AttributeValue, Attributes, FAILURE, NONE, ResourceIds, WARNING, lower_bound,
    };
    pub use crate::prepare::called_systems::{CalledSystem, backend_of};
    pub use crate::prepare::inputs::directory::{Directory, files_below};
    pub use crate::prepare::inputs::origin::Origin;
    pub use crate::prepare::inputs::{
        InputNote, MAX_NAMED, Observer, Reader, describe_warning, list_names,
    };
    pub use crate::prepare::names::{component_of, label_of, service_of};
    pub use crate::prepare::period::parse_moment;
    pub use crate::prepare::request_spans::split_requests;
    pub use crate::prepare::roles::Role;
    pub use crate::prepare::trace_query::TraceQuery;
    pub use crate::prepare::wanted::{SLOWEST_PER_GROUP, TraceIds, Wanted};
    pub use crate::prepare::window::linked_traces::LinkedTracePart;
    pub use crate::prepare::window::trace_state::adjusted_count;

    pub mod clocks {
        pub use crate::prepare::clocks::{ClockPair, Clocks, correct, node_name};
    }

    pub mod defects {
        pub use crate::prepare::defects::{Defect, DefectKind, cut_off_stages, repair};
    }

    pub mod stored {
        pub use crate::prepare::stored::{
            AT_FAULT, CAUSE, CLASS, EVIDENCE, FINDING, FINDINGS, MARKER, PREFIX, REPORT, SENTENCE,
            SLOW, SOURCE, StoredReport, TAIL,
        };
    }
}

pub mod registry {
    pub use crate::registry::{Slot, registered};
}

pub mod report {
    pub use crate::report::extensions::{LogReporting, LoggedFindings, ServiceReporting};

    pub mod catalog {
        pub use crate::report::catalog::{
            Advice, Entry, entries, find, general_advice, groups, search, short_name, store, stores,
        };
    }
}

pub mod requests {
    pub use crate::requests::chain::Chain;
    pub use crate::requests::holdup::Holdup;
    pub use crate::requests::reasons::Reasons;
}

pub mod results {
    pub use crate::results::causality::{CauseTest, Outcome, Outcomes, Rejected};
    pub use crate::results::cause_table::LargestStep;
    pub use crate::results::dates::{DateStyle, is_dated, yearless_range};
    pub use crate::results::evidence::{Evidence, NodeName, resource_text};
    pub use crate::results::finding::{ChangedPart, FindingLatency, FindingTable, Window};
    pub use crate::results::label::FindingLabel;
    pub use crate::results::links::LinkSet;
    pub use crate::results::log_facts::{
        BURST_GAP_NS, Burst, LogFacts, LoggedError, SlowOperations, StepTime, dated_hull,
    };
    pub use crate::results::logs::{
        Diagnosis, DiagnosisKind, DigestTotals, Example, LogFinding, LogReport, Occurrence,
        ReadBranch, RecordKind, SlowestRequest, WarningGroup,
    };
    pub use crate::results::measured::{
        Latency, LatencyChange, MeasuredCluster, MeasuredIncident, MeasuredMember, MemberCurve,
        MemberEvents, Plot, Recency, SignalPlot, is_near,
    };
    pub use crate::results::parts::{MOST_PARTS, joined_rows, parts};
    pub use crate::results::place::list_stores;
    pub use crate::results::read_budget::{ReadBudget, ReadStage, StageTime};
    pub use crate::results::report::Scope;
    pub use crate::results::statement::{RowTime, StatementRow, StatementTimes, step_label};
    pub use crate::results::stores::{ETCD, HASHICORP, KUBERNETES, LIBRARIES, PD, TIDB, TIKV};
    pub use crate::results::wait_labels::{STORAGE_CALL, mode_label, reject_label, wait_label};

    pub mod figures {
        pub use crate::results::figures::{
            apportion, compared, count, date, dated_time_range, percent, percents, share,
            time_of_day, time_of_day_ms, time_range, whole_percent,
        };
        pub use crate::results::tables::{
            Difference, FailedCalls, GroupBy, LoggedWarning, NewError, Operation, RequestLimit,
            StateTotal,
        };
    }
}

pub mod show {
    pub use crate::show::document::figures::short_id;
    pub use crate::show::text::extensions::{LogText, ServiceText};
    pub use crate::show::text::{SCREEN_LINES, Text, is_brief_evidence};

    pub mod budget {
        pub use crate::show::text::budget::summary;
    }

    pub mod causes {
        pub use crate::show::text::causes::{BRIEF_ROWS, NOT_LOGGED, listed_waits, table};
    }

    pub mod caveats {
        pub use crate::show::text::caveats::{clock_skew, defects, gaps, repair_notes};
    }

    pub mod details {
        pub use crate::show::text::details::{
            critical_path, group_table, renamed, thresholds, what_if,
        };
    }

    pub mod document {
        pub use crate::show::document::{
            Align, Document, DocumentOptions, ExplainCommand, PIPE_WIDTH, Style, Table,
        };
    }

    pub mod findings {
        pub use crate::show::text::findings::{
            block, blocks, headline, list, remarks, sample_notes,
        };
    }

    pub mod read_modes {
        pub use crate::show::text::read_modes::add_compared;
    }

    pub mod terminal {
        pub use crate::show::document::terminal::{document, error_message, json, line};
    }
}

pub mod stats {
    pub use crate::stats::bursts::Bursts;
    pub use crate::stats::outcomes::RequestsByOutcome;
    pub use crate::stats::peaks::{Peak, Peaks};
    pub use crate::stats::regression_gate::WorseThan;
    pub use crate::stats::significance::{Distribution, ln_binomial_tail};
    pub use crate::stats::span_hash;

    pub mod periods {
        pub use crate::stats::periods::{
            Period, complement, hull, intersection, length, merge, overlap, subtract, touching,
            widened,
        };
    }
}

pub mod tuning {
    pub use crate::tuning::TUNING;
}
