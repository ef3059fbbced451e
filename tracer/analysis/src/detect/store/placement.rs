//! Finds a leader that is far from all of its clients.
//!
//! Distance is no fault, and some follower is always far from the leader. But if followers serve
//! nearly all reads, moving the leader to one of them saves those reads a round trip. How long its
//! quorum would then take is not in the input, because followers exchange no messages.

use std::collections::BTreeMap;

use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::{TraceId, WaitState};

use super::read_totals::ReadTotals;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::store::LONG_NS;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::figures::count;
use crate::results::finding::{Details, Finding, Novelty, ShareOf, StoreDetails};
use crate::results::place::{Place, list_stores};

/// Minimum number of reads that show where the clients are.
const MIN_READS: u64 = 30;

/// The reads that one follower served for a far leader.
#[derive(Clone, Debug)]
struct Remote {
    reads: u64,
    rtt_ns: u64,
    example: TraceId,
}

/// The reads that needed a long round trip to their leader, by leader and follower.
#[derive(Clone, Debug, Default)]
pub(crate) struct Placement(BTreeMap<(i64, i64), Remote>);

impl Placement {
    /// Adds a read whose latency is normal for its distance.
    pub(super) fn add(&mut self, read: &Attribution, timelines: &Timelines) {
        let Some((leader, follower)) = timelines.leader_of(read).zip(read.facts.store) else {
            return;
        };
        let Some(rtt_ns) = timelines.links.normal_rtt_ns(leader, follower) else { return };
        if timelines.distance_ns(rtt_ns) < LONG_NS {
            return;
        }

        let remote = self.0.entry((leader, follower)).or_insert(Remote {
            reads: 0,
            rtt_ns,
            example: read.trace_id,
        });
        remote.reads += 1;
        remote.example = remote.example.min(read.trace_id);
    }
}

/// Returns the finding if 95% of the normal reads went to followers that are far from one leader.
pub(super) fn finding(totals: &ReadTotals) -> Option<Finding> {
    let ((leader, busiest), main) =
        totals.placement.0.iter().max_by_key(|(_, remote)| remote.reads)?;
    let remotes = || totals.placement.0.iter().filter(|((of, _), _)| of == leader);
    let reads: u64 = remotes().map(|(_, remote)| remote.reads).sum();
    let normal = (totals.request_count() - totals.slow_count()) as u64;
    if reads < MIN_READS || reads * 20 < normal * 19 {
        return None;
    }

    let followers: Vec<i64> = remotes().map(|((_, follower), _)| *follower).collect();
    let rtt = duration(main.rtt_ns);
    let headline = format!("the leader, store {leader}, is far from its clients (RTT {rtt})");
    let mut finding = Finding::from_cause(Cause::LeaderPlacement, headline, Confidence::Likely);
    finding.at_fault = vec![Place::Store(*leader)];

    let mut waits = Vec::new();
    for follower in &followers {
        waits.push((WaitState::AskLeader, format!("store {follower} -> store {leader}")));
        waits.push((WaitState::LeaderAnswer, format!("store {leader} -> store {follower}")));
    }
    finding.details = Details::Store(StoreDetails {
        place: Some(format!("store {leader}")),
        wait_state: Some(WaitState::AskLeader),
        waits,
        ..StoreDetails::default()
    });

    let times_ns = remotes().map(|(_, remote)| remote.reads.saturating_mul(remote.rtt_ns));
    finding.impact.excess_ns = times_ns.fold(0, u64::saturating_add);
    finding.impact.share =
        (finding.impact.excess_ns as f64 / totals.durations().sum_ns().max(1) as f64).min(1.0);
    finding.impact.share_of = ShareOf::AllTime;
    finding.impact.affected = reads;
    finding.windows_ns.extend(totals.time_range_ns().map(|(from_ns, to_ns)| from_ns..to_ns));
    finding.impact.novelty = totals
        .baseline
        .as_ref()
        .map(|before| if before.has_far_leader { Novelty::Preexisting } else { Novelty::New });

    finding.examples = vec![main.example];
    finding.evidence = vec![
        format!("{} on {}", count(reads, "read"), list_stores(&followers)),
        "each of them waits one more round trip for its ReadIndex".to_owned(),
    ];

    // The table has the advice for any cluster, and a finding can name the store.
    let advice = Cause::LeaderPlacement.next_step();
    finding.help =
        vec![advice.replace("the store that serves most reads", &format!("store {busiest}"))];
    Some(finding)
}
