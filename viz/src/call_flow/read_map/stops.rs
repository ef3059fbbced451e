//! The stops of the map, in the order in which a request can pass them.

use std::sync::LazyLock;

use Stop::{
    Call, Engine, FailedAttempts, LeaderLease, ReadPool, Request, Response, RetryBackoff, SafeTs,
    Snapshot, Stage, Wait,
};
use raftlens_analysis::internal::results::StatementRow;
use raftlens_model::internal::read_stages;
use raftlens_model::read_stages::{STAGES, StageRole};
use raftlens_render::internal::Track;
use raftlens_tracer::analysis::WaitState::{self, *};

/// A row of the map.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Request,
    Stage(StageRole),
    /// A span with the role `Call`, by the index of its row in the table of stages.
    Call(usize),
    Wait(WaitState),
    /// The wait of a traced read for a thread of the read pool.
    ReadPool,
    /// `async_snapshot`, where a read pool precedes it. Otherwise that is the request.
    Snapshot,
    /// The check of a stale read.
    SafeTs,
    /// All attempts of a retried request but the last, and the backoffs after them.
    FailedAttempts,
    RetryBackoff,
    /// The leader answers a follower's ReadIndex from its lease, without a quorum.
    LeaderLease,
    /// The snapshot of the engine, and the read from it.
    Engine,
    /// A row of the outer map (`statement.rs`).
    Statement(StatementRow),
    Response,
}

/// The thread of a stop in a store with TiKV's stages.
const CALLER: &str = "caller's thread";
const RAFT: &str = "Raft thread";

/// A stop, with its track and its thread.
type Place = (Stop, Track, &'static str);

/// All stops but the calls. What only some reads pass is on the side track. The waits before the local reader, and a
/// few others, occur only in logs and in writes.
#[rustfmt::skip]
const FIXED_STOPS: [Place; 43] = [
    (Request, Track::Main, CALLER),
    (FailedAttempts, Track::Side, ""),
    (RetryBackoff, Track::Side, ""),
    (Wait(Admission), Track::Main, CALLER),
    (Wait(Planning), Track::Main, CALLER),
    (Wait(Timestamp), Track::Main, CALLER),
    (Wait(Queue), Track::Main, CALLER),
    (Wait(Lock), Track::Main, CALLER),
    (Wait(AsyncSnapshot), Track::Main, CALLER),
    (ReadPool, Track::Main, ""),
    (Snapshot, Track::Main, CALLER),
    (SafeTs, Track::Side, CALLER),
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
    (Wait(WriterQueue), Track::Side, ""),
    (Wait(WriterFsync), Track::Side, ""),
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

/// All stops before the response.
static STOPS: LazyLock<Vec<Place>> = LazyLock::new(|| {
    let outer = StatementRow::ALL.map(|row| (Stop::Statement(row), Track::Main, ""));
    [with_calls(STAGES), outer.to_vec()].concat()
});

// `Stops` has one bit for each.
const _: () = assert!(Stop::COUNT <= u64::BITS as usize);

/// Returns the fixed stops and the calls of a table of stages. A call follows the row above it, on the same thread.
fn with_calls(stages: &[read_stages::Stage]) -> Vec<Place> {
    let mut places = FIXED_STOPS.to_vec();
    let mut previous = 0;

    for (row, stage) in stages.iter().enumerate() {
        if stage.role != StageRole::Call {
            let position = places.iter().position(|(stop, ..)| *stop == Stop::of_role(stage.role));
            previous = position.unwrap_or(previous);
            continue;
        }

        let (_, track, thread) = places[previous];
        previous += 1;
        places.insert(previous, (Call(row), track, thread));
    }
    places
}

const fn count_calls(stages: &[read_stages::Stage]) -> usize {
    match stages {
        [] => 0,
        [first, rest @ ..] => matches!(first.role, StageRole::Call) as usize + count_calls(rest),
    }
}

impl Stop {
    pub(super) const ROUTE: Stop = Stage(StageRole::Route);
    /// The number of stops. The response is the last.
    pub(super) const COUNT: usize =
        FIXED_STOPS.len() + count_calls(STAGES) + StatementRow::ALL.len() + 1;

    /// Returns the stop that a stage with this role shows.
    pub(super) fn of_role(role: StageRole) -> Stop {
        match role {
            StageRole::Request => Request,
            StageRole::ApplyWait => Wait(ApplyLag),
            StageRole::StorageRead => Engine,
            role => Stage(role),
        }
    }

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

    #[test]
    fn a_call_follows_the_row_above_it_on_its_thread() {
        use StageRole::{ApplyReads, Route};

        let roles = [Route, StageRole::Call, StageRole::Call, ApplyReads, StageRole::Call];
        let stages =
            roles.map(|role| read_stages::Stage { name: "", role, function: "", chart: "" });
        let places = with_calls(&stages);
        let after = |stop: Stop| places[places.iter().position(|it| it.0 == stop).unwrap() + 1];

        assert_eq!(after(Stage(Route)), (Call(1), Track::Main, CALLER));
        assert_eq!(after(Call(1)), (Call(2), Track::Main, CALLER));
        assert_eq!(after(Call(2)).0, Wait(Mailbox));
        assert_eq!(after(Stage(ApplyReads)), (Call(4), Track::Main, RAFT));
        assert_eq!(places.len(), FIXED_STOPS.len() + count_calls(&stages));
    }
}
