//! The generated requests, and plain statistics of them.

use std::collections::BTreeMap;

/// A pause of more than this ends a burst, as the manual says.
const BURST_GAP_MS: u64 = 30_000;

/// The fault that was injected to delay a request. Requests with one delay are one finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Delay {
    /// The label of the cause, if the log shows one.
    pub cause: Option<&'static str>,
    /// Words of its finding's headline.
    pub headline: &'static str,
}

#[derive(Clone, Debug)]
pub(super) struct Request {
    pub program: &'static str,
    pub is_write: bool,
    /// The log's word for its operation.
    pub verb: &'static str,
    /// A word that only the text of this request has.
    pub marker: String,
    /// Its start in milliseconds after midnight.
    pub start_ms: u64,
    /// Its duration, which no other request has.
    pub took_ms: u64,
    /// Its time in milliseconds by the name that a report gives each step.
    pub steps: Vec<(String, u64)>,
    pub has_failed: bool,
    pub delay: Delay,
    /// TiDB's digest; empty for other programs.
    pub digest: String,
}

impl Request {
    pub(super) fn end_ms(&self) -> u64 {
        self.start_ms + self.took_ms
    }

    /// Returns the plural noun for its kind.
    pub(super) fn kind(&self) -> &'static str {
        if self.is_write { "writes" } else { "reads" }
    }
}

/// The requests that one row counts.
#[derive(Clone, Debug, Default)]
pub(super) struct Group<'a>(pub Vec<&'a Request>);

impl<'a> Group<'a> {
    pub(super) fn count(&self) -> u64 {
        self.0.len() as u64
    }

    pub(super) fn failed(&self) -> u64 {
        self.0.iter().filter(|request| request.has_failed).count() as u64
    }

    pub(super) fn total_ms(&self) -> u64 {
        self.0.iter().map(|request| request.took_ms).sum()
    }

    pub(super) fn slowest(&self) -> &'a Request {
        self.0.iter().max_by_key(|request| request.took_ms).unwrap()
    }

    /// Returns a percentile of the durations by the nearest-rank method.
    pub(super) fn percentile_ms(&self, percent: usize) -> u64 {
        let mut durations: Vec<u64> = self.0.iter().map(|request| request.took_ms).collect();
        durations.sort_unstable();
        durations[(durations.len() * percent).div_ceil(100) - 1]
    }

    /// Returns the relative error that the manual allows its percentiles.
    pub(super) fn percentile_error(&self) -> f64 {
        if self.count() > 64 { 0.008 } else { 0.0 }
    }

    pub(super) fn start_ms(&self) -> u64 {
        self.0.iter().map(|request| request.start_ms).min().unwrap()
    }

    pub(super) fn end_ms(&self) -> u64 {
        self.0.iter().map(|request| request.end_ms()).max().unwrap()
    }

    /// Returns the total time of each step.
    pub(super) fn steps_ms(&self) -> BTreeMap<&'a str, u64> {
        let mut totals = BTreeMap::new();
        for (name, ms) in self.0.iter().flat_map(|request| &request.steps) {
            *totals.entry(name.as_str()).or_default() += ms;
        }
        totals
    }

    pub(super) fn only(&self, keep: impl Fn(&Request) -> bool) -> Group<'a> {
        Group(self.0.iter().copied().filter(|request| keep(request)).collect())
    }

    pub(super) fn by<K: Ord>(&self, key: impl Fn(&'a Request) -> K) -> BTreeMap<K, Group<'a>> {
        let mut groups: BTreeMap<K, Group<'a>> = BTreeMap::new();
        for request in &self.0 {
            groups.entry(key(request)).or_default().0.push(request);
        }
        groups
    }

    /// Returns the bursts, the longest total first.
    pub(super) fn bursts(&self) -> Vec<Group<'a>> {
        let mut requests = self.0.clone();
        requests.sort_by_key(|request| request.start_ms);

        let mut bursts: Vec<Group<'a>> = Vec::new();
        for request in requests {
            match bursts.last_mut() {
                Some(last) if request.start_ms <= last.end_ms() + BURST_GAP_MS => {
                    last.0.push(request);
                }
                _ => bursts.push(Group(vec![request])),
            }
        }
        bursts.sort_by_key(|burst| std::cmp::Reverse(burst.total_ms()));
        bursts
    }
}

/// Formats milliseconds after midnight as `10:04:09`.
pub(super) fn clock(ms: u64) -> String {
    format!("{:02}:{:02}:{:02}", ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60)
}
