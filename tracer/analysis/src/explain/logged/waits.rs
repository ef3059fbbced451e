//! What a request waited for by its log: its time cut into waits, and the longest of them with the words
//! of the log.

use crate::explain::Share;
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, WaitState};

/// So many of the longest waits are kept of a request.
const KEPT: usize = 4;

/// A wait that a log tells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedWait {
    /// What the request did or waited for; empty for the time of which nothing is said.
    pub step: ArcStr,
    /// The state that it is counted to.
    pub state: WaitState,
    /// When it began, about, in nanoseconds since the Unix epoch.
    pub from_ns: u64,
    /// How long it took, in nanoseconds.
    pub ns: u64,
    /// The store that it waited for, if another one than was asked.
    pub store: ArcStr,
    /// The region.
    pub region: Option<i64>,
    /// The line that tells it.
    pub line: i64,
    /// What that line says.
    pub says: ArcStr,
}

/// What a log tells step by step of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoggedWaits {
    /// The longest waits, the longest first.
    pub longest: Vec<LoggedWait>,
    /// Keys that were looked at, and versions of keys that were gone through for that.
    pub keys: i64,
    /// See `keys`.
    pub versions: i64,
    /// Deleted keys that were passed.
    pub tombstones: i64,
    /// Keys that were written.
    pub written_keys: i64,
    /// What the plan of a statement says took long in it; empty if it was not asked.
    pub plan: ArcStr,
}

/// Cuts the time of the request at span `root` by its waits; what is inside of a wait counts first.
pub(super) fn lay<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
    (start_ns, end_ns): (u64, u64),
) -> (Vec<Share>, Option<LoggedWaits>) {
    let asked = assembly.traces().view(root);
    let mut laid = Laid {
        assembly,
        home: asked.map_or(0, |span| span.resource()),
        region: asked.and_then(|span| span.number(Key::Region)),
        now: start_ns,
        shares: Vec::new(),
        waits: Vec::new(),
    };
    laid.span(root, end_ns, 0);
    laid.until(end_ns, WaitState::Unattributed);
    let Laid { shares, mut waits, .. } = laid;
    let told = assembly.traces().view(root).filter(|span| span.has(Key::LogSays));
    let told = told.map(|span| {
        let count = |key| span.number(key).unwrap_or(0);
        waits.order_by_key(|wait| std::cmp::Reverse(wait.ns));
        waits.truncate(KEPT);
        LoggedWaits {
            longest: waits,
            keys: count(Key::Keys),
            versions: count(Key::Versions),
            tombstones: count(Key::Tombstones),
            written_keys: count(Key::WrittenKeys),
            plan: span.text(Key::LogPlan).cloned().unwrap_or_default(),
        }
    });
    (shares, told)
}

/// Waits inside of each other are no deeper than this.
const DEPTH_MAX: usize = 8;

struct Laid<'a, 'b, S: SpanSet> {
    assembly: &'b Assembly<'a, S>,
    /// The resource of the node that was asked.
    home: u32,
    /// The region that was asked for, if that is known of the request as a whole.
    region: Option<i64>,
    now: u64,
    shares: Vec<Share>,
    waits: Vec<LoggedWait>,
}

impl<S: SpanSet> Laid<'_, '_, S> {
    /// Gives the time until `to_ns` to a state, if it is still to be had.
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
        let state = word.and_then(|word| WaitState::ALL.iter().find(|it| it.as_str() == &**word));
        let state = state.copied().unwrap_or(WaitState::Unattributed);
        let end_ns = end_ns.min(span.end_ns());
        let mut children: Vec<(u64, usize)> = Vec::new();
        if depth < DEPTH_MAX {
            let views = self.assembly.children(at).iter();
            let views = views.filter_map(|at| Some((spans.view(*at)?, *at)));
            let waits = views.filter(|(child, _)| child.has(Key::WaitState));
            children.extend(waits.map(|(child, at)| (child.start_ns(), at)));
        }
        children.order_by_key(|(start_ns, _)| *start_ns);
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
                store: store.map(|it| super::NodeName::of(Some(it)).name).unwrap_or_default(),
                region: span.number(Key::Region).or(self.region),
                line: span.number(Key::LogLine).unwrap_or(0),
                says: span.text(Key::LogSays).cloned().unwrap_or_default(),
            });
        }
    }
}
