//! The stops of the map, in the order in which a request can pass them.

use raftlens_graph::internal::Track;
use raftlens_tracer::analysis::WaitState::{self, *};
use raftlens_tracer::model::read_stages::StageRole;

use Stop::{Engine, LeaderLease, Request, Response, Stage, Wait};

/// A row of the map.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Request,
    Stage(StageRole),
    Wait(WaitState),
    /// The leader answers a follower's ReadIndex from its lease, without a quorum.
    LeaderLease,
    /// The snapshot of the engine, and the read from it.
    Engine,
    Response,
}

/// The thread of a stop in a store with TiKV's stages.
const CALLER: &str = "caller's thread";
const RAFT: &str = "Raft thread";

/// All stops, with their tracks and threads. What only some reads pass is on the side track. The waits before the
/// local reader, and a few others, occur only in logs and in writes.
#[rustfmt::skip]
const STOPS: [(Stop, Track, &str); 36] = [
    (Request, Track::Main, CALLER),
    (Wait(Admission), Track::Main, CALLER),
    (Wait(Planning), Track::Main, CALLER),
    (Wait(Timestamp), Track::Main, CALLER),
    (Wait(Queue), Track::Main, CALLER),
    (Wait(Lock), Track::Main, CALLER),
    (Wait(AsyncSnapshot), Track::Main, CALLER),
    (Wait(LocalReader), Track::Main, CALLER),
    (Stage(StageRole::Route), Track::Main, CALLER),
    (Wait(Mailbox), Track::Main, ""),
    (Wait(PollBatch), Track::Main, RAFT),
    (Stage(StageRole::Propose), Track::Main, RAFT),
    (Wait(Propose), Track::Main, RAFT),
    (Stage(StageRole::Inspect), Track::Main, RAFT),
    (Stage(StageRole::ReadLocal), Track::Side, RAFT),
    (Stage(StageRole::ReadIndex), Track::Main, RAFT),
    (Stage(StageRole::Attempt), Track::Main, RAFT),
    (Wait(RaftLog), Track::Main, RAFT),
    (Wait(NoAnswer), Track::Side, RAFT),
    (Wait(Backoff), Track::Side, ""),
    (Wait(AskLeader), Track::Side, RAFT),
    (Wait(HopMailbox), Track::Side, RAFT),
    (LeaderLease, Track::Side, RAFT),
    (Wait(Quorum), Track::Main, RAFT),
    (Wait(Agreement), Track::Main, RAFT),
    (Wait(LeaderAnswer), Track::Side, RAFT),
    (Wait(ApplyLag), Track::Main, RAFT),
    (Wait(Applying), Track::Main, RAFT),
    (Wait(Install), Track::Side, RAFT),
    (Wait(HeadOfLine), Track::Side, RAFT),
    (Stage(StageRole::ApplyReads), Track::Main, RAFT),
    (Wait(Answer), Track::Main, RAFT),
    (Engine, Track::Main, ""),
    (Wait(Wake), Track::Side, ""),
    (Wait(Client), Track::Main, ""),
    (Wait(Unattributed), Track::Main, ""),
];

impl Stop {
    pub(super) const ROUTE: Stop = Stage(StageRole::Route);
    /// The number of stops. The response is the last.
    pub(super) const COUNT: usize = STOPS.len() + 1;

    pub(super) fn index(self) -> usize {
        STOPS.iter().position(|(stop, ..)| *stop == self).unwrap_or(STOPS.len())
    }

    pub(super) fn at(index: usize) -> Stop {
        STOPS.get(index).map_or(Response, |(stop, ..)| *stop)
    }

    pub(super) fn track(self) -> Track {
        STOPS.get(self.index()).map_or(Track::Main, |(_, track, _)| *track)
    }

    /// Returns its thread in a store with TiKV's stages; empty if it lies between threads, or on either.
    pub(super) fn thread(self) -> &'static str {
        STOPS.get(self.index()).map_or("", |(.., thread)| thread)
    }
}

/// A set of stops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stops(u64);

impl Stops {
    pub(super) fn add(&mut self, stop: Stop) {
        self.0 |= 1 << stop.index();
    }

    pub(super) fn add_all(&mut self, others: Stops) {
        self.0 |= others.0;
    }

    pub(super) fn has(self, stop: Stop) -> bool {
        self.0 >> stop.index() & 1 == 1
    }

    /// Whether it has any stop after this one.
    pub(super) fn goes_beyond(self, stop: Stop) -> bool {
        self.0 >> stop.index() > 1
    }

    /// Returns those that `others` has too.
    pub(super) fn among(self, others: Stops) -> Stops {
        Stops(self.0 & others.0)
    }

    /// Iterates over them in order.
    pub(super) fn iter(self) -> impl DoubleEndedIterator<Item = Stop> {
        (0..Stop::COUNT).filter(move |index| self.0 >> index & 1 == 1).map(Stop::at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_wait_state_has_a_stop() {
        for state in
            WaitState::ALL.iter().filter(|state| !matches!(state, EngineSnapshot | EngineRead))
        {
            assert_eq!(Stop::at(Wait(*state).index()), Wait(*state));
        }
    }
}
