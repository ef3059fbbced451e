//! Explains the requests of any service: what slow ones have in common, which patterns cost time,
//! and where it goes.
//!
//! The way of a request: `request.rs` lays it out, `patterns.rs` looks at how its spans lie,
//! `standstills.rs` and `locks.rs` at what others did meanwhile, `summary.rs` gathers all that it has,
//! `counting.rs` adds that to `totals.rs`, and at the end `reasons/` compares slow requests with the others,
//! as a whole and piece by piece (`piece.rs`), by what they may have in common (`features.rs`; `keys.rs` for
//! what cannot be a cause, `chance.rs` for what is no news), and `words.rs` says so.
//! `one.rs` looks at one request alone, `few.rs` at the slowest of a few, `compare.rs` at two.

mod acknowledgements;
pub(crate) mod attributes;
mod called_systems;
mod chance;
mod compare;
mod counting;
mod division;
mod estimates;
mod features;
mod few;
#[doc(hidden)]
pub mod keys;
mod locks;
mod one;
mod patterns;
mod piece;
mod reasons;
mod request;
mod standstills;
mod summary;
pub(crate) mod totals;
#[doc(hidden)]
pub mod words;

use crate::explain::critical_path::CriticalPath;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::SpanSet;

use attributes::AttributeIds;
use locks::{HeldLock, Locks};
use standstills::{Standstill, Timeline};
use totals::RequestTotals;

pub(crate) use acknowledgements::leave_out as leave_out_acknowledgements;
#[doc(hidden)]
pub use chance::Counts;
pub use compare::{ComparedPart, Comparison, PartChange, compare_requests};
pub(crate) use few::{FEW, reasons_of_slowest};
pub(crate) use one::operation_of;
pub use one::{TimeReason, time_reasons};
pub use patterns::Pattern;
#[doc(hidden)]
pub use reasons::counted::{CountedOperation, limits_of_counted};
pub use reasons::{Reason, ReasonKind, Reasons, RequestLimit};
pub(crate) use request::{Below, Request};
pub(crate) use summary::Summary;

/// What a stream knows of the attributes of its spans.
#[derive(Clone, Copy)]
pub(crate) struct Seen<'a> {
    pub(crate) attributes: &'a AttributeIds,
    /// By the index of a resource, its attributes and a number that stands for it.
    pub(crate) resources: &'a [(Vec<u32>, u64)],
}

impl Seen<'_> {
    /// The number of a resource.
    fn process(self, resource: u32) -> u64 {
        self.resources.get(resource as usize).map_or(0, |it| it.1)
    }
}

/// What other requests and processes did while one waited.
#[derive(Debug)]
pub(crate) struct Meanwhile {
    standstills: Vec<Standstill>,
    lock: Option<HeldLock>,
}

/// All requests of a stream, and why some are slow. Its two parts count side by side.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    pub(crate) totals: RequestTotals,
    pub(crate) beside: Beside,
}

/// What requests did at the same time.
#[derive(Debug, Default)]
pub(crate) struct Beside {
    timeline: Timeline,
    locks: Locks,
}

impl Beside {
    /// Takes a request; `usual_ns` is how long most take.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        (request, path): (&Request, &CriticalPath),
        seen: Seen<'_>,
        usual_ns: u64,
    ) {
        if self.timeline.is_full() {
            self.timeline.end_period(usual_ns);
        }
        self.timeline.add(assembly, (request, path), |it| seen.process(it), seen.attributes);
        self.locks.add(assembly, request, seen.attributes);
    }
}

impl Requests {
    pub(crate) fn new(threshold_ns: Option<u64>) -> Self {
        Requests { totals: RequestTotals::new(threshold_ns), ..Requests::default() }
    }

    /// Remembers every request, so that each reason says which ones it is about.
    pub(crate) fn keep_requests(&mut self) {
        self.totals.everyone = Some(Vec::new());
    }

    /// Says why some requests are slow; `name_of` gives the name of an operation.
    pub(crate) fn finish(
        &mut self,
        attributes: &AttributeIds,
        name_of: &dyn Fn(u32) -> String,
    ) -> Reasons {
        self.totals.finish();
        self.beside.timeline.end_period(self.totals.usual_ns());
        let requests_of = |operation: u32| self.totals.requests_of(operation);
        let standstills = self.beside.timeline.standstills(requests_of);
        let meanwhile = Meanwhile { standstills, lock: self.beside.locks.held() };
        reasons::reasons(&self.totals, &meanwhile, attributes, name_of)
    }
}

/// Sorts by what comes first in each pair, and adds up what is equal.
pub(crate) fn add_up<K: Copy + Ord, T: Copy>(
    pairs: &mut Vec<(K, T)>,
    mut add: impl FnMut(&mut T, T),
) {
    pairs.sort_by_key(|pair| pair.0);
    pairs.dedup_by(|new, sum| {
        let is_same = new.0 == sum.0;
        if is_same {
            add(&mut sum.1, new.1);
        }
        is_same
    });
}
