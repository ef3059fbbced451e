//! Reports which verdicts the spans of a Raft store support, and what to add for the others.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanView};

use crate::attribution::extensions::Spans;
use crate::attribution::raft::attribution::{attribute, reads};
use crate::attribution::raft::stages::Stages;
use crate::attribution::timeline::Timelines;
use crate::prepare::roles::Role;
use crate::results::cause::Cause;
use crate::results::gap::{Gap, GapKind};

/// One distinction that verdicts can make if the spans for it are recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capability {
    /// The distinction, such as `apply lag`.
    pub name: &'static str,
    /// The causes that depend on it.
    pub causes: &'static [Cause],
    /// The spans or attributes that it needs.
    pub needs: &'static str,
    /// The number of reads, or of background spans, that have them.
    pub found: usize,
}

/// An input's coverage of the Raft span convention.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The number of Raft reads.
    pub reads: usize,
    /// Every capability, supported or not, the most basic first.
    pub capabilities: Vec<Capability>,
    /// The stores whose spans are missing or incomplete.
    pub gaps: Vec<Gap>,
}

/// The counts behind [`Capability::found`].
#[derive(Default)]
struct CapabilityCounts {
    reads: usize,
    store: usize,
    quorum: usize,
    apply: usize,
    storage: usize,
    voter: usize,
    link: usize,
    follower: usize,
    disk: usize,
    stall: usize,
    errors: usize,
    writes: usize,
    commits: usize,
    /// The spans that occur only within a read.
    read_phases: usize,
}

impl CapabilityCounts {
    fn add_read<S: Spans>(&mut self, assembly: &Assembly<'_, S>, root: usize) {
        let (Some(span), Some(read)) = (assembly.traces().view(root), attribute(assembly, root))
        else {
            return;
        };
        let (stages, facts) = (Stages::new(assembly, root), &read.facts);
        let has = |role, key| {
            span.has(key)
                || stages.phase(role).is_some()
                || stages.apply_reads.is_some_and(|(_, served)| served.has(key))
        };
        self.reads += 1;
        self.store += usize::from(facts.store.is_some());
        self.quorum += usize::from(has(Role::ReadIndex, Key::Quorum));
        self.apply += usize::from(has(Role::ApplyWait, Key::Apply));
        self.storage += usize::from(has(Role::StorageRead, Key::Engine));
        self.voter += usize::from(!facts.acks.is_empty());
        self.link += usize::from(facts.acks.iter().any(|ack| ack.asked_ns.is_some()));
        self.follower += usize::from(facts.leader.is_some());
        self.disk += usize::from(facts.stay.is_some_and(|wait| wait.disk_ns.is_some()));
        self.stall += usize::from(facts.stay.is_some_and(|wait| wait.poller_ns.is_some()));
        self.errors += usize::from(
            facts.error_type.is_some() && !facts.is_cancelled()
                || stages.failed_attempt().is_some(),
        );
    }
}

impl Coverage {
    /// Counts what the reads and the background spans of `assembly` record.
    pub fn new<S: Spans>(assembly: &Assembly<'_, S>) -> Coverage {
        let mut counts = CapabilityCounts::default();
        reads(assembly).into_iter().for_each(|root| counts.add_read(assembly, root));
        for span in assembly.traces().views() {
            match Role::from_span(span) {
                Some(Role::Write) => counts.writes += 1,
                Some(Role::ReadIndex | Role::StorageRead) => counts.read_phases += 1,
                _ if !span.has(Key::Store) => {}
                Some(Role::Commit | Role::Persisted) => counts.commits += 1,
                Some(Role::Persist) => counts.disk += 1,
                Some(Role::Stall) => counts.stall += 1,
                Some(Role::Heartbeat) if span.has(Key::MessageFrom) => {
                    counts.voter += 1;
                    counts.link += 1;
                }
                _ => {}
            }
        }
        let row = |name, causes: &'static [Cause], needs, found| Capability {
            name,
            causes,
            needs,
            found,
        };
        let capabilities = vec![
            row("reads", &[], "a span raft.read around each read", counts.reads),
            row(
                "node, and a span that blocks its worker",
                &[Cause::RuntimeStall],
                "raft.store_id, an integer, on raft.read or raft.read_index",
                counts.store,
            ),
            row("quorum wait", &[Cause::QuorumSlow], "a child span raft.read_index", counts.quorum),
            row(
                "apply lag",
                &[Cause::ApplyLagLeader, Cause::ApplyLagReplica],
                "a child span raft.apply_wait",
                counts.apply,
            ),
            row("storage read", &[Cause::Engine], "a child span raft.storage_read", counts.storage),
            row(
                "voter that completed the quorum",
                &[Cause::QuorumVoter],
                "raft.step on the leader for each heartbeat response, or raft.heartbeat",
                counts.voter,
            ),
            row(
                "slow link",
                &[Cause::QuorumNetwork],
                "raft.step on the voters for each heartbeat, or raft.heartbeat",
                counts.link,
            ),
            row(
                "follower reads",
                &[Cause::ReadIndexLate],
                "raft.role on raft.read_index, and raft.step for ReadIndex messages",
                counts.follower,
            ),
            row("slow disk", &[Cause::DiskSync], "raft.persist around log appends", counts.disk),
            row(
                "elections",
                &[Cause::LeaderChange, Cause::NoLeader, Cause::NewLeader],
                "error.type on a failed raft.read or raft.read_index",
                counts.errors,
            ),
            row(
                "stalls without a span",
                &[Cause::RuntimeStall],
                "raft.stall when the Raft loop ran late",
                counts.stall,
            ),
            row("writes", &[], "a span raft.write around each write", counts.writes),
            row(
                "replication wait of writes",
                &[Cause::QuorumSlow],
                "a child span raft.commit, with raft.store_id",
                counts.commits,
            ),
        ];

        // A capability already says whether fsyncs and stalls are recorded at all.
        let mut timelines = Timelines::default();
        timelines.observe(std::slice::from_ref(assembly));
        let mut gaps = timelines.gaps();
        gaps.retain(|gap| {
            gap.kind != GapKind::NoStalls && (gap.kind != GapKind::NoFsyncs || counts.disk > 0)
        });

        if counts.reads == 0 && counts.writes == 0 && counts.read_phases > 0 {
            gaps.push(Gap::missing_from_stages("the span raft.read", "no read is counted"));
        }

        Coverage { reads: counts.reads, capabilities, gaps }
    }
}
