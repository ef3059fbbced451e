//! Counts the reads by the way in which they were served, and says why most missed the lease, if they did.

use std::collections::BTreeMap;

use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::client_side::STALE_READ;
use crate::attribution::raft::facts::{Facts, RETRIED};
use crate::detect::raft::quorum::HIBERNATION_HELP;
use crate::results::cause::Cause;
use crate::results::figures::count;
use crate::results::read_modes::{LeaseMisses, ReadModeRow};
use crate::results::wait_labels::{mode_label, reject_label};
use crate::tuning::TUNING;

/// Maximum number of rows with a name from the input: more than the reference store has modes and reasons.
const MAX_ROWS: usize = 32;
/// The advised length of a lease, in ReadIndex rounds. A store renews it when a quarter is left, so it
/// needs four rounds, and the fifth is a margin. For the same reason, a tick must fit that quarter.
const ROUNDS_PER_LEASE: u64 = 5;

/// A row of the table. The variants are in the order of the rows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Lease,
    /// A ReadIndex in place of a lease read.
    LeaseMissed(Miss),
    /// A ReadIndex that the caller asked for.
    Requested,
    /// A ReadIndex of a store that records no reason.
    ReadIndex,
    Follower,
    Stale,
    /// A `read.mode` of another store.
    Other(ArcStr),
    Retried,
    Unrecorded,
    Unfinished,
    Failed,
}

/// Why a leader could not serve a read under its lease.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Miss {
    Expired,
    Suspect,
    NewLeader,
    /// Another `reject.reason`.
    Other(ArcStr),
}

impl Mode {
    fn of(facts: &Facts) -> Mode {
        if facts.error.is_some() {
            return Mode::Failed;
        }
        if facts.waits_in.is_some() {
            return Mode::Unfinished;
        }

        let Some(mode) = &facts.mode else { return Mode::Unrecorded };
        match &**mode {
            RETRIED => Mode::Retried,
            STALE_READ => Mode::Stale,
            "lease_local" | "lease_shared" | "read_local" => Mode::Lease,
            "replica_lease" | "replica_quorum" => Mode::Follower,
            "read_quorum" => Mode::Requested,
            "read_index" | "read_index_batched" => Mode::of_read_index(facts),
            _ => Mode::Other(mode.clone()),
        }
    }

    /// The Raft thread decides after the local reader, so its state of the lease goes before that one's reason.
    fn of_read_index(facts: &Facts) -> Mode {
        if facts.asked_leader() {
            return Mode::Follower;
        }

        let miss = match (facts.reject.as_deref(), facts.lease.as_deref()) {
            // Such a read may have joined the round of another, whose mode it then has.
            (Some("read_quorum"), _) => return Mode::Requested,
            (Some("applied_term"), _) => Miss::NewLeader,
            (_, Some("suspect")) => Miss::Suspect,
            (_, Some("expired")) | (Some("lease_expire" | "no_lease"), _) => Miss::Expired,
            (Some("suspect"), _) => Miss::Suspect,
            // A leader read that is marked as a replica read asks for nothing else.
            (Some("replica_read") | None, _) => return Mode::ReadIndex,
            (Some(other), _) => Miss::Other(other.into()),
        };
        Mode::LeaseMissed(miss)
    }

    fn name(&self) -> String {
        let name = match self {
            Mode::Lease => "lease read",
            Mode::LeaseMissed(miss) => return format!("ReadIndex, {}", miss.name()),
            Mode::Requested => "ReadIndex on request",
            Mode::ReadIndex => "ReadIndex",
            Mode::Follower => "follower read",
            Mode::Stale => "stale read",
            Mode::Other(mode) => return mode_label(mode),
            Mode::Retried => "retried after an error",
            Mode::Unrecorded => "no recorded read mode",
            Mode::Unfinished => "unfinished",
            Mode::Failed => "failed",
        };
        name.to_owned()
    }
}

impl Miss {
    fn name(&self) -> String {
        match self {
            Miss::Expired => Cause::LeaseExpired.name().to_owned(),
            Miss::Suspect => Cause::LeaseSuspect.name().to_owned(),
            Miss::NewLeader => Cause::NewLeader.name().to_owned(),
            Miss::Other(reason) => reject_label(reason),
        }
    }
}

/// The latencies of the traced reads of each mode.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadModes {
    latencies: BTreeMap<Mode, Sketch>,
    /// The quorum waits of the reads that found the lease expired, and began a round of their own.
    rounds: Sketch,
    /// For each read that found it expired, the time since its peer had last served a read.
    idle: Sketch,
    /// The number of those whose region had hibernated.
    hibernated: u64,
}

impl ReadModes {
    /// Adds a block of reads, in any order.
    pub(super) fn add<'a>(&mut self, reads: impl Iterator<Item = &'a Attribution>) {
        let mut ends_ns: BTreeMap<_, Vec<u64>> = BTreeMap::new();
        let mut expired = Vec::new();

        for read in reads.filter(|it| it.facts.logged.is_none() && !it.facts.is_write()) {
            let mut mode = Mode::of(&read.facts);
            if self.latencies.len() >= MAX_ROWS && !self.latencies.contains_key(&mode) {
                mode = match mode {
                    Mode::Other(_) => Mode::Other("other modes".into()),
                    Mode::LeaseMissed(Miss::Other(_)) => Mode::ReadIndex,
                    known => known,
                };
            }

            if matches!(mode, Mode::Lease | Mode::LeaseMissed(_)) {
                let peer = (read.facts.store, read.facts.region);
                ends_ns.entry(peer).or_default().push(read.end_ns());
            }
            if mode == Mode::LeaseMissed(Miss::Expired) {
                expired.push(read);
            }
            self.latencies.entry(mode).or_default().add(read.duration_ns);
        }

        ends_ns.values_mut().for_each(|ends_ns| ends_ns.sort_unstable());
        for read in expired {
            self.hibernated += u64::from(read.facts.has_hibernated);
            if read.facts.mode.as_deref() == Some("read_index") {
                self.rounds.add(read.in_state_ns(WaitState::Quorum));
            }

            let ends_ns = &ends_ns[&(read.facts.store, read.facts.region)];
            let earlier = &ends_ns[..ends_ns.partition_point(|ns| *ns <= read.start_ns)];
            if let Some(last_ns) = earlier.last() {
                self.idle.add(read.start_ns - last_ns);
            }
        }
    }

    pub(super) fn rows(&self) -> Vec<ReadModeRow> {
        let rows = self.latencies.iter().map(|(mode, latencies)| ReadModeRow {
            name: mode.name(),
            reads: latencies.count(),
            p50_ns: latencies.quantile_ns(0.5).unwrap_or(0),
            p99_ns: latencies.quantile_ns(0.99).unwrap_or(0),
        });
        rows.collect()
    }

    /// Explains the most frequent reason, if most of the reads that could have used the lease did not.
    pub(super) fn lease_misses(&self) -> Option<LeaseMisses> {
        let mut misses = Vec::new();
        for (mode, latencies) in &self.latencies {
            if let Mode::LeaseMissed(miss) = mode {
                misses.push((latencies.count(), miss));
            }
        }

        let missed: u64 = misses.iter().map(|(reads, _)| reads).sum();
        let used = self.latencies.get(&Mode::Lease).map_or(0, Sketch::count);
        if missed <= used || missed < TUNING.min_requests as u64 {
            return None;
        }

        let (reads, miss) = misses.into_iter().max()?;
        let subject =
            format!("{reads} of the {} that could use the lease", count(missed + used, "read"));
        let (reason, help) = match miss {
            Miss::Expired if self.hibernated > reads / 2 => (
                format!("found it expired, {} because the region hibernated", self.hibernated),
                HIBERNATION_HELP.to_owned(),
            ),
            Miss::Expired => (self.why_expired(), self.expiry_advice()),
            Miss::Suspect => {
                ("found it suspect".to_owned(), Cause::LeaseSuspect.next_step().to_owned())
            }
            Miss::NewLeader => (
                "came before a new leader had applied an entry of its term".to_owned(),
                Cause::NewLeader.next_step().to_owned(),
            ),
            Miss::Other(_) => (
                format!("were rejected by the local reader ({})", miss.name()),
                "run `raftlens explain --verbose` on one of them".to_owned(),
            ),
        };
        Some(LeaseMisses { reason: format!("{subject} {reason}"), help })
    }

    /// A lease counts from the start of the round that renews it. So one that ends within a round's time
    /// after a read is too short, and any other ended for want of reads.
    fn why_expired(&self) -> String {
        let medians_ns = self.idle.quantile_ns(0.5).zip(self.rounds.quantile_ns(0.5));
        match medians_ns {
            Some((idle_ns, round_ns)) if idle_ns > round_ns => format!(
                "found it expired: it was not renewed in the {} since the previous read (p50)",
                duration(idle_ns)
            ),
            Some((_, round_ns)) => format!(
                "found it expired: it is too short for the round of {} that renews it (p50)",
                duration(round_ns)
            ),
            None => "found it expired".to_owned(),
        }
    }

    fn expiry_advice(&self) -> String {
        let renew = "renew the lease while idle (`renew_lease_by_tick`; in a script, `renew-by-tick=on`), with hibernation off";
        match self.rounds.quantile_ns(0.5) {
            Some(round_ns) => format!(
                "{renew}, and keep it longer than both {} and four ticks (`max_leader_lease`; `lease=`)",
                duration(round_ns.saturating_mul(ROUNDS_PER_LEASE))
            ),
            None => renew.to_owned(),
        }
    }
}
