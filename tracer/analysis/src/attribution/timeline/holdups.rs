//! Tells packet loss and bulk transfers from plain delay, by the arrival pattern on a link.
//!
//! Added latency shifts all messages and preserves their spacing. On an ordered connection, one
//! stuck message holds up those behind it instead, and they arrive in a burst: head-of-line
//! blocking. The head of each burst shows why it was stuck. A lost segment arrives after one TCP
//! retransmission timeout, whatever it carries; a large message is always an append.

use std::ops::Range;

use super::links::{Link, LinkMessage, Payload};
use super::store::{LONG_NS, Timeline};
use crate::stats::periods::length;

/// The delay of a retransmitted segment on Linux, less one RTT, in nanoseconds: `TCP_RTO_MIN` is
/// 200 ms, and the timer fires up to a few ticks late.
const RETRANSMISSION_NS: Range<u64> = 198_000_000..215_000_000;
/// Minimum number of holdups with the same kind of head.
const MIN_HOLDUPS: usize = 3;

/// The reason for the delays on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mechanism {
    /// This many holdups lasted one retransmission timeout.
    PacketLoss(usize),
    /// This many holdups began with an append.
    LargeEntries(usize),
}

/// Returns the mechanism behind most delays of a link, unless they are plain latency.
pub(super) fn mechanism(link: &Link, receiver: Option<&Timeline>) -> Option<Mechanism> {
    let min_ns = (LONG_NS / 2).max(link.normal_ns / 2);
    let slow: Vec<&LinkMessage> =
        link.messages.iter().filter(|message| length(&link.delay(message)) >= min_ns).collect();

    let (mut heads, mut bursts, mut spaced) = (Vec::new(), 0, 0);
    for group in slow.chunk_by(|earlier, later| link.delay(later).start < earlier.arrived_ns) {
        let head = group.iter().min_by_key(|message| message.sent_ns)?;
        let (delay, last) = (link.delay(head), group.last()?);

        // A blocked receiver causes the same bursts.
        if receiver.is_some_and(|timeline| timeline.occupied_ns(&delay) > length(&delay) / 2) {
            continue;
        }

        let sent_over_ns = last.sent_ns - head.sent_ns;
        if sent_over_ns >= length(&delay) / 5 {
            if last.arrived_ns - head.arrived_ns > sent_over_ns / 2 {
                spaced += 1;
                continue;
            }
            bursts += 1;
        }
        heads.push(*head);
    }
    if bursts <= spaced {
        return None;
    }

    let appends = heads.iter().filter(|head| head.payload == Payload::Entries).count();
    let all_appends =
        link.messages.iter().filter(|message| message.payload == Payload::Entries).count();
    if appends >= MIN_HOLDUPS
        && appends * 10 >= heads.len() * 9
        && all_appends * 2 < link.messages.len()
    {
        return Some(Mechanism::LargeEntries(appends));
    }

    // The head of many holdups is a message without a span, such as a periodic heartbeat.
    let timeout_ns = RETRANSMISSION_NS.start
        ..RETRANSMISSION_NS.end.saturating_add(link.normal_ns.saturating_mul(2));
    let timeouts =
        heads.iter().filter(|head| timeout_ns.contains(&length(&link.delay(head)))).count();
    (timeouts >= MIN_HOLDUPS && timeouts * 3 >= heads.len())
        .then_some(Mechanism::PacketLoss(timeouts))
}
