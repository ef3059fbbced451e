//! The open spans that the listener follows, and those that each thread has entered.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::future::poll_fn;
use std::hash::{BuildHasherDefault, Hasher};
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard};

use raftlens_record::internal::Timestamp;
use raftlens_record::recorder::ReadContext;
use tracing::span::Id;

use super::convention::{Outcome, RequestKind};
use super::groups::GroupKey;
use super::reads::RoundKey;
use crate::lock;

/// The number of independently locked tables.
const SHARDS: usize = 64;
/// The size of the filter in front of them: with 40 followed spans, 1% of other spans take a lock.
const FILTER_SLOTS: usize = 4096;
/// The multiplier of Fibonacci hashing (Knuth, TAOCP 6.4): 2^64 over the golden ratio.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

thread_local! {
    /// The followed spans that this thread has entered, the innermost last.
    static ENTERED: RefCell<Vec<Entered>> = const { RefCell::new(Vec::new()) };
    /// Whether this thread is polling a call that a `Tracer` traces.
    static IS_IN_WRAPPER: Cell<bool> = const { Cell::new(false) };
}

/// An open span.
#[derive(Clone, Copy, Debug)]
pub(super) struct Followed {
    pub(super) role: Role,
    pub(super) group: Option<GroupKey>,
    pub(super) start: Timestamp,
}

/// What an open span stands for; see [`Signal`](super::signals::Signal).
#[derive(Clone, Copy, Debug)]
pub(super) enum Role {
    Node,
    NodeTask,
    WorkerLoop,
    OwnRequest(ReadContext),
    Request(Request),
    ReadDequeued(RoundKey),
    Probe {
        round: RoundKey,
        voter: i64,
    },
    ProbeWaiter(RoundKey),
    WriteDequeued,
    BatchDequeued,
    Persist,
    Apply,
    /// A task that sends to one follower.
    Sender {
        voter: i64,
    },
    AppendRpc {
        voter: i64,
        has_response: bool,
    },
}

/// A read or write in its caller's task.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) kind: RequestKind,
    /// The application's own span for it.
    pub(super) parent: Option<ReadContext>,
    /// Whether a `Tracer` records its spans.
    pub(super) is_wrapped: bool,
    /// Set when the response arrives.
    pub(super) outcome: Option<Outcome>,
}

struct Entered {
    /// The address of its [`Spans`], because a process may have several listeners.
    owner: usize,
    id: u64,
    span: Followed,
}

struct Counted {
    span: Followed,
    handles: usize,
}

type Shard = HashMap<u64, Counted, BuildHasherDefault<IdHasher>>;

/// The followed spans, by id.
pub(super) struct Spans {
    shards: [Mutex<Shard>; SHARDS],
    /// A counting Bloom filter with one hash (Fan et al., 2000), because every span of the process is
    /// looked up. Whoever hands a span to another thread also publishes its count.
    filter: Box<[AtomicU32]>,
}

impl Spans {
    pub(super) fn new() -> Spans {
        Spans {
            shards: std::array::from_fn(|_| Mutex::default()),
            filter: (0..FILTER_SLOTS).map(|_| AtomicU32::new(0)).collect(),
        }
    }

    pub(super) fn insert(&self, id: &Id, span: Followed) {
        self.filter_slot(id).fetch_add(1, Ordering::Relaxed);
        self.shard(id.into_u64()).insert(id.into_u64(), Counted { span, handles: 1 });
    }

    pub(super) fn get(&self, id: &Id) -> Option<Followed> {
        self.shard_if_followed(id)?.get(&id.into_u64()).map(|counted| counted.span)
    }

    pub(super) fn add_handle(&self, id: &Id) {
        let Some(mut shard) = self.shard_if_followed(id) else { return };
        if let Some(counted) = shard.get_mut(&id.into_u64()) {
            counted.handles += 1;
        }
    }

    /// Returns the span if this was its last handle.
    pub(super) fn drop_handle(&self, id: &Id) -> Option<Followed> {
        let mut shard = self.shard_if_followed(id)?;
        let counted = shard.get_mut(&id.into_u64())?;
        counted.handles -= 1;
        if counted.handles > 0 {
            return None;
        }

        self.filter_slot(id).fetch_sub(1, Ordering::Relaxed);
        shard.remove(&id.into_u64()).map(|counted| counted.span)
    }

    pub(super) fn enter(&self, id: &Id) {
        let Some(span) = self.get(id) else { return };
        let entered = Entered { owner: self.address(), id: id.into_u64(), span };
        with_entered(|stack| stack.push(entered));
    }

    pub(super) fn exit(&self, id: &Id) {
        let is_same = |it: &Entered| (it.owner, it.id) == (self.address(), id.into_u64());
        with_entered(|stack| stack.iter().rposition(is_same).map(|at| stack.remove(at)));
    }

    /// Returns the innermost followed span of this thread.
    pub(super) fn current(&self) -> Option<Followed> {
        let is_own = |entered: &&Entered| entered.owner == self.address();
        with_entered(|stack| stack.iter().rfind(is_own).map(|entered| entered.span)).flatten()
    }

    /// Replaces the innermost followed span of this thread.
    pub(super) fn set_current(&self, span: Followed) {
        let id = with_entered(|stack| {
            let entered = stack.iter_mut().rfind(|entered| entered.owner == self.address())?;
            entered.span = span;
            Some(entered.id)
        });

        let Some(id) = id.flatten() else { return };
        if let Some(counted) = self.shard(id).get_mut(&id) {
            counted.span = span;
        }
    }

    fn filter_slot(&self, id: &Id) -> &AtomicU32 {
        &self.filter[mix(id.into_u64()) as usize % FILTER_SLOTS]
    }

    /// Locks the shard of a span, unless the filter shows that it is not followed.
    fn shard_if_followed(&self, id: &Id) -> Option<MutexGuard<'_, Shard>> {
        (self.filter_slot(id).load(Ordering::Relaxed) > 0).then(|| self.shard(id.into_u64()))
    }

    fn shard(&self, id: u64) -> MutexGuard<'_, Shard> {
        // The table itself uses the lowest and the highest bits of the hash.
        lock(&self.shards[(mix(id) >> 24) as usize % SHARDS])
    }

    fn address(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }
}

/// Returns `None` while the thread is exiting.
fn with_entered<T>(act: impl FnOnce(&mut Vec<Entered>) -> T) -> Option<T> {
    ENTERED.try_with(|stack| act(&mut stack.borrow_mut())).ok()
}

/// Spreads span ids, which may differ only in their low or only in their high bits.
fn mix(id: u64) -> u64 {
    let product = u128::from(id) * u128::from(GOLDEN_RATIO);
    (product >> 64) as u64 ^ product as u64
}

#[derive(Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64(u64::from(*byte)));
    }

    fn write_u64(&mut self, id: u64) {
        self.0 = mix(self.0 ^ id);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Runs a call of openraft whose spans a `Tracer` records, so that the listener does not record them too.
pub(crate) async fn traced_by_wrapper<T>(call: impl Future<Output = T>) -> T {
    /// Restores the flag, even if the call panics.
    struct Restore(bool);

    impl Drop for Restore {
        fn drop(&mut self) {
            IS_IN_WRAPPER.set(self.0);
        }
    }

    let mut call = pin!(call);
    let poll = poll_fn(|context| {
        let _restore = Restore(IS_IN_WRAPPER.replace(true));
        call.as_mut().poll(context)
    });
    poll.await
}

pub(super) fn is_in_wrapper() -> bool {
    IS_IN_WRAPPER.get()
}
