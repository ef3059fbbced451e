//! What happened to a cluster, apart from how it reacted: its settings, its load and its faults.
//!
//! A fault is kept as its mechanism, such as the time of each fsync, because a change alters when it strikes.
//! Elections and queues are consequences, and are left to the simulator.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_analysis::internal::results::figures::time_of_day;
use raftlens_store_sim::script::{MAX_REPEATED, MAX_TIME};

use super::NoReplay;
use super::fit::{self, Level, Sample, Series};
use super::outcome::Outcome;
use super::recording::{Asked, Backlog, Delay, Id, Outage, Recording, Request};

/// The successive spans of one state share at least this many nanoseconds, and successive states less.
const SAME_STATE_NS: u64 = 5_000_000;
/// A script idles for less than this many nanoseconds before its first request. Leaving out whole seconds keeps
/// the phase of the ticks.
const SECOND_NS: u64 = 1_000_000_000;
/// A delay of this many nanoseconds can make a heartbeat overdue: half a tick of a script.
const SILENCING_NS: u64 = 5_000_000;
/// A backlog is one task that hung if that took all but 1/N of it. The value is a choice.
const HANG_DIVISOR: u64 = 5;

/// Where a client sent its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Leader,
    Store(Id),
}

/// Requests that a script repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kind {
    pub(super) asked: Asked,
    pub(super) target: Target,
    pub(super) region: Id,
}

/// A change of leader that somebody asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub(super) at_ns: u64,
    pub(super) region: Id,
    pub(super) to: Id,
}

/// A recording as the input of a simulation. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Options of `world`. A later one overrides an earlier one.
    pub(super) settings: Vec<String>,
    /// The voters, and then the learners.
    pub(super) stores: Vec<Id>,
    pub(super) voters: usize,
    /// The first leader of each region that has requests.
    pub(super) leaders: BTreeMap<Id, Id>,
    /// From the beginning of the script to its last request.
    pub(super) period_ns: Range<u64>,
    pub(super) loads: Vec<(Kind, Series)>,
    pub(super) delays: BTreeMap<Delay, Vec<Level>>,
    pub(super) outages: BTreeMap<Outage, Vec<Range<u64>>>,
    pub(super) transfers: Vec<Transfer>,
    /// Whether any message between stores was recorded from the first read on.
    pub(super) has_current_links: bool,
    /// How the recorded reads fared.
    pub(super) recorded: Outcome,
}

impl Scenario {
    /// Fits a scenario to a recording.
    ///
    /// # Errors
    /// Fails if the recording lacks something that the simulator needs.
    pub fn of(mut recording: Recording) -> Result<Scenario, NoReplay> {
        recording.requests.sort_by_key(|request| request.start_ns);
        for elections in recording.elections.values_mut() {
            elections.sort_by_key(|election| election.period_ns.end);
        }
        check(&recording)?;

        let is_voter = |id: &Id| recording.voters.is_empty() || recording.voters.contains(id);
        let (mut stores, learners): (Vec<Id>, Vec<Id>) =
            recording.stores.iter().copied().partition(is_voter);
        let voters = stores.len();
        stores.extend(learners);

        let mut scenario = Scenario {
            settings: settings(&recording)?,
            stores,
            voters,
            leaders: first_leaders(&recording),
            period_ns: period_ns(&recording)?,
            loads: loads(&recording),
            delays: BTreeMap::new(),
            outages: BTreeMap::new(),
            transfers: Vec::new(),
            has_current_links: has_current_links(&recording),
            recorded: recording.outcome.clone(),
        };
        scenario.add_transfers(&recording);
        scenario.add_faults(recording);
        Ok(scenario)
    }

    fn add_transfers(&mut self, recording: &Recording) {
        for (&region, elections) in &recording.elections {
            let asked = elections.iter().filter(|election| election.is_transfer);
            let transfers =
                asked.map(|it| Transfer { at_ns: it.period_ns.start, region, to: it.leader });
            self.transfers.extend(transfers.filter(|it| {
                self.period_ns.contains(&it.at_ns) && self.leaders.contains_key(&region)
            }));
        }
    }

    fn add_faults(&mut self, mut recording: Recording) {
        add_silent_crashes(&mut recording);
        self.add_crashes(&recording);
        for (store, periods) in std::mem::take(&mut recording.long_fsyncs) {
            let samples = fit::joined(periods, SAME_STATE_NS).into_iter().map(sample_of);
            recording.delays.entry(Delay::Fsync(store)).or_default().extend(samples);
        }
        add_backlogs(&mut recording);

        let (silences, pauses): (Vec<_>, Vec<_>) =
            recording.outages.into_iter().partition(|(it, _)| matches!(it, Outage::Link { .. }));
        for (outage, periods) in pauses {
            self.outages.insert(outage, fit::joined(periods, 0));
        }

        // Whatever a paused process was doing took as long as the pause.
        for (delay, mut samples) in recording.delays {
            samples.retain(|sample| {
                !delay
                    .stores()
                    .iter()
                    .any(|it| self.covers(Outage::Process(*it), &sample.period_ns()))
            });
            samples.sort_unstable();
            self.delays.insert(delay, fit::levels(&samples));
        }
        for store in self.stores.clone() {
            for thread in [Outage::RaftThread(store), Outage::ApplyThread(store)] {
                let Some(mut periods) = self.outages.remove(&thread) else { continue };
                periods.retain(|period| !self.covers(Outage::Process(store), period));
                self.outages.insert(thread, periods);
            }
        }

        for (link, silences) in silences {
            let mut cuts = fit::joined(silences, 0);
            cuts.retain(|silence| !self.explains_silence(link, silence));
            self.outages.insert(link, cuts);
        }
    }

    /// A store was down from the first sign of that until its next start.
    fn add_crashes(&mut self, recording: &Recording) {
        for (&store, stops) in &recording.stops {
            let starts = recording.starts.get(&store).map_or(&[][..], Vec::as_slice);
            let until_start = |stop: &u64| {
                *stop..starts.iter().copied().filter(|start| start > stop).min().unwrap_or(u64::MAX)
            };
            let periods = fit::joined(stops.iter().map(until_start).collect(), 0);
            self.outages.insert(Outage::Store(store), periods);
        }
    }

    /// Whether one period of an outage has at least half of `period_ns`.
    fn covers(&self, outage: Outage, period_ns: &Range<u64>) -> bool {
        let periods = self.outages.get(&outage).map_or(&[][..], Vec::as_slice);
        let first = periods.partition_point(|it| it.end <= period_ns.start);

        let mut touching = periods[first..].iter().take_while(|it| it.start < period_ns.end);
        touching.any(|it| is_most_of(it, period_ns))
    }

    /// Whether a fault of either store or a slow link accounts for a silence. Otherwise its link was cut.
    fn explains_silence(&self, link: Outage, silence: &Range<u64>) -> bool {
        let Outage::Link { from, to } = link else { return false };
        let touches = |it: &Range<u64>| it.start < silence.end && silence.start < it.end;

        let outages = [Outage::Process, Outage::RaftThread, Outage::Store];
        let outages = outages.into_iter().flat_map(|outage| [outage(from), outage(to)]);
        if outages.filter_map(|outage| self.outages.get(&outage)).flatten().any(touches) {
            return true;
        }

        // A delay may have begun long before it was first observed, so the next level counts too.
        let messages = [Delay::Message { from, to }, Delay::Message { from: to, to: from }];
        let delays = messages.into_iter().chain([Delay::Fsync(from), Delay::Fsync(to)]);
        delays.filter_map(|delay| self.delays.get(&delay)).any(|levels| {
            let [first, last] = [silence.start, silence.end]
                .map(|ns| levels.partition_point(|it| it.from_ns <= ns));
            let near = &levels[first.saturating_sub(1)..levels.len().min(last + 1)];
            near.iter().any(|level| level.duration_ns >= SILENCING_NS)
        })
    }
}

impl Delay {
    /// Returns the stores at its ends, which are the same unless it is that of a message.
    pub(super) fn stores(self) -> [Id; 2] {
        match self {
            Delay::Message { from, to } => [from, to],
            Delay::Fsync(store)
            | Delay::ApplyTask(store)
            | Delay::EngineSnapshot(store)
            | Delay::EngineRead(store) => [store; 2],
        }
    }
}

fn check(recording: &Recording) -> Result<(), NoReplay> {
    if recording.outcome.times.count() == 0 {
        return Err(NoReplay::NoReads);
    }
    if recording.is_sample {
        return Err(NoReplay::Sample);
    }
    if recording.has_pool_or_stale_reads {
        return Err(NoReplay::PoolOrStaleReads);
    }

    if recording.settings.is_none() {
        return Err(NoReplay::NoSettings);
    }

    let has_messages = recording.delays.keys().any(|it| matches!(it, Delay::Message { .. }));
    if !has_messages && recording.stores.len() > 1 {
        return Err(NoReplay::NoMessages);
    }
    Ok(())
}

fn has_current_links(recording: &Recording) -> bool {
    let first_read = recording.requests.iter().find(|request| request.asked != Asked::Write);
    let from_ns = first_read.map_or(0, |read| read.start_ns);

    let of_links = recording.delays.iter().filter(|(it, _)| matches!(it, Delay::Message { .. }));
    recording.stores.len() == 1
        || of_links.flat_map(|(_, samples)| samples).any(|it| it.start_ns >= from_ns)
}

fn settings(recording: &Recording) -> Result<Vec<String>, NoReplay> {
    let words = recording.settings.iter().flat_map(|text| text.split(' '));
    let mut settings = Vec::from_iter(words.map(str::to_owned));

    // They become a line of a script, so they must be nothing else.
    if !settings.iter().all(|word| is_setting(word)) {
        return Err(NoReplay::NoSettings);
    }
    settings.extend(recording.has_retries.then(|| "backoff=on".to_owned()));
    Ok(settings)
}

/// Whether a text has the form of one option of `world`.
pub(super) fn is_setting(text: &str) -> bool {
    let is_word = |part: &str| {
        part.starts_with(char::is_alphanumeric)
            && part.chars().all(|it| it.is_alphanumeric() || matches!(it, '-' | '.' | ',' | '_'))
    };
    text.split_once('=').is_some_and(|(key, value)| is_word(key) && is_word(value))
}

fn period_ns(recording: &Recording) -> Result<Range<u64>, NoReplay> {
    let (Some(first), Some(last)) = (recording.requests.first(), recording.requests.last()) else {
        return Err(NoReplay::NoReads);
    };
    let started_ns = recording.starts.values().flatten().copied().min().unwrap_or(0);
    let start_ns = first.start_ns - first.start_ns.saturating_sub(started_ns) % SECOND_NS;

    // The last requests need some time to end.
    let latest_ns = start_ns.saturating_add(MAX_TIME.as_nanos() as u64 - 100 * SECOND_NS);
    let excess = recording.requests.get(MAX_REPEATED as usize).map(|it| it.start_ns);
    let limit_ns = excess.map_or(latest_ns, |at_ns| at_ns.min(latest_ns));
    if last.start_ns >= limit_ns {
        return Err(NoReplay::TooLong(time_of_day(limit_ns)));
    }
    Ok(start_ns..last.start_ns + 1)
}

/// Returns the leader of the region of a request at its start, or else the first one.
fn leader(recording: &Recording, request: &Request) -> Option<Id> {
    let elections = recording.elections.get(&request.region).map_or(&[][..], Vec::as_slice);
    let held = elections.partition_point(|it| it.period_ns.end <= request.start_ns);

    let first = recording.first_leaders.get(&request.region).map(|(_, store)| *store);
    elections[..held].last().map(|election| election.leader).or(first)
}

fn first_leaders(recording: &Recording) -> BTreeMap<Id, Id> {
    let mut leaders = BTreeMap::new();
    for request in &recording.requests {
        let first = || leader(recording, request).unwrap_or(request.store);
        leaders.entry(request.region).or_insert_with(first);
    }
    leaders
}

fn loads(recording: &Recording) -> Vec<(Kind, Series)> {
    // A client that went on asking a former leader did not follow the elections.
    let is_misdirected = |it: &&Request| leader(recording, it).is_some_and(|id| id != it.store);
    let to_leaders = recording.requests.iter().filter(|it| it.asked != Asked::ReplicaRead);
    let mut misdirected: BTreeMap<(Asked, Id), u64> = BTreeMap::new();
    for request in to_leaders.filter(is_misdirected) {
        *misdirected.entry((request.asked, request.store)).or_default() += 1;
    }
    let fixed =
        BTreeSet::from_iter(misdirected.into_iter().filter(|(_, count)| *count > 1).map(|it| it.0));

    let mut starts: BTreeMap<Kind, Vec<u64>> = BTreeMap::new();
    for &Request { start_ns, asked, store, region } in &recording.requests {
        let is_fixed = asked == Asked::ReplicaRead || fixed.contains(&(asked, store));
        let target = if is_fixed { Target::Store(store) } else { Target::Leader };
        starts.entry(Kind { asked, target, region }).or_default().push(start_ns);
    }

    let of_kind = |(kind, starts): (Kind, Vec<u64>)| {
        fit::series(&starts).into_iter().map(move |series| (kind, series))
    };
    starts.into_iter().flat_map(of_kind).collect()
}

/// A killed store records no stop. It went down when the silence began in which it restarted.
fn add_silent_crashes(recording: &mut Recording) {
    for &(store, restart_ns) in &recording.restarts {
        let links = recording.outages.iter();
        let silences =
            links.filter(|(it, _)| matches!(it, Outage::Link { from, .. } if *from == store));
        let periods = fit::joined(silences.flat_map(|(_, periods)| periods.clone()).collect(), 0);

        let stop_ns = periods.iter().find(|it| it.contains(&restart_ns)).map(|it| it.start);
        recording.stops.entry(store).or_default().extend(stop_ns);
    }
}

/// Turns each backlog into a pause of the apply thread, or into a period of slow tasks.
fn add_backlogs(recording: &mut Recording) {
    // A backlog has several spans if it is long, and several states if its tasks just keep up.
    let mut backlogs = std::mem::take(&mut recording.backlogs);
    backlogs.sort_by_key(|it| (it.store, it.period_ns.start));
    backlogs.dedup_by(|next, last| {
        let continues = next.store == last.store
            && next.period_ns.start <= last.period_ns.end.saturating_add(2 * SAME_STATE_NS);
        if continues {
            last.period_ns.end = last.period_ns.end.max(next.period_ns.end);
            last.longest_task_ns = last.longest_task_ns.max(next.longest_task_ns);
        }
        continues
    });

    for Backlog { store, period_ns, longest_task_ns } in backlogs {
        let samples = recording.delays.entry(Delay::ApplyTask(store)).or_default();
        samples.retain(|sample| !is_most_of(&period_ns, &sample.period_ns()));

        let length_ns = period_ns.end.saturating_sub(period_ns.start);
        let longest_task_ns = longest_task_ns.unwrap_or(length_ns);
        if longest_task_ns >= length_ns - length_ns / HANG_DIVISOR {
            recording.outages.entry(Outage::ApplyThread(store)).or_default().push(period_ns);
            continue;
        }

        // The fault ended while its last slow task ran.
        let last_start_ns = period_ns.end - longest_task_ns;
        let times = [
            (period_ns.start.saturating_sub(SAME_STATE_NS), 0),
            (period_ns.start, longest_task_ns),
            (last_start_ns, longest_task_ns),
            (period_ns.end, 0),
        ];
        samples.extend(times.map(|(start_ns, duration_ns)| Sample { start_ns, duration_ns }));
    }
}

fn sample_of(period_ns: Range<u64>) -> Sample {
    Sample { start_ns: period_ns.start, duration_ns: period_ns.end.saturating_sub(period_ns.start) }
}

/// Whether `outer` has more than half of `inner`.
fn is_most_of(outer: &Range<u64>, inner: &Range<u64>) -> bool {
    let shared_ns = outer.end.min(inner.end).saturating_sub(outer.start.max(inner.start));
    shared_ns > inner.end.saturating_sub(inner.start) / 2
}
