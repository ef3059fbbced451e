//! Draws a read: its stages, and one bar per wait state interval with the known details as children.

use raftlens_analysis::internal::attribution::{
    Activity, ActivityKind, Attribution, MailboxWait, Quorum, READ_POOL, Share, ThreadActivity,
};
use raftlens_analysis::internal::stats::periods::{intersection, length};
use raftlens_analysis::{Cause, Class, Election, Explanation, Request};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::stored_verdicts;
use raftlens_model::{
    ArcStr, Attribute, Link, Span, SpanEvent, SpanId, SpanKind, TraceId, Value, WaitState,
};

use super::bar_facts::BarKind;
use super::builder::{BuilderBar, TraceBuilder, US, text};
use super::stages::{self, JaegerExportReadStage, Row};
use super::{attempts, client_side, names, round, verdict};

/// The attribute that marks a bar whose duration is known but whose start time is not.
const SEQUENTIAL_LAYOUT: (&str, &str) =
    ("laid", "sequentially: the duration was recorded, the start time was not");

/// The attribute that says more about a wait than its name.
const DETAIL: &str = "raftlens.detail";

/// Minimum duration of a read whose class is stored: the lowest threshold of `raftlens slow`.
const VERDICT_MIN_NS: u64 = 1_000_000;

/// A wait of less than 1/N of its read is a detail, which gives way if the read would not fit a screen.
const MINOR_WAIT_DIVISOR: u64 = 100;

/// Returns the waits of a request within its recorded span, which a socket wait precedes.
pub(super) fn waits(
    request: &Request,
    assembly: &Assembly<'_>,
    span: &Span,
) -> Option<Attribution> {
    let mut waits = request.waits_in(assembly)?;
    waits.shares.retain(|share| share.to_ns > span.start_ns);
    (waits.start_ns, waits.duration_ns) = (span.start_ns, span.duration_ns());

    // A ReadIndex that timed out never reached its leader: the one that served the reads before it.
    let facts = &mut waits.facts;
    let is_timeout = request.explanation().is_some_and(|explanation| {
        matches!(explanation.cause.nearest(), Cause::ReadIndexLate | Cause::QuorumSlow)
    });
    if is_timeout && facts.error.is_some() && facts.leader.is_none() && facts.asked_leader() {
        facts.leader = request
            .leaders()
            .and_then(|leaders| leaders.before)
            .filter(|leader| Some(*leader) != facts.store);
    }
    Some(waits)
}

/// Whether a later analysis of a part of the file could take the request for slow. Viewers show whole
/// microseconds, so it may appear up to 1 µs longer.
fn could_be_slow(request: &Request) -> bool {
    request.class >= Class::Slow || request.duration_ns.saturating_add(US - 1) >= VERDICT_MIN_NS
}

/// Returns the explanation that the view shows.
pub(super) fn explanation(request: &Request) -> Option<&Explanation> {
    if could_be_slow(request) { request.explanation() } else { None }
}

/// Builds the root span of a read, with its mode and verdict. `label` is the one that the report counts it
/// under, and `events` embeds the recorded spans.
pub(super) fn root(
    recorded: &Span,
    request: &Request,
    label: Option<&'static str>,
    read: &Attribution,
    events: Vec<SpanEvent>,
) -> Span {
    let explanation = explanation(request);
    let mut attributes = explanation.map(|it| verdict::tags(it, label)).unwrap_or_default();

    // A file with only slow reads has no baseline to derive this from.
    if could_be_slow(request) {
        attributes.push(Attribute {
            key: stored_verdicts::IS_SLOW.into(),
            value: Value::Bool(request.is_slow()),
        });
    }
    attributes.extend(names::readable(&recorded.attributes));
    let times = read.by_state().filter(|(_, ns)| *ns >= US);
    attributes.extend(times.map(|(state, ns)| {
        text(format!("time.{}", state.as_str().replace(' ', "_")), write_duration(ns))
    }));

    Span {
        name: names::root_name(recorded, &read.facts).into(),
        kind: match recorded.kind {
            SpanKind::Unspecified | SpanKind::Internal => SpanKind::Server,
            stated => stated,
        },
        start_ns: read.start_ns,
        end_ns: read.start_ns.saturating_add(read.duration_ns),
        attributes,
        events,
        links: Vec::new(),
        ..recorded.clone()
    }
}

/// What the analysis knows of one attempt beyond its trace.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) explanation: Option<&'a Explanation>,
    pub(super) quorum: Option<&'a Quorum>,
    pub(super) elections: &'a [Election],
}

impl<'a> Context<'a> {
    /// Returns that of a request with only one attempt.
    pub(super) fn of(request: &'a Request) -> Context<'a> {
        Context {
            explanation: explanation(request),
            quorum: request.quorum(0),
            elections: request.elections(),
        }
    }
}

/// Draws the stages and waits of one attempt under the span `root`.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    root: SpanId,
    read: &Attribution,
    stages: &[JaegerExportReadStage<'_>],
    context: Context<'_>,
) {
    let store = read.facts.store;
    let (whole, gap_ns) = ((read.start_ns, read.end_ns()), builder.gap_ns());

    // A caller that wakes up before the Raft thread leaves its stage has no time of its own for that.
    let mut intervals = intervals(read);
    let was_woken = read.facts.mode.is_some() && stages.iter().any(JaegerExportReadStage::is_row);
    if builder.is_for_viewer() && was_woken && read.in_state_ns(WaitState::Wake) == 0 {
        intervals.push(Share { state: WaitState::Wake, from_ns: whole.1, to_ns: whole.1 });
    }
    let rows = stages::rows(intervals, stages);

    let nested_in = |row: Option<usize>| -> Vec<&Span> {
        let own = stages.iter().filter(|stage| !stage.is_row() && stage.host(&rows) == row);
        own.map(|stage| stage.span).collect()
    };

    // These bars come first. One that follows a read pool or a retry would push that wait behind it.
    let mut first = nested_in(None);
    first.retain(|span| !read.facts.has_client_side_steps() || span.start_ns <= whole.0);
    stages::draw_nested(builder, root, &first, store, whole);
    let mut checks = client_side::checks(read);

    for (at, row) in rows.iter().enumerate() {
        // Clock skew must not move a stage out of its read.
        let from = row.start_ns().clamp(whole.0, whole.1);
        // Jaeger lists spans that start together in any order, so a stage that starts with the next
        // wait takes the free microsecond before it.
        let just_before = from.saturating_sub(gap_ns).max(whole.0);
        let end_gap_ns = if at + 1 < rows.len() { gap_ns } else { 0 };
        let end_of = |share: &Share| share.to_ns.saturating_sub(end_gap_ns);
        let nested = nested_in(Some(at));
        for (_, check) in checks.extract_if(.., |(at_ns, _)| *at_ns <= from) {
            builder.draw_stage(root, check);
        }

        match row {
            Row::Interval(share) => {
                let within = (from, end_of(share));
                let drawn = draw_interval(builder, root, read, (share, within), context);
                stages::draw_nested(builder, drawn.unwrap_or(root), &nested, store, within);
            }
            Row::Route { span, mailbox } => {
                // It ends before the wait does, or it would take the critical path from it.
                let to = mailbox.map_or(whole.1, |wait| end_of(&wait).saturating_sub(US));
                let route = stages::draw(builder, root, (span, None), store, (just_before, to));
                stages::draw_nested(builder, route, &nested, store, (just_before, to));
            }
            Row::Stage { span, shares } => {
                let within = match shares.iter().map(end_of).max() {
                    Some(to) => (from, to),
                    None => (just_before, span.end_ns.min(whole.1).saturating_sub(gap_ns)),
                };
                draw_stage(builder, root, read, (span, &nested), (shares, within), context);
            }
        }
    }
    for (_, check) in checks {
        builder.draw_stage(root, check);
    }
}

/// Draws a stage, with its nested stages and its engine calls as children.
fn draw_stage(
    builder: &mut TraceBuilder<'_, '_>,
    root: SpanId,
    read: &Attribution,
    (span, nested): (&Span, &[&Span]),
    (shares, within): (&[Share], (u64, u64)),
    context: Context<'_>,
) {
    let store = read.facts.store;
    let is_own = |share: &&Share| matches!(share.state, WaitState::Propose | WaitState::Answer);
    let own = shares.iter().find(is_own);
    let stage = stages::draw(builder, root, (span, own.map(|own| own.state)), store, within);

    stages::draw_nested(builder, stage, nested, store, within);
    for share in shares {
        let within = (share.from_ns, share.to_ns.min(within.1));
        if is_own(&share) {
            draw_details(builder, stage, read, (share, within), context);
        } else {
            draw_interval(builder, stage, read, (share, within), context);
        }
    }
}

/// Draws one interval for the time `within`. Returns `None` if it is too short to draw.
fn draw_interval(
    builder: &mut TraceBuilder<'_, '_>,
    parent: SpanId,
    read: &Attribution,
    (share, within): (&Share, (u64, u64)),
    context: Context<'_>,
) -> Option<SpanId> {
    let stay = mailbox_wait_during(read, share);
    let name = names::share_name(
        share,
        &read.facts,
        stay,
        context.explanation.map(|it| it.cause.nearest()),
    );
    let kind = match stay {
        Some(stay) if stay.with_sender => BarKind::AtSender,
        _ => BarKind::Interval(share.state),
    };
    let mut bar = BuilderBar::new(name, store(read, share, stay), within)
        .of_kind(kind, share.from_ns..share.to_ns);
    bar.attributes.push(text("wait.state", share.state.as_str()));
    explain(&mut bar, read, share);

    // A viewer matches the steps of two reads by name, so what may differ between them is a tag there.
    match names::share_detail(share, &read.facts) {
        Some(detail) if builder.is_for_viewer() => bar.attributes.push(text(DETAIL, detail)),
        Some(detail) => bar.name = format!("{}: {detail}", bar.name).into(),
        None => {}
    }

    // For the same reason, it gets each step once, however short.
    let drawn = if builder.is_for_viewer() && !builder.has(parent, &bar) {
        builder.draw_stage(parent, bar)
    } else {
        builder.draw(parent, bar, false)?
    };
    if share.to_ns - share.from_ns >= read.duration_ns / MINOR_WAIT_DIVISOR {
        builder.keep(drawn);
    }
    draw_details(builder, drawn, read, (share, within), context);
    Some(drawn)
}

/// Draws what is known about an interval, as children of the bar `under`.
fn draw_details(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    read: &Attribution,
    (share, within): (&Share, (u64, u64)),
    context: Context<'_>,
) {
    let blocker = context.explanation.and_then(|explanation| explanation.blocker.as_ref());
    if let Some(blocker) = blocker {
        draw_blocker(builder, under, blocker, within);
    }

    // The parts of a wait are the spans that a thread had open, and a recorded holdup says why they were.
    let is_held_up = share.state != WaitState::Quorum
        && !read.facts.is_above_safe_ts()
        && context.explanation.is_some_and(|it| draw_holdup(builder, under, it, within));
    if is_held_up {
        return;
    }

    match share.state {
        WaitState::Quorum => {
            // The fsyncs of a write divide its wait, and only the last part ends with the quorum.
            let is_last =
                read.shares.iter().all(|it| it.state != share.state || it.to_ns <= share.to_ns);
            if is_last {
                round::draw(builder, under, (read, context.quorum), within, blocker);
                let silent = context.explanation.map_or(&[][..], |it| &it.silent_voters);
                round::draw_silent_voters(builder, under, silent, within);
            }
        }
        WaitState::NoAnswer | WaitState::Backoff => {
            attempts::draw_elections(builder, under, context.elections, within);
        }
        WaitState::Queue => client_side::draw_longest_task(builder, under, read, within),
        WaitState::Mailbox | WaitState::HopMailbox => {
            draw_mailbox_wait(builder, under, mailbox_wait_during(read, share), within);
        }
        WaitState::ApplyLag | WaitState::HeadOfLine | WaitState::Answer => {
            if let Some(ns) = read.facts.apply_disk_ns {
                let store = read.facts.store;
                let fsync = Part { name: "Raft log fsync", activity: ThreadActivity::Disk, ns };
                draw_parts(builder, under, (store, None), &[fsync], within);
            }
        }
        _ => {}
    }
}

/// Draws the work of another trace that blocked a wait, as far as the two overlap.
fn draw_blocker(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    blocker: &Activity,
    (from, to): (u64, u64),
) {
    let (from, to) = (from.max(blocker.start_ns), to.min(blocker.end_ns));
    if to.saturating_sub(from) < builder.min_part_ns {
        return;
    }

    let work = match &blocker.kind {
        ActivityKind::Persist => "Raft log fsync",
        ActivityKind::Apply => "apply",
        ActivityKind::Blocked(span) => span,
        ActivityKind::Busy | ActivityKind::Backlog => "other requests",
        ActivityKind::Stall => "a stall",
    };
    let mut bar = BuilderBar::new(format!("blocked by {work}"), Some(blocker.store), (from, to));
    bar.attributes.push(text("blocker.duration", write_duration(blocker.length_ns())));
    builder.draw(under, bar, false);
}

/// Draws the recorded holdup of a request, and returns whether that covers most of a wait.
fn draw_holdup(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    explanation: &Explanation,
    (from, to): (u64, u64),
) -> bool {
    let (Some(holdup), Some(chain)) = (explanation.holdup(), &explanation.chain) else {
        return false;
    };
    let shared = intersection(&chain.fault.period, &(from..to));
    if length(&shared) < builder.min_part_ns || length(&shared) <= length(&(from..to)) / 2 {
        return false;
    }

    let mut bar =
        BuilderBar::new(holdup.name(), Some(chain.fault.store), (shared.start, shared.end));
    bar.attributes.push(text("blocker.duration", write_duration(length(&chain.fault.period))));
    builder.draw(under, bar, false);
    true
}

/// Returns the intervals of a read, merging adjacent ones with the same state.
fn intervals(read: &Attribution) -> Vec<Share> {
    let mut intervals: Vec<Share> = Vec::new();
    for share in &read.shares {
        // A message is queued at its sender and then at its receiver, even without any transit between.
        let is_same =
            |last: &&mut Share| last.state == share.state && share.state != WaitState::HopMailbox;
        match intervals.last_mut().filter(is_same) {
            Some(last) => last.to_ns = share.to_ns,
            None => intervals.push(*share),
        }
    }
    intervals
}

/// Returns the mailbox wait that corresponds to an interval.
fn mailbox_wait_during<'a>(read: &'a Attribution, share: &Share) -> Option<&'a MailboxWait> {
    use WaitState::*;

    match share.state {
        Mailbox => return read.facts.stay.as_ref(),
        HopMailbox => {}
        _ => return None,
    }

    // A follower read has up to four: each of its two messages waits at its sender and at its receiver.
    let earlier = read.shares.iter().filter(|other| other.to_ns <= share.from_ns);
    let earlier = Vec::from_iter(earlier.map(|other| other.state));
    let (own, leader) = (read.facts.store, read.facts.leader);
    let (store, with_sender) = match earlier[..] {
        [.., LeaderAnswer] | [.., Quorum, HopMailbox] => (own, false),
        [.., Quorum] | [.., AskLeader, HopMailbox] => (leader, true),
        [.., AskLeader | HopMailbox] => (leader, false),
        _ => (own, true),
    };

    // A wait without any time has no interval, so the position may mislead. The duration then decides.
    let took_ns = share.to_ns.saturating_sub(share.from_ns);
    let mut stays = read.facts.hop_stays.iter();
    let nearest = stays.clone().min_by_key(|stay| stay.wait_ns.abs_diff(took_ns));
    stays
        .find(|stay| {
            (stay.store, stay.with_sender) == (store, with_sender) && stay.wait_ns >= took_ns
        })
        .or(nearest)
}

/// Returns the store on which a read waited: the one that received it, or the leader for waits
/// there.
fn store(read: &Attribution, share: &Share, stay: Option<&MailboxWait>) -> Option<i64> {
    let facts = &read.facts;
    match share.state {
        WaitState::Quorum | WaitState::LeaderAnswer => facts.leader.or(facts.store),
        WaitState::HopMailbox => stay.and_then(|stay| stay.store).or(facts.store),
        _ => facts.store,
    }
}

/// Adds the details of an interval: Raft indices, and links to the requests that it depended on.
fn explain(bar: &mut BuilderBar, read: &Attribution, share: &Share) {
    let facts = &read.facts;
    let number = |key: &'static str, value: Option<i64>| {
        value.map(|value| Attribute { key: key.into(), value: Value::Int(value) })
    };
    match share.state {
        WaitState::Quorum => {
            bar.links.extend(facts.batch_leader.map(|to| link(to, "batch")));
            if facts.batch > 1 {
                let reads = i64::try_from(facts.batch).ok();
                bar.attributes.extend(number("quorum.shared_by_reads", reads));
            }
        }
        WaitState::HeadOfLine => {
            bar.links.extend(facts.in_front.map(|to| link(to, "head_of_line")));
        }
        WaitState::ApplyLag => {
            bar.attributes.extend(number("read.index", facts.read_index));
            bar.attributes.extend(number("applied.index_when_it_came", facts.applied_index));
        }
        WaitState::Queue => {
            let wait =
                facts.client_side_steps(READ_POOL).find(|wait| wait.from_ns == share.from_ns);
            let work = wait.map(|wait| wait.says.clone()).filter(|work| !work.is_empty());
            bar.attributes.extend(work.map(|work| text("pool.busy_with", work)));
            bar.attributes.extend(client_side::longest_task_tags(facts));
        }
        WaitState::EngineSnapshot | WaitState::EngineRead => {
            bar.attributes.push(text(SEQUENTIAL_LAYOUT.0, SEQUENTIAL_LAYOUT.1));
        }
        _ => {}
    }
}

pub(super) fn link((trace_id, span_id): (TraceId, SpanId), kind: &str) -> Link {
    Link {
        trace_id,
        span_id,
        trace_state: ArcStr::default(),
        attributes: vec![text(raftlens_model::conventions::LINK_KIND, kind)],
        dropped_attributes: 0,
        flags: 0,
    }
}

/// Draws the activity of a Raft thread during a mailbox wait.
pub(super) fn draw_mailbox_wait(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    stay: Option<&MailboxWait>,
    within: (u64, u64),
) {
    let Some(stay) = stay else { return };
    let (Some(disk), Some(poller)) = (stay.disk_ns, stay.poller_ns) else { return };
    let nobody = stay.wait_ns.saturating_sub(disk).saturating_sub(poller);
    let mut known = vec![
        Part { name: "Raft thread: fsync", activity: ThreadActivity::Disk, ns: disk },
        Part {
            name: "Raft thread: busy with regions",
            activity: ThreadActivity::Poller,
            ns: poller,
        },
    ];
    // A sender delays a message for many reasons, but a mailbox waits only for the thread.
    if stay.largest().0 == ThreadActivity::Nobody && !stay.with_sender {
        known.push(Part {
            name: "Raft thread: off-CPU",
            activity: ThreadActivity::Nobody,
            ns: nobody,
        });
    }
    draw_parts(builder, under, (stay.store, stay.region), &known, within);
}

/// A part of a wait that has a known duration but no start time.
struct Part {
    name: &'static str,
    activity: ThreadActivity,
    ns: u64,
}

/// Draws the parts of a wait sequentially. `region` is the one that kept the Raft thread busy.
fn draw_parts(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    (store, region): (Option<i64>, Option<i64>),
    known: &[Part],
    (from, to): (u64, u64),
) {
    let matter =
        Vec::from_iter(known.iter().filter(|part| part.ns >= builder.min_thread_work_ns()));
    let mut now = from;
    for (at, part) in matter.iter().enumerate() {
        let end = now.saturating_add(part.ns).min(to);
        let kind = BarKind::Thread { activity: part.activity, region };
        let mut bar =
            BuilderBar::new(part.name, store, (now, end)).of_kind(kind, now..end.max(now));
        if matter.len() > 1 || end < to {
            bar.attributes.push(text(SEQUENTIAL_LAYOUT.0, SEQUENTIAL_LAYOUT.1));
        }
        builder.draw(under, bar, at + 1 < matter.len());
        now = end;
    }
}
