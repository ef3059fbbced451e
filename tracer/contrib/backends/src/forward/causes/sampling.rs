//! Tail sampling: drops normal requests, always whole traces, and counts them.
//!
//! It follows OpenTelemetry's probability sampling
//! (<https://opentelemetry.io/docs/specs/otel/trace/tracestate-probability-sampling/>). A trace is
//! kept if its 56-bit randomness is at least a rejection threshold, which is recorded as `ot=th:` in
//! the trace state. The sampler is proportional: it multiplies the probability of an earlier sampler
//! by its own and raises `th` accordingly.
//!
//! The randomness is `ot=rv:` if present, or else the low bits of the trace ID. Without `th`, an
//! earlier sampler may have used those bits unrecorded, as `TraceIdRatioBased` does. The ID is then
//! hashed and the result recorded as `rv`, as in the Collector's `hash_seed` mode.

use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, mem};

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use raftlens_model::TraceId;

use super::analysis::{ByTrace, Found, Verdict};
use crate::forward::counts::DroppedCounters;

/// Capacity of each of the two generations of cached decisions.
const MAX_DECIDED: usize = 200_000;
/// Number of possible randomness values.
const RANGE: u64 = 1 << 56;
/// Maximum number of entries in a W3C trace state.
const MAX_ENTRIES: usize = 32;

/// Tail sampling policy: the requests to forward.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Keep {
    /// Keep all slow requests.
    pub slow: bool,
    /// Keep all failed requests.
    pub failed: bool,
    /// Sampling rate for all other requests, from 0 to 1.
    pub others: f64,
}

/// An invalid sampling policy.
#[derive(Debug, thiserror::Error)]
#[error("invalid sampling policy {0:?}: expected a list such as slow,failed,5%")]
pub struct KeepError(pub String);

impl FromStr for Keep {
    type Err = KeepError;

    /// Parses a policy such as `slow,failed,5%`.
    fn from_str(text: &str) -> Result<Self, KeepError> {
        let mut keep = Keep { slow: false, failed: false, others: 0.0 };
        let fault = || KeepError(text.to_owned());
        for word in text.split(',').map(str::trim) {
            match word {
                "slow" => keep.slow = true,
                "failed" => keep.failed = true,
                _ => {
                    let part = word
                        .strip_suffix('%')
                        .and_then(|percent| percent.trim().parse::<f64>().ok());
                    let part = part.filter(|percent| (0.0..=100.0).contains(percent));
                    keep.others = part.ok_or_else(fault)? / 100.0;
                }
            }
        }
        Ok(keep)
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = [(self.slow, "slow"), (self.failed, "failed")];
        for (_, word) in words.iter().filter(|entry| entry.0) {
            write!(f, "{word},")?;
        }
        write!(f, "{}%", self.others * 100.0)
    }
}

/// The sampling decision for a trace.
#[derive(Clone, Copy, Debug)]
enum Decision {
    Drop,
    /// Kept with certainty, so its trace state stays as it is.
    Keep,
    /// Kept by probability; `randomness` is set if this sampler generated it.
    Sampled {
        threshold: u64,
        randomness: Option<u64>,
    },
}

/// Makes one sampling decision per trace.
#[derive(Debug)]
pub(in crate::forward) struct Sampler {
    keep: Keep,
    /// Cached decisions: the current and the previous generation.
    decided: [ByTrace<Decision>; 2],
    counts: Arc<DroppedCounters>,
}

impl Sampler {
    pub(in crate::forward) fn new(keep: Keep, counts: Arc<DroppedCounters>) -> Sampler {
        Sampler { keep, decided: Default::default(), counts }
    }

    /// Removes the spans of dropped traces, and records the threshold in sampled ones.
    pub(super) fn sample(&mut self, request: &mut ExportTraceServiceRequest, found: &Found) {
        for resource in &mut request.resource_spans {
            for scope in &mut resource.scope_spans {
                scope.spans.retain_mut(|span| {
                    let id = span.trace_id.as_slice().try_into().map(u128::from_be_bytes);
                    let decision = self.decision(TraceId(id.unwrap_or_default()), found);
                    if let Decision::Sampled { threshold, randomness } = decision {
                        span.trace_state = with_threshold(&span.trace_state, threshold, randomness);
                    }
                    !matches!(decision, Decision::Drop)
                });
            }
            resource.scope_spans.retain(|scope| !scope.spans.is_empty());
        }
        request.resource_spans.retain(|resource| !resource.scope_spans.is_empty());
    }

    fn decision(&mut self, id: TraceId, found: &Found) -> Decision {
        if let Some(decision) = self.decided.iter().find_map(|generation| generation.get(&id)) {
            return *decision;
        }
        // Without a root span, the request is still running or began in an uninstrumented service.
        let decision = found.requests.get(&id).map_or(Decision::Keep, |request| {
            let decision = match request.verdict {
                Verdict::Slow if self.keep.slow => Decision::Keep,
                Verdict::Failed if self.keep.failed => Decision::Keep,
                _ => decide(id, &request.trace_state, self.keep.others),
            };
            if matches!(decision, Decision::Drop) {
                self.counts.count(&request.operation);
            }
            decision
        });
        if self.decided[0].len() >= MAX_DECIDED {
            self.decided[1] = mem::take(&mut self.decided[0]);
        }
        self.decided[0].insert(id, decision);
        decision
    }
}

/// Samples a trace with `probability`, on top of the sampling recorded in its trace state.
fn decide(id: TraceId, trace_state: &str, probability: f64) -> Decision {
    if probability >= 1.0 {
        return Decision::Keep;
    }
    let value = |key: &str, min_digits: usize| {
        let digits = ot_fields(trace_state).find_map(|field| field.strip_prefix(key))?;
        let is_valid = (min_digits..=14).contains(&digits.len())
            && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        let value = u64::from_str_radix(digits, 16).ok().filter(|_| is_valid)?;
        Some(value << (4 * (14 - digits.len())))
    };
    let explicit = value("rv:", 14);
    let inherited = explicit.unwrap_or(id.0 as u64 % RANGE);
    // A threshold that would have dropped this trace is inconsistent, and is ignored.
    let earlier = value("th:", 1).filter(|threshold| inherited >= *threshold);
    let randomness = (explicit.is_none() && earlier.is_none()).then(|| hash(id) % RANGE);
    let earlier = earlier.unwrap_or(0);
    let threshold = earlier + ((1.0 - probability) * (RANGE - earlier) as f64) as u64;
    match probability > 0.0 && randomness.unwrap_or(inherited) >= threshold {
        true => Decision::Sampled { threshold, randomness },
        false => Decision::Drop,
    }
}

/// Hashes a trace ID with the SplitMix64 finalizer (Steele, Lea and Flood 2014). It is unseeded, so
/// that all forwarders agree.
fn hash(id: TraceId) -> u64 {
    let mix = |mut x: u64| {
        x = (x ^ x >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        x = (x ^ x >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        x ^ x >> 31
    };
    mix(mix((id.0 >> 64) as u64) ^ id.0 as u64)
}

/// The `key:value` fields of the `ot` entry.
fn ot_fields(trace_state: &str) -> impl Iterator<Item = &str> {
    let entry = trace_state.split(',').find_map(|entry| entry.trim().strip_prefix("ot="));
    entry.unwrap_or_default().split(';').filter(|field| !field.is_empty())
}

/// Sets `th`, and `rv` if given. The modified entry moves to the front, as W3C requires.
fn with_threshold(trace_state: &str, threshold: u64, randomness: Option<u64>) -> String {
    let is_replaced =
        |field: &str| field.starts_with("th:") || randomness.is_some() && field.starts_with("rv:");
    let mut fields: Vec<String> =
        ot_fields(trace_state).filter(|field| !is_replaced(field)).map(str::to_owned).collect();
    fields.push(format!("th:{:0<1}", format!("{threshold:014x}").trim_end_matches('0')));
    fields.extend(randomness.map(|randomness| format!("rv:{randomness:014x}")));
    let entry = format!("ot={}", fields.join(";"));
    let others = trace_state.split(',').map(str::trim);
    let others = others.filter(|other| !other.is_empty() && !other.starts_with("ot="));
    [&*entry].into_iter().chain(others).take(MAX_ENTRIES).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span};
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::super::analysis::Classified;
    use super::*;

    #[test]
    fn sampling_policy_round_trips() {
        for (text, slow, failed, others) in [
            ("slow,failed,5%", true, true, 0.05),
            ("failed", false, true, 0.0),
            ("100%", false, false, 1.0),
        ] {
            let keep: Keep = text.parse().unwrap();
            assert_eq!(keep, Keep { slow, failed, others });
            assert_eq!(keep.to_string().parse::<Keep>().unwrap(), keep);
        }
        for text in ["", "fast", "5", "101%", "slow;5%"] {
            assert!(text.parse::<Keep>().is_err(), "{text}");
        }
    }

    #[test]
    fn adjusted_counts_are_unbiased_behind_any_head_sampler() {
        type Head = fn(u128, u64) -> (u128, String);
        let heads: [(Head, f64); 5] = [
            (|id, _| (id, "ot=th:0".to_owned()), 1.0),
            (|id, _| (id | 1 << 55, "a=b,ot=th:8".to_owned()), 2.0),
            (|id, rv| (id >> 64 << 64, format!("ot=rv:{rv:014x}")), 1.0),
            (|id, rv| (id, format!("ot=th:c;rv:{:014x}", rv | 3 << 54)), 4.0),
            // `TraceIdRatioBased(0.001)` passes only IDs whose low half is small.
            (|id, _| (id >> 64 << 64 | u128::from(id as u64 / 1_000), String::new()), 1.0),
        ];
        let mut random = SmallRng::seed_from_u64(1);
        for (head, weight) in heads {
            let mut estimate = 0.0;
            for _ in 0..40_000 {
                let (id, state) = head(random.random(), random.random_range(0..RANGE));
                if let Decision::Sampled { threshold, randomness } =
                    decide(TraceId(id), &state, 0.05)
                {
                    estimate += RANGE as f64 / (RANGE - threshold) as f64;
                    // The next sampler finds the threshold consistent with the randomness.
                    let state = with_threshold(&state, threshold, randomness);
                    let next = decide(TraceId(id), &state, 1.0 - f64::EPSILON);
                    assert!(
                        matches!(next, Decision::Sampled { threshold: th, .. } if th >= threshold),
                        "{state}"
                    );
                }
            }
            assert!((estimate / (40_000.0 * weight) - 1.0_f64).abs() < 0.1, "{estimate}");
        }
        assert_eq!(with_threshold("a=b, ot=th:0;x:y", RANGE / 2, None), "ot=x:y;th:8,a=b");
    }

    #[test]
    fn sampling_decision_covers_the_whole_trace() {
        let verdicts = [Verdict::Slow, Verdict::Failed, Verdict::Normal];
        // 1,000 normal requests with evenly spread IDs.
        let id = |at: u64| TraceId(u128::from(at * (RANGE / 1_000)) | 1 << 100);
        let mut found = Found::default();
        for at in 0..1_000 {
            let verdict = if at < 3 { verdicts[at as usize] } else { Verdict::Normal };
            found.requests.insert(
                id(at),
                Classified {
                    verdict,
                    operation: "shop GET /".into(),
                    trace_state: "ot=th:0".into(),
                },
            );
        }
        let part = |name: &str| {
            let spans = (0..1_001).map(|at| Span {
                trace_id: id(at).0.to_be_bytes().to_vec(),
                name: name.to_owned(),
                ..Span::default()
            });
            let scope_spans = vec![ScopeSpans { spans: spans.collect(), ..ScopeSpans::default() }];
            let resource_spans = vec![ResourceSpans { scope_spans, ..ResourceSpans::default() }];
            ExportTraceServiceRequest { resource_spans }
        };
        let counts = Arc::new(DroppedCounters::default());
        let mut sampler = Sampler::new("slow,failed,5%".parse().unwrap(), Arc::clone(&counts));
        let (mut first, mut second) = (part("a"), part("b"));
        sampler.sample(&mut first, &found);
        // Later results must not change a decision and split a trace.
        sampler.sample(&mut second, &Found::default());
        let spans = |request: &ExportTraceServiceRequest| {
            request.resource_spans[0].scope_spans[0].spans.clone()
        };
        let (first, second) = (spans(&first), spans(&second));
        let ids =
            |spans: &[Span]| spans.iter().map(|span| span.trace_id.clone()).collect::<Vec<_>>();
        assert_eq!(ids(&first), ids(&second));
        // The slow one, the failed one, 49 normal ones, and one without a known root span.
        assert_eq!(first.len(), 52);
        assert_eq!(first[0].trace_state, "");
        assert_eq!(first[10].trace_state, "ot=th:f333333333333");
        assert_eq!(counts.all()[0].requests, 949);
    }
}
