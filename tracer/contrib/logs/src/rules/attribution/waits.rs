//! Divides the time of a logged request among its waits, and keeps those with their evidence.

use raftlens_analysis::internal::attribution::{Logged, LoggedWait, LoggedWaits, Share};
use raftlens_analysis::internal::results::TIDB;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, WaitState};

/// The counts of a scan, of which at least one is not zero.
pub(crate) struct Scanned {
    pub(crate) keys: i64,
    pub(crate) versions: i64,
    pub(crate) tombstones: i64,
}

/// The methods that this crate adds to [`LoggedWaits`].
pub(crate) trait LoggedWaitsExt: Sized {
    /// Returns the counts of its scan; `None` if none was logged. Stores write zeros for what they do
    /// not count.
    fn scanned(&self) -> Option<Scanned>;
}

impl LoggedWaitsExt for LoggedWaits {
    fn scanned(&self) -> Option<Scanned> {
        let LoggedWaits { keys, versions, tombstones, .. } = *self;
        (keys.max(versions).max(tombstones) > 0).then_some(Scanned { keys, versions, tombstones })
    }
}

/// Divides the time of the request at span `root` among its waits; the innermost wait gets it.
pub(super) fn divide<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
    (start_ns, end_ns): (u64, u64),
) -> (Vec<Share>, Option<LoggedWaits>) {
    let request = assembly.traces().view(root);
    let mut divider = Divider {
        assembly,
        home: request.map_or(0, |span| span.resource()),
        region: request.and_then(|span| span.number(Key::Region)),
        now: start_ns,
        shares: Vec::new(),
        waits: Vec::new(),
    };
    divider.span(root, end_ns, 0);
    divider.until(end_ns, WaitState::Unattributed);
    let Divider { shares, mut waits, .. } = divider;
    let logged = assembly.traces().view(root).filter(|span| span.has(Key::LogSays));
    let logged = logged.map(|span| {
        let count = |key| span.number(key).unwrap_or(0);
        waits.sort_by_key(|wait| std::cmp::Reverse(wait.ns));
        LoggedWaits {
            longest: waits,
            keys: count(Key::Keys),
            versions: count(Key::Versions),
            tombstones: count(Key::Tombstones),
            written_keys: count(Key::WrittenKeys),
            plan: span.text(Key::LogPlan).cloned().unwrap_or_default(),
        }
    });
    (shares, logged)
}

/// Maximum nesting depth of waits.
const DEPTH_MAX: usize = 8;

struct Divider<'a, 'b, S: SpanSet> {
    assembly: &'b Assembly<'a, S>,
    /// The resource of the node that logged the request.
    home: u32,
    /// The region of the whole request, if it has one.
    region: Option<i64>,
    now: u64,
    shares: Vec<Share>,
    waits: Vec<LoggedWait>,
}

impl<S: SpanSet> Divider<'_, '_, S> {
    /// Attributes the unattributed time up to `to_ns` to a state.
    fn until(&mut self, to_ns: u64, state: WaitState) {
        if to_ns > self.now {
            self.shares.push(Share { state, from_ns: self.now, to_ns });
            self.now = to_ns;
        }
    }

    fn span(&mut self, at: usize, end_ns: u64, depth: usize) {
        let spans = self.assembly.traces();
        let Some(span) = spans.view(at) else { return };
        let word = span.text(Key::WaitState);
        let state =
            word.and_then(|word| WaitState::ALL.iter().find(|state| state.as_str() == &**word));
        let state = state.copied().unwrap_or(WaitState::Unattributed);
        let end_ns = end_ns.min(span.end_ns());
        let mut children: Vec<(u64, usize)> = Vec::new();
        if depth < DEPTH_MAX {
            let views = self.assembly.children(at).iter();
            let views = views.filter_map(|at| Some((spans.view(*at)?, *at)));
            let waits = views.filter(|(child, _)| child.has(Key::WaitState));
            children.extend(waits.map(|(child, at)| (child.start_ns(), at)));
        }
        children.sort_by_key(|(start_ns, _)| *start_ns);
        let mut own_ns = 0;
        let from_ns = self.now;
        for (start_ns, child) in children {
            let before_ns = self.now;
            self.until(start_ns.min(end_ns), state);
            own_ns += self.now - before_ns;
            self.span(child, end_ns, depth + 1);
        }
        let before_ns = self.now;
        self.until(end_ns, state);
        own_ns += self.now - before_ns;
        if own_ns > 0 {
            let resource = spans.resources().get(span.resource() as usize);
            let store = resource.filter(|_| span.resource() != self.home);
            self.waits.push(LoggedWait {
                step: if depth == 0 { ArcStr::default() } else { span.name().clone() },
                state,
                from_ns,
                ns: own_ns,
                store: store
                    .map(|store| {
                        raftlens_analysis::internal::results::NodeName::from_resource(Some(store))
                            .name
                    })
                    .unwrap_or_default(),
                region: span.number(Key::Region).or(self.region),
                line: span.number(Key::LogLine).unwrap_or(0),
                says: span.text(Key::LogSays).cloned().unwrap_or_default(),
            });
        }
    }
}

/// The methods that this crate adds to [`LoggedWait`].
pub(crate) trait LoggedWaitExt: Sized {
    /// Returns the node on which the step took place: a store, or else the node that logged `request`.
    fn node(&self, request: &Logged) -> ArcStr;

    /// Returns the address of the store that `product` waited for, or `TiKV` if TiDB did not log which.
    /// It is empty for a step in the product itself.
    fn place(&self, product: &str) -> &str;
}

impl LoggedWaitExt for LoggedWait {
    fn node(&self, request: &Logged) -> ArcStr {
        match self.place(&request.store) {
            "" => request.node.name.clone(),
            store => store.into(),
        }
    }

    fn place(&self, product: &str) -> &str {
        use StoreStep::*;

        if product != TIDB || !self.store.is_empty() {
            return &self.store;
        }
        match StoreStep::of(&self.step) {
            Some(TiFlash | LearnerRead) => "TiFlash",
            Some(
                Apply | ApplyQueue | Blocks | Commit | Compute | Coprocessor | CoprocessorQueue
                | EngineRead | FlowControl | GrpcQueue | Latch | LockKeys | Prewrite | Process
                | RaftLog | RaftQueue | Replicate | Requests | Snapshot | StoreWait | Suspended
                | Untimed,
            ) => "TiKV",
            _ => "",
        }
    }
}
