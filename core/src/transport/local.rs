//! An in-process transport between stores, with filters that drop or hold messages, and delayed links.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use tokio::runtime::Handle;

use crate::ids::{RegionId, StoreId};
use crate::router::Router;
use crate::router::message::{ClusterTag, MessageKind, RaftMessage};
use crate::router::message_checks::MessageGate;
use crate::transport::Transport;
use crate::transport::delay::DelayedLink;

/// The effect of a filter on matching messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Drop them.
    Drop,
    /// Hold them until the filter is removed, then deliver them in order.
    Hold,
}

/// Selects messages. A field that is `None` matches any value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageFilter {
    /// The sending store.
    pub from: Option<StoreId>,
    /// The receiving store.
    pub to: Option<StoreId>,
    /// The message type.
    pub kind: Option<MessageKind>,
    /// The region.
    pub region: Option<RegionId>,
}

impl MessageFilter {
    fn matches(&self, message: &RaftMessage) -> bool {
        self.from.is_none_or(|from| from == message.from.store())
            && self.to.is_none_or(|to| to == message.to.store())
            && self.kind.is_none_or(|kind| kind == message.kind())
            && self.region.is_none_or(|region| region == message.region_id)
    }
}

/// Identifies an installed filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilterId(u64);

struct LocalActive {
    id: FilterId,
    filter: MessageFilter,
    action: Action,
    held: Vec<RaftMessage>,
}

struct Inner<S> {
    stores: BTreeMap<StoreId, (Router<S>, MessageGate)>,
    filters: Vec<LocalActive>,
    next_id: u64,
    /// The links that have had a delay, by sending and receiving store.
    delayed: BTreeMap<(StoreId, StoreId), DelayedLink>,
}

/// The network of an embedded cluster. Delivery between two stores is FIFO.
pub struct LocalNetwork<S>(Arc<RwLock<Inner<S>>>);

impl<S> Clone for LocalNetwork<S> {
    fn clone(&self) -> Self {
        LocalNetwork(Arc::clone(&self.0))
    }
}

impl<S> Default for LocalNetwork<S> {
    fn default() -> Self {
        let inner = Inner {
            stores: BTreeMap::new(),
            filters: Vec::new(),
            next_id: 0,
            delayed: BTreeMap::new(),
        };
        LocalNetwork(Arc::new(RwLock::new(inner)))
    }
}

impl<S> LocalNetwork<S> {
    fn lock(&self) -> RwLockWriteGuard<'_, Inner<S>> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn read(&self) -> RwLockReadGuard<'_, Inner<S>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// A store of the same cluster with different election or lease settings (gap H6).
    pub(crate) fn store_with_other_timing(&self, cluster: ClusterTag) -> Option<StoreId> {
        let inner = self.lock();
        let mut gates = inner.stores.values().map(|(_, gate)| gate);
        let differs = |gate: &&MessageGate| {
            gate.cluster.cluster_id == cluster.cluster_id && gate.cluster.timing != cluster.timing
        };
        gates.find(differs).map(|gate| gate.store)
    }

    pub(crate) fn register(&self, gate: MessageGate, router: Router<S>) {
        self.lock().stores.insert(gate.store, (router, gate));
    }

    pub(crate) fn unregister(&self, store: StoreId) {
        self.lock().stores.remove(&store);
    }

    /// Adds a filter. The first matching filter applies.
    pub fn add_filter(&self, filter: MessageFilter, action: Action) -> FilterId {
        let mut inner = self.lock();
        let id = FilterId(inner.next_id);
        inner.next_id += 1;
        inner.filters.push(LocalActive { id, filter, action, held: Vec::new() });
        id
    }

    /// The number of messages that a filter holds.
    pub fn held(&self, id: FilterId) -> usize {
        let inner = self.read();
        inner.filters.iter().find(|active| active.id == id).map_or(0, |active| active.held.len())
    }

    /// Removes a filter and delivers its held messages.
    pub fn remove_filter(&self, id: FilterId) {
        let mut inner = self.lock();
        let held = take_filter(&mut inner, id);
        // Deliver under the lock, so that newer messages cannot overtake these.
        held.into_iter().for_each(|message| deliver(&mut inner, message));
    }

    /// Removes a filter and drops its held messages.
    pub fn lose_held(&self, id: FilterId) {
        take_filter(&mut self.lock(), id);
    }

    /// Partitions a store from all others, in both directions.
    pub fn isolate(&self, store: StoreId) -> [FilterId; 2] {
        let from = MessageFilter { from: Some(store), ..MessageFilter::default() };
        let to = MessageFilter { to: Some(store), ..MessageFilter::default() };
        [self.add_filter(from, Action::Drop), self.add_filter(to, Action::Drop)]
    }

    /// Removes all filters and delivers their held messages.
    pub fn heal(&self) {
        let ids: Vec<_> = self.lock().filters.iter().map(|active| active.id).collect();
        ids.into_iter().for_each(|id| self.remove_filter(id));
    }
}

impl<S: Send + Sync + 'static> LocalNetwork<S> {
    /// Sets the latency that the link from one store to another adds. A task on `runtime` delivers its messages.
    pub(crate) fn delay(&self, link: (StoreId, StoreId), delay: Duration, runtime: &Handle) {
        // The task must not keep the network alive, or it would never end.
        let network = Arc::downgrade(&self.0);
        let arrive = move |message| {
            let Some(network) = network.upgrade().map(LocalNetwork) else { return };
            let mut inner = network.lock();
            inner.delayed.entry(link).and_modify(|delayed| delayed.in_flight -= 1);
            deliver(&mut inner, message);
        };

        let mut inner = self.lock();
        inner.delayed.entry(link).or_insert_with(|| DelayedLink::start(runtime, arrive)).delay =
            delay;
    }
}

/// Removes a filter and returns its held messages.
fn take_filter<S>(inner: &mut Inner<S>, id: FilterId) -> Vec<RaftMessage> {
    let position = inner.filters.iter().position(|active| active.id == id);
    position.map(|position| inner.filters.remove(position).held).unwrap_or_default()
}

fn deliver<S>(inner: &mut Inner<S>, message: RaftMessage) {
    let hit = inner.filters.iter_mut().find(|active| active.filter.matches(&message));
    match hit {
        Some(LocalActive { action: Action::Drop, .. }) => {}
        Some(LocalActive { action: Action::Hold, held, .. }) => held.push(message),
        None => inner.pass(message),
    }
}

impl<S> Inner<S> {
    /// Whether neither a filter nor a delay applies to a message.
    fn is_clear_for(&self, message: &RaftMessage) -> bool {
        let link = (message.from.store(), message.to.store());
        !self.delayed.get(&link).is_some_and(DelayedLink::is_active)
            && !self.filters.iter().any(|active| active.filter.matches(message))
    }

    /// Begins the transit of a message. The wait for the lock, and for earlier messages, is the sender's.
    fn hand_over(&self, message: &mut RaftMessage) {
        if let Some((_, sender)) = self.stores.get(&message.from.store()) {
            message.hand_over(&*sender.clock.0);
        }
    }

    /// Gives a message to its store.
    fn pass(&self, message: RaftMessage) {
        let Some((router, gate)) = self.stores.get(&message.to.store()) else { return };
        if let Some(message) = gate.receive(Box::new(message)) {
            router.deliver(message);
        }
    }
}

impl<S: Send + Sync + 'static> Transport for LocalNetwork<S> {
    fn send(&self, messages: Vec<RaftMessage>) {
        for mut message in messages {
            // A sender often loses its CPU to the thread that it wakes. Under an exclusive lock, one starved
            // store would then stop all others.
            let shared = self.read();
            if shared.is_clear_for(&message) {
                shared.hand_over(&mut message);
                shared.pass(message);
                continue;
            }
            drop(shared);

            let mut inner = self.lock();
            inner.hand_over(&mut message);
            let link = (message.from.store(), message.to.store());
            match inner.delayed.get_mut(&link).filter(|delayed| delayed.is_active()) {
                Some(delayed) => delayed.send(message),
                None => deliver(&mut inner, message),
            }
        }
    }
}

impl<S> fmt::Debug for LocalNetwork<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let inner = self.lock();
        let filters: Vec<_> =
            inner.filters.iter().map(|active| (active.filter, active.action)).collect();
        write!(f, "LocalNetwork({:?}, {filters:?})", inner.stores.keys().collect::<Vec<_>>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::{Clock as _, ClockHandle, ManualClock};
    use crate::engine::MemorySnapshot;
    use crate::router::message::Kept;

    #[test]
    fn store_accepts_own_messages_and_counts_rejections() {
        let cluster = ClusterTag { cluster_id: 1, timing: 2 };
        let refused = Arc::<crate::router::message_checks::RefusedMessages>::default();
        let gate = MessageGate {
            store: StoreId(2),
            cluster,
            refused: Arc::clone(&refused),
            clock: ClockHandle(Arc::new(ManualClock::default())),
        };
        let network = LocalNetwork::<MemorySnapshot>::default();
        network.register(gate, Router::new());
        let message = RaftMessage { cluster, ..RaftMessage::between(1, 2) };
        let foreign = ClusterTag { cluster_id: 9, timing: 2 };
        let slower = ClusterTag { cluster_id: 1, timing: 3 };
        network.send(vec![
            RaftMessage { cluster: foreign, ..message.clone() },
            RaftMessage { cluster: slower, ..message.clone() },
            message,
            // No such store.
            RaftMessage { cluster, ..RaftMessage::between(1, 3) },
        ]);
        let counts: Vec<_> = refused.counts().filter(|(_, count)| *count > 0).collect();
        assert_eq!(counts, [("other_cluster", 1), ("other_timing", 1)]);
    }

    #[test]
    fn the_time_until_the_transport_takes_a_message_is_the_senders() {
        let (clock, cluster) = (Arc::new(ManualClock::default()), ClusterTag::default());
        let network = LocalNetwork::<MemorySnapshot>::default();
        let clock_handle = ClockHandle(clock.clone());
        let gate = MessageGate {
            store: StoreId(1),
            cluster,
            refused: Arc::default(),
            clock: clock_handle,
        };
        network.register(gate, Router::new());
        network.add_filter(MessageFilter::default(), Action::Hold);

        let message = RaftMessage {
            received_at: Some(clock.monotonic_raw_now()),
            kept: Some(Kept { wait: Duration::from_millis(1), ..Kept::default() }),
            ..RaftMessage::between(1, 2)
        };

        // The sender has no CPU between building the message and sending it.
        clock.advance(Duration::from_millis(96));
        network.send(vec![message]);

        let sent = &network.lock().filters[0].held[0];
        assert_eq!((sent.kept.unwrap().wait, sent.received_at), (Duration::from_millis(97), None));
    }
}
