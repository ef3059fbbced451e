//! An index of the spans that belong to no request, by node and time.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::TraceSet;
use raftlens_model::internal::view::{Key, SpanView};

use crate::prepare::roles::Role;
use crate::stats::median;
use crate::stats::periods::length;

/// Maximum number of intervals of one kind and store that are compared with a read.
const MAX_COMPARED: usize = 2_000;

/// The intervals of one kind of work on one store, by end time.
#[derive(Debug, Default)]
struct Intervals {
    all: Vec<Range<u64>>,
    p50_ns: u64,
}

/// An index of what the nodes did outside of requests, built once for any number of diagrams.
#[derive(Debug, Default)]
pub struct NodeWork {
    /// By role, store and, for a heartbeat RPC, the voter.
    spans: HashMap<(Role, i64, Option<i64>), Intervals, RandomState>,
}

impl NodeWork {
    /// Indexes the fsyncs, applies, stalls and heartbeat RPCs of `traces`.
    pub fn new(traces: &TraceSet) -> NodeWork {
        let mut work = NodeWork::default();
        for span in &traces.spans {
            work.add(span);
        }
        work.finish();
        work
    }

    pub(crate) fn add<'a>(&mut self, span: impl SpanView<'a>) {
        let mut time_ns = span.start_ns()..span.end_ns().max(span.start_ns());
        let Some(store) = span.number(Key::Store) else { return };
        let Some(role) = Role::from_span(span) else { return };
        let mut voter = None;
        match role {
            Role::Persist | Role::Apply => {}
            Role::Heartbeat => voter = span.number(Key::MessageFrom),
            Role::Stall => {
                let lag_ns = span.nanoseconds(Key::Mailbox).unwrap_or(0);
                time_ns = span.start_ns().saturating_sub(lag_ns)..span.start_ns();
            }
            _ => return,
        }
        self.spans.entry((role, store, voter)).or_default().all.push(time_ns);
    }

    /// Makes the index searchable.
    pub(crate) fn finish(&mut self) {
        for intervals in self.spans.values_mut() {
            intervals.all.sort_by_key(|time_ns| (time_ns.end, time_ns.start));
            intervals.p50_ns = median(intervals.all.iter().map(length).collect()).unwrap_or(0);
        }
    }

    /// Returns the median length of the spans of one role on a store, in nanoseconds.
    pub fn p50_ns(&self, role: Role, store: i64) -> u64 {
        self.spans.get(&(role, store, None)).map_or(0, |intervals| intervals.p50_ns)
    }

    pub fn during(&self, key: (Role, i64, Option<i64>), time_ns: &Range<u64>) -> Vec<Range<u64>> {
        let all = self.spans.get(&key).map_or(&[][..], |intervals| &intervals.all);
        let later = all[all.partition_point(|interval| interval.end <= time_ns.start)..].iter();
        later.take(MAX_COMPARED).filter(|interval| interval.start < time_ns.end).cloned().collect()
    }
}
