//! Delivers kept trace ids to each peer once, over a transport that may lose messages.
//!
//! The state is per process, so a thousand Raft groups between two stores send an id once. There
//! is no acknowledgment field: every process forwards each new id to all its peers, the sender
//! included, and that echo is the acknowledgment. An id without an echo is retransmitted with
//! exponential backoff, a few times only, because an untraced peer never echoes.

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;
use std::time::Duration;

use raftlens_model::TraceId;

use crate::fork::try_lock;
use crate::recorder::rules::shared_ids::{KeptCursor, KeptIds};

/// The first retransmission timeout: above the RTT within a region, and short because the peer
/// holds its fragments only until newer ones evict them.
pub(crate) const FIRST_TIMEOUT: Duration = Duration::from_millis(50);
/// Maximum number of retransmissions of an id. At 10% loss, one id in 10,000 does not arrive.
const MAX_RETRANSMISSIONS: u32 = 3;
/// Maximum number of ids in each list of a peer: ten seconds at the default quota of one reason.
const MAX_IDS: usize = 1_024;
/// Maximum number of links with state. Beyond it, all start again.
const MAX_LINKS: usize = 65_536;

/// The ids of a store in this process and of its peer.
pub(crate) type Link = (u64, u64);

/// The delivery state of every link. No thread waits for its lock: a later message carries the ids.
#[derive(Default)]
pub(crate) struct Peers(Mutex<HashMap<Link, Peer>>);

struct Peer {
    cursor: KeptCursor,
    unacknowledged: Vec<Unacknowledged>,
    /// The ids that the peer sent first. Their echo needs no acknowledgment.
    received: HashSet<TraceId>,
}

struct Unacknowledged {
    id: TraceId,
    /// The clock tick of the next retransmission.
    due: u64,
    retransmissions: u32,
}

impl Peers {
    /// Returns up to `limit` ids for the next message on `link`. `clock` returns the time and
    /// [`FIRST_TIMEOUT`], both in clock ticks.
    pub(crate) fn outgoing(
        &self,
        kept: &KeptIds,
        link: Link,
        limit: usize,
        clock: impl FnOnce() -> (u64, u64),
    ) -> Vec<TraceId> {
        let Some(mut peers) = try_lock(&self.0) else { return Vec::new() };
        // A new peer took no part in old traces.
        let peer = peer_of(&mut peers, link, || kept.cursor_before_latest(limit));
        let mut ids = kept.since(&mut peer.cursor, limit);
        if ids.is_empty() && peer.unacknowledged.is_empty() {
            return ids;
        }
        let (now, timeout) = clock();
        let new = ids.len();
        peer.unacknowledged.retain_mut(|sent| {
            if sent.due <= now && ids.len() < limit {
                ids.push(sent.id);
                sent.retransmissions += 1;
                sent.due = now.saturating_add(timeout << sent.retransmissions);
            }
            sent.retransmissions < MAX_RETRANSMISSIONS
        });
        for &id in &ids[..new] {
            if !peer.received.remove(&id) && peer.unacknowledged.len() < MAX_IDS {
                let due = now.saturating_add(timeout);
                peer.unacknowledged.push(Unacknowledged { id, due, retransmissions: 0 });
            }
        }
        ids
    }

    /// Notes that the peer of `link` has `ids`. Call it before adding them to `kept`.
    pub(crate) fn incoming(&self, kept: &KeptIds, link: Link, ids: &[TraceId]) {
        let Some(mut peers) = try_lock(&self.0) else { return };
        let peer = peer_of(&mut peers, link, || kept.cursor_before_latest(ids.len()));
        // Duplicates are never echoed, and so never removed.
        if peer.received.len() >= MAX_IDS {
            peer.received.clear();
        }
        peer.received.extend(ids.iter().take(MAX_IDS));
        peer.unacknowledged.retain(|sent| !peer.received.remove(&sent.id));
    }
}

fn peer_of(
    peers: &mut HashMap<Link, Peer>,
    link: Link,
    cursor: impl FnOnce() -> KeptCursor,
) -> &mut Peer {
    if peers.len() > MAX_LINKS {
        peers.clear();
    }
    peers.entry(link).or_insert_with(|| Peer {
        cursor: cursor(),
        unacknowledged: Vec::new(),
        received: HashSet::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: Link = (1, 2);

    fn send_times(peers: &Peers, kept: &KeptIds, times: std::ops::Range<u64>) -> Vec<u64> {
        times.filter(|now| !peers.outgoing(kept, LINK, 8, || (*now, 10)).is_empty()).collect()
    }

    #[test]
    fn an_id_without_an_echo_is_retransmitted_with_backoff() {
        let (peers, kept) = (Peers::default(), KeptIds::default());
        kept.extend(&[TraceId(7)]);
        assert_eq!(send_times(&peers, &kept, 0..1_000), [0, 10, 30, 70]);
    }

    #[test]
    fn an_echo_ends_retransmission_and_is_itself_sent_once() {
        let (peers, kept) = (Peers::default(), KeptIds::default());
        kept.extend(&[TraceId(7)]);
        assert_eq!(send_times(&peers, &kept, 0..5), [0]);
        peers.incoming(&kept, LINK, &[TraceId(7), TraceId(8)]);
        kept.extend(&[TraceId(7), TraceId(8)]);
        assert_eq!(send_times(&peers, &kept, 5..1_000), [5]);
    }

    #[test]
    fn a_new_peer_gets_only_the_latest_ids() {
        let (peers, kept) = (Peers::default(), KeptIds::default());
        kept.extend(&(1..=100).map(TraceId).collect::<Vec<_>>());
        assert_eq!(peers.outgoing(&kept, LINK, 2, || (0, 10)), [99, 100].map(TraceId));
        assert_eq!(peers.outgoing(&kept, LINK, 2, || (0, 10)), []);
    }
}
