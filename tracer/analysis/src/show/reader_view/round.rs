//! Draws a quorum wait as the heartbeat round trip to each voter.

use std::cmp::Ordering;

use raftlens_model::SpanId;
use raftlens_model::duration::write_duration;

use super::builder::{Bar, TraceBuilder, US, text};
use super::read::draw_mailbox_wait;
use crate::account::raft::attribution::Attribution;
use crate::account::raft::facts::{Ack, MailboxWait};
use crate::account::timeline::store::Activity;
use crate::show::sequence::blockers::queued_from;

/// Draws the activity of the leader and the voters from `from` until the quorum was reached.
/// `is_cause` is set if the voters or their links made the read slow. `blocker` is the work that kept a
/// store from reading its messages.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    read: &Attribution,
    (from, to): (u64, u64),
    (is_cause, blocker): (bool, Option<&Activity>),
) {
    // Keep each voter's first acknowledgement; a slow round is retried.
    let mut acks: Vec<&Ack> = Vec::new();
    for ack in &read.facts.acks {
        if ack.at_ns > from && !acks.iter().any(|known| known.store == ack.store) {
            acks.push(ack);
        }
    }
    // The leader counts itself, so the first ack completes a quorum of three voters, the second of
    // five.
    let deciding = acks.len().div_ceil(2).saturating_sub(1);
    let Some(decided_ns) = acks.get(deciding).map(|ack| ack.at_ns.min(to)) else { return };
    let leader = read.facts.leader.or(read.facts.store);
    for (at, ack) in acks.iter().enumerate() {
        // Only the deciding ack ends last, so that the critical path goes through it.
        let before_ns = decided_ns.saturating_sub(US);
        let (names, until) = match at.cmp(&deciding) {
            Ordering::Less => ("earlier ack", ack.at_ns.min(before_ns)),
            Ordering::Equal => ("ack completed the quorum", decided_ns),
            // Had this voter been fast, the read would have been fast too.
            Ordering::Greater if is_cause => ("ack not needed", before_ns),
            // Only a marker: viewers count a bar's duration as time that the read spent on that
            // store.
            Ordering::Greater => ("ack not needed", from.saturating_add(US)),
        };
        let mut bar = Bar::new(names, Some(ack.store), (from, until));
        let late_ns = ack.at_ns.saturating_sub(decided_ns);
        if late_ns > US {
            let late = write_duration(late_ns);
            bar.attributes.push(text("came", format!("{late} after the quorum")));
        }
        let Some(voter) = builder.draw(under, bar, false) else { continue };
        if builder.is_for_viewer() {
            builder.keep(voter);
        }

        if at <= deciding {
            // A round that the read joined began earlier. The recorded heartbeat may be a later repetition,
            // which shows neither when the first one left nor when it arrived.
            let has_joined = read.facts.carrier.is_some() || read.facts.joined_renewal;
            let is_unknown =
                has_joined && (ack.at_ns > to.saturating_add(US) || ack.asked_ns > Some(from));
            let ack = &Ack { asked_ns: if is_unknown { None } else { ack.asked_ns }, ..**ack };

            let message = if read.facts.is_write() { "append" } else { "heartbeat" };
            let trip = RoundTrip { builder, under: voter, now: from, until };
            draw_round_trip(trip, (message, ack), leader, blocker);
        }
    }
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
        trip.go(ack.at_ns, Bar::new(format!("{message} round trip"), Some(store), (0, 0)), None);
        return;
    };
    let bar = |name: &str, store: Option<i64>| Bar::new(name, store, (0, 0));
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

        let transit = Bar::new(format!("{message} in transit"), Some(voter), (0, 0));
        let arrived = queued.map_or(to, |(from_ns, _)| from_ns);
        if self.builder.is_for_viewer() {
            // Every message has its transit, so a comparison expects that row in both reads.
            let (from_ns, to_ns) = (self.now, arrived.min(self.until).max(self.now));
            let end_ns = if to_ns < self.until { to_ns.saturating_sub(US) } else { to_ns };
            self.builder.draw_stage(self.under, Bar { from_ns, to_ns: end_ns, ..transit });
            self.now = to_ns;
        } else {
            self.go(arrived, transit, None);
        }

        if let Some((_, receiver)) = queued {
            self.go(to, Bar::new(format!("{message} queued"), Some(receiver), (0, 0)), None);
        }
    }

    /// Draws `bar` from the cursor to `to`, with the causes of the delay as children.
    fn go(&mut self, to: u64, bar: Bar, held: Option<MailboxWait>) {
        // If the quorum was reached before the heartbeat was sent, there is nothing to draw.
        let until = self.until.max(self.now);
        let to_ns = to.clamp(self.now, until);
        let is_last = to_ns == until;
        let bar = Bar { from_ns: self.now, to_ns, ..bar };
        if let Some(drawn) = self.builder.draw(self.under, bar, !is_last) {
            let end = if is_last { to_ns } else { to_ns - US };
            draw_mailbox_wait(self.builder, drawn, held.as_ref(), (self.now, end));
        }
        self.now = to_ns;
    }
}
