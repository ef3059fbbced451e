//! Tail sampling: drops normal requests, always whole traces, and counts them.

use std::fmt;
use std::mem;
use std::str::FromStr;
use std::sync::Arc;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;

use super::judge::{ByTrace, Found, Verdict};
use crate::forward::counts::DroppedCounters;
use raftlens_model::TraceId;

/// Capacity of each of the two generations of cached decisions.
const MAX_DECIDED: usize = 200_000;
/// Number of trace ID bits that OpenTelemetry's probability sampling uses.
const RANDOM_BITS: u32 = 56;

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
#[error("{0:?} says no requests: expected slow, failed and a part such as 5%, with commas between")]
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

/// Makes one sampling decision per trace.
#[derive(Debug)]
pub(in crate::forward) struct Sampler {
    keep: Keep,
    /// Rejection threshold: a normal trace is kept if the random bits of its ID are at least this.
    threshold: u64,
    /// Cached decisions: the current and the previous generation.
    decided: [ByTrace<bool>; 2],
    counts: Arc<DroppedCounters>,
}

impl Sampler {
    pub(in crate::forward) fn new(keep: Keep, counts: Arc<DroppedCounters>) -> Sampler {
        let all = (1_u64 << RANDOM_BITS) as f64;
        let threshold = ((1.0 - keep.others) * all) as u64;
        Sampler { keep, threshold, decided: <[ByTrace<bool>; 2]>::default(), counts }
    }

    /// Removes the spans of dropped traces.
    pub(super) fn sample(&mut self, request: &mut ExportTraceServiceRequest, found: &Found) {
        for resource in &mut request.resource_spans {
            for scope in &mut resource.scope_spans {
                scope.spans.retain_mut(|span| {
                    let id = span.trace_id.as_slice().try_into().map(u128::from_be_bytes);
                    let id = TraceId(id.unwrap_or_default());
                    let stays = self.stays(id, found);
                    if stays && self.is_of_part(id, found) {
                        self.mark(span);
                    }
                    stays
                });
            }
            resource.scope_spans.retain(|scope| !scope.spans.is_empty());
        }
        request.resource_spans.retain(|resource| !resource.scope_spans.is_empty());
    }

    fn stays(&mut self, id: TraceId, found: &Found) -> bool {
        if let Some(decided) = self.decided.iter().find_map(|generation| generation.get(&id)) {
            return *decided;
        }
        let stays = match found.requests.get(&id) {
            // No root span: the request is still running, or began in an uninstrumented service.
            None => true,
            Some(request) => {
                let stays = match request.verdict {
                    Verdict::Slow => self.keep.slow,
                    Verdict::Failed => self.keep.failed,
                    Verdict::Usual => false,
                };
                let stays = stays || random_part(id) >= self.threshold;
                if !stays {
                    self.counts.count(&request.operation);
                }
                stays
            }
        };
        if self.decided[0].len() >= MAX_DECIDED {
            self.decided[1] = mem::take(&mut self.decided[0]);
        }
        self.decided[0].insert(id, stays);
        stays
    }

    /// Whether a kept request was sampled probabilistically, and so represents dropped ones.
    fn is_of_part(&self, id: TraceId, found: &Found) -> bool {
        self.threshold > 0
            && found.requests.get(&id).is_some_and(|request| match request.verdict {
                Verdict::Slow => !self.keep.slow,
                Verdict::Failed => !self.keep.failed,
                Verdict::Usual => true,
            })
    }

    /// Records the sampling threshold in the span's trace state, as OpenTelemetry's `ot=th:`.
    fn mark(&self, span: &mut Span) {
        let is_marked = span.trace_state.split(',').any(|entry| entry.trim().starts_with("ot="));
        if is_marked {
            return;
        }
        let digits = format!("{:014x}", self.threshold);
        let entry = format!("ot=th:{}", digits.trim_end_matches('0'));
        span.trace_state = match span.trace_state.as_str() {
            "" => entry,
            others => format!("{entry},{others}"),
        };
    }
}

/// The random bits of a trace ID.
fn random_part(id: TraceId) -> u64 {
    (id.0 as u64) & ((1 << RANDOM_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans};

    use super::super::judge::Judged;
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
    fn sampling_decision_covers_the_whole_trace() {
        let verdicts = [Verdict::Slow, Verdict::Failed, Verdict::Usual];
        // 1,000 normal requests with evenly spread IDs.
        let id = |at: u64| TraceId(u128::from(at * ((1 << RANDOM_BITS) / 1_000)) | 1 << 100);
        let mut found = Found::default();
        for at in 0..1_000 {
            let verdict = if at < 3 { verdicts[at as usize] } else { Verdict::Usual };
            found.requests.insert(id(at), Judged { verdict, operation: "shop GET /".into() });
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
        let spans =
            |it: &ExportTraceServiceRequest| it.resource_spans[0].scope_spans[0].spans.clone();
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
