//! Collects what a replay needs from the spans of the reference store, chunk by chunk.
//!
//! All times are in nanoseconds since the Unix epoch, and all durations in nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::integer;
use raftlens_model::internal::view::recorded::{DROPPED_TRACES, KEPT, SAMPLED};
use raftlens_model::{Span, TraceSet};

use super::fit::Sample;
use super::outcome::{Outcome, READ};

/// The ID of a store or of a region.
pub(super) type Id = u64;

/// What a client asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Asked {
    Write,
    /// A read that may use the lease.
    Read,
    QuorumRead,
    ReplicaRead,
}

pub(super) struct Request {
    pub(super) start_ns: u64,
    pub(super) asked: Asked,
    pub(super) store: Id,
    pub(super) region: Id,
}

/// Something that takes time whenever it happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Delay {
    Message { from: Id, to: Id },
    Fsync(Id),
    ApplyTask(Id),
    EngineSnapshot(Id),
    EngineRead(Id),
}

/// Something that does not work for a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outage {
    Process(Id),
    RaftThread(Id),
    ApplyThread(Id),
    Link { from: Id, to: Id },
    Store(Id),
}

/// A period in which entries waited for the apply thread.
pub(super) struct Backlog {
    pub(super) store: Id,
    pub(super) period_ns: Range<u64>,
    /// Only the last span of a backlog has it.
    pub(super) longest_task_ns: Option<u64>,
}

/// A leader of a region from some time on.
pub(super) struct Election {
    pub(super) period_ns: Range<u64>,
    pub(super) leader: Id,
    pub(super) is_transfer: bool,
}

/// What the spans of a recording say about its settings, its load and its faults.
#[derive(Default)]
pub struct Recording {
    period_ns: Range<u64>,
    pub(super) settings: Option<String>,
    /// The first start of each store, and each later one.
    pub(super) starts: BTreeMap<Id, Vec<u64>>,
    pub(super) restarts: Vec<(Id, u64)>,
    /// The times at which each store was seen to be down.
    pub(super) stops: BTreeMap<Id, Vec<u64>>,
    /// A store that crashed may have lost its start.
    pub(super) stores: BTreeSet<Id>,
    pub(super) voters: BTreeSet<Id>,
    pub(super) requests: Vec<Request>,
    pub(super) outcome: Outcome,
    pub(super) elections: BTreeMap<Id, Vec<Election>>,
    /// For each region, the first time at which a store acted as its leader, and that store.
    pub(super) first_leaders: BTreeMap<Id, (u64, Id)>,
    pub(super) delays: BTreeMap<Delay, Vec<Sample>>,
    /// The states in which a store waited for its disk.
    pub(super) long_fsyncs: BTreeMap<Id, Vec<Range<u64>>>,
    pub(super) backlogs: Vec<Backlog>,
    /// For a link, these are its silences, which may have any reason.
    pub(super) outages: BTreeMap<Outage, Vec<Range<u64>>>,
    pub(super) has_retries: bool,
    pub(super) has_pool_or_stale_reads: bool,
    pub(super) is_sample: bool,
}

impl Recording {
    /// Returns an empty one, which takes only the requests that start in a period.
    pub fn new(period_ns: Range<u64>) -> Recording {
        Recording { period_ns, ..Recording::default() }
    }

    /// Adds some complete traces.
    pub fn add(&mut self, traces: &TraceSet) {
        let assembly = Assembly::new(traces);
        let repeated = BTreeSet::from_iter(assembly.sent_again());

        for (at, span) in traces.spans.iter().enumerate().filter(|(at, _)| !repeated.contains(at)) {
            self.is_sample |=
                [KEPT, SAMPLED, DROPPED_TRACES].iter().any(|key| span.attribute(key).is_some());
            self.has_retries |= span.name == "raft.retry";
            self.has_pool_or_stale_reads |=
                matches!(&*span.name, "raft.read_pool" | "raft.safe_ts");

            let Some(store) = number(span, "raft.store_id") else { continue };
            self.stores.insert(store);
            if span.text("error.type") == Some("stopped") {
                self.stops.entry(store).or_default().push(span.end_ns);
            }

            match &*span.name {
                READ => self.add_read(span, store),
                // An admin command, such as a transfer, has no keys.
                "async_write" if number(span, "write.keys").unwrap_or(0) == 0 => {}
                "async_write" => self.add_request(span, store, Asked::Write),
                "step" => self.add_message(span, store, sender(&assembly, at)),
                "on_persisted" if span.attribute("wait.fsync_ns").is_some() => {
                    self.add_async_fsync(span, store)
                }
                "on_persisted" => self.add_wait(Delay::Fsync(store), span, "wait.disk_ns"),
                "answer_write" => self.add_wait(Delay::ApplyTask(store), span, "wait.engine_ns"),
                _ => self.add_state(span, store),
            }

            let region = number(span, "raft.region_id");
            if let Some(region) = region.filter(|_| span.text("raft.role") == Some("leader")) {
                let seen = (span.end_ns, store);
                let first = self.first_leaders.entry(region).or_insert(seen);
                *first = seen.min(*first);
            }

            let voters = span.text("quorum.voters").into_iter().flat_map(|ids| ids.split(','));
            self.voters.extend(voters.filter_map(|id| id.parse::<Id>().ok()));
        }
        self.stores.extend(&self.voters);
    }

    fn add_read(&mut self, span: &Span, store: Id) {
        if !self.period_ns.contains(&span.start_ns) {
            return;
        }

        let words = ["reject.reason", "read.mode"].map(|key| span.text(key).unwrap_or_default());
        let asked = if words.iter().any(|word| word.starts_with("replica")) {
            Asked::ReplicaRead
        } else if words.contains(&"read_quorum") {
            Asked::QuorumRead
        } else {
            Asked::Read
        };
        self.add_request(span, store, asked);
        self.outcome.add(span);

        // The engine is read last.
        for (delay, key) in [
            (Delay::EngineSnapshot(store), "wait.snapshot_ns"),
            (Delay::EngineRead(store), "wait.engine_ns"),
        ] {
            if span.attribute("error.type").is_none() {
                self.add_sample(delay, span.end_ns, number(span, key).unwrap_or(0));
            }
        }
    }

    fn add_request(&mut self, span: &Span, store: Id, asked: Asked) {
        if self.period_ns.contains(&span.start_ns) {
            let region = number(span, "raft.region_id").unwrap_or(1);
            self.requests.push(Request { start_ns: span.start_ns, asked, store, region });
        }
    }

    /// Adds the time in transit of a message, and that of the fsync which a follower needed to acknowledge an append.
    fn add_message(&mut self, step: &Span, to: Id, sender: Option<&Span>) {
        let Some((from, sender)) = number(step, "message.from_store").zip(sender) else { return };

        // Without it, the step is of a message that served this request, and that another span sent.
        let Some(kept_ns) = number(step, "message.kept_ns") else { return };
        let mailbox_ns = number(step, "wait.mailbox_ns").unwrap_or(0);

        // With a log writer, the wait for the disk also has the rest of the fsync before.
        let fsync_ns = number(step, "message.kept_fsync_ns");
        let fsync_ns = fsync_ns.or_else(|| number(step, "message.kept_disk_ns")).unwrap_or(0);

        let sent_ns = sender.start_ns.saturating_add(kept_ns);
        let arrived_ns = step.start_ns.saturating_sub(mailbox_ns);
        self.add_sample(
            Delay::Message { from, to },
            arrived_ns,
            arrived_ns.saturating_sub(sent_ns),
        );

        if fsync_ns > 0 && step.text("message.type") == Some("MsgAppendResponse") {
            self.add_sample(Delay::Fsync(from), sent_ns, fsync_ns);
        }
    }

    /// Adds the fsync of a log writer, whose result then waited in the mailbox.
    fn add_async_fsync(&mut self, on_persisted: &Span, store: Id) {
        let [fsync_ns, mailbox_ns] =
            ["wait.fsync_ns", "wait.mailbox_ns"].map(|key| number(on_persisted, key).unwrap_or(0));
        let end_ns = on_persisted.start_ns.saturating_sub(mailbox_ns);
        self.add_sample(Delay::Fsync(store), end_ns, fsync_ns);
    }

    /// Adds a wait that ended when its span began.
    fn add_wait(&mut self, delay: Delay, span: &Span, key: &str) {
        if let Some(duration_ns) = number(span, key) {
            self.add_sample(delay, span.start_ns, duration_ns);
        }
    }

    fn add_sample(&mut self, delay: Delay, end_ns: u64, duration_ns: u64) {
        let sample = Sample { start_ns: end_ns.saturating_sub(duration_ns), duration_ns };
        self.delays.entry(delay).or_default().push(sample);
    }

    fn add_state(&mut self, span: &Span, store: Id) {
        let Some(elapsed_ns) = number(span, "raft.elapsed_ns") else { return };
        let period_ns = span.start_ns.saturating_sub(elapsed_ns)..span.end_ns;

        let outage = match &*span.name {
            "raft.pause" => Outage::Process(store),
            "raft.stall" | "raft.poll" => Outage::RaftThread(store),
            "raft.silence" => {
                let Some(from) = number(span, "message.from_store") else { return };
                Outage::Link { from, to: store }
            }
            _ => return self.add_other_state(span, store, period_ns),
        };
        self.outages.entry(outage).or_default().push(period_ns);
    }

    fn add_other_state(&mut self, span: &Span, store: Id, period_ns: Range<u64>) {
        self.settings = self.settings.take().or(span.text("raft.settings").map(Into::into));

        match &*span.name {
            "raft.start" => {
                if span.text("raft.reason") == Some("restart") {
                    self.restarts.push((store, span.start_ns));
                }
                self.starts.entry(store).or_default().push(span.start_ns);
            }
            "raft.stop" => self.stops.entry(store).or_default().push(span.start_ns),
            "raft.persist" => self.long_fsyncs.entry(store).or_default().push(period_ns),
            "raft.apply" => {
                let longest_task_ns = number(span, "apply.longest_task_ns");
                self.backlogs.push(Backlog { store, period_ns, longest_task_ns });
            }
            "raft.election" if number(span, "raft.leader_id") == Some(store) => {
                let is_transfer = span.text("raft.reason") == Some("transfer");
                let region = number(span, "raft.region_id").unwrap_or(1);
                let election = Election { period_ns, leader: store, is_transfer };
                self.elections.entry(region).or_default().push(election);
            }
            _ => {}
        }
    }
}

fn number(span: &Span, key: &str) -> Option<u64> {
    span.attribute(key).and_then(integer).map(i64::cast_unsigned)
}

/// Returns the span that sent the message of a step.
fn sender<'a>(assembly: &Assembly<'a>, step: usize) -> Option<&'a Span> {
    let spans = &assembly.traces().spans;
    let mut links = spans[step].links.iter();
    let linked = || links.find_map(|link| assembly.find(link.trace_id, link.span_id));
    assembly.parent(step).or_else(linked).map(|at| &spans[at])
}
