//! Draws a quorum wait as the heartbeat round trip to each voter.

use raftlens_analysis::internal::attribution::{Ack, Activity, Attribution, MailboxWait, Quorum};
use raftlens_analysis::internal::stats::periods::{Period, length, overlap};
use raftlens_model::SpanId;
use raftlens_model::internal::duration::write_duration;

use super::bar_facts::{AckOrder, BarKind};
use super::builder::{BuilderBar, TraceBuilder, US, text};
use super::read::draw_mailbox_wait;

/// Draws the round trip that ended a quorum wait, and a marker for each other voter. `blocker` is the work
/// that kept a store from reading its messages.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    (read, quorum): (&Attribution, Option<&Quorum>),
    (from, to): (u64, u64),
    blocker: Option<&Activity>,
) {
    // Keep each voter's first acknowledgement; a slow round is retried.
    let mut acks: Vec<&Ack> = Vec::new();
    for ack in &read.facts.acks {
        if ack.at_ns > from && !acks.iter().any(|known| known.store == ack.store) {
            acks.push(ack);
        }
    }

    // Without a recorded quorum, the time is drawn for the last ack that arrived during the wait.
    let leader = read.facts.leader.or(read.facts.store);
    let mut in_time = acks.iter().filter(|ack| ack.at_ns <= to.saturating_add(2 * US));
    let ending = match quorum {
        Some(quorum) => Some(quorum.completed_by).filter(|store| Some(*store) != leader),
        None => in_time.next_back().map(|ack| ack.store).filter(|_| read.facts.is_answered()),
    };

    let ending_ack = acks.iter().find(|ack| Some(ack.store) == ending);
    let until = ending_ack.map_or(to, |ack| ack.at_ns.min(to));

    let message = if read.facts.is_write() { "append" } else { "heartbeat" };

    // A viewer counts the duration of a bar as time that the read spent on its store, so these have none.
    // That of a later ack stands just before the end of the bar that has the critical path.
    let marker = |at_ns: u64| {
        let start_ns = at_ns.min(until.saturating_sub(3 * US)).max(from);
        (start_ns, start_ns.saturating_add(US))
    };
    for ack in acks.iter().filter(|ack| Some(ack.store) != ending) {
        let is_late = quorum.is_some_and(|quorum| quorum.missing().any(|voter| voter == ack.store))
            || ack.at_ns > to.saturating_add(2 * US);
        let (name, order) = match quorum {
            Some(quorum) if quorum.is_learner(ack.store) => ("ack of a learner", AckOrder::Other),
            // Nothing says if its store votes, and no ack ended the wait.
            None if ending.is_none() => ("ack", AckOrder::Undecided),
            Some(_) if is_late => ("later ack", AckOrder::AfterQuorum),
            None if is_late => ("later ack", AckOrder::Other),
            _ => ("earlier ack", AckOrder::Other),
        };
        let mut bar = BuilderBar::new(name, Some(ack.store), marker(ack.at_ns))
            .of_kind(BarKind::Ack(order), from..ack.at_ns);
        let after = write_duration(ack.at_ns - from);
        bar.attributes.push(text("came", format!("{after} after the start of the wait")));
        let drawn = draw_kept(builder, under, bar);

        // A lifeline has room for what held up this voter, which may have the same fault as the other.
        if let Some(under) = drawn.filter(|_| builder.is_for_lifelines()) {
            let on_voter = Ack { kept_by_leader: None, at_leader: None, ..**ack };
            let trip = RoundTrip { builder, under, now: from, until: ack.at_ns };
            draw_round_trip(trip, (message, &on_voter), leader, None);
        }
    }
    for voter in quorum.into_iter().flat_map(Quorum::missing) {
        if Some(voter) != leader && acks.iter().all(|ack| ack.store != voter) {
            draw_kept(
                builder,
                under,
                BuilderBar::new("no ack before the quorum", Some(voter), marker(to)),
            );
        }
    }

    let Some(store) = ending else { return };
    let (name, order) = match quorum {
        Some(_) => ("ack completed the quorum", AckOrder::Completing),
        None => ("last ack of the wait", AckOrder::Last),
    };
    let bar = BuilderBar::new(name, Some(store), (from, until))
        .of_kind(BarKind::Ack(order), from..ending_ack.map_or(to, |ack| ack.at_ns));
    let voter = draw_kept(builder, under, bar);
    let Some((voter, ack)) = voter.zip(ending_ack) else { return };

    // A round that the read joined began earlier. The recorded heartbeat may be a later repetition,
    // which shows neither when the first one left nor when it arrived. A lifeline marks that as inferred.
    let has_joined = (read.facts.batch_leader.is_some() || read.facts.joined_renewal)
        && !builder.is_for_lifelines();
    let is_unknown = has_joined && (ack.at_ns > to.saturating_add(US) || ack.asked_ns > Some(from));
    let ack = &Ack { asked_ns: if is_unknown { None } else { ack.asked_ns }, ..**ack };

    let trip = RoundTrip { builder, under: voter, now: from, until };
    draw_round_trip(trip, (message, ack), leader, blocker);
}

/// Draws a row for each voter that had not acked when a request gave up its wait.
pub(super) fn draw_silent_voters(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    voters: &[i64],
    within: (u64, u64),
) {
    for voter in voters {
        let bar = BuilderBar::new("no ack", Some(*voter), within);
        draw_kept(builder, under, bar.of_kind(BarKind::NoAck, within.0..within.1));
    }
}

/// Draws a bar that a viewer gets however short it is.
fn draw_kept(builder: &mut TraceBuilder<'_, '_>, under: SpanId, bar: BuilderBar) -> Option<SpanId> {
    let drawn = builder.draw(under, bar, false)?;
    if builder.is_for_viewer() {
        builder.keep(drawn);
    }
    Some(drawn)
}

/// Draws the stages of one voter's round trip: the heartbeat or append, and its ack.
fn draw_round_trip(
    mut trip: RoundTrip<'_, '_, '_>,
    (message, ack): (&str, &Ack),
    leader: Option<i64>,
    blocker: Option<&Activity>,
) {
    let store = ack.store;
    let from = trip.now;
    // A short mailbox wait counts as network time.
    let least_ns = trip.builder.min_queueing_ns();
    let wait = |stay: Option<MailboxWait>| {
        stay.map(|stay| stay.wait_ns).filter(|ns| *ns >= least_ns).unwrap_or(0)
    };
    let Some(asked_ns) = ack.asked_ns else {
        // The heartbeat was not traced, as in a lease renewal.
        trip.go(
            ack.at_ns,
            BuilderBar::new(format!("{message} round trip"), Some(store), (0, 0)),
            None,
        );
        return;
    };
    let bar = |name: &str, store: Option<i64>| BuilderBar::new(name, store, (0, 0));
    let voter = Some(store);

    let kept = from.saturating_add(wait(ack.kept_by_leader));
    trip.go(kept, bar(&format!("{message} queued at the leader"), leader), ack.kept_by_leader);
    let arrived = asked_ns.saturating_sub(wait(ack.at_voter));
    trip.send(arrived, message, store, blocker.filter(|work| work.store == store));
    trip.go(asked_ns, bar(&format!("{message} in the voter's mailbox"), voter), ack.at_voter);

    let left = asked_ns.saturating_add(wait(ack.kept_by_voter));
    trip.go(left, bar("ack queued at the voter", voter), ack.kept_by_voter);
    let back = ack.at_ns.saturating_sub(wait(ack.at_leader));
    trip.send(back, "ack", store, blocker.filter(|work| Some(work.store) == leader));
    trip.go(ack.at_ns, bar("ack in the leader's mailbox", leader), ack.at_leader);
}

/// A cursor that draws a heartbeat round trip stage by stage.
struct RoundTrip<'s, 'a, 'b> {
    builder: &'s mut TraceBuilder<'a, 'b>,
    under: SpanId,
    now: u64,
    until: u64,
}

impl RoundTrip<'_, '_, '_> {
    /// Draws a message to or from `voter` until `to`. It is queued from the time that the work of
    /// `blocker` keeps its receiver from reading it.
    fn send(&mut self, to: u64, message: &str, voter: i64, blocker: Option<&Activity>) {
        let queued = blocker.and_then(|work| {
            Some((queued_from(&(self.now..to), &(work.start_ns..work.end_ns))?, work.store))
        });

        let transit = BuilderBar::new(format!("{message} in transit"), Some(voter), (0, 0));
        let arrived = queued.map_or(to, |(from_ns, _)| from_ns);
        if self.builder.is_for_viewer() {
            // Every message has its transit, so a comparison expects that row in both reads.
            let (from_ns, to_ns) = (self.now, arrived.min(self.until).max(self.now));
            let end_ns = if to_ns < self.until { to_ns.saturating_sub(US) } else { to_ns };
            self.builder.draw_stage(self.under, BuilderBar { from_ns, to_ns: end_ns, ..transit });
            self.now = to_ns;
        } else {
            self.go(arrived, transit, None);
        }

        if let Some((_, receiver)) = queued {
            self.go(to, BuilderBar::new(format!("{message} queued"), Some(receiver), (0, 0)), None);
        }
    }

    /// Draws `bar` from the cursor to `to`, with the causes of the delay as children.
    fn go(&mut self, to: u64, bar: BuilderBar, held: Option<MailboxWait>) {
        // If the quorum was reached before the heartbeat was sent, there is nothing to draw.
        let until = self.until.max(self.now);
        let to_ns = to.clamp(self.now, until);
        let is_last = to_ns == until;
        let mut bar = BuilderBar { from_ns: self.now, to_ns, ..bar };
        if let Some(held) = held.filter(|_| to > self.now) {
            // The wait in a mailbox may have begun before the bar does.
            bar = match held.with_sender {
                true => bar.of_kind(BarKind::AtSender, self.now..to),
                false => bar.of_kind(BarKind::InMailbox, to.saturating_sub(held.wait_ns)..to),
            };
        }

        if let Some(drawn) = self.builder.draw(self.under, bar, !is_last) {
            let end = if is_last { to_ns } else { to_ns.saturating_sub(self.builder.gap_ns()) };
            draw_mailbox_wait(self.builder, drawn, held.as_ref(), (self.now, end));
        }
        self.now = to_ns;
    }
}

/// Returns the time from which a message was queued, if its receiver was blocked for most of its
/// transit time. It then waits in a socket, where no span sees it.
pub(crate) fn queued_from(transit_ns: &Period, blocked_ns: &Period) -> Option<u64> {
    (overlap(blocked_ns, transit_ns) > length(transit_ns) / 2)
        .then(|| blocked_ns.start.max(transit_ns.start))
}
