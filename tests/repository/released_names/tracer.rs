//! The public API of `raftlens-tracer` at commit e835da15, generated from its rustdoc JSON.
//!
//! If this file stops compiling, so does a released program: fix the crate, not this file.

use std::cmp::Ordering;
use std::collections::{ BTreeMap, HashMap, HashSet };
use std::fmt::{ Debug, Display };
use std::fs::File;
use std::hash::Hash;
use std::io::{ BufRead, BufWriter };
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::{ Path, PathBuf };
use std::str::FromStr;
use std::time::Duration;
use raftlens_tracer::{
    Counts, Destination, ExportError, Guard, Init, InitError, InitRecorder, MemoryHandle, Threads, TimeSource,
    ToExporter, ToProcessor, TraceContext, TraceParentError
};
use raftlens_tracer::assemble::{ Assembly, HandOver, Place, SpanTree };
use raftlens_tracer::database::{ Asked, Cell, FirstLook };
use raftlens_tracer::explain::{
    Ack, Asked as ExplainAsked, Attribution, CallsBetween, Cause, Changed, ChangedPart, ClockPair, Clocks, ComparedPart,
    Comparison, CriticalPath, Difference, Doing, EngineUse, Explained, Explainer, Facts, Group, GroupBy, Held, Interval,
    Leaders, Limit, Logged, Operation, Outcome, PartChange, PathTotals, Pattern, ReadTotals, Reason, ReasonKind,
    Reasons, RequestLimit, Settings, Share, Sketch, StateTotal, Stay, Step, Surroundings, TimeReason, Told, Unfit,
    Verdict, WhatIf, WhatIfError, Worse, WorseIn, WorseThan
};
use raftlens_tracer::explain::clocks::Shifts;
use raftlens_tracer::explain::contrast::Sums;
use raftlens_tracer::explain::logged::{ LoggedWait, LoggedWaits, Logs, NodeName, Occurrence };
use raftlens_tracer::explain::verdict::Usual;
use raftlens_tracer::format::{
    Detail, Fate, Format, FormatError, Loss, Losses, Notice, OtlpLines, Packing, Position, ReadOptions, ReadReport,
    SpanStream, UnknownFormat, Warning, WriteFileError
};
use raftlens_tracer::forward::{
    CauseCount, DestinationError, ForwardCounts, ForwardError, Forwarder, Forwarding, Keep, KeepError, LetGoCount,
    Ongoing, Relay, Signal, SignalCounts, StartError
};
use raftlens_tracer::live::{
    Api, ClickHouseError, ClickHouseFetched, ClickHouseQuery, Fetched, JaegerQuery, LiveError, TempoError, TempoFetched,
    TempoMetricsError, TempoQuery
};
use raftlens_tracer::model::{
    ArcStr, Attribute, Happening, Link, Resource, Span, SpanEvent, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
    WaitState
};
use raftlens_tracer::operation_names::OperationName;
use raftlens_tracer::reader_view::ReaderView;
use raftlens_tracer::receiver::{
    Counts as ReceiverCounts, Listen, ListenError, Reason as ReceiverReason, Receiver, ReceiverError,
    Settings as ReceiverSettings
};
use raftlens_tracer::recorder::{
    Builder, DumpError, DumpTo, FlightRecorder, KeptSink, KeptTrace, Kind, Latencies, ReadContext,
    Reason as RecorderReason, Reasons as RecorderReasons, RecorderCounts, RecorderLayer, RecorderMemory, SpanGuard, Tee,
    Values
};
use raftlens_tracer::selection::{ Selected, Selection, Slow };
use raftlens_tracer::simulated::Recorder;
use raftlens_tracer::sorting::Order;
use raftlens_tracer::view::{ Gap, Key, LinkView, SpanSet, SpanView };
use raftlens_tracer::viewer::{ Fault, Parents, Unshown };

// Re-exports, and other paths to the same items.
const _: () = { use raftlens_tracer::explain::{ Happening, WaitState }; };
const _: () = { use raftlens_tracer::explain::clocks::{ ClockPair, Clocks, Interval }; };
const _: () = { use raftlens_tracer::explain::critical_path::{
    CriticalPath, Doing, Step, critical_path, last_end_ns, request_path, whole_path
}; };
const _: () = { use raftlens_tracer::explain::logged::{ Logged }; };
const _: () = { use raftlens_tracer::explain::wait_states::{ WaitState }; };
const _: () = { use raftlens_tracer::explain::attribution::{ Attribution, Share, attribute, reads }; };
const _: () = { use raftlens_tracer::explain::facts::{ Ack, Asked, Facts, Held, Stay }; };
const _: () = { use raftlens_tracer::explain::verdict::{ Verdict, judge }; };
const _: () = { use raftlens_tracer::explain::explainer::{ Explained, Explainer, Settings }; };
const _: () = { use raftlens_tracer::explain::contrast::{ Difference, contrast }; };
const _: () = { use raftlens_tracer::explain::sketch::{ Sketch }; };
const _: () = { use raftlens_tracer::explain::path_totals::{ Operation, PathTotals }; };
const _: () = { use raftlens_tracer::explain::read_totals::{ Group, GroupBy, Limit, ReadTotals, StateTotal, Told }; };
const _: () = { use raftlens_tracer::explain::what_if::{ Outcome, WhatIf, WhatIfError }; };
const _: () = { use raftlens_tracer::model::{ ArcStr }; };
const _: () = { use raftlens_tracer::model::assemble::{ Assembly, HandOver, Place, SpanTree, trees }; };
const _: () = { use raftlens_tracer::model::conventions::{
    EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE, FIELDS, FILE, FLOW, FROM, FUNCTION, LINE, LINK_KIND, OWNER, PORT,
    SERVICE_NAME, TITLE, is_of_log
}; };
const _: () = { use raftlens_tracer::model::normalize::{ golden, golden_without }; };
const _: () = { use raftlens_tracer::model::operation_names::{ ID, NAMES_MAX, OperationName, is_name_of, shape }; };
const _: () = { use raftlens_tracer::model::view::{ Gap, Key, LinkView, SpanSet, SpanView }; };
const _: () = { use raftlens_tracer::model::wait_state::{ WaitState }; };
const _: () = { use raftlens_tracer::conventions::{ is_of_log }; };
const _: () = { use raftlens_tracer::receiver::{ Signal }; };
const _: () = { use raftlens_tracer::viewer::enclosed::{ EVENT, SCOPE }; };

implements!(Counts: Copy + Debug + Default + Eq + Send + Sync);
fields!(Counts { started: u64, ended: u64, dropped: u64 });
implements!(Destination: Debug + Send + Sync);
functions!(Destination {
    find(a: Option<&str>) -> Result<Option<Destination>, InitError>;
    send(a: Destination, b: &TraceSet) -> Result<(), ExportError>;
});
implements!(ExportError: From<WriteFileError> + Send + Sync + std::error::Error);
variants!(ExportError {
    File(WriteFileError), NotDelivered { endpoint: String, spans: u64, reason: String },
    Timeout { endpoint: String, waited: Duration, spans: u64 }
});
implements!(Guard: Debug + Send + Sync);
functions!(Guard {
    set_level(a: &Guard, b: tracing::level_filters::LevelFilter);
    level(a: &Guard) -> tracing::level_filters::LevelFilter; memory(a: &Guard) -> MemoryHandle;
    counts(a: &Guard) -> Counts; flush(a: &Guard) -> Result<(), ExportError>;
    shutdown(a: Guard) -> Result<Counts, ExportError>;
});
implements!(Init: Debug + Send + Sync);
functions!(Init {
    service_name(a: Init, b: impl Into<String>) -> Init; level(a: Init, b: tracing::level_filters::LevelFilter) -> Init;
    file(a: Init, b: impl Into<PathBuf>, c: Format) -> Init; memory(a: Init) -> Init;
    most_spans(a: Init, b: usize) -> Init; otlp(a: Init, b: impl Into<String>) -> Init;
    otlp_grpc(a: Init, b: impl Into<String>) -> Init; stays_here(a: Init) -> Init;
    build(a: Init) -> Result<(impl tracing::Subscriber + for<'a> tracing_subscriber::registry::LookupSpan<'a> + Send + Sync, Guard), InitError>;
    install(a: Init) -> Result<Guard, InitError>; recorder(a: Init, b: Builder) -> InitRecorder;
});
implements!(InitError: Send + Sync + std::error::Error);
variants!(InitError { NoDestination, NoFolder(PathBuf), AlreadyInstalled, Otlp { endpoint: String, reason: String } });
implements!(InitRecorder: Debug + Send + Sync);
functions!(InitRecorder {
    build(a: InitRecorder) -> Result<(FlightRecorder, Guard), InitError>;
    install(a: InitRecorder) -> Result<(FlightRecorder, Guard), InitError>;
});
implements!(MemoryHandle: Clone + Debug + Send + Sync);
functions!(MemoryHandle {
    snapshot(a: &MemoryHandle) -> TraceSet; take(a: &MemoryHandle) -> TraceSet; len(a: &MemoryHandle) -> usize;
    is_empty(a: &MemoryHandle) -> bool; dropped(a: &MemoryHandle) -> u64;
});
implements!(Threads: Clone + Debug + Default + Send + Sync);
functions!(Threads {
    new(a: NonZeroUsize) -> Threads; available() -> Threads;
    both[A, B: Send](a: &Threads, b: impl FnOnce() -> A, c: impl Fn() -> B + Sync) -> (A, B);
});
functions!(TimeSource { now_ns[This: TimeSource](a: &This) -> u64; });
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl TimeSource for Own {
    fn now_ns(&self) -> u64 { unreachable!() }
} };
functions!(ToExporter { new[E: opentelemetry_sdk::trace::SpanExporter](a: E) -> ToExporter<E>; });
functions!(ToProcessor { new[P: opentelemetry_sdk::trace::SpanProcessor](a: P) -> ToProcessor<P>; });
implements!(TraceContext: Copy + Debug + Display + Eq + FromStr + Hash + Send + Sync);
fields!(TraceContext { trace_id: TraceId, span_id: SpanId, flags: u8 });
functions!(TraceContext {
    is_sampled(a: TraceContext) -> bool; of(a: &tracing::Span) -> Option<TraceContext>;
    link(a: &tracing::Span, b: TraceContext, c: &str); follow(a: &tracing::Span, b: TraceContext, c: &str) -> bool;
    continue_from(a: &tracing::Span, b: TraceContext) -> bool;
});
implements!(TraceParentError: Clone + Eq + Send + Sync + std::error::Error);
variants!(TraceParentError {
    Malformed(String), NotHexadecimal { byte: usize, found: char }, ForbiddenVersion, ZeroTraceId, ZeroSpanId
});
functions!(Assembly {
    new['a, S: SpanSet](a: &'a S) -> Assembly<'a, S>; traces['a, S: SpanSet](a: &Assembly<'a, S>) -> &'a S;
    find['a, S: SpanSet](a: &Assembly<'a, S>, b: TraceId, c: SpanId) -> Option<usize>;
    place['a, S: SpanSet](a: &Assembly<'a, S>, b: usize) -> Place;
    parent['a, S: SpanSet](a: &Assembly<'a, S>, b: usize) -> Option<usize>;
    children['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>, b: usize) -> &'s [usize];
    tops['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>) -> &'s [usize];
    roots['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>) -> impl Iterator<Item = usize> + 's;
    orphans['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>) -> impl Iterator<Item = usize> + 's;
    is_handed_over['a, S: SpanSet](a: &Assembly<'a, S>, b: usize) -> bool;
    followers['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>, b: usize) -> &'s [HandOver<'a>];
    follows['s, 'a, S: SpanSet](a: &'s Assembly<'a, S>, b: usize) -> &'s [HandOver<'a>];
    descendants['a, S: SpanSet](a: &Assembly<'a, S>, b: usize) -> Vec<usize>;
    trees['a, S: SpanSet](a: &Assembly<'a, S>) -> Vec<SpanTree>;
});
implements!(HandOver<'a> ['a]: Copy + Debug + Eq + Send + Sync);
fields!(HandOver for HandOver<'a> ['a] { from: usize, to: usize, kind: Option<&'a str> });
implements!(Place: Copy + Debug + Eq + Send + Sync);
variants!(Place { Root, Child(usize), Orphan, Ring });
implements!(SpanTree: Clone + Debug + Eq + Send + Sync);
fields!(SpanTree { span: usize, place: Place, children: Vec<SpanTree> });
const _: &str = raftlens_tracer::conventions::EVENT_CASE;
const _: &str = raftlens_tracer::conventions::EVENT_STRUCT;
const _: &str = raftlens_tracer::conventions::EVENT_VARIABLE;
const _: &str = raftlens_tracer::conventions::FIELDS;
const _: &str = raftlens_tracer::conventions::FILE;
const _: &str = raftlens_tracer::conventions::FLOW;
const _: &str = raftlens_tracer::conventions::FROM;
const _: &str = raftlens_tracer::conventions::FUNCTION;
const _: &str = raftlens_tracer::conventions::LINE;
const _: &str = raftlens_tracer::conventions::LINK_KIND;
const _: &str = raftlens_tracer::conventions::OWNER;
const _: &str = raftlens_tracer::conventions::PORT;
const _: &str = raftlens_tracer::conventions::SERVICE_NAME;
const _: &str = raftlens_tracer::conventions::TITLE;
implements!(Asked: Debug + Send + Sync);
fields!(Asked {
    explained: Explained, requests: u64, fetched: u64, cells: Vec<Cell>, received_bytes: u64, is_bounded: bool
} ..);
implements!(Cell: Copy + Debug + Send + Sync);
fields!(Cell { start_ns: u64, took_ns: u64, requests: u64 } ..);
implements!(FirstLook<'a> ['a]: Copy + Debug + Send + Sync);
fields!(FirstLook for FirstLook<'a> ['a] { reason: &'a Reason, fetched: u64, requests: u64 } ..);
implements!(Ack: Copy + Debug + Eq + Send + Sync);
fields!(Ack {
    store: i64, asked_ns: Option<u64>, kept_by_leader: Option<Stay>, at_voter: Option<Stay>,
    kept_by_voter: Option<Stay>, at_ns: u64, at_leader: Option<Stay>
});
functions!(Ack { stays(a: &Ack) -> impl Iterator<Item = &Stay>; });
implements!(ExplainAsked: Copy + Debug + Default + Hash + Ord + Send + Sync);
variants!(ExplainAsked { Leader, Quorum, Replica, Scan });
functions!(ExplainAsked { as_str(a: ExplainAsked) -> &'static str; });
implements!(Attribution: Clone + Debug + Eq + Send + Sync);
fields!(Attribution {
    root: usize, trace_id: TraceId, start_ns: u64, duration_ns: u64, shares: Vec<Share>, facts: Facts
});
functions!(Attribution {
    in_state_ns(a: &Attribution, b: WaitState) -> u64;
    by_state(a: &Attribution) -> impl Iterator<Item = (WaitState, u64)>; by_state_ns(a: &Attribution) -> [u64; 28];
    quorum_from_ns(a: &Attribution) -> Option<u64>; largest(a: &Attribution) -> Option<(WaitState, u64)>;
});
implements!(CallsBetween: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(CallsBetween { from: String, to: String, calls: u64 } ..);
const _: &[Cause] = Cause::ALL;
implements!(Cause: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Cause {
    EngineSnapshot, EngineBlocks, EngineTombstones, Engine, PollerBusy, DiskSync, MailboxFull, LeaseExpired,
    LeaseSuspect, NewLeader, LeaderChange, NoLeader, SplitOrMerge, QuorumNetwork, QuorumVoter, QuorumSlow,
    ApplyLagLeader, ApplyLagReplica, SnapshotInstall, HeadOfLine, ReadIndexLate, EpochChange, Deadline, RuntimeStall,
    Refused, LargeRange, ManyRevisions, Compaction, Defragmentation, Authentication, NewVoter, StoreQueue,
    AsyncSnapshot, LockWait, StoreBusy, StoreUnreachable, WriteStall, TimestampOracle, Admission, ExtensionApi,
    ForeignMember, Certificate, ClockDrift, OutOfSpace, DamagedData, Planning, Computing, SlowClient, ResourceLimit,
    LargeWrite, SlowWrite, Network, WriteConflict, StillWaits, Unknown
});
functions!(Cause { as_str(a: Cause) -> &'static str; next_step(a: Cause) -> &'static str; });
implements!(Changed: Clone + Debug + Default + Eq + Send + Sync + serde::Serialize);
fields!(Changed { since_ns: Option<u64>, until_ns: Option<u64>, parts: Vec<ChangedPart> } ..);
functions!(Changed { when(a: &Changed) -> Option<String>; });
implements!(ChangedPart: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(ChangedPart { service: String, operation: String, to: Option<String>, more_ns: u64, calls: u64 } ..);
implements!(ClockPair: Clone + Debug + Eq + Send + Sync);
fields!(ClockPair { node: String, against: String, interval: Interval, ahead_ns: Option<i64>, has_moved: bool });
implements!(Clocks: Debug + Default + Send + Sync);
functions!(Clocks {
    observe[S: SpanSet](a: &mut Clocks, b: &Assembly<'_, S>, c: impl Fn(usize) -> bool) -> Option<Shifts>;
    pairs(a: &Clocks) -> Vec<ClockPair>; has_left_out(a: &Clocks) -> bool;
});
implements!(ComparedPart: Clone + Debug + Send + Sync + serde::Serialize);
fields!(ComparedPart { change: PartChange, path: Vec<String>, calls: [u64; 2], own_ns: [u64; 2], share: f64 } ..);
implements!(Comparison: Clone + Debug + Send + Sync + serde::Serialize);
fields!(Comparison {
    duration_ns: [u64; 2], reason: String, evidence: Vec<String>, parts: Vec<ComparedPart>, attributes: Vec<String>
} ..);
implements!(CriticalPath: Clone + Debug + Eq + Send + Sync);
fields!(CriticalPath { root: usize, steps: Vec<Step> });
functions!(CriticalPath { duration_ns(a: &CriticalPath) -> u64; by_span(a: &CriticalPath) -> Vec<(usize, u64)>; });
implements!(Difference: Clone + Debug + PartialEq + Send + Sync);
fields!(Difference { what: String, share: f64, slow_with: usize, slow: usize, normal_with: usize, normal: usize });
implements!(Doing: Copy + Debug + Eq + Send + Sync);
variants!(Doing { Running, HandedOver { from: usize } });
implements!(EngineUse: Copy + Debug + Default + Eq + Send + Sync);
fields!(EngineUse {
    took_ns: u64, on_raft_thread: bool, block_reads: u64, block_read_ns: Option<u64>, tombstones: u64, keys: Option<u64>
});
implements!(Explained: Debug + Send + Sync);
fields!(Explained {
    spans: u64, sent_again: u64, reads: ReadTotals, writes: ReadTotals, paths: PathTotals, clocks: Clocks, unfit: Unfit,
    missing_carriers: u64, whole: Option<TraceSet>
});
functions!(Explained {
    explain_few(a: &mut Explained); compare_with(a: &mut Explained, b: &Explained);
    worse_than(a: &Explained, b: &Explained, c: f64) -> WorseThan; calls_between(a: &Explained) -> Vec<CallsBetween>;
});
implements!(Explainer: Send + Sync);
functions!(Explainer {
    new(a: Settings) -> Explainer; with_threads(a: Explainer, b: Threads) -> Explainer; keep_stacks(a: &mut Explainer);
    keep_requests(a: &mut Explainer); be_baseline(a: &mut Explainer); explain_only(a: &mut Explainer, b: Range<u64>);
    add(a: &mut Explainer, b: TraceSet); finish(a: Explainer) -> Explained;
});
implements!(Facts: Clone + Debug + Default + Eq + Send + Sync);
fields!(Facts {
    store: Option<i64>, region: Option<i64>, asked: ExplainAsked, mode: Option<ArcStr>, reject: Option<ArcStr>,
    role: Option<ArcStr>, stay: Option<Stay>, hop_stays: Vec<Stay>, apply_disk_ns: Option<u64>, lease: Option<ArcStr>,
    lease_remaining_ns: Option<i64>, lease_renewed_by: Option<ArcStr>, carrier: Option<(TraceId, SpanId)>,
    joined_renewal: bool, batch: usize, in_front: Option<(TraceId, SpanId)>, acks: Vec<Ack>, questions_ns: Vec<u64>,
    leader: Option<i64>, read_index: Option<i64>, applied_index: Option<i64>, engine: Option<EngineUse>,
    error: Option<ArcStr>, error_type: Option<ArcStr>, waits_in: Option<ArcStr>, last: Option<(ArcStr, Option<i64>)>,
    logged: Option<Box<Logged>>, waits: Option<Box<LoggedWaits>>, version: Option<ArcStr>
});
functions!(Facts {
    next_step(a: &Facts, b: Cause) -> &'static str; asked_leader(a: &Facts) -> bool;
    stays(a: &Facts) -> impl Iterator<Item = &Stay>;
});
implements!(Group: Clone + Debug + Default + Send + Sync);
fields!(Group { count: usize, total_ns: u64, slowest: Vec<Told> } ..);
functions!(Group {
    sentences(a: &Group) -> Vec<(&str, usize)>; places(a: &Group) -> Vec<(&str, usize)>;
    slowest_traces(a: &Group, b: usize) -> Vec<TraceId>;
});
implements!(GroupBy: Copy + Debug + Default + Eq + Send + Sync);
variants!(GroupBy { Cause, Region, Store, Mode });
implements!(Held: Copy + Debug + Eq + Send + Sync);
variants!(Held { Disk, Poller, Nobody, Unknown });
implements!(Interval: Copy + Debug + Eq + Send + Sync);
fields!(Interval { at_least_ns: Option<i64>, at_most_ns: Option<i64>, messages: u64 });
functions!(Interval { is_possible(a: &Interval) -> bool; });
implements!(Leaders: Copy + Debug + Eq + Send + Sync);
fields!(Leaders { before: Option<i64>, after: Option<i64>, gap_ns: u64, was_long: bool });
implements!(Limit: Copy + Debug + Eq + Send + Sync);
fields!(Limit { asked: ExplainAsked, reads: u64, first_ns: u64, last_ns: u64 });
implements!(Logged: Clone + Debug + Default + Eq + Send + Sync);
fields!(Logged { store: ArcStr, node: NodeName, line: i64, is_write: bool, bytes: Option<i64>, keys: Option<i64> });
implements!(Operation: Clone + Debug + Default + Send + Sync);
fields!(Operation { service: ArcStr, name: ArcStr, on_path: Sketch, spans: usize, slack: Sketch });
implements!(Outcome: Clone + Debug + Send + Sync);
fields!(Outcome { what_if: WhatIf, with: u64, before: Sketch, after: Sketch });
implements!(PartChange: Copy + Debug + Eq + Send + Sync + serde::Serialize);
variants!(PartChange { New, Missing, Both } ..);
implements!(PathTotals: Debug + Default + Send + Sync);
functions!(PathTotals {
    stacks(a: &PathTotals) -> Vec<String>; reasons(a: &PathTotals) -> &Reasons;
    renamed(a: &PathTotals) -> Vec<(&str, usize)>; durations(a: &PathTotals) -> &Sketch;
    without_root(a: &PathTotals) -> usize; outlasted(a: &PathTotals) -> (u64, u64);
    operations(a: &PathTotals) -> Vec<&Operation>; outcomes(a: &PathTotals) -> &[Outcome];
});
implements!(Pattern: Copy + Debug + Hash + Ord + Send + Sync + serde::Serialize);
variants!(Pattern {
    RepeatedCalls, Retries, OneSlowOfMany, CallsInSequence, OnTheWay, Queue, FirstCall, BetweenMessages,
    BeforeFirstCall, Standstill, HeldLock, DelayedAcknowledgement
} ..);
functions!(Pattern { as_str(a: Pattern) -> &'static str; });
implements!(ReadTotals: Debug + Default + Send + Sync);
functions!(ReadTotals {
    logs(a: &ReadTotals) -> &Logs; count(a: &ReadTotals) -> usize; failed(a: &ReadTotals) -> usize;
    judged(a: &ReadTotals) -> usize; durations(a: &ReadTotals) -> &Sketch;
    groups(a: &ReadTotals) -> Vec<(&str, &Group)>; ungrouped(a: &ReadTotals) -> usize;
    differences(a: &ReadTotals) -> Vec<Difference>; limits(a: &ReadTotals) -> impl Iterator<Item = &Limit>;
    states(a: &ReadTotals) -> Vec<StateTotal>; outcomes(a: &ReadTotals) -> &[Outcome];
});
implements!(Reason: Clone + Debug + Send + Sync + serde::Serialize);
fields!(Reason {
    kind: ReasonKind, what: String, share: f64, slow_with: u64, slow: u64, others_with: u64, others: u64,
    also: Vec<String>, sentence: String, evidence: Vec<String>, traces: Vec<String>, requests: Vec<TraceId>,
    changed: Option<Changed>
} ..);
implements!(ReasonKind: Copy + Debug + Eq + Send + Sync + serde::Serialize);
variants!(ReasonKind { Attribute, Pattern(Pattern), SlowOperation, OtherCalls, Failures, Changed } ..);
functions!(ReasonKind { as_str(a: ReasonKind) -> &'static str; });
implements!(Reasons: Clone + Debug + Default + Send + Sync + serde::Serialize);
fields!(Reasons {
    requests: u64, slow: u64, limits: Vec<RequestLimit>, reasons: Vec<Reason>, slow_requests: Vec<TraceId>
} ..);
implements!(RequestLimit: Clone + Debug + Send + Sync + serde::Serialize);
fields!(RequestLimit { operation: String, requests: u64, slow: u64, limit_ns: u64, median_ns: u64 } ..);
implements!(Settings: Clone + Debug + Default + Send + Sync);
fields!(Settings {
    window_bytes: usize, threshold_ns: Option<u64>, group_by: GroupBy, keep: usize, what_if: Vec<WhatIf>
});
implements!(Share: Copy + Debug + Eq + Send + Sync);
fields!(Share { state: WaitState, from_ns: u64, to_ns: u64 });
implements!(Sketch: Clone + Debug + Default + Eq + Send + Sync);
functions!(Sketch {
    add(a: &mut Sketch, b: u64); merge(a: &mut Sketch, b: &Sketch); count(a: &Sketch) -> u64;
    sum_ns(a: &Sketch) -> u128; most_ns(a: &Sketch) -> u64; quantile_ns(a: &Sketch, b: f64) -> Option<u64>;
});
implements!(StateTotal: Clone + Debug + Send + Sync);
fields!(StateTotal { state: WaitState, times: Sketch });
implements!(Stay: Copy + Debug + Default + Eq + Send + Sync);
fields!(Stay {
    store: Option<i64>, wait_ns: u64, disk_ns: Option<u64>, poller_ns: Option<u64>, region: Option<i64>,
    with_sender: bool
});
functions!(Stay { largest(a: &Stay) -> (Held, u64); });
implements!(Step: Copy + Debug + Eq + Send + Sync);
fields!(Step { span: usize, from_ns: u64, to_ns: u64, doing: Doing });
functions!(Step { duration_ns(a: &Step) -> u64; });
implements!(Surroundings: Clone + Debug + Default + Eq + Send + Sync);
functions!(Surroundings {
    of['a](a: impl IntoIterator<Item = &'a Attribution>) -> Surroundings;
    leaders(a: &Surroundings, b: i64, c: u64) -> Leaders;
    is_slow_way(a: &Surroundings, b: (i64, i64), c: Range<u64>) -> bool;
    slow_way_of(a: &Surroundings, b: i64, c: &Range<u64>) -> Option<(i64, i64)>;
});
implements!(TimeReason: Clone + Debug + Send + Sync + serde::Serialize);
fields!(TimeReason {
    kind: ReasonKind, what: String, span: usize, ns: u64, share: f64, sentence: String, evidence: Vec<String>
} ..);
implements!(Told: Clone + Debug + Send + Sync);
fields!(Told { read: Attribution, verdict: Verdict });
functions!(Told { next_step(a: &Told) -> &'static str; });
implements!(Unfit: Copy + Debug + Default + Eq + Send + Sync);
fields!(Unfit { late_spans: u64, cut_traces: u64, left_out_spans: u64 });
implements!(Verdict: Clone + Debug + Eq + Send + Sync);
fields!(Verdict { cause: Cause, state: Option<WaitState>, state_ns: u64, sentence: String, evidence: Vec<String> });
implements!(WhatIf: Clone + Debug + Display + FromStr + PartialEq + Send + Sync);
fields!(WhatIf { name: String } ..);
functions!(WhatIf { change_ns(a: &WhatIf, b: u64) -> i128; is_of(a: &WhatIf, b: &str) -> bool; });
implements!(WhatIfError: Clone + Eq + Send + Sync + std::error::Error);
implements!(Worse: Clone + Debug + Display + PartialEq + Send + Sync);
fields!(Worse { requests: String, what: WorseIn, count_before: u64, count: u64 } ..);
implements!(WorseIn: Copy + Debug + PartialEq + Send + Sync);
variants!(WorseIn {
    Median { before_ns: u64, now_ns: u64 }, Slowest { before_ns: u64, now_ns: u64 }, Failures { before: f64, now: f64 }
} ..);
implements!(WorseThan: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(WorseThan { compared: usize, worse: Vec<Worse> } ..);
implements!(Shifts: Debug + Send + Sync);
functions!(Shifts { apply(a: &Shifts, b: &mut TraceSet); });
implements!(Sums: Clone + Debug + Default + Send + Sync);
functions!(Sums { add(a: &mut Sums, b: &Attribution); count(a: &Sums) -> usize; });
implements!(LoggedWait: Clone + Debug + Eq + Send + Sync);
fields!(LoggedWait {
    step: ArcStr, state: WaitState, from_ns: u64, ns: u64, store: ArcStr, region: Option<i64>, line: i64, says: ArcStr
});
implements!(LoggedWaits: Clone + Debug + Default + Eq + Send + Sync);
fields!(LoggedWaits {
    longest: Vec<LoggedWait>, keys: i64, versions: i64, tombstones: i64, written_keys: i64, plan: ArcStr
});
implements!(Logs: Clone + Debug + Default + Eq + Send + Sync);
functions!(Logs {
    of(a: &TraceSet) -> Logs; measured_lines(a: &Logs) -> Vec<String>; is_empty(a: &Logs) -> bool;
    nodes(a: &Logs) -> impl Iterator<Item = &NodeName>; clock_lines(a: &Logs) -> Vec<String>;
    occurrences(a: &Logs) -> Vec<Occurrence>;
});
implements!(NodeName: Clone + Debug + Default + Hash + Ord + Send + Sync);
fields!(NodeName { name: ArcStr, file: ArcStr });
implements!(Occurrence: Clone + Debug + Eq + Send + Sync);
fields!(Occurrence {
    node: NodeName, what: Happening, count: usize, longest_ns: Option<u64>, place: String, next: Option<&'static str>
} ..);
implements!(Usual: Clone + Debug + Default + Eq + Send + Sync);
fields!(Usual { quorum_ns: Option<u64>, answered_ns: BTreeMap<ExplainAsked, u64>, around: Surroundings });
functions!(Usual { of(a: &[Attribution]) -> Usual; with_logs(a: Usual, b: Logs) -> Usual; });
const _: [Detail; 9] = Detail::ALL;
implements!(Detail: Copy + Debug + Eq + Hash + Send + Sync);
variants!(Detail {
    UnusedResources, SpansWithoutId, LinksWithoutId, EmptyServices, Nanoseconds, BackwardSpans, LinkDetails,
    LinksElsewhere, NestedValues
});
functions!(Detail {
    fate(a: Detail, b: Format) -> Fate; count(a: Detail, b: &TraceSet) -> usize; name(a: Detail) -> &'static str;
});
implements!(Fate: Copy + Debug + Display + Eq + Send + Sync);
variants!(Fate { Kept, OwnTags, Lost });
const _: [Format; 6] = Format::ALL;
implements!(Format: Copy + Debug + Display + FromStr + Hash + Ord + Send + Sync);
variants!(Format { OtlpJsonLines, OtlpJson, OtlpProtobuf, JaegerJson, ChromeJson, ZipkinJson });
functions!(Format {
    name(a: Format) -> &'static str; extension(a: Format) -> &'static str; of_path(a: &Path) -> Option<Format>;
    is_written(a: Format) -> bool;
});
implements!(FormatError: Send + Sync + std::error::Error);
variants!(FormatError {
    Io(std::io::Error), Empty, Unknown { found: String }, Unsupported { dialect: &'static str, advice: &'static str },
    Cut { format: Format, position: Position, whole_spans: usize },
    Syntax { format: Format, position: Position, whole_spans: usize, reason: String },
    Invalid { format: Format, position: Position, whole_spans: usize, reason: String },
    TooLarge { format: Format, position: Position, limit: usize, whole_spans: usize },
    UnpacksToTooMuch { packing: Packing, limit: u64, whole_spans: usize },
    Damaged { packing: Packing, position: Position, whole_spans: usize, reason: String },
    LineTooLong { line: usize, limit: usize, whole_spans: usize }
});
functions!(FormatError { whole_spans(a: &FormatError) -> usize; });
implements!(Loss: Copy + Debug + Display + Eq + Send + Sync);
fields!(Loss { detail: Detail, count: usize });
implements!(Losses: Clone + Debug + Default + Display + Eq + Send + Sync);
fields!(Losses { lost: Vec<Loss>, own_tags: Vec<Loss> });
functions!(Losses { is_none(a: &Losses) -> bool; });
implements!(Notice: Clone + Debug + Display + Eq + Send + Sync);
variants!(Notice {
    WithoutId(usize), SentAgain(usize), OtherSignals(usize), NoSpans(usize), WithoutUnit(usize),
    UnitSettled { spans: usize, unit: &'static str }, WithoutTimes(usize), WithoutStart(usize), WithoutTrace(usize),
    NotUtf8(usize), StartsInTurn(usize), TimesLeftOut(usize), WithoutCallers(usize), WithoutName(usize),
    Inferred { spans: usize, fields: Vec<(String, &'static str)> },
    FieldTaken { spans: usize, field: String, meaning: &'static str },
    FieldPassedOver { spans: usize, field: String, meaning: &'static str }
} ..);
functions!(OtlpLines {
    new[R: BufRead](a: R) -> OtlpLines<R>; most_line_bytes[R: BufRead](a: OtlpLines<R>, b: usize) -> OtlpLines<R>;
});
implements!(Packing: Copy + Debug + Display + Eq + Send + Sync);
variants!(Packing { Gzip, Zstd });
implements!(Position: Copy + Debug + Display + Eq + Send + Sync);
fields!(Position { byte: usize, line: usize, column: usize, is_unpacked: bool });
implements!(ReadOptions: Copy + Debug + Default + Eq + Send + Sync);
fields!(ReadOptions { batch_spans: usize, most_item_bytes: usize, most_unpacked_bytes: u64 });
implements!(ReadReport: Debug + Send + Sync);
fields!(ReadReport { traces: TraceSet, format: Option<Format>, warnings: Vec<Warning>, error: Option<FormatError> });
functions!(SpanStream {
    is_inferred[R: BufRead](a: &SpanStream<R>) -> bool;
    with_threads[R: BufRead](a: SpanStream<R>, b: Threads) -> SpanStream<R>;
    format[R: BufRead](a: &SpanStream<R>) -> Format; packing[R: BufRead](a: &SpanStream<R>) -> Option<Packing>;
    bytes_read[R: BufRead](a: &SpanStream<R>) -> usize; kind[R: BufRead](a: &SpanStream<R>) -> &'static str;
    notices[R: BufRead](a: &SpanStream<R>) -> Vec<Notice>; warnings[R: BufRead](a: &SpanStream<R>) -> Vec<Warning>;
});
implements!(UnknownFormat: Send + Sync + std::error::Error);
fields!(UnknownFormat { 0: String });
implements!(Warning: Copy + Debug + Display + Eq + Send + Sync);
variants!(Warning {
    NoSpans, WithoutParent(usize), Duplicates(usize), EndBeforeStart(usize), Incomplete(usize), MappedIds(usize),
    LostScopeAttributes(usize), NotCarriedOver(usize), NeverEnded(usize), NeverBegun(usize), OutOfOrder(usize),
    Overlapping(usize), LooseEvents(usize), LooseFlows(usize), WithoutTime(usize), OutOfRange(usize), SharedIds(usize)
});
functions!(Warning { count(a: &Warning) -> usize; });
implements!(WriteFileError: Send + Sync + std::error::Error);
fields!(WriteFileError { path: PathBuf, source: std::io::Error });
const _: &str = raftlens_tracer::format::enclosed::EVENT;
const _: &str = raftlens_tracer::format::enclosed::SCOPE;
implements!(CauseCount: Clone + Debug + Ord + Send + Sync);
fields!(CauseCount { verdict: &'static str, operation: String, cause: String, requests: u64 } ..);
implements!(DestinationError: Send + Sync + std::error::Error);
fields!(DestinationError { text: String, reason: String });
implements!(ForwardCounts: Clone + Debug + Default + Eq + Send + Sync);
fields!(ForwardCounts {
    signals: BTreeMap<Signal, SignalCounts>, causes: Vec<CauseCount>, ongoing: Vec<Ongoing>, let_go: Vec<LetGoCount>
} ..);
implements!(ForwardError: From<DestinationError> + Send + Sync + std::error::Error);
variants!(ForwardError {
    Nowhere, Destination(DestinationError), Itself(String), QueueInUse(PathBuf),
    Queue { path: PathBuf, source: std::io::Error }
} ..);
implements!(Forwarder: Debug + Send + Sync);
functions!(Forwarder {
    place(a: &Forwarder) -> &str; counts(a: &Forwarder) -> ForwardCounts;
    stop(a: Forwarder) -> impl Future<Output = ForwardCounts>;
});
implements!(Forwarding: Clone + Debug + Send + Sync);
fields!(Forwarding {
    to: Option<String>, queue: PathBuf, most_queue_bytes: u64, explains: bool, settle: Duration, keep: Option<Keep>,
    is_recorded: bool
} ..);
functions!(Forwarding { new(a: impl Into<PathBuf>) -> Forwarding; });
implements!(Keep: Copy + Debug + Display + FromStr + PartialEq + Send + Sync);
fields!(Keep { slow: bool, failed: bool, others: f64 } ..);
implements!(KeepError: Send + Sync + std::error::Error);
fields!(KeepError { 0: String });
implements!(LetGoCount: Clone + Debug + Ord + Send + Sync);
fields!(LetGoCount { operation: String, requests: u64 } ..);
implements!(Ongoing: Clone + Debug + Eq + Send + Sync);
fields!(Ongoing { cause: String, sentence: String, since_ns: u64 } ..);
implements!(Relay: Debug + Send + Sync);
fields!(Relay { receiver: Receiver, forwarder: Forwarder } ..);
functions!(Relay {
    start(a: ReceiverSettings, b: Forwarding) -> impl Future<Output = Result<Relay, StartError>>;
    stop(a: Relay) -> impl Future<Output = Result<(ReceiverCounts, ForwardCounts), ReceiverError>>;
});
const _: [Signal; 4] = Signal::ALL;
implements!(Signal: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Signal { Traces, Metrics, Logs, Profiles } ..);
functions!(Signal { name(a: Signal) -> &'static str; });
implements!(SignalCounts: Clone + Debug + Default + Eq + Send + Sync);
fields!(SignalCounts {
    requests: u64, spans: u64, rejected_spans: u64, refused_requests: u64, refused_spans: u64, retries: u64,
    waiting_spans: u64, waiting_bytes: u64, damaged_bytes: u64, stopped_by: Option<String>, last_refusal: Option<String>
} ..);
implements!(StartError: From<ForwardError> + From<ReceiverError> + Send + Sync + std::error::Error);
variants!(StartError { Receive(ReceiverError), Forward(ForwardError) } ..);
const _: () = { use raftlens_tracer::kind; };
implements!(Api: Copy + Debug + Display + Eq + Send + Sync);
variants!(Api { V3, Legacy });
const _: &str = raftlens_tracer::live::CLICKHOUSE_SCHEME;
implements!(ClickHouseError: Send + Sync + std::error::Error);
variants!(ClickHouseError {
    Address(String), Variable(String), Unreachable { address: String, reason: String },
    Timeout { address: String, waited: Duration }, Refused { code: u32, message: String }, Answer(String),
    NoSpans(String)
} ..);
implements!(ClickHouseFetched: Debug + Send + Sync);
fields!(ClickHouseFetched { report: ReadReport, of_requests: Option<u64> } ..);
implements!(ClickHouseQuery: Clone + Debug + Display + FromStr + PartialEq + Send + Sync);
functions!(ClickHouseQuery {
    beginning(a: &ClickHouseQuery, b: &str) -> ClickHouseQuery; slowest(a: &ClickHouseQuery) -> ClickHouseQuery;
    fetch(a: &ClickHouseQuery) -> Result<ClickHouseFetched, ClickHouseError>;
    queries(a: &ClickHouseQuery) -> Result<Vec<String>, ClickHouseError>;
});
implements!(Fetched: Debug + Send + Sync);
fields!(Fetched { report: ReadReport, api: Api, is_limit_reached: bool });
implements!(JaegerQuery: Clone + Debug + Display + FromStr + PartialEq + Send + Sync);
functions!(JaegerQuery {
    fetch(a: &JaegerQuery) -> Result<Fetched, LiveError>; faster(a: &JaegerQuery) -> Option<JaegerQuery>;
    limit(a: &JaegerQuery) -> u32; trace_ids(a: &JaegerQuery) -> &[TraceId];
});
implements!(LiveError: Send + Sync + std::error::Error);
variants!(LiveError {
    Address { address: String, reason: String }, UnknownParameter { name: String },
    BadParameter { name: &'static str, value: String, reason: String }, NoService { services: Vec<String> },
    UnknownService { service: String, services: Vec<String> }, NoTraces { query: String },
    Unreachable { address: String, reason: String }, Timeout { address: String, waited: Duration },
    Status { url: String, status: u16, body: String }, NotJaeger { url: String, found: String },
    Format { url: String, source: Box<FormatError> }
});
const _: &str = raftlens_tracer::live::SCHEME;
const _: &str = raftlens_tracer::live::TEMPO_SCHEME;
implements!(TempoError: From<FormatError> + Send + Sync + std::error::Error);
variants!(TempoError {
    Address(String), Headers, Unreachable { address: String, reason: String }, Status { status: u16, body: String },
    NoTraces(String), Format(FormatError)
});
implements!(TempoFetched: Debug + Send + Sync);
fields!(TempoFetched { report: ReadReport, missing: Vec<String>, is_limit_reached: bool } ..);
implements!(TempoMetricsError: From<TempoError> + From<serde_json::Error> + Send + Sync + std::error::Error);
variants!(TempoMetricsError {
    Absent, TooLong(String), Partial, Mismatch, Answer(serde_json::Error), Failed(TempoError)
} ..);
implements!(TempoQuery: Clone + Debug + FromStr + PartialEq + Send + Sync);
functions!(TempoQuery {
    faster(a: &TempoQuery) -> Option<TempoQuery>; of_trace(a: &TempoQuery, b: TraceId) -> TempoQuery;
    limit(a: &TempoQuery) -> usize; fetch(a: &TempoQuery) -> Result<ReadReport, TempoError>;
    fetch_told(a: &TempoQuery) -> Result<TempoFetched, TempoError>;
});
implements!(Attribute: Clone + Debug + PartialEq + Send + Sync);
fields!(Attribute { key: ArcStr, value: Value });
const _: &[Happening] = Happening::ALL;
implements!(Happening: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Happening {
    Log, SlowSync, SlowApply, LateHeartbeat, NewLeader, LostLeader, Election, LostQuorum, LostPeer, FullBuffer,
    ClockDrift, ReadIndexRetried, ReadIndexStale, ReadIndexTimedOut, HigherTerm, NoLeader, MemberAdded, PeerActive,
    OutOfSpace, Measured, Compaction, CompactionFailed, WritesRefused, QueryTimedOut, DefragmentationBegan,
    Defragmentation, PasswordCheck, SnapshotReceived, SnapshotBegan, SnapshotApplied, LeaderTransfer, RoleChange,
    NotLeader, SlowRaftThread, Busy, WriteStall, UnavailableRegion, SlowTimestamp, PeerBusy, FellBehind, ForeignMember,
    BadCertificate, DamagedData, StoreUnreachable, WebhookFailed, ExtensionFailed, HeldBack, LeaseLost, Started, Stopped
});
functions!(Happening {
    as_str(a: Happening) -> &'static str; of(a: &str) -> Option<Happening>; comes_often(a: Happening) -> bool;
});
implements!(Link: Clone + Debug + PartialEq + Send + Sync);
fields!(Link {
    trace_id: TraceId, span_id: SpanId, trace_state: ArcStr, attributes: Vec<Attribute>, dropped_attributes: u32,
    flags: u32
});
implements!(Resource: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(Resource { attributes: Vec<Attribute> });
functions!(Resource { service_name(a: &Resource) -> Option<&str>; });
implements!(Span: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(Span {
    trace_id: TraceId, span_id: SpanId, parent_span_id: Option<SpanId>, trace_state: ArcStr, flags: u32, name: ArcStr,
    kind: SpanKind, start_ns: u64, end_ns: u64, resource: u32, scope_name: ArcStr, scope_version: ArcStr,
    attributes: Vec<Attribute>, dropped_attributes: u32, events: Vec<SpanEvent>, dropped_events: u32, links: Vec<Link>,
    dropped_links: u32, status: Status
});
functions!(Span {
    attribute['s](a: &'s Span, b: &str) -> Option<&'s Value>; text['s](a: &'s Span, b: &str) -> Option<&'s str>;
    duration_ns(a: &Span) -> u64;
});
implements!(SpanEvent: Clone + Debug + PartialEq + Send + Sync);
fields!(SpanEvent { time_ns: u64, name: ArcStr, attributes: Vec<Attribute>, dropped_attributes: u32 });
implements!(SpanId: Copy + Debug + Default + Display + Hash + Ord + Send + Sync);
fields!(SpanId { 0: u64 });
implements!(SpanKind: Copy + Debug + Default + Eq + Send + Sync);
variants!(SpanKind { Unspecified, Internal, Server, Client, Producer, Consumer });
implements!(Status: Clone + Debug + Default + Eq + Send + Sync);
variants!(Status { Unset, Ok, Error(ArcStr) });
implements!(TraceId: Copy + Debug + Default + Display + Hash + Ord + Send + Sync);
fields!(TraceId { 0: u128 });
implements!(TraceSet: Clone + Debug + Default + PartialEq + Send + SpanSet + Sync);
fields!(TraceSet { resources: Vec<Resource>, spans: Vec<Span> });
functions!(TraceSet { append(a: &mut TraceSet, b: TraceSet); });
implements!(Value: Clone + Debug + From<Vec<Attribute>> + From<Vec<Value>> + From<Vec<u8>> + PartialEq + Send + Sync);
variants!(Value {
    Str(ArcStr), Bool(bool), Int(i64), Double(f64), Bytes(Box<Vec<u8>>), Array(Box<Vec<Value>>),
    Map(Box<Vec<Attribute>>)
});
functions!(Value { as_str(a: &Value) -> Option<&str>; as_int(a: &Value) -> Option<i64>; });
const _: &[WaitState] = WaitState::ALL;
implements!(WaitState: Copy + Debug + Display + Hash + Ord + Send + Sync);
variants!(WaitState {
    LocalReader, EngineSnapshot, EngineRead, Mailbox, PollBatch, Propose, AskLeader, HopMailbox, Quorum, Agreement,
    LeaderAnswer, ApplyLag, Install, HeadOfLine, Answer, Wake, Queue, AsyncSnapshot, RaftLog, Applying, Lock, Backoff,
    Timestamp, Planning, Admission, Client, NoAnswer, Unattributed
});
functions!(WaitState { as_str(a: WaitState) -> &'static str; shown_by(a: WaitState) -> &'static str; });
const _: &str = raftlens_tracer::operation_names::ID;
const _: usize = raftlens_tracer::operation_names::NAMES_MAX;
implements!(OperationName: Clone + Debug + Send + Sync);
functions!(OperationName {
    new(a: ArcStr) -> OperationName; add(a: &mut OperationName, b: &str) -> bool; as_str(a: &OperationName) -> &ArcStr;
    names(a: &OperationName) -> usize;
});
implements!(ReaderView: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(ReaderView { traces: TraceSet, reads: usize, requests: usize, recorded_spans: usize });
functions!(ReaderView { without_background(a: ReaderView) -> ReaderView; });
implements!(ReceiverCounts: Clone + Debug + Default + Eq + Send + Sync);
fields!(ReceiverCounts {
    requests: u64, spans: u64, rejected_spans: u64, bytes: u64, refused: Vec<(ReceiverReason, u64)>,
    files: Vec<PathBuf>, last_fault: Option<String>
});
functions!(ReceiverCounts { refused_total(a: &ReceiverCounts) -> u64; });
implements!(Listen: Copy + Debug + Eq + FromStr + Send + Sync);
fields!(Listen { grpc: Option<SocketAddr>, http: Option<SocketAddr> });
implements!(ListenError: Send + Sync + std::error::Error);
fields!(ListenError { text: String, reason: String });
const _: [ReceiverReason; 8] = ReceiverReason::ALL;
implements!(ReceiverReason: Copy + Debug + Display + Hash + Ord + Send + Sync);
variants!(ReceiverReason { Malformed, ContentType, Encoding, TooLarge, NotTraces, Incomplete, Overloaded, NotWritten });
functions!(ReceiverReason { name(a: ReceiverReason) -> &'static str; });
implements!(Receiver: Debug + Send + Sync);
functions!(Receiver {
    start(a: ReceiverSettings) -> impl Future<Output = Result<Receiver, ReceiverError>>;
    grpc(a: &Receiver) -> Option<SocketAddr>; http(a: &Receiver) -> Option<SocketAddr>;
    continued_bytes(a: &Receiver) -> Option<u64>; counts(a: &Receiver) -> ReceiverCounts;
    tls_greetings(a: &Receiver) -> u64; finished(a: &Receiver) -> impl Future<Output = ()>;
    stop(a: Receiver) -> impl Future<Output = Result<ReceiverCounts, ReceiverError>>;
});
implements!(ReceiverError: Send + Sync + std::error::Error);
variants!(ReceiverError {
    PortTaken { address: SocketAddr }, Listen { address: SocketAddr, source: std::io::Error }, OutputExists(PathBuf),
    OutputInUse(PathBuf), OutputLeft(PathBuf), Output { path: PathBuf, source: std::io::Error }, WriterEnded
});
implements!(ReceiverSettings: Clone + Debug + Send + Sync);
fields!(ReceiverSettings {
    listen: Listen, output: PathBuf, rotate_bytes: Option<u64>, rotate_after: Option<Duration>,
    most_files: Option<usize>, is_synced: bool, most_spans: Option<u64>, most_request_bytes: usize,
    most_waiting_bytes: usize, patience: Duration
});
functions!(ReceiverSettings { new(a: Listen, b: impl Into<PathBuf>) -> ReceiverSettings; });
implements!(Builder: Debug + Default + Send + Sync);
functions!(Builder {
    memory_bytes(a: Builder, b: usize) -> Builder; most_blocks_per_trace(a: Builder, b: usize) -> Builder;
    service_name(a: Builder, b: impl Into<String>) -> Builder; resource(a: Builder, b: &str, c: Value) -> Builder;
    keep_slower_than(a: Builder, b: impl Into<String>, c: Duration) -> Builder;
    keep_all_slower_than(a: Builder, b: Duration) -> Builder;
    keep_beyond_percentile(a: Builder, b: f64, c: f64) -> Builder; no_percentile(a: Builder) -> Builder;
    keep_stages_beyond_percentile(a: Builder, b: f64, c: f64) -> Builder; keep_errors(a: Builder, b: bool) -> Builder;
    flag_on(a: Builder, b: impl Into<String>) -> Builder; normal_per_second(a: Builder, b: u32) -> Builder;
    quota_per_second(a: Builder, b: RecorderReason, c: Option<u32>) -> Builder;
    show_open_after(a: Builder, b: Option<Duration>) -> Builder;
    level(a: Builder, b: tracing::level_filters::LevelFilter) -> Builder;
    filter(a: Builder, b: impl Fn(&tracing::Metadata<'_>) -> bool + Send + Sync + 'static) -> Builder;
    time(a: Builder, b: impl TimeSource) -> Builder; seed(a: Builder, b: u64) -> Builder;
    poll_every(a: Builder, b: Option<Duration>) -> Builder; build(a: Builder) -> FlightRecorder;
});
implements!(DumpError: Send + Sync + std::error::Error);
variants!(DumpError { Signal { signal: i32, source: std::io::Error } });
implements!(DumpTo: Clone + Debug + Send + Sync);
fields!(DumpTo { path: PathBuf, format: Format });
implements!(FlightRecorder: Clone + Debug + Send + Sync + tracing::Subscriber);
functions!(FlightRecorder {
    dump(a: &FlightRecorder, b: &DumpTo) -> Result<(), WriteFileError>; dump_on_panic(a: &FlightRecorder, b: DumpTo);
    dump_on_signal(a: &FlightRecorder, b: i32, c: DumpTo) -> Result<(), DumpError>;
    start['s](a: &'s FlightRecorder, b: &'static Kind, c: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>) -> SpanGuard<'s>;
    start_under['s](a: &'s FlightRecorder, b: ReadContext, c: &'static Kind, d: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>) -> SpanGuard<'s>;
    layer[S](a: &FlightRecorder) -> RecorderLayer<S> where [S: tracing::Subscriber + for<'a> tracing_subscriber::registry::LookupSpan<'a>];
    tee[S: tracing::Subscriber](a: &FlightRecorder, b: S) -> Tee<S>; builder() -> Builder;
    kept(a: &FlightRecorder) -> TraceSet; kept_traces(a: &FlightRecorder) -> Vec<KeptTrace>;
    take_kept(a: &FlightRecorder) -> TraceSet; open_traces(a: &FlightRecorder, b: Duration) -> TraceSet;
    poll(a: &FlightRecorder); flush(a: &FlightRecorder); add_sink(a: &FlightRecorder, b: impl KeptSink);
    counts(a: &FlightRecorder) -> RecorderCounts; latencies(a: &FlightRecorder) -> Vec<Latencies>;
    keep(a: &FlightRecorder, b: &tracing::Span) -> bool; keep_all_for(a: &FlightRecorder, b: Duration);
    set_level(a: &FlightRecorder, b: tracing::level_filters::LevelFilter);
    level(a: &FlightRecorder) -> tracing::level_filters::LevelFilter; memory(a: &FlightRecorder) -> RecorderMemory;
});
functions!(KeptSink { accept[This: KeptSink](a: &mut This, b: &TraceSet); flush[This: KeptSink](a: &mut This); });
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl KeptSink for Own {
    fn accept(&mut self, _: &TraceSet) { unreachable!() }
} };
implements!(KeptTrace: Clone + Debug + Send + Sync);
fields!(KeptTrace { reasons: RecorderReasons, spans: Vec<Span> });
implements!(Kind: Debug + Send + Sync);
functions!(Kind {
    new(a: &'static str, b: &'static [&'static str], c: &'static str, d: &'static str, e: u32) -> Kind;
    name(a: &Kind) -> &'static str;
});
implements!(Latencies: Clone + Debug + Eq + Send + Sync);
fields!(Latencies {
    name: &'static str, target: &'static str, count: u64, p50_ns: u64, p90_ns: u64, p99_ns: u64, p999_ns: u64,
    most_ns: u64, buckets: Vec<(u64, u64)>
});
implements!(ReadContext: Copy + Debug + Eq + Send + Sync);
const _: [RecorderReason; 9] = RecorderReason::ALL;
implements!(RecorderReason: Copy + Debug + Display + Hash + Ord + Send + Sync);
variants!(RecorderReason { Manual, Error, Flagged, Stage, Slow, Percentile, Linked, Baseline, Open });
functions!(RecorderReason { name(a: RecorderReason) -> &'static str; });
implements!(RecorderReasons: Copy + Debug + Default + Display + Eq + Send + Sync);
functions!(RecorderReasons {
    is_empty(a: RecorderReasons) -> bool; has(a: RecorderReasons, b: RecorderReason) -> bool;
    iter(a: RecorderReasons) -> impl Iterator<Item = RecorderReason>;
});
implements!(RecorderCounts: Clone + Debug + Default + Eq + Send + Sync);
fields!(RecorderCounts {
    traces: u64, kept: Vec<(RecorderReason, u64)>, over_quota: Vec<(RecorderReason, u64)>, traces_without_room: u64,
    spans_without_room: u64, spans_in_full_traces: u64, spans_too_late: u64, entries_lost: u64, uncounted_spans: u64,
    kept_without_room: u64, evicted: u64
});
functions!(RecorderCounts { kept_for(a: &RecorderCounts, b: RecorderReason) -> u64; lost(a: &RecorderCounts) -> u64; });
implements!(RecorderMemory: Copy + Debug + Eq + Send + Sync);
fields!(RecorderMemory {
    blocks_bytes: usize, blocks_in_use: usize, blocks: usize, kept_bytes: usize, histogram_bytes: usize
});
implements!(SpanGuard<'a> ['a]: Debug + Send + Sync);
functions!(SpanGuard {
    child['r](a: &SpanGuard<'r>, b: &'static Kind, c: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>) -> SpanGuard<'r>;
    context['r](a: &SpanGuard<'r>) -> ReadContext; trace_context['r](a: &SpanGuard<'r>) -> Option<TraceContext>;
    link['r](a: &SpanGuard<'r>, b: TraceContext, c: &str);
    follow['r](a: &SpanGuard<'r>, b: TraceContext, c: &str) -> bool;
    set['r](a: &SpanGuard<'r>, b: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>);
    mark['r](a: &mut SpanGuard<'r>, b: &'static Kind);
});
functions!(Values {
    text['a, 'b](a: Values<'a, 'b>, b: usize, c: &str) -> Values<'a, 'b>;
    int['a, 'b](a: Values<'a, 'b>, b: usize, c: i64) -> Values<'a, 'b>;
    unsigned['a, 'b](a: Values<'a, 'b>, b: usize, c: u64) -> Values<'a, 'b>;
    float['a, 'b](a: Values<'a, 'b>, b: usize, c: f64) -> Values<'a, 'b>;
    truth['a, 'b](a: Values<'a, 'b>, b: usize, c: bool) -> Values<'a, 'b>;
});
implements!(Selected: Clone + Debug + Default + Send + Sync);
fields!(Selected { traces: HashSet<TraceId, _>, waited_with: usize });
functions!(Selected { only(a: &Selected, b: TraceSet) -> TraceSet; });
implements!(Selection: Clone + Debug + Default + Eq + Send + Sync);
fields!(Selection { slow: Option<Slow>, trace_ids: Vec<TraceId>, services: Vec<String> });
functions!(Selection { is_all(a: &Selection) -> bool; of(a: &Selection, b: &TraceSet) -> Selected; });
implements!(Slow: Copy + Debug + Eq + Send + Sync);
variants!(Slow { Usual, FromNs(u64) });
implements!(Recorder: Clone + Debug + Send + Sync);
functions!(Recorder {
    new(a: impl TimeSource, b: Range<u64>) -> Recorder;
    of_level(a: impl TimeSource, b: Range<u64>, c: tracing::level_filters::LevelFilter) -> Recorder;
    record[T](a: &Recorder, b: impl FnOnce() -> T) -> T; take(a: &Recorder, b: &str) -> TraceSet;
});
functions!(Order {
    order_by[T, This: Order<T>](a: &mut This, b: impl FnMut(&T, &T) -> Ordering);
    order_by_key[T, This: Order<T>, K: Ord](a: &mut This, b: impl FnMut(&T) -> K);
    order[T, This: Order<T>](a: &mut This) where [T: Ord];
});
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl<T> Order<T> for Own {
    fn order_by(&mut self, _: impl FnMut(&T, &T) -> Ordering) { unreachable!() }
} };
implements!(Gap: Clone + Debug + Eq + Send + Sync);
fields!(Gap { from_ns: u64, to_ns: u64, before: ArcStr, after: ArcStr });
functions!(Gap {
    duration_ns(a: &Gap) -> u64; holder(a: &Gap) -> Option<&str>; words(a: &Gap) -> String; kind(a: &Gap) -> String;
});
const _: &[Key] = Key::ALL;
implements!(Key: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Key {
    Store, Region, Role, AppliedIndex, Mode, ReadIndex, RejectReason, Error, ErrorType, WaitsIn, MessageType,
    MessageFrom, MessageKept, MessageKeptDisk, MessageKeptPoller, Mailbox, Disk, Poller, PollerRegion, Apply, ApplyDisk,
    Quorum, Install, Snapshot, ReaderSnapshot, Engine, EngineThread, BlockReads, BlockReadTime, Tombstones, Keys,
    LeaseState, LeaseRenewedBy, LeaseRemaining, Function, LogRequest, LogEvent, LogLine, LogPeer, LogTerm, LogTook,
    LogMetrics, WaitState, LogSays, LogPlan, Versions, WrittenKeys, ResponseBytes
});
functions!(Key { as_str(a: Key) -> &'static str; of(a: &str) -> Option<Key>; });
implements!(LinkView<'a> ['a]: Copy + Debug + Eq + Send + Sync);
fields!(LinkView for LinkView<'a> ['a] { trace_id: TraceId, span_id: SpanId, kind: Option<&'a str> });
functions!(SpanSet {
    count[This: SpanSet](a: &This) -> usize; view[This: SpanSet](a: &This, b: usize) -> Option<This::View<'_>>;
    resources[This: SpanSet](a: &This) -> &[Resource];
    views[This: SpanSet](a: &This) -> impl Iterator<Item = This::View<'_>>;
});
functions!(SpanView {
    trace_id['a, This: SpanView<'a>](a: This) -> TraceId; span_id['a, This: SpanView<'a>](a: This) -> SpanId;
    parent_span_id['a, This: SpanView<'a>](a: This) -> Option<SpanId>;
    name['a, This: SpanView<'a>](a: This) -> &'a ArcStr; operation['a, This: SpanView<'a>](a: This) -> ArcStr;
    kind['a, This: SpanView<'a>](a: This) -> SpanKind; has_failed['a, This: SpanView<'a>](a: This) -> bool;
    start_ns['a, This: SpanView<'a>](a: This) -> u64; end_ns['a, This: SpanView<'a>](a: This) -> u64;
    resource['a, This: SpanView<'a>](a: This) -> u32;
    links['a, This: SpanView<'a>](a: This) -> impl Iterator<Item = LinkView<'a>>;
    has['a, This: SpanView<'a>](a: This, b: Key) -> bool;
    number['a, This: SpanView<'a>](a: This, b: Key) -> Option<i64>;
    text['a, This: SpanView<'a>](a: This, b: Key) -> Option<&'a ArcStr>;
    attribute_ids['a, This: SpanView<'a>](a: This) -> &'a [u32];
    longest_gap['a, This: SpanView<'a>](a: This) -> Option<Gap>;
    failure['a, This: SpanView<'a>](a: This) -> Option<ArcStr>; is_cold_start['a, This: SpanView<'a>](a: This) -> bool;
    nanoseconds['a, This: SpanView<'a>](a: This, b: Key) -> Option<u64>;
    duration_ns['a, This: SpanView<'a>](a: This) -> u64;
});
const _: [Fault; 3] = Fault::ALL;
implements!(Fault: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Fault { NoRoot, Unreached, ParentAfterChild });
functions!(Fault { told(a: Fault, b: usize) -> String; });
implements!(Parents: Clone + Debug + Default + Eq + Send + Sync);
functions!(Parents {
    of(a: &TraceSet) -> Parents; hides(a: &Parents, b: usize, c: usize) -> bool; hidden(a: &Parents) -> usize;
});
implements!(Unshown: Copy + Debug + Display + Eq + Send + Sync);
fields!(Unshown { fault: Fault, trace_id: TraceId, span_id: SpanId });
functions!(raftlens_tracer::assemble { trees(a: &TraceSet) -> Vec<SpanTree>; });
functions!(raftlens_tracer::database {
    explain(a: &ClickHouseQuery, b: &Settings) -> Result<Asked, ClickHouseError>;
    explain_and_tell(a: &ClickHouseQuery, b: &Settings, c: &mut dyn FnMut(FirstLook<'_>)) -> Result<Asked, ClickHouseError>;
    explain_tempo(a: &TempoQuery, b: &Settings, c: &mut dyn FnMut(FirstLook<'_>)) -> Result<Option<Asked>, TempoMetricsError>;
    queries(a: &ClickHouseQuery, b: &Settings) -> Result<Vec<String>, ClickHouseError>;
});
functions!(raftlens_tracer::explain {
    attribute[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> Option<Attribution>;
    compare_requests(a: (&Assembly<'_>, usize), b: (&Assembly<'_>, usize)) -> Comparison;
    contrast(a: &[&Attribution], b: &[&Attribution]) -> Vec<Difference>;
    critical_path[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> CriticalPath;
    judge(a: &Attribution, b: &Usual) -> Verdict; last_end_ns[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> u64;
    reads[S: SpanSet](a: &Assembly<'_, S>) -> Vec<usize>;
    request_path[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> (CriticalPath, u64);
    time_reasons[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> Vec<TimeReason>;
    whole_path[S: SpanSet](a: &Assembly<'_, S>, b: usize) -> CriticalPath;
});
functions!(raftlens_tracer::explain::clocks { correct(a: &mut TraceSet) -> Clocks; });
functions!(raftlens_tracer::explain::contrast { contrast_sums(a: &Sums, b: &Sums) -> Vec<Difference>; });
functions!(raftlens_tracer::explain::logged { next_step(a: &Logged, b: Cause) -> &'static str; });
functions!(raftlens_tracer::explain::verdict { median(a: Vec<u64>) -> Option<u64>; });
functions!(raftlens_tracer::format {
    detect(a: &[u8]) -> Result<Format, FormatError>; foreign_trace_id(a: &str) -> TraceId;
    losses(a: &TraceSet, b: Format) -> Losses; oddities(a: &TraceSet) -> Vec<Warning>;
    part_shared_ids(a: &mut TraceSet) -> usize; read(a: impl BufRead) -> Result<ReadReport, FormatError>;
    read_as(a: impl BufRead, b: Format) -> ReadReport; read_partial(a: impl BufRead) -> ReadReport;
    read_shown_as(a: impl BufRead, b: Format) -> ReadReport; read_with(a: impl BufRead, b: ReadOptions) -> ReadReport;
    read_with_notices(a: impl BufRead, b: ReadOptions) -> (ReadReport, Vec<Notice>);
    read_with_threads(a: impl BufRead, b: ReadOptions, c: Threads) -> (ReadReport, Vec<Notice>);
    stream[R: BufRead](a: R) -> Result<SpanStream<R>, FormatError>;
    stream_with[R: BufRead](a: R, b: ReadOptions) -> Result<SpanStream<R>, FormatError>;
    write(a: &TraceSet, b: impl std::io::Write, c: Format) -> std::io::Result<()>;
    write_file(a: &TraceSet, b: &Path, c: Format) -> Result<(), WriteFileError>;
    write_whole(a: &Path, b: impl FnOnce(&mut BufWriter<File>) -> std::io::Result<()>) -> std::io::Result<()>;
});
functions!(raftlens_tracer {
    init() -> Init; otel_resource(a: &Resource) -> opentelemetry_sdk::Resource;
    parse_duration(a: &str) -> Option<Duration>; span_data(a: &Span) -> opentelemetry_sdk::trace::SpanData;
    write_duration(a: u64) -> String;
});
functions!(raftlens_tracer::logs {
    as_functions(a: &TraceSet) -> TraceSet; is_of_log(a: &Resource) -> bool;
    join(a: &mut TraceSet) -> HashMap<TraceId, TraceId>; moment_ns(a: &str) -> Option<u64>;
    name_file(a: &mut TraceSet, b: &str); tell_nodes_apart(a: &mut TraceSet);
});
functions!(raftlens_tracer::model { find['a](a: &'a [Attribute], b: &str) -> Option<&'a Value>; });
functions!(raftlens_tracer::normalize {
    golden(a: &TraceSet) -> String; golden_without(a: &TraceSet, b: &[&str]) -> String;
});
functions!(raftlens_tracer::operation_names {
    is_name_of(a: &str, b: &str) -> bool; shape(a: &str) -> Option<String>;
});
functions!(raftlens_tracer::reader_view {
    reader_view(a: &TraceSet) -> ReaderView;
    write_file(a: &TraceSet, b: &Path, c: Format) -> Result<(), WriteFileError>;
});
functions!(raftlens_tracer::recorder {
    context_of(a: &tracing::Span) -> Option<TraceContext>;
    continue_from(a: &tracing::Span, b: TraceContext) -> Option<bool>;
    follow(a: &tracing::Span, b: TraceContext, c: &str) -> Option<bool>;
    link(a: &tracing::Span, b: TraceContext, c: &str) -> bool;
});
functions!(raftlens_tracer::simulated {
    context_of(a: &tracing::Span) -> Option<TraceContext>; follow(a: &tracing::Span, b: TraceContext, c: &'static str);
    link(a: &tracing::Span, b: TraceContext, c: &'static str);
});
functions!(raftlens_tracer::viewer { check(a: &TraceSet) -> Vec<Unshown>; mended(a: &TraceSet) -> TraceSet; });
