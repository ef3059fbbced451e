//! The events of one kind on one node, indexed so that a lookup takes logarithmic time.
//!
//! Every request asks for the events around it, so a scan of all events would make `slow` quadratic.
//! Window queries use an implicit interval tree (Cormen et al., "augmenting data structures"): a
//! complete binary tree over the events in which each node holds the earliest start and the latest
//! end below it. Indexes are built on first use and dropped when an event is added.

use raftlens_analysis::internal::stats::periods::{Period, length, overlap};
use raftlens_model::ArcStr;

use super::memo::Memo;
use super::trial::Harm;

/// A node event, with times on that node's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Event {
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    /// The file of its line: a rotated log has several.
    pub(super) file: ArcStr,
    pub(super) line: i64,
    /// The logged duration or delay.
    pub(super) took_ns: Option<u64>,
    /// The other member that it refers to.
    pub(super) peer: Option<ArcStr>,
    /// The Raft term, the revision of a compaction, or the start timestamp of a transaction.
    pub(super) term: Option<ArcStr>,
    pub(super) region: Option<i64>,
    /// The message as logged.
    pub(super) message: Option<ArcStr>,
    /// The tag of the message in the store's table.
    pub(super) tag: Option<ArcStr>,
    /// The number of lines that it stands for.
    pub(super) count: u64,
}

impl Event {
    /// Returns its term or revision as a number; 0 if it has none.
    pub(super) fn term_number(&self) -> u64 {
        self.term.as_deref().and_then(|term| term.parse().ok()).unwrap_or(0)
    }

    pub(super) fn window(&self) -> Window {
        Window { from_ns: self.start_ns, to_ns: self.end_ns }
    }

    /// Returns when its line was logged. The line of merged repetitions is the first.
    pub(super) fn logged_ns(&self) -> u64 {
        self.start_ns.saturating_add(self.took_ns.unwrap_or(0)).min(self.end_ns)
    }

    /// Estimates how many of its merged repetitions are in a period, if they are evenly spread.
    pub(super) fn count_in(&self, period_ns: &Period) -> u64 {
        let own_ns = self.start_ns..self.end_ns;
        let share = overlap(&own_ns, period_ns) as f64 / length(&own_ns).max(1) as f64;
        ((self.count as f64 * share).round() as u64).min(self.count)
    }

    pub(super) fn has_tag(&self, tag: &str) -> bool {
        self.tag.as_deref() == Some(tag)
    }
}

/// A closed time interval on the clock of one node, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
}

impl Window {
    /// All time.
    pub(super) const ALL: Window = Window { from_ns: 0, to_ns: u64::MAX };

    pub(super) fn new(from_ns: u64, duration_ns: u64) -> Window {
        Window { from_ns, to_ns: from_ns.saturating_add(duration_ns) }
    }

    /// Extends the window at both ends.
    pub(super) fn wider(self, before_ns: u64, after_ns: u64) -> Window {
        let from_ns = self.from_ns.saturating_sub(before_ns);
        Window { from_ns, to_ns: self.to_ns.saturating_add(after_ns) }
    }

    pub(super) fn moved(self, ns: i64) -> Window {
        Window {
            from_ns: self.from_ns.saturating_add_signed(ns),
            to_ns: self.to_ns.saturating_add_signed(ns),
        }
    }

    /// Returns whether an event lies wholly within the window.
    pub(super) fn contains(self, event: &Event) -> bool {
        self.from_ns <= event.start_ns && event.end_ns <= self.to_ns
    }

    /// Returns how long an event lasted within the window.
    pub(super) fn overlap_ns(self, event: &Event) -> u64 {
        event.end_ns.min(self.to_ns).saturating_sub(event.start_ns.max(self.from_ns))
    }
}

/// Events of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Events {
    list: Vec<Event>,
    is_unsorted: bool,
    /// The interval tree in heap order: the root at 1, the leaves in the second half.
    bounds: Memo<Vec<(u64, u64)>>,
    /// Event indices by end, each with the index of the highest term up to there.
    by_end: Memo<Vec<(usize, usize)>>,
    /// Terms with event indices, ascending.
    by_term: Memo<Vec<(u64, usize)>>,
    /// How often they came with slow requests, and how often without.
    pub(super) harm: Memo<Harm>,
}

impl Events {
    pub(super) const fn new() -> Self {
        Events {
            list: Vec::new(),
            is_unsorted: false,
            bounds: Memo::new(),
            by_end: Memo::new(),
            by_term: Memo::new(),
            harm: Memo::new(),
        }
    }

    pub(super) fn all(&self) -> &[Event] {
        &self.list
    }

    pub(super) fn push(&mut self, event: Event) {
        self.is_unsorted |= self.list.last().is_some_and(|last| order(last) > order(&event));
        self.list.push(event);
        self.drop_indexes();
    }

    pub(super) fn retain(&mut self, keep: impl FnMut(&Event) -> bool) {
        self.list.retain(keep);
        self.drop_indexes();
    }

    /// Replaces the peer of each event.
    pub(super) fn rename_peers(&mut self, name: impl Fn(&ArcStr) -> ArcStr) {
        self.list.iter_mut().for_each(|event| event.peer = event.peer.as_ref().map(&name));
    }

    /// Sorts the events by start, and forgets their harm, since more requests may have been read.
    pub(super) fn settle(&mut self) {
        self.harm = Memo::new();
        if std::mem::take(&mut self.is_unsorted) {
            self.list.sort_by_key(order);
            self.drop_indexes();
        }
    }

    /// Returns the events that touch `window`, in their order.
    pub(super) fn overlapping(&self, window: Window) -> impl Iterator<Item = &Event> {
        let tree = self.bounds.get(|| self.interval_tree());
        let leaves = tree.len() / 2;
        // A depth-first walk without a stack; 0 marks its end.
        let mut node = 1;
        std::iter::from_fn(move || {
            while node != 0 {
                let (start_ns, end_ns) = tree[node];
                let touches = start_ns <= window.to_ns && end_ns >= window.from_ns;
                if touches && node < leaves {
                    node *= 2;
                    continue;
                }
                let event = touches.then(|| self.list.get(node - leaves)).flatten();
                // Up while this is a right child, then to the right sibling.
                node >>= node.trailing_ones();
                node += usize::from(node != 0);
                if event.is_some() {
                    return event;
                }
            }
            None
        })
    }

    /// Returns the first event that ends at or after `at_ns`.
    pub(super) fn first_ending_from(&self, at_ns: u64) -> Option<&Event> {
        let by_end = self.by_end();
        let first = by_end.partition_point(|(index, _)| self.list[*index].end_ns < at_ns);
        by_end.get(first).map(|(index, _)| &self.list[*index])
    }

    /// Returns the last event that ends at or before `at_ns`.
    pub(super) fn last_ending_by(&self, at_ns: u64) -> Option<&Event> {
        self.entry_by(at_ns).map(|(index, _)| &self.list[index])
    }

    /// Returns the latest event with the highest term among those that end at or before `at_ns`.
    pub(super) fn highest_term_by(&self, at_ns: u64) -> Option<&Event> {
        self.entry_by(at_ns).map(|(_, highest)| &self.list[highest])
    }

    /// Returns the events with this term, in their order.
    pub(super) fn with_term(
        &self,
        term: Option<&ArcStr>,
    ) -> impl Iterator<Item = &Event> + use<'_> {
        let number = term.and_then(|term| term.parse().ok()).unwrap_or(0);
        let (by_term, term) = (self.by_term(), term.cloned());
        let from = &by_term[by_term.partition_point(|entry| entry.0 < number)..];
        let same_number = from.iter().take_while(move |entry| entry.0 == number);
        same_number.map(|entry| &self.list[entry.1]).filter(move |event| event.term == term)
    }

    /// Returns the highest term below `term`.
    pub(super) fn term_before(&self, term: u64) -> Option<u64> {
        let by_term = self.by_term();
        let below = &by_term[..by_term.partition_point(|entry| entry.0 < term)];
        below.last().map(|entry| entry.0).filter(|term| *term > 0)
    }

    fn drop_indexes(&mut self) {
        (self.bounds, self.by_end, self.by_term) = Default::default();
    }

    fn interval_tree(&self) -> Vec<(u64, u64)> {
        let leaves = self.list.len().next_power_of_two();
        let mut tree = vec![(u64::MAX, 0); 2 * leaves];
        for (leaf, event) in tree[leaves..].iter_mut().zip(&self.list) {
            *leaf = (event.start_ns, event.end_ns);
        }
        for node in (1..leaves).rev() {
            let (left, right) = (tree[2 * node], tree[2 * node + 1]);
            tree[node] = (left.0.min(right.0), left.1.max(right.1));
        }
        tree
    }

    fn entry_by(&self, at_ns: u64) -> Option<(usize, usize)> {
        let by_end = self.by_end();
        let count = by_end.partition_point(|(index, _)| self.list[*index].end_ns <= at_ns);
        by_end[..count].last().copied()
    }

    fn by_end(&self) -> &[(usize, usize)] {
        self.by_end.get(|| {
            let mut indices: Vec<usize> = (0..self.list.len()).collect();
            indices.sort_by_key(|index| self.list[*index].end_ns);
            let mut highest = (0, 0);
            let with_highest = |index: usize| {
                let term = self.list[index].term_number();
                if term >= highest.0 {
                    highest = (term, index);
                }
                (index, highest.1)
            };
            indices.into_iter().map(with_highest).collect()
        })
    }

    fn by_term(&self) -> &[(u64, usize)] {
        self.by_term.get(|| {
            let mut terms: Vec<_> = self.list.iter().map(Event::term_number).zip(0..).collect();
            terms.sort();
            terms
        })
    }
}

fn order(event: &Event) -> (u64, i64) {
    (event.start_ns, event.line)
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn indexes_agree_with_a_scan() {
        let mut random = SmallRng::seed_from_u64(1);
        let mut events = Events::new();
        for line in 0..70 {
            for at_ns in (0..130).step_by(3) {
                let window = Window { from_ns: at_ns, to_ns: at_ns + random.random_range(0..9) };
                let all = || events.all().iter();
                let touches = |e: &&Event| e.start_ns <= window.to_ns && e.end_ns >= at_ns;
                assert!(events.overlapping(window).eq(all().filter(touches)));
                let ended = || all().filter(|e| e.end_ns <= at_ns);
                assert_eq!(events.last_ending_by(at_ns), ended().max_by_key(|e| e.end_ns));
                let highest = ended().max_by_key(|e| (e.term_number(), e.end_ns));
                assert_eq!(events.highest_term_by(at_ns), highest);
                let next = all().filter(|e| e.end_ns >= at_ns).min_by_key(|e| e.end_ns);
                assert_eq!(events.first_ending_from(at_ns), next);
            }
            let start_ns = random.random_range(0..100);
            let end_ns = start_ns + random.random_range(0..if line % 9 == 0 { 90 } else { 4 });
            let term = Some(random.random_range(1..9).to_string().into());
            events.push(Event { start_ns, end_ns, line, term: term.clone(), ..Event::default() });
            if line % 2 == 0 {
                events.settle();
            }
            let same_term = events.all().iter().filter(|e| e.term == term);
            assert!(events.with_term(term.as_ref()).eq(same_term));
        }
    }
}
