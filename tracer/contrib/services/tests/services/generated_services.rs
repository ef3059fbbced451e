//! Findings on generated services, against the injected cause. The rules were written with these
//! seeds, so the test detects regressions but does not measure accuracy. `SEEDS=FIRST..LAST`
//! selects others; `tests/cli/injected_services.rs` prints the confusion matrix.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::{Options, ReasonKind};
use raftlens_test_support::synthetic_services::{Cause, is_found_as_cause, make, make_with};

use crate::analyzed::analyzed;

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn injected_causes_are_the_first_finding_long_test() {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "1..44".to_owned());
    let (first, last) = seeds.split_once("..").unwrap();
    let (mut right, mut clean_right, mut all, mut clean) = (0, 0, 0, 0);
    for seed in first.parse::<u64>().unwrap()..=last.parse().unwrap() {
        let made = make(seed);
        if !is_found_as_cause(seed) {
            continue;
        }
        let analysis = analyzed(made.traces);
        let reasons = &analysis.report().findings;
        let found = reasons.first().map(|reason| match reason.kind {
            ReasonKind::Attribute => match reason.subject().split_once(">=") {
                Some((key, _)) => format!("{key}>="),
                None => reason.subject(),
            },
            kind => format!("{}: {}", kind.as_str(), reason.subject()),
        });
        let is_remote_step = found.is_some() && found == made.remote_step;
        let is_right = found.as_ref() == made.causes.first() || is_remote_step;
        let counts = if made.causes.is_empty() {
            (&mut clean, &mut clean_right)
        } else {
            (&mut all, &mut right)
        };
        *counts.0 += 1;
        *counts.1 += usize::from(is_right);
        if !is_right {
            println!("seed {seed}: {}\n  found {found:?}", made.description);
            for reason in reasons.iter().take(4) {
                println!(
                    "    {:.2} {} {:?}",
                    reason.impact.share,
                    reason.sentence(),
                    reason.evidence
                );
            }
        }
    }
    println!("{right} of {all} planted, {clean_right} of {clean} clean");
    assert!(right * 100 >= all * 95 && clean_right == clean);
}

#[test]
fn counts_can_be_checked() {
    let made = make_with(7, Cause::Attribute);
    let (key, value) = made.causes[0].split_once('=').unwrap();
    let analysis = analyzed(made.traces.clone());
    let finding = &analysis.report().findings[0];
    assert_eq!(finding.subject(), made.causes[0]);
    // Recount the roots with the attribute, above and below their operation's threshold. A finding
    // may cover only some operations.
    let limits = &analysis.breakdown().requests.search.thresholds;
    let limit = |name: &str| limits.iter().find(|limit| limit.operation.ends_with(name));
    let (mut slow_with, mut slow, mut others_with, mut others) = (0, 0, 0, 0);
    for span in made.traces.spans.iter().filter(|span| span.parent_span_id.is_none()) {
        let has = u64::from(span.text(key) == Some(value));
        let Some(limit) = limit(&span.name) else { continue };
        if span.duration_ns() > limit.limit_ns {
            (slow_with, slow) = (slow_with + has, slow + 1);
        } else {
            (others_with, others) = (others_with + has, others + 1);
        }
    }
    let counted = [slow_with, slow, others_with, others];
    let found = finding.impact.counts;
    assert_eq!([found.slow_with, found.slow, found.others_with, found.others], counted);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn requests_of_a_reason_are_those_that_it_counts_long_test() {
    let mut kinds = Vec::new();
    for seed in 1..24 {
        let mut options = Options::embedded();
        options.window_bytes = usize::MAX / 2;
        let mut pipeline = Pipeline::new(&options);
        pipeline.add(make(seed).traces);
        let explained = pipeline.finish();
        let found = explained.paths.reasons();
        assert_eq!(found.slow_requests.len() as u64, found.slow);
        for reason in found.current() {
            let counts = reason.impact.counts;
            assert!(reason.kind == ReasonKind::Failures || counts.slow == found.slow);

            // It lists its slow requests, and those of the others that it delays.
            let counted = counts.slow_with.max(1)..=counts.slow_with + counts.others_with;
            assert!(counted.contains(&(reason.requests.len() as u64)), "{}", reason.headline);
            assert!(
                reason.examples.iter().all(|trace| reason.requests.contains(trace)),
                "{}",
                reason.headline
            );
            kinds.push(reason.kind);
        }
    }
    for kind in [ReasonKind::Attribute, ReasonKind::SlowOperation] {
        assert!(kinds.contains(&kind), "{kind:?}");
    }
    assert!(kinds.iter().any(|kind| matches!(kind, ReasonKind::Pattern(_))));
}
