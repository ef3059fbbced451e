//! The public API of `raftlens-core` at commit e835da15, generated from its rustdoc JSON.
//!
//! If this file stops compiling, so does a released program: fix the crate, not this file.

use std::collections::BTreeMap;
use std::fmt::{ Debug, Display };
use std::hash::Hash;
use std::ops::{ Add, Drop, Range, Sub };
use std::path::{ Path, PathBuf };
use std::slice::Iter;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use raftlens_core::{
    Action, AdminCommand, Answer, ApplyGate, Body, Callback, ChangePeers, Client, Clock, Cluster, ClusterConfig,
    ClusterTag, CommitMerge, CompactLog, Config, ConfigError, Consistency, Error, Fate, FilterId, HandOver, Instant,
    KeyValue, Lease, LeaseState, LocalNetwork, ManualClock, MessageFilter, MessageKind, MonotonicRawClock, Mutation,
    NoPropagation, NotLocal, Outcome, Payload, Pd, PdTask, PeerChange, PeerChangeKind, PeerId, PeerMeta, PeerRole,
    PieceFault, PrepareMerge, Propagator, RaftCmdRequest, RaftCommand, RaftKv, RaftMessage, ReadCommand, ReadDelegate,
    ReadFrom, ReadIdGen, ReadMode, ReadProgress, ReadResponse, ReadValue, ReadWaits, RefusedMessage, RefusedMessages,
    Region, RegionEpoch, RegionId, RegionSnapshot, RejectCounters, RejectReason, RemoteLease, RenewedBy, RequestHeader,
    RequestPolicy, RollbackMerge, Rule, Rules, ScanRange, SleepPoint, SnapContext, SnapshotAsk, SnapshotPiece, Split,
    SplitPiece, Store, StoreConfig, StoreError, StoreId, ThreadReadId, TraceContext, Tracer, UnknownRule, WriteResponse
};
use raftlens_core::engine::{
    BlockCache, Care, Durability, Engine, EngineError, EngineSnapshot, EngineUsage, Family, MemoryEngine,
    MemorySnapshot, RocksEngine, RocksOptions, RocksSnapshot, StoreEngine, Visit, WriteBatch, WriteOp
};
use raftlens_core::history::{
    CallId, History, HistoryRecord, HistoryTextError, Op, OpKind, Recorder, Verdict, ViolationKind
};
use raftlens_core::sim::{
    AskRead, Asked, DiskKind, Fault, Happening, Invariant, Message, MessagePattern, MovedRegion, NetworkCounts, OpId,
    OpResult, Operation, ReplicaState, ReplicaView, Report, Room, RunConfig, RunPath, Scene, SimClock, SimConfig,
    SimError, Situation, Steering, StoppedRead, Story, Tally, TrueTime, Turn, UnknownFault, UnknownMessage, Violation,
    Watch, World
};
use raftlens_core::sim::plant::{ Cause, Plant, Planted, PlantedInStores, StoresError, UnknownCause };
use raftlens_core::sim::play::{ Mistake, PlayError, Played };

// Re-exports, and other paths to the same items.
const _: () = { use raftlens_core::sim::known_causes::{
    Ailment, Cause, Plant, Planted, PlantedInStores, RECORDED_NS, StoresError, UnknownAilment, UnknownCause,
    run_planted, run_planted_in_stores
}; };
const _: () = { use raftlens_core::sim::script::{ Mistake, PlayError, Played, play, play_with, shrink }; };
const _: () = { use raftlens_core::sim::plant::{ Ailment, UnknownAilment }; };

implements!(Action: Copy + Debug + Eq + Send + Sync);
variants!(Action { Drop, Hold });
implements!(AdminCommand: Clone + Debug + PartialEq + Send + Sync);
variants!(AdminCommand {
    SetFlashback(bool), Split(Split), PrepareMerge(PrepareMerge), CommitMerge(CommitMerge),
    RollbackMerge(RollbackMerge), CompactLog(CompactLog), ChangePeers(ChangePeers)
});
functions!(AdminCommand {
    encode[B](a: &AdminCommand, b: &mut B) where [B: prost::bytes::BufMut];
    merge[B](a: &mut Option<AdminCommand>, b: u32, c: prost::encoding::WireType, d: &mut B, e: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError> where [B: prost::bytes::Buf];
    encoded_len(a: &AdminCommand) -> usize; as_str(a: &AdminCommand) -> &'static str;
});
fields!(Answer for Answer<T> [T] {
    value: T, term: u64, mode: ReadMode, waits: ReadWaits, reject: Option<RejectReason>
});
implements!(ApplyGate: Clone + Debug + Default + Send + Sync);
functions!(ApplyGate { close(a: &ApplyGate); open(a: &ApplyGate); });
implements!(Body: Clone + Debug + PartialEq + Send + Sync);
variants!(Body { Read(ReadCommand), Write(Vec<Mutation>), Admin(AdminCommand), TransferLeader(PeerId) });
functions!(Callback {
    none[S]() -> Callback<S>; read[S](a: RegionId) -> (Callback<S>, tokio::sync::oneshot::Receiver<ReadResponse<S>>);
    write[S](a: RegionId) -> (Callback<S>, tokio::sync::oneshot::Receiver<WriteResponse>);
    invoke_write[S](a: Callback<S>, b: WriteResponse); fail[S](a: Callback<S>, b: Error, c: u64);
});
implements!(ChangePeers: Clone + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(ChangePeers { changes: Vec<PeerChange> });
implements!(Client: Clone + Debug + Send + Sync);
functions!(Client {
    get(a: &Client, b: &[u8]) -> impl Future<Output = Result<Option<Vec<u8>>, Error>>;
    read(a: &Client, b: &[u8], c: ReadFrom) -> impl Future<Output = Result<Answer<Option<Vec<u8>>>, Error>>;
    read_once(a: &Client, b: &[u8], c: ReadFrom) -> impl Future<Output = Result<Answer<Option<Vec<u8>>>, Error>>;
    write(a: &Client, b: &[u8], c: Option<Vec<u8>>) -> impl Future<Output = Result<(), Error>>;
    transfer_leader(a: &Client, b: RegionId, c: StoreId) -> impl Future<Output = Result<(), Error>>;
    context(a: &Client, b: &[u8], c: ReadFrom) -> Result<(RaftKv<StoreEngine>, SnapContext), Error>;
});
functions!(Clock { monotonic_raw_now[This: Clock](a: &This) -> Instant; });
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl Clock for Own {
    fn monotonic_raw_now(&self) -> Instant { unreachable!() }
} };
implements!(Cluster: Debug + Send + Sync);
functions!(Cluster {
    start(a: ClusterConfig) -> impl Future<Output = Result<Cluster, StoreError>>;
    start_store(a: &mut Cluster, b: StoreId) -> Result<(), StoreError>;
    stop_store(a: &mut Cluster, b: StoreId) -> impl Future<Output = ()>; stop(a: Cluster) -> impl Future<Output = ()>;
    client(a: &Cluster) -> Client; store(a: &Cluster, b: StoreId) -> Option<&Store>;
    network(a: &Cluster) -> &LocalNetwork<<StoreEngine as Engine>::Snapshot>; pd(a: &Cluster) -> &Pd;
    wait_for_leaders(a: &Cluster, b: Duration) -> impl Future<Output = Result<(), Error>>;
});
implements!(ClusterConfig: Clone + Send + Sync);
fields!(ClusterConfig {
    path: PathBuf, stores: u64, split_keys: Vec<Vec<u8>>, config: Config, clock: Arc<dyn Clock>, tracer: Tracer,
    block_cache_bytes: usize, seed: u64
});
functions!(ClusterConfig { new(a: impl Into<PathBuf>, b: Vec<Vec<u8>>) -> ClusterConfig; });
implements!(ClusterTag: Copy + Debug + Default + Eq + Send + Sync);
fields!(ClusterTag { cluster_id: u64, timing: u64 });
implements!(CommitMerge: Clone + Debug + Default + PartialEq + Send + Sync + prost::Message);
fields!(CommitMerge { source: Region, commit: u64, entries: Vec<raft::eraftpb::Entry> });
implements!(CompactLog: Copy + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(CompactLog { index: u64, term: u64 });
implements!(Config: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(Config {
    base_tick: Duration, heartbeat_ticks: usize, election_ticks: usize, max_leader_lease: Duration, allowed_drift: f64,
    consistency: Consistency, renew_lease_advance: Option<Duration>, renew_lease_by_tick: bool,
    read_index_retry_ticks: usize, follower_read_max_log_gap: u64, hibernate_after_ticks: Option<usize>,
    skip_bcast_commit: bool, disk_reserve_bytes: u64, mailbox_capacity: usize, poll_batch: usize, deadline: Duration,
    raft_log_gc_entries: u64, raft_log_max_entries: u64, snapshot_idle_ticks: usize, allow_remove_leader: bool,
    raft_pollers: usize, apply_workers: usize
});
functions!(Config {
    fast() -> Config; election_timeout(a: &Config) -> Duration; timing_fingerprint(a: &Config) -> u64;
    renew_advance(a: &Config) -> Duration; validate(a: &Config) -> Result<(), ConfigError>;
});
implements!(ConfigError: Clone + PartialEq + Send + Sync + std::error::Error);
variants!(ConfigError {
    UnsafeLease { lease: Duration, drift: f64, stretched: Duration, election_ticks: usize, tick: Duration, silence: Duration },
    OutOfRange { name: &'static str, value: String, must: &'static str }
});
implements!(Consistency: Copy + Debug + Default + Eq + Send + Sync);
variants!(Consistency { Strict, Tikv });
implements!(Error: Clone + Eq + From<EngineError> + Send + Sync + std::error::Error);
variants!(Error {
    StoreNotMatch { expected: StoreId, found: StoreId }, RegionNotFound(RegionId),
    PeerNotMatch { region: RegionId, expected: PeerId, found: PeerId },
    NotLeader { region: RegionId, leader: Option<PeerMeta> }, StaleCommand { region: RegionId, reason: &'static str },
    EpochNotMatch { region: RegionId, requested: RegionEpoch, current: RegionEpoch },
    KeyNotInRegion { key: Vec<u8>, region: RegionId, start: Vec<u8>, end: Vec<u8> }, NoRegionForKey { key: Vec<u8> },
    ServerIsBusy { region: RegionId, reason: &'static str }, IsWitness(RegionId),
    DataIsNotReady { region: RegionId, reason: &'static str }, FlashbackInProgress(RegionId),
    FlashbackNotPrepared(RegionId), ReadIndexNotReady { region: RegionId, reason: &'static str },
    ProposalRefused { region: RegionId, reason: String }, InvalidAdmin { region: RegionId, reason: String },
    RegionMerging { region: RegionId, target: RegionId }, DeadlineExceeded { region: RegionId, waited_ms: u64 },
    Stopped(RegionId), Broken(String), DiskFull(String), Engine(String)
});
functions!(Error {
    code(a: &Error) -> &'static str; is_retryable(a: &Error) -> bool; is_undetermined(a: &Error) -> bool;
});
implements!(Fate: Clone + Debug + PartialEq + Send + Sync);
variants!(Fate {
    Taken { into: Arc<Region>, commit: u64, entries: Vec<raft::eraftpb::Entry> }, IsBehind { source: RegionId },
    Gone { source: RegionId }, WillYouTake { expected: RegionEpoch, commit: u64 }, Never { commit: u64 }, AmIAMember,
    Inherited, Removed { index: u64, term: u64 }, Committed { index: u64, term: u64 }
});
implements!(FilterId: Copy + Debug + Ord + Send + Sync);
implements!(HandOver: Copy + Debug + Eq + Send + Sync);
variants!(HandOver { Mailbox, Callback, Batch, ReadIndexRound, Apply, HeadOfLine, Message });
functions!(HandOver { as_str(a: HandOver) -> &'static str; });
implements!(Instant: Add<Duration> + Copy + Debug + Default + Hash + Ord + Send + Sub<Duration> + Sync);
functions!(Instant {
    from_ns(a: u64) -> Instant; as_ns(a: Instant) -> u64; saturating_since(a: Instant, b: Instant) -> Duration;
    signed_ns_since(a: Instant, b: Instant) -> i64;
});
const _: () = { fn alias(a: &'static KeyValue) -> &'static ((Vec<u8>, Vec<u8>)) { a } };
implements!(Lease: Debug + Send + Sync);
functions!(Lease {
    new(a: Duration) -> Lease; next_expired_time(a: &Lease, b: Instant) -> Instant;
    renew(a: &mut Lease, b: Instant, c: RenewedBy); suspect(a: &mut Lease, b: Instant);
    inspect(a: &Lease, b: &dyn Clock) -> LeaseState; state_at(a: &Lease, b: Instant) -> LeaseState;
    remaining_ns(a: &Lease, b: Instant) -> Option<i64>; renewed_by(a: &Lease) -> RenewedBy; expire(a: &mut Lease);
    is_suspect(a: &Lease) -> bool; needs_renewal(a: &Lease, b: Instant, c: Duration) -> bool;
    maybe_new_remote_lease(a: &mut Lease, b: u64) -> Option<RemoteLease>; expire_remote_lease(a: &mut Lease);
});
implements!(LeaseState: Copy + Debug + Eq + Send + Sync);
variants!(LeaseState { Suspect, Valid, Expired });
functions!(LeaseState { title(a: LeaseState) -> &'static str; });
functions!(LocalNetwork {
    add_filter[S](a: &LocalNetwork<S>, b: MessageFilter, c: Action) -> FilterId;
    held[S](a: &LocalNetwork<S>, b: FilterId) -> usize; remove_filter[S](a: &LocalNetwork<S>, b: FilterId);
    lose_held[S](a: &LocalNetwork<S>, b: FilterId); isolate[S](a: &LocalNetwork<S>, b: StoreId) -> [FilterId; 2];
    heal[S](a: &LocalNetwork<S>);
});
implements!(ManualClock: Clock + Clone + Debug + Default + Send + Sync);
functions!(ManualClock { new(a: Instant) -> ManualClock; advance(a: &ManualClock, b: Duration); });
implements!(MessageFilter: Copy + Debug + Default + Eq + Send + Sync);
fields!(MessageFilter {
    from: Option<StoreId>, to: Option<StoreId>, kind: Option<MessageKind>, region: Option<RegionId>
});
const _: [MessageKind; 8] = MessageKind::OWN;
implements!(MessageKind: Copy + Debug + Eq + Send + Sync);
variants!(MessageKind {
    Raft(raft::eraftpb::MessageType), RegionWakeUp, ReadIndexDropped, Removed, SnapshotAsk, SnapshotPiece, Hibernate,
    HibernateAgreed, Fate
});
functions!(MessageKind { as_str(a: MessageKind) -> &'static str; });
implements!(MonotonicRawClock: Clock + Copy + Debug + Default + Send + Sync);
const _: MonotonicRawClock = MonotonicRawClock;
implements!(Mutation: Clone + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(Mutation { key: Vec<u8>, value: Option<Vec<u8>> });
functions!(Mutation { value(a: &Mutation) -> &[u8]; });
implements!(NoPropagation: Copy + Debug + Default + Propagator + Send + Sync);
const _: NoPropagation = NoPropagation;
implements!(NotLocal: Copy + Debug + Eq + Send + Sync);
variants!(NotLocal { ReplicaRead, ReadQuorum, AppliedTerm, LeaseExpired, LeaseSuspect });
implements!(Outcome: Copy + Debug + Eq + Send + Sync);
variants!(Outcome { Linearizability, TwoRegions, OneAnswer, Liveness, Unit, Redundant });
implements!(Payload: Clone + Debug + PartialEq + Send + Sync);
variants!(Payload {
    Raft(Box<raft::eraftpb::Message>), RegionWakeUp, ReadIndexDropped(Vec<u8>), Removed, SnapshotAsk(Box<SnapshotAsk>),
    SnapshotPiece(Box<SnapshotPiece>), Hibernate(SleepPoint), HibernateAgreed(SleepPoint), Fate(Box<Fate>)
});
implements!(Pd: Clone + Debug + Default + Send + Sync);
functions!(Pd {
    new(a: impl IntoIterator<Item = Region>) -> Pd;
    region_for(a: &Pd, b: &[u8]) -> Option<(Arc<Region>, Option<PeerMeta>)>;
    region(a: &Pd, b: RegionId) -> Option<(Arc<Region>, Option<PeerMeta>)>; regions(a: &Pd) -> Vec<Arc<Region>>;
    suspect_leader(a: &Pd, b: RegionId, c: PeerMeta, d: Option<PeerMeta>);
});
implements!(PdTask: Clone + Debug + PartialEq + Send + Sync);
variants!(PdTask {
    RegionHeartbeat { region: Arc<Region>, leader: PeerMeta, term: u64 }, ReportSplit { created: Vec<Arc<Region>> },
    QueryRegionLeader { region: RegionId }
});
implements!(PeerChange: Copy + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(PeerChange { kind: i32, peer: PeerMeta });
functions!(PeerChange { kind(a: &PeerChange) -> PeerChangeKind; set_kind(a: &mut PeerChange, b: PeerChangeKind); });
implements!(PeerChangeKind: Copy + Debug + Default + Hash + Ord + Send + Sync);
variants!(PeerChangeKind { Put, Remove });
functions!(PeerChangeKind { is_valid(a: i32) -> bool; from_i32(a: i32) -> Option<PeerChangeKind>; });
implements!(PeerId: Copy + Debug + Default + Display + Hash + Ord + Send + Sync);
fields!(PeerId { 0: u64 });
implements!(PeerMeta: Copy + Debug + Default + Eq + Hash + Send + Sync + prost::Message);
fields!(PeerMeta { id: u64, store_id: u64, role: i32, is_witness: bool });
functions!(PeerMeta {
    role(a: &PeerMeta) -> PeerRole; set_role(a: &mut PeerMeta, b: PeerRole); peer_id(a: &PeerMeta) -> PeerId;
    store(a: &PeerMeta) -> StoreId;
});
implements!(PeerRole: Copy + Debug + Default + Hash + Ord + Send + Sync);
variants!(PeerRole { Voter, Learner, IncomingVoter, DemotingVoter });
functions!(PeerRole { is_valid(a: i32) -> bool; from_i32(a: i32) -> Option<PeerRole>; });
implements!(PieceFault: Clone + Eq + Send + Sync + std::error::Error);
variants!(PieceFault {
    OtherSnapshot { number: u64 }, Repeated { number: u64, expected: u64 }, Missing { number: u64, expected: u64 },
    Checksum { number: u64, sent: u32, found: u32 }, ForeignKey { number: u64, key: String }
});
functions!(PieceFault { as_str(a: &PieceFault) -> &'static str; });
implements!(PrepareMerge: Clone + Debug + Default + PartialEq + Send + Sync + prost::Message);
fields!(PrepareMerge { target: Region, min_index: u64 });
functions!(Propagator {
    context_of[This: Propagator](a: &This, b: &tracing::Span) -> Option<TraceContext>;
    link[This: Propagator](a: &This, b: &tracing::Span, c: TraceContext, d: HandOver);
    follow[This: Propagator](a: &This, b: &tracing::Span, c: TraceContext, d: HandOver);
});
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl Propagator for Own {
    fn context_of(&self, _: &tracing::Span) -> Option<TraceContext> { unreachable!() }
    fn link(&self, _: &tracing::Span, _: TraceContext, _: HandOver) { unreachable!() }
    fn follow(&self, _: &tracing::Span, _: TraceContext, _: HandOver) { unreachable!() }
} };
implements!(RaftCmdRequest: Clone + Debug + Display + PartialEq + Send + Sync);
fields!(RaftCmdRequest { header: RequestHeader, body: Body });
functions!(RaftCmdRequest {
    get_region_id(a: &RaftCmdRequest) -> RegionId; read(a: &RaftCmdRequest) -> Option<&ReadCommand>;
});
fields!(RaftCommand for RaftCommand<S> [S] {
    request: RaftCmdRequest, callback: Callback<S>, sent_at: Instant, trace: Option<TraceContext>,
    deadline: Option<Instant>
});
functions!(RaftKv {
    async_snapshot[E: Engine](a: &RaftKv<E>, b: SnapContext) -> impl Future<Output = Result<Answer<RegionSnapshot<E::Snapshot>>, Error>>;
    get[E: Engine](a: &RaftKv<E>, b: SnapContext, c: Vec<u8>) -> impl Future<Output = Result<Answer<Option<Vec<u8>>>, Error>>;
    scan[E: Engine](a: &RaftKv<E>, b: SnapContext, c: ScanRange) -> impl Future<Output = Result<Answer<Vec<KeyValue>>, Error>>;
    read_index[E: Engine](a: &RaftKv<E>, b: SnapContext) -> impl Future<Output = Result<Answer<u64>, Error>>;
    write[E: Engine](a: &RaftKv<E>, b: SnapContext, c: Vec<Mutation>) -> impl Future<Output = Result<u64, Error>>;
    admin[E: Engine](a: &RaftKv<E>, b: SnapContext, c: AdminCommand) -> impl Future<Output = Result<u64, Error>>;
    transfer_leader[E: Engine](a: &RaftKv<E>, b: SnapContext, c: PeerId) -> impl Future<Output = Result<(), Error>>;
    begin_batch[E: Engine](a: &RaftKv<E>) -> ThreadReadId; end_batch[E: Engine](a: &RaftKv<E>);
    rejects[E: Engine](a: &RaftKv<E>) -> &RejectCounters; now[E: Engine](a: &RaftKv<E>) -> Instant;
});
implements!(RaftMessage: Clone + Debug + Display + PartialEq + Send + Sync);
fields!(RaftMessage {
    cluster: ClusterTag, region_id: RegionId, from: PeerMeta, to: PeerMeta, region: Option<Arc<Region>>,
    epoch: RegionEpoch, payload: Payload, from_lease: bool, trace: Option<TraceContext>, received_at: Option<Instant>,
    kept: Option<_>
});
functions!(RaftMessage { kind(a: &RaftMessage) -> MessageKind; });
implements!(ReadCommand: Clone + Debug + Eq + Send + Sync);
variants!(ReadCommand { Get { key: Vec<u8> }, Snap, ReadIndex, Renew });
implements!(ReadDelegate: Clone + Debug + Send + Sync);
implements!(ReadFrom: Copy + Debug + Default + Eq + Send + Sync);
variants!(ReadFrom { Leader, LeaderQuorum, Replica(StoreId) });
implements!(ReadIdGen: Debug + Send + Sync);
functions!(ReadIdGen { new(a: u64) -> ReadIdGen; new_v4(a: &mut ReadIdGen) -> uuid::Uuid; });
implements!(ReadMode: Copy + Debug + Hash + Ord + Send + Sync);
variants!(ReadMode {
    LeaseLocal, LeaseShared, ReadLocal, ReadIndex, ReadIndexBatched, ReadQuorum, ReplicaQuorum, ReplicaLease
});
functions!(ReadMode { as_str(a: ReadMode) -> &'static str; });
implements!(ReadProgress: Debug + Default + Send + Sync);
functions!(ReadProgress { has_applied_all(a: &ReadProgress) -> bool; });
fields!(ReadResponse for ReadResponse<S> [S] {
    result: Result<ReadValue<S>, Error>, term: u64, mode: Option<ReadMode>, waits: ReadWaits,
    trace: Option<TraceContext>
});
functions!(ReadResponse { error[S](a: Error, b: u64) -> ReadResponse<S>; });
variants!(ReadValue for ReadValue<S> [S] {
    Value(Option<Vec<u8>>), Snapshot(RegionSnapshot<S>), Pairs(Vec<KeyValue>), Index(u64), Nothing
});
implements!(ReadWaits: Copy + Debug + Default + Eq + Send + Sync);
fields!(ReadWaits {
    mailbox: Duration, quorum: Duration, apply: Duration, snapshot: Duration, engine: Duration, usage: EngineUsage
});
const _: &[&str] = RefusedMessage::LABELS;
implements!(RefusedMessage: Clone + Eq + Send + Sync + std::error::Error);
variants!(RefusedMessage {
    OtherCluster { ours: u64, theirs: u64 }, OtherTiming { store: StoreId },
    OtherStore { ours: StoreId, theirs: StoreId }, UnknownRegion { region: RegionId },
    OtherReplica { region: RegionId, ours: PeerId, theirs: PeerId },
    RemovedReplica { region: RegionId, from: PeerId, theirs: RegionEpoch, ours: RegionEpoch },
    Stranger { region: RegionId, from: PeerId, store: StoreId, epoch: RegionEpoch },
    ForgedSender { region: RegionId, envelope: (u64, u64), content: (u64, u64) },
    NotForTheWire { region: RegionId, kind: &'static str }, ImpossibleTerm { region: RegionId, theirs: u64, ours: u64 },
    MalformedEntries { region: RegionId, index: u64 }, BeyondLog { region: RegionId, index: u64, last: u64 }
});
functions!(RefusedMessage { label(a: &RefusedMessage) -> &'static str; });
implements!(RefusedMessages: Debug + Default + Send + Sync);
functions!(RefusedMessages {
    get(a: &RefusedMessages, b: &str) -> u64; counts(a: &RefusedMessages) -> impl Iterator<Item = (&'static str, u64)>;
});
implements!(Region: Clone + Debug + Default + PartialEq + Send + Sync + prost::Message);
fields!(Region {
    id: u64, start_key: Vec<u8>, end_key: Vec<u8>, epoch: RegionEpoch, peers: Vec<PeerMeta>, is_in_flashback: bool
});
functions!(Region {
    region_id(a: &Region) -> RegionId; contains(a: &Region, b: &[u8]) -> bool; is_joint(a: &Region) -> bool;
    supersedes(a: &Region, b: &Region) -> bool; overlaps(a: &Region, b: &Region) -> bool;
    covers(a: &Region, b: &Region) -> bool; peer_on(a: &Region, b: StoreId) -> Option<&PeerMeta>;
    peer(a: &Region, b: PeerId) -> Option<&PeerMeta>;
});
implements!(RegionEpoch: Copy + Debug + Default + Display + Hash + Ord + Send + Sync + prost::Message);
fields!(RegionEpoch { conf_ver: u64, version: u64 });
implements!(RegionId: Copy + Debug + Default + Display + Hash + Ord + Send + Sync);
fields!(RegionId { 0: u64 });
functions!(RegionSnapshot {
    new[S](a: S, b: Arc<Region>) -> RegionSnapshot<S>; region[S](a: &RegionSnapshot<S>) -> &Region;
    term[S](a: &RegionSnapshot<S>) -> u64; is_shared_with[S](a: &RegionSnapshot<S>, b: &RegionSnapshot<S>) -> bool;
    get[S: EngineSnapshot](a: &RegionSnapshot<S>, b: &[u8]) -> Result<Option<Vec<u8>>, Error>;
    scan[S: EngineSnapshot](a: &RegionSnapshot<S>, b: &ScanRange) -> Result<Vec<KeyValue>, Error>;
});
implements!(RejectCounters: Debug + Default + Send + Sync);
functions!(RejectCounters { get(a: &RejectCounters, b: RejectReason) -> u64; });
const _: &[RejectReason] = RejectReason::ALL;
implements!(RejectReason: Copy + Debug + Hash + Ord + Send + Sync);
variants!(RejectReason {
    StoreIdMismatch, CacheMiss, NoRegion, PeerIdMismatch, TermMismatch, Epoch, Witness, WaitData, FlashbackInProgress,
    FlashbackNotPrepared, AppliedTerm, NoLease, LeaseExpire, SafeTs, ChannelFull, ReadQuorum, ReplicaRead, Suspect,
    ApplyLag
});
functions!(RejectReason { as_str(a: RejectReason) -> &'static str; });
implements!(RemoteLease: Clone + Debug + Send + Sync);
functions!(RemoteLease {
    inspect(a: &RemoteLease, b: Instant) -> LeaseState; term(a: &RemoteLease) -> u64;
    remaining_ns(a: &RemoteLease, b: Instant) -> Option<i64>; renewed_by(a: &RemoteLease) -> RenewedBy;
    claims_renewal(a: &RemoteLease, b: Instant, c: u64) -> bool;
});
implements!(RenewedBy: Copy + Debug + Default + Eq + Send + Sync);
variants!(RenewedBy { Nothing, Election, Write, Read });
functions!(RenewedBy { as_str(a: RenewedBy) -> &'static str; });
implements!(RequestHeader: Clone + Debug + Default + Eq + Send + Sync);
fields!(RequestHeader {
    region_id: RegionId, peer_id: PeerId, store_id: StoreId, epoch: RegionEpoch, term: u64, read_quorum: bool,
    replica_read: bool, stale_read_ts: Option<u64>, flashback: bool
});
implements!(RequestPolicy: Copy + Debug + Eq + Send + Sync);
variants!(RequestPolicy { ReadLocal, StaleRead, ReadIndex, ProposeNormal, ProposeAdmin, ProposeTransferLeader });
functions!(RequestPolicy { title(a: RequestPolicy) -> &'static str; });
implements!(RollbackMerge: Copy + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(RollbackMerge { commit: u64 });
const _: &[Rule] = Rule::ALL;
implements!(Rule: Copy + Debug + FromStr + Ord + Send + Sync);
variants!(Rule {
    L1, L2, L4, L5a, L5b, L6, L7, L8, L12, L13, L14, L15, L16, T1, T2, T3a, T4, T5, T6, T9, T11, T12, T16, B1, B2, B5,
    S2a, S2b, S3, P4, P5, P13, L10, L11, P3, S1, S4, T15, S5, M1, M2, M3, M4, M6, M7, M8, F1, F2, F3, F4, P2, R1, R2,
    R3, X1
});
functions!(Rule {
    id(a: Rule) -> &'static str; says(a: Rule) -> &'static str; outcome(a: Rule) -> Outcome;
    is_covered_by_strict(a: Rule) -> bool;
});
const _: Rules = Rules::ALL_ON;
implements!(Rules: Copy + Debug + Default + Eq + Send + Sync);
functions!(Rules { without(a: Rules, b: Rule) -> Rules; });
implements!(ScanRange: Clone + Debug + Default + Eq + Send + Sync);
fields!(ScanRange { from: Vec<u8>, to: Vec<u8>, limit: usize });
functions!(ScanRange { all() -> ScanRange; });
implements!(SleepPoint: Copy + Debug + Eq + Send + Sync);
fields!(SleepPoint { term: u64, index: u64 });
implements!(SnapContext: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(SnapContext { header: RequestHeader, read_id: Option<ThreadReadId>, deadline: Option<Duration> });
implements!(SnapshotAsk: Clone + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(SnapshotAsk { id: Vec<u8>, number: u64, from_key: Vec<u8> });
implements!(SnapshotPiece: Clone + Debug + Default + Eq + Send + Sync + prost::Message);
fields!(SnapshotPiece { id: Vec<u8>, number: u64, data: Vec<u8>, checksum: u32, next_key: Vec<u8>, is_last: bool });
implements!(Split: Clone + Debug + Default + PartialEq + Send + Sync + prost::Message);
fields!(Split { pieces: Vec<SplitPiece>, right_derive: bool });
implements!(SplitPiece: Clone + Debug + Default + PartialEq + Send + Sync + prost::Message);
fields!(SplitPiece { split_key: Vec<u8>, region_id: u64, peer_ids: Vec<u64> });
implements!(Store: Debug + Send + Sync);
functions!(Store {
    start(a: StoreConfig, b: &LocalNetwork<<StoreEngine as Engine>::Snapshot>) -> Result<Store, StoreError>;
    store_id(a: &Store) -> StoreId; kv(a: &Store) -> RaftKv<StoreEngine>; campaign(a: &Store, b: RegionId);
    apply_gate(a: &Store) -> &ApplyGate; failure(a: &Store) -> Option<&Error>;
    refused_messages(a: &Store) -> &RefusedMessages; stop(a: Store) -> impl Future<Output = ()>;
});
implements!(StoreConfig: Send + Sync);
fields!(StoreConfig {
    store_id: StoreId, cluster_id: u64, path: PathBuf, config: Config, regions: Vec<Region>, clock: Arc<dyn Clock>,
    block_cache: BlockCache, tracer: Tracer, pd: Pd, seed: u64
});
implements!(StoreError: From<ConfigError> + From<EngineError> + Send + Sync + std::error::Error);
variants!(StoreError {
    Config(ConfigError), OtherTiming { store: StoreId, other: StoreId }, Engine(EngineError), Ident(_), Storage(_),
    Peer { store: StoreId, path: PathBuf, error: Error }
});
implements!(StoreId: Copy + Debug + Default + Display + Hash + Ord + Send + Sync);
fields!(StoreId { 0: u64 });
implements!(ThreadReadId: Clone + Debug + Eq + Send + Sync);
functions!(ThreadReadId { new(a: &dyn Clock) -> ThreadReadId; });
implements!(TraceContext: Copy + Debug + Display + Eq + Hash + Send + Sync);
fields!(TraceContext { trace_id: u128, span_id: u64, flags: u8 });
implements!(Tracer: Clone + Debug + Default + Send + Sync);
functions!(Tracer { new(a: impl Propagator) -> Tracer; });
implements!(UnknownRule: Clone + Eq + Send + Sync + std::error::Error);
implements!(WriteResponse: Debug + Send + Sync);
fields!(WriteResponse { result: Result<u64, Error>, trace: Option<TraceContext> });
implements!(BlockCache: Clone + Debug + Send + Sync);
functions!(BlockCache { new(a: usize) -> BlockCache; used_bytes(a: &BlockCache) -> usize; });
implements!(Care: Copy + Debug + Eq + Send + Sync);
variants!(Care { Counts, Times });
implements!(Durability: Copy + Debug + Eq + Send + Sync);
variants!(Durability { Synced, Unsynced });
functions!(Engine {
    snapshot[This: Engine](a: &This) -> This::Snapshot;
    get[This: Engine](a: &This, b: Family, c: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;
    scan[This: Engine](a: &This, b: Family, c: &[u8], d: &[u8], e: &mut Visit<'_>) -> Result<(), EngineError>;
    measure[This: Engine, R](a: &This, b: Care, c: impl FnOnce(&This) -> R) -> (R, EngineUsage);
    has_room[This: Engine](a: &This, b: u64) -> bool;
    write[This: Engine](a: &This, b: &WriteBatch, c: Durability) -> Result<(), EngineError>;
});
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl Engine for Own {
    type Snapshot = MemorySnapshot; fn snapshot(&self) -> Self::Snapshot { unreachable!() }
    fn get(&self, _: Family, _: &[u8]) -> Result<Option<Vec<u8>>, EngineError> { unreachable!() }
    fn scan(&self, _: Family, _: &[u8], _: &[u8], _: &mut Visit<'_>) -> Result<(), EngineError> { unreachable!() }
    fn write(&self, _: &WriteBatch, _: Durability) -> Result<(), EngineError> { unreachable!() }
} };
implements!(EngineError: Clone + Send + Sync + std::error::Error);
variants!(EngineError {
    InUse { path: PathBuf, detail: String }, OtherVersion { path: PathBuf, detail: String },
    Corrupted { path: PathBuf, place: String, detail: String }, DiskFull { path: PathBuf, detail: String },
    Io { path: PathBuf, place: String, detail: String }, KeyTooLong { family: &'static str, bytes: usize }
});
functions!(EngineSnapshot {
    get[This: EngineSnapshot](a: &This, b: Family, c: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;
    scan[This: EngineSnapshot](a: &This, b: Family, c: &[u8], d: &[u8], e: &mut Visit<'_>) -> Result<(), EngineError>;
    measure[This: EngineSnapshot, R](a: &This, b: Care, c: impl FnOnce(&This) -> R) -> (R, EngineUsage) where [This: Sized];
});
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl EngineSnapshot for Own {
    fn get(&self, _: Family, _: &[u8]) -> Result<Option<Vec<u8>>, EngineError> { unreachable!() }
    fn scan(&self, _: Family, _: &[u8], _: &[u8], _: &mut Visit<'_>) -> Result<(), EngineError> { unreachable!() }
} };
implements!(EngineUsage: Copy + Debug + Default + Eq + Send + Sync);
fields!(EngineUsage {
    block_reads: u64, block_bytes: u64, block_read: Option<Duration>, tombstones: u64, keys: Option<u64>
});
functions!(EngineUsage { since(a: EngineUsage, b: EngineUsage) -> EngineUsage; });
const _: [Family; 3] = Family::ALL;
implements!(Family: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Family { Raft, State, Data });
functions!(Family { name(a: Family) -> &'static str; });
const _: bool = raftlens_core::engine::IS_ON_DISK;
const _: usize = raftlens_core::engine::MAX_KEY_BYTES;
implements!(MemoryEngine: Clone + Debug + Default + Engine + Send + Sync);
functions!(MemoryEngine {
    new() -> MemoryEngine; crash(a: &MemoryEngine); crash_keeping(a: &MemoryEngine, b: usize);
    unsynced_writes(a: &MemoryEngine) -> usize;
});
implements!(MemorySnapshot: Debug + EngineSnapshot + Send + Sync);
implements!(RocksEngine: Clone + Debug + Engine + Send + Sync);
functions!(RocksEngine {
    open(a: impl AsRef<Path>, b: &RocksOptions) -> Result<RocksEngine, EngineError>; path(a: &RocksEngine) -> &Path;
});
implements!(RocksOptions: Clone + Debug + Default + Send + Sync);
fields!(RocksOptions { block_cache: BlockCache, write_buffer_bytes: usize } ..);
functions!(RocksOptions {
    sharing(a: BlockCache) -> RocksOptions; in_memory() -> Result<RocksOptions, EngineError>;
    is_in_memory(a: &RocksOptions) -> bool;
});
implements!(RocksSnapshot: Debug + EngineSnapshot + Send + Sync);
const _: () = { fn alias(a: &'static StoreEngine) -> &'static (RocksEngine) { a } };
const _: () = { fn alias<'a>(a: Box<Visit<'a>>) -> Box<dyn FnMut(&[u8], &[u8]) -> bool + 'a> { a } };
implements!(WriteBatch: Clone + Debug + Default + Eq + Send + Sync);
functions!(WriteBatch {
    new() -> WriteBatch; put(a: &mut WriteBatch, b: Family, c: impl Into<Vec<u8>>, d: impl Into<Vec<u8>>);
    delete(a: &mut WriteBatch, b: Family, c: impl Into<Vec<u8>>);
    delete_range(a: &mut WriteBatch, b: Family, c: impl Into<Vec<u8>>, d: impl Into<Vec<u8>>);
    len(a: &WriteBatch) -> usize; is_empty(a: &WriteBatch) -> bool; clear(a: &mut WriteBatch);
    append(a: &mut WriteBatch, b: &mut WriteBatch); iter(a: &WriteBatch) -> Iter<'_, WriteOp>;
});
implements!(WriteOp: Clone + Debug + Eq + Send + Sync);
variants!(WriteOp {
    Put { family: Family, key: Vec<u8>, value: Vec<u8> }, Delete { family: Family, key: Vec<u8> },
    DeleteRange { family: Family, from: Vec<u8>, to: Vec<u8> }
});
implements!(CallId: Copy + Debug + Eq + Send + Sync);
implements!(History: Clone + Debug + Default + Display + Eq + FromStr + Send + Sync);
fields!(History { ops: Vec<Op> });
implements!(HistoryRecord: Clone + Debug + Default + Send + Sync);
functions!(HistoryRecord {
    new() -> HistoryRecord; recorder(a: &HistoryRecord, b: u64) -> Recorder; take(a: &HistoryRecord) -> History;
});
implements!(HistoryTextError: Clone + Eq + Send + Sync + std::error::Error);
fields!(HistoryTextError { line: usize, what: String });
implements!(Op: Clone + Debug + Eq + Send + Sync);
fields!(Op { client: u64, key: Vec<u8>, kind: OpKind, invoked_ns: u64, returned_ns: Option<u64> });
functions!(Op { value(a: &Op) -> Option<&[u8]>; is_write(a: &Op) -> bool; });
implements!(OpKind: Clone + Debug + Eq + Send + Sync);
variants!(OpKind { Write(Vec<u8>), Read(Option<Vec<u8>>) });
implements!(Recorder: Debug + Send + Sync);
functions!(Recorder {
    call_write(a: &mut Recorder, b: impl Into<Vec<u8>>, c: impl Into<Vec<u8>>, d: Instant) -> CallId;
    call_read(a: &mut Recorder, b: impl Into<Vec<u8>>, c: Instant) -> CallId;
    write_returned(a: &mut Recorder, b: CallId, c: Instant);
    read_returned(a: &mut Recorder, b: CallId, c: Option<Vec<u8>>, d: Instant); refused(a: &mut Recorder, b: CallId);
});
implements!(Verdict: Clone + Debug + Eq + Send + Sync);
variants!(Verdict {
    Linearizable, Violation { key: Vec<u8>, kind: ViolationKind, witness: Vec<Op>, explanation: String },
    Malformed { key: Vec<u8>, witness: Vec<Op>, explanation: String }
});
implements!(ViolationKind: Copy + Debug + Ord + Send + Sync);
variants!(ViolationKind { NeverWritten, FromTheFuture, TwoAtOnce, NoRoom });
implements!(AskRead: Copy + Debug + Eq + Send + Sync);
variants!(AskRead { Leader, Scan, Quorum, Replica, Index { consumer: u64 } });
implements!(Asked: Clone + Debug + Eq + Send + Sync);
variants!(Asked { Write(Vec<u8>), Read(AskRead), Transfer(u64), Change(&'static str) });
implements!(DiskKind: Copy + Debug + Default + Eq + Send + Sync);
variants!(DiskKind { Memory, Rocks });
const _: &[Fault] = Fault::EVERY;
implements!(Fault: Copy + Debug + Display + FromStr + Hash + Ord + Send + Sync);
variants!(Fault {
    Partition, OneWayCut, Drop, Duplicate, Delay, PauseRaft, PauseApply, PauseReader, ClockRate, CrashRestart,
    DiskStall, DiskFull, TransferLeader, Lull, Split, Merge, ChangePeers, Reorder, ClockStep, ClockFreeze
});
functions!(Fault {
    as_str(a: Fault) -> &'static str; is_within_assumptions(a: Fault) -> bool; all() -> Vec<Fault>;
    parse_list(a: &str) -> Result<Vec<Fault>, UnknownFault>;
});
implements!(Happening: Clone + Debug + PartialEq + Send + Sync);
variants!(Happening {
    Called(OpId), Answered(OpId, ReplicaState), Leads { term: u64 }, StepsDown { term: u64 },
    Lease { state: LeaseState, left_ns: i64, by: RenewedBy }, Sent(Message), Received(Message), Applied { index: u64 },
    Fault(String), Crashed, Started, Remark(String)
});
implements!(Invariant: Copy + Debug + Hash + Ord + Send + Sync);
variants!(Invariant {
    Linearizability, OneAnswer, LeaseExclusive, ElectionSafety, AppliedMonotonic, CommittedEntries, Liveness,
    StoreStopped
});
functions!(Invariant { as_str(a: Invariant) -> &'static str; });
implements!(Message: Clone + Debug + Eq + Send + Sync);
fields!(Message {
    number: u64, sent_ns: u64, from: u64, to: u64, kind: MessageKind, term: u64, entries: usize, index: u64,
    is_for_read: bool, rejects: bool
});
const _: MessagePattern = MessagePattern::ANY;
implements!(MessagePattern: Copy + Debug + Eq + Send + Sync);
functions!(MessagePattern {
    in_region(a: MessagePattern, b: u64) -> MessagePattern; parse(a: &str) -> Result<MessagePattern, UnknownMessage>;
});
implements!(MovedRegion: Copy + Debug + Default + Eq + Send + Sync);
fields!(MovedRegion { pieces: u64, sent_again: u64, longest_piece_bytes: usize });
implements!(NetworkCounts: Copy + Debug + Default + Eq + Send + Sync);
fields!(NetworkCounts { sent: u64, lost: u64, duplicated: u64, held: u64 });
implements!(OpId: Copy + Debug + Display + Hash + Ord + Send + Sync);
fields!(OpId { 0: u64 });
implements!(OpResult: Clone + Debug + Eq + Send + Sync);
variants!(OpResult {
    Pending, Value { value: Option<Vec<u8>>, mode: ReadMode, term: u64 }, Written, Failed(Error), GivenUp
});
implements!(Operation: Clone + Debug + Eq + Send + Sync);
fields!(Operation { client: Option<usize>, node: u64, region: u64, key: Vec<u8>, asked: Asked, result: OpResult });
implements!(ReplicaState: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(ReplicaState {
    term: u64, is_leader: bool, commit: u64, applied: u64, lease: Option<LeaseState>, lease_left_ns: Option<i64>,
    reader_lease_left_ns: Option<i64>
});
implements!(ReplicaView: Copy + Debug + Eq + Send + Sync);
fields!(ReplicaView {
    term: u64, is_leader: bool, commit: u64, applied: u64, last: u64, pending_reads: usize, has_leader: bool,
    is_asleep: bool
});
implements!(Report: Clone + Debug + Eq + Send + Sync);
fields!(Report {
    seed: u64, hash: u64, events: u64, operations: BTreeMap<&'static str, u64>, changes: BTreeMap<&'static str, u64>,
    situations: BTreeMap<Situation, u64>, faults: BTreeMap<&'static str, u64>, elections: u64, sleeps: u64,
    refused: BTreeMap<&'static str, u64>, network: NetworkCounts, simulated_ns: u64, violations: Vec<Violation>,
    log: Vec<String>
});
functions!(Report { answered(a: &Report) -> u64; });
implements!(Room: Copy + Debug + Default + Eq + Send + Sync);
variants!(Room { Enough, Low, None });
implements!(RunConfig: Clone + Debug + Default + Send + Sync);
fields!(RunConfig { sim: SimConfig, faults: Vec<Fault>, duration: Duration, allow_unsafe: bool });
implements!(RunPath: Clone + Debug + Default + Eq + Send + Sync);
fields!(RunPath { seed: u64, turns: Vec<Turn> });
implements!(Scene: Clone + Debug + PartialEq + Send + Sync);
fields!(Scene { at_ns: u64, node: Option<u64>, region: u64, what: Happening });
implements!(SimClock: Clock + Debug + Send + Sync);
functions!(SimClock {
    set_wall_ns(a: &SimClock, b: i64); rate_ppm(a: &SimClock) -> i64; set_rate_ppm(a: &SimClock, b: i64);
    step_ns(a: &SimClock, b: i64); freeze(a: &SimClock); is_frozen(a: &SimClock) -> bool;
});
implements!(SimConfig: Clone + Debug + Send + Sync);
fields!(SimConfig {
    seed: u64, voters: u64, learners: u64, spares: u64, split_keys: Vec<Vec<u8>>, keys: Vec<Vec<u8>>, clients: usize,
    think_ns: Range<u64>, replica_reads: bool, core: Config, other_settings: BTreeMap<u64, Config>,
    hides_settings: bool, rules: Rules, tracer: Tracer, watch: Option<Watch>, disk: DiskKind, latency_ns: Range<u64>,
    poll_delay_ns: Range<u64>, disk_ns: Range<u64>, apply_ns: Range<u64>
});
functions!(SimConfig { new(a: u64) -> SimConfig; scripted(a: u64) -> SimConfig; core() -> Config; });
implements!(SimError: Clone + From<ConfigError> + From<Error> + PartialEq + Send + Sync + std::error::Error);
variants!(SimError {
    Config(ConfigError), OtherTiming { node: u64 }, Store(Error),
    OutOfRange { name: &'static str, value: u64, must: &'static str }
});
implements!(Situation: Copy + Debug + Display + Hash + Ord + Send + Sync);
fields!(Situation { what: &'static str, during: &'static str, role: &'static str });
implements!(Steering: Clone + Debug + Default + Send + Sync);
functions!(Steering {
    next(a: &mut Steering, b: u64) -> RunPath; learn(a: &mut Steering, b: &RunPath, c: &Report);
    situations(a: &Steering) -> Vec<(Situation, u64)>;
});
implements!(StoppedRead: Debug + Send + Sync);
implements!(Story: Clone + Debug + Default + Send + Sync);
fields!(Story { scenes: Vec<Scene>, operations: BTreeMap<OpId, Operation> });
implements!(Tally: Clone + Debug + Default + Send + Sync);
functions!(Tally {
    sent(a: &Tally, b: MessagePattern, c: u64, d: u64) -> u64; read_rounds(a: &Tally, b: u64) -> usize;
});
implements!(TrueTime: Clone + Debug + Default + Send + Sync);
functions!(TrueTime { now_ns(a: &TrueTime) -> u64; });
implements!(Turn: Copy + Debug + Eq + Send + Sync);
fields!(Turn { at_ns: u64, seed: u64 });
implements!(UnknownFault: Clone + Eq + Send + Sync + std::error::Error);
fields!(UnknownFault { name: String });
implements!(UnknownMessage: Clone + Eq + Send + Sync + std::error::Error);
fields!(UnknownMessage { 0: String });
implements!(Violation: Clone + Debug + Display + Eq + Send + Sync);
fields!(Violation { invariant: Invariant, seed: u64, at_ns: u64, words: String, operations: Vec<Op> });
implements!(Watch: Clone + Debug + Default + Send + Sync);
fields!(Watch { time: TrueTime, story: Range<u64> });
implements!(World: Debug + Send + Sync);
functions!(World {
    nodes(a: &World) -> u64; leader(a: &World, b: u64) -> Option<u64>;
    lease_state(a: &World, b: u64, c: u64) -> Option<LeaseState>;
    lease_left_ns(a: &World, b: u64, c: u64) -> Option<i64>; replica(a: &World, b: u64, c: u64) -> Option<ReplicaView>;
    applied_value(a: &World, b: u64, c: &[u8]) -> Option<Vec<u8>>;
    log(a: &World) -> impl DoubleEndedIterator<Item = &str>; keep_log(a: &mut World);
    keep_log_of(a: &mut World, b: Range<u64>); trace_hash(a: &World) -> u64; events(a: &World) -> u64;
    elections(a: &World) -> u64; check_history(a: &mut World) -> bool; region_for(a: &World, b: &[u8]) -> u64;
    put_replica(a: &mut World, b: u64, c: u64, d: PeerRole) -> OpId;
    remove_replica(a: &mut World, b: u64, c: u64) -> OpId;
    change_replicas(a: &mut World, b: u64, c: Vec<PeerChange>) -> OpId;
    put_change(a: &mut World, b: u64, c: u64, d: PeerRole) -> PeerChange;
    remove_change(a: &World, b: u64, c: u64) -> Option<PeerChange>; has_replica(a: &World, b: u64, c: u64) -> bool;
    first_index(a: &World, b: u64, c: u64) -> Option<u64>; snapshot_pieces(a: &World, b: u64, c: u64) -> Option<u64>;
    is_installing_snapshot(a: &World, b: u64, c: u64) -> bool;
    piece_faults(a: &World, b: u64) -> BTreeMap<&'static str, u64>;
    hold(a: &mut World, b: MessagePattern, c: u64, d: u64);
    release(a: &mut World, b: MessagePattern, c: u64, d: u64) -> usize; release_all(a: &mut World) -> usize;
    drop_held(a: &mut World, b: MessagePattern, c: u64, d: u64) -> usize; held(a: &World) -> Vec<String>;
    cut(a: &mut World, b: u64, c: u64); mend(a: &mut World, b: u64, c: u64);
    slow(a: &mut World, b: u64, c: u64, d: Duration); isolate(a: &mut World, b: u64); heal(a: &mut World);
    network_counts(a: &World) -> NetworkCounts; pause_raft(a: &mut World, b: u64); resume_raft(a: &mut World, b: u64);
    pause_apply(a: &mut World, b: u64); resume_apply(a: &mut World, b: u64); pause_reader(a: &mut World, b: u64);
    resume_reader(a: &mut World, b: u64); crash(a: &mut World, b: u64); restart(a: &mut World, b: u64);
    downgrade(a: &mut World, b: u64); stall_disk(a: &mut World, b: u64, c: Duration);
    slow_snapshots(a: &mut World, b: u64, c: Duration); lose_cache(a: &mut World, b: u64, c: u64, d: Duration);
    add_tombstones(a: &mut World, b: u64, c: u64, d: Duration); litter(a: &mut World, b: u64, c: u64, d: Duration);
    burden_raft(a: &mut World, b: u64, c: u64, d: Duration); set_disk_room(a: &mut World, b: u64, c: Room);
    is_running(a: &World, b: u64) -> bool; clock(a: &World, b: u64) -> &SimClock;
    campaign(a: &mut World, b: u64, c: u64); set_election_timeout(a: &mut World, b: u64, c: u64, d: usize);
    calm_down(a: &mut World); elect(a: &mut World, b: u64, c: u64) -> Result<(), Error>;
    split(a: &mut World, b: u64, c: &[u8]) -> (u64, OpId);
    split_right_derive(a: &mut World, b: u64, c: &[u8]) -> (u64, OpId); merge(a: &mut World, b: u64, c: u64) -> OpId;
    run_until_merged(a: &mut World, b: u64, c: Duration) -> bool;
    region_on(a: &World, b: u64, c: u64) -> Option<Region>; known_regions(a: &World) -> Vec<Arc<Region>>;
    start_read_of(a: &mut World, b: u64, c: &Region, d: &[u8], e: AskRead) -> OpId;
    answer(a: &World, b: OpId) -> Option<&OpResult>;
    start_read_and_stop(a: &mut World, b: u64, c: &[u8]) -> Option<StoppedRead>;
    go_on_with(a: &mut World, b: StoppedRead) -> OpId; run_until(a: &mut World, b: u64);
    run_for(a: &mut World, b: Duration); run_while(a: &mut World, b: Duration, c: impl FnMut(&World) -> bool) -> bool;
    transfer(a: &mut World, b: u64, c: u64) -> OpId; start_write(a: &mut World, b: u64, c: &[u8], d: &[u8]) -> OpId;
    start_read(a: &mut World, b: u64, c: &[u8], d: AskRead) -> OpId; begin_batch(a: &World, b: u64) -> ThreadReadId;
    start_batch_read(a: &mut World, b: u64, c: &[u8], d: &ThreadReadId, e: bool) -> OpId; clients(a: &World) -> usize;
    speak_as(a: &mut World, b: Option<usize>); read_index_of(a: &World, b: OpId) -> Option<u64>;
    regions_made(a: &World) -> u64; result(a: &World, b: OpId) -> &OpResult;
    wait(a: &mut World, b: OpId, c: Duration) -> OpResult; violations(a: &World) -> &[Violation];
    history(a: &World) -> History; refused_messages(a: &World) -> BTreeMap<&'static str, u64>;
    operations(a: &World) -> &BTreeMap<&'static str, u64>; record_script(a: &mut World);
    recorded_script(a: &World) -> Option<String>; report(a: &World) -> Report; settle_max(a: &World) -> Duration;
    end_faults(a: &mut World); expect_to_settle(a: &mut World, b: Duration) -> Option<Duration>;
    settle(a: &mut World, b: Duration) -> Result<Duration, String>; keep_story(a: &mut World, b: Range<u64>);
    story_began_ns(a: &World) -> u64; story(a: &World) -> Story;
    remark(a: &mut World, b: Option<u64>, c: impl Into<String>); operation_ids(a: &World, b: &[Op]) -> Vec<OpId>;
    start_tally(a: &mut World); tally(a: &World) -> Option<&Tally>; new(a: SimConfig) -> Result<World, SimError>;
    new_unchecked(a: SimConfig) -> Result<World, SimError>; true_time(a: &World) -> TrueTime; now_ns(a: &World) -> u64;
    is_persisting(a: &World, b: u64) -> bool;
});
const _: &[Cause] = Cause::ALL;
implements!(Cause: Copy + Debug + Display + FromStr + Hash + Ord + Send + Sync);
variants!(Cause {
    EngineSnapshot, EngineBlocks, EngineTombstones, PollerBusy, MailboxFull, LeaseExpired, LeaseSuspect, NewLeader,
    LeaderChange, NoLeader, QuorumNetwork, QuorumVoter, DiskSync, ApplyLagLeader, ApplyLagReplica, HeadOfLine,
    ReadIndexLate, SnapshotInstall, SplitOrMerge, EpochChange, Deadline, RuntimeStall
});
functions!(Cause { as_str(a: Cause) -> &'static str; is_for_stores(a: Cause) -> bool; });
implements!(Plant: Clone + Debug + Eq + Send + Sync);
variants!(Plant { These(Vec<Cause>), Random });
functions!(Plant { parse(a: &str) -> Result<Plant, UnknownCause>; });
implements!(Planted: Clone + Debug + Eq + Send + Sync);
fields!(Planted { ailment: Cause, node: u64, region: u64, span_ns: Range<u64>, strength_ns: u64 });
implements!(PlantedInStores: Clone + Debug + Eq + Send + Sync);
fields!(PlantedInStores { planted: Vec<Planted>, longest_way: Duration });
const _: Range<u64> = raftlens_core::sim::plant::RECORDED_NS;
implements!(StoresError: From<Error> + From<StoreError> + Send + Sync + std::error::Error);
variants!(StoresError { Threads(std::io::Error), Start(StoreError), Ready(Error), OnlySimulated(String) });
implements!(UnknownCause: Clone + Eq + Send + Sync + std::error::Error);
fields!(UnknownCause { 0: String });
implements!(Mistake: Clone + From<UnknownMessage> + From<UnknownRule> + PartialEq + Send + Sync + std::error::Error);
variants!(Mistake {
    UnknownCommand { name: String, known: &'static str },
    UnknownWord { word: String, what: &'static str, known: String }, Missing(&'static str), Unexpected(String),
    BadForm { word: String, what: &'static str }, UnknownNode { node: u64, nodes: u64 },
    UnknownRegion { region: u64, regions: u64 }, NoUnit(String), WrittenTwice { key: String, value: String },
    UnknownClient { client: usize, clients: usize }, Down(u64), Runs(u64), NoReplica { node: u64, region: u64 },
    UnknownName { what: &'static str, name: String, known: String }, NameTaken(String), LabelOfNothing(String),
    Message(UnknownMessage), Rule(UnknownRule), World(SimError), NoLeader { node: u64, error: Error }, NoWorld,
    SecondWorld
});
implements!(PlayError: Clone + PartialEq + Send + Sync + std::error::Error);
fields!(PlayError { line: usize, text: String, why: Box<Mistake> });
implements!(Played: Debug + Send + Sync);
fields!(Played { text: String, violations: Vec<Violation>, world: Option<World> });
functions!(raftlens_core::history { check(a: &History) -> Verdict; });
functions!(raftlens_core::sim {
    move_region[E: Engine](a: (&E, &E), b: &Region, c: u64) -> Result<MovedRegion, Error>;
    operate_in(a: &mut World) -> Report; operators_config(a: u64, b: Rules) -> SimConfig;
    prepare(a: u64, b: &RunConfig) -> Result<World, SimError>;
    prepare_path(a: &RunPath, b: &RunConfig) -> Result<World, SimError>;
    run(a: u64, b: &RunConfig) -> Result<Report, SimError>; run_in(a: &mut World, b: &RunConfig) -> Report;
    run_path(a: &RunPath, b: &RunConfig) -> Result<Report, SimError>;
});
functions!(raftlens_core::sim::plant {
    run_planted(a: u64, b: &Plant, c: Tracer, d: Watch) -> Result<Vec<Planted>, SimError>;
    run_planted_in_stores(a: u64, b: &Plant, c: &Path, d: Tracer, e: &mut dyn FnMut()) -> Result<PlantedInStores, StoresError>;
});
functions!(raftlens_core::sim::play {
    play(a: &str, b: &[Rule]) -> Result<Played, PlayError>;
    play_with(a: &str, b: &[Rule], c: impl Fn(&mut SimConfig)) -> Result<Played, PlayError>;
    shrink(a: &str, b: &[Rule], c: u64, d: &dyn Fn() -> bool) -> Option<String>;
});
