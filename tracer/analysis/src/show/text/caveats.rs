//! Caveats about the input of an analysis: gaps, clock skew, instrumentation defects and repairs.

use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::internal::repair::Repairs;

use crate::prepare::clocks::{ClockPair, Clocks};
use crate::prepare::defects::Defect;
use crate::results::figures::count;
use crate::results::gap::Gap;
use crate::results::report::Scope;
use crate::show::document::Document;

/// Maximum number of clock pairs listed.
const MAX_PAIRS: usize = 10;
/// The coarsest common timestamps, in nanoseconds: JavaScript's SDK starts spans on whole milliseconds.
const RESOLUTION_NS: i64 = 1_000_000;

/// Adds a note for each gap in the coverage of the stores.
pub fn gaps(document: &mut Document, gaps: &[Gap]) {
    for gap in gaps {
        document.note(format!("{}; {}", gap.description, gap.help));
    }
}

/// Adds a note if the figures are not those of all requests in the input's period.
pub(super) fn scope(document: &mut Document, scope: Scope) {
    document.note(match scope {
        Scope::Source => {
            "the input is an export of slow requests; the figures are those of its source"
        }
        Scope::Selection => {
            "the input is a sample that is biased towards slow requests; counts, percentiles and \
             shares of time describe this selection, not all traffic"
        }
        Scope::All => return,
    });
}

/// Adds a note for each pair of clocks whose messages prove skew; with `--verbose`, for each corrected pair.
pub fn clock_skew(document: &mut Document, clocks: &Clocks) {
    let mut pairs = clocks.pairs();
    pairs.retain(|pair| pair.ahead_ns != Some(0) || pair.has_moved);
    pairs.retain(|pair| document.is_verbose() || is_proven(pair));
    for pair in pairs.iter().take(MAX_PAIRS) {
        document.note(format!("clock skew: {}", describe(pair, clocks.drift_ppm(pair))));
    }
    if let more @ 1.. = pairs.len().saturating_sub(MAX_PAIRS) {
        document.note(format!("clock skew between {} of nodes", count(more, "more pair")));
    }
    if clocks.has_left_out() {
        document.warning("too many nodes: the clocks of some were not compared");
    }
}

/// Whether the bounds of a pair rule out that its clocks differ by less than a timestamp's resolution.
fn is_proven(pair: &ClockPair) -> bool {
    let is_ahead = pair.interval.at_least_ns.is_some_and(|ns| ns >= RESOLUTION_NS);
    let is_behind = pair.interval.at_most_ns.is_some_and(|ns| ns <= -RESOLUTION_NS);
    is_ahead || is_behind
}

fn describe(pair: &ClockPair, drift_ppm: Option<f64>) -> String {
    let ClockPair { node, against, interval, .. } = pair;
    let signed =
        |ns: i64| format!("{}{}", if ns < 0 { "-" } else { "" }, duration(ns.unsigned_abs()));
    let drift = match drift_ppm {
        Some(ppm) => format!("; drift {ppm:+.0} ppm"),
        None if pair.has_moved => "; it changed during the input".to_owned(),
        None => String::new(),
    };
    let Some(ahead_ns) = pair.ahead_ns else {
        return format!(
            "no constant offset fits the messages between {node} and {against}; each trace was \
             corrected separately{drift}"
        );
    };

    // The bounds are given in the direction of the sentence.
    let (at_least_ns, at_most_ns) = (interval.at_least_ns, interval.at_most_ns);
    let behind = [at_most_ns, at_least_ns].map(|ns| ns.map(i64::saturating_neg));
    let bounds = match if ahead_ns < 0 { behind } else { [at_least_ns, at_most_ns] } {
        [Some(min), Some(max)] => format!("{} to {}", signed(min), signed(max)),
        [Some(min), None] => format!("at least {}", signed(min)),
        [None, Some(max)] => format!("at most {}", signed(max)),
        [None, None] => "unbounded".to_owned(),
    };
    let direction = if ahead_ns < 0 { "behind" } else { "ahead of" };
    format!(
        "{node} is {} {direction} {against} ({bounds}, from {}), corrected{drift}",
        duration(ahead_ns.unsigned_abs()),
        count(interval.messages, "message")
    )
}

/// Most defects in a report on something else.
const DEFECTS_MAX: usize = 3;

/// Adds what the most frequent defects did to the spans. The spans do not show why, so the name of a defect
/// and its fix are left to `raftlens check --trace`.
pub fn defects(document: &mut Document, defects: &[Defect]) {
    let (mut benign, defects): (Vec<_>, Vec<_>) =
        defects.iter().partition(|defect| defect.kind.is_benign());
    benign.sort_by_key(|defect| defect.kind);
    for alike in benign.chunk_by(|one, other| one.kind == other.kind) {
        let all: u64 = alike.iter().map(|defect| defect.count).sum();
        document.note(format!("{}: {}", count(all, alike[0].kind.label()), alike[0].description));
    }

    let (listed, more) = defects.split_at(defects.len().min(DEFECTS_MAX));
    for defect in listed {
        let times =
            if defect.count > 1 { format!(" ({} times)", defect.count) } else { String::new() };
        document.warning(format!("{}{times}", defect.description));
    }
    if !listed.is_empty() {
        let more =
            if more.is_empty() { String::new() } else { format!("{} more, and ", more.len()) };
        document.help(format!("`raftlens check --trace` lists {more}the usual fixes"));
    }
}

/// Describes the repairs that were made while reading, one line each.
pub fn repair_notes(Repairs { truncated_ids, kept_open }: Repairs) -> Vec<String> {
    let truncated = truncated_ids.into_iter().map(|(service, spans)| {
        format!("{service} truncates trace ids to 64 bits; rejoined {}", count(spans, "span"))
    });
    let kept_open = kept_open.into_iter().map(|(name, (spans, longest_ns))| {
        format!(
            "{name} was kept open for up to {} after the response ({}); that time is not counted",
            duration(longest_ns),
            count(spans, "span")
        )
    });
    truncated.chain(kept_open).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prepare::clocks::Interval;

    #[test]
    fn skew_is_proven_only_by_bounds_beyond_a_millisecond() {
        let is_proven_by = |at_least_us: i64, at_most_us: i64| {
            let [at_least_ns, at_most_ns] = [at_least_us, at_most_us].map(|us| Some(us * 1_000));
            is_proven(&ClockPair {
                node: "a".to_owned(),
                against: "b".to_owned(),
                interval: Interval { at_least_ns, at_most_ns, messages: 9 },
                ahead_ns: at_least_ns,
                has_moved: false,
            })
        };

        assert!(is_proven_by(1_200, 4_000) && is_proven_by(-4_000, -1_200));
        assert!(!is_proven_by(600, 900) && !is_proven_by(-3_000, 2_000));
    }
}
