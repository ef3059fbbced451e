//! What nodes have counted of themselves: how long their disks took, and the ways between them. That settles
//! what a log leaves open.

use raftlens_model::duration::write_duration;

/// What etcd asks of a disk: so long 99 % of the syncs of its log, and of its commits, may take.
const SYNC_NS: u64 = 10_000_000;
const COMMIT_NS: u64 = 25_000_000;
/// More of its periods than one in so many without processor time are too many.
const THROTTLED_IN: u64 = 10;

/// A dump, or what was counted between two of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Measured {
    counts: Vec<Counts>,
}

/// How often something took how long, or a number that stands alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Counts {
    word: String,
    peer: String,
    /// The upper limit of each bucket in nanoseconds, and how many were below it.
    buckets: Vec<(u64, u64)>,
}

impl Counts {
    /// How many there were.
    fn all(&self) -> u64 {
        self.buckets.last().map_or(0, |(_, count)| *count)
    }

    /// So long took 99 of 100 at most.
    fn most_ns(&self) -> Option<u64> {
        self.within_ns(99)
    }

    /// So long took this many of 100 at most.
    fn within_ns(&self, of_hundred: u64) -> Option<u64> {
        let all = self.all();
        let bucket = self.buckets.iter().find(|(_, count)| *count * 100 >= all * of_hundred)?;
        (all > 0).then_some(bucket.0)
    }

    fn since(&self, before: &Counts) -> Counts {
        let pairs = self.buckets.iter().zip(&before.buckets);
        let buckets = pairs.map(|((limit, now), (_, then))| (*limit, now.saturating_sub(*then)));
        Counts { buckets: buckets.collect(), ..self.clone() }
    }
}

impl Measured {
    /// Reads the attribute `log.metrics`: `fsync/ 0.001:10 0.002:12;has_leader/ :1;`.
    pub(super) fn parse(text: &str) -> Measured {
        let parse = |part: &str| {
            let (name, rest) = part.split_once(' ')?;
            let mut last_ns = 0;
            let (word, peer) = name.split_once('/')?;
            let mut bucket = |text: &str| {
                let (limit, count) = text.split_once(':')?;
                let seconds = if limit.is_empty() { 0.0 } else { limit.parse::<f64>().ok()? };
                // The last one has no limit.
                last_ns = if seconds.is_finite() { (seconds * 1e9) as u64 } else { last_ns * 2 };
                Some((last_ns, count.parse().ok()?))
            };
            let buckets = rest.split(' ').filter_map(&mut bucket).collect();
            Some(Counts { word: word.to_owned(), peer: peer.to_owned(), buckets })
        };
        Measured { counts: text.split(';').filter_map(parse).collect() }
    }

    fn of(&self, word: &str) -> impl Iterator<Item = &Counts> {
        self.counts.iter().filter(move |it| it.word == word)
    }

    fn number(&self, word: &str) -> Option<u64> {
        self.of(word).next().map(Counts::all)
    }

    fn syncs(&self) -> u64 {
        self.number("fsync").unwrap_or(0)
    }

    /// What was counted between two dumps of one node, whichever was taken first.
    pub(super) fn between(self, other: Measured) -> Measured {
        let (before, after) =
            if self.syncs() <= other.syncs() { (self, other) } else { (other, self) };
        let since = |now: &Counts| {
            let then = before.counts.iter().find(|it| it.word == now.word && it.peer == now.peer);
            let is_counted = !matches!(&*now.word, "has_leader" | "bytes" | "bytes_max");
            // A node that was started again counts from zero.
            then.filter(|then| is_counted && then.all() <= now.all())
                .map_or(now.clone(), |it| now.since(it))
        };
        Measured { counts: after.counts.iter().map(since).collect() }
    }

    /// How long 99 % of the syncs or commits took, whichever is further above what etcd asks for; none if
    /// both are in order.
    pub(super) fn slow_disk(&self) -> Option<(u64, String)> {
        let slow = |word, limit_ns: u64, name: &str| {
            let ns = self.of(word).next()?.most_ns().filter(|ns| *ns > limit_ns)?;
            let line = format!(
                "99 % of {name} took up to {}, etcd asks for {}",
                write_duration(ns),
                write_duration(limit_ns)
            );
            Some((ns, line))
        };
        let sync = slow("fsync", SYNC_NS, "the syncs of its log");
        sync.or_else(|| slow("commit", COMMIT_NS, "its commits"))
    }

    /// How long a sync or a commit takes that is no exception: a process that stood still has some that
    /// seem slow, too.
    pub(super) fn usual_sync_ns(&self) -> u64 {
        let words = ["fsync", "commit"].into_iter().flat_map(|word| self.of(word));
        words.filter_map(|it| it.within_ns(90)).max().unwrap_or(0)
    }

    /// Whether both were measured, and fast.
    pub(super) fn has_fast_disk(&self) -> bool {
        self.syncs() > 0 && self.slow_disk().is_none()
    }

    /// The longest way to a peer, with the peer's id.
    pub(super) fn longest_way(&self) -> Option<(u64, &str)> {
        let ways = self.of("way").filter_map(|it| Some((it.most_ns()?, &*it.peer)));
        ways.max_by_key(|(ns, _)| *ns)
    }

    /// How many of a hundred periods the node had no processor time, if that is many.
    pub(super) fn throttled(&self) -> Option<u64> {
        let (periods, throttled) = (self.number("periods")?, self.number("throttled")?);
        (periods > 0 && throttled * THROTTLED_IN > periods).then(|| throttled * 100 / periods)
    }

    /// All of it in a line.
    pub(super) fn words(&self) -> String {
        let mut parts = Vec::new();
        for (word, name, limit_ns) in
            [("fsync", "syncs", SYNC_NS), ("commit", "commits", COMMIT_NS)]
        {
            let most = self.of(word).next().and_then(Counts::most_ns);
            parts.extend(most.map(|ns| {
                let side = if ns > limit_ns { "slow" } else { "in order" };
                format!("99 % of its {name} within {}, {side}", write_duration(ns))
            }));
        }
        parts.extend(
            self.longest_way()
                .map(|(ns, _)| format!("to its peers and back within {}", write_duration(ns))),
        );
        let changes = self.number("leader_changes").filter(|it| *it > 0);
        parts.extend(changes.map(|count| format!("{count} changes of the leader")));
        parts.extend(
            self.throttled().map(|it| format!("no processor time in {it} % of its periods")),
        );
        if self.number("has_leader") == Some(0) {
            parts.push("no leader".to_owned());
        }
        if let (Some(bytes), Some(most)) = (self.number("bytes"), self.number("bytes_max"))
            && most > 0
            && bytes >= most / 10 * 9
        {
            parts.push(format!(
                "its data has {} % of the size that it may have",
                bytes * 100 / most
            ));
        }
        parts.join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_between_two_dumps_counts() {
        let before = Measured::parse("fsync/ 0.008:1000 0.512:1000 +Inf:1000;has_leader/ :1;");
        let after = Measured::parse("fsync/ 0.008:1010 0.512:1100 +Inf:1100;has_leader/ :1;");
        assert!(before.has_fast_disk());
        assert_eq!(after.slow_disk().map(|(ns, _)| ns), Some(512_000_000));
        let between = before.clone().between(after.clone());
        assert_eq!(between, after.between(before));
        assert_eq!(between.words(), "99 % of its syncs within 512 ms, slow");
    }
}
