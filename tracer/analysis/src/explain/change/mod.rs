//! What changed: each piece of the requests of a period beside the same piece in ordinary time.
//!
//! A request is made of pieces: what an operation does itself, the way between a caller and the service
//! that it calls, the steps that a span takes. An incident is a piece that changed. So nothing is said
//! of how long a request may take; a piece is slow if it was faster before.
//!
//! `pieces.rs` takes requests apart and `timeline.rs` counts the pieces, in memory that does not grow
//! with the input. `compare.rs` holds two periods beside each other, `suspects.rs` finds the service
//! from which extra time comes, `steps.rs` what spans no longer do and
//! `more_calls.rs` what they do more often, `moment.rs` since when, and `words.rs`
//! says it.

mod compare;
mod flow;
mod moment;
mod more_calls;
mod pieces;
mod steps;
mod suspects;
mod timeline;
mod words;
mod workload;

use crate::explain::requests::{Counts, Reason, ReasonKind};
use crate::explain::totals::path_totals::Operation;
use raftlens_model::TraceId;
use raftlens_model::sorting::Order as _;
use raftlens_model::threads::Threads;

use compare::{Pair, Period};
use suspects::Suspect;
use words::Said;

pub(crate) use compare::same_operations;
pub use flow::{CallsBetween, Changed, ChangedPart};
pub(crate) use pieces::Pieces;

/// An input's pieces, and what its operations are called.
#[derive(Clone, Copy)]
pub(crate) struct Named<'a> {
    pub(crate) pieces: &'a Pieces,
    pub(crate) names: &'a [Operation],
}

/// What changed from one input to another one, what accounts for the most first.
pub(crate) fn changes(before: Named<'_>, after: Named<'_>) -> Vec<Reason> {
    let [before, after] = [before, after].map(|it| Period::whole(it.pieces, it.names));
    told(&Pair::new(before, after), &Changed::default(), |_| true)
}

/// What changed within an input, and since when.
pub(crate) fn changes_within(of: Named<'_>, threads: &Threads) -> Vec<Reason> {
    moment::changes_within(of, threads)
}

/// Who calls whom in an input.
pub(crate) fn calls_between(of: Named<'_>) -> Vec<CallsBetween> {
    flow::calls_between(of)
}

/// The changes as reasons, of times only those that are clear; `when` says since when.
fn told(pair: &Pair<'_>, when: &Changed, is_clear: impl Fn(&Suspect) -> bool) -> Vec<Reason> {
    let words = when.when().map(|when| format!("{when}, ")).unwrap_or_default();
    let [all, all_before] = [&pair.after, &pair.before].map(|it| it.of(&it.pieces.all));
    let usual_ns = compare::usual_ns(&all_before).max(1.0) * all.requests.max(1) as f64;
    let mut found: Vec<(f64, Reason)> = Vec::new();
    for suspect in suspects::suspects(pair).into_iter().filter(is_clear) {
        let part = suspect.all_ns() / usual_ns;
        let about = About {
            workload: suspect.workload,
            operation: None,
            share: suspect.share,
            counts: [suspect.requests, all.requests, 0, all_before.requests],
            example: suspect.pieces.first().map(|it| it.example),
            changed: Changed { parts: flow::parts(pair, &suspect), ..when.clone() },
        };
        found.push((part, about.reason(pair, words::suspect(pair, &suspect, &words))));
    }
    for more in more_calls::more_calls(pair) {
        let part = more.all_ns() / usual_ns;
        let about = About {
            workload: pair.after.workload_of(more.operation),
            operation: Some(more.operation),
            share: part,
            counts: [more.spans[1], more.spans[1], 0, more.spans[0]],
            example: Some(more.example),
            changed: when.clone(),
        };
        found.push((part, about.reason(pair, words::more_calls(pair, &more, &words))));
    }
    for steps in steps::other_steps(pair) {
        let Counts { slow_with, slow, others_with, others } = steps.counts;
        let about = About {
            workload: pair.after.workload_of(steps.operation),
            operation: Some(steps.operation),
            share: steps.share(),
            counts: [slow_with, slow, others_with, others],
            example: Some(steps.example),
            changed: when.clone(),
        };
        let part = slow_with as f64 / all.requests.max(1) as f64;
        found.push((part, about.reason(pair, words::steps(pair, &steps, &words))));
    }
    found.order_by(|a, b| b.0.total_cmp(&a.0));
    found.into_iter().map(|(_, reason)| reason).collect()
}

/// What a change is about.
struct About {
    workload: u32,
    operation: Option<u32>,
    share: f64,
    /// With it and all, in the period and in ordinary time.
    counts: [u64; 4],
    example: Option<TraceId>,
    changed: Changed,
}

impl About {
    fn reason(self, pair: &Pair<'_>, Said { sentence, evidence }: Said) -> Reason {
        let service = pair.after.workload_name(self.workload);
        let operation = self.operation.map(|it| pair.after.name_of(it));
        let what = [Some(service), operation].into_iter().flatten().filter(|it| !it.is_empty());
        let [slow_with, slow, others_with, others] = self.counts;
        let counts = Counts { slow_with, slow, others_with, others };
        let about = (ReasonKind::Changed, what.collect::<Vec<_>>().join(" "));
        let traces = self.example.iter().map(ToString::to_string).collect();
        Reason {
            requests: pair.after.reaching(self.workload),
            changed: Some(self.changed),
            ..Reason::new(about, self.share, &counts, sentence, evidence, traces)
        }
    }
}
